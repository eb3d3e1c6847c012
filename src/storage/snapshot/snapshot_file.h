/* storage/snapshot/snapshot_file.h - the format of a snapshot, on disk and in transfers: a header, chunks with a hash each, and
 * a footer with a hash over all.
 *
 * Little-endian:
 *    0 u32 crc32c of bytes 4..16+head   4 u32 0x31504E53 ("SNP1")   8 u32 format of this layout: 1   12 u32 head bytes
 *   16 head: opaque bytes here (machine/snapshot/snapshot.h says what is in it), then chunks:
 *        0 u32 section   4 u32 flags: 1 zstd   8 u32 bytes stored   12 u32 bytes unpacked   16 u64 XXH3-64 of bytes
 *        0..16 and of what is stored, seeded with the number of the chunk   24 stored bytes
 *   footer, a chunk of section 0xFFFFFFFF whose stored bytes are: u64 chunks, u64 bytes of the file before the footer, u64
 *   bytes unpacked in all, XXH3-128 over the crc of the head and the hashes of all chunks, in order
 *
 * The same state, format and layout give the same bytes on every node, because a file contains neither node nor time.
 * So two files with the same whole hash are equal, and a transfer can continue from another node. Two versions of zstd
 * may compress differently. Then the files count as different, and a transfer starts again.
 *
 * Names: "snapshot-IIIIIIIIIIIIIIII" (index, hex) is a published snapshot. "snapshot.new" is being written; a start
 * removes it. "snapshot.in" is being received; after a start its transfer continues, unless its head is damaged. To
 * publish a file, it is synced and renamed, and the directory is synced. Only one thread may use a writer or a reader.
 *
 * Files are synced after every SNAPSHOT_DIRTY_BYTES. Without this, the kernel would write a whole snapshot back at
 * once, and the log's writes would queue behind it. It also reports errors early. The extra flushes run on a thread for
 * which nothing else waits. A snapshot leaves the last SNAPSHOT_SPACE_BYTES of the disk free (snapshot_reserve):
 * without room for its next segment, the log would end the node, but a snapshot can be made later.
 */
#ifndef STORAGE_SNAPSHOT_SNAPSHOT_FILE_H
#define STORAGE_SNAPSHOT_SNAPSHOT_FILE_H

#include "base/checksum.h"
#include "raft/types.h"
#include "storage/disk/disk.h"

enum {
    SNAPSHOT_CHUNK_BYTES = 256 * 1024, /* default, before compression; a single larger row may exceed it */
    SNAPSHOT_CHUNK_BYTES_MAX = 16 * 1024 * 1024,
    SNAPSHOT_HEAD_BYTES_MAX = 1024 * 1024,
    SNAPSHOT_DIRTY_BYTES = 4 * 1024 * 1024,
    SNAPSHOT_SPACE_BYTES = 16 * 1024 * 1024, /* a segment of the log */
    SNAPSHOT_SPACE_PARTS = 16                /* on a small volume, this part of it, if that is less */
};

#define SNAPSHOT_NEW "snapshot.new"
#define SNAPSHOT_IN  "snapshot.in"
#define SNAPSHOT_OLD "snapshot.old" /* is being removed, or written by a start */

/* The contents of the footer, which identify a file. */
struct snapshot_seal {
    uint64_t chunks;
    uint64_t file_bytes; /* size of the file, footer included */
    uint64_t bytes;      /* all sections, before compression */
    struct hash128 hash;
};

void snapshot_name(char name[DISK_NAME_MAX], raft_index index);

/* Returns the bytes that snapshots leave free on a volume of size `volume`. */
uint64_t snapshot_reserve(uint64_t volume);

/* Lists the indexes of the published snapshots, newest first, at most `max`. Returns OK or IO. */
enum status snapshot_list(struct disk *disk, raft_index *indexes, size_t max, size_t *count) MUST_USE;

/* Removes a file; a large one in steps, because freeing a gigabyte at once delays synced writes of other files by some
 * 50 ms (ext4). The file is renamed first, so a crash never leaves a part of it under `name`. A file that has another
 * name or a reader keeps its bytes. Returns OK, also if there is no such file, or IO. */
enum status snapshot_remove(struct disk *disk, const char *name) MUST_USE;

/* --- writing -------------------------------------------------------------------------------------------------------- */

struct snapshot_writer;

/* Begins a new file `name`. chunk_bytes: 1..SNAPSHOT_CHUNK_BYTES_MAX, 0: default. Returns OK; or NO_SPACE or IO
 * (disk->error has the text). */
enum status snapshot_writer_open(struct disk *disk, const char *name, struct slice head, uint32_t chunk_bytes,
                                 bool zstd, struct snapshot_writer **writer) MUST_USE;

/* Appends bytes to a section. Sections must come in rising order. A new chunk begins with each section, and when the
 * bytes do not fit into the current chunk. The bytes of one call stay in one chunk, unless they exceed
 * SNAPSHOT_CHUNK_BYTES_MAX. After a failure, only snapshot_writer_close is allowed. */
