/* replica/log/remake.h - a start makes a snapshot anew from the node's past (storage/archive/past.h), in place of one that is
 * damaged or gone. Private to replica/.
 *
 * It begins with the newest whole snapshot of the past, or with the first entry, and applies the entries from there on.
 * Nobody guards the files of the past. So the chains of all these entries must lead to the end of the log.
 */
#ifndef REPLICA_LOG_REMAKE_H
#define REPLICA_LOG_REMAKE_H

#include "replica/jobs.h"

/* All borrowed for the call. */
struct remake {
    struct disk *disk;
    struct storage *storage;
    const struct machine_options *options;
    struct snapshot_progress *progress;
    raft_index least; /* the snapshot must include this entry, which is committed, and not before the log's base */
    const struct hash128 *digest; /* of the state at `least`; NULL: not known */
    enum dialect dialect;         /* of its entries; NONE: not known */
    raft_index committed;         /* the last entry that the node has noted as committed; 0: none */
};

/* Returns a state that the log goes on from, for the caller to free. Publishes it only if `digest` proves it to be the state
 * that a majority has confirmed. NULL: the past does not reach that far, or the file could not be written. Blocks. */
struct machine *remake_state(const struct remake *how);

#endif
