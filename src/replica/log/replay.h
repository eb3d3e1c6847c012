/* replica/log/replay.h - applies a node's whole log while no replica runs. */
#ifndef REPLICA_LOG_REPLAY_H
#define REPLICA_LOG_REPLAY_H

#include "replica/log/startup.h"

/* Applies all entries after the snapshot to recovered->machine, including those that may not be committed. If `storage` is
 * NULL, they come from recovered->mend. Fails only if the log cannot be read; the machine's status tells whether it parked. */
enum status log_replay(struct storage *storage, const struct replica_recovered *recovered,
                       struct buffer *why) MUST_USE;

/* Calls `each` with the records of those entries, in order, while it returns OK. */
enum status log_read_all(struct storage *storage, const struct replica_recovered *recovered,
                         enum status (*each)(void *context, struct slice records), void *context,
                         struct buffer *why) MUST_USE;

#endif
