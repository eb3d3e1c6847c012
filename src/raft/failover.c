/* raft/failover.c - an election without the election timeout, when there is evidence that no leader exists.
 *
 * The evidence is that the leader's process has ended or its machine is silent (RAFT_EVENT_PEER_GONE), or that the
 * cluster has just formed (RAFT_EVENT_FORMED). It may be false: a firewall can refuse connections, or drop packets.
 *
 * Safety does not depend on it. The evidence only makes a follower forget its leader, move its next pre-vote,
 * and refuse pre-votes. Terms, durable votes and the comparison of logs are unchanged, and they are safe under any
 * timing (§5.4). Lease reads do depend on time, so promises stay binding: election.c checks them before it votes for
 * another server, or for itself.
 *
 * False evidence at a minority changes no term, because the other voters still hear the leader and refuse the pre-vote.
 * At a majority it costs one election. Any message from a leader cancels the evidence.
 *
 * A split vote would cost a whole election timeout. So voters take turns in the order of their ids, and each supports
 * one pre-candidate at a time. When the attempts are used up, the ordinary timeout applies.
 */
#include "raft/state.h"

enum {
    ATTEMPTS = 10,
    TURNS_PER_HEARTBEAT = 10,
    TURNS_PER_ATTEMPT = 2,
};

static raft_time turns(const struct raft *raft, uint64_t count)
{
    return count * (raft->options.heartbeat_ms / TURNS_PER_HEARTBEAT + 1);
}

bool failover_is_active(const struct raft *raft)
{
    return raft->failover.attempts > 0 && raft->failover.term == raft->current_term;
}

/* Each higher priority goes first by a heartbeat, and each lower id by a turn. */
raft_time failover_turn(const struct raft *raft, uint32_t priorities_above)
{
    const struct raft_configuration *members = &raft->configuration;
    uint64_t before = 0;
    for (size_t i = 0; i < members->voters_count; i++)
        before += members->voters[i] < raft->options.id && members->voters[i] != raft->failover.gone;
    return turns(raft, before + TURNS_PER_HEARTBEAT * (uint64_t)priorities_above);
}

/* Brings the next pre-vote forward, to `delay` from now. */
static void schedule(struct raft *raft, raft_time delay)
{
    if (raft->delay_campaign || raft->now + delay >= raft->election_deadline)
        return;
    raft->election_deadline = raft->now + delay;
    raft->priorities_waited = 0; /* the new deadline includes no such timeouts */
}

const struct raft_message *failover_begin(struct raft *raft, node_id gone)
{
    struct failover *failover = &raft->failover;
    failover->attempts = ATTEMPTS;
    failover->gone = gone;
    failover->term = raft->current_term;
    schedule(raft, failover_turn(raft, raft->priorities_waited));
    /* Another voter may have had the evidence a moment earlier. To answer it again is like a duplicated message. */
    const bool recent = raft->now - failover->refused_at < raft->options.heartbeat_ms;
    return recent && failover->refused.term == raft->current_term + 1 ? &failover->refused : NULL;
}

void failover_asked(struct raft *raft)
{
    if (failover_is_active(raft) && --raft->failover.attempts > 0)
        schedule(raft, turns(raft, TURNS_PER_ATTEMPT));
}

bool failover_prefers_another(const struct raft *raft, const struct raft_message *request)
{
    if (!failover_is_active(raft))
        return false;
    if (raft->role == RAFT_PRE_CANDIDATE) /* of two with equal logs, the lower id continues */
        return request->from > raft->options.id && request->request_vote.last_log_index == raft->trail.last &&
               request->request_vote.last_log_term == trail_last_term(&raft->trail);
    return request->from != raft->failover.supported && raft->now < raft->failover.supported_until;
}

bool failover_answered(struct raft *raft, const struct raft_message *request, bool granted)
{
    struct failover *failover = &raft->failover;
    if (!granted && raft->leader != 0) {
        failover->refused = *request;
        failover->refused_at = raft->now;
    }
    if (!granted || !failover_is_active(raft))
        return false;
    failover->supported = request->from;
    failover->supported_until = raft->now + turns(raft, TURNS_PER_ATTEMPT);
    return true;
}

/* The other server needs time to make its vote durable. This one tries again only if no request follows. */
void failover_postpone(struct raft *raft)
{
    schedule(raft, raft->options.heartbeat_ms + failover_turn(raft, raft->priorities_waited));
}
