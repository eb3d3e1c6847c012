/* storage/removed.c - see storage/removed.h. */
#include "storage/removed.h"

#include <stdio.h>

#include "base/memory.h"
#include "base/trace.h"
#include "storage/packing.h"
#include "storage/storage_private.h"

enum { COPY_BYTES = 1024 * 1024 };

/* Copies the last segment, and zeros for the part that is not written yet. */
static enum status copy_segment(struct tail *tail, struct disk_file *copy)
{
    struct disk *disk = tail->disk;
    uint8_t *blocks = mem_alloc_aligned(DISK_BLOCK_BYTES, COPY_BYTES);
    enum status status = STATUS_OK;
    for (uint64_t at = 0; status == STATUS_OK && at < tail->offset; at += COPY_BYTES) {
        const size_t size = tail->offset - at < COPY_BYTES ? (size_t)(tail->offset - at) : COPY_BYTES;
        size_t got = 0;
        status = disk->read_at(disk, tail->file, at, blocks, size, &got);
        if (status == STATUS_OK)
            status = got == size ? disk->write_at(disk, copy, at, blocks, size) : STATUS_CORRUPT;
    }
    mem_free(blocks);
    return status == STATUS_OK ? tail_zero(disk, copy, tail->offset, tail->segment.bytes - tail->offset) : status;
}

/* On failure, storage->why has the reason. */
static enum status copy_back(struct storage *storage, const char *name)
{
    struct disk *disk = storage->disk;
    struct disk_file *copy = NULL;
    (void)storage_end_packing(storage);
    (void)disk->remove(disk, PACKING_FILE);
    enum status status = disk->open(disk, PACKING_FILE, DISK_CREATE | DISK_EXCLUSIVE | DISK_DIRECT, &copy);
    if (status == STATUS_OK)
        status = copy_segment(&storage->tail, copy);
    if (status == STATUS_OK)
        status = disk->rename(disk, PACKING_FILE, name);
    if (status == STATUS_OK) { /* from here on a start may find the copy, so it takes the writes */
        disk->close(disk, storage->tail.file);
        storage->tail.file = copy;
        storage->tail.copied = storage->tail.offset;
        copy = NULL;
        status = disk->sync_directory(disk);
    }
    if (status != STATUS_OK)
        snprintf(storage->why, sizeof storage->why, "%s",
                 status == STATUS_CORRUPT ? "the file was cut short" : disk->error(disk));
    if (copy != NULL) {
        disk->close(disk, copy);
        (void)disk->remove(disk, PACKING_FILE);
    }
    return status;
}

/* True if the file of this name lacks the first frame that the copy has taken. Then somebody had only moved the segment
 * away, and has moved it back over the copy. */
static bool is_replaced(const struct tail *tail, const char *name)
{
    struct disk *disk = tail->disk;
    struct disk_file *file = NULL;
    struct frame frame;
    size_t got = 0;
    const bool is_written = tail->copied != 0 && tail->offset > tail->copied;
    if (!is_written || disk->open(disk, name, DISK_DIRECT, &file) != STATUS_OK)
        return false;
    uint8_t *block = mem_alloc_aligned(DISK_BLOCK_BYTES, DISK_BLOCK_BYTES);
    const enum status status = disk->read_at(disk, file, tail->copied, block, DISK_BLOCK_BYTES, &got);
    const bool is_there =
        got == DISK_BLOCK_BYTES && frame_decode(block, &frame) && frame.salt == tail->segment.salt;
    mem_free(block);
    disk->close(disk, file);
    return status == STATUS_OK && !is_there;
}

/* A lone segment in an emptied directory would only keep a new node from starting there. */
static bool directory_is_removed(struct disk *disk)
{
    uint64_t free = 0;
    uint64_t volume = 0;
    return disk->space(disk, &free, &volume) == STATUS_NOT_FOUND;
}

void storage_put_back(struct storage *storage)
{
    struct tail *tail = &storage->tail;
    char name[DISK_NAME_MAX];
    const bool failed_before = tail->unnamed;
    if (storage->failed)
        return;
    segment_name(name, tail->segment.number);
    tail_find_removed(tail);
    if ((!tail->unnamed && !is_replaced(tail, name)) || directory_is_removed(storage->disk))
        return;
    tail->unnamed = copy_back(storage, name) != STATUS_OK;
    if (!tail->unnamed)
        LOG(LOG_WARN, "log", "file %s was removed while this node wrote to it; the node has put it back", name);
    else if (!failed_before)
        LOG(LOG_ERROR, "log",
            "file %s was removed while this node wrote to it, and cannot be put back: %s; the node takes no "
            "entries "
            "until it can: make room, and do not stop the node, which holds the file",
            name, storage->why);
}

raft_index storage_removed_up_to(struct storage *storage)
{
    const struct log_index *index = &storage->index;
    struct segment_numbers there = {0};
    raft_index up_to = 0;
    const bool listed = segment_list(storage->disk, "log-", &there) == STATUS_OK;
    for (size_t i = 0, at = 0; listed && i + 1 < index->segments_count; i++) {
        while (at < there.count && there.list[at] < index->oldest + i)
            at++;
        if (at == there.count || there.list[at] != index->oldest + i)
            up_to = index->segments[i + 1].base.index > 0 ? index->segments[i + 1].base.index : 1;
    }
    mem_free(there.list);
    return up_to;
}
