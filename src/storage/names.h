/* storage/names.h - decides which files in a data directory are the node's own.
 *
 * All other files are foreign. No code may read, rename or remove them, so code that acts on a listing of the directory
 * uses these functions. A file is the node's own if its name is exactly one that a node generates.
 *
 * Numbered files of the log need a second test, because a date is a valid number, as in logrotate's "log-20260131".
 * Segments are numbered consecutively from 1, and a text file is never one. If all other candidates form one run of
 * consecutive numbers below any date, they are the log, whatever damage has done to their contents. Otherwise a run
 * belongs to the log only if one of its files has the contents of a segment. Ignoring a destroyed segment is the same as
 * finding it missing, which is detected.
 */
#ifndef STORAGE_NAMES_H
#define STORAGE_NAMES_H

#include "raft/types.h"
#include "storage/disk/disk.h"

#define NAMES_ASIDE "before-recover." /* the prefix of the files that `recover` has set aside */

enum file_kind {
    FILE_FOREIGN,
    FILE_LOG,      /* a segment, another file log-*, or the vote */
    FILE_SNAPSHOT, /* a published one */
    FILE_OTHER     /* any other file of the node */
};

struct segment_numbers {
    uint64_t *list; /* rising; the caller frees it */
    size_t count;
};

/* Finds the node's files whose names are `prefix` and a number: "log-" for the segments. Returns OK or IO. */
enum status segment_list(struct disk *disk, const char *prefix, struct segment_numbers *numbers) MUST_USE;

/* Counts the files that have the name of a segment, without opening any. Returns 0 if the directory cannot be listed. */
size_t segment_count_names(struct disk *disk);

/* Gives a file the name of the segment `number`. A text file that has this name gets the suffix ".foreign" first. */
enum status names_rename_to_segment(struct disk *disk, const char *from, uint64_t number) MUST_USE;

/* Returns the index in the name of a published snapshot; 0: it is another name. */
raft_index names_snapshot_index(const char *name);

/* Works like `list` of the disk, and also gives the kind of each file. */
enum status names_list(struct disk *disk, void (*each)(void *context, const char *name, enum file_kind kind),
                       void *context) MUST_USE;

/* Appends the names of the first few foreign files, separated by commas. Leaves out the files that `recover` has set
 * aside. Appends nothing if there are none, or if the directory cannot be listed. */
void names_describe_foreign(struct disk *disk, struct buffer *text);

#endif
