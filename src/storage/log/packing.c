/* storage/log/packing.c - see storage/log/packing.h. */
#include "storage/log/packing.h"

#include <stdio.h>
#include <string.h>

#include "base/memory.h"
#include "base/trace.h"
#include "storage/storage_private.h"

enum {
    FILLED_PARTS = 4,         /* a segment is packed if its entries fill at most one of so many parts */
    SEGMENT_BLOCKS_LEAST = 8, /* a packed one takes three or more */
    STEP_PARTS = 4,           /* a step reads at most such a part of a segment */
    MERGED_BYTES = 64 * 1024,
    MERGED_PARTS = 16 /* likewise */
};

enum phase { PHASE_COPY, PHASE_SYNC, PHASE_CHECK, PHASE_REPLACE, PHASE_FREE, PHASE_DONE };

/* How far a file has been read and checked. */
struct pass {
    struct segment segment;
    uint64_t offset; /* of the next frame; 0: the header is next */
    uint64_t number; /* write number of the last frame */
    struct entry_run run;
    bool ended; /* by a next frame */
};

struct packing {
    enum phase phase;
    uint64_t number; /* of the segment */
    char name[DISK_NAME_MAX];
    struct pass source, copy;
    uint8_t *blocks; /* aligned; what a step has read */
    size_t capacity;
    struct disk_file *file; /* PACKING_FILE, until it is synced */
    uint64_t written;       /* the offset in it at which `out` goes */
    struct buffer out;      /* whole frames, then the open one */
    size_t open_at;         /* where that begins in `out` */
    struct frame open;      /* the frame that takes more entries and marks; type 0: none */
    uint64_t closed;        /* write number of the frame before it */
    size_t merged_bytes;    /* that a frame of entries may grow to */
    struct moved_frame *moved;
    size_t moved_count, moved_capacity;
};

static enum status tell_disk(struct storage *storage, enum status status)
{
    if (status != STATUS_OK)
        snprintf(storage->why, sizeof storage->why, "%s", storage->disk->error(storage->disk));
    return status;
}

static enum status damaged(struct storage *storage, const char *name, uint64_t offset, const char *what)
{
    snprintf(storage->why, sizeof storage->why, "file %s, offset %llu: %s is damaged", name,
             (unsigned long long)offset, what);
    return STATUS_CORRUPT;
}

/* Returns a part of a segment in whole blocks: at least one, and at most `most` bytes. */
static size_t part_of(uint64_t bytes, uint64_t parts, size_t most)
{
    return bytes / parts < most ? (size_t)frame_space(bytes / parts) : most;
}

/* --- merging frames ----------------------------------------------------------------------------------------------- */

static void add_zeros(struct buffer *out, size_t size)
{
    if (size > 0)
        memset(buffer_reserve(out, size), 0, size);
    out->size += size;
}

static void close_frame(struct packing *packing)
{
    struct frame *frame = &packing->open;
    if (frame->type == 0)
        return;
    frame->synced = packing->closed;
    frame_encode(packing->out.data + packing->open_at, frame);
    add_zeros(&packing->out, (size_t)frame_space(frame->bytes) - frame->bytes);
    if (frame->type == FRAME_ENTRIES)
        packing->moved[packing->moved_count - 1].bytes = frame->bytes;
    packing->closed = frame->number;
    packing->open_at = packing->out.size;
    frame->type = 0;
}

/* A damaged log gives its configuration only from a frame that is intact up to there (storage/repair/salvage.h). So damage of
 * earlier entries must not hide one. */
static bool has_configuration(struct slice records)
{
    struct entry entry;
    for (size_t at = 0; entry_peek(slice_make(records.data + at, records.size - at), &entry) == STATUS_OK;
         at += entry.size)
        if (entry.kind == ENTRY_CONFIGURATION)
            return true;
    return false;
}

/* Takes the checked frame at the source's offset. */
static void merge(struct packing *packing, const struct frame *frame, struct slice records)
{
    struct frame *open = &packing->open;
    if (frame->type == FRAME_MARK) {
        open->number = frame->number;
        return;
    }
    if (frame->type == FRAME_ENTRIES && open->type == FRAME_ENTRIES &&
        open->bytes + records.size <= packing->merged_bytes && !has_configuration(records)) {
        open->number = frame->number;
        open->bytes += (uint32_t)records.size;
        open->count += frame->count;
        open->last = frame->last;
        open->last_term = frame->last_term;
        open->last_chain = frame->last_chain;
    } else {
        close_frame(packing);
        *open = *frame;
        add_zeros(&packing->out, FRAME_HEADER_BYTES);
        if (frame->type == FRAME_ENTRIES) {
            MEM_RESERVE(packing->moved, packing->moved_capacity, packing->moved_count + 1);
            packing->moved[packing->moved_count++] =
                (struct moved_frame){.from = packing->source.offset, .to = packing->written + packing->open_at};
        }
    }
    buffer_append(&packing->out, records.data, records.size);
    if (frame->type == FRAME_NEXT)
        close_frame(packing);
}

