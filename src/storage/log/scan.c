/* storage/log/scan.c - reads the log, and finds its end or its first damage. See storage/log/log.h. */
#include <stdio.h>
#include <string.h>

#include "base/memory.h"
#include "base/trace.h"
#include "storage/log/log.h"

static const char unreadable_text[] = "the disk cannot read this block (input/output error)";
static const char truncated_text[] = "the file is shorter than its header says";

struct scan {
    struct disk *disk;
    const struct log_visitor *visitor;
    struct log_end *end;
    struct buffer *why;
    char file[DISK_NAME_MAX];
    struct segment_file data;
    struct segment segment;
    bool stopped;
    bool absurd; /* the last frame or record is whole, but has impossible values: this is damage, not a torn end */
};

enum status segment_file_id(struct disk *disk, uint64_t number, uint64_t *id)
{
    char name[DISK_NAME_MAX];
    segment_name(name, number);
    *id = 0;
    return disk->id_of_name(disk, name, id);
}

static enum status damaged(struct scan *scan, uint64_t offset, const char *what)
{
    char line[512];
    int size = snprintf(line, sizeof line,
                        "file %s, offset %llu: %s; the log is damaged, so this node must not vote with it "
                        "until it has repaired the log from the other members",
                        scan->file, (unsigned long long)offset, what);
    buffer_append(scan->why, line, (size_t)size);
    return STATUS_CORRUPT;
}

/* Checks the records of a frame. With `show`, passes those of a checked frame to the visitor. Returns NULL, or what is
 * wrong; *bad gets its offset in the file. */
static const char *scan_records(struct scan *scan, uint64_t offset, const struct frame *frame, bool show,
                                uint64_t *bad)
{
    uint64_t at = offset + FRAME_HEADER_BYTES;
    uint64_t end = offset + frame->bytes;
    for (uint32_t i = 0; i < frame->count; i++) {
        struct entry entry;
        struct slice rest = slice_make(scan->data.bytes + at, (size_t)(end - at));
        enum status status = show ? entry_peek(rest, &entry) : entry_decode(rest, &entry);
        *bad = at;
        scan->absurd = status == STATUS_INVALID;
        if (scan->absurd)
            return "a record has an impossible term or time";
        if (status != STATUS_OK || entry.index != frame->first + i)
            return "a record does not match its checksum";
        rest.size = entry.size;
        if (show && scan->visitor->record != NULL &&
            !scan->visitor->record(scan->visitor->context, scan->file, at, &entry, rest))
            scan->stopped = true;
        if (scan->stopped)
            return NULL;
        at += entry.size;
    }
    *bad = at;
    if (at != end)
        return "a frame is longer than its records";
    return NULL;
}

/* Decides what an invalid frame at `offset` means. Returns false if a later frame names it as synced. Otherwise the log ends
 * there. If another segment follows, its `before` reveals the missing frames. */
static bool end_at(struct scan *scan, uint64_t offset)
{
    struct log_end *end = scan->end;
    const struct segment_file *data = &scan->data;
    uint64_t written = offset; /* the end of what the torn writes have left */
    for (uint64_t at = offset; at < data->size; at += DISK_BLOCK_BYTES) {
        struct frame frame;
        uint64_t space = 0;
        if (frame_decode(data->bytes + at, &frame) && frame.salt == scan->segment.salt &&
            frame.number > end->number) {
            if (frame.synced > end->number)
                return false;
            space = frame_space(frame.bytes); /* if it stayed, it could follow the next frame that is written */
        } else if (!scan->segment.reused && !log_is_zeros(data->bytes + at, DISK_BLOCK_BYTES)) {
            space = DISK_BLOCK_BYTES;
        }
        if (space > 0 && at + space > written)
            written = at + space < data->size ? at + space : data->size;
    }
    end->dirty = written - offset;
    end->torn = end->dirty > 0;
    /* Writing repairs an unused block. Left alone, it would hide the end of the log once the log has grown up to it. */
    const uint64_t bad = data->unreadable.count > 0 ? data->unreadable.offsets[data->unreadable.count - 1] : 0;
    if (bad >= written && scan->visitor->relied_on) {
        end->dirty = bad + DISK_BLOCK_BYTES - offset;
        LOG(LOG_WARN, "log", "file %s, offset %llu: %s; it is unused, and is overwritten: check the disk",
            scan->file, (unsigned long long)bad, unreadable_text);
    }
    return true;
}

