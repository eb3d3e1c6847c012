/* storage/snapshot/snapshot_file.c - see storage/snapshot/snapshot_file.h. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <zstd.h>
#include <zstd_errors.h>

#include "base/check.h"
#include "base/memory.h"
#include "storage/names.h"
#include "storage/snapshot/snapshot_file.h"

enum {
    SNAPSHOT_MAGIC = 0x31504E53,
    SNAPSHOT_LAYOUT = 1,
    SNAPSHOT_FRONT_BYTES = 16, /* before the head */
    CHUNK_HEADER_BYTES = 24,
    CHUNK_HASHED_BYTES = 16, /* bytes of the header that the hash covers */
    CHUNK_ZSTD = 1,
    FOOTER_STORED_BYTES = 40,
    FOOTER_BYTES = CHUNK_HEADER_BYTES + FOOTER_STORED_BYTES
};

#define SECTION_FOOTER UINT32_MAX

struct chunk_header {
    uint32_t section;
    uint32_t flags;
    uint32_t stored; /* bytes */
    uint32_t plain;  /* size before compression */
    uint64_t hash;
};

enum { ZSTD_LEVEL = 1 }; /* enough for repeated rows; higher levels cost more time than the disk space is worth */

struct snapshot_writer {
    struct disk *disk;
    struct disk_file *file;
    char name[DISK_NAME_MAX];
    uint32_t chunk_bytes;
    uint32_t section;     /* of the bytes in `plain` */
    struct buffer plain;  /* bytes of the next chunk */
    struct buffer stored; /* the chunk as written: header and bytes */
    ZSTD_CCtx *zstd;      /* NULL: not compressed */
    struct hasher *chunk; /* hash of one chunk */
    struct hasher *whole;
    struct snapshot_seal seal; /* contents of the footer so far */
    uint64_t synced;           /* bytes of the file that are synced */
    bool sealed;
    bool failed;
};

static const char name_prefix[] = "snapshot-";

void snapshot_name(char name[DISK_NAME_MAX], raft_index index)
{
    snprintf(name, DISK_NAME_MAX, "%s%016llx", name_prefix, (unsigned long long)index);
}

/* --- published files ---------------------------------------------------------------------------------------------- */

struct found {
    raft_index *indexes;
    size_t max;
    size_t count;
};

/* Names come in rising order of their indexes, so the newest `max` stay. */
static void note_snapshot(void *context, const char *name)
{
    struct found *found = context;
    const raft_index index = names_snapshot_index(name);
    if (index == 0 || found->max == 0)
        return;
    size_t keep = found->count < found->max ? found->count++ : found->max - 1;
    memmove(found->indexes + 1, found->indexes, keep * sizeof *found->indexes);
    found->indexes[0] = index;
}

enum status snapshot_list(struct disk *disk, raft_index *indexes, size_t max, size_t *count)
{
    struct found found = {.indexes = indexes, .max = max};
    enum status status = disk->list(disk, note_snapshot, &found);
    *count = found.count;
    return status;
}

enum { REMOVE_STEP = 2 * 1024 * 1024 };

/* Truncates SNAPSHOT_OLD in steps, until little of it is left. */
static enum status shrink_old(struct disk *disk, uint64_t bytes)
{
    struct disk_file *file = NULL;
    enum status status = disk->open(disk, SNAPSHOT_OLD, 0, &file);
    if (status != STATUS_OK)
        return status;
    for (; status == STATUS_OK && bytes > REMOVE_STEP; bytes -= REMOVE_STEP)
        status = disk->resize(disk, file, bytes - REMOVE_STEP);
    disk->close(disk, file);
    return status;
}

enum status snapshot_remove(struct disk *disk, const char *name)
{
    struct disk_file *file = NULL;
    uint64_t bytes = 0;
    enum status status = disk->open(disk, name, 0, &file);
    if (status != STATUS_OK)
        return status == STATUS_NOT_FOUND ? STATUS_OK : status;
    status = disk->size(disk, file, &bytes);
    disk->close(disk, file);
    if (status != STATUS_OK || bytes <= REMOVE_STEP)
        return status == STATUS_OK ? disk->remove(disk, name) : status;
    status = disk->rename(disk, name, SNAPSHOT_OLD);
    if (status == STATUS_OK)
        status = disk->sync_directory(disk); /* make the new name durable before truncating the file */
    /* The steps only spread the work. If one fails, as it may at an unreadable block, the rest is freed at once. */
    if (status == STATUS_OK && disk->is_private(disk, SNAPSHOT_OLD))
        (void)shrink_old(disk, bytes);
    return status == STATUS_OK ? disk->remove(disk, SNAPSHOT_OLD) : status;
}

