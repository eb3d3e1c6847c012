/* net/socket/connection.c - see net/socket/connection.h. */
#include "net/socket/connection.h"

#include <errno.h>
#include <ev.h>

#include "base/check.h"
#include "base/memory.h"
#include "net/socket/connection_private.h"
#include "net/socket/parting.h"
#include "net/tls/tls.h"

enum {
    /* Of a shared block, encrypted at once. Each connection has its own copy of these bytes until the socket takes them. */
    SHARED_TLS_BYTES = 8 * 1024,
    BEGINNINGS_MAX = 8 /* new connections that are read in a turn of the loop: they may have to agree on keys */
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
    net_memory_open(net);
    return net;
}

void net_free(struct net *net)
{
    CHECK_EQ(net->connections, 0);
    net_memory_close(net);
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

uint64_t net_progress(const struct net *net)
{
    return net->progress;
}

/* --- life ------------------------------------------------------------------------------------------------------- */

void connection_expect(struct connection *connection, unsigned ms)
{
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

void connection_bound_unsent(struct connection *connection, size_t bytes)
{
    stream_bound_unsent(connection->stream.fd, bytes);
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

bool connection_is_broken(const struct connection *connection)
{
    return connection->ended;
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
        parting_begin(net->partings, &connection->stream, &connection->output);
    else
        stream_close(&connection->stream);
    connection_uncount(connection);
    net->connections--;
    if (connection->previous != NULL)
        connection->previous->next = connection->next;
    else
        net->all = connection->next;
    if (connection->next != NULL)
        connection->next->previous = connection->previous;
    buffer_close(&connection->input);
    output_close(&connection->output);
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
        const bool can_send = !stream_is_beginning(&net->all->stream);
        net->all->parts = !net->all->ended && can_send;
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
    if (connection->ended)
        buffer_close(&connection->input);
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

/* Passes the kept bytes to the owner, and drops those that it used. */
static void deliver_kept(struct connection *connection)
{
    const size_t used = deliver(connection, buffer_slice(&connection->input));
    if (used == 0 || connection->ended)
        return;
    buffer_consume(&connection->input, used);
    ev_timer_stop(connection->net->loop, &connection->stall);
    if (!connection->paused || connection->input.size <= NET_SMALL_BYTES)
        connection_end_upload(connection);
}

/* Passes new bytes in the scratch buffer to the owner, and keeps those that it did not use. */
static void deliver_new(struct connection *connection, struct slice bytes)
{
    if (connection->input.size > 0) {
        buffer_append(&connection->input, bytes.data, bytes.size);
        deliver_kept(connection);
        return;
    }
    const size_t used = deliver(connection, bytes);
    if (!connection->closing && !connection->ended)
        buffer_append(&connection->input, bytes.data + used, bytes.size - used);
}

static void take_end(struct connection *connection)
{
    ev_io_stop(connection->net->loop, &connection->reader);
    if (connection->ops->finished != NULL && connection->ops->finished(connection->owner, connection))
        return;
    connection_close(connection, "closed by the other side");
}

/* The rest of a frame of known size is read straight into the input buffer, and nothing beyond it. */
static void read_input(struct connection *connection)
{
    struct buffer *input = &connection->input;
    if (connection->ended || connection->closing || connection->paused || connection->queued)
        return;
    size_t most = connection_read_allowance(connection);
    if (most == 0)
        return;
    const bool direct = input->size > 0 && connection->need > input->size;
    if (direct && connection->need - input->size < most)
        most = connection->need - input->size;
    uint8_t *to = direct ? buffer_reserve(input, most) : connection->net->scratch;
    const ssize_t got = stream_read(&connection->stream, to, most);
    if (got == 0) {
        take_end(connection);
        return;
    }
    if (got < 0) {
        if (errno != EAGAIN && errno != EWOULDBLOCK && errno != EINTR)
            connection_break(connection, stream_problem(&connection->stream));
        return;
    }
    connection->moved += (size_t)got;
    if (direct)
        input->size += (size_t)got;
    else
        deliver_new(connection, slice_make(to, (size_t)got));
    if (direct && connection->need <= input->size)
        deliver_kept(connection);
    connection_count_input(connection);
    watch_stall(connection);
}

/* Input that waits in the stream gets its turn after that of the other connections. */
static void read_on(struct connection *connection)
{
    read_input(connection);
    if (stream_has_input(&connection->stream) && !connection->ended && !connection->closing &&
        !connection->paused && !connection->queued)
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
    if (!connection->queued)
        ev_io_start(connection->net->loop, &connection->reader);
    if (connection->input.size > 0 && !connection->receiving) {
        deliver_kept(connection);
        connection_count_input(connection);
    }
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
    connection_break(connection, unsent(connection) > 0 ? "does not read what it is sent"
                                                        : "did not finish what it began to send");
}

/* --- out -------------------------------------------------------------------------------------------------------- */

size_t connection_pending(const struct connection *connection)
{
    return output_pending(&connection->output);
}

size_t connection_unread(const struct connection *connection)
{
    return unsent(connection) + connection->waiting_bytes;
}

void connection_waits(struct connection *connection, size_t bytes, bool for_input)
{
    connection->waiting_bytes = bytes;
    connection->waits_for_input = for_input;
    connection_queued(connection);
}

struct buffer *connection_output(struct connection *connection)
{
    return &connection->output.own;
}

void connection_queued(struct connection *connection)
{
    if (connection->ended)
        output_close(&connection->output);
    connection_count_output(connection);
    mark_dirty(connection);
}

/* Writes the queued output as far as the stream takes it. */
static void write_queued(struct connection *connection)
{
    const size_t before = unsent(connection);
    bool sound = stream_flush(&connection->stream);
    while (sound && connection_pending(connection) > 0) {
        bool shared = false;
        struct slice next = output_next(&connection->output, &shared);
        if (shared && connection->stream.tls != NULL && next.size > SHARED_TLS_BYTES)
            next.size = SHARED_TLS_BYTES;
        const ssize_t put = stream_write(&connection->stream, next.data, next.size);
        if (put < 0 && errno == EINTR)
            continue;
        if (put < 0 && (errno == EAGAIN || errno == EWOULDBLOCK))
            break;
        sound = put >= 0;
        output_sent(&connection->output, sound ? (size_t)put : 0);
    }
    if (unsent(connection) < before) {
        connection->moved += before - unsent(connection);
        connection->net->progress += connection->queue_max == 0;
        ev_timer_stop(connection->net->loop, &connection->stall);
    }
    if (!sound)
        connection_break(connection, stream_problem(&connection->stream));
}

static void write_output(struct connection *connection)
{
    write_queued(connection);
    if (connection->ended)
        return;
    output_trim(&connection->output, connection_output_keep(connection));
    connection_count_output(connection);
    if (connection->ended)
        return;
    const bool waits = stream_is_beginning(&connection->stream); /* for input */
    if (stream_pending(&connection->stream) > 0 || (unsent(connection) > 0 && !waits))
        ev_io_start(connection->net->loop, &connection->writer);
    else
        ev_io_stop(connection->net->loop, &connection->writer);
    if (connection->closing && (waits || unsent(connection) == 0)) {
        connection->parts = !waits;
        connection_break(connection, connection->why);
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
        connection_break(connection, stream_problem(&connection->stream));
    return put < 0 ? 0 : (size_t)put;
}

bool connection_send(struct connection *connection, const struct slice *parts, size_t parts_count)
{
    size_t size = 0;
    for (size_t i = 0; i < parts_count; i++)
        size += parts[i].size;
    const size_t pending = connection_pending(connection);
    if (connection->ended || connection->closing ||
        (pending + size > connection->queue_max && pending > connection->queue_max / 2))
        return false;
    size_t put = 0;
    if (connection_pending(connection) == 0 && size >= NET_AT_ONCE_BYTES)
        put = write_parts(connection, parts, parts_count);
    if (connection->ended)
        return false;
    for (size_t i = 0; i < parts_count; i++) {
        size_t skip = put < parts[i].size ? put : parts[i].size;
        buffer_append(&connection->output.own, parts[i].data + skip, parts[i].size - skip);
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
