/* replica/log/replay.h - applies a node's whole log while no replica runs: for tidelock recover, and to find out what old entries mean. */
#ifndef REPLICA_LOG_REPLAY_H
#define REPLICA_LOG_REPLAY_H

#include "replica/log/startup.h"

/* Applies all entries after the snapshot to recovered->machine, including those that may not be committed. If `storage` is
 * NULL, they come from recovered->mend. Fails only if the log cannot be read; the machine's status tells whether it parked. */
enum status log_replay(struct storage *storage, const struct replica_recovered *recovered,
                       struct buffer *why) MUST_USE;

/* Prepares recovered->machine for entries of old runtimes, and sets recovered->evidence. If neither the operator nor a seal names the
 * dialect of the log, it replays the log in both. It also tries the readings of machine/apply/self_calls.h, and may park the
 * machine. It loads the machine again after each trial. After a failure, recovered->machine may be NULL. */
enum status log_try_old_entries(struct disk *disk, struct storage *storage, const struct machine_options *options,
                                struct snapshot_progress *progress, struct replica_recovered *recovered,
                                struct buffer *why) MUST_USE;

#endif
