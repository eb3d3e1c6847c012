/* net/connection.c - see net/connection.h. */
#include "net/connection.h"

#include <errno.h>
#include <ev.h>

#include "base/check.h"
#include "base/memory.h"
#include "base/planted_bug.h"
#include "net/parting.h"
#include "net/tls.h"

enum {
    OUTPUT_KEEP_BYTES = 64 * 1024, /* an empty output buffer larger than this is freed */
    BEGINNINGS_MAX = 8 /* new connections that are read in a turn of the loop: they may have to agree on keys */
};

struct net {
    struct ev_loop *loop;
    uint8_t *scratch;
    size_t input_bytes;  /* unfinished frames of all connections */
    size_t answer_bytes; /* unsent answers of all connections */
    size_t connections;
    size_t beginnings;        /* in this turn */
    struct connection *dirty; /* connections with output to write, or that end at the next flush */
    struct connection *all;
    struct partings *partings; /* sockets whose connections have ended */
};

struct connection {
    struct net *net;
    struct stream stream;
    const struct connection_owner *ops;
    void *owner;
    size_t queue_max;
    struct buffer input; /* the unfinished frame */
    size_t need;         /* size of the unfinished frame; 0: unknown */
    struct buffer output;
    size_t written; /* bytes of `output` that were sent */
    /* This connection's part of net->answer_bytes: unsent bytes that were reported to connection_queued. Output to
     * members has its own bounds. */
    size_t answer_bytes;
    size_t waiting_bytes; /* output that the owner keeps until an earlier answer is there */
    ev_io reader;
    ev_io writer;
    ev_timer stall;
    ev_timer more; /* runs when input waits in the stream, where the loop does not see it */
    bool paused;
    bool closing;   /* ends once its output is sent */
    bool ended;     /* ends at the next flush */
    bool parts;     /* after its end, the socket goes to net->partings */
    bool receiving; /* inside ops->received */
    bool is_dirty;
    const char *why;
    struct connection *dirty_next;
    struct connection *next; /* in the list of all connections */
    struct connection *previous;
    char name[64];
};

static void on_readable(struct ev_loop *loop, ev_io *watcher, int events);
static void on_writable(struct ev_loop *loop, ev_io *watcher, int events);
static void on_stall(struct ev_loop *loop, ev_timer *watcher, int events);
static void on_more(struct ev_loop *loop, ev_timer *watcher, int events);

struct net *net_new(struct ev_loop *loop)
{
    CHECK(loop != NULL);
    struct net *net = mem_zalloc(1, sizeof *net);
    net->loop = loop;
    net->scratch = mem_alloc(NET_READ_BYTES);
    net->partings = partings_new(loop, net->scratch, NET_READ_BYTES);
    return net;
}

void net_free(struct net *net)
{
    CHECK_EQ(net->connections, 0);
    partings_free(net->partings);
    mem_free(net->scratch);
    mem_free(net);
}

struct ev_loop *net_loop(const struct net *net)
{
    return net->loop;
}

size_t net_connections(const struct net *net)
{
    return net->connections;
}

/* --- life ------------------------------------------------------------------------------------------------------- */

void connection_expect(struct connection *connection, unsigned ms)
{
    if (!PLANTED_BUG(links_wait_for_kernel_retries))
        stream_expect(connection->stream.fd, ms);
}

struct connection *connection_new(struct net *net, struct stream stream, const struct connection_owner *ops,
                                  void *owner, size_t queue_max)
{
    const int fd = stream.fd;
    CHECK(fd >= 0);
    partings_make_room(net->partings);
    struct connection *connection = mem_zalloc(1, sizeof *connection);
    connection->net = net;
    connection->stream = stream;
    connection_set_owner(connection, ops, owner, queue_max);
    stream_prepare(fd);
    stream_name(fd, connection->name, sizeof connection->name);
    ev_io_init(&connection->reader, on_readable, fd, EV_READ);
    ev_io_init(&connection->writer, on_writable, fd, EV_WRITE);
    ev_init(&connection->stall, on_stall);
    ev_timer_init(&connection->more, on_more, 0., 0.);
    connection->stall.repeat = NET_STALL_SECONDS;
    connection->reader.data = connection;
    connection->writer.data = connection;
    connection->stall.data = connection;
    connection->more.data = connection;
    ev_io_start(net->loop, &connection->reader);
    connection->next = net->all;
    if (connection->next != NULL)
        connection->next->previous = connection;
    net->all = connection;
    net->connections++;
    return connection;
}

