/* storage/log/tail.h - the end of the log: the segment that is written to, and the spare for the next one. The spare is a
 * new file of zeros, written or only allocated, or a file that compaction or packing freed.
 *
 * Private to storage/. storage/log/log.h describes how segments are made, and what a crash can leave.
 */
#ifndef STORAGE_LOG_TAIL_H
#define STORAGE_LOG_TAIL_H

#include "base/prng.h"
#include "storage/log/log.h"

/* Free files that are kept for reuse. This many are enough for a log under steady compaction to reuse files instead of
 * writing zeros. */
enum { TAIL_FREE_MAX = 8, TAIL_FREE_FOUND_MAX = 16 };

struct tail {
    struct disk *disk;
    struct prng prng;       /* for salts */
    uint64_t segment_bytes; /* size of a new segment, unless it is the first or a frame needs more */
    struct disk_file *file; /* the last segment; NULL: none yet */
    enum status unnamed;    /* not OK: it was removed, and this is why it is not back (storage/repair/removed.h) */
    struct segment segment;
    uint64_t offset;           /* where the next frame goes */
    uint64_t number;           /* write number of the last frame */
    uint64_t last_frame_bytes; /* without its padding */
    uint64_t write_us;         /* how long recent writes took; 0 if nobody measures them */
    struct disk_file *spare;
    uint64_t spare_bytes;               /* size of the spare so far */
    bool spare_failed;                  /* do not try again until a spare is needed */
    bool spare_reused;                  /* the spare is a freed file and holds old frames */
    uint64_t free[TAIL_FREE_FOUND_MAX]; /* free files, by the numbers of the segments that they were */
    size_t free_count;
    /* A freed file whose new name may not survive a crash. Do not use it before tail_note_synced. 0: none. */
    uint64_t renamed;
};

/* Writes zeros to a range of a direct file. */
enum status tail_zero(struct disk *disk, struct disk_file *file, uint64_t offset, uint64_t bytes) MUST_USE;

/* Returns how much one step of zeroing or packing may write or read: whole blocks, from 64 KiB to 1 MiB. An append waits for the
 * step in progress, so steps are small. They grow with the frames, to keep up with them. They also grow on a slow disk, where a
 * small step takes as long as a large one. */
size_t tail_step_bytes(const struct tail *tail);

void tail_note_write_time(struct tail *tail, uint64_t took_us);

/* Extends the spare to `bytes`, and writes at most `step_bytes` a call, which must not exceed 1 MiB. *more: call again. After a
 * failure, the spare is removed, which frees its disk space. */
enum status tail_prepare(struct tail *tail, uint64_t bytes, size_t step_bytes, bool *more) MUST_USE;

/* Removes the spare, and sets spare_failed. There must be one. */
void tail_drop_spare(struct tail *tail);

/* Extends the spare to a whole segment, with room for a frame of `need` bytes. */
enum status tail_finish_spare(struct tail *tail, uint64_t need) MUST_USE;

/* Makes the finished spare a new segment after `base`. Renames it, syncs the directory, writes a next frame to the old
 * segment, and writes the new header. */
enum status tail_roll(struct tail *tail, const struct storage_base *base) MUST_USE;

/* Call this after a scan whose last frame is a next frame for a segment without a header (end->next, end->headless).
 * Writes that header. */
enum status tail_resume(struct tail *tail, const struct log_end *end, const struct storage_base *base) MUST_USE;

/* At a start: finds the free files. */
enum status tail_find_free(struct tail *tail) MUST_USE;

/* Forgets a spare or free files that somebody has removed, and removes a file that has replaced the spare. */
void tail_forget_removed(struct tail *tail);

/* Removes one of the free files. There must be one. */
enum status tail_drop_free(struct tail *tail) MUST_USE;

/* Frees the oldest segment, which has `bytes` bytes: keeps the file for reuse, or removes it if there are enough.
 * *gone: the segment's name is gone, so do not read it again, whatever the status. OK: this is durable. Otherwise sync
 * the directory before the next call. */
enum status tail_give_back(struct tail *tail, uint64_t number, uint64_t bytes, bool *gone) MUST_USE;

/* Makes a free file of `name`, which was the segment `number`, and has `bytes` bytes. False: it is not wanted, and is as it
 * was. */
bool tail_take_free(struct tail *tail, const char *name, uint64_t number, uint64_t bytes);

/* Call this after a directory sync that makes up for one that failed in tail_give_back. The file can be reused then. */
void tail_note_synced(struct tail *tail);

void tail_close(struct tail *tail);

#endif
