/* replica/log/core_step.h - the one place where the core is stepped (raft/raft.h).
 *
 * The core's writes go to the log at once; its messages wait in the outbox for the end of the turn. Other folders
 * handle its effects on members, leadership, transfers and reads: replica->core.on_effects passes them on (replica/replica.c)
 * before replica_step returns. So this folder does not depend on those, and the caller of replica_step finds all
 * effects carried out.
 *
 * Private to replica/.
 */
#ifndef REPLICA_LOG_CORE_STEP_H
#define REPLICA_LOG_CORE_STEP_H

#include "replica/replica.h"

struct outbox;

/* Gives the core an event, and carries out its effects. They stay in replica->core.effects until the next step. */
void replica_step(struct replica *replica, struct raft_event *event);

/* Lets this node campaign as before step_aside (replica/state/step_aside.h), unless it is parked. True: it was held back
 * until this call. */
bool replica_campaign_again(struct replica *replica);

/* Copies the message behind the others. */
void outbox_add(struct outbox *to, const struct raft_message *message);

#endif
