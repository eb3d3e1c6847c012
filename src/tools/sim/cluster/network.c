/* tools/sim/cluster/network.c - connections between replicas: streams of bytes that arrive late, in pieces, or not at all.
 * See tools/sim/cluster/world.h. */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/memory.h"
#include "tools/sim/cluster/absurd_message.h"
#include "tools/sim/cluster/world_private.h"

enum { STALL_MS = 5, SPLIT_PARTS = 125000, PIECES_PER_SECOND = 50 /* on a link with a bandwidth */ };

/* Draws the time that bytes take to reach `end`. */
static uint64_t delay(const struct world_end *end)
{
    struct replica_world *world = end->wire->world;
    const uint32_t from = end->wire->ends[1 - end->side].node;
    const bool outside = from == REPLICA_WORLD_NOBODY || end->node == REPLICA_WORLD_NOBODY;
    const struct world_link link = outside ? (struct world_link){0} : world->links[from][end->node];
    return link.latency_ms +
           prng_between(&world->prng, 1, link.delay_ms_max > 0 ? link.delay_ms_max : world->options.delay_ms_max);
}

static struct world_node *node_of(const struct world_end *end)
{
    return end->node == REPLICA_WORLD_NOBODY ? NULL : &end->wire->world->nodes[end->node];
}

static void add(struct world_end *end, enum world_event_kind kind, uint64_t at, size_t bytes)
{
    end->wire->events++;
    world_event_add(
        end->wire->world,
        (struct world_event){.at = at, .kind = kind, .wire = end->wire, .side = end->side, .bytes = bytes});
}

static struct world_wire *new_wire(struct replica_world *world, uint32_t from, uint32_t to)
{
    struct world_wire *wire = mem_zalloc(1, sizeof *wire);
    wire->world = world;
    wire->number = world->wires_count++;
    wire->next = world->wires;
    world->wires = wire;
    for (uint32_t side = 0; side < 2; side++)
        wire->ends[side] = (struct world_end){.wire = wire, .side = side, .node = side == 0 ? from : to};
    if (from != REPLICA_WORLD_NOBODY) {
        wire->silent_in = world->next_silent_in[from][to];
        world->next_silent_in[from][to] = 0;
    }
    return wire;
}

/* Lets `bytes` arrive at `end`: at once after the delay, or in pieces if the link has a bandwidth. */
static void add_bytes(struct world_end *end, size_t bytes)
{
    const struct replica_world *world = end->wire->world;
    const uint32_t from = end->wire->ends[1 - end->side].node;
    const bool outside = from == REPLICA_WORLD_NOBODY || end->node == REPLICA_WORLD_NOBODY;
    const uint64_t rate = outside ? 0 : world->bandwidth[from][end->node];
    const uint64_t delay_ms = delay(end);
    if (end->busy_until_us < world->now * 1000)
        end->busy_until_us = world->now * 1000;
    do {
        const size_t piece_max = rate == 0 ? bytes : rate / PIECES_PER_SECOND + 1;
        const size_t piece = bytes < piece_max ? bytes : piece_max;
        end->busy_until_us += rate == 0 ? 0 : piece * 1000000 / rate;
        const uint64_t at = end->busy_until_us / 1000 + delay_ms;
        end->last_at = at > end->last_at ? at : end->last_at;
        add(end, WORLD_BYTES, end->last_at, piece);
        bytes -= piece;
    } while (bytes > 0);
}

/* Bytes on their way to `end`. */
void world_wires_put(struct world_end *end, const struct slice *parts, size_t count)
{
    size_t bytes = 0;
    for (size_t i = 0; i < count && !end->gap; i++) {
        buffer_append(&end->stream, parts[i].data, parts[i].size);
        bytes += parts[i].size;
    }
    add_bytes(end, bytes);
    if (end->wire->world->records_messages && bytes > 0)
        world_record_message(end, slice_make(end->stream.data + end->stream.size - bytes, bytes));
}

struct slice world_frame_at(const struct buffer *frames, size_t at, struct message *message)
{
    size_t size = 0;
    CHECK(message_decode(slice_make(frames->data + at, frames->size - at), message, &size) == STATUS_OK);
    return slice_make(frames->data + at, size);
}

