/* replica/old/trials.h - finds out at a start what the entries of runtimes 1 to 4 mean, by replaying them in each possible way. */
#ifndef REPLICA_OLD_TRIALS_H
#define REPLICA_OLD_TRIALS_H

#include "replica/log/startup.h"

/* Prepares recovered->machine for entries of old runtimes, and sets recovered->evidence. If neither the operator nor a seal names the
 * dialect of the log, it replays the log in both. It also tries the readings of machine/old/self_calls.h, and may park the
 * machine. It loads the machine again after each trial. After a failure, recovered->machine may be NULL. */
enum status log_try_old_entries(struct disk *disk, struct storage *storage, const struct machine_options *options,
                                struct snapshot_progress *progress, struct replica_recovered *recovered,
                                struct buffer *why) MUST_USE;

#endif
