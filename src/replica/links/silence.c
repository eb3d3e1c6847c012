/* replica/links/silence.c - notices an unplugged leader before the election timeout.
 *
 * Missing heartbeats prove nothing, because the leader's process may be busy. Its kernel still acknowledges TCP segments
 * then. So a follower that misses a heartbeat sends probes on its link to the leader, and reports the leader as gone if
 * none is acknowledged (raft/failover.c). A new connection would not do: a flood of clients can fill the accept queue.
 *
 * The wait is counted in probes, so a pause of this node adds nothing to it. It takes at least three, which outlasts a
 * delayed acknowledgement. One lost packet is harmless, because the next probe draws a duplicate acknowledgement. A
 * proxy acknowledges by itself, and other transports cannot tell: the election timeout applies there.
 *
 * The silence may be a short pause of the network. So the wait is never shorter than the election that it would start,
 * and on slow disks the election timeout comes first.
 */
#include "replica/links/links.h"

#include "base/trace.h"
#include "replica/log/log.h"
#include "replica/replica_private.h"
#include "replica/requests/requests.h"
#include "replica/shared/health.h"
#include "replica/shared/shared.h"

enum { PROBES_MIN = 3, PROBES_PER_ELECTION = 20, INTERVAL_MS_MIN = 50 };

static uint32_t interval_ms(const struct replica *replica)
{
    const uint32_t ms = replica->core.options.election_timeout_ms / PROBES_PER_ELECTION;
    return ms > INTERVAL_MS_MIN ? ms : INTERVAL_MS_MIN;
}

/* Returns the leader, if it is another node and this one has a link to it; else NULL. */
static const struct peer *linked_leader(const struct replica *replica)
{
    const node_id id = replica->core.effects.leader;
    for (size_t i = 0; i < replica->peers.count && id != 0; i++)
        if (replica->peers.list[i].member.id == id && replica->peers.list[i].contact.out != NULL)
            return &replica->peers.list[i];
    return NULL;
}

void link_note_heard(struct replica *replica, struct peer *peer)
{
    const uint64_t now = replica->now.boot_ms;
    if (health_is_silent(replica, peer, now)) {
        /* Followers do not talk to each other. So a successor's silence counts only if the last leader was silent too. */
        const struct peer *last = replica_peer(replica, replica->links.last_leader);
        const bool was_led = last != NULL && !health_is_silent(replica, last, now);
        peer->contact.resumed_at = was_led ? last->contact.resumed_at : now;
    }
    peer->contact.heard_at = now;
    if (replica->core.effects.leader != 0)
        replica->links.last_leader = replica->core.effects.leader;
}

/* Behind a large frame, acknowledgements may wait in a router's queue, so its bytes count like a heartbeat. */
static uint64_t heard_at(const struct replica *replica, const struct peer *leader)
{
    const uint64_t busy_at = replica->links.probes.busy_at;
    return busy_at > leader->contact.heard_at ? busy_at : leader->contact.heard_at;
}

uint64_t silence_wake_at(const struct replica *replica)
{
    const struct peer *leader = linked_leader(replica);
    if (leader == NULL)
        return UINT64_MAX;
    const uint64_t missed_at = heard_at(replica, leader) + replica->core.options.heartbeat_ms;
    const uint64_t sent_at = replica->links.probes.sent_at;
    const uint64_t at = (sent_at > missed_at ? sent_at : missed_at) + interval_ms(replica);
    /* A learner never gives up its leader, and must not probe for ever. */
    return at < missed_at + replica->core.options.election_timeout_ms ? at : UINT64_MAX;
}

/* All versions ignore the answer to a request that they have not forwarded, and no request has this id. */
static void send_probe(struct replica *replica, node_id leader)
{
    const struct message probe = {.type = MESSAGE_FORWARDED,
                                  .forwarded = {.id = UINT64_MAX, .ok = true, .value = slice_text("\xc0")}};
    replica->links.probes.sent_at = replica->now.boot_ms;
    (void)link_send_message(replica, leader, &probe, NULL, 0);
}

/* Requests that went to a silent leader are given up only once another leads, because the silence may be a false alarm.
 * Until then, their clients' next commands wait behind them (replica/requests/order.c). */
static void settle_forwarded(struct replica *replica)
{
    struct leader_probes *probes = &replica->links.probes;
    if (probes->silent == 0 || replica->core.effects.leader == 0)
        return;
    if (probes->silent != replica->core.effects.leader)
        request_link_lost(replica, probes->silent, false);
    probes->silent = 0;
}

void silence_turn(struct replica *replica)
{
    struct leader_probes *probes = &replica->links.probes;
    settle_forwarded(replica);
    if (replica->now.boot_ms < silence_wake_at(replica))
        return;
    const struct peer *leader = linked_leader(replica);
    const uint32_t interval = interval_ms(replica);
    uint32_t round_trip_ms = 0;
    const bool is_unanswered =
        probes->sent_at > heard_at(replica, leader) &&
        replica->env.is_unanswered(replica->env.context, leader->contact.out, interval, &round_trip_ms);
    probes->unanswered = is_unanswered ? probes->unanswered + 1 : 0;
    /* Two round trips, because Linux may delay an acknowledgement by one. */
    const bool is_silent = probes->unanswered >= PROBES_MIN + 2 * round_trip_ms / interval;
    const uint64_t election_ms = raft_election_cost_ms(replica->core.raft);
    if (!is_silent || probes->unanswered < election_ms / interval) {
        send_probe(replica, leader->member.id);
        return;
    }
    LOG(LOG_WARN, "link", "the machine of node %llu, the leader, has acknowledged nothing for %u ms",
        (unsigned long long)leader->member.id, probes->unanswered * interval);
    *probes = (struct leader_probes){.sent_at = replica->now.boot_ms, .silent = leader->member.id};
    struct raft_event event = {.type = RAFT_EVENT_PEER_GONE, .peer = {.peer = leader->member.id}};
    replica_step(replica, &event);
}
