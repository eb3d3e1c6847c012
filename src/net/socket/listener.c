/* net/socket/listener.c - see net/socket/listener.h. */
#include "net/socket/listener.h"

#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <ev.h>

#include "base/descriptor.h"
#include "base/memory.h"
#include "base/platform.h"
#include "base/trace.h"
#include "net/socket/lookup.h"

enum { BACKLOG = 1024, ACCEPT_PER_TURN = 64, PORT_WAIT_MS = 500, PORT_STEP_MS = 5 };

static const double ADOPT_SECONDS = 1.0;
static const double LOOKUP_POLL_SECONDS = 0.02;
/* How long a dial waits for its lookup; the next dial takes over the lookup or its answer. A join needs several successful
 * dials in a row, so this outlasts the 5 seconds after which a resolver tries its second name server. */
static const double LOOKUP_SECONDS = 8.0;
static const double KNOWN_SECONDS = 0.5; /* the wait if there is an address to try instead */
static const double ACCEPT_PAUSE_SECONDS = 0.1;

struct listener {
    struct net *net;
    int fd;
    /* a reserve: closed when descriptors run out, so that a connection can be accepted and closed at once */
    int spare;
    ev_io watcher;
    ev_timer pause;
    bool (*accepted)(void *context, int fd);
    void *context;
};

enum status address_split(const char *address, char *host, unsigned *port)
{
    const char *colon = strrchr(address, ':');
    const char *from = address;
    const char *to = address + strlen(address);
    *port = NET_PORT;
    if (address[0] == '[') {
        const char *bracket = strchr(address, ']');
        if (bracket == NULL || (bracket[1] != 0 && bracket[1] != ':'))
            return STATUS_INVALID;
        from = address + 1;
        to = bracket;
        colon = bracket[1] == ':' ? bracket + 1 : NULL;
    } else if (colon != NULL) {
        to = colon;
        if (memchr(address, ':', (size_t)(colon - address)) != NULL)
            return STATUS_INVALID; /* an IPv6 address without brackets */
    }
    if (colon != NULL) {
        char *rest = NULL;
        errno = 0;
        unsigned long number = strtoul(colon + 1, &rest, 10);
        if (colon[1] < '0' || colon[1] > '9' || *rest != 0 || number > 65535 || errno != 0)
            return STATUS_INVALID;
        *port = (unsigned)number;
    }
    if (to <= from || to - from >= NET_HOST_MAX)
        return STATUS_INVALID;
    memcpy(host, from, (size_t)(to - from));
    host[to - from] = 0;
    return STATUS_OK;
}

static bool loopback(const struct sockaddr *address)
{
    if (address->sa_family == AF_INET) {
        const struct sockaddr_in *v4 = (const struct sockaddr_in *)(const void *)address;
        return (ntohl(v4->sin_addr.s_addr) >> 24) == 127;
    }
    if (address->sa_family == AF_INET6) {
        const struct sockaddr_in6 *v6 = (const struct sockaddr_in6 *)(const void *)address;
        return IN6_IS_ADDR_LOOPBACK(&v6->sin6_addr) != 0;
    }
    return false;
}

static int look_up(const char *host, unsigned port, int flags, struct addrinfo **list)
{
    char service[16];
    snprintf(service, sizeof service, "%u", port);
    struct addrinfo hints = {
        .ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM, .ai_flags = flags | AI_NUMERICSERV};
    return getaddrinfo(host, service, &hints, list);
}

bool address_resolves(const char *host)
{
    struct addrinfo *list = NULL;
    if (look_up(host, 0, 0, &list) != 0)
        return false;
    freeaddrinfo(list);
    return true;
}

bool address_is_loopback(const char *host)
{
    struct addrinfo *list = NULL;
    if (look_up(host, 0, 0, &list) != 0)
        return false;
    bool all = list != NULL;
    for (const struct addrinfo *at = list; at != NULL; at = at->ai_next)
        all = all && loopback(at->ai_addr);
    freeaddrinfo(list);
    return all;
}

bool address_is_hidden_loopback(const char *host, char digits[NET_HOST_MAX])
{
    struct addrinfo *list = NULL;
    if (strcmp(host, "localhost") == 0 || !address_is_loopback(host) || look_up(host, 0, 0, &list) != 0)
        return false;
    const bool known =
        getnameinfo(list->ai_addr, list->ai_addrlen, digits, NET_HOST_MAX, NULL, 0, NI_NUMERICHOST) == 0;
    freeaddrinfo(list);
    return known && strcmp(host, digits) != 0;
}