enum status snapshot_publish(struct disk *disk, const char *name, raft_index index)
{
    char final[DISK_NAME_MAX];
    struct disk_file *file = NULL;
    snapshot_name(final, index);
    /* The file stays in the page cache, for the next start. */
    enum status status = disk->open(disk, name, DISK_PAST_CACHE, &file);
    if (status != STATUS_OK)
        return status;
    status = disk->sync(disk, file);
    disk->close(disk, file);
    if (status == STATUS_OK)
        status = disk->rename(disk, name, final);
    if (status == STATUS_OK)
        status = disk->sync_directory(disk);
    return status;
}

/* --- the layout's parts ------------------------------------------------------------------------------------------------ */

/* Hashes a chunk: its header up to the hash, and the stored bytes. The chunk's number is the seed. */
static uint64_t chunk_hash(struct hasher *hasher, uint64_t number, const uint8_t header[CHUNK_HASHED_BYTES],
                           struct slice stored)
{
    hasher_reset(hasher, number);
    hasher_add(hasher, header, CHUNK_HASHED_BYTES);
    hasher_add(hasher, stored.data, stored.size);
    return hasher_sum64(hasher);
}

static void chunk_header_encode(uint8_t at[CHUNK_HEADER_BYTES], const struct chunk_header *header)
{
    memcpy(at, &header->section, 4);
    memcpy(at + 4, &header->flags, 4);
    memcpy(at + 8, &header->stored, 4);
    memcpy(at + 12, &header->plain, 4);
    memcpy(at + 16, &header->hash, 8);
}

static struct chunk_header chunk_header_decode(const uint8_t at[CHUNK_HEADER_BYTES])
{
    struct chunk_header header;
    memcpy(&header.section, at, 4);
    memcpy(&header.flags, at + 4, 4);
    memcpy(&header.stored, at + 8, 4);
    memcpy(&header.plain, at + 12, 4);
    memcpy(&header.hash, at + 16, 8);
    return header;
}

/* Encodes the footer. seal->file_bytes includes the footer; the number on disk does not. */
static void footer_encode(uint8_t at[FOOTER_STORED_BYTES], const struct snapshot_seal *seal)
{
    uint64_t before = seal->file_bytes - FOOTER_BYTES;
    memcpy(at, &seal->chunks, 8);
    memcpy(at + 8, &before, 8);
    memcpy(at + 16, &seal->bytes, 8);
    memcpy(at + 24, &seal->hash.lo, 8);
    memcpy(at + 32, &seal->hash.hi, 8);
}

static struct snapshot_seal footer_decode(const uint8_t at[FOOTER_STORED_BYTES])
{
    struct snapshot_seal seal;
    memcpy(&seal.chunks, at, 8);
    memcpy(&seal.file_bytes, at + 8, 8);
    memcpy(&seal.bytes, at + 16, 8);
    memcpy(&seal.hash.lo, at + 24, 8);
    memcpy(&seal.hash.hi, at + 32, 8);
    seal.file_bytes += FOOTER_BYTES;
    return seal;
}

uint64_t snapshot_reserve(uint64_t volume)
{
    return volume / SNAPSHOT_SPACE_PARTS < SNAPSHOT_SPACE_BYTES ? volume / SNAPSHOT_SPACE_PARTS
                                                                : SNAPSHOT_SPACE_BYTES;
}

/* Call this before writing `more` bytes after `written`. Checks for free space, and syncs the file if otherwise more
 * than SNAPSHOT_DIRTY_BYTES would not be synced. *synced counts the synced bytes. */
static enum status snapshot_sync_steadily(struct disk *disk, struct disk_file *file, uint64_t *synced,
                                          uint64_t written, uint64_t more)
{
    uint64_t room = 0;
    uint64_t volume = 0;
    enum status status = disk->space(disk, &room, &volume);
    if (status == STATUS_OK)
        status = disk->room(disk, snapshot_reserve(volume) + more);
    if (status != STATUS_OK || written + more - *synced <= SNAPSHOT_DIRTY_BYTES)
        return status;
    *synced = written;
    return written > 0 ? disk->sync(disk, file) : STATUS_OK;
}

/* --- the writer -------------------------------------------------------------------------------------------------------- */

