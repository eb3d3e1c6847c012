/* replica/links/slow_frames.c - keeps the leader while a large frame crosses a slow link.
 *
 * Heartbeats and their answers wait behind such a frame. So its bytes count as contact, and a follower sends the leader
 * receipts for them. The core uses both only to put off an election (RAFT_EVENT_PEER_BUSY).
 *
 * A leader on a nearly dead link must still be replaced, although one frame after the other arrives. So each link keeps a
 * debt: the time that it has spent on unfinished frames. Finished frames pay it off by their size, and so does idle time.
 * Once the debt has reached its limit, there is no grace until it is paid in full. With short gaps in the grace, the
 * leader could step down while its followers keep following the frames that it has queued.
 */
#include "replica/links/links.h"

#include "replica/log/log.h"
#include "replica/replica_private.h"
#include "replica/shared/link_delay.h"
#include "replica/shared/shared.h"

enum {
    DEBT_ELECTIONS_MAX = 8,
    BYTES_PER_ELECTION =
        32 * 1024 /* so many pay for one election timeout; the debt of a slower link keeps growing */
};

static void tell_core(struct replica *replica, node_id peer)
{
    struct raft_event event = {.type = RAFT_EVENT_PEER_BUSY, .peer = {.peer = peer}};
    replica_step(replica, &event);
}

static uint64_t pay(uint64_t debt_ms, uint64_t ms)
{
    return debt_ms > ms ? debt_ms - ms : 0;
}

/* Counts the bytes of an unfinished frame as contact, once a heartbeat is missing. */
static void grant_grace(struct replica *replica, struct link *link)
{
    const uint64_t now = replica->now.boot_ms;
    const uint32_t heartbeat_ms = replica->core.options.heartbeat_ms;
    const struct peer *peer = replica_peer(replica, link->peer);
    if (peer == NULL || now < link->slow.counted_at + heartbeat_ms || now < peer->contact.heard_at + heartbeat_ms)
        return;
    link->slow.counted_at = now;
    tell_core(replica, link->peer);
    if (link->peer != replica->core.effects.leader)
        return;
    replica->links.probes.busy_at = now;
    const struct message receipt = {.type = MESSAGE_ALIVE,
                                    .alive = {.kind = ALIVE_RECEIPT, .number = replica->core.effects.term}};
    (void)link_send_message(replica, link->peer, &receipt, NULL, 0);
}

void slow_frames_take_input(struct replica *replica, struct link *link, size_t finished_bytes, bool is_unfinished)
{
    struct slow_frames *slow = &link->slow;
    const bool was_unfinished = slow->is_unfinished;
    if (!is_unfinished && !was_unfinished && slow->debt_ms == 0)
        return;
    const uint64_t now = replica->now.boot_ms;
    const uint64_t election_ms = replica->core.options.election_timeout_ms;
    const uint64_t limit_ms = DEBT_ELECTIONS_MAX * election_ms;
    const uint64_t elapsed_ms = now - slow->input_at;
    const uint64_t debt_ms = was_unfinished ? slow->debt_ms + elapsed_ms : pay(slow->debt_ms, elapsed_ms);
    slow->debt_ms = pay(debt_ms < limit_ms ? debt_ms : limit_ms, finished_bytes * election_ms / BYTES_PER_ELECTION);
    slow->is_exhausted = slow->debt_ms > 0 && (slow->is_exhausted || debt_ms >= limit_ms);
    slow->input_at = now;
    slow->is_unfinished = is_unfinished;
    if (!was_unfinished)
        slow->counted_at = now;
    else if (is_unfinished && !slow->is_exhausted)
        grant_grace(replica, link);
}

void slow_frames_take_receipt(struct replica *replica, const struct link *link, raft_term term)
{
    const struct peer *peer = replica_peer(replica, link->peer);
    if (peer == NULL || replica->core.effects.role != RAFT_LEADER || term != replica->core.effects.term)
        return;
    link_delay_answered(replica, peer, 0);
    tell_core(replica, link->peer);
}
