/* storage/repair/removed.h - files of an open storage that somebody has removed, or has replaced by another under the same name.
 *
 * The last segment and the vote are open, so they still take writes, which no start would find. The storage copies such a file
 * back under its name. The copy has the name PACKING_FILE until it is durable, so a crash leaves all of it or none of it.
 * If the copy fails, another file under the name gets the suffix ".replaced": a start could not tell that it is older.
 * A sealed segment is not open, so its entries are gone. The caller covers them with a snapshot, and compacts the log.
 * The spare and the free files hold nothing, and are forgotten.
 *
 * Files are told apart by their ids (storage/disk/disk.h), so one that is overwritten in place counts as damaged, not as replaced.
 * A sealed segment with a new id is gone only if its file lacks the segment's header or end.
 * If no file is gone, these functions only ask for the id of each. They do not list the directory, which holds the past, too.
 */
#ifndef STORAGE_REPAIR_REMOVED_H
#define STORAGE_REPAIR_REMOVED_H

#include "storage/storage.h"

/* Copies the last segment and the vote back if they are gone, and logs that. No append may be out. If a copy fails,
 * storage_files().unnamed says why until a later call succeeds; for a segment, at most until the next one begins. If the whole
 * directory was removed or emptied, it copies nothing. The storage calls this itself before it seals a segment. */
void storage_put_back(struct storage *storage);

/* While storage_files().unnamed is not OK, returns the name of the file and the error of its last copy. */
const char *storage_why_unnamed(const struct storage *storage);

/* Returns the entry up to which the log must be compacted to be rid of all sealed segments that are gone. 0: none is known
 * to be gone. */
raft_index storage_removed_up_to(struct storage *storage);

/* The loss that the next start will find. */
enum storage_loss {
    STORAGE_LOSS_NONE,
    STORAGE_LOSS_MENDABLE, /* entries, which peers have; or the sync of a name, which a start makes */
    STORAGE_LOSS_VOTE,     /* and perhaps entries. No peer can mend that */
    STORAGE_LOSS_DIRECTORY /* it was removed or emptied */
};

/* Call this before storage_close: it is the last chance to put files back. Returns the worst loss, and tells it in `why`. */
enum storage_loss storage_put_back_at_end(struct storage *storage, struct buffer *why) MUST_USE;

/* True if the log has failed because the vote could not be put back, so that no start finds it. If only the sync of the
 * directory has failed, the vote is not lost. */
bool storage_vote_is_lost(const struct storage *storage);

#endif
