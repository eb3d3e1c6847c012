/* replica/state/runtimes.h - nodes whose runtimes are not the same. Private to replica/. */
#ifndef REPLICA_STATE_RUNTIMES_H
#define REPLICA_STATE_RUNTIMES_H

#include "replica/replica.h"

/* Once a turn: compares this node's runtime with the leader's; and a leader raises the rules that Lua computes by, once
 * all members know newer ones. */
void runtime_turn(struct replica *replica);
/* Whether the leader waits for a member that has yet to say which rules it knows. */
bool runtime_is_awaited(struct replica *replica);

/* Call it after applier_init. */
void runtime_init(struct replica *replica, const struct machine_options *options);

#endif
