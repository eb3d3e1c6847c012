/* tools/sim/cluster/holding.c - see tools/sim/cluster/holding.h. */
#include "tools/sim/cluster/holding.h"

#include <string.h>

#include "base/check.h"
#include "replica/steer.h"
#include "tools/sim/cluster/world_private.h"
#include "wire/entry.h"

/* Decodes the frame that begins at `at`, and returns it. */
static struct slice frame_at(const struct buffer *frames, size_t at, struct message *message)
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

bool replica_world_is_held(const struct replica_world *world, uint32_t from, uint32_t to)
{
    return world->holds.links[from][to] || world->holds.entries[from] != 0;
}

bool world_holds(struct world_end *end, const struct slice *parts, size_t count)
{
    const struct world_holds *holds = &end->wire->world->holds;
    const uint32_t from = end->wire->ends[1 - end->side].node;
    if (end->node == REPLICA_WORLD_NOBODY || !replica_world_is_held(end->wire->world, from, end->node))
        return false;
    const size_t before = end->waiting.size;
    for (size_t i = 0; i < count; i++)
        buffer_append(&end->waiting, parts[i].data, parts[i].size);
    if (holds->links[from][end->node])
        return true;
    struct message message;
    (void)frame_at(&end->waiting, before, &message);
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

/* Returns the end of this connection at which held messages from -> to can still arrive, or NULL. */
static struct world_end *receiver(struct world_wire *wire, uint32_t from, uint32_t to)
{
    const uint32_t side = wire->ends[1].node == to;
    struct world_end *end = &wire->ends[side];
    const struct world_end *sender = &wire->ends[1 - side];
    return end->node == to && sender->node == from && !end->closed && !end->gap && !sender->closed ? end : NULL;
}

/* Applies the present holds to the messages that wait. */
static void send_again(struct replica_world *world, uint32_t from, uint32_t to)
{
    for (struct world_wire *wire = world->wires; wire != NULL; wire = wire->next) {
        struct world_end *end = receiver(wire, from, to);
        if (end == NULL)
            continue;
        struct buffer frames = end->waiting;
        end->waiting = (struct buffer){0};
        for (size_t at = 0; at < frames.size;) {
            struct message message;
            const struct slice frame = frame_at(&frames, at, &message);
            if (!world_holds(end, &frame, 1))
                world_wires_put(end, &frame, 1);
            at += frame.size;
        }
        buffer_close(&frames);
    }
}

bool replica_world_hold(struct replica_world *world, uint32_t from, uint32_t to, bool held)
{
    if (world->holds.links[from][to] == held)
        return false;
    world->holds.links[from][to] = held;
    send_again(world, from, to);
    return true;
}

bool replica_world_hold_entries(struct replica_world *world, uint32_t node, uint64_t first)
{
    if (world->holds.entries[node] == first)
        return false;
    world->holds.entries[node] = first;
    for (uint32_t to = 0; to < world->options.nodes; to++)
        send_again(world, node, to);
    return true;
}

bool replica_world_hold_timeouts(struct replica_world *world, bool held)
{
    if (world->holds.timeouts == held)
        return false;
    world->holds.timeouts = held;
    for (struct world_node *node = world->nodes; node < world->nodes + world->options.nodes; node++) {
        if (node->replica == NULL)
            continue;
        replica_hold_timeouts(node->replica, held);
        node->wake_at = world->now;
        world_node_event(node, WORLD_WAKE, world->now, 0);
    }
    return true;
}

uint64_t replica_world_take_held(struct replica_world *world, uint32_t from, uint32_t to, const char *type,
                                 bool deliver)
{
    for (struct world_wire *wire = world->wires; wire != NULL; wire = wire->next) {
        struct world_end *end = receiver(wire, from, to);
        for (size_t at = 0; end != NULL && at < end->waiting.size;) {
            struct message message;
            const struct slice frame = frame_at(&end->waiting, at, &message);
            at += frame.size;
            if (type != NULL && strcmp(type, transcript_raft_type(&message.raft)) != 0)
                continue;
            if (deliver)
                world_wires_put(end, &frame, 1);
            memmove(end->waiting.data + at - frame.size, end->waiting.data + at, end->waiting.size - at);
            end->waiting.size -= frame.size;
            return deliver ? end->last_at : world->now;
        }
    }
    return 0;
}
