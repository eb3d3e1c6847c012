/* node/live_sync.c - see node/live_sync.h. */
#include "node/live_sync.h"

#include "base/memory.h"
#include "node/node_private.h"

enum {
    LIVE_SYNCS_MAX = 10000,
    HOLDS_MAX = LIVE_SYNCS_MAX / 4, /* the rest is for tidelock.live_sync, which is refused when there is no room */
    HOLD_MS = 100                   /* covers the pause of a query and its next run */
};

struct live_sync {
    uint64_t call;
    uint64_t sender;
    uint64_t index;
    uint64_t deadline;  /* boot_ms */
    struct buffer held; /* the value of a held answer; empty for tidelock.live_sync */
};

static void add(struct live_syncs *syncs, struct live_sync sync)
{
    MEM_RESERVE(syncs->list, syncs->capacity, syncs->count + 1);
    size_t at = syncs->count++;
    for (; at > 0 && syncs->list[at - 1].sender > sync.sender; at--)
        syncs->list[at] = syncs->list[at - 1];
    syncs->list[at] = sync;
    syncs->wake_at = 0;
}

void live_sync_begin(struct node *node, uint64_t call, const struct request *request)
{
    struct live_syncs *syncs = &node->live_syncs;
    struct live_sync sync = {
        .call = call, .sender = request->sender, .deadline = node_time().boot_ms + request->timeout_ms};
    struct pack_reader reader = pack_reader_make(request->args);
    uint32_t count = 0;
    if (pack_read_array(&reader, &count) != STATUS_OK || count != 1 ||
        pack_read_u64(&reader, &sync.index) != STATUS_OK) {
        clients_fail(node->clients, call, ERROR_BAD_ARGS, "tidelock.live_sync takes the index of a log entry");
        return;
    }
    if (syncs->count == LIVE_SYNCS_MAX) {
        clients_fail(node->clients, call, ERROR_BUSY,
                     "too many tidelock.live_sync requests wait at this node; try again");
        return;
    }
    add(syncs, sync);
}

bool live_sync_hold(struct node *node, uint64_t call, const struct client_answer *answer)
{
    struct live_sync sync = {.call = call, .index = answer->index};
    const uint64_t until = clients_hold_until(node->clients, call, &sync.sender);
    /* A larger answer needs output memory, which it has now but may lack later. */
    if (until == 0 || !answer->ok || answer->value.size == 0 || answer->value.size > NET_SMALL_BYTES ||
        node->live_syncs.count >= HOLDS_MAX)
        return false;
    const uint64_t latest = node_time().boot_ms + HOLD_MS;
    sync.deadline = until < latest ? until : latest;
    buffer_append(&sync.held, answer->value.data, answer->value.size);
    add(&node->live_syncs, sync);
    clients_settle(node->clients, call, answer);
    return true;
}

/* Sends a held answer. `synced`: its client, if the live queries show the command; otherwise NULL. */
static void release(struct node *node, struct live_sync sync, struct client *synced)
{
    uint8_t bytes[16];
    struct buffer params = {.data = bytes, .capacity = sizeof bytes}; /* never grows */
    pack_array(&params, 1);
    pack_u64(&params, sync.index);
    if (synced != NULL)
        client_tell(synced, &(struct client_notice){.method = "tidelock.synced", .params = buffer_slice(&params)});
    clients_reply(node->clients, sync.call,
                  &(struct client_answer){.ok = true, .index = sync.index, .value = buffer_slice(&sync.held)});
    buffer_close(&sync.held);
}

/* Returns the index that all live queries of the client have reached. */
static uint64_t reached_by(struct node *node, struct client *client, uint64_t wanted)
{
    return client_awaits_live(client) ? 0 : replica_live_reached(node->replica, client, wanted);
}

void live_sync_turn(struct node *node)
{
    static const uint8_t packed_true = 0xc3;
    struct live_syncs *syncs = &node->live_syncs;
    if (syncs->count == 0)
        return;
    const uint64_t now_ms = node_time().boot_ms;
    uint64_t sender = 0, reached = 0, id = 0;
    size_t kept = 0;
    syncs->wake_at = UINT64_MAX;
    for (size_t i = 0; i < syncs->count; i++) {
        const struct live_sync sync = syncs->list[i];
        const bool is_held = sync.held.size > 0;
        struct client *client =
            is_held ? clients_connected(node->clients, sync.call) : clients_listen(node->clients, sync.call, &id);
        if (client != NULL && sync.sender != sender) {
            reached = reached_by(node, client, sync.index);
            sender = sync.sender;
        }
        const bool has_left = client == NULL || clients_has_left(node->clients, sync.call);
        if (is_held && (has_left || sync.index <= reached || now_ms >= sync.deadline || node->draining ||
                        !replica_is_current(node->replica))) {
            release(node, sync, !has_left && sync.index <= reached ? client : NULL);
        } else if (has_left) {
            clients_fail(node->clients, sync.call, ERROR_NO_LEADER,
                         "this connection is closing; resume on another");
        } else if (sync.index <= reached) {
            clients_reply(
                node->clients, sync.call,
                &(struct client_answer){.ok = true, .index = reached, .value = slice_make(&packed_true, 1)});
        } else if (!replica_is_current(node->replica)) {
            clients_fail(node->clients, sync.call, ERROR_NO_LEADER,
                         "this node cannot serve now (see tidelock status); resume at another node");
        } else if (now_ms >= sync.deadline) {
            clients_fail(node->clients, sync.call, ERROR_TIMEOUT,
                         "the live queries of this connection have not reached that index in time");
        } else {
            syncs->list[kept++] = sync;
            syncs->wake_at = sync.deadline < syncs->wake_at ? sync.deadline : syncs->wake_at;
        }
    }
    if (kept < syncs->count)
        syncs->wake_at = 0; /* the next request of the same client may need other queries to run */
    syncs->count = kept;
}

void live_sync_free(struct live_syncs *syncs)
{
    for (size_t i = 0; i < syncs->count; i++)
        buffer_close(&syncs->list[i].held);
    mem_free(syncs->list);
}
