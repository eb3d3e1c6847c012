/* replica/snapshot/files.h - the files of snapshots on this disk, and who still needs them. Private to replica/. */
#ifndef REPLICA_SNAPSHOT_FILES_H
#define REPLICA_SNAPSHOT_FILES_H

#include "replica/replica.h"

/* Gives a job to the thread of snapshots, or to that of files. The thread owns it until it comes back. */
void snapshot_submit(struct replica *replica, struct snapshot_job *job);
/* Removes the file of this name. */
void snapshot_remove_file(struct replica *replica, const char *name);
/* Removes those files that are neither the newest nor being read by a follower or a client. */
void snapshot_clean(struct replica *replica);

/* After a KEEP job: removes the snapshot if it was not kept. */
void snapshot_kept(struct replica *replica, const struct log_job *job);

/* After a MEASURE or LOOK job: removes what it has left of the past, and has it go on. */
void snapshot_trim_past(struct replica *replica, const struct log_room *room);

#endif