/* Appends to the file. */
static enum status put(struct snapshot_writer *writer, const void *data, size_t size)
{
    enum status status =
        snapshot_sync_steadily(writer->disk, writer->file, &writer->synced, writer->seal.file_bytes, size);
    if (status == STATUS_OK)
        status = writer->disk->write_at(writer->disk, writer->file, writer->seal.file_bytes, data, size);
    if (status == STATUS_OK)
        writer->seal.file_bytes += size;
    writer->failed = writer->failed || status != STATUS_OK;
    return status;
}

static enum status put_head(struct snapshot_writer *writer, struct slice head)
{
    uint32_t front[4] = {0, SNAPSHOT_MAGIC, SNAPSHOT_LAYOUT, (uint32_t)head.size};
    struct buffer bytes = {0};
    buffer_append(&bytes, front, sizeof front);
    buffer_append(&bytes, head.data, head.size);
    uint32_t crc = crc32c(0, bytes.data + 4, bytes.size - 4);
    memcpy(bytes.data, &crc, 4);
    hasher_add(writer->whole, &crc, 4);
    enum status status = put(writer, bytes.data, bytes.size);
    buffer_close(&bytes);
    return status;
}

enum status snapshot_writer_open(struct disk *disk, const char *name, struct slice head, uint32_t chunk_bytes,
                                 bool zstd, struct snapshot_writer **opened)
{
    CHECK(head.size <= SNAPSHOT_HEAD_BYTES_MAX);
    CHECK(chunk_bytes <= SNAPSHOT_CHUNK_BYTES_MAX);
    /* Make a new file, so that a crash cannot mix it with an older snapshot. */
    enum status status = disk->remove(disk, name);
    struct disk_file *file = NULL;
    if (status == STATUS_OK || status == STATUS_NOT_FOUND)
        status = disk->open(disk, name, DISK_CREATE | DISK_EXCLUSIVE, &file);
    if (status != STATUS_OK)
        return status;
    struct snapshot_writer *writer = mem_zalloc(1, sizeof *writer);
    writer->disk = disk;
    writer->file = file;
    snprintf(writer->name, sizeof writer->name, "%s", name);
    writer->chunk_bytes = chunk_bytes > 0 ? chunk_bytes : SNAPSHOT_CHUNK_BYTES;
    writer->chunk = hasher_new(0);
    writer->whole = hasher_new(0);
    if (zstd) {
        writer->zstd = ZSTD_createCCtx();
        CHECK(writer->zstd != NULL);
    }
    status = put_head(writer, head);
    if (status != STATUS_OK) {
        snapshot_writer_close(writer);
        return status;
    }
    *opened = writer;
    return STATUS_OK;
}

/* Puts the stored form of `plain` into writer->stored, after room for a header. Compresses it if `may` allows it and
 * the result is smaller. Returns the flags. */
static uint32_t pack(struct snapshot_writer *writer, struct slice plain, bool may)
{
    buffer_clear(&writer->stored);
    buffer_reserve(&writer->stored, CHUNK_HEADER_BYTES + plain.size);
    writer->stored.size = CHUNK_HEADER_BYTES;
    if (may && plain.size > 1) {
        size_t size = ZSTD_compressCCtx(writer->zstd, writer->stored.data + CHUNK_HEADER_BYTES, plain.size - 1,
                                        plain.data, plain.size, ZSTD_LEVEL);
        if (!ZSTD_isError(size)) {
            writer->stored.size += size;
            return CHUNK_ZSTD;
        }
        /* any other error would change the file's bytes */
        CHECK(ZSTD_getErrorCode(size) == ZSTD_error_dstSize_tooSmall);
    }
    buffer_append(&writer->stored, plain.data, plain.size);
    return 0;
}

static enum status put_chunk(struct snapshot_writer *writer, uint32_t section, struct slice plain)
{
    uint32_t flags = pack(writer, plain, writer->zstd != NULL && section != SECTION_FOOTER);
    struct chunk_header header = {.section = section,
                                  .flags = flags,
                                  .stored = (uint32_t)(writer->stored.size - CHUNK_HEADER_BYTES),
                                  .plain = (uint32_t)plain.size};
    struct slice stored = slice_make(writer->stored.data + CHUNK_HEADER_BYTES, header.stored);
    chunk_header_encode(writer->stored.data, &header);
    header.hash = chunk_hash(writer->chunk, writer->seal.chunks, writer->stored.data, stored);
    chunk_header_encode(writer->stored.data, &header);
    enum status status = put(writer, writer->stored.data, writer->stored.size);
    if (status != STATUS_OK || section == SECTION_FOOTER)
        return status;
    hasher_add(writer->whole, &header.hash, sizeof header.hash);
    writer->seal.chunks++;
    writer->seal.bytes += plain.size;
    return STATUS_OK;
}

