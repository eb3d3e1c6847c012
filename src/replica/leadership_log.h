/* replica/leadership_log.h - who leads, in the log of a node. Private to replica/. */
#ifndef REPLICA_LEADERSHIP_LOG_H
#define REPLICA_LEADERSHIP_LOG_H

#include "replica/replica.h"

/* The core says that another node leads, or none. */
void leadership_changed(struct replica *replica);
/* Once a turn: says that there is no leader, once that has lasted. */
void leadership_turn(struct replica *replica);
/* Returns the voter that a long election waits for, or 0. */
node_id leadership_awaited(const struct replica *replica);

#endif