void connection_set_owner(struct connection *connection, const struct connection_owner *ops, void *owner,
                          size_t queue_max)
{
    CHECK(ops != NULL);
    connection->ops = ops;
    connection->owner = owner;
    connection->queue_max = queue_max;
}

const char *connection_name(const struct connection *connection)
{
    return connection->name;
}

bool connection_is_encrypted(const struct connection *connection)
{
    return connection->stream.tls != NULL;
}

bool connection_is_proven(const struct connection *connection)
{
    return connection->stream.tls != NULL && tls_is_proven(connection->stream.tls);
}

const char *connection_tls_problem(const struct connection *connection)
{
    return connection->stream.tls != NULL ? tls_problem(connection->stream.tls) : "";
}

static void mark_dirty(struct connection *connection)
{
    if (connection->is_dirty)
        return;
    connection->is_dirty = true;
    connection->dirty_next = connection->net->dirty;
    connection->net->dirty = connection;
}

/* Marks the connection as ended. The next flush ends it, so `closed` is never called inside a call of the owner. */
static void break_connection(struct connection *connection, const char *why)
{
    if (connection->ended)
        return;
    connection->ended = true;
    if (connection->why == NULL)
        connection->why = why;
    ev_io_stop(connection->net->loop, &connection->reader);
    ev_io_stop(connection->net->loop, &connection->writer);
    mark_dirty(connection);
}

static void end_connection(struct connection *connection)
{
    struct net *net = connection->net;
    ev_io_stop(net->loop, &connection->reader);
    ev_io_stop(net->loop, &connection->writer);
    ev_timer_stop(net->loop, &connection->stall);
    ev_timer_stop(net->loop, &connection->more);
    connection->ended = true;
    connection->ops->closed(connection->owner, connection, connection->why != NULL ? connection->why : "closed");
    if (connection->parts)
        parting_begin(net->partings, &connection->stream, &connection->output, connection->written);
    else
        stream_close(&connection->stream);
    CHECK(net->input_bytes >= connection->input.size);
    net->input_bytes -= connection->input.size;
    net->answer_bytes -= connection->answer_bytes;
    net->connections--;
    if (connection->previous != NULL)
        connection->previous->next = connection->next;
    else
        net->all = connection->next;
    if (connection->next != NULL)
        connection->next->previous = connection->previous;
    buffer_close(&connection->input);
    buffer_close(&connection->output);
    mem_free(connection);
}

static void unlink_dirty(struct connection *connection)
{
    struct connection **at = &connection->net->dirty;
    while (*at != NULL && *at != connection)
        at = &(*at)->dirty_next;
    if (*at != NULL)
        *at = connection->dirty_next;
    connection->is_dirty = false;
}

void connection_abort(struct connection *connection, const char *why)
{
    CHECK(!connection->receiving);
    if (connection->why == NULL)
        connection->why = why;
    if (connection->is_dirty)
        unlink_dirty(connection);
    end_connection(connection);
}

void net_close_all(struct net *net, const char *why)
{
    while (net->all != NULL)
        connection_abort(net->all, why);
    partings_close(net->partings);
}

void net_finish(struct net *net, const char *why)
{
    while (net->all != NULL) {
        /* While both sides still agree on keys nothing can be sent: a node that hangs would be waited for. */
        const bool can_send = !stream_is_beginning(&net->all->stream) || PLANTED_BUG(wait_for_keys_at_the_end);
        net->all->parts = !net->all->ended && can_send && !PLANTED_BUG(end_before_the_answers_are_out);
        connection_abort(net->all, why);
    }
    partings_finish(net->partings);
}