/* Passes the records of the frame at `offset` that end before `bad` to the visitor. A packed frame has thousands. */
static void show_intact(struct scan *scan, uint64_t offset, struct frame frame, uint64_t bad)
{
    frame.bytes = (uint32_t)(bad - offset);
    (void)scan_records(scan, offset, &frame, true, &bad);
}

/* Handles the invalid frame from `offset` to `behind`, whose first fault is `what`, at `bad`. */
static enum status judge(struct scan *scan, uint64_t offset, uint64_t behind, uint64_t bad, const char *what)
{
    const uint64_t unreadable = unreadable_first(&scan->data.unreadable, offset, behind);
    if (unreadable < behind)
        return damaged(scan, unreadable, unreadable_text);
    if (behind > scan->data.size)
        return damaged(scan, scan->data.size, truncated_text);
    return !scan->absurd && !scan->segment.packed && end_at(scan, offset) ? STATUS_OK : damaged(scan, bad, what);
}

static enum status scan_frames(struct scan *scan)
{
    struct log_end *end = scan->end;
    const struct segment_file *data = &scan->data;
    end->dirty = 0;
    end->torn = false;
    for (end->offset = DISK_BLOCK_BYTES; end->offset < data->size && !scan->stopped && !end->next;) {
        struct frame frame;
        const uint64_t offset = end->offset;
        uint64_t bad = offset;
        if (!frame_decode(data->bytes + offset, &frame) || !frame_follows(&scan->segment, &frame, end->number))
            return judge(scan, offset, offset + DISK_BLOCK_BYTES, bad,
                         "a frame's header does not match its checksum");
        if (!frame_makes_sense(&frame))
            return damaged(scan, offset, "a frame is intact, but its header is invalid");
        const uint64_t behind = offset + frame_space(frame.bytes);
        const char *what = behind > data->size ? truncated_text : scan_records(scan, offset, &frame, false, &bad);
        if (what != NULL || unreadable_first(&data->unreadable, offset, behind) < behind) {
            const enum status status = judge(scan, offset, behind, bad, what);
            if (status == STATUS_CORRUPT && bad > offset && scan->visitor->up_to_damage)
                show_intact(scan, offset, frame, bad);
            return status;
        }
        if (scan->visitor->frame != NULL &&
            !scan->visitor->frame(scan->visitor->context, scan->file, offset, &frame))
            scan->stopped = true;
        if (!scan->stopped)
            (void)scan_records(scan, offset, &frame, true, &bad);
        end->number = frame.number;
        end->next = frame.type == FRAME_NEXT;
        end->next_salt = frame.first;
        end->offset = behind;
    }
    if (scan->stopped || end->next)
        return STATUS_OK;
    if (data->size < scan->segment.bytes)
        return damaged(scan, data->size, truncated_text);
    return scan->segment.packed ? damaged(scan, end->offset, "the last frame of a packed segment is missing")
                                : STATUS_OK;
}

enum status segment_read(struct disk *disk, uint64_t number, bool sync, struct segment_file *data)
{
    struct disk_file *file = NULL;
    char name[DISK_NAME_MAX];
    uint64_t size = 0;
    size_t got = 0;
    data->size = data->unreadable.count = 0;
    segment_name(name, number);
    enum status status = disk->open(disk, name, DISK_DIRECT, &file);
    if (status != STATUS_OK)
        return status;
    if (sync)
        status = disk->sync(disk, file);
    if (status == STATUS_OK)
        status = disk->size(disk, file, &size);
    size = size < SEGMENT_BYTES_MAX ? size - size % DISK_BLOCK_BYTES : SEGMENT_BYTES_MAX;
    if (status == STATUS_OK && size > data->capacity) {
        mem_free(data->bytes);
        data->capacity = (size_t)size;
        data->bytes = mem_alloc_aligned(DISK_BLOCK_BYTES, data->capacity);
        mem_prefer_huge(data->bytes, data->capacity, true);
    }
    if (status == STATUS_OK && size > 0)
        status = unreadable_read_around(disk, file, 0, data->bytes, (size_t)size, &got, &data->unreadable);
    data->size = got - got % DISK_BLOCK_BYTES;
    disk->close(disk, file);
    return status;
}

