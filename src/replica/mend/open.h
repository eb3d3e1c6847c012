/* replica/mend/open.h - the start of a node whose log is damaged. */
#ifndef REPLICA_MEND_OPEN_H
#define REPLICA_MEND_OPEN_H

#include "replica/log/startup.h"

/* All borrowed for the call, but for the disk, which recovered->mend keeps using. */
struct mend_start {
    struct disk *disk;
    const struct identity *identity;
    const struct storage_options *log;
    const struct machine_options *machine;
    struct snapshot_progress *progress;
    bool will_vote; /* a node starts, so replica_check_terms must pass */
};

/* Opens the log and the newest snapshot, as storage_open, replica_check_terms and replica_recover do. If the log is
 * damaged or gone, or begins after the snapshot, and the other files are sound, *storage is NULL, and
 * recovered->mend is for replica_new, which takes it over. Returns OK, or their errors with a sentence in `why`; then
 * there is nothing to free. */
enum status mend_open_state(const struct mend_start *start, struct storage **storage,
                            struct replica_recovered *recovered, struct buffer *why) MUST_USE;

#endif
