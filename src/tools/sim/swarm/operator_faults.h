/* tools/sim/swarm/operator_faults.h - requests of operators and clients that nodes must stand at any time, also at the worst.
 * Rows of the table in faults.c.
 *
 * The answers are not awaited. Code that sees the log checks their effects (tools/sim/cluster/invariant_checker.h, the
 * workload).
 */
#ifndef TOOLS_SIM_SWARM_OPERATOR_FAULTS_H
#define TOOLS_SIM_SWARM_OPERATOR_FAULTS_H

#include "tools/sim/swarm/faults.h"

/* A snapshot; amount: the patience, in ms. */
void operator_snapshot(struct fault_field *field, const struct strike *strike);
/* Another version of the simulator's own service. */
void operator_deploy(struct fault_field *field, const struct strike *strike);
/* Another leader: amount % (nodes + 1) is its id, 0: the voter that lacks least. It may be dead, cut off or parked. */
void operator_hand_over(struct fault_field *field, const struct strike *strike);
/* The node is to take the leader's state, though nothing may be wrong with its own. */
void operator_rebuild(struct fault_field *field, const struct strike *strike);
/* Past the entry that the node's status names; or, as it is not parked, past one close to what it has applied. */
void operator_skip(struct fault_field *field, const struct strike *strike);
/* Sends SIGTERM, as in a rolling restart, if all other nodes are up, and know who leads. The node is started again once
 * it has ended. */
void operator_restart(struct fault_field *field, const struct strike *strike);
/* 1 + amount % 4 stale queries that take longer than a slice of the machine's thread. */
void operator_query_long(struct fault_field *field, const struct strike *strike);
/* Sends `amount` commands and queries at once, none of which waits for another. */
void operator_burst(struct fault_field *field, const struct strike *strike);

#endif