void connection_close(struct connection *connection, const char *why)
{
    if (connection->closing || connection->ended)
        return;
    connection->closing = true;
    connection->why = why;
    ev_io_stop(connection->net->loop, &connection->reader);
    ev_timer_again(connection->net->loop, &connection->stall);
    mark_dirty(connection);
}

/* --- in --------------------------------------------------------------------------------------------------------- */

/* Passes bytes to the owner. Closes the connection if the owner asks for it. Returns how many bytes were used. */
static size_t deliver(struct connection *connection, struct slice bytes)
{
    bool alive = true;
    connection->need = 0;
    connection->receiving = true;
    size_t used = connection->ops->received(connection->owner, connection, bytes, &connection->need, &alive);
    connection->receiving = false;
    CHECK(used <= bytes.size);
    if (!alive)
        connection_close(connection, "refused");
    return used;
}

size_t connection_hand_over(struct connection *connection, struct slice bytes, size_t *need, bool *alive)
{
    CHECK(connection->receiving);
    return connection->ops->received(connection->owner, connection, bytes, need, alive);
}

/* Output that the socket has not taken, encrypted or not. */
static size_t unsent(const struct connection *connection)
{
    return connection_pending(connection) + stream_pending(&connection->stream);
}

static void watch_stall(struct connection *connection)
{
    bool unfinished =
        (connection->input.size > 0 && !connection->paused) || unsent(connection) > 0 || connection->closing;
    if (!unfinished || connection->ended)
        ev_timer_stop(connection->net->loop, &connection->stall);
    else if (!ev_is_active(&connection->stall))
        ev_timer_again(connection->net->loop, &connection->stall);
}

/* Keeps the bytes that the owner did not use. */
static void keep_rest(struct connection *connection, struct slice rest)
{
    struct net *net = connection->net;
    if (rest.size == 0)
        return;
    if (net->input_bytes + rest.size > NET_INPUT_BYTES_MAX && rest.size > NET_INPUT_FREE_BYTES) {
        break_connection(connection, "too many unfinished requests in all");
        return;
    }
    buffer_append(&connection->input, rest.data, rest.size);
    net->input_bytes += rest.size;
}

/* Passes the kept bytes to the owner, and drops those that it used. */
static void deliver_kept(struct connection *connection)
{
    size_t used = deliver(connection, buffer_slice(&connection->input));
    connection->net->input_bytes -= used;
    buffer_consume(&connection->input, used);
    if (connection->input.size == 0 && connection->input.capacity > NET_INPUT_FREE_BYTES)
        buffer_close(&connection->input);
    if (used > 0)
        ev_timer_stop(connection->net->loop, &connection->stall);
}

/* Appends input to the kept bytes. If the size of the unfinished frame is known, reads no more than it needs. */
static ssize_t read_kept(struct connection *connection)
{
    struct net *net = connection->net;
    size_t room = NET_READ_BYTES;
    if (connection->need > connection->input.size && connection->need - connection->input.size < room)
        room = connection->need - connection->input.size;
    if (net->input_bytes + room > NET_INPUT_BYTES_MAX && connection->input.size > NET_INPUT_FREE_BYTES) {
        break_connection(connection, "too many unfinished requests in all");
        return 0;
    }
    uint8_t *at = buffer_reserve(&connection->input, room);
    ssize_t got = stream_read(&connection->stream, at, room);
    if (got > 0) {
        connection->input.size += (size_t)got;
        net->input_bytes += (size_t)got;
    }
    return got;
}

static void take_end(struct connection *connection)
{
    ev_io_stop(connection->net->loop, &connection->reader);
    if (connection->ops->finished != NULL && connection->ops->finished(connection->owner, connection))
        return;
    connection_close(connection, "closed by the other side");
}

