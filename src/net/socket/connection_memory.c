/* net/socket/connection_memory.c - bounds the memory of all client connections together. See net/socket/connection.h.
 *
 * Input and output each have three lines of defence. Well below the bound, large requests and answers wait for their turn.
 * While any wait, a sweep closes the connections that hold memory and make no progress. At the bound itself, the connection
 * that holds the most is closed.
 */
#include "base/memory_budget.h"
#include "base/trace.h"
#include "net/socket/connection_private.h"

enum {
    KEEP_BYTES = 64 * 1024,         /* of an empty buffer, while memory is plentiful */
    UPLOAD_BYTES = 2 * 1024 * 1024, /* set aside for each upload: the largest ordinary request */
    UPLOAD_READ_BYTES =
        16 * 1024,             /* read at once for a request of unknown size; the excess stays after the upload */
    PROGRESS_BYTES = 64 * 1024 /* a connection that moves less between two sweeps makes no progress */
};

static const double SWEEP_SECONDS = 2;

static size_t output_bytes(const struct net *net)
{
    return net->memory.output_bytes + net->memory.blocks.bytes;
}

static size_t output_held(const struct connection *connection)
{
    return connection->output_counted + output_block_share(&connection->output);
}

/* A connection that this node does not read is not to blame for its input, unless it also leaves its answers unread. */
static size_t input_held(const struct connection *connection)
{
    const bool waits = connection->queued || (connection->paused && !ev_is_active(&connection->writer));
    return waits || connection->queue_max > 0 ? 0 : connection->input.size;
}

void connection_break(struct connection *connection, const char *why)
{
    if (connection->ended)
        return;
    connection->ended = true;
    if (connection->why == NULL)
        connection->why = why;
    ev_io_stop(connection->net->loop, &connection->reader);
    ev_io_stop(connection->net->loop, &connection->writer);
    output_close(&connection->output);
    if (!connection->receiving) /* else the owner still reads it, and the caller of deliver frees it */
        buffer_close(&connection->input);
    connection_uncount(connection);
    mark_dirty(connection);
}

static void evict(struct connection *connection, const char *why)
{
    LOG(LOG_INFO, "net", "client %s is closed: it %s", connection->name, why);
    connection_break(connection, why);
}

/* --- the sweep ------------------------------------------------------------------------------------------------------ */

static void on_sweep(struct ev_loop *loop, ev_timer *watcher, int events)
{
    struct net *net = watcher->data;
    const bool input_wanted = net->memory.queue_first != NULL;
    const bool output_wanted = net->memory.output_wanted;
    (void)events;
    for (struct connection *at = net->all; at != NULL; at = at->next) {
        const bool holds_input = input_wanted && input_held(at) > NET_SMALL_BYTES;
        const bool unread = ev_is_active(&at->writer);
        const bool holds_output =
            output_wanted && (unread || at->waits_for_input) && output_held(at) > NET_SMALL_BYTES;
        const bool suspect = !at->ended && (holds_input || holds_output);
        if (suspect && at->suspect && at->moved < PROGRESS_BYTES)
            evict(at, holds_output && unread
                          ? "does not read its answers, and other clients wait for that memory"
                          : "does not finish its request, and other clients wait for that memory");
        at->suspect = suspect;
        at->moved = 0;
    }
    net->memory.output_wanted = false;
    if (!input_wanted && !output_wanted)
        ev_timer_stop(loop, watcher);
}

static void start_sweeps(struct net *net)
{
    if (!ev_is_active(&net->memory.sweep))
        ev_timer_again(net->loop, &net->memory.sweep);
}

void net_memory_open(struct net *net)
{
    net->memory.input_max = memory_share(MEMORY_INPUT);
    net->memory.output_max = memory_share(MEMORY_OUTPUT);
    ev_timer_init(&net->memory.sweep, on_sweep, 0., SWEEP_SECONDS);
    net->memory.sweep.data = net;
}

void net_memory_close(struct net *net)
{
    ev_timer_stop(net->loop, &net->memory.sweep);
}

/* Closes the connection for which `held` is largest. Returns false if none holds anything. */
static bool evict_largest(struct net *net, size_t (*held)(const struct connection *), const char *why)
{
    struct connection *largest = NULL;
    size_t most = 0;
    for (struct connection *at = net->all; at != NULL; at = at->next) {
        const size_t bytes = at->ended ? 0 : held(at);
        if (bytes > most) {
            most = bytes;
            largest = at;
        }
    }
    if (largest != NULL)
        evict(largest, why);
    return largest != NULL;
}

/* --- input ---------------------------------------------------------------------------------------------------------- */

static bool input_is_plentiful(const struct net *net)
{
    return net->memory.input_bytes < net->memory.input_max / 4;
}