/* --- listening ---------------------------------------------------------------------------------------------------- */

void listener_pause(struct listener *listener)
{
    ev_io_stop(net_loop(listener->net), &listener->watcher);
    ev_timer_again(net_loop(listener->net), &listener->pause);
}

static void refuse_for_want_of_descriptors(struct listener *listener)
{
    if (listener->spare >= 0)
        close(listener->spare);
    int fd = platform_accept(listener->fd);
    if (fd >= 0)
        close(fd);
    listener->spare = open("/dev/null", O_RDONLY | O_CLOEXEC);
    LOG(LOG_WARN, "net", "out of file descriptors: a connection was refused; raise the limit (ulimit -n)");
    listener_pause(listener);
}

static void on_acceptable(struct ev_loop *loop, ev_io *watcher, int events)
{
    (void)loop;
    (void)events;
    struct listener *listener = watcher->data;
    for (int i = 0; i < ACCEPT_PER_TURN; i++) {
        int fd = platform_accept(listener->fd);
        if (fd < 0) {
            if (errno == EMFILE || errno == ENFILE)
                refuse_for_want_of_descriptors(listener);
            return;
        }
        if (!listener->accepted(listener->context, fd))
            return;
    }
}

static void on_pause_over(struct ev_loop *loop, ev_timer *watcher, int events)
{
    (void)events;
    struct listener *listener = watcher->data;
    ev_timer_stop(loop, watcher);
    ev_io_start(loop, &listener->watcher);
}

static int open_socket(const struct addrinfo *at)
{
    int fd = platform_socket(at->ai_family, SOCK_STREAM, false);
    if (fd < 0)
        return -1;
    int one = 1;
    (void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof one);
    if (bind(fd, at->ai_addr, at->ai_addrlen) == 0 && listen(fd, BACKLOG) == 0)
        return fd;
    int error = errno;
    close(fd);
    errno = error;
    return -1;
}

/* A node that was killed keeps its port for some 50 ms, while the kernel ends its AIO. If it had the same data directory, the
 * wait for the lock has outlasted it (storage/disk/lock_file.h). */
static int open_socket_soon(const struct addrinfo *at)
{
    int fd = open_socket(at);
    for (int waited_ms = 0; fd < 0 && errno == EADDRINUSE && waited_ms < PORT_WAIT_MS; waited_ms += PORT_STEP_MS) {
        (void)usleep(PORT_STEP_MS * 1000);
        fd = open_socket(at);
    }
    return fd;
}

/* A name may have addresses that this machine does not support, like ::1 without IPv6. */
static bool is_elsewhere(int error)
{
    return error == EADDRNOTAVAIL || error == EAFNOSUPPORT;
}

static void say(struct buffer *why, const char *address, const char *detail, const char *advice)
{
    char line[NET_HOST_MAX + 256];
    int size = snprintf(line, sizeof line, "cannot listen on %s: %s%s", address, detail, advice);
    size_t length = size < 0 ? 0 : (size_t)size < sizeof line ? (size_t)size : sizeof line - 1;
    buffer_append(why, line, length);
}

enum status listener_open(struct net *net, const char *address, bool (*accepted)(void *context, int fd),
                          void *context, struct listener **listener, struct buffer *why)
{
    char host[NET_HOST_MAX];
    unsigned port = 0;
    if (address_split(address, host, &port) != STATUS_OK) {
        say(why, address, "write HOST:PORT, or [IPV6]:PORT, with a port up to 65535", "");
        return STATUS_INVALID;
    }
    struct addrinfo *list = NULL;
    int error = look_up(host, port, AI_PASSIVE, &list);
    if (error != 0) {
        say(why, address, gai_strerror(error), "");
        return STATUS_NOT_FOUND;
    }
    int fd = open_socket_soon(list);
    for (const struct addrinfo *at = list->ai_next; at != NULL && fd < 0 && is_elsewhere(errno); at = at->ai_next)
        fd = open_socket_soon(at);
    int saved = errno;
    freeaddrinfo(list);
    if (fd < 0 && is_elsewhere(saved)) {
        say(why, address, strerror(saved), "; this machine lacks that address: bring it up, or correct --listen");
        return STATUS_NOT_FOUND;
    }
    if (fd < 0) {
        say(why, address, strerror(saved),
            saved == EADDRINUSE ? "; another process has this port: stop it, or give --listen another" : "");
        return saved == EADDRINUSE ? STATUS_LOCKED : STATUS_IO;
    }
    struct listener *made = mem_zalloc(1, sizeof *made);
    made->net = net;
    made->fd = fd;
    descriptor_make_private(fd);
    made->spare = open("/dev/null", O_RDONLY | O_CLOEXEC);
    made->accepted = accepted;
    made->context = context;
    ev_io_init(&made->watcher, on_acceptable, fd, EV_READ);
    made->watcher.data = made;
    ev_init(&made->pause, on_pause_over);
    made->pause.repeat = ACCEPT_PAUSE_SECONDS;
    made->pause.data = made;
    ev_io_start(net_loop(net), &made->watcher);
    *listener = made;
    return STATUS_OK;
}