enum status snapshot_writer_append(struct snapshot_writer *writer, uint32_t section, struct slice bytes) MUST_USE;

/* Writes the footer and syncs the file. */
enum status snapshot_writer_seal(struct snapshot_writer *writer, struct snapshot_seal *seal) MUST_USE;

/* Frees the writer. Removes the file if it was not sealed. */
void snapshot_writer_close(struct snapshot_writer *writer);

/* Publishes a file that was sealed, or received and verified, as the snapshot at `index`: syncs it, renames it, and
 * syncs the directory. After an error, the file has its old or its new name; the next start finds out. Returns OK,
 * NO_SPACE or IO. */
enum status snapshot_publish(struct disk *disk, const char *name, raft_index index) MUST_USE;

/* --- reading -------------------------------------------------------------------------------------------------------- */

struct snapshot_reader;

/* Opens a file and checks its head. Returns OK; or NOT_FOUND, CORRUPT, UNSUPPORTED or IO, with a sentence in `why` that
 * names the file and the offset. */
enum status snapshot_reader_open(struct disk *disk, const char *name, struct snapshot_reader **reader,
                                 struct buffer *why) MUST_USE;
void snapshot_reader_close(struct snapshot_reader *reader);

/* Returns the head, borrowed until the reader is closed. */
struct slice snapshot_reader_head(const struct snapshot_reader *reader);

/* Returns the size of the file, as it was when it was opened. */
uint64_t snapshot_reader_file_bytes(const struct snapshot_reader *reader);

/* Gives the next chunk, unpacked, after checking its hash. The bytes are borrowed until the next call. OK with *end
 * true: the footer agrees with everything before it. CORRUPT or IO: see snapshot_reader_why. */
enum status snapshot_reader_next(struct snapshot_reader *reader, uint32_t *section, struct slice *bytes,
                                 bool *end) MUST_USE;
const char *snapshot_reader_why(const struct snapshot_reader *reader);

/* Returns the contents of the footer. Valid after the end was read. */
struct snapshot_seal snapshot_reader_seal(const struct snapshot_reader *reader);

/* Reads a file to its end, which checks all of it. `seal` gets its footer, unless it is NULL. Returns OK; or what
 * snapshot_reader_open and snapshot_reader_next return, with a sentence in `why`. */
enum status snapshot_check(struct disk *disk, const char *name, struct snapshot_seal *seal,
                           struct buffer *why) MUST_USE;

/* A check of a file in steps. No file is open between two steps. Zero it before the first one. */
struct snapshot_scrub {
    bool keeps_cache;               /* set by the caller: the file stays in the page cache, for the next start */
    struct snapshot_reader *reader; /* NULL: the check has not begun, or has ended */
    uint64_t read;                  /* bytes of the last step */
    struct snapshot_seal seal;      /* the footer, when the check has ended with OK */
};

/* Checks the next chunks of a file: at least one, and until `bytes` are read. Reads from the disk, not from the page
 * cache. Returns OK; then scrub->reader says whether more steps follow, which must use the same disk. Any other status
 * ends the check, with a sentence in `why`. CORRUPT: a checksum does not agree, or the disk refuses a read.
 * NOT_FOUND, UNSUPPORTED, IO: these say nothing about the file's bytes. */
enum status snapshot_scrub(struct disk *disk, const char *name, uint64_t bytes, struct snapshot_scrub *scrub,
                           struct buffer *why) MUST_USE;

/* Ends a check early. Any thread may call it. */
void snapshot_scrub_close(struct snapshot_scrub *scrub);

/* Reads only the footer of a file, to offer the file to another node. Returns OK, NOT_FOUND, CORRUPT or IO. */
enum status snapshot_read_seal(struct disk *disk, const char *name, struct snapshot_seal *seal) MUST_USE;

/* --- in pieces, for a transfer --------------------------------------------------------------------------------------- */

/* Appends up to `size` bytes of a file at `offset` to `bytes`, for one piece of a transfer. */
enum status snapshot_read_piece(struct disk *disk, const char *name, uint64_t offset, size_t size,
                                struct buffer *bytes) MUST_USE;

/* Appends a piece to SNAPSHOT_IN at `offset`, which must be the file's size; 0 begins a new file. The bytes may not be
 * durable before the file is published. Returns OK. NO_SPACE or IO: the file ends at `offset` as before, or
 * snapshot_resume_at will cut it. INVALID: the file does not end at `offset`. */
enum status snapshot_write_piece(struct disk *disk, uint64_t offset, struct slice bytes) MUST_USE;

/* For use after a start or a broken transfer. Gives the size of the part of SNAPSHOT_IN whose chunks are whole, its
 * head included, and cuts off the rest. 0: no valid part. *head gets the head. Returns OK or IO. */
enum status snapshot_resume_at(struct disk *disk, uint64_t *offset, struct buffer *head) MUST_USE;

#endif