/* Writes the collected bytes as a chunk. */
static enum status flush(struct snapshot_writer *writer)
{
    if (writer->plain.size == 0)
        return STATUS_OK;
    enum status status = put_chunk(writer, writer->section, buffer_slice(&writer->plain));
    buffer_clear(&writer->plain);
    return status;
}

enum status snapshot_writer_append(struct snapshot_writer *writer, uint32_t section, struct slice bytes)
{
    CHECK(!writer->failed && !writer->sealed);
    CHECK(section >= writer->section && section < SECTION_FOOTER);
    enum status status = STATUS_OK;
    if (section != writer->section || writer->plain.size + bytes.size > writer->chunk_bytes)
        status = flush(writer);
    writer->section = section;
    while (status == STATUS_OK && bytes.size > SNAPSHOT_CHUNK_BYTES_MAX) {
        status = put_chunk(writer, section, slice_make(bytes.data, SNAPSHOT_CHUNK_BYTES_MAX));
        bytes = slice_make(bytes.data + SNAPSHOT_CHUNK_BYTES_MAX, bytes.size - SNAPSHOT_CHUNK_BYTES_MAX);
    }
    if (status == STATUS_OK)
        buffer_append(&writer->plain, bytes.data, bytes.size);
    return status;
}

enum status snapshot_writer_seal(struct snapshot_writer *writer, struct snapshot_seal *seal)
{
    CHECK(!writer->failed && !writer->sealed);
    enum status status = flush(writer);
    if (status != STATUS_OK)
        return status;
    uint8_t footer[FOOTER_STORED_BYTES];
    struct snapshot_seal made = writer->seal;
    made.file_bytes += FOOTER_BYTES;
    made.hash = hasher_sum128(writer->whole);
    footer_encode(footer, &made);
    status = put_chunk(writer, SECTION_FOOTER, slice_make(footer, sizeof footer));
    if (status == STATUS_OK)
        status = writer->disk->sync(writer->disk, writer->file);
    writer->failed = writer->failed || status != STATUS_OK;
    if (status != STATUS_OK)
        return status;
    writer->sealed = true;
    *seal = made;
    return STATUS_OK;
}

void snapshot_writer_close(struct snapshot_writer *writer)
{
    writer->disk->close(writer->disk, writer->file);
    if (!writer->sealed)
        (void)writer->disk->remove(writer->disk, writer->name); /* if this fails, the next start removes the file */
    ZSTD_freeCCtx(writer->zstd);
    hasher_free(writer->chunk);
    hasher_free(writer->whole);
    buffer_close(&writer->plain);
    buffer_close(&writer->stored);
    mem_free(writer);
}

/* --- reading -------------------------------------------------------------------------------------------------- */

/* Reads a snapshot file, whole or in pieces, and receives one.
 *
 * A file may come from anywhere. So each length in it is checked against its limit and the file's size before it is
 * used. */

struct snapshot_reader {
    struct disk *disk;
    struct disk_file *file; /* NULL between two steps of a scrub */
    char name[DISK_NAME_MAX];
    bool unreadable; /* the disk refused a read */
    uint64_t file_bytes;
    uint64_t offset; /* of the next chunk */
    uint32_t section;
    struct buffer head;
    struct buffer stored;
    struct buffer plain;
    ZSTD_DCtx *zstd; /* made when first needed */
    struct hasher *chunk;
    struct hasher *whole;
    uint64_t chunks; /* read so far */
    uint64_t bytes;
    struct snapshot_seal seal;
    char why[320];
};

/* Stores an error text that names `offset`. */
__attribute__((format(printf, 4, 5))) static enum status say(struct snapshot_reader *reader, enum status status,
                                                             uint64_t offset, const char *format, ...)
{
    int size = snprintf(reader->why, sizeof reader->why, "file %s, offset %llu: ", reader->name,
                        (unsigned long long)offset);
    va_list list;
    va_start(list, format);
    vsnprintf(reader->why + size, sizeof reader->why - (size_t)size, format, list);
    va_end(list);
    return status;
}

static enum status say_disk(struct snapshot_reader *reader, enum status status)
{
    snprintf(reader->why, sizeof reader->why, "%s", reader->disk->error(reader->disk));
    return status;
}

/* Reads exactly `size` bytes at `offset`. The range must lie in the file. */
static enum status read_exactly(struct snapshot_reader *reader, uint64_t offset, void *at, size_t size)
{
    size_t got = 0;
    enum status status = reader->disk->read_at(reader->disk, reader->file, offset, at, size, &got);
    reader->unreadable = status != STATUS_OK;
    if (status != STATUS_OK)
        return say(reader, status, offset, "%s", reader->disk->error(reader->disk));
    return got == size ? STATUS_OK : say(reader, STATUS_CORRUPT, offset + got, "the file became shorter");
}

