/* tools/sim/swarm/snapshot_faults.h - disks spoil snapshot files, on any node, and all nodes must heal without an operator.
 *
 * One node always keeps whole files with all that the spoiled ones held. Heads are spoiled on a minority alone, for a node
 * without one may be unable to campaign. A seed has these faults or those that destroy logs, whichever strikes first: a
 * node that stays down keeps the others from agreeing on a snapshot.
 */
#ifndef TOOLS_SIM_SWARM_SNAPSHOT_FAULTS_H
#define TOOLS_SIM_SWARM_SNAPSHOT_FAULTS_H

#include "tools/sim/swarm/faults.h"

enum { SNAPSHOT_FAULT_AMOUNTS = 8 };

/* Spoils the newest snapshot of a node that runs: a byte, a stretch, its head, or its end. In half of the strikes the node
 * crashes then, and so finds it at its start. */
void snapshot_fault_strike(struct fault_field *field, const struct strike *strike);

/* Whether the node runs with a state, and its newest snapshot is whole, if it has one. */
bool snapshot_fault_healed(struct fault_field *field, uint32_t node);

#endif
