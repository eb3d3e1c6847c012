/* replica/state/lost_state.h - a node that starts without a state, because its snapshot is damaged.
 *
 * Raft's promises are about the log and the vote. The entries before the log's first are committed, so a node that cannot
 * show them is like any node that is parked: it stores, acknowledges and votes, and leads only to hand over. It asks the
 * leader for a state by itself (rebuild.c), and then takes a snapshot of its own. The damaged file stays until that one
 * counts, so a crash at any step leads back to this start.
 *
 * The snapshot's head has the members. If it is damaged too, the node knows only configurations in its log. Without any,
 * it is like a node that has just joined: it never campaigns. Private to replica/.
 */
#ifndef REPLICA_STATE_LOST_STATE_H
#define REPLICA_STATE_LOST_STATE_H

#include "replica/replica.h"

/* Notes what the start found of the snapshot. Call it once the replica knows its snapshot files. */
void lost_state_begin(struct replica *replica, const struct replica_recovered *recovered);

/* False: the state is lost, and no other node can send it; env.fatal was called. */
bool lost_state_may_start(struct replica *replica);

/* Call this before a received state replaces the lost one while the log stays. Takes its members, if this node knows no
 * committed configuration. False: this node leads, and cannot take them. */
bool lost_state_take_members(struct replica *replica, const struct raft_configuration *configuration);

#endif
