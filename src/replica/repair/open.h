/* replica/repair/open.h - the start of a node whose log is damaged.
 *
 * If its newest snapshot is damaged too, that counts as missing: the node fetches all entries from the first on, and
 * builds its state from them. If peers have compacted them, it needs an up-to-date voter (replica/repair/repair.h) that
 * has everything that the damaged snapshot included. Only then is that file removed, before the log becomes shorter than
 * it. The repair does not begin at the snapshot's last entry: the intact entries before it may be the last copy.
 */
#ifndef REPLICA_REPAIR_OPEN_H
#define REPLICA_REPAIR_OPEN_H

#include "replica/log/startup.h"

/* All borrowed for the call, but for the disk, which recovered->mend keeps using. */
struct repair_open_options {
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
enum status repair_open_state(const struct repair_open_options *start, struct storage **storage,
                              struct replica_recovered *recovered, struct buffer *why) MUST_USE;

#endif