/* Sends only the entries before `first`, as a leader with smaller messages would. Without any, that is a heartbeat. */
static void send_before(struct world_end *end, struct message message, raft_index first)
{
    size_t bytes = 0;
    struct raft_append_entries *append = &message.raft.append_entries;
    for (append->last_index = append->prev_log_index; append->last_index + 1 < first; append->last_index++) {
        struct entry entry;
        CHECK(entry_decode(slice_make(message.records.data + bytes, message.records.size - bytes), &entry) ==
              STATUS_OK);
        bytes += entry.size;
    }
    struct buffer head = {0};
    message_encode(&head, &message, bytes);
    world_wires_put(end, (struct slice[]){buffer_slice(&head), slice_make(message.records.data, bytes)}, 2);
    buffer_close(&head);
}

bool world_holds(struct world_end *end, const struct slice *parts, size_t count)
{
    const struct world_holds *holds = &end->wire->world->holds;
    const uint32_t from = end->wire->ends[1 - end->side].node;
    if (end->node == REPLICA_WORLD_NOBODY || !(holds->links[from][end->node] || holds->entries[from] != 0))
        return false;
    const size_t before = end->waiting.size;
    for (size_t i = 0; i < count; i++)
        buffer_append(&end->waiting, parts[i].data, parts[i].size);
    if (holds->links[from][end->node])
        return true;
    struct message message;
    (void)world_frame_at(&end->waiting, before, &message);
    if (message.raft.type == RAFT_INSTALL_SNAPSHOT &&
        message.raft.install_snapshot.last_included_index >= holds->entries[from])
        return true;
    if (message.records.size == 0 || message.raft.append_entries.last_index < holds->entries[from]) {
        end->waiting.size = before;
        return false;
    }
    send_before(end, message, holds->entries[from]);
    return true;
}

/* This side is closed now, and the other does not know. */
static void drop_end(struct world_end *end)
{
    end->closed = true;
    struct link *link = end->link;
    end->link = NULL;
    struct world_node *node = node_of(end);
    if (link != NULL && node != NULL && node->replica != NULL)
        link_closed(node->replica, link, world_time(node));
}

/* Closes one end of a connection. The other side learns of it after the data that is on its way. */
static void close_end(struct world_end *end)
{
    if (end->closed)
        return;
    drop_end(end);
    struct world_end *other = &end->wire->ends[1 - end->side];
    if (!other->closed)
        add(other, WORLD_END, (other->last_at > end->wire->world->now ? other->last_at : end->wire->world->now) + 1,
            0);
}

/* One whole frame of the core's: its first four bytes are its size, the ninth its type (wire/message.h). */
static bool is_raft(const struct slice *parts, size_t count)
{
    uint32_t size = 0;
    size_t sent = 0;
    for (size_t i = 0; i < count; i++)
        sent += parts[i].size;
    if (parts[0].size < MESSAGE_HEADER_BYTES || parts[0].data[8] != MESSAGE_RAFT)
        return false;
    memcpy(&size, parts[0].data, sizeof size);
    return size == sent;
}

/* Plays a bad network on a frame; true: do not send it now. Only frames of the core are affected: the core must cope
 * with that. */
static bool lose(struct world_end *end, const struct slice *parts, size_t count)
{
    struct replica_world *world = end->wire->world;
    const struct replica_world_loss *loss = &world->loss;
    if (loss->lost + loss->doubled + loss->overtaken == 0)
        return false;
    struct world_node *from = &world->nodes[end->wire->ends[1 - end->side].node];
    if (prng_chance(&world->prng, loss->lost)) {
        world_trace_frames(from, "lose", end->node, parts[0]);
        return true;
    }
    if (end->held.size == 0 && prng_chance(&world->prng, loss->overtaken)) {
        world_trace_frames(from, "hold", end->node, parts[0]);
        for (size_t i = 0; i < count; i++)
            buffer_append(&end->held, parts[i].data, parts[i].size);
        return true;
    }
    world_wires_put(end, parts, count);
    if (prng_chance(&world->prng, loss->doubled)) {
        world_trace_frames(from, "double", end->node, parts[0]);
        world_wires_put(end, parts, count);
    }
    if (end->held.size > 0) {
        struct slice held = buffer_slice(&end->held);
        world_wires_put(end, &held, 1);
        buffer_clear(&end->held);
    }
    return true;
}