static void read_input(struct connection *connection)
{
    if (connection->ended || connection->closing || connection->paused)
        return;
    bool kept = connection->input.size > 0;
    ssize_t got =
        kept ? read_kept(connection) : stream_read(&connection->stream, connection->net->scratch, NET_READ_BYTES);
    if (connection->ended)
        return;
    if (got == 0) {
        take_end(connection);
        return;
    }
    if (got < 0) {
        if (errno != EAGAIN && errno != EWOULDBLOCK && errno != EINTR)
            break_connection(connection, stream_problem(&connection->stream));
        return;
    }
    if (kept) {
        if (connection->need <= connection->input.size)
            deliver_kept(connection);
    } else {
        struct slice bytes = slice_make(connection->net->scratch, (size_t)got);
        size_t used = deliver(connection, bytes);
        if (!connection->closing)
            keep_rest(connection, slice_make(bytes.data + used, bytes.size - used));
    }
    watch_stall(connection);
}

/* Input that waits in the stream gets its turn after that of the other connections. */
static void read_on(struct connection *connection)
{
    read_input(connection);
    if (stream_has_input(&connection->stream) && !connection->ended && !connection->closing && !connection->paused)
        ev_timer_start(connection->net->loop, &connection->more);
    /* Output that waited until both sides had agreed on keys can leave. */
    if (unsent(connection) > 0)
        mark_dirty(connection);
}

/* Many clients may come at once, when a node has ended. The members must not wait for all of them. */
static void on_readable(struct ev_loop *loop, ev_io *watcher, int events)
{
    struct connection *connection = watcher->data;
    (void)loop;
    (void)events;
    if (connection->stream.offers == NULL || connection->net->beginnings++ < BEGINNINGS_MAX)
        read_on(connection); /* else the loop reports it again */
}

static void on_more(struct ev_loop *loop, ev_timer *watcher, int events)
{
    (void)loop;
    (void)events;
    read_on(watcher->data);
}

void connection_pause(struct connection *connection, bool paused)
{
    if (connection->paused == paused || connection->ended || connection->closing)
        return;
    connection->paused = paused;
    if (paused) {
        ev_io_stop(connection->net->loop, &connection->reader);
        return;
    }
    ev_io_start(connection->net->loop, &connection->reader);
    if (connection->input.size > 0 && !connection->receiving)
        deliver_kept(connection);
    if (stream_has_input(&connection->stream))
        ev_timer_start(connection->net->loop, &connection->more);
    watch_stall(connection);
}

static void on_stall(struct ev_loop *loop, ev_timer *watcher, int events)
{
    (void)events;
    struct connection *connection = watcher->data;
    ev_timer_stop(loop, watcher);
    if (unsent(connection) == 0 && !connection->closing && connection->ops->late != NULL &&
        connection->ops->late(connection->owner, connection))
        return;
    break_connection(connection, unsent(connection) > 0 ? "does not read what it is sent"
                                                        : "did not finish what it began to send");
}

/* --- out -------------------------------------------------------------------------------------------------------- */

size_t connection_pending(const struct connection *connection)
{
    return connection->output.size - connection->written;
}

size_t connection_unread(const struct connection *connection)
{
    return unsent(connection) + connection->waiting_bytes;
}

void connection_waits(struct connection *connection, size_t bytes)
{
    connection->waiting_bytes = bytes;
    connection_queued(connection);
}

struct buffer *connection_output(struct connection *connection)
{
    return &connection->output;
}

static void count_answers(struct connection *connection, size_t bytes)
{
    connection->net->answer_bytes += bytes - connection->answer_bytes;
    connection->answer_bytes = bytes;
}

/* All clients together have too many unread answers: closes the one with the most. */
static void break_slowest(struct net *net)
{
    struct connection *slowest = net->all;
    for (struct connection *at = net->all; at != NULL; at = at->next)
        if (at->answer_bytes > slowest->answer_bytes)
            slowest = at;
    count_answers(slowest, 0);
    break_connection(slowest, "does not read what it is sent, and is the slowest of many");
}

void connection_queued(struct connection *connection)
{
    if (connection_unread(connection) > connection->queue_max)
        break_connection(connection, "does not read what it is sent");
    count_answers(connection, connection->ended ? 0 : connection_unread(connection));
    if (connection->net->answer_bytes > NET_ANSWER_BYTES_MAX && !PLANTED_BUG(unread_answers_have_no_common_bound))
        break_slowest(connection->net);
    mark_dirty(connection);
}