static enum status read_head(struct snapshot_reader *reader)
{
    uint32_t front[SNAPSHOT_FRONT_BYTES / 4];
    if (reader->file_bytes < SNAPSHOT_FRONT_BYTES)
        return say(reader, STATUS_CORRUPT, reader->file_bytes, "the file is truncated");
    enum status status = read_exactly(reader, 0, front, sizeof front);
    if (status != STATUS_OK)
        return status;
    if (front[1] != SNAPSHOT_MAGIC)
        return say(reader, STATUS_CORRUPT, 4, "the file is not a snapshot");
    if (front[3] > SNAPSHOT_HEAD_BYTES_MAX)
        return say(reader, STATUS_CORRUPT, 12, "a head of %u bytes is longer than the limit", front[3]);
    if (front[3] > reader->file_bytes - SNAPSHOT_FRONT_BYTES)
        return say(reader, STATUS_CORRUPT, reader->file_bytes, "the file is truncated");
    status = read_exactly(reader, SNAPSHOT_FRONT_BYTES, buffer_reserve(&reader->head, front[3]), front[3]);
    if (status != STATUS_OK)
        return status;
    reader->head.size = front[3];
    uint32_t crc = crc32c(0, (const uint8_t *)front + 4, sizeof front - 4);
    if (front[0] != crc32c(crc, reader->head.data, reader->head.size))
        return say(reader, STATUS_CORRUPT, 0, "the head does not match its checksum");
    if (front[2] != SNAPSHOT_LAYOUT)
        return say(reader, STATUS_UNSUPPORTED, 8, "layout %u is newer than this tidelock can read: use a newer one",
                   front[2]);
    hasher_add(reader->whole, front, 4);
    reader->offset = SNAPSHOT_FRONT_BYTES + front[3];
    return STATUS_OK;
}

static enum status open_file(struct disk *disk, const char *name, unsigned flags, struct disk_file **file,
                             struct buffer *why)
{
    const enum status status = disk->open(disk, name, flags, file);
    if (status == STATUS_OK)
        return status;
    buffer_append_text(why, "file ");
    buffer_append_text(why, name);
    buffer_append_text(why, ": ");
    buffer_append_text(why, status == STATUS_NOT_FOUND ? "is not there" : disk->error(disk));
    return status;
}

/* Makes a reader, which owns the open file, and reads the head. The reader exists also after a failure. */
static enum status begin_reading(struct disk *disk, const char *name, struct disk_file *file,
                                 struct snapshot_reader **made)
{
    struct snapshot_reader *reader = *made = mem_zalloc(1, sizeof *reader);
    reader->disk = disk;
    reader->file = file;
    snprintf(reader->name, sizeof reader->name, "%s", name);
    reader->chunk = hasher_new(0);
    reader->whole = hasher_new(0);
    const enum status status = disk->size(disk, file, &reader->file_bytes);
    return status == STATUS_OK ? read_head(reader) : say_disk(reader, status);
}

enum status snapshot_reader_open(struct disk *disk, const char *name, struct snapshot_reader **opened,
                                 struct buffer *why)
{
    struct disk_file *file = NULL;
    struct snapshot_reader *reader = NULL;
    enum status status = open_file(disk, name, 0, &file, why);
    if (status != STATUS_OK)
        return status;
    status = begin_reading(disk, name, file, &reader);
    if (status != STATUS_OK) {
        buffer_append_text(why, reader->why);
        snapshot_reader_close(reader);
        return status;
    }
    *opened = reader;
    return STATUS_OK;
}

void snapshot_reader_close(struct snapshot_reader *reader)
{
    if (reader->file != NULL)
        reader->disk->close(reader->disk, reader->file);
    ZSTD_freeDCtx(reader->zstd);
    hasher_free(reader->chunk);
    hasher_free(reader->whole);
    buffer_close(&reader->head);
    buffer_close(&reader->stored);
    buffer_close(&reader->plain);
    mem_free(reader);
}

struct slice snapshot_reader_head(const struct snapshot_reader *reader)
{
    return buffer_slice(&reader->head);
}

uint64_t snapshot_reader_file_bytes(const struct snapshot_reader *reader)
{
    return reader->file_bytes;
}

const char *snapshot_reader_why(const struct snapshot_reader *reader)
{
    return reader->why;
}

