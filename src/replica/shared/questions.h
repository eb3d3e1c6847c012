/* replica/shared/questions.h - what every part asks of this node: does it lead, is it parked? Nothing here changes
 * anything. A turn asks some of it dozens of times: that is inline.
 *
 * Private to replica/.
 */
#ifndef REPLICA_SHARED_QUESTIONS_H
#define REPLICA_SHARED_QUESTIONS_H

#include "replica/replica_private.h"
#include "script/language/runtime.h"

inline bool replica_leads(const struct replica *replica)
{
    return replica->core.raft != NULL && replica->core.effects.role == RAFT_LEADER;
}

/* True if the state is below RUNTIME_OLDEST_LIVE, lacks its secret, or awaits the jump of its ids. A leader then proposes no
 * request until it has applied its entry RUNTIME. */
inline bool replica_awaits_runtime(const struct replica *replica)
{
    return replica->machine.runtime < RUNTIME_OLDEST_LIVE || replica->machine.lacks_secret ||
           replica->machine.ids_since_ms != 0;
}

/* Why this node waits for another leader: the runtimes differ (replica/state/runtimes.c). NULL: it does not wait. */
inline const char *runtime_differs(const struct replica *replica)
{
    return replica->runtime.why[0] != 0 ? replica->runtime.why : NULL;
}

/* Whether this node applies and answers nothing. replica_parked (replica/replica.h) says why. */
inline bool replica_is_parked(const struct replica *replica)
{
    return replica->machine.parked_at != 0 || replica->divergence.state != DIVERGE_NONE ||
           runtime_differs(replica) != NULL;
}

/* Whether the state has yet to match the last seal that the log had at the start (replica/state/seals.c). */
inline bool replica_is_unverified(const struct replica *replica)
{
    return replica->sealing.awaited.index != 0;
}

/* Whether the state has the code of all services that the cluster was formed with. */
bool replica_has_code(const struct replica *replica);
/* True if there is a leader that, as far as this node knows, has committed no entry of its term. It answers no query. */
bool replica_term_is_uncommitted(const struct replica *replica);

#endif
