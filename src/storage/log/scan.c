/* storage/log/scan.c - reads the log, and finds its end or its first damage. See storage/log/log.h. */
#include <stdio.h>
#include <string.h>

#include "base/memory.h"
#include "base/trace.h"
#include "storage/log/last_frame.h"
#include "storage/log/log.h"

static const char unreadable_text[] = "the disk cannot read this block (input/output error)";

struct scan {
    struct disk *disk;
    const struct log_visitor *visitor;
    struct log_end *end;
    struct buffer *why;
    char file[DISK_NAME_MAX];
    uint8_t *bytes; /* the whole segment */
    size_t capacity;
    uint64_t size;
    struct unreadable unreadable;
    struct segment segment;
    uint64_t chain;  /* of the last entry so far */
    uint64_t second; /* offset of an append that began beside the invalid frame; 0: none */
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
                        "file %s, offset %llu: %s; the log is damaged, so this node must not vote with it: start "
                        "or restart it beside the other members, and it mends the log from them",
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
        struct slice rest = slice_make(scan->bytes + at, (size_t)(end - at));
        enum status status = show ? entry_peek(rest, &entry) : entry_decode(rest, &entry);
        *bad = at;
        scan->absurd = status == STATUS_INVALID;
        if (scan->absurd)
            return "a record has an impossible term or time";
        if (status != STATUS_OK || entry.index != frame->first + i)
            return "a record does not agree with its checksum";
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

static bool is_next(const struct scan *scan, uint64_t offset, const struct frame *frame)
{
    return frame_follows(&scan->segment, frame, scan->end->number) &&
           offset + frame_space(frame->bytes) <= scan->size;
}

/* True if a frame with a number above `number` exists at or after `offset`. Only frames with `salt` count. If `salt` is
 * NULL because it was lost, all count: old frames in a reused file have lower numbers. A damaged header with `salt`
 * counts after `offset`: it is of a later write than the one there. The frame at `except` does not count; 0: none. */
static bool frames_follow(const struct scan *scan, uint64_t offset, uint64_t number, const uint64_t *salt,
                          uint64_t except)
{
    struct frame frame;
    for (uint64_t at = offset; at + DISK_BLOCK_BYTES <= scan->size; at += DISK_BLOCK_BYTES) {
        if (except != 0 && at == except)
            continue;
        if (frame_decode(scan->bytes + at, &frame) && (salt == NULL || frame.salt == *salt) &&
            frame.number > number)
            return true;
        if (at > offset && salt != NULL && last_frame_is_damaged_header(scan->bytes + at, *salt))
            return true;
    }
    return false;
}

/* Writes a repaired frame over the one at `offset`. All sectors get the bytes that they were to have, so a crash here
 * does no harm. */
static enum status write_repaired(struct scan *scan, uint64_t offset, const uint8_t *frame, size_t space)
{
    struct disk_file *file = NULL;
    enum status status = scan->disk->open(scan->disk, scan->file, DISK_DIRECT, &file);
    if (status != STATUS_OK)
        return status;
    status = scan->disk->write_at(scan->disk, file, offset, frame, space);
    scan->disk->close(scan->disk, file);
    memcpy(scan->bytes + offset, frame, space);
    if (status == STATUS_OK)
        LOG(LOG_WARN, "log",
            "file %s, offset %llu: the last write had a wrong byte, and is repaired; unless the power failed, "
            "check the disk",
            scan->file, (unsigned long long)offset);
    return status;
}

/* Called when the next frame is missing or invalid at `offset`. Returns OK if the log ends there, or if that frame is
 * valid after all (*repaired); CORRUPT for damage; or the disk's error. */
static enum status judge(struct scan *scan, uint64_t offset, uint64_t bad, const char *what, bool *repaired)
{
    const struct last_frame last = {.segment = &scan->segment,
                                    .number = scan->end->number + 1,
                                    .chain = scan->chain,
                                    .bytes = slice_make(scan->bytes + offset, (size_t)(scan->size - offset))};
    uint8_t *frame = NULL;
    size_t space = 0;
    if (scan->absurd || scan->segment.packed)
        return damaged(scan, bad, what);
    const size_t second = last_frame_find_second(&last);
    scan->second = second > 0 ? offset + second : 0;
    if (frames_follow(scan, offset, last.number, &scan->segment.salt, scan->second))
        return damaged(scan, bad, what);
    const enum last_frame_verdict verdict = last_frame_judge(&last, &frame, &space);
    if (verdict == LAST_FRAME_TORN)
        return STATUS_OK;
    *repaired = verdict == LAST_FRAME_REPAIRED && scan->visitor->relied_on;
    const enum status status = *repaired ? write_repaired(scan, offset, frame, space) : damaged(scan, bad, what);
    mem_free(frame);
    return status;
}

/* Notes that the log ends at `offset`, where nothing was written, or a frame is torn. */
static void end_at(struct scan *scan, uint64_t offset)
{
    struct log_end *end = scan->end;
    /* If another segment follows, its `before` reveals missing frames here. */
    end->offset = offset;
    struct frame frame;
    bool header = frame_decode(scan->bytes + offset, &frame);
    bool past = header && (frame.salt != scan->segment.salt || frame.number <= end->number);
    end->dirty = scan->segment.reused ? DISK_BLOCK_BYTES : scan->size - offset;
    if (past && end->dirty == DISK_BLOCK_BYTES)
        end->dirty = 0;
    /* Its header must go, too. Else it would follow the next frame that is written here. */
    if (scan->second > 0 && scan->segment.reused)
        end->dirty = scan->second + DISK_BLOCK_BYTES - offset;
    while (end->dirty > 0 && log_is_zeros(scan->bytes + offset + end->dirty - DISK_BLOCK_BYTES, DISK_BLOCK_BYTES))
        end->dirty -= DISK_BLOCK_BYTES;
    end->torn = end->dirty > 0 && (header || !scan->segment.reused || scan->second > 0);
    /* Writing repairs an unused block. Left alone, it would hide the end of the log once the log has grown up to it. */
    const uint64_t bad = scan->unreadable.count > 0 ? scan->unreadable.offsets[scan->unreadable.count - 1] : 0;
    if (bad < offset + end->dirty || end->next || !scan->visitor->relied_on)
        return;
    end->dirty = bad + DISK_BLOCK_BYTES - offset;
    LOG(LOG_WARN, "log", "file %s, offset %llu: %s; it is unused, and is overwritten: check the disk", scan->file,
        (unsigned long long)bad, unreadable_text);
}

/* Passes the records of the frame at `offset` that end before `bad` to the visitor. A packed frame has thousands. */
static void show_intact(struct scan *scan, uint64_t offset, struct frame frame, uint64_t bad)
{
    frame.bytes = (uint32_t)(bad - offset);
    (void)scan_records(scan, offset, &frame, true, &bad);
}

static enum status scan_frames(struct scan *scan)
{
    struct log_end *end = scan->end;
    uint64_t offset = DISK_BLOCK_BYTES;
    while (offset + DISK_BLOCK_BYTES <= scan->size && !scan->stopped && !(scan->segment.packed && end->next)) {
        struct frame frame;
        uint64_t bad = offset;
        const char *what = "a frame's header does not agree with its checksum";
        uint64_t behind = offset + DISK_BLOCK_BYTES;
        if (frame_decode(scan->bytes + offset, &frame) && is_next(scan, offset, &frame)) {
            behind = offset + frame_space(frame.bytes);
            if (!frame_makes_sense(&frame))
                return damaged(scan, offset, "a frame is whole, but its header is impossible");
            what = scan_records(scan, offset, &frame, false, &bad);
        }
        /* An unreadable block may hold an acknowledged write, so it never counts as torn or unused. */
        const uint64_t unreadable = end->next ? behind : unreadable_first(&scan->unreadable, offset, behind);
        if (unreadable < behind) {
            if (bad > offset && scan->visitor->up_to_damage)
                show_intact(scan, offset, frame, bad);
            return damaged(scan, unreadable, unreadable_text);
        }
        if (what != NULL) {
            bool repaired = false;
            const enum status status = judge(scan, offset, bad, what, &repaired);
            if (status == STATUS_OK && repaired)
                continue;
            if (status == STATUS_OK)
                end_at(scan, offset);
            if (status == STATUS_CORRUPT && bad > offset && scan->visitor->up_to_damage)
                show_intact(scan, offset, frame, bad);
            return status;
        }
        if (scan->visitor->frame != NULL &&
            !scan->visitor->frame(scan->visitor->context, scan->file, offset, &frame))
            scan->stopped = true;
        if (!scan->stopped)
            (void)scan_records(scan, offset, &frame, true, &bad);
        scan->chain = frame.last_chain;
        end->number = frame.number;
        end->marked = frame.type == FRAME_MARK;
        end->next = frame.type == FRAME_NEXT;
        end->next_salt = frame.first;
        offset += frame_space(frame.bytes);
    }
    if (scan->segment.packed && !scan->stopped && !end->next)
        return damaged(scan, offset, "the last frame of a packed segment is missing");
    end->offset = offset;
    end->dirty = 0;
    end->torn = false;
    return STATUS_OK;
}

/* Like segment_read, but uses *bytes again if its *capacity is enough. Fresh pages cost more than the read. */
static enum status read_into(struct disk *disk, uint64_t number, bool sync, uint8_t **bytes, size_t *capacity,
                             uint64_t *size, struct unreadable *unreadable)
{
    struct disk_file *file = NULL;
    char name[DISK_NAME_MAX];
    *size = 0;
    unreadable->count = 0;
    segment_name(name, number);
    enum status status = disk->open(disk, name, DISK_DIRECT, &file);
    if (status != STATUS_OK)
        return status;
    if (sync)
        status = disk->sync(disk, file);
    if (status == STATUS_OK)
        status = disk->size(disk, file, size);
    *size -= *size % DISK_BLOCK_BYTES;
    size_t got = 0;
    if (status == STATUS_OK && *size > *capacity) {
        mem_free(*bytes);
        *capacity = (size_t)*size;
        *bytes = mem_alloc_aligned(DISK_BLOCK_BYTES, *capacity);
        mem_prefer_huge(*bytes, *capacity);
    }
    if (status == STATUS_OK && *size > 0) {
        status = unreadable_read_around(disk, file, 0, *bytes, (size_t)*size, &got, unreadable);
        *size = got - got % DISK_BLOCK_BYTES;
    }
    disk->close(disk, file);
    return status;
}

enum status segment_read(struct disk *disk, uint64_t number, bool sync, uint8_t **bytes, uint64_t *size,
                         struct unreadable *unreadable)
{
    size_t capacity = 0;
    *bytes = NULL;
    return read_into(disk, number, sync, bytes, &capacity, size, unreadable);
}

/* True if the last segment's header was never written, so the segment holds no acknowledged entries. If the header was
 * written and lost, valid frames exist after it. They have the salt from the next frame before this segment; without
 * that frame, any salt counts. But a reused file that still begins with an old frame was never written, and its old
 * records may hold users' bytes that look like frames. */
static bool is_headless(const struct scan *scan, uint64_t number)
{
    const struct log_end *end = scan->end;
    if (end->segment == 0 && number != 1)
        return false;
    if (scan->size < DISK_BLOCK_BYTES) /* a file has its size before it gets its name */
        return end->segment == 0;
    if (!log_is_zeros(scan->bytes, DISK_BLOCK_BYTES) || unreadable_at(&scan->unreadable, DISK_BLOCK_BYTES))
        return false;
    struct frame first;
    if (!end->next && scan->size >= 2 * DISK_BLOCK_BYTES && frame_decode(scan->bytes + DISK_BLOCK_BYTES, &first) &&
        first.number <= end->number)
        return true;
    return !frames_follow(scan, 0, end->number, end->next ? &end->next_salt : NULL, 0);
}

static enum status scan_segment(struct scan *scan, uint64_t number, bool last_segment)
{
    static const char cut_text[] = "the file is shorter than its header says";
    struct log_end *end = scan->end;
    enum status status = read_into(scan->disk, number, scan->visitor->relied_on, &scan->bytes, &scan->capacity,
                                   &scan->size, &scan->unreadable);
    if (status != STATUS_OK)
        return status;
    bool whole = scan->size >= DISK_BLOCK_BYTES && segment_decode(scan->bytes, &scan->segment);
    if (!whole && last_segment && is_headless(scan, number)) {
        end->headless = true;
        return STATUS_OK;
    }
    if (scan->size == 0)
        return damaged(scan, 0, "the file is empty, or cut within its header");
    if (unreadable_at(&scan->unreadable, 0))
        return damaged(scan, 0, unreadable_text);
    if (!whole || scan->segment.number != number)
        return damaged(scan, 0, "the segment's header does not agree with its checksum");
    if (scan->segment.base.index > RAFT_NUMBER_MAX || scan->segment.base.term > RAFT_NUMBER_MAX)
        return damaged(scan, 0, "the segment's header has an impossible index or term");
    if (end->segment == 0 && number > 1)
        end->number = scan->segment.before; /* earlier segments were compacted away */
    if (scan->segment.before != end->number)
        return damaged(scan, 0, "frames are missing before this segment");
    const bool is_cut = scan->size < scan->segment.bytes;
    if (is_cut && !scan->visitor->up_to_damage)
        return damaged(scan, scan->size, cut_text);
    end->next = false;
    if (scan->visitor->segment != NULL &&
        !scan->visitor->segment(scan->visitor->context, scan->file, &scan->segment))
        scan->stopped = true;
    end->segment = number;
    end->last = scan->segment;
    scan->chain = scan->segment.base.chain;
    const size_t said = scan->why->size;
    status = scan_frames(scan);
    if (!is_cut)
        return status;
    scan->why->size = said;
    return damaged(scan, scan->size, cut_text);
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
            status = damaged(&scan, 0, "the file is missing, and later ones are there");
        else
            status = scan_segment(&scan, numbers.list[i], i + 1 == numbers.count);
    }
    mem_free(scan.bytes);
    mem_free(scan.unreadable.offsets);
    if (status == STATUS_OK && !scan.stopped && end->next && !end->headless) {
        segment_name(scan.file, end->segment + 1);
        status = damaged(&scan, 0, "the log goes on in this file, and it is missing");
    }
    mem_free(numbers.list);
    return status;
}
