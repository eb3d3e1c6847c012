/* replica/snapshot/past.h - the requests by which clients read this node's past. Private to replica/. */
#ifndef REPLICA_SNAPSHOT_PAST_H
#define REPLICA_SNAPSHOT_PAST_H

#include "replica/replica.h"

/* After the jobs PAST and LOCATE of the log, PAST_LOG and PAST_SNAPSHOT of the transfer thread, PAST of the machine. */
void past_log_done(struct replica *replica, struct log_job *job);
void past_file_done(struct replica *replica, const struct snapshot_job *job);
void past_machine_done(struct replica *replica, const struct machine_job *job);

#endif