struct snapshot_seal snapshot_reader_seal(const struct snapshot_reader *reader)
{
    return reader->seal;
}

/* --- chunks ------------------------------------------------------------------------------------------------------------ */

/* Checks a chunk's header. Returns NULL, or what is wrong. */
static const char *wrong_header(const struct snapshot_reader *reader, const struct chunk_header *header)
{
    if (header->section == SECTION_FOOTER)
        return header->stored == FOOTER_STORED_BYTES && header->plain == FOOTER_STORED_BYTES && header->flags == 0
                   ? NULL
                   : "the footer has the wrong size";
    if (header->section < reader->section)
        return "sections are not in order";
    if ((header->flags & ~(uint32_t)CHUNK_ZSTD) != 0)
        return "unknown flags";
    if (header->plain == 0 || header->plain > SNAPSHOT_CHUNK_BYTES_MAX)
        return "a chunk is empty or larger than the limit";
    if (header->flags == CHUNK_ZSTD ? header->stored >= header->plain : header->stored != header->plain)
        return "a chunk has inconsistent sizes";
    return NULL;
}

/* Reads the chunk at reader->offset into reader->stored, and compares its hash. */
static enum status read_stored(struct snapshot_reader *reader, struct chunk_header *header)
{
    uint8_t bytes[CHUNK_HEADER_BYTES];
    uint64_t left = reader->file_bytes - reader->offset;
    if (left < CHUNK_HEADER_BYTES)
        return say(reader, STATUS_CORRUPT, reader->file_bytes, "the file is truncated");
    enum status status = read_exactly(reader, reader->offset, bytes, sizeof bytes);
    if (status != STATUS_OK)
        return status;
    *header = chunk_header_decode(bytes);
    const char *wrong = wrong_header(reader, header);
    if (wrong != NULL)
        return say(reader, STATUS_CORRUPT, reader->offset, "%s", wrong);
    if (left - CHUNK_HEADER_BYTES < header->stored)
        return say(reader, STATUS_CORRUPT, reader->file_bytes, "the file is truncated");
    buffer_clear(&reader->stored);
    status = read_exactly(reader, reader->offset + CHUNK_HEADER_BYTES,
                          buffer_reserve(&reader->stored, header->stored), header->stored);
    if (status != STATUS_OK)
        return status;
    reader->stored.size = header->stored;
    if (header->hash != chunk_hash(reader->chunk, reader->chunks, bytes, buffer_slice(&reader->stored)))
        return say(reader, STATUS_CORRUPT, reader->offset, "chunk %llu does not match its hash",
                   (unsigned long long)reader->chunks);
    return STATUS_OK;
}

/* Checks that the footer agrees with everything read, and that the file ends after it. */
static enum status check_footer(struct snapshot_reader *reader)
{
    const struct snapshot_seal seal = footer_decode(reader->stored.data);
    const struct hash128 hash = hasher_sum128(reader->whole);
    uint64_t end = reader->offset + FOOTER_BYTES;
    if (seal.chunks != reader->chunks || seal.bytes != reader->bytes || seal.file_bytes != end)
        return say(reader, STATUS_CORRUPT, reader->offset, "the footer does not match the chunks before it");
    if (seal.hash.lo != hash.lo || seal.hash.hi != hash.hi)
        return say(reader, STATUS_CORRUPT, reader->offset, "the file does not match its hash");
    if (reader->file_bytes != end)
        return say(reader, STATUS_CORRUPT, end, "there are bytes after the footer");
    reader->seal = seal;
    return STATUS_OK;
}

static enum status unpack(struct snapshot_reader *reader, const struct chunk_header *header, struct slice *bytes)
{
    *bytes = buffer_slice(&reader->stored);
    if (header->flags != CHUNK_ZSTD)
        return STATUS_OK;
    if (reader->zstd == NULL)
        reader->zstd = ZSTD_createDCtx();
    CHECK(reader->zstd != NULL);
    buffer_clear(&reader->plain);
    size_t size = ZSTD_decompressDCtx(reader->zstd, buffer_reserve(&reader->plain, header->plain), header->plain,
                                      reader->stored.data, reader->stored.size);
    if (ZSTD_isError(size) || size != header->plain)
        return say(reader, STATUS_CORRUPT, reader->offset, "chunk %llu cannot be unpacked",
                   (unsigned long long)reader->chunks);
    reader->plain.size = size;
    *bytes = buffer_slice(&reader->plain);
    return STATUS_OK;
}

