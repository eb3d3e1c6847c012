/* storage/removed.h - files of an open log that somebody has removed from the directory.
 *
 * The last segment is open, so it still takes writes, which no start would find. The storage copies it back under its name.
 * The copy has the name PACKING_FILE until it is durable, so a crash leaves all of the segment or none of it.
 * If the segment was only moved away, somebody may move it back over the copy. That counts as a removal of the copy.
 * A sealed segment is not open, so its entries are gone. The caller covers them with a snapshot, and compacts the log.
 * The spare and the free files hold nothing, and are forgotten.
 *
 * Both functions list the directory. If no file was ever gone, they do nothing else with the disk.
 */
#ifndef STORAGE_REMOVED_H
#define STORAGE_REMOVED_H

#include "storage/storage.h"

/* Copies the last segment back if it is gone, and logs that. No append may be out. If the copy fails,
 * storage_files().unnamed is true until a later call succeeds, or the next segment begins. If the whole
 * directory was removed or emptied, it copies nothing. */
void storage_put_back(struct storage *storage);

/* Returns the entry up to which the log must be compacted to be rid of all sealed segments that are gone. 0: none is gone,
 * or the directory cannot be read. */
raft_index storage_removed_up_to(struct storage *storage);

#endif
