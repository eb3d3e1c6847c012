/* replica/log/compact.h - removes the entries that a snapshot includes from the head of the log. Private to replica/. */
#ifndef REPLICA_LOG_COMPACT_H
#define REPLICA_LOG_COMPACT_H

#include "replica/replica.h"

/* The progress of compaction. Some entries stay behind the snapshot, as far as the options and the disk allow, because
 * a follower that lags a little is cheaper to serve from the log.
 *
 * The core learns of a compaction first, and the files go afterwards. So the core never asks for an entry that is about
 * to be removed, and a failure or a crash merely leaves more of the log than is needed.
 *
 * Invariant: the log has reached every compacted entry, and the newest published snapshot includes it. */
struct compaction {
    raft_index index; /* for the core, the log begins after this entry */
    bool running;     /* a COMPACT job is running */
    bool leftovers;   /* an earlier run left segments without entries, which are still to be removed */
    bool failed;      /* the last COMPACT job failed; compact_retry repeats it */
};

void compact_init(struct replica *replica, struct storage *storage);
void compact_check_invariants(const struct replica *replica);

/* Once a turn: has the disk measured if that is due, and compacts the entries that are no longer needed. */
void compact_turn(struct replica *replica);
/* A snapshot from the leader was installed. The core's log already begins after `index`. */
void compact_installed(struct replica *replica, raft_index index);
/* A COMPACT job has returned. */
void compact_done(struct replica *replica, const struct log_job *job);
/* Repeats a failed job. Call it after each measurement of the disk, which paces the attempts. */
void compact_retry(struct replica *replica);

#endif