/* --- reading and checking ----------------------------------------------------------------------------------------- */

/* Reads from the pass's offset on. *blocks gets the whole blocks that are there, *file_bytes the size of the file. */
static enum status read_blocks(struct storage *storage, const char *name, const struct pass *pass, size_t size,
                               struct slice *blocks, uint64_t *file_bytes)
{
    struct packing *packing = storage->packing;
    struct disk *disk = storage->disk;
    struct disk_file *file = NULL;
    size_t got = 0;
    if (size > packing->capacity) {
        mem_free(packing->blocks);
        packing->capacity = size;
        packing->blocks = mem_alloc_aligned(DISK_BLOCK_BYTES, size);
    }
    enum status status = tell_disk(storage, disk->open(disk, name, DISK_DIRECT, &file));
    if (status != STATUS_OK)
        return status;
    status = tell_disk(storage, disk->size(disk, file, file_bytes));
    if (status == STATUS_OK)
        status =
            tell_disk(storage, unreadable_read_around(disk, file, pass->offset, packing->blocks, size, &got, NULL));
    disk->close(disk, file);
    *blocks = slice_make(packing->blocks, got - got % DISK_BLOCK_BYTES);
    return status;
}

static bool take_header(struct pass *pass, struct slice blocks, uint64_t number)
{
    if (blocks.size == 0 || !segment_decode(blocks.data, &pass->segment) || pass->segment.number != number)
        return false;
    pass->offset = DISK_BLOCK_BYTES;
    pass->number = pass->segment.before;
    pass->run =
        (struct entry_run){.last = pass->segment.base.index, .chain = pass->segment.base.chain, .chained = true};
    return true;
}

/* True if `block` begins with the frame that must come next. */
static bool is_next_frame(const struct pass *pass, const uint8_t *block, uint64_t file_bytes, struct frame *frame)
{
    return frame_decode(block, frame) && frame_follows(&pass->segment, frame, pass->number) &&
           frame_makes_sense(frame) && pass->offset + frame_space(frame->bytes) <= file_bytes;
}

/* Checks the frame's records, and passes it. */
static enum status take_frame(struct storage *storage, const char *name, struct pass *pass,
                              const struct frame *frame, struct slice records)
{
    char what[48];
    const raft_index last = frame->type == FRAME_ENTRIES ? frame->last : pass->run.last;
    const bool whole =
        entry_follow(&pass->run, records, last) && pass->run.last == last && pass->run.bytes == records.size;
    if (!whole) {
        snprintf(what, sizeof what, "entry %llu", (unsigned long long)pass->run.last + 1);
        return damaged(storage, name, pass->offset + FRAME_HEADER_BYTES + pass->run.bytes, what);
    }
    if (pass == &storage->packing->source)
        merge(storage->packing, frame, records);
    if (frame->type == FRAME_CUT || frame->type == FRAME_RESET) {
        pass->run.last = frame->last;
        pass->run.chain = frame->last_chain;
    }
    pass->number = frame->number;
    pass->offset += frame_space(frame->bytes);
    pass->ended = frame->type == FRAME_NEXT;
    return STATUS_OK;
}

/* Passes the frames that lie whole in the next `size` bytes. If the first one does not, *needed gets its space. `needed`
 * may be NULL if only the header is read. */
