/* past.c - a segment as the readers of the past see it (storage/archive/past.h): once as a kept file, once as the log of a directory. Its checksums
 * agree. A read gives whole records that begin with the entry that was asked for, or says why not. */
#include <string.h>

#include "base/checksum.h"
#include "fuzz.h"
#include "tools/sim/disk/sim_disk.h"
#include "storage/log/log.h"
#include "storage/archive/past.h"

enum { BLOCKS = 10, ENTRIES = 12, SALT = 7 };

/* An input has each block as its size and its bytes, without the zeros at its end. */
static void add_block(struct buffer *input, struct slice block)
{
    const uint16_t size = (uint16_t)block.size;
    buffer_append(input, &size, sizeof size);
    buffer_append(input, block.data, block.size);
}

/* Adds a frame. Only one of entries has those from first to last. */
static void add_frame(struct buffer *input, uint64_t *number, bool packed, uint32_t type, raft_index first,
                      raft_index last)
{
    struct frame frame = {
        .type = type, .salt = SALT, .synced = *number, .first = first, .last = last, .last_term = 1};
    frame.number = *number += packed ? 3 : 1;
    struct buffer block = {0};
    (void)buffer_reserve(&block, FRAME_HEADER_BYTES);
    block.size = FRAME_HEADER_BYTES;
    for (; type == FRAME_ENTRIES && first + frame.count <= last; frame.count++) {
        struct entry entry = {.index = first + frame.count, .term = 1, .kind = ENTRY_COMMAND};
        entry.payload = slice_text("payload");
        entry_encode(&block, &entry, 0);
    }
    frame.bytes = (uint32_t)block.size;
    frame_encode(block.data, &frame);
    add_block(input, buffer_slice(&block));
    buffer_close(&block);
}

static void honest(void)
{
    for (int kind = 0; kind < 4; kind++) {
        const bool packed = kind >= 2;
        const struct segment segment = {
            .number = 1, .salt = SALT, .bytes = (uint64_t)BLOCKS * DISK_BLOCK_BYTES, .packed = packed};
        uint8_t head[DISK_BLOCK_BYTES];
        struct buffer input = {0};
        uint64_t number = 0;
        segment_encode(head, &segment);
        add_block(&input, slice_make(head, FRAME_HEADER_BYTES));
        add_frame(&input, &number, packed, FRAME_ENTRIES, 1, 3);
        add_frame(&input, &number, packed, FRAME_ENTRIES, 4, 6);
        add_frame(&input, &number, packed, kind % 2 == 1 ? FRAME_RESET : FRAME_CUT, 5, 4);
        add_frame(&input, &number, packed, FRAME_ENTRIES, 5, 9);
        add_frame(&input, &number, packed, FRAME_MARK, 10, 9);
        add_frame(&input, &number, packed, FRAME_ENTRIES, 10, ENTRIES);
        add_frame(&input, &number, packed, FRAME_NEXT, SALT, 0);
        fuzz_honest(buffer_slice(&input));
        buffer_close(&input);
    }
}

static void sign(uint8_t *at, size_t size)
{
    const uint32_t crc = crc32c(0, at + 4, size - 4);
    memcpy(at, &crc, 4);
}

/* Makes the checksums of a header and of the records behind it agree. */
static void sign_block(uint8_t *at, size_t left)
{
    struct entry entry;
    sign(at, FRAME_HEADER_BYTES);
    for (size_t offset = FRAME_HEADER_BYTES;
         entry_peek(slice_make(at + offset, left - offset), &entry) == STATUS_OK; offset += entry.size)
        sign(at + offset, entry.size);
}

static void check_answer(enum status status, raft_index first, size_t bytes, struct buffer *records,
                         struct buffer *why)
{
    struct entry entry;
    CHECK(status == STATUS_OK ? records->size > 0 : records->size == 0 && why->size > 0);
    for (size_t at = 0; at < records->size; at += entry.size) {
        CHECK(entry_decode(slice_make(records->data + at, records->size - at), &entry) == STATUS_OK);
        CHECK_EQ(entry.index, first);
        CHECK(at == 0 || at + entry.size <= bytes);
        first++;
    }
    buffer_close(records);
    buffer_close(why);
}

static void read_disk(struct disk *disk)
{
    static struct past_span span;
    struct past_reader *reader = past_reader_new();
    struct buffer records = {0}, why = {0}, reach = {0};
    const bool surveyed = past_reader_survey(reader, disk, &reach, &why) == STATUS_OK;
    CHECK(surveyed ? reach.size > 0 : why.size > 0);
    buffer_close(&why);
    for (raft_index first = 1; first <= ENTRIES + 1; first++) {
        const size_t bytes = first % 3 * 300;
        raft_index last = 0;
        span =
            (struct past_span){.file = "log-00000001", .first = first, .last = first > ENTRIES ? first : ENTRIES};
        check_answer(past_read(reader, disk, &span, bytes, &records, &last, &why), first, bytes, &records, &why);
        CHECK(last <= span.last);
        if (surveyed)
            check_answer(past_reader_records(reader, disk, first, bytes, &records, &why), first, bytes, &records,
                         &why);
    }
    buffer_close(&reach);
    past_reader_free(reader);
}

static void read_segment(struct slice input)
{
    static uint8_t blocks[BLOCKS * DISK_BLOCK_BYTES];
    struct disk *disk = sim_disk_new(1);
    struct disk_file *file = NULL;
    size_t size = 0;
    memset(blocks, 0, sizeof blocks);
    for (; size < sizeof blocks && input.size > 0; size += DISK_BLOCK_BYTES) {
        const struct slice block = fuzz_take_slice(&input, (size_t)fuzz_take(&input, 2) % (DISK_BLOCK_BYTES + 1));
        if (block.size > 0)
            memcpy(blocks + size, block.data, block.size);
    }
    for (size_t at = 0; at < size; at += DISK_BLOCK_BYTES)
        if (blocks[at + 4] != 0)
            sign_block(blocks + at, size - at);
    CHECK(disk->open(disk, "log-00000001", DISK_CREATE, &file) == STATUS_OK);
    CHECK(size == 0 || disk->write_at(disk, file, 0, blocks, size) == STATUS_OK);
    disk->close(disk, file);
    read_disk(disk);
    disk->free(disk);
}

const struct fuzz_target fuzz_past = {"past", honest, read_segment};
