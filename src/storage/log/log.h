/* storage/log/log.h - the log on disk: segments of frames of records. Private to storage/.
 *
 * The segments are files "log-XXXXXXXX", numbered without a gap. "log-spare" will be the next segment.
 * "log-free-XXXXXXXX" was the segment of that number, until compaction or packing freed it. It becomes log-spare when
 * one is needed.
 *
 * Segment, block 0:
 *    0 u32 crc32c of bytes 4..72   4 u32 0x32474553 ("SEG2")   8 u64 segment number   16 u64 salt   24 u64 bytes in all
 *   32 u64 write number of the last frame before this segment   40 u64 index   48 u64 term   56 u64 chain of the last entry
 *   before its first frame, as of then (its base)   64 u32 flags: 1 old frames may follow its end, 2 packed   68 u32 0
 * Frame, from block 1 on, each on a block boundary and padded to the next with zeros, which nobody reads:
 *    0 u32 crc32c of bytes 4..72   4 u32 type: 1 entries, 2 cut, 3 mark, 4 next, 5 reset   8 u64 salt of the segment
 *   16 u64 write number   24 u64 write number of the last synced frame   32 u32 bytes (header and records)   36 u32 records
 *   40 u64 first index   48 u64 last index   56 u64 last term   64 u64 chain of the last entry   72 records (wire/entry.h)
 * A cut frame drops the entries from `first` on; last, last term and chain describe the new end. A reset frame drops
 * every entry, and the log continues after last, last term, chain. A mark changes nothing; only versions up to 0.2.0
 * write it. A next frame is the last one of a segment. It is written once the next segment's file exists, and `first` is
 * the salt of that segment. The last synced frame is the one before, or, if that was still being written, the one before
 * that. The salt is random and never leaves the node, so users' bytes cannot pass for a frame.
 *
 * A block with acknowledged bytes is never written again. Write numbers grow by one with each frame, over all
 * segments, so missing frames are detected. A frame with another salt, or with a lower number, is left over in a reused file: the
 * log ends before it. To make a segment, the node takes a file of zeros, or a free file whose block 0 it overwrites
 * with zeros, and block 1 with a next frame of write number 0. It renames the file, syncs the directory, writes a next
 * frame to the previous segment, and writes the new header; each step is durable before the next. So a crash leaves at
 * most one segment without a header, the last one. It holds nothing: it gets its header if there is a next frame for it,
 * otherwise it is removed. A missing segment is detected.
 *
 * A sealed segment may be replaced by a packed one (storage/log/packing.h), with the same number, salt, base and records. It
 * has no marks, and neighbouring frames of entries are merged, up to 64 KiB. Each frame has the highest write number of
 * those that it stands for, and names the frame before it as the last synced one. So missing frames are detected there,
 * too. A packed segment ends with its next frame, and is never written: an invalid frame in it is damage, never torn.
 *
 * Compaction renames or removes the oldest segments, and syncs the directory after each one, so a crash leaves no gap.
 * The remaining segments can be read alone: they begin after the base of the first one. If one of their cut frames cuts
 * below that base, the end of the cut becomes the base, because nothing below it was needed. A free file keeps its old
 * header until it becomes the spare. By then its old name is durably gone. A segment may be kept as a file of the past
 * first (storage/archive/past.h).
 *
 * Recovery reads all segments. The log ends before the first invalid frame, whatever its bytes look like: a crash may have
 * torn it, or the disk may have lost it, and the election allows for both (src/raft/README.md). It is damage, and not the
 * end, only if
 *  - something valid proves that the log went on: a later frame that names it as synced, a later segment, a next frame, or
 *    the file `committed` (storage_options); or
 *  - its place cannot be read, because of an I/O error or because the file ends too early.
 * A damaged log does not open, and the error names file and offset (storage/repair/mend.h repairs it). Otherwise the invalid
 * frame, and a second append that began beside it, are overwritten with zeros before anything else is written, and a file
 * that has lost only unused space gets its size back. A missing first segment is detected only by comparing the log with the
 * snapshot (storage_settle_snapshot).
 */
#ifndef STORAGE_LOG_LOG_H
#define STORAGE_LOG_LOG_H

#include "raft/types.h"
#include "storage/names.h"
#include "storage/storage.h"
#include "storage/disk/unreadable.h"
#include "wire/entry.h"

