/* node_files.c - the small files of a directory: its identity and its vote, with checksums that agree. */
#include <string.h>

#include "base/checksum.h"
#include "fuzz.h"
#include "tools/sim/disk/sim_disk.h"
#include "storage/identity.h"
#include "storage/storage.h"
#include "storage/vote_file.h"

enum { VOTE_BYTES = 40 };

static void honest(void)
{
    struct disk *disk = sim_disk_new(1);
    struct identity identity = {.id = 1, .incarnation = 77, .cluster_id = 5, .formation = 2, .members_count = 2};
    struct buffer content = {0}, input = {0}, why = {0};
    struct vote_file vote;
    identity.members[0] = (struct identity_member){.id = 1, .incarnation = 77, .address = "h:7300"};
    identity.members[1] = (struct identity_member){.id = 2, .incarnation = 78, .address = "h:7301"};
    CHECK(identity_save(disk, &identity) == STATUS_OK);
    CHECK(storage_get_file(disk, "identity", &content) == STATUS_OK);
    buffer_append_byte(&input, 0);
    buffer_append(&input, content.data, content.size);
    fuzz_honest(buffer_slice(&input));
    CHECK(vote_file_open(disk, true, &vote, &why) == STATUS_OK);
    CHECK(vote_file_write(disk, &vote, 9, 2) == STATUS_OK);
    buffer_clear(&input);
    buffer_append_byte(&input, 1);
    buffer_append(&input, vote.block, VOTE_BYTES);
    buffer_append(&input, vote.block, VOTE_BYTES);
    fuzz_honest(buffer_slice(&input));
    vote_file_close(disk, &vote);
    buffer_close(&content);
    buffer_close(&input);
    disk->free(disk);
}

static void read_identity(struct disk *disk, struct slice content)
{
    struct identity identity, again;
    struct buffer why = {0};
    CHECK(storage_put_file(disk, "identity", content) == STATUS_OK);
    if (identity_load(disk, &identity, &why) == STATUS_OK) {
        CHECK(identity.id > 0);
        CHECK(identity.members_count <= RAFT_MEMBERS_MAX);
        CHECK(identity_save(disk, &identity) == STATUS_OK);
        CHECK(identity_load(disk, &again, &why) == STATUS_OK);
        CHECK(memcmp(&identity, &again, sizeof identity) == 0);
    } else {
        CHECK(why.size > 0);
    }
    buffer_close(&why);
}

static void read_vote(struct disk *disk, struct slice slots)
{
    uint8_t blocks[2 * DISK_BLOCK_BYTES] = {0};
    struct vote_file vote;
    struct buffer why = {0};
    struct disk_file *file = NULL;
    for (size_t slot = 0; slot < 2; slot++) {
        uint8_t *block = blocks + slot * DISK_BLOCK_BYTES;
        const struct slice said = fuzz_take_slice(&slots, VOTE_BYTES);
        if (said.size > 0)
            memcpy(block, said.data, said.size);
        const uint32_t crc = crc32c(0, block + 4, VOTE_BYTES - 4);
        memcpy(block, &crc, 4);
    }
    CHECK(disk->open(disk, "vote", DISK_CREATE, &file) == STATUS_OK);
    CHECK(disk->write_at(disk, file, 0, blocks, sizeof blocks) == STATUS_OK);
    disk->close(disk, file);
    if (vote_file_open(disk, false, &vote, &why) == STATUS_OK) {
        CHECK(vote.term <= RAFT_NUMBER_MAX);
        CHECK(vote_file_write(disk, &vote, vote.term + 1, 1) == STATUS_OK);
        vote_file_close(disk, &vote);
    } else {
        CHECK(why.size > 0);
    }
    buffer_close(&why);
}

static void read_file(struct slice input)
{
    struct disk *disk = sim_disk_new(1);
    if (fuzz_take(&input, 1) % 2 == 0)
        read_identity(disk, input);
    else
        read_vote(disk, input);
    disk->free(disk);
}

const struct fuzz_target fuzz_node_files = {"node_files", honest, read_file};