void segment_file_close(struct segment_file *file)
{
    mem_free(file->bytes);
    mem_free(file->unreadable.offsets);
}

bool segment_is_unbegun(const struct segment_file *file, uint64_t before, const uint64_t *salt)
{
    struct frame frame;
    if (file->size < 2 * DISK_BLOCK_BYTES || !log_is_zeros(file->bytes, DISK_BLOCK_BYTES) ||
        unreadable_at(&file->unreadable, DISK_BLOCK_BYTES))
        return false;
    for (uint64_t at = DISK_BLOCK_BYTES; at < file->size; at += DISK_BLOCK_BYTES) {
        if (!frame_decode(file->bytes + at, &frame))
            continue;
        if (frame.number > before && (salt == NULL || frame.salt == *salt))
            return false;
        /* A reused file that begins with an old frame was never written. Its records may look like frames. */
        if (salt == NULL && at == DISK_BLOCK_BYTES)
            break;
    }
    return true;
}

/* True if the last segment's header was never written. A file has its size before it gets its name. */
static bool is_headless(const struct scan *scan, uint64_t number)
{
    const struct log_end *end = scan->end;
    if (end->segment == 0 && (number != 1 || scan->data.size < DISK_BLOCK_BYTES))
        return number == 1;
    return segment_is_unbegun(&scan->data, end->number, end->next ? &end->next_salt : NULL);
}

static enum status scan_segment(struct scan *scan, uint64_t number, bool last_segment)
{
    struct log_end *end = scan->end;
    enum status status = segment_read(scan->disk, number, scan->visitor->relied_on, &scan->data);
    if (status != STATUS_OK)
        return status;
    bool whole = scan->data.size >= DISK_BLOCK_BYTES && segment_decode(scan->data.bytes, &scan->segment);
    if (!whole && last_segment && is_headless(scan, number)) {
        end->headless = true;
        return STATUS_OK;
    }
    if (scan->data.size == 0)
        return damaged(scan, 0, "the file is empty, or truncated within its header");
    if (unreadable_at(&scan->data.unreadable, 0))
        return damaged(scan, 0, unreadable_text);
    if (!whole || scan->segment.number != number)
        return damaged(scan, 0, "the segment's header does not match its checksum");
    if (scan->segment.base.index > RAFT_NUMBER_MAX || scan->segment.base.term > RAFT_NUMBER_MAX ||
        scan->segment.bytes > SEGMENT_BYTES_MAX)
        return damaged(scan, 0, "the segment's header has an impossible index, term or size");
    if (end->segment == 0 && number > 1)
        end->number = scan->segment.before; /* earlier segments were compacted away */
    if (scan->segment.before != end->number)
        return damaged(scan, 0, "frames are missing before this segment");
    end->truncated |= scan->data.size < scan->segment.bytes;
    end->next = false;
    if (scan->visitor->segment != NULL &&
        !scan->visitor->segment(scan->visitor->context, scan->file, &scan->segment))
        scan->stopped = true;
    end->segment = number;
    end->last = scan->segment;
    return scan_frames(scan);
}

enum status log_scan(struct disk *disk, const struct log_visitor *visitor, struct log_end *end, struct buffer *why)
{
    struct segment_numbers numbers = {0};
    memset(end, 0, sizeof *end);
    enum status status = segment_list(disk, "log-", &numbers);
    struct scan scan = {.disk = disk, .visitor = visitor, .end = end, .why = why};
    for (size_t i = 0; i < numbers.count && status == STATUS_OK && !scan.stopped; i++) {
        segment_name(scan.file, numbers.list[0] + i);
        if (visitor->file != NULL)
            visitor->file(visitor->context, i, numbers.count);
        if (numbers.list[i] != numbers.list[0] + i)
            status = damaged(&scan, 0, "the file is missing, but later ones exist");
        else
            status = scan_segment(&scan, numbers.list[i], i + 1 == numbers.count);
    }
    segment_file_close(&scan.data);
    if (status == STATUS_OK && !scan.stopped && end->next && !end->headless) {
        segment_name(scan.file, end->segment + 1);
        status = damaged(&scan, 0, "the log continues in this file, but it is missing");
    }
    mem_free(numbers.list);
    return status;
}
