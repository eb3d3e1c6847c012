/* snapshot.c - snapshots (storage/snapshot/snapshot_file.h): a head and chunks, with hashes that agree, and the same bytes as they
 * come. A file that can be built gives a machine that answers; any other says why. */
#include <string.h>

#include "base/memory.h"
#include "fuzz.h"
#include "machine/snapshot/snapshot.h"
#include "tools/sim/disk/sim_disk.h"
#include "wire/entry.h"
#include "wire/pack.h"

static const char file_name[] = "snapshot-0000000000000002";

static void honest(void)
{
    const struct machine_options options = {.lua_bytes_max = 32 * 1024 * 1024};
    struct machine *machine = machine_new(&options);
    struct machine_results results = {0};
    struct buffer one = {0}, records = {0}, why = {0}, input = {0};
    pack_array(&one, 1);
    pack_array(&one, 3);
    pack_u64(&one, 1);
    pack_u64(&one, 7);
    pack_text(&one, slice_text("h:7300"));
    struct entry entry = {.index = 1, .term = 1, .kind = ENTRY_CONFIGURATION, .payload = buffer_slice(&one)};
    entry_encode(&records, &entry, 0);
    CHECK_EQ(machine_apply(machine, buffer_slice(&records), false, &results), 1);
    struct disk *disk = sim_disk_new(1);
    struct snapshot_progress progress = {0};
    struct snapshot_seal seal;
    const struct snapshot_options how = {0};
    struct machine_frozen *frozen = machine_freeze(machine);
    CHECK(snapshot_take(frozen, &how, disk, file_name, &progress, &seal, &why) == STATUS_OK);
    machine_thaw(machine, frozen);
    struct snapshot_reader *reader = NULL;
    CHECK(snapshot_reader_open(disk, file_name, &reader, &why) == STATUS_OK);
    const struct slice head = snapshot_reader_head(reader);
    const uint16_t head_size = (uint16_t)head.size;
    buffer_append_byte(&input, 0);
    buffer_append(&input, &head_size, 2);
    buffer_append(&input, head.data, head.size);
    uint32_t section = 0;
    struct slice bytes;
    for (bool end = false; !end;) {
        CHECK(snapshot_reader_next(reader, &section, &bytes, &end) == STATUS_OK);
        const uint16_t size = (uint16_t)bytes.size;
        if (end)
            break;
        buffer_append_byte(&input, (uint8_t)section);
        buffer_append(&input, &size, 2);
        buffer_append(&input, bytes.data, bytes.size);
    }
    snapshot_reader_close(reader);
    fuzz_honest(buffer_slice(&input));
    buffer_clear(&input);
    buffer_append_byte(&input, 1);
    CHECK(snapshot_read_piece(disk, file_name, 0, 1 << 20, &input) == STATUS_OK);
    fuzz_honest(buffer_slice(&input));
    buffer_close(&one);
    buffer_close(&records);
    buffer_close(&why);
    buffer_close(&input);
    buffer_close(&results.events);
    mem_free(results.list);
    buffer_close(&results.bytes);
    machine_free(machine);
    disk->free(disk);
}

/* A file of a head and chunks; sections rise, as the writer wants them. */
static void write_chunks(struct disk *disk, struct slice input)
{
    struct snapshot_writer *writer = NULL;
    struct snapshot_seal seal;
    const struct slice head = fuzz_take_slice(&input, (size_t)fuzz_take(&input, 2));
    CHECK(snapshot_writer_open(disk, file_name, head, 0, false, &writer) == STATUS_OK);
    for (uint32_t section = 0; input.size > 0;) {
        const uint32_t wanted = (uint32_t)fuzz_take(&input, 1);
        const struct slice bytes = fuzz_take_slice(&input, (size_t)fuzz_take(&input, 2));
        section = wanted > section ? wanted : section;
        if (bytes.size > 0)
            CHECK(snapshot_writer_append(writer, section, bytes) == STATUS_OK);
    }
    CHECK(snapshot_writer_seal(writer, &seal) == STATUS_OK);
    snapshot_writer_close(writer);
}

static void read_snapshot(struct slice input)
{
    struct disk *disk = sim_disk_new(1);
    const struct machine_options options = {.lua_bytes_max = 32 * 1024 * 1024};
    struct snapshot_progress progress = {0};
    struct snapshot_head head;
    struct machine *machine = NULL;
    struct buffer why = {0}, configuration = {0}, told = {0};
    if (fuzz_take(&input, 1) % 2 == 0) {
        write_chunks(disk, input);
    } else {
        struct disk_file *file = NULL;
        CHECK(disk->open(disk, file_name, DISK_CREATE, &file) == STATUS_OK);
        CHECK(input.size == 0 || disk->write_at(disk, file, 0, input.data, input.size) == STATUS_OK);
        disk->close(disk, file);
    }
    enum status status =
        snapshot_build(disk, file_name, &options, &progress, &machine, &head, &configuration, &why);
    if (status == STATUS_OK) {
        struct machine_status is;
        machine_get_status(machine, &is);
        CHECK(is.applied <= RAFT_NUMBER_MAX);
        machine_free(machine);
    } else {
        CHECK(why.size > 0);
    }
    buffer_clear(&why);
    CHECK(snapshot_inspect(disk, file_name, &told, &why) == STATUS_OK || why.size > 0);
    buffer_close(&why);
    buffer_close(&configuration);
    buffer_close(&told);
    disk->free(disk);
}

const struct fuzz_target fuzz_snapshot = {"snapshot", honest, read_snapshot};