size_t connection_read_allowance(struct connection *connection)
{
    struct net_memory *memory = &connection->net->memory;
    const size_t kept = connection->input.size;
    if (connection->queue_max > 0 || input_is_plentiful(connection->net))
        return NET_READ_BYTES;
    if (kept < NET_SMALL_BYTES)
        return NET_SMALL_BYTES - kept;
    if (!connection->uploads && memory->uploads < memory->input_max / 4 / UPLOAD_BYTES) {
        connection->uploads = true;
        memory->uploads++;
    }
    if (connection->uploads)
        return connection->need > kept ? NET_READ_BYTES : UPLOAD_READ_BYTES;
    *(memory->queue_first != NULL ? &memory->queue_last->next_queued : &memory->queue_first) = connection;
    memory->queue_last = connection;
    connection->next_queued = NULL;
    connection->queued = true;
    ev_io_stop(connection->net->loop, &connection->reader);
    start_sweeps(connection->net);
    return 0;
}

static void leave_queue(struct connection *connection)
{
    struct net_memory *memory = &connection->net->memory;
    struct connection *before = NULL;
    for (struct connection *at = memory->queue_first; at != connection; at = at->next_queued)
        before = at;
    *(before != NULL ? &before->next_queued : &memory->queue_first) = connection->next_queued;
    if (memory->queue_last == connection)
        memory->queue_last = before;
    connection->queued = false;
}

void connection_end_upload(struct connection *connection)
{
    struct net *net = connection->net;
    if (!connection->uploads)
        return;
    connection->uploads = false;
    struct connection *next = net->memory.queue_first;
    if (next == NULL) {
        net->memory.uploads--;
        return;
    }
    leave_queue(next);
    next->uploads = true;
    if (next->ended || next->closing || next->paused)
        return;
    ev_io_start(net->loop, &next->reader);
    ev_timer_start(net->loop, &next->more);
}

static size_t input_counted(const struct connection *connection)
{
    return connection->input_counted;
}

void connection_count_input(struct connection *connection)
{
    struct net *net = connection->net;
    struct buffer *input = &connection->input;
    const bool is_link = connection->queue_max > 0;
    const size_t keep = is_link || net->memory.input_bytes < net->memory.input_max / 8 ? KEEP_BYTES : 0;
    const size_t wanted = connection->need > input->size ? connection->need : input->size;
    if (input->capacity > keep && (input->size == 0 || (!is_link && input->capacity / 2 > wanted)))
        buffer_fit(input);
    const size_t bytes = is_link ? 0 : input->capacity;
    net->memory.input_bytes += bytes - connection->input_counted;
    connection->input_counted = bytes;
    while (net->memory.input_bytes > net->memory.input_max &&
           evict_largest(net, input_counted, "has the largest unfinished request, and memory for requests is full"))
        continue;
}

/* --- output --------------------------------------------------------------------------------------------------------- */

size_t connection_output_keep(const struct connection *connection)
{
    const struct net *net = connection->net;
    return connection->queue_max > 0 || output_bytes(net) < net->memory.output_max / 8 ? KEEP_BYTES : 0;
}

void connection_count_output(struct connection *connection)
{
    struct net *net = connection->net;
    const struct buffer *own = &connection->output.own;
    /* The spare capacity of a large buffer has not been touched, so it takes no memory. */
    const size_t used = own->size > KEEP_BYTES ? own->size : own->capacity;
    const size_t bytes = connection->queue_max > 0 || connection->ended
                             ? 0
                             : used + stream_pending(&connection->stream) + connection->waiting_bytes;
    net->memory.output_bytes += bytes - connection->output_counted;
    connection->output_counted = bytes;
    const size_t blocked = connection->ended || connection->waits_for_input ? 0 : connection->waiting_bytes;
    net->memory.blocked_bytes += blocked - connection->blocked_counted;
    connection->blocked_counted = blocked;
    while (!connection->ended && output_bytes(net) > net->memory.output_max &&
           evict_largest(net, output_held, "has the most unread answers, and memory for answers is full"))
        continue;
}

/* Blocked answers do not count against urgent output. Otherwise they could keep back the answers that they wait for, for ever. */
bool net_has_output_room(struct net *net, size_t bytes, enum net_use use)
{
    const size_t held = output_bytes(net);
    const size_t quarter = net->memory.output_max / 4;
    if (use == NET_SURPLUS)
        return held + bytes <= quarter / 4 * 3;
    if (held + bytes <= (use == NET_ORDINARY ? quarter : 2 * quarter) ||
        (use == NET_URGENT && held - net->memory.blocked_bytes <= quarter))
        return true;
    net->memory.output_wanted = true;
    start_sweeps(net);
    return false;
}

bool net_has_block(const struct net *net, struct output_key key)
{
    return output_has_block(&net->memory.blocks, key);
}

bool connection_append_block(struct connection *connection, struct output_key key, uint32_t form)
{
    return output_append_block(&connection->output, &connection->net->memory.blocks, key, form);
}

void connection_make_block(struct connection *connection, size_t start, struct output_key key, uint32_t form)
{
    output_make_block(&connection->output, start, &connection->net->memory.blocks, key, form);
    output_trim(&connection->output, connection_output_keep(connection));
}

void connection_uncount(struct connection *connection)
{
    struct net_memory *memory = &connection->net->memory;
    if (connection->queued)
        leave_queue(connection);
    connection_end_upload(connection);
    memory->input_bytes -= connection->input_counted;
    memory->output_bytes -= connection->output_counted;
    memory->blocked_bytes -= connection->blocked_counted;
    connection->input_counted = connection->output_counted = connection->blocked_counted = 0;
}