/* Drops output that was sent, so that the buffer does not grow without bound. */
static void trim_output(struct connection *connection)
{
    if (connection_pending(connection) == 0) {
        connection->written = 0;
        buffer_clear(&connection->output);
        if (connection->output.capacity > OUTPUT_KEEP_BYTES)
            buffer_close(&connection->output);
    } else if (connection->written >= connection->output.size / 2) {
        buffer_consume(&connection->output, connection->written);
        connection->written = 0;
    }
}

/* Writes the queued output as far as the stream takes it. */
static void write_queued(struct connection *connection)
{
    const size_t before = unsent(connection);
    bool sound = stream_flush(&connection->stream);
    while (sound && connection_pending(connection) > 0) {
        ssize_t put = stream_write(&connection->stream, connection->output.data + connection->written,
                                   connection_pending(connection));
        if (put < 0 && errno == EINTR)
            continue;
        if (put < 0 && (errno == EAGAIN || errno == EWOULDBLOCK))
            break;
        sound = put >= 0;
        connection->written += sound ? (size_t)put : 0;
    }
    if (unsent(connection) < before)
        ev_timer_stop(connection->net->loop, &connection->stall);
    if (!sound)
        break_connection(connection, stream_problem(&connection->stream));
}

static void write_output(struct connection *connection)
{
    write_queued(connection);
    if (connection->ended)
        return;
    trim_output(connection);
    if (connection->answer_bytes > 0)
        count_answers(connection, connection_unread(connection));
    const bool waits = stream_is_beginning(&connection->stream); /* for input */
    if (stream_pending(&connection->stream) > 0 || (unsent(connection) > 0 && !waits))
        ev_io_start(connection->net->loop, &connection->writer);
    else
        ev_io_stop(connection->net->loop, &connection->writer);
    if (connection->closing && (waits || unsent(connection) == 0)) {
        connection->parts = !waits;
        break_connection(connection, connection->why);
    }
    watch_stall(connection);
}

static void on_writable(struct ev_loop *loop, ev_io *watcher, int events)
{
    (void)loop;
    (void)events;
    struct connection *connection = watcher->data;
    if (!connection->ended)
        write_output(connection);
}

/* Writes parts without copying them. Returns the bytes written. */
static size_t write_parts(struct connection *connection, const struct slice *parts, size_t parts_count)
{
    const ssize_t put = stream_write_parts(&connection->stream, parts, parts_count);
    if (put < 0 && errno != EAGAIN && errno != EWOULDBLOCK && errno != EINTR)
        break_connection(connection, stream_problem(&connection->stream));
    return put < 0 ? 0 : (size_t)put;
}

bool connection_send(struct connection *connection, const struct slice *parts, size_t parts_count)
{
    size_t size = 0;
    for (size_t i = 0; i < parts_count; i++)
        size += parts[i].size;
    if (connection->ended || connection->closing || connection_pending(connection) + size > connection->queue_max)
        return false;
    size_t put = 0;
    if (connection_pending(connection) == 0 && size >= NET_AT_ONCE_BYTES)
        put = write_parts(connection, parts, parts_count);
    if (connection->ended)
        return false;
    for (size_t i = 0; i < parts_count; i++) {
        size_t skip = put < parts[i].size ? put : parts[i].size;
        buffer_append(&connection->output, parts[i].data + skip, parts[i].size - skip);
        put -= skip;
    }
    if (connection_pending(connection) > 0)
        mark_dirty(connection);
    return true;
}

void net_flush(struct net *net)
{
    net->beginnings = 0;
    /* Ending one connection may add others to the list, so loop until it is empty. */
    while (net->dirty != NULL) {
        struct connection *connection = net->dirty;
        net->dirty = connection->dirty_next;
        connection->is_dirty = false;
        if (!connection->ended)
            write_output(connection);
        if (connection->ended) {
            if (connection->is_dirty)
                unlink_dirty(connection);
            end_connection(connection);
        }
    }
}