/* A member with a bug: true if an absurd frame went in place of this one. */
static bool babble(const struct world_node *node, struct world_end *other, const struct slice *parts, size_t count)
{
    struct buffer said = {0};
    struct buffer frame = {0};
    if (node->babble == 0 || !prng_chance(&node->world->prng, node->babble))
        return false;
    for (size_t i = 0; i < count; i++)
        buffer_append(&frame, parts[i].data, parts[i].size);
    uint32_t size = 0;
    memcpy(&size, frame.data, sizeof size);
    const size_t mark = size == frame.size ? 0 : 1; /* a connection's first frame stands behind it */
    if (mark > 0)
        buffer_append_byte(&said, MESSAGE_MARK);
    const struct slice honest = slice_make(frame.data + mark, frame.size - mark);
    const bool absurd = absurd_frame(&node->world->prng, honest, &said);
    const struct slice bytes = buffer_slice(&said);
    if (absurd)
        world_wires_put(other, &bytes, 1);
    buffer_close(&said);
    buffer_close(&frame);
    return absurd;
}

/* The checker sees what the core says, with the entries that were put behind it. The entries are those of the message's
 * term: a node that no longer leads it may have others there by now. */
static void show_witness(const struct world_node *node, const struct slice *parts, size_t count)
{
    struct invariant_checker *checker = node->world->checker;
    struct buffer frame = {0};
    struct message message;
    struct raft_status status = {0};
    size_t used = 0;
    for (size_t i = 0; i < count && count > 1; i++)
        buffer_append(&frame, parts[i].data, parts[i].size);
    if (message_decode(count > 1 ? buffer_slice(&frame) : parts[0], &message, &used) == STATUS_OK) {
        checker_sent(checker, node->number, &message.raft);
        if (replica_raft(node->replica) != NULL) /* a node that mends its log has no core */
            raft_get_status(replica_raft(node->replica), &status);
        if (message.records.size > 0 && (status.role != RAFT_LEADER || status.current_term != message.raft.term))
            checker_break(checker, "entries leave in a term that the node leads no more: node, term",
                          message.raft.from, message.raft.term);
        else if (message.records.size > 0 && !raft_is_current(replica_raft(node->replica), &message.raft))
            checker_break(checker, "entries leave that were meant for an earlier link: node, follower",
                          message.raft.from, message.raft.to);
    }
    buffer_close(&frame);
}

static bool has_room(const struct world_end *from, const struct world_end *to, const struct slice *parts,
                     size_t count)
{
    size_t size = 0;
    if (from->node == REPLICA_WORLD_NOBODY || to->node == REPLICA_WORLD_NOBODY)
        return true;
    const uint32_t room = from->wire->world->room[from->node][to->node];
    for (size_t i = 0; i < count; i++)
        size += parts[i].size;
    return room == 0 || size <= room;
}

bool world_env_send(void *context, struct link *link, const struct slice *parts, size_t parts_count)
{
    struct world_end *end = link_context(link);
    if (end->closed || end->close_asked)
        return false;
    struct world_end *other = &end->wire->ends[1 - end->side];
    if (!has_room(end, other, parts, parts_count))
        return false;
    bool raft = is_raft(parts, parts_count);
    world_trace_frames(context, "send", other->node, parts[0]);
    if (raft)
        show_witness(context, parts, parts_count);
    if (raft && world_holds(other, parts, parts_count))
        return true;
    if (!babble(context, other, parts, parts_count) && (!raft || !lose(other, parts, parts_count)))
        world_wires_put(other, parts, parts_count);
    return true;
}

void world_env_close(void *context, struct link *link)
{
    ((struct world_end *)link_context(link))->close_asked = true;
    ((struct world_node *)context)->close_asked = true;
}

/* Only a link with a bandwidth has a queue. Its bytes are lost, so the end of the connection need not wait for them. */
void world_env_drop(void *context, struct link *link)
{
    const struct world_end *end = link_context(link);
    struct world_end *other = &end->wire->ends[1 - end->side];
    const uint64_t now = end->wire->world->now;
    if (other->busy_until_us > now * 1000) {
        buffer_clear(&other->stream);
        other->gap = true;
        other->last_at = now;
    }
    world_env_close(context, link);
}

/* A stall in either direction stops acknowledgements. The kernel of a paused node still sends them. */
bool world_env_is_unanswered(void *context, struct link *link, uint32_t ms, uint32_t *round_trip_ms)
{
    (void)ms;
    const struct replica_world *world = ((const struct world_node *)context)->world;
    const struct world_wire *wire = ((const struct world_end *)link_context(link))->wire;
    const uint32_t from = wire->ends[0].node, to = wire->ends[1].node;
    *round_trip_ms = world->links[from][to].latency_ms + world->links[to][from].latency_ms;
    return world->stalled[from][to] || world->stalled[to][from];
}

