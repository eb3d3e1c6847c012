/* tools/sim/disk/worn_log.h - destroys parts of the log, or of the snapshot, on a simulated disk, behind the back of its node.
 *
 * It spares what a node cannot always tell from a crash: the newest frame, unless the file ends before it or is gone,
 * or the kind of wear names that frame, or the file `committed` shows its loss. And it spares what shows such a
 * loss: the header of a short file, the next frame for a missing one.
 */
#ifndef TOOLS_SIM_DISK_WORN_LOG_H
#define TOOLS_SIM_DISK_WORN_LOG_H

#include "base/prng.h"
#include "raft/types.h"
#include "storage/disk/disk.h"

enum wear {
    WEAR_FLIP,        /* a bit that is not padding */
    WEAR_ZEROS,       /* some blocks */
    WEAR_UNREADABLE,  /* some blocks, whose reads fail until they are written again */
    WEAR_LAST_BIT,    /* of the newest frame, if that has entries and is whole */
    WEAR_LAST_HEADER, /* some bytes of its header, likewise */
    WEAR_CUT,         /* a file becomes shorter; from here on, the node must be down */
    WEAR_TAIL,        /* zeros from the entry that the file `committed` names to the end; else as WEAR_CUT */
    WEAR_REMOVE,      /* a file */
    WEAR_REMOVE_ALL   /* the whole log */
};

/* Returns false if nothing was destroyed. */
bool worn_log_strike(struct disk *disk, enum wear wear, struct prng *prng);

/* Strikes any part of the newest snapshot. Returns false if there is none. */
bool worn_snapshot_strike(struct disk *disk, enum wear wear, struct prng *prng);

/* Makes the block at `offset` of a file unreadable. The file must exist, and be durable up to that block. */
void worn_file_lose_block(struct disk *disk, const char *name, uint64_t offset);

/* True if the newest frame has entries. */
bool worn_log_is_unmarked(struct disk *disk);

/* True if an intact record of this entry is anywhere in the segments, or among the fetched ones that were kept. */
bool worn_log_holds(struct disk *disk, raft_index index, raft_term term);

#endif