enum { FRAME_HEADER_BYTES = 72, FRAME_BYTES_MAX = 4 * 1024 * 1024 };
enum { SEGMENT_BYTES_MAX = 128 * 1024 * 1024 }; /* No segment is larger, so no more of a file is read. */
enum { FRAME_NUMBER_VOID = 0 }; /* of the frame that a reused file begins with, until the log writes there */
enum frame_type { FRAME_ENTRIES = 1, FRAME_CUT = 2, FRAME_MARK = 3, FRAME_NEXT = 4, FRAME_RESET = 5 };

struct frame {
    uint32_t type;
    uint64_t salt;
    uint64_t number;
    uint64_t synced;
    uint32_t bytes;
    uint32_t count;
    raft_index first;
    raft_index last;
    raft_term last_term;
    uint64_t last_chain;
};

struct segment {
    uint64_t number;
    uint64_t salt;
    uint64_t bytes;
    uint64_t before; /* write number of the last frame before this segment */
    struct storage_base base;
    bool reused; /* the file may contain old frames after the log's end */
    bool packed;
};

/* The functions that a scan calls, in the order of the log. Each may be NULL. Return false to stop. */
struct log_visitor {
    void *context;
    /* The node will continue this log. So each file is synced before it is read. */
    bool relied_on;
    bool
        up_to_damage; /* `record` also gets the records of a damaged frame or a cut file, up to the first damaged one */
    void (*file)(void *context, size_t done, size_t files); /* called before each file */
    bool (*segment)(void *context, const char *file, const struct segment *segment);
    bool (*frame)(void *context, const char *file, uint64_t offset, const struct frame *frame);
    bool (*record)(void *context, const char *file, uint64_t offset, const struct entry *entry, struct slice bytes);
};

/* Describes where a scan ended. */
struct log_end {
    uint64_t segment; /* number of the last segment; 0: there is none */
    uint64_t offset;  /* where the next frame goes */
    uint64_t dirty;   /* bytes from `offset` on to overwrite with zeros before a frame is written */
    bool torn;        /* the log ends with a half-written frame */
    bool headless;    /* a segment without a header follows: `segment` + 1 */
    uint64_t number;  /* write number of the last frame */
    bool truncated;   /* some file is shorter than its header says, but has all its frames */
    bool next;        /* the last frame is a next frame; next_salt is its salt */
    uint64_t next_salt;
    struct segment last;
};

/* Reads all segments of the disk. Returns OK; CORRUPT or UNSUPPORTED, with a sentence in `why` (file, offset, what to
 * do); or IO (disk->error has the text). */
enum status log_scan(struct disk *disk, const struct log_visitor *visitor, struct log_end *end,
                     struct buffer *why) MUST_USE;

/* Gives the id of the file that has a segment's name, or 0. Returns OK, NOT_FOUND or IO. */
enum status segment_file_id(struct disk *disk, uint64_t number, uint64_t *id);

/* The whole blocks of a segment's file, in memory. A zeroed struct is empty. */
struct segment_file {
    uint8_t *bytes;
    size_t capacity;
    uint64_t size;
    struct unreadable unreadable;
};

/* Reads at most SEGMENT_BYTES_MAX, after a sync if `sync`. It reuses the memory of *file, because fresh pages cost more than
 * the read. Close *file after an error, too. */
enum status segment_read(struct disk *disk, uint64_t number, bool sync, struct segment_file *file) MUST_USE;
void segment_file_close(struct segment_file *file);

/* True if the file has no header, and no frame after the write number `before`: a crash interrupted its creation. `salt` is
 * from the next frame that announces the file, or NULL. */
bool segment_is_unbegun(const struct segment_file *file, uint64_t before, const uint64_t *salt);

void segment_name(char name[DISK_NAME_MAX], uint64_t number);
void segment_encode(uint8_t block[DISK_BLOCK_BYTES], const struct segment *segment);
bool segment_decode(const uint8_t *at, struct segment *segment);
void frame_encode(uint8_t header[FRAME_HEADER_BYTES], const struct frame *frame);
bool frame_decode(const uint8_t *at, struct frame *frame);
/* True if the indexes and the term in a decoded header are possible. */
bool frame_makes_sense(const struct frame *frame);
/* True if the frame is an append that began while the write with this number was out. It does not prove that write. */
bool frame_began_beside(const struct frame *frame, uint64_t number);
/* True if the frame is of this segment, and comes right after the one with the write number `number`. */
bool frame_follows(const struct segment *segment, const struct frame *frame, uint64_t number);
/* Returns the bytes that a frame takes on disk. */
uint64_t frame_space(uint64_t bytes);
/* True if all bytes are 0, as in a part of a new file that was never written. */
bool log_is_zeros(const uint8_t *at, size_t size);

#endif
