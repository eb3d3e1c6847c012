/* replica/log/replay.h - applies a node's whole log while no replica runs: for tidelock recover, and to find its dialect. */
#ifndef REPLICA_LOG_REPLAY_H
#define REPLICA_LOG_REPLAY_H

#include "replica/log/startup.h"

/* Applies all entries after the snapshot to recovered->machine, including those that may not be committed. If `storage` is
 * NULL, they come from recovered->mend. Fails only if the log cannot be read; the machine's status tells whether it parked. */
enum status log_replay(struct storage *storage, const struct replica_recovered *recovered,
                       struct buffer *why) MUST_USE;

/* Sets the dialect of recovered->machine, and recovered->evidence. If neither the operator nor a seal names the dialect of an
 * old log, it replays the log in both, and then loads the machine again. After a failure, recovered->machine may be NULL. */
enum status log_find_dialect(struct disk *disk, struct storage *storage, const struct machine_options *options,
                             struct snapshot_progress *progress, struct replica_recovered *recovered,
                             struct buffer *why) MUST_USE;

#endif