void listener_close(struct listener *listener)
{
    if (listener == NULL)
        return;
    ev_io_stop(net_loop(listener->net), &listener->watcher);
    ev_timer_stop(net_loop(listener->net), &listener->pause);
    descriptor_close(listener->fd);
    if (listener->spare >= 0)
        close(listener->spare);
    mem_free(listener);
}

/* --- dialling ----------------------------------------------------------------------------------------------------- */

struct dial {
    struct net *net;
    int fd;
    struct addrinfo *list; /* addresses of the host */
    const struct addrinfo *next;
    char host[NET_HOST_MAX];
    char known[NET_HOST_MAX];
    unsigned port;
    double began;
    const char *why; /* the name's addresses are not known */
    bool refused;    /* by the current address */
    ev_io watcher;
    double wait_seconds; /* for each address */
    ev_timer deadline;   /* for the current address */
    ev_timer poll;
    void (*done)(void *context, int fd, const char *why);
    void *context;
};

bool socket_is_own_end(int fd)
{
    struct sockaddr_storage near = {0};
    struct sockaddr_storage far = {0};
    socklen_t near_size = sizeof near;
    socklen_t far_size = sizeof far;
    if (getsockname(fd, (struct sockaddr *)&near, &near_size) != 0 ||
        getpeername(fd, (struct sockaddr *)&far, &far_size) != 0 || near.ss_family == AF_UNIX ||
        near_size != far_size || memcmp(&near, &far, near_size) != 0)
        return false;
    const struct linger reset = {.l_onoff = 1};
    (void)setsockopt(fd, SOL_SOCKET, SO_LINGER, &reset, sizeof reset);
    return true;
}

static void dial_end(struct dial *dial, bool good)
{
    void (*done)(void *context, int fd, const char *why) = dial->done;
    void *context = dial->context;
    const char *why = good ? NULL : dial->why;
    int fd = good ? dial->fd : dial->refused ? DIAL_REFUSED : -1;
    if (good)
        dial->fd = -1;
    dial_cancel(dial);
    done(context, fd, why);
}

/* Waits until the dial's socket is connected. If it has none, fires the deadline at once. */
static void dial_wait(struct dial *dial)
{
    struct ev_loop *loop = net_loop(dial->net);
    if (dial->fd >= 0) {
        ev_io_set(&dial->watcher, dial->fd, EV_WRITE);
        ev_io_start(loop, &dial->watcher);
    }
    ev_timer_set(&dial->deadline, dial->fd >= 0 ? dial->wait_seconds : 0., 0.);
    ev_timer_start(loop, &dial->deadline);
}

/* Begins to connect to the next address. */
static void dial_next(struct dial *dial)
{
    struct ev_loop *loop = net_loop(dial->net);
    ev_io_stop(loop, &dial->watcher);
    ev_timer_stop(loop, &dial->deadline);
    if (dial->fd >= 0)
        close(dial->fd);
    dial->fd = -1;
    while (dial->fd < 0 && dial->next != NULL) {
        const struct addrinfo *address = dial->next;
        dial->next = address->ai_next;
        dial->refused = false;
        dial->fd = platform_socket(address->ai_family, SOCK_STREAM, false);
        if (dial->fd < 0 || connect(dial->fd, address->ai_addr, address->ai_addrlen) == 0 || errno == EINPROGRESS)
            continue;
        dial->refused = errno == ECONNREFUSED;
        close(dial->fd);
        dial->fd = -1;
    }
    dial_wait(dial);
}

