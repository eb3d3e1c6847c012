/* replica/log/maintain.h - what the log needs once a turn. Private to replica/. */
#ifndef REPLICA_LOG_MAINTAIN_H
#define REPLICA_LOG_MAINTAIN_H

#include "replica/replica.h"

/* Gives the next write to the thread of the log, sends entries that could not go before, marks an idle log, and notices
 * a disk that hangs. */
void log_maintain(struct replica *replica);

/* The part of replica_rest that concerns the log. */
size_t log_rest(struct replica *replica);

#endif