/* --- dialling --------------------------------------------------------------------------------------------------------------- */

static bool has_wire(const struct replica_world *world, uint32_t from, uint32_t to, node_id id)
{
    for (const struct world_wire *wire = world->wires; wire != NULL; wire = wire->next)
        if (wire->ends[0].node == from && wire->ends[1].node == to && wire->to_id == id && !wire->ends[0].closed &&
            !wire->bulk)
            return true;
    return false;
}

static void dial(struct world_node *node, uint32_t to, node_id id)
{
    struct replica_world *world = node->world;
    if (to >= world->options.nodes || has_wire(world, node->number, to, id))
        return;
    if (world->cut[node->number][to] || (world->nodes[to].replica == NULL && !world->nodes[to].starting)) {
        if (!world->cut[node->number][to] || world->rejects)
            link_refused(node->replica, id, world_time(node));
        return;
    }
    struct world_wire *wire = new_wire(world, node->number, to);
    wire->to_id = id;
    wire->ends[1].last_at = world->now + delay(&wire->ends[1]);
    add(&wire->ends[1], WORLD_ACCEPT, wire->ends[1].last_at, 0);
    wire->ends[0].link = link_opened(node->replica, id, false, &wire->ends[0], world_time(node));
}

/* Opens a connection for snapshots, as the replica asks for it. Tries once. */
void world_wires_dial_bulk(struct world_node *node, node_id peer)
{
    struct replica_world *world = node->world;
    uint32_t to = 0;
    while (to < world->options.nodes && world->nodes[to].id != peer)
        to++;
    if (to == world->options.nodes || world->cut[node->number][to] || world->nodes[to].replica == NULL) {
        link_not_opened(node->replica, peer, world_time(node));
        return;
    }
    struct world_wire *wire = new_wire(world, node->number, to);
    wire->bulk = true;
    wire->ends[1].last_at = world->now + delay(&wire->ends[1]);
    add(&wire->ends[1], WORLD_ACCEPT, wire->ends[1].last_at, 0);
    wire->ends[0].link = link_opened(node->replica, peer, true, &wire->ends[0], world_time(node));
}

static void free_wire(struct world_wire *wire)
{
    for (size_t side = 0; side < 2; side++) {
        buffer_close(&wire->ends[side].stream);
        buffer_close(&wire->ends[side].input);
        buffer_close(&wire->ends[side].held);
        buffer_close(&wire->ends[side].waiting);
    }
    mem_free(wire);
}

/* Frees wires whose ends are both closed, but not those from outside: a caller may still ask for them. */
static void free_dead_wires(struct replica_world *world)
{
    struct world_wire **at = &world->wires;
    while (*at != NULL) {
        struct world_wire *wire = *at;
        if (wire->ends[0].node == REPLICA_WORLD_NOBODY || !wire->ends[0].closed || !wire->ends[1].closed ||
            wire->events > 0) {
            at = &wire->next;
            continue;
        }
        *at = wire->next;
        free_wire(wire);
    }
}

/* A member's port says which node of the world listens there: "h:7300" is node 0. */
void replica_world_line(uint32_t nodes, char line[REPLICA_WORLD_LINE_BYTES])
{
    size_t size = 0;
    CHECK(nodes >= 1);
    CHECK(nodes <= REPLICA_WORLD_NODES_MAX);
    for (uint32_t i = 0; i < nodes; i++)
        size += (size_t)snprintf(line + size, REPLICA_WORLD_LINE_BYTES - size, "%s%u=h:730%u", i > 0 ? "," : "",
                                 i + 1, i);
    CHECK(size < REPLICA_WORLD_LINE_BYTES);
}

/* Dials whom it knows to be a member. */
void world_wires_dial(struct world_node *node)
{
    free_dead_wires(node->world);
    struct identity_member *peers = mem_zalloc(REPLICA_PEERS_MAX, sizeof *peers);
    size_t count = replica_peers(node->replica, peers);
    for (size_t i = 0; i < count; i++) {
        const char *digit = strchr(peers[i].address, 0) - 1;
        dial(node, (uint32_t)(*digit - '0'), peers[i].id);
    }
    mem_free(peers);
}