static void pass_chunk(struct snapshot_reader *reader, const struct chunk_header *header)
{
    hasher_add(reader->whole, &header->hash, sizeof header->hash);
    reader->section = header->section;
    reader->chunks++;
    reader->bytes += header->plain;
    reader->offset += CHUNK_HEADER_BYTES + header->stored;
}

enum status snapshot_reader_next(struct snapshot_reader *reader, uint32_t *section, struct slice *bytes, bool *end)
{
    struct chunk_header header;
    *end = false;
    enum status status = read_stored(reader, &header);
    if (status != STATUS_OK)
        return status;
    *section = header.section;
    *bytes = slice_make(NULL, 0);
    *end = header.section == SECTION_FOOTER;
    status = *end ? check_footer(reader) : unpack(reader, &header, bytes);
    if (status == STATUS_OK && !*end)
        pass_chunk(reader, &header);
    return status;
}

enum status snapshot_check(struct disk *disk, const char *name, struct snapshot_seal *seal, struct buffer *why)
{
    struct snapshot_reader *reader = NULL;
    uint32_t section = 0;
    struct slice bytes = {0};
    bool end = false;
    enum status status = snapshot_reader_open(disk, name, &reader, why);
    if (status != STATUS_OK)
        return status;
    while (status == STATUS_OK && !end)
        status = snapshot_reader_next(reader, &section, &bytes, &end);
    if (status != STATUS_OK)
        buffer_append_text(why, reader->why);
    if (seal != NULL)
        *seal = snapshot_reader_seal(reader);
    snapshot_reader_close(reader);
    return status;
}

/* Compares the hashes of the next chunks, until at least `bytes` are read. Unpacks nothing. */
static enum status scrub_chunks(struct snapshot_reader *reader, uint64_t bytes, bool *end)
{
    const uint64_t from = reader->offset;
    struct chunk_header header;
    do {
        const enum status status = read_stored(reader, &header);
        if (status != STATUS_OK)
            return status;
        *end = header.section == SECTION_FOOTER;
        if (*end)
            return check_footer(reader);
        pass_chunk(reader, &header);
    } while (reader->offset - from < bytes);
    return STATUS_OK;
}

enum status snapshot_scrub(struct disk *disk, const char *name, uint64_t bytes, struct snapshot_scrub *scrub,
                           struct buffer *why)
{
    struct disk_file *file = NULL;
    bool end = false;
    enum status status = open_file(disk, name, scrub->keeps_cache ? DISK_PAST_CACHE : 0, &file, why);
    if (status != STATUS_OK) {
        snapshot_scrub_close(scrub);
        return status;
    }
    if (scrub->reader == NULL) {
        (void)disk->sync(disk, file); /* so reads come from the disk; a read-only one may refuse */
        status = begin_reading(disk, name, file, &scrub->reader);
    }
    struct snapshot_reader *reader = scrub->reader;
    const uint64_t from = reader->offset;
    reader->file = file;
    if (status == STATUS_OK)
        status = scrub_chunks(reader, bytes, &end);
    if (status != STATUS_OK)
        buffer_append_text(why, reader->why);
    if (reader->unreadable)
        status = STATUS_CORRUPT;
    scrub->seal = reader->seal;
    scrub->read = reader->offset - from;
    disk->close(disk, file);
    reader->file = NULL;
    if (status != STATUS_OK || end)
        snapshot_scrub_close(scrub);
    return status;
}

void snapshot_scrub_close(struct snapshot_scrub *scrub)
{
    if (scrub->reader != NULL)
        snapshot_reader_close(scrub->reader);
    scrub->reader = NULL;
}

enum status snapshot_read_seal(struct disk *disk, const char *name, struct snapshot_seal *seal)
{
    struct disk_file *file = NULL;
    uint8_t bytes[FOOTER_BYTES];
    uint64_t size = 0;
    size_t got = 0;
    enum status status = disk->open(disk, name, 0, &file);
    if (status != STATUS_OK)
        return status;
    status = disk->size(disk, file, &size);
    if (status == STATUS_OK && size >= FOOTER_BYTES)
        status = disk->read_at(disk, file, size - FOOTER_BYTES, bytes, sizeof bytes, &got);
    disk->close(disk, file);
    if (status != STATUS_OK)
        return status;
    if (got != FOOTER_BYTES)
        return STATUS_CORRUPT;
    const struct chunk_header header = chunk_header_decode(bytes);
    *seal = footer_decode(bytes + CHUNK_HEADER_BYTES);
    struct hasher *hasher = hasher_new(0);
    uint64_t hash =
        chunk_hash(hasher, seal->chunks, bytes, slice_make(bytes + CHUNK_HEADER_BYTES, FOOTER_STORED_BYTES));
    hasher_free(hasher);
    bool whole = header.section == SECTION_FOOTER && header.hash == hash && seal->file_bytes == size;
    return whole ? STATUS_OK : STATUS_CORRUPT;
}

