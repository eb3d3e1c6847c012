/* storage/vote_file.c - see storage/vote_file.h. */
#include "storage/vote_file.h"

#include <string.h>

#include "base/check.h"
#include "base/checksum.h"
#include "base/memory.h"
#include "base/trace.h"
#include "storage/disk/ballast.h"
#include "storage/storage_private.h"

enum { VOTE_MAGIC = 0x31565454, VOTE_BYTES = 40, SLOTS = VOTE_FILE_BYTES / DISK_BLOCK_BYTES };

static const char file_name[] = VOTE_FILE;

static void fill(uint8_t *block, uint64_t counter, raft_term term, node_id voted_for)
{
    memset(block, 0, DISK_BLOCK_BYTES);
    uint32_t magic = VOTE_MAGIC;
    memcpy(block + 4, &magic, 4);
    memcpy(block + 8, &counter, 8);
    memcpy(block + 16, &term, 8);
    memcpy(block + 24, &voted_for, 8);
    uint32_t crc = crc32c(0, block + 4, VOTE_BYTES - 4);
    memcpy(block, &crc, 4);
}

struct slot {
    uint64_t counter; /* 0: the slot is damaged */
    raft_term term;
    node_id voted_for;
};

static struct slot decode(const uint8_t *block)
{
    uint32_t crc = 0;
    uint32_t magic = 0;
    struct slot slot = {0};
    memcpy(&crc, block, 4);
    memcpy(&magic, block + 4, 4);
    memcpy(&slot.counter, block + 8, 8);
    memcpy(&slot.term, block + 16, 8);
    memcpy(&slot.voted_for, block + 24, 8);
    bool whole = crc == crc32c(0, block + 4, VOTE_BYTES - 4);
    bool sane = slot.counter > 0 && slot.counter <= RAFT_NUMBER_MAX && slot.term <= RAFT_NUMBER_MAX;
    return magic == VOTE_MAGIC && whole && sane ? slot : (struct slot){0};
}

/* An unreadable slot counts as damaged. */
static enum status read_slots(struct disk *disk, struct vote_file *vote, struct slot slots[SLOTS])
{
    for (uint64_t i = 0; i < SLOTS; i++) {
        size_t got = 0;
        enum status status =
            disk->read_at(disk, vote->file, i * DISK_BLOCK_BYTES, vote->block, DISK_BLOCK_BYTES, &got);
        if (status != STATUS_OK && status != STATUS_CORRUPT)
            return status;
        slots[i] = status == STATUS_OK && got >= VOTE_BYTES ? decode(vote->block) : (struct slot){0};
    }
    return STATUS_OK;
}

/* Writes the current vote to each slot that lacks it. An up-to-date slot is left alone, as it may be the only one. */
static enum status write_slots(struct disk *disk, struct vote_file *vote, const struct slot slots[SLOTS])
{
    enum status status = STATUS_OK;
    fill(vote->block, vote->counter, vote->term, vote->voted_for);
    for (uint64_t slot = 0; slot < SLOTS && status == STATUS_OK; slot++)
        if (slots[slot].counter != vote->counter)
            status = ballast_write(disk, vote->file, slot * DISK_BLOCK_BYTES, vote->block, DISK_BLOCK_BYTES);
    return status;
}

static enum status repair_slots(struct disk *disk, struct vote_file *vote, const struct slot slots[SLOTS])
{
    const enum status status = write_slots(disk, vote, slots);
    if (slots[0].counter == 0 || slots[1].counter == 0)
        LOG(LOG_WARN, "log", "a slot of file vote was damaged, and %s%s; check the disk",
            status == STATUS_OK ? "the node has repaired it" : "cannot be repaired: ",
            status == STATUS_OK ? "" : disk->error(disk));
    return status;
}

static enum status both_damaged(struct buffer *why)
{
    buffer_append_text(why, "file vote, offset 0: both slots are damaged, so this node cannot know how it has "
                            "voted: set the directory aside and replace the node (tidelock members replace)");
    return STATUS_CORRUPT;
}

