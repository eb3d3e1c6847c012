/* replica/repair/open.h - the start of a node whose log is damaged.
 *
 * If its newest snapshot is damaged, too, that counts as missing: the node wants all entries from the first on. With
 * those it makes its state from the log. If peers have compacted them, it needs a witness (replica/repair/fetch.h), which
 * must hold all that the damaged snapshot included. Only then does that file go, before the log becomes shorter than
 * it. The log is not mended from the snapshot's last entry on: the intact entries before it would go, and with the
 * snapshot damaged they may be the last copy.
 */
#ifndef REPLICA_REPAIR_OPEN_H
#define REPLICA_REPAIR_OPEN_H

#include "replica/log/startup.h"

/* All borrowed for the call, but for the disk, which recovered->mend keeps using. */
struct mend_start {
    struct disk *disk;
    const struct identity *identity;
    const struct storage_options *log;
    const struct machine_options *machine;
    struct snapshot_progress *progress;
    bool will_vote; /* a node starts, so replica_check_terms must pass */
    /* Called once the log is read; may be NULL. Gives a snapshot that another thread has read meanwhile, or drops it if
     * `built` is NULL. That thread has `progress` until then. */
    void (*log_is_read)(void *context, struct snapshot_built *built);
    void *context;
};

/* Opens the log and the newest snapshot, as storage_open, replica_check_terms and replica_recover do. Before it changes
 * a file, it refuses those of another cluster (replica/log/own_files.h). If the log is
 * damaged or gone, or begins after the snapshot, and the vote is sound, *storage is NULL, and
 * recovered->mend is for replica_new, which takes it over. Returns OK, or their errors with a sentence in `why`; then
 * there is nothing to free. */
enum status mend_open_state(const struct mend_start *start, struct storage **storage,
                            struct replica_recovered *recovered, struct buffer *why) MUST_USE;

#endif