/* --- in pieces --------------------------------------------------------------------------------------------------------- */

enum status snapshot_read_piece(struct disk *disk, const char *name, uint64_t offset, size_t size,
                                struct buffer *bytes)
{
    struct disk_file *file = NULL;
    size_t got = 0;
    enum status status = disk->open(disk, name, 0, &file);
    if (status != STATUS_OK)
        return status;
    status = disk->read_at(disk, file, offset, buffer_reserve(bytes, size), size, &got);
    disk->close(disk, file);
    if (status == STATUS_OK)
        bytes->size += got;
    return status;
}

/* Opens SNAPSHOT_IN for a piece at `offset`. */
static enum status open_in(struct disk *disk, uint64_t offset, struct disk_file **file)
{
    if (offset > 0)
        return disk->open(disk, SNAPSHOT_IN, 0, file);
    /* Make a new file, so that a crash cannot mix it with an older transfer. */
    enum status status = disk->remove(disk, SNAPSHOT_IN);
    return status == STATUS_OK || status == STATUS_NOT_FOUND
               ? disk->open(disk, SNAPSHOT_IN, DISK_CREATE | DISK_EXCLUSIVE, file)
               : status;
}

enum status snapshot_write_piece(struct disk *disk, uint64_t offset, struct slice bytes)
{
    struct disk_file *file = NULL;
    uint64_t size = 0;
    enum status status = open_in(disk, offset, &file);
    if (status != STATUS_OK)
        return status == STATUS_NOT_FOUND ? STATUS_INVALID : status;
    status = disk->size(disk, file, &size);
    if (status == STATUS_OK && size != offset)
        status = STATUS_INVALID;
    /* The process may not know what was synced. So each stretch of SNAPSHOT_DIRTY_BYTES is synced when the next one
     * begins. */
    uint64_t synced = offset > 0 ? (offset - 1) / SNAPSHOT_DIRTY_BYTES * SNAPSHOT_DIRTY_BYTES : 0;
    bool written = false;
    if (status == STATUS_OK)
        status = snapshot_sync_steadily(disk, file, &synced, offset, bytes.size);
    if (status == STATUS_OK) {
        status = disk->write_at(disk, file, offset, bytes.data, bytes.size);
        written = true;
    }
    if (status != STATUS_OK && written)
        (void)disk->resize(disk, file, offset); /* if this fails too, snapshot_resume_at cuts the file */
    disk->close(disk, file);
    return status;
}

/* After a failed sync, data may be in the page cache only. This sync makes later reads return what is on the disk. */
static enum status settle_in(struct disk *disk)
{
    struct disk_file *file = NULL;
    enum status status = disk->open(disk, SNAPSHOT_IN, 0, &file);
    if (status != STATUS_OK)
        return status;
    status = disk->sync(disk, file);
    disk->close(disk, file);
    return status;
}

enum status snapshot_resume_at(struct disk *disk, uint64_t *offset, struct buffer *head)
{
    struct snapshot_reader *reader = NULL;
    struct buffer why = {0};
    *offset = 0;
    enum status status = settle_in(disk);
    if (status == STATUS_OK)
        status = snapshot_reader_open(disk, SNAPSHOT_IN, &reader, &why);
    buffer_close(&why);
    if (status == STATUS_NOT_FOUND)
        return STATUS_OK;
    if (status == STATUS_CORRUPT || status == STATUS_UNSUPPORTED)
        return disk->remove(disk, SNAPSHOT_IN);
    if (status != STATUS_OK)
        return status;
    bool end = false;
    uint32_t section = 0;
    struct slice bytes;
    while (status == STATUS_OK && !end)
        status = snapshot_reader_next(reader, &section, &bytes, &end);
    if (status == STATUS_CORRUPT && reader->unreadable) { /* appending to a part of a bad block would fail, too */
        snapshot_reader_close(reader);
        return disk->remove(disk, SNAPSHOT_IN);
    }
    if (status == STATUS_OK || status == STATUS_CORRUPT) {
        *offset = end && status == STATUS_OK ? reader->file_bytes : reader->offset;
        buffer_append(head, reader->head.data, reader->head.size);
        status = *offset < reader->file_bytes ? disk->resize(disk, reader->file, *offset) : STATUS_OK;
    }
    snapshot_reader_close(reader);
    return status;
}