/* --- arriving --------------------------------------------------------------------------------------------------------------------- */

static bool is_stalled(const struct world_end *end)
{
    uint32_t from = end->wire->ends[1 - end->side].node;
    return from != REPLICA_WORLD_NOBODY && end->node != REPLICA_WORLD_NOBODY &&
           end->wire->world->stalled[from][end->node];
}

static void arrive(struct world_end *end, size_t bytes)
{
    struct world_node *node = node_of(end);
    if (end->closed)
        return;
    if (bytes > end->stream.size)
        bytes = end->stream.size;
    buffer_append(&end->input, end->stream.data, bytes);
    buffer_consume(&end->stream, bytes);
    if (node == NULL || end->link == NULL)
        return;
    if (end->input.size == 0) {
        world_after(node);
        return;
    }
    size_t need = 0;
    bool alive = true;
    world_trace_frames(node, "receive", end->wire->ends[1 - end->side].node, buffer_slice(&end->input));
    size_t used =
        link_receive(node->replica, end->link, buffer_slice(&end->input), world_time(node), &need, &alive);
    CHECK(used <= end->input.size);
    buffer_consume(&end->input, used);
    if (!alive)
        close_end(end);
    world_after(node);
}

static void accept_end(struct world_end *end)
{
    struct world_node *node = node_of(end);
    if (node->starting) {
        struct buffer answer = {0};
        link_starting_bytes(&answer, node->start_hung_at != 0 ? node->world->now - node->start_hung_at : 0);
        const struct slice bytes = buffer_slice(&answer);
        world_wires_put(&end->wire->ends[0], &bytes, 1);
        buffer_close(&answer);
    }
    if (node->replica == NULL || end->wire->ends[0].closed) {
        close_end(end);
        return;
    }
    end->link = link_opened(node->replica, 0, false, end, world_time(node));
    arrive(end, 0); /* delivers frames that a stalled wire let overtake this */
}

/* True if the wire is silent, and so loses the event. */
static bool swallow(struct world_end *end, const struct world_event *event)
{
    struct world_wire *wire = end->wire;
    if (wire->silent_in > 0 && --wire->silent_in == 0)
        wire->silent = true;
    if (!wire->silent)
        return false;
    buffer_clear(&end->stream);
    end->closed = event->kind == WORLD_ACCEPT; /* the node never learns of this connection */
    return true;
}

void world_wires_event(struct replica_world *world, const struct world_event *event)
{
    struct world_end *end = &event->wire->ends[event->side];
    event->wire->events--;
    if (end->closed || swallow(end, event))
        return;
    const struct world_node *at = node_of(end);
    if (at != NULL && at->paused_until > world->now) {
        add(end, event->kind, at->paused_until, event->bytes);
        return;
    }
    if (is_stalled(end) || (event->kind == WORLD_END && end->stream.size > 0)) {
        add(end, event->kind, world->now + STALL_MS, event->bytes);
        return;
    }
    if (event->kind == WORLD_ACCEPT) {
        accept_end(end);
    } else if (event->kind == WORLD_BYTES) {
        size_t bytes = event->bytes;
        if (bytes > 1 && prng_chance(&world->prng, SPLIT_PARTS)) {
            bytes = prng_between(&world->prng, 1, bytes - 1);
            end->last_at = end->last_at > world->now + 1 ? end->last_at : world->now + 1;
            add(end, WORLD_BYTES, world->now + 1, event->bytes - bytes);
        }
        arrive(end, bytes);
    } else {
        struct world_node *node = node_of(end);
        close_end(end);
        if (node != NULL)
            world_after(node);
    }
}

/* --- ends --------------------------------------------------------------------------------------------------------------------------- */

/* Closes what the node asked to be closed during its turn. */
void world_wires_close(struct world_node *node)
{
    if (!node->close_asked)
        return;
    node->close_asked = false;
    for (struct world_wire *wire = node->world->wires; wire != NULL; wire = wire->next)
        for (size_t side = 0; side < 2; side++)
            if (wire->ends[side].node == node->number && wire->ends[side].close_asked)
                close_end(&wire->ends[side]);
}

