/* replica/state/catching_up.c - says how far a node is that has much to apply: after its start, or after a long absence.
 *
 * The machine gets thousands of entries at once, and some of them may be steps of migrations. So it notes each entry that it
 * has applied, while `applied` follows when all are.
 */
#include "replica/state/state.h"

#include "base/trace.h"
#include "replica/replica_private.h"

enum { MOMENT_MS = 1000, SAY_MS = 5000 };
enum { PACE_PARTS = 10 }; /* the pace is known after one of so many parts of an election timeout */

raft_index catching_up_at(const struct replica *replica)
{
    const raft_index reached = replica->applier.jobs > 0 ? atomic_load(&replica->applier.catching_up.reached) : 0;
    return reached > replica->applier.applied ? reached : replica->applier.applied;
}

raft_index catching_up_to(const struct replica *replica)
{
    const struct catching_up *now = &replica->applier.catching_up;
    return now->goal != 0 && replica->now.boot_ms >= now->since + MOMENT_MS ? now->goal : 0;
}

void catching_up_estimate(struct replica *replica)
{
    struct catching_up *now = &replica->applier.catching_up;
    const uint64_t timeout_ms = replica->core.options.election_timeout_ms;
    const uint64_t elapsed_ms = replica->now.boot_ms - now->since;
    now->is_far_behind = false;
    if (now->goal == 0 || elapsed_ms < timeout_ms / PACE_PARTS)
        return;
    const raft_index at = catching_up_at(replica);
    if (at >= now->goal)
        return;
    const uint64_t done = at > now->from ? at - now->from : 0;
    const uint64_t left = replica->core.effects.commit_index - at;
    now->is_far_behind = elapsed_ms * left > done * (timeout_ms / 2);
}

void catching_up_turn(struct replica *replica)
{
    struct catching_up *now = &replica->applier.catching_up;
    const bool applies = replica->applier.jobs > 0 || replica->applier.reading; /* a parked node does not */
    const raft_index at = catching_up_at(replica);
    if (applies && now->goal != 0 && at < now->goal) {
        if (replica->now.boot_ms < now->said + (now->said == now->since ? MOMENT_MS : SAY_MS))
            return;
        LOG(LOG_INFO, "replica", "this node catches up: it has applied %llu of %llu entries",
            (unsigned long long)at, (unsigned long long)now->goal);
        now->said = replica->now.boot_ms;
        return;
    }
    now->goal = applies && at < replica->core.effects.commit_index ? replica->core.effects.commit_index : 0;
    now->from = at;
    now->since = now->said = replica->now.boot_ms;
}
