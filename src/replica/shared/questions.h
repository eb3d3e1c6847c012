/* replica/shared/questions.h - what every part asks of this node: does it lead, is it parked? Nothing here changes
 * anything. A turn asks some of it dozens of times: that is inline.
 *
 * Private to replica/.
 */
#ifndef REPLICA_SHARED_QUESTIONS_H
#define REPLICA_SHARED_QUESTIONS_H

#include "replica/replica_private.h"

inline bool replica_leads(const struct replica *replica)
{
    return replica->core.raft != NULL && replica->core.effects.role == RAFT_LEADER;
}

/* Whether this leader's log ends with a configuration without it. It leads until that is committed, and would never
 * hear what became of later entries. So commands are for the next leader. */
bool route_leads_no_more(const struct replica *replica);
/* The node to which this leader is transferring leadership; 0: none. */
node_id leadership_transfer_goal(const struct replica *replica);
bool leadership_transfer_goes_on(const struct replica *replica);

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

/* The fingerprint of its runtime that this node tells others. */
uint64_t runtime_told(const struct replica *replica);

/* Whether the state has the code of all services that the cluster was formed with. */
bool apply_code_ready(const struct replica *replica);
/* True if there is a leader that, as far as this node knows, has committed no entry of its term. It answers no query. */
bool replica_term_is_uncommitted(const struct replica *replica);

#endif
