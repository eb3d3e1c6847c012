/* replica/snapshot/files.h - the published snapshots, and the clients that read them. Private to replica/. */
#ifndef REPLICA_SNAPSHOT_FILES_H
#define REPLICA_SNAPSHOT_FILES_H

#include "replica/replica.h"

struct replica_recovered;

void snapshots_init(struct replica *replica, const struct replica_options *options);
/* Takes over what the start has found on disk. Not called while the log is damaged. */
void snapshots_restore(struct replica *replica, const struct replica_recovered *recovered, uint64_t log_bytes);
void snapshots_free(struct replica *replica);
void snapshots_check_invariants(const struct replica *replica);

/* Makes a published file the newest, and retires those that it replaces. */
void snapshot_add_file(struct replica *replica, const struct message_snapshot *file, uint64_t stamp_ms);
void snapshot_remove_published(struct replica *replica, raft_index index);
/* Gives a job to the snapshot thread or the transfer thread, which owns it until it returns. */
void snapshot_submit(struct replica *replica, struct snapshot_job *job);
void snapshot_job_returned(struct replica *replica);
/* Removes the file of this name. */
void snapshot_remove_file(struct replica *replica, const char *name);
/* Archives or removes the files that are neither the newest nor being read by a follower or a client. */
void snapshot_clean(struct replica *replica);

/* After a KEEP job: removes the snapshot if it was not archived. */
void snapshot_kept(struct replica *replica, const struct log_job *job);

/* After a MEASURE or LOOK job: removes an expired snapshot of the archive, and continues trimming it. */
void snapshot_trim_past(struct replica *replica, const struct space_budget *budget);

/* --- backup.c, past.c --- */

/* A piece was read, or could not be: answers the client. */
void backup_piece(struct replica *replica, struct snapshot_job *job);

/* After the jobs PAST and LOCATE of the log, PAST_LOG and PAST_SNAPSHOT of the transfer thread, PAST of the machine. */
void past_log_done(struct replica *replica, struct log_job *job);
void past_file_done(struct replica *replica, const struct snapshot_job *job);
void past_machine_done(struct replica *replica, const struct machine_job *job);

/* The node is idle: frees the reader of the archive. */
void past_rest(struct replica *replica);
/* Returns snapshots.past.unreadable, and clears it. */
raft_index past_take_unreadable(struct replica *replica);

#endif