static enum status take_blocks(struct storage *storage, const char *name, struct pass *pass, size_t size,
                               size_t *needed)
{
    const uint64_t from = pass->offset;
    struct slice blocks;
    struct frame frame;
    uint64_t file_bytes = 0;
    enum status status = read_blocks(storage, name, pass, size, &blocks, &file_bytes);
    if (status != STATUS_OK)
        return status;
    if (from == 0 && !take_header(pass, blocks, storage->packing->number))
        return damaged(storage, name, 0, "the segment's header");
    if (file_bytes < pass->segment.bytes)
        return damaged(storage, name, file_bytes, "the end of the file");
    while (status == STATUS_OK && !pass->ended && pass->offset - from < size) {
        const size_t at = (size_t)(pass->offset - from);
        if (at >= blocks.size || !is_next_frame(pass, blocks.data + at, file_bytes, &frame))
            return damaged(storage, name, pass->offset, "the frame");
        if (at + frame.bytes > blocks.size) {
            *needed = at == 0 ? (size_t)frame_space(frame.bytes) : 0;
            break;
        }
        status = take_frame(storage, name, pass, &frame,
                            slice_make(blocks.data + at + FRAME_HEADER_BYTES, frame.bytes - FRAME_HEADER_BYTES));
    }
    return status;
}

static enum status read_step(struct storage *storage, const char *name, struct pass *pass)
{
    const uint64_t from = pass->offset;
    const size_t size = part_of(storage->tail.segment_bytes, STEP_PARTS, tail_step_bytes(&storage->tail));
    size_t needed = 0;
    enum status status = take_blocks(storage, name, pass, size, &needed);
    if (status == STATUS_OK && needed > 0)
        status = take_blocks(storage, name, pass, needed, &needed);
    return status == STATUS_OK && pass->offset == from ? damaged(storage, name, from, "the frame") : status;
}

/* --- the steps ---------------------------------------------------------------------------------------------------- */

/* Returns the position in the index of the oldest sealed segment that is worth packing; SIZE_MAX: there is none. */
static size_t find_padded(const struct log_index *index)
{
    for (size_t i = 0; i + 1 < index->segments_count; i++) {
        const struct held_segment *segment = &index->segments[i];
        if (!segment->packed && !segment->stays && segment->bytes >= SEGMENT_BLOCKS_LEAST * DISK_BLOCK_BYTES &&
            segment->filled <= segment->bytes / FILLED_PARTS)
            return i;
    }
    return SIZE_MAX;
}

bool storage_wants_packing(const struct storage *storage)
{
    return !storage->failed && (storage->packing != NULL || find_padded(&storage->index) != SIZE_MAX);
}

static enum status begin(struct storage *storage, uint64_t leave)
{
    struct disk *disk = storage->disk;
    struct packing *packing = storage->packing = mem_zalloc(1, sizeof *packing);
    const size_t at = find_padded(&storage->index);
    const struct tail *tail = &storage->tail;
    const uint64_t spare = tail->spare != NULL ? tail->spare_bytes : 0;
    const uint64_t to_come = tail->free_count == 0 && spare < tail->segment_bytes ? tail->segment_bytes - spare : 0;
    uint64_t free = 0;
    uint64_t volume = 0;
    packing->number = storage->index.oldest + at;
    packing->written = DISK_BLOCK_BYTES;
    packing->merged_bytes = part_of(tail->segment_bytes, MERGED_PARTS, MERGED_BYTES);
    segment_name(packing->name, packing->number);
    enum status status = tell_disk(storage, disk->space(disk, &free, &volume));
    if (status != STATUS_OK)
        return status;
    /* Frames that were merged are half full at least. */
    if (free < 2 * storage->index.segments[at].filled + 3 * DISK_BLOCK_BYTES + to_come + leave) {
        snprintf(storage->why, sizeof storage->why, "the disk has no space to pack file %s", packing->name);
        return STATUS_NO_SPACE;
    }
    /* A file of that name is not written to: a crash may give it a segment's name again. */
    (void)disk->remove(disk, PACKING_FILE);
    return tell_disk(storage, disk->open(disk, PACKING_FILE, DISK_CREATE | DISK_EXCLUSIVE, &packing->file));
}

static enum status copy(struct storage *storage, struct packing *packing)
{
    struct disk *disk = storage->disk;
    const bool first = packing->source.offset == 0;
    enum status status = first ? take_blocks(storage, packing->name, &packing->source, DISK_BLOCK_BYTES, NULL)
                               : read_step(storage, packing->name, &packing->source);
    if (first)
        packing->closed = packing->source.number;
    if (status != STATUS_OK || packing->open_at == 0)
        return status;
    status = disk->write_at(disk, packing->file, packing->written, packing->out.data, packing->open_at);
    packing->written += packing->open_at;
    buffer_consume(&packing->out, packing->open_at);
    packing->open_at = 0;
    packing->phase = packing->source.ended ? PHASE_SYNC : PHASE_COPY;
    return tell_disk(storage, status);
}

