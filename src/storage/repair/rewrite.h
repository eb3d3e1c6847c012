/* storage/repair/rewrite.h - replaces all segments of a log by new ones, at once. Private to storage/.
 *
 * The new segments are written as "log-new-XXXXXXXX", each just as large as its frames need. Their numbers are above
 * the old ones, with a gap. When all are durable, the small file "log-rewritten" gets the number of the first one. From
 * then on the new log counts: its files get their names, the old segments go, and that file goes last. A crash before
 * it leaves the old log untouched. After a later one, the next start does the rest.
 */
#ifndef STORAGE_REPAIR_REWRITE_H
#define STORAGE_REPAIR_REWRITE_H

#include "base/prng.h"
#include "storage/log/log.h"

struct rewrite {
    struct disk *disk;
    struct prng prng; /* for salts */
    uint64_t segment_bytes;
    uint64_t first;         /* number of the first new segment */
    struct segment segment; /* the one in `bytes` */
    struct buffer bytes;
    uint64_t write_number;
    struct storage_base last; /* the last entry so far */
};

/* Begins a log after `base`. `newest` and `write_number` are the highest of the old one. To make room, removes the free files,
 * the spare, and the files of the past, whose entries end before `base`. Returns OK, or the disk's error. Close `rewrite` in either
 * case. */
enum status rewrite_begin(struct rewrite *rewrite, struct disk *disk, const struct storage_options *options,
                          uint64_t newest, uint64_t write_number, const struct storage_base *base) MUST_USE;

/* Adds whole records. Returns OK; CORRUPT: one is damaged, or does not follow the one before it; or the disk's error. */
enum status rewrite_add(struct rewrite *rewrite, struct slice records) MUST_USE;

/* Makes the new log the one that counts. Returns OK, or the disk's error: then either log may count. */
enum status rewrite_commit(struct rewrite *rewrite) MUST_USE;
void rewrite_close(struct rewrite *rewrite);

/* Call this before the segments are read, after a sync of the directory. Ends a rewrite that counts, and removes the
 * files of any other. Returns OK; CORRUPT with a sentence in `why`; or the disk's error. */
enum status rewrite_finish(struct disk *disk, struct buffer *why) MUST_USE;

#endif
