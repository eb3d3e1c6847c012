/* storage/repair/removed.c - see storage/repair/removed.h. */
#include "storage/repair/removed.h"

#include <stdio.h>
#include <string.h>

#include "base/memory.h"
#include "base/trace.h"
#include "storage/log/packing.h"
#include "storage/snapshot/snapshot_file.h"
#include "storage/storage_private.h"

enum { COPY_BYTES = 1024 * 1024, REASON_BYTES = 320 };

/* A direct file that the storage keeps open. */
struct held_file {
    char name[DISK_NAME_MAX];
    struct disk_file **file;
    enum status *unnamed;
    uint64_t written; /* the bytes that count; a copy has zeros after them */
    uint64_t bytes;
    bool is_lost;              /* the last try has left it without its name */
    char reason[REASON_BYTES]; /* why it could not be put back */
};

static struct held_file last_segment(struct tail *tail)
{
    struct held_file held = {
        .file = &tail->file, .unnamed = &tail->unnamed, .written = tail->offset, .bytes = tail->segment.bytes};
    segment_name(held.name, tail->segment.number);
    return held;
}

static struct held_file vote_file(struct vote_file *vote)
{
    return (struct held_file){.name = VOTE_FILE,
                              .file = &vote->file,
                              .unnamed = &vote->unnamed,
                              .written = VOTE_FILE_BYTES,
                              .bytes = VOTE_FILE_BYTES};
}

/* --- putting an open file back ------------------------------------------------------------------------------------ */

static enum status note_reason(struct disk *disk, struct held_file *held, enum status status)
{
    static const char copy[] = PACKING_FILE ": ";
    if (status == STATUS_OK)
        return status;
    const char *error = status == STATUS_CORRUPT ? "the file was truncated" : disk->error(disk);
    const bool of_copy = strncmp(error, copy, strlen(copy)) == 0;
    if (of_copy && status == STATUS_NO_SPACE) /* the name of the copy does not help to make room */
        snprintf(held->reason, sizeof held->reason, "%s", error + strlen(copy));
    else
        snprintf(held->reason, sizeof held->reason, "%s%s", of_copy ? "its copy " : "", error);
    return status;
}

static enum status copy_bytes(struct disk *disk, const struct held_file *held, struct disk_file *copy)
{
    uint8_t *blocks = mem_alloc_aligned(DISK_BLOCK_BYTES, COPY_BYTES);
    enum status status = STATUS_OK;
    for (uint64_t at = 0; status == STATUS_OK && at < held->written; at += COPY_BYTES) {
        const size_t size = held->written - at < COPY_BYTES ? (size_t)(held->written - at) : COPY_BYTES;
        size_t got = 0;
        status = disk->read_at(disk, *held->file, at, blocks, size, &got);
        if (status == STATUS_CORRUPT) /* zeros in the copy could hide the last write, so the copy fails */
            status = STATUS_IO;
        if (status == STATUS_OK)
            status = got == size ? disk->write_at(disk, copy, at, blocks, size) : STATUS_CORRUPT;
    }
    mem_free(blocks);
    return status == STATUS_OK ? tail_zero(disk, copy, held->written, held->bytes - held->written) : status;
}

/* On success the copy has the name, and is the open file: a start may find it, though the directory is not synced yet. */
static enum status copy_back(struct storage *storage, struct held_file *held)
{
    struct disk *disk = storage->disk;
    struct disk_file *copy = NULL;
    (void)storage_end_packing(storage);
    (void)disk->remove(disk, PACKING_FILE);
    enum status status = disk->open(disk, PACKING_FILE, DISK_CREATE | DISK_EXCLUSIVE | DISK_DIRECT, &copy);
    if (status != STATUS_OK)
        return note_reason(disk, held, status);
    status = copy_bytes(disk, held, copy);
    if (status == STATUS_OK)
        status = disk->rename(disk, PACKING_FILE, held->name);
    if (note_reason(disk, held, status) != STATUS_OK) {
        disk->close(disk, copy);
        (void)disk->remove(disk, PACKING_FILE);
        return status;
    }
    disk->close(disk, *held->file);
    *held->file = copy;
    return STATUS_OK;
}