static void on_connected(struct ev_loop *loop, ev_io *watcher, int events)
{
    (void)loop;
    (void)events;
    struct dial *dial = watcher->data;
    int error = 0;
    socklen_t size = sizeof error;
    const bool connected = getsockopt(dial->fd, SOL_SOCKET, SO_ERROR, &error, &size) == 0 && error == 0;
    dial->refused = error == ECONNREFUSED;
    if (connected && !socket_is_own_end(dial->fd))
        dial_end(dial, true);
    else
        dial_next(dial);
}

static void on_dial_deadline(struct ev_loop *loop, ev_timer *watcher, int events)
{
    (void)loop;
    (void)events;
    struct dial *dial = watcher->data;
    if (dial->next != NULL)
        dial_next(dial);
    else
        dial_end(dial, false);
}

/* Waits for the name's addresses. If they cannot be had, tries the one that was right the last time. */
static void on_lookup_poll(struct ev_loop *loop, ev_timer *watcher, int events)
{
    (void)events;
    struct dial *dial = watcher->data;
    const enum status status = lookup_find(dial->host, dial->port, &dial->list, &dial->why);
    const bool has_known = dial->known[0] != 0;
    if (status == STATUS_INCOMPLETE && ev_now(loop) < dial->began + (has_known ? KNOWN_SECONDS : LOOKUP_SECONDS))
        return;
    ev_timer_stop(loop, watcher);
    if (status == STATUS_INCOMPLETE)
        dial->why = "the name servers take long";
    if (status != STATUS_OK && has_known) {
        char host[NET_HOST_MAX];
        unsigned port = 0;
        if (address_split(dial->known, host, &port) == STATUS_OK)
            (void)look_up(host, port, AI_NUMERICHOST, &dial->list);
    }
    dial->next = dial->list;
    dial_next(dial);
}

static struct dial *dial_new(struct net *net, void (*done)(void *context, int fd, const char *why), void *context)
{
    struct dial *dial = mem_zalloc(1, sizeof *dial);
    dial->net = net;
    dial->fd = -1;
    dial->done = done;
    dial->context = context;
    ev_init(&dial->watcher, on_connected);
    dial->watcher.data = dial;
    ev_init(&dial->poll, on_lookup_poll);
    dial->poll.data = dial;
    ev_init(&dial->deadline, on_dial_deadline);
    dial->deadline.data = dial;
    return dial;
}

struct dial *dial_adopt(struct net *net, int fd, void (*done)(void *context, int fd, const char *why),
                        void *context)
{
    struct dial *dial = dial_new(net, done, context);
    const int flags = fd >= 0 ? fcntl(fd, F_GETFL) : -1;
    if (flags >= 0 && fcntl(fd, F_SETFL, flags | O_NONBLOCK) == 0)
        dial->fd = fd;
    else if (flags >= 0)
        close(fd);
    dial->refused = fd == -ECONNREFUSED;
    dial->wait_seconds = ADOPT_SECONDS;
    dial_wait(dial);
    return dial;
}

struct dial *dial_start(struct net *net, const char *address, const char *known, unsigned wait_ms,
                        void (*done)(void *context, int fd, const char *why), void *context)
{
    struct dial *dial = dial_new(net, done, context);
    dial->wait_seconds = wait_ms / 1000.0;
    const bool sound = address_split(address, dial->host, &dial->port) == STATUS_OK;
    if (sound && look_up(dial->host, dial->port, AI_NUMERICHOST, &dial->list) != 0) {
        snprintf(dial->known, sizeof dial->known, "%s", known);
        dial->began = ev_now(net_loop(net));
        lookup_begin(dial->host, dial->port);
        dial->poll.repeat = LOOKUP_POLL_SECONDS;
        ev_timer_again(net_loop(net), &dial->poll);
        return dial;
    }
    dial->next = dial->list;
    dial_next(dial);
    return dial;
}

void dial_cancel(struct dial *dial)
{
    struct ev_loop *loop = net_loop(dial->net);
    ev_io_stop(loop, &dial->watcher);
    ev_timer_stop(loop, &dial->deadline);
    ev_timer_stop(loop, &dial->poll);
    if (dial->fd >= 0)
        close(dial->fd);
    if (dial->list != NULL)
        freeaddrinfo(dial->list);
    mem_free(dial);
}