static enum status missing(struct buffer *why)
{
    buffer_append_text(why, "file vote is missing but a log exists, so this node cannot know how it has voted: set "
                            "the directory aside and replace the node (tidelock members replace)");
    return STATUS_CORRUPT;
}

enum status vote_file_open(struct disk *disk, bool create, struct vote_file *vote, struct buffer *why)
{
    memset(vote, 0, sizeof *vote);
    enum status status = disk->open(disk, file_name, DISK_DIRECT, &vote->file);
    bool made = status == STATUS_NOT_FOUND && create;
    if (made)
        status = disk->open(disk, file_name, DISK_CREATE | DISK_DIRECT, &vote->file);
    if (status == STATUS_NOT_FOUND)
        return missing(why);
    if (status != STATUS_OK)
        return status;
    vote->block = mem_alloc_aligned(DISK_BLOCK_BYTES, DISK_BLOCK_BYTES);
    uint64_t size = 0;
    struct slot slots[SLOTS] = {0};
    /* The node relies on what it read, so make it durable. */
    status = made ? STATUS_OK : disk->sync(disk, vote->file);
    if (status == STATUS_OK)
        status = disk->size(disk, vote->file, &size);
    if (status == STATUS_OK)
        status = read_slots(disk, vote, slots);
    const struct slot newest = slots[slots[1].counter > slots[0].counter];
    vote->counter = newest.counter > 0 ? newest.counter : 1;
    vote->term = newest.term;
    vote->voted_for = newest.voted_for;
    if (status == STATUS_OK && create && size < VOTE_FILE_BYTES) { /* new, or a crash interrupted its creation */
        status = write_slots(disk, vote, slots);
        if (status == STATUS_OK)
            status = disk->sync_directory(disk);
    } else if (status == STATUS_OK) {
        status = newest.counter > 0 ? repair_slots(disk, vote, slots) : both_damaged(why);
    }
    if (status != STATUS_OK)
        vote_file_close(disk, vote);
    return status;
}

enum status vote_file_write(struct disk *disk, struct vote_file *vote, raft_term term, node_id voted_for)
{
    CHECK(term >= vote->term);
    vote->counter++;
    vote->term = term;
    vote->voted_for = voted_for;
    return write_slots(disk, vote, (struct slot[SLOTS]){0});
}

void storage_repair_vote(struct storage *storage)
{
    struct slot slots[SLOTS];
    if (!storage->failed && read_slots(storage->disk, &storage->vote, slots) == STATUS_OK)
        (void)repair_slots(storage->disk, &storage->vote, slots);
}

void vote_file_close(struct disk *disk, struct vote_file *vote)
{
    disk->close(disk, vote->file);
    mem_free(vote->block);
    memset(vote, 0, sizeof *vote);
}

enum status storage_check_vote(struct disk *disk, struct storage_vote_report *report, struct buffer *why)
{
    struct vote_file vote = {0};
    enum status status = disk->open(disk, file_name, DISK_DIRECT, &vote.file);
    if (status == STATUS_NOT_FOUND)
        return missing(why);
    if (status != STATUS_OK)
        return status;
    vote.block = mem_alloc_aligned(DISK_BLOCK_BYTES, DISK_BLOCK_BYTES);
    struct slot slots[SLOTS] = {0};
    status = read_slots(disk, &vote, slots);
    const struct slot newest = slots[slots[1].counter > slots[0].counter];
    if (status == STATUS_OK && newest.counter == 0) {
        status = both_damaged(why);
    } else if (status == STATUS_OK && (slots[0].counter == 0 || slots[1].counter == 0)) {
        buffer_append_text(why, slots[0].counter == 0 ? "file vote, offset 0: the first slot is damaged"
                                                      : "file vote, offset 4096: the second slot is damaged");
        status = STATUS_CORRUPT;
    }
    *report = (struct storage_vote_report){.term = newest.term, .voted_for = newest.voted_for};
    vote_file_close(disk, &vote);
    return status;
}