/* The node is about to vanish: its links with it; its last messages may be lost, unless it has ended well. */
void world_wires_crash(struct world_node *node)
{
    struct replica_world *world = node->world;
    for (struct world_wire *wire = world->wires; wire != NULL; wire = wire->next) {
        for (size_t side = 0; side < 2; side++) {
            struct world_end *end = &wire->ends[side];
            if (end->node != node->number || end->closed)
                continue;
            end->link = NULL; /* freed by replica_abandon */
            if (!node->ends_well && prng_chance(&world->prng, 500000))
                buffer_clear(&wire->ends[1 - side].stream);
            close_end(end);
        }
    }
}

static void break_wire(struct world_wire *wire)
{
    struct replica_world *world = wire->world;
    for (size_t side = 0; side < 2; side++) {
        wire->ends[side].gap |= wire->ends[side].stream.size > 0;
        buffer_clear(&wire->ends[side].stream);
        if (!wire->ends[side].closed)
            add(&wire->ends[side], WORLD_END, world->now + delay(&wire->ends[side]), 0);
    }
}

void replica_world_break(struct replica_world *world, uint32_t from, uint32_t to)
{
    for (struct world_wire *wire = world->wires; wire != NULL; wire = wire->next)
        if (wire->ends[0].node == from && wire->ends[1].node == to)
            break_wire(wire);
}

void replica_world_half_open(struct replica_world *world, uint32_t from, uint32_t to)
{
    for (struct world_wire *wire = world->wires; wire != NULL; wire = wire->next)
        if (wire->ends[0].node == from && wire->ends[1].node == to && !wire->ends[1].closed)
            drop_end(&wire->ends[1]);
}

bool replica_world_break_bulk(struct replica_world *world, uint32_t from, uint32_t to)
{
    bool broken = false;
    for (struct world_wire *wire = world->wires; wire != NULL; wire = wire->next) {
        if (!wire->bulk || wire->ends[0].node != from || wire->ends[1].node != to || wire->ends[0].closed)
            continue;
        break_wire(wire);
        broken = true;
    }
    return broken;
}

void replica_world_cut(struct replica_world *world, uint32_t from, uint32_t to, bool cut)
{
    world->cut[from][to] = cut;
    for (struct world_wire *wire = world->wires; cut && wire != NULL; wire = wire->next)
        if (wire->ends[0].node == from && wire->ends[1].node == to) {
            break_wire(wire);
            wire->ends[0].gap = wire->ends[1].gap = true; /* nothing crosses while the ends have not noticed yet */
        }
}

void replica_world_link(struct replica_world *world, uint32_t from, uint32_t to, uint32_t latency_ms,
                        uint32_t delay_ms_max)
{
    world->links[from][to] = (struct world_link){latency_ms, delay_ms_max};
}

void replica_world_silence(struct replica_world *world, uint32_t from, uint32_t to, uint32_t step)
{
    world->next_silent_in[from][to] = step;
    for (struct world_wire *wire = world->wires; wire != NULL && step == 0; wire = wire->next)
        wire->silent |= wire->ends[0].node == from && wire->ends[1].node == to;
}

void replica_world_bandwidth(struct replica_world *world, uint32_t from, uint32_t to, uint32_t bytes_per_second)
{
    world->bandwidth[from][to] = bytes_per_second;
}

void replica_world_reject(struct replica_world *world, bool rejects)
{
    world->rejects = rejects;
}

void replica_world_room(struct replica_world *world, uint32_t from, uint32_t to, uint32_t bytes)
{
    world->room[from][to] = bytes;
}

void replica_world_stall(struct replica_world *world, uint32_t from, uint32_t to, bool stalled)
{
    world->stalled[from][to] = stalled;
}

/* --- from outside ------------------------------------------------------------------------------------------------------------------- */

uint32_t replica_world_say(struct replica_world *world, uint32_t node, struct slice bytes)
{
    struct world_wire *wire = new_wire(world, REPLICA_WORLD_NOBODY, node);
    add(&wire->ends[1], WORLD_ACCEPT, world->now, 0);
    world_wires_put(&wire->ends[1], &bytes, 1);
    return wire->number;
}

struct slice replica_world_heard(const struct replica_world *world, uint32_t connection, bool *open)
{
    for (const struct world_wire *wire = world->wires; wire != NULL; wire = wire->next) {
        if (wire->number != connection)
            continue;
        *open = !wire->ends[1].closed;
        return buffer_slice(&wire->ends[0].input);
    }
    UNREACHABLE();
}

void world_wires_free(struct replica_world *world)
{
    while (world->wires != NULL) {
        struct world_wire *next = world->wires->next;
        free_wire(world->wires);
        world->wires = next;
    }
}