/* `found`: what disk_has_name has said of the file. */
static enum status give_name(struct storage *storage, struct held_file *held, enum status found)
{
    struct disk *disk = storage->disk;
    char aside[DISK_NAME_MAX];
    snprintf(aside, sizeof aside, "%.32s.replaced", held->name);
    enum status status = found == STATUS_OK ? STATUS_OK : copy_back(storage, held);
    held->is_lost = status != STATUS_OK;
    if (status != STATUS_OK && found == STATUS_EXISTS && disk->rename(disk, held->name, aside) == STATUS_OK)
        (void)disk->sync_directory(disk);
    if (status == STATUS_OK)
        status = note_reason(disk, held, disk->sync_directory(disk));
    if (status == STATUS_OK)
        (void)disk->remove(disk, aside);
    return status;
}

/* A lone file in an emptied directory would only keep a new node from starting there. */
static bool directory_is_removed(struct disk *disk)
{
    uint64_t free = 0;
    uint64_t volume = 0;
    return disk->space(disk, &free, &volume) == STATUS_NOT_FOUND;
}

/* Returns OK unless the file is known to lack its name, and could not get it back. A removed directory is the caller's
 * to notice (replica/log/compact.h). */
static enum status put_back(struct storage *storage, struct held_file *held)
{
    const enum status found = disk_has_name(storage->disk, *held->file, held->name);
    const bool is_gone = found == STATUS_NOT_FOUND || found == STATUS_EXISTS;
    if ((!is_gone && *held->unnamed == STATUS_OK) || directory_is_removed(storage->disk))
        return STATUS_OK;
    const enum status status = give_name(storage, held, found);
    *held->unnamed = status;
    if (status == STATUS_OK)
        LOG(LOG_WARN, "log", "file %s was %s while this node wrote to it; the node has put it back", held->name,
            found == STATUS_EXISTS ? "replaced" : "removed");
    return status;
}

static void tell_failure(const struct held_file *held, char *text, size_t size)
{
    snprintf(text, size,
             "file %.32s was removed or replaced while this node wrote to it, and cannot be put back: %.320s",
             held->name, held->reason);
}

static void put_back_or_warn(struct storage *storage, struct held_file held)
{
    char text[sizeof storage->why];
    const enum status before = *held.unnamed;
    const enum status status = put_back(storage, &held);
    if (status == STATUS_OK)
        return;
    snprintf(storage->why_unnamed, sizeof storage->why_unnamed, "file %.32s: %.320s", held.name, held.reason);
    if (status == before)
        return;
    tell_failure(&held, text, sizeof text);
    LOG(LOG_ERROR, "log",
        "%s; the node takes no entries until it can: %s, and do not stop the node, which holds the file", text,
        status == STATUS_NO_SPACE ? "make room" : "remove the cause of that error");
}

const char *storage_why_unnamed(const struct storage *storage)
{
    return storage->why_unnamed;
}

void storage_put_back(struct storage *storage)
{
    struct disk *disk = storage->disk;
    struct held_segment *last = &storage->index.segments[storage->index.segments_count - 1];
    tail_forget_removed(&storage->tail);
    put_back_or_warn(storage, vote_file(&storage->vote));
    put_back_or_warn(storage, last_segment(&storage->tail));
    if (disk->id_of_file(disk, storage->tail.file, &last->file_id) != STATUS_OK)
        last->file_id = 0;
}

enum status storage_put_vote_back(struct storage *storage)
{
    struct held_file held = vote_file(&storage->vote);
    const enum status status = put_back(storage, &held);
    if (status == STATUS_OK)
        return status;
    tell_failure(&held, storage->why, sizeof storage->why);
    storage->vote_is_lost = held.is_lost;
    return status == STATUS_NO_SPACE ? status : STATUS_IO; /* the others would mean damage of the log */
}

bool storage_vote_is_lost(const struct storage *storage)
{
    return storage->vote_is_lost;
}

/* --- sealed segments ---------------------------------------------------------------------------------------------- */

static bool read_block(struct disk *disk, struct disk_file *file, uint64_t offset, uint8_t *block)
{
    size_t got = 0;
    return disk->read_at(disk, file, offset, block, DISK_BLOCK_BYTES, &got) == STATUS_OK && got == DISK_BLOCK_BYTES;
}

