/* records.c - the log on disk (storage/log/log.h): the blocks of one segment or two, with checksums that agree; the first may
 * be packed. A log that opens can be packed, read, written to, and opened again; any other says why. */
#include <string.h>

#include "base/checksum.h"
#include "base/memory.h"
#include "fuzz.h"
#include "tools/sim/disk/sim_disk.h"
#include "storage/log/log.h"
#include "storage/log/packing.h"
#include "storage/repair/salvage.h"

enum { SEGMENT_BYTES = 32768, SEGMENTS = 2, PAYLOAD_BYTES = 100 };

static struct storage *open_log(struct disk *disk)
{
    struct storage *storage = NULL;
    struct buffer why = {0};
    const struct storage_options options = {.segment_bytes = SEGMENT_BYTES, .seed = 5};
    const bool opened = storage_open(disk, &options, &storage, &why) == STATUS_OK;
    CHECK(opened || why.size > 0);
    buffer_close(&why);
    return opened ? storage : NULL;
}

static void append(struct storage *storage, uint32_t count, raft_term term)
{
    struct buffer records = {0};
    static const uint8_t payload[PAYLOAD_BYTES] = {1, 2, 3};
    const raft_index last = storage_last_index(storage);
    uint64_t chain = storage_last_chain(storage);
    for (uint32_t i = 1; i <= count; i++) {
        struct entry entry = {.index = last + i, .term = term, .stamp_ms = 1700000000000, .kind = ENTRY_COMMAND};
        entry.payload = slice_make(payload, i % PAYLOAD_BYTES);
        entry_encode(&records, &entry, chain);
        chain = entry.chain;
    }
    const struct slice part = buffer_slice(&records);
    const struct storage_write write = {.vote = true,
                                        .term = term,
                                        .voted_for = 1,
                                        .records = &part,
                                        .records_count = 1,
                                        .first = last + 1,
                                        .last = last + count};
    CHECK(storage_write(storage, &write) == STATUS_OK);
    buffer_close(&records);
}

/* Packing finds no damage that a start has not found. */
static void pack(struct storage *storage)
{
    bool more = false;
    while (storage_wants_packing(storage))
        CHECK(storage_packing_step(storage, 0, &more) == STATUS_OK);
}

/* A block's zeros at its end are left out: what is fuzzed are the bytes that say something. */
static void add_segment(struct buffer *input, struct disk *disk, uint64_t number)
{
    struct segment_file file = {0};
    if (segment_read(disk, number, false, &file) != STATUS_OK)
        return;
    const uint8_t *blocks = file.bytes;
    for (size_t at = 0; at < SEGMENT_BYTES; at += DISK_BLOCK_BYTES) {
        uint16_t size = at < file.size ? DISK_BLOCK_BYTES : 0;
        while (size > 0 && blocks[at + size - 1] == 0)
            size--;
        buffer_append(input, &size, sizeof size);
        buffer_append(input, size > 0 ? blocks + at : blocks, size);
    }
    segment_file_close(&file);
}

/* One segment; two; two, of which the first is packed. */
static void honest(void)
{
    for (int kind = 0; kind < 3; kind++) {
        struct disk *disk = sim_disk_new(1);
        struct storage *storage = open_log(disk);
        struct buffer input = {0};
        append(storage, 3, 1);
        append(storage, 2, 2);
        const struct storage_write cut = {.cut_from = 5};
        CHECK(storage_write(storage, &cut) == STATUS_OK);
        for (int i = 0; i < (kind == 0 ? 1 : 4); i++)
            append(storage, 4, 3);
        if (kind == 2)
            pack(storage);
        storage_close(storage);
        for (uint64_t number = 1; number <= SEGMENTS; number++)
            add_segment(&input, disk, number);
        fuzz_honest(buffer_slice(&input));
        buffer_close(&input);
        disk->free(disk);
    }
}

static void sign(uint8_t *at, size_t size)
{
    const uint32_t crc = crc32c(0, at + 4, size - 4);
    memcpy(at, &crc, 4);
}

/* Makes checksums agree, as far as there are records. */
static void sign_frame(uint8_t *at, size_t left)
{
    struct entry entry;
    sign(at, FRAME_HEADER_BYTES);
    for (size_t offset = FRAME_HEADER_BYTES; offset + ENTRY_HEADER_BYTES <= left;) {
        if (entry_peek(slice_make(at + offset, left - offset), &entry) != STATUS_OK)
            return;
        sign(at + offset, entry.size);
        offset += entry.size;
    }
}

static void put_segment(struct disk *disk, uint64_t number, struct slice *input)
{
    static uint8_t blocks[SEGMENT_BYTES];
    struct disk_file *file = NULL;
    char name[DISK_NAME_MAX];
    memset(blocks, 0, sizeof blocks);
    for (size_t at = 0; at < sizeof blocks && input->size > 0; at += DISK_BLOCK_BYTES) {
        const struct slice block = fuzz_take_slice(input, (size_t)fuzz_take(input, 2) % (DISK_BLOCK_BYTES + 1));
        if (block.size > 0)
            memcpy(blocks + at, block.data, block.size);
    }
    sign(blocks, 72);
    for (size_t at = DISK_BLOCK_BYTES; at < sizeof blocks; at += DISK_BLOCK_BYTES)
        if (blocks[at + 4] != 0)
            sign_frame(blocks + at, sizeof blocks - at);
    segment_name(name, number);
    CHECK(disk->open(disk, name, DISK_CREATE, &file) == STATUS_OK);
    CHECK(disk->write_at(disk, file, 0, blocks, sizeof blocks) == STATUS_OK);
    disk->close(disk, file);
}

static void read_log(struct slice input)
{
    struct salvage salvage;
    struct disk *disk = sim_disk_new(1);
    struct storage *storage = open_log(disk); /* the vote, and a segment to write over */
    append(storage, 1, 1);
    storage_close(storage);
    for (uint64_t number = 1; number == 1 || (number <= SEGMENTS && input.size > 0); number++)
        put_segment(disk, number, &input);
    CHECK(salvage_open(disk, 0, 0, &salvage) == STATUS_OK);
    salvage_close(&salvage);
    storage = open_log(disk);
    if (storage != NULL) {
        const raft_index last = storage_last_index(storage);
        const raft_index base = storage_base(storage).index;
        struct buffer records = {0};
        raft_index got = 0;
        CHECK(last <= RAFT_NUMBER_MAX);
        pack(storage);
        if (last > base)
            CHECK(storage_read(storage, base + 1, last, SEGMENT_BYTES, &records, &got) == STATUS_OK);
        raft_term term = 0;
        node_id voted_for = 0;
        storage_vote(storage, &term, &voted_for);
        const raft_term next = storage_last_term(storage) > term ? storage_last_term(storage) : term;
        const uint32_t added = last + 2 <= RAFT_NUMBER_MAX ? 2 : 0; /* no index follows the largest one */
        if (added > 0)
            append(storage, added, next);
        storage_close(storage);
        storage = open_log(disk);
        CHECK(storage != NULL);
        CHECK_EQ(storage_last_index(storage), last + added);
        storage_close(storage);
        buffer_close(&records);
    }
    disk->free(disk);
}

const struct fuzz_target fuzz_records = {"records", honest, read_log};
