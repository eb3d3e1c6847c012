/* replica/members/give_way.c - a leader gives up leadership because of its disk: that is nearly full, or has no
 * snapshot for a peer that needs one. */
#include "replica/members/members.h"

#include "replica/disk_space/disk_space.h"
#include "replica/log/log.h"
#include "replica/replica_private.h"
#include "replica/shared/questions.h"
#include "replica/shared/shared.h"

enum {
    STRANDED_ELECTIONS = 5, /* time-outs for which a peer waits for a new snapshot before the leader hands over */
    STEPS_DOWN_DOUBLED = 8,
    REST_ELECTIONS =
        12, /* time-outs: a parked voter campaigns within five, and one more for each higher priority */
    HAND_OVER_MS = 60 * 1000
};

static bool handed_over_lately(const struct replica *replica)
{
    const struct handover *handover = &replica->handover;
    return handover->handed_at != 0 && replica->now.boot_ms < handover->handed_at + HAND_OVER_MS;
}

void give_way_disk_recovered(struct replica *replica)
{
    replica->handover.handed_at = 0;
}

bool give_way_has_yielded(const struct replica *replica)
{
    return disk_space_was_full(replica) && handed_over_lately(replica);
}

/* Returns the entry that a snapshot must include for the parked members that ask for one; 0: none asks. */
static raft_index snapshot_needed(const struct replica *replica)
{
    raft_index need = 0;
    for (size_t i = 0; i < replica->peers.count; i++) {
        const struct peer *peer = &replica->peers.list[i];
        if (peer->digests.parked && replica->now.boot_ms < peer->send.need_until &&
            (need == 0 || peer->send.need < need))
            need = peer->send.need;
    }
    return need;
}

bool give_way_would_follow(const struct replica *replica, const struct peer *peer)
{
    return disk_space_peer_is_full(peer) || peer->disk.snapshot < snapshot_needed(replica);
}

static bool may_succeed(const struct replica *replica, const struct peer *peer)
{
    const node_id id = peer->member.id;
    return id != 0 && id != replica->identity.id && raft_why_no_transfer(replica->core.raft, id) == NULL &&
           peer->digests.unsaid_since == 0;
}

/* True if leadership could go to another member now. `with_room`: to one that is not full. */
static bool has_successor(const struct replica *replica, bool with_room)
{
    for (size_t i = 0; i < replica->peers.count; i++)
        if (may_succeed(replica, &replica->peers.list[i]) &&
            !(with_room && disk_space_peer_is_full(&replica->peers.list[i])))
            return true;
    return false;
}

/* True if this leader's next snapshot has long waited for an agreed digest. */
static bool snapshot_is_overdue(const struct replica *replica)
{
    const struct snapshot_writer *writer = &replica->snapshots.writer;
    const uint64_t patience_ms = STRANDED_ELECTIONS * (uint64_t)replica->core.options.election_timeout_ms;
    return writer->state == WRITER_CONFIRMING && replica->now.boot_ms >= writer->wanted_at + patience_ms;
}

/* Returns a voter that has the snapshot for a parked member, if this leader has none and fails to make one; else 0. */
static node_id find_voter_with_snapshot(const struct replica *replica)
{
    const struct snapshots *snapshots = &replica->snapshots;
    const bool fails = snapshots->writer.state == WRITER_IDLE && snapshots->writer.failures > 0;
    const raft_index need = fails || snapshot_is_overdue(replica) ? snapshot_needed(replica) : 0;
    const raft_index own = snapshots->files_count > 0 ? snapshots->files[0].index : 0;
    if (need == 0 || (own >= need && own != snapshots->damaged))
        return 0;
    for (size_t i = 0; i < replica->peers.count; i++) {
        const struct peer *peer = &replica->peers.list[i];
        if (peer->disk.snapshot >= need && may_succeed(replica, peer) && !disk_space_peer_is_full(peer))
            return peer->member.id;
    }
    return 0;
}

/* True if a peer needs this leader's damaged snapshot, and no new one comes: it has long waited for an agreed digest, or
 * this node is parked and a voter could take over. Another leader may have a whole file, or a longer log. */
static bool strands_a_peer(const struct replica *replica)
{
    const bool is_stuck = replica_is_parked(replica) && has_successor(replica, false);
    if (!(snapshot_is_overdue(replica) || is_stuck))
        return false;
    for (size_t i = 0; i < replica->peers.count; i++)
        if (digest_is_stranded(replica, &replica->peers.list[i]))
            return true;
    return false;
}

/* True if a voter is stranded, and a voter that cannot be handed leadership may have the entries that it lacks. That is one
 * that is parked, or beside a parked leader one that is about to stop voting. A leader with a state first tries the
 * quicker ways: a new snapshot, and a successor. A learner is not worth the time without a leader. */
static bool another_may_help(const struct replica *replica)
{
    const bool parked = replica_is_parked(replica);
    bool stranded = false;
    bool untried = false;
    if (!replica_leads(replica) || (!parked && (!snapshot_is_overdue(replica) || has_successor(replica, false))))
        return false;
    for (size_t i = 0; i < replica->peers.count; i++) {
        const struct peer *peer = &replica->peers.list[i];
        const bool is_stranded = digest_is_stranded(replica, peer);
        const bool leaves = (peer->membership.roles & (MEMBER_VOTER | MEMBER_OLD_VOTER)) == MEMBER_OLD_VOTER &&
                            peer->member.id != replica->identity.id;
        stranded |= is_stranded && members_votes(peer);
        if (parked)
            untried |= peer->digests.parked || leaves;
        else
            untried |= peer->digests.parked && !is_stranded && members_votes(peer) && peer->contact.out != NULL;
    }
    return stranded && untried;
}

/* Forces a new election, and waits twice as long each time. A leader with a state would campaign before any parked
 * voter, so it rests. */
static void let_another_try(struct replica *replica)
{
    struct handover *handover = &replica->handover;
    if (!another_may_help(replica))
        handover->stranded_since = 0;
    else if (handover->stranded_since == 0)
        handover->stranded_since = replica->now.boot_ms;
    const uint64_t patience_ms = (uint64_t)replica->core.options.election_timeout_ms << handover->steps_down;
    if (handover->stranded_since == 0 || replica->now.boot_ms < handover->stranded_since + patience_ms)
        return;
    handover->steps_down += handover->steps_down < STEPS_DOWN_DOUBLED;
    struct raft_event event = {.type = RAFT_EVENT_STEP_DOWN, .step_down = {.why = "a peer lacks what it has cut"}};
    if (!replica_is_parked(replica))
        event.step_down.rest = REST_ELECTIONS;
    replica_step(replica, &event);
}

/* A leader without room would refuse commands, and one that strands a peer cannot bring it up to date. Another may do
 * better. If none does, that costs an entry a minute. */
static void hand_over(struct replica *replica)
{
    if (!replica_leads(replica) || replica->shutdown.stopping || handed_over_lately(replica))
        return;
    const node_id successor = find_voter_with_snapshot(replica);
    const bool is_full = disk_space_was_full(replica) && has_successor(replica, true);
    if (successor == 0 && !is_full && !strands_a_peer(replica))
        return;
    replica->handover.handed_at = replica->now.boot_ms;
    struct raft_event event = {.type = RAFT_EVENT_TRANSFER, .transfer = {.to = successor}};
    replica_step(replica, &event);
}

void give_way_turn(struct replica *replica)
{
    hand_over(replica);
    let_another_try(replica);
}