/* Returns the offset of the last frame of a sealed segment that the index knows, or else of its first frame. */
static uint64_t last_known_frame(const struct log_index *index, size_t at)
{
    const size_t place = index_find(index, index->segments[at + 1].base.index);
    const bool is_inside = place < index->places_count && index->places[place].segment == index->oldest + at;
    return is_inside ? index->places[place].offset : DISK_BLOCK_BYTES;
}

/* True if the file has the header of this sealed segment, and its last frames. An older copy lacks the next frame. */
static bool holds_segment(const struct storage *storage, size_t at, struct disk_file *file, uint8_t *block)
{
    struct disk *disk = storage->disk;
    const struct held_segment *held = &storage->index.segments[at];
    struct segment header;
    struct frame frame;
    uint64_t bytes = 0;
    if (disk->size(disk, file, &bytes) != STATUS_OK || bytes < held->bytes || !read_block(disk, file, 0, block) ||
        !segment_decode(block, &header) || header.salt != held->salt || header.packed != held->packed)
        return false;
    for (uint64_t offset = last_known_frame(&storage->index, at);; offset += frame_space(frame.bytes)) {
        if (!read_block(disk, file, offset, block) || !frame_decode(block, &frame) || frame.salt != held->salt ||
            frame.bytes < FRAME_HEADER_BYTES)
            return false;
        if (frame.type == FRAME_NEXT)
            return true;
    }
}

/* True if the file under the name of a sealed segment is that segment, or a whole copy, which is durable then. */
static bool name_has_segment(const struct storage *storage, size_t at)
{
    struct disk *disk = storage->disk;
    struct disk_file *file = NULL;
    char name[DISK_NAME_MAX];
    segment_name(name, storage->index.oldest + at);
    if (disk->open(disk, name, DISK_DIRECT, &file) != STATUS_OK)
        return false;
    uint8_t *block = mem_alloc_aligned(DISK_BLOCK_BYTES, DISK_BLOCK_BYTES);
    const bool has = holds_segment(storage, at, file, block) && disk->sync(disk, file) == STATUS_OK;
    mem_free(block);
    disk->close(disk, file);
    return has;
}

static bool segment_is_gone(struct storage *storage, size_t at)
{
    uint64_t *known = &storage->index.segments[at].file_id;
    uint64_t id = 0;
    const enum status status = segment_file_id(storage->disk, storage->index.oldest + at, &id);
    if (status != STATUS_OK || *known == 0 || id == *known)
        return status == STATUS_NOT_FOUND;
    if (!name_has_segment(storage, at))
        return true;
    *known = id;
    return false;
}

raft_index storage_removed_up_to(struct storage *storage)
{
    const struct log_index *index = &storage->index;
    for (size_t next = index->segments_count - 1; next > 0; next--)
        if (segment_is_gone(storage, next - 1))
            return index->segments[next].base.index > 0 ? index->segments[next].base.index : 1;
    return 0;
}

/* --- the end ------------------------------------------------------------------------------------------------------ */

static bool snapshot_has(struct disk *disk, raft_index index)
{
    raft_index newest = 0;
    size_t count = 0;
    return snapshot_list(disk, &newest, 1, &count) == STATUS_OK && count > 0 && newest >= index;
}

enum storage_loss storage_put_back_at_end(struct storage *storage, struct buffer *why)
{
    struct held_file vote = vote_file(&storage->vote);
    struct held_file last = last_segment(&storage->tail);
    char text[sizeof storage->why] = "";
    if (directory_is_removed(storage->disk)) {
        buffer_append_text(why, storage->disk->error(storage->disk));
        return STORAGE_LOSS_DIRECTORY;
    }
    const raft_index removed = storage_removed_up_to(storage);
    if (removed != 0 && !snapshot_has(storage->disk, removed))
        snprintf(text, sizeof text,
                 "files of the log with entries up to %llu were removed or replaced, and no snapshot has them",
                 (unsigned long long)removed);
    if (put_back(storage, &vote) != STATUS_OK && text[0] == 0)
        tell_failure(&vote, text, sizeof text);
    if (put_back(storage, &last) != STATUS_OK)
        tell_failure(&last, text, sizeof text);
    if (vote.is_lost)
        tell_failure(&vote, text, sizeof text);
    buffer_append_text(why, text);
    return vote.is_lost ? STORAGE_LOSS_VOTE : text[0] != 0 ? STORAGE_LOSS_MENDABLE : STORAGE_LOSS_NONE;
}