static enum status sync_copy(struct storage *storage, struct packing *packing)
{
    struct disk *disk = storage->disk;
    struct segment segment = packing->source.segment;
    segment.bytes = packing->written;
    segment.reused = false;
    segment.packed = true;
    segment_encode(packing->blocks, &segment);
    enum status status = disk->write_at(disk, packing->file, 0, packing->blocks, DISK_BLOCK_BYTES);
    if (status == STATUS_OK)
        status = disk->sync(disk, packing->file);
    (void)tell_disk(storage, status);
    disk->close(disk, packing->file);
    packing->file = NULL;
    packing->phase = PHASE_CHECK;
    return status;
}

static enum status check_copy(struct storage *storage, struct packing *packing)
{
    const struct pass *source = &packing->source;
    struct pass *pass = &packing->copy;
    const enum status status = read_step(storage, PACKING_FILE, pass);
    if (status != STATUS_OK || !pass->ended)
        return status;
    packing->phase = PHASE_REPLACE;
    const bool same = pass->segment.salt == source->segment.salt && pass->number == source->number &&
                      pass->run.last == source->run.last && pass->run.chain == source->run.chain;
    return same ? STATUS_OK : damaged(storage, PACKING_FILE, pass->offset, "the copy");
}

static enum status replace(struct storage *storage, struct packing *packing)
{
    struct disk *disk = storage->disk;
    enum status status = disk->exchange(disk, PACKING_FILE, packing->name);
    packing->phase = status == STATUS_OK ? PHASE_FREE : PHASE_DONE;
    if (status == STATUS_UNSUPPORTED)
        status = disk->rename(disk, PACKING_FILE, packing->name);
    if (status != STATUS_OK)
        return tell_disk(storage, status);
    LOG(LOG_DEBUG, "log", "file %s is packed: %llu bytes for %llu", packing->name,
        (unsigned long long)packing->written, (unsigned long long)packing->source.segment.bytes);
    index_pack(&storage->index, packing->number, packing->written, packing->moved, packing->moved_count);
    struct held_segment *held = &storage->index.segments[packing->number - storage->index.oldest];
    (void)segment_file_id(disk, packing->number, &held->file_id);
    return tell_disk(storage, disk->sync_directory(disk));
}

static enum status run_phase(struct storage *storage, struct packing *packing)
{
    if (packing->number < storage->index.oldest && packing->phase != PHASE_FREE) {
        packing->phase = PHASE_DONE;
        return STATUS_OK;
    }
    switch (packing->phase) {
    case PHASE_COPY:
        return copy(storage, packing);
    case PHASE_SYNC:
        return sync_copy(storage, packing);
    case PHASE_CHECK:
        return check_copy(storage, packing);
    case PHASE_REPLACE:
        return replace(storage, packing);
    default:
        if (!storage->kept)
            (void)tail_take_free(&storage->tail, PACKING_FILE, packing->number, packing->source.segment.bytes);
        packing->phase = PHASE_DONE;
        return STATUS_OK;
    }
}

bool storage_end_packing(struct storage *storage)
{
    struct packing *packing = storage->packing;
    if (packing == NULL)
        return false;
    if (packing->file != NULL)
        storage->disk->close(storage->disk, packing->file);
    (void)storage->disk->remove(storage->disk, PACKING_FILE); /* if it stays, the next try or start removes it */
    buffer_close(&packing->out);
    mem_free(packing->blocks);
    mem_free(packing->moved);
    mem_free(packing);
    storage->packing = NULL;
    return true;
}

enum status storage_packing_step(struct storage *storage, uint64_t leave, bool *more)
{
    *more = false;
    if (!storage_wants_packing(storage))
        return STATUS_OK;
    const bool reads_segment = storage->packing != NULL && storage->packing->phase == PHASE_COPY;
    enum status status = storage->packing == NULL ? begin(storage, leave) : run_phase(storage, storage->packing);
    const uint64_t number = storage->packing->number;
    *more = status == STATUS_OK && storage->packing->phase != PHASE_DONE;
    if (!*more)
        (void)storage_end_packing(storage);
    if (status == STATUS_OK || status == STATUS_NO_SPACE)
        return status;
    storage->index.segments[number - storage->index.oldest].stays = true;
    const bool is_damage = status == STATUS_CORRUPT || status == STATUS_NOT_FOUND;
    return is_damage && reads_segment ? status : STATUS_IO;
}
