/* storage/archive/past_read.c - reads old entries without the log's own thread. See storage/archive/past.h. */
#include <stdio.h>

#include "base/memory.h"
#include "storage/archive/past_files.h"
#include "storage/snapshot/snapshot_file.h"
#include "wire/pack.h"

enum { SCAN_BYTES = 1024 * 1024, SURVEY_SNAPSHOTS = 16, SCANNED_FILES = 4, SCANS_MAX = 20 };

struct scanned {
    char file[DISK_NAME_MAX]; /* of the past; "": none */
    struct log_index frames;
    uint64_t used; /* `reads` when it was last read */
};

struct past_reader {
    struct scanned scanned[SCANNED_FILES]; /* several clients read at the same time, each in its own file */
    uint64_t reads;
    struct log_index log; /* after a survey */
    struct past_files files;
    uint64_t number; /* write number of the last frame that a scan has passed */
    uint64_t end;    /* the offset after it in the file that was scanned last */
    uint64_t bytes;  /* of that file, as its header says; 0: it has none */
    uint8_t *blocks; /* aligned */
    size_t capacity;
};

struct past_reader *past_reader_new(void)
{
    return mem_zalloc(1, sizeof(struct past_reader));
}

void past_reader_free(struct past_reader *reader)
{
    if (reader == NULL)
        return;
    for (size_t i = 0; i < SCANNED_FILES; i++)
        index_close(&reader->scanned[i].frames);
    index_close(&reader->log);
    mem_free(reader->files.list);
    mem_free(reader->blocks);
    mem_free(reader);
}

static enum status read_blocks(struct past_reader *reader, struct disk *disk, struct disk_file *file,
                               uint64_t offset, size_t size, size_t *got)
{
    if (size > reader->capacity) {
        mem_free(reader->blocks);
        reader->capacity = size;
        reader->blocks = mem_alloc_aligned(DISK_BLOCK_BYTES, size);
    }
    return unreadable_read_around(disk, file, offset, reader->blocks, size, got, NULL);
}

/* --- finding the frames of a segment ------------------------------------------------------------------------------------- */

/* Adds a frame to an index. False: it cannot follow what the index has. */
static bool take_frame(struct log_index *index, const struct frame *frame, uint64_t segment, uint64_t offset)
{
    const struct storage_base end = {.index = frame->last, .term = frame->last_term, .chain = frame->last_chain};
    if (!frame_makes_sense(frame) || frame->bytes > FRAME_BYTES_MAX + ENTRY_BYTES_MAX)
        return false;
    if (frame->type == FRAME_ENTRIES) {
        if (frame->first != index->last.index + 1)
            return false;
        index_add_place(index, frame, segment, offset);
        index->last = end;
    } else if (frame->type == FRAME_CUT && end.index <= index->last.index) {
        index_cut(index, &end);
    } else if (frame->type == FRAME_RESET) {
        index_reset(index, &end);
    }
    return true;
}

/* Adds a segment and its frames to an index, up to the first header that is not whole. past_read checks the records.
 * *goes_on: the segment ends with a next frame. */
static enum status scan_file(struct past_reader *reader, struct disk *disk, struct disk_file *file,
                             struct log_index *index, bool *goes_on)
{
    struct segment segment;
    struct frame frame;
    uint64_t window = 0;
    size_t got = 0;
    enum status status = read_blocks(reader, disk, file, 0, SCAN_BYTES, &got);
    reader->end = reader->bytes = 0;
    if (status != STATUS_OK || got < DISK_BLOCK_BYTES || !segment_decode(reader->blocks, &segment) ||
        segment.base.index > RAFT_NUMBER_MAX ||
        (index->segments_count > 0 && segment.number != index->oldest + index->segments_count))
        return status;
    index_add_segment(index, &segment);
    reader->number = segment.before;
    reader->bytes = segment.bytes;
    for (reader->end = DISK_BLOCK_BYTES; !*goes_on; reader->end += frame_space(frame.bytes)) {
        if (reader->end + DISK_BLOCK_BYTES > window + got) {
            window = reader->end;
            status = read_blocks(reader, disk, file, window, SCAN_BYTES, &got);
        }
        if (status != STATUS_OK || got < DISK_BLOCK_BYTES ||
            !frame_decode(reader->blocks + (reader->end - window), &frame) ||
            !frame_follows(&segment, &frame, reader->number) ||
            !take_frame(index, &frame, segment.number, reader->end))
            break;
        reader->number = frame.number;
        *goes_on = frame.type == FRAME_NEXT;
    }
    return status;
}

/* --- records --------------------------------------------------------------------------------------------------------------- */

/* Appends records from the blocks of a span, until one is damaged. Returns the index of the last one. */
static raft_index take_records(const struct past_span *span, struct slice blocks, size_t bytes,
                               struct buffer *records)
{
    const size_t start = records->size;
    raft_index last = span->first - 1;
    for (size_t i = 0; i < span->count; i++) {
        const size_t begin = (size_t)(span->frames[i].offset - span->frames[0].offset);
        const size_t end = begin + span->frames[i].bytes;
        struct entry entry;
        for (size_t at = begin + FRAME_HEADER_BYTES; last < span->frames[i].last; at += entry.size) {
            if (last == span->last || end > blocks.size || at >= end)
                return last;
            const struct slice rest = slice_make(blocks.data + at, end - at);
            if (entry_peek(rest, &entry) != STATUS_OK)
                return last;
            if (i == 0 && entry.index < span->first)
                continue;
            if (entry.index != last + 1 || entry_decode(rest, &entry) != STATUS_OK ||
                (last >= span->first && records->size - start + entry.size > bytes))
                return last;
            buffer_append(records, rest.data, entry.size);
            last++;
        }
    }
    return last;
}

/* Returns what is known of this file; else of the one that was not read for the longest time. */
static struct scanned *find_scanned(struct past_reader *reader, const char *file)
{
    struct scanned *oldest = reader->scanned;
    for (struct scanned *one = reader->scanned; one < reader->scanned + SCANNED_FILES; one++) {
        if (strcmp(one->file, file) == 0)
            return one;
        oldest = one->used < oldest->used ? one : oldest;
    }
    return oldest;
}

static enum status find_frames(struct past_reader *reader, struct disk *disk, struct disk_file *file,
                               struct past_span *span, size_t bytes)
{
    struct scanned *scanned = find_scanned(reader, span->file);
    bool goes_on = false;
    scanned->used = ++reader->reads;
    if (strcmp(scanned->file, span->file) != 0) {
        scanned->file[0] = 0;
        index_close(&scanned->frames);
        const enum status status = scan_file(reader, disk, file, &scanned->frames, &goes_on);
        if (status != STATUS_OK || !goes_on) /* a frame that is missing may have cut the entries before it */
            return status;
        memcpy(scanned->file, span->file, sizeof scanned->file);
    }
    (void)past_span_fill(span, &scanned->frames, bytes);
    return STATUS_OK;
}

/* Drops the frames of a span if its file has been packed since. Other entries, also cut ones, may lie at their offsets. */
static enum status check_layout(struct past_reader *reader, struct disk *disk, struct disk_file *file,
                                struct past_span *span)
{
    struct segment segment;
    size_t got = 0;
    const enum status status = read_blocks(reader, disk, file, 0, DISK_BLOCK_BYTES, &got);
    if (status != STATUS_OK || got < DISK_BLOCK_BYTES || !segment_decode(reader->blocks, &segment) ||
        !segment.packed)
        return status;
    if (span->last > span->frames[span->count - 1].last) /* a later segment may have cut the rest */
        span->last = span->frames[span->count - 1].last;
    span->count = 0;
    return STATUS_OK;
}

enum status past_read(struct past_reader *reader, struct disk *disk, struct past_span *span, size_t bytes,
                      struct buffer *records, raft_index *last, struct buffer *why)
{
    struct disk_file *file = NULL;
    char text[200];
    size_t got = 0;
    enum status status = disk->open(disk, span->file, DISK_DIRECT, &file);
    if (status == STATUS_OK && span->count > 0 && !span->packed)
        status = check_layout(reader, disk, file, span);
    if (status == STATUS_OK && span->count == 0)
        status = find_frames(reader, disk, file, span, bytes);
    if (status == STATUS_OK && span->count > 0) {
        const uint64_t end =
            span->frames[span->count - 1].offset + frame_space(span->frames[span->count - 1].bytes);
        status =
            read_blocks(reader, disk, file, span->frames[0].offset, (size_t)(end - span->frames[0].offset), &got);
    }
    if (status != STATUS_OK) {
        snprintf(text, sizeof text, "file %s is missing, with entry %llu; another node may have it", span->file,
                 (unsigned long long)span->first);
        buffer_append_text(why, status == STATUS_NOT_FOUND ? text : disk->error(disk));
    }
    if (file != NULL)
        disk->close(disk, file);
    if (status != STATUS_OK)
        return status;
    *last = take_records(span, slice_make(reader->blocks, got), bytes, records);
    if (*last >= span->first)
        return STATUS_OK;
    find_scanned(reader, span->file)->file[0] = 0;
    snprintf(text, sizeof text, "file %s: entry %llu is damaged; another node may have it", span->file,
             (unsigned long long)span->first);
    buffer_append_text(why, text);
    return STATUS_CORRUPT;
}

enum status past_read_snapshot(struct disk *disk, raft_index index, uint64_t offset, size_t size,
                               struct buffer *bytes)
{
    char name[DISK_NAME_MAX];
    snapshot_name(name, index);
    const enum status status = snapshot_read_piece(disk, name, offset, size, bytes);
    past_snapshot_name(name, index);
    return status != STATUS_NOT_FOUND ? status : snapshot_read_piece(disk, name, offset, size, bytes);
}

/* --- a directory ----------------------------------------------------------------------------------------------------------- */

/* Returns CORRUPT if a file has a frame from `offset` on that was written after those that the scan has passed.
 * An append that began beside the missing one does not count: the disk may have written it first. */
static enum status check_rest(struct past_reader *reader, struct disk *disk, struct disk_file *file,
                              uint64_t offset)
{
    struct frame frame;
    for (size_t got = SCAN_BYTES; got == SCAN_BYTES; offset += got) {
        const enum status status = read_blocks(reader, disk, file, offset, SCAN_BYTES, &got);
        if (status != STATUS_OK)
            return status;
        for (size_t at = 0; at + DISK_BLOCK_BYTES <= got; at += DISK_BLOCK_BYTES)
            if (frame_decode(reader->blocks + at, &frame) && frame.number > reader->number &&
                !frame_began_beside(&frame, reader->number + 1))
                return STATUS_CORRUPT;
    }
    return STATUS_OK;
}

/* Returns CORRUPT if the file that was scanned last is shorter than its header says, or is a later segment without room
 * for a header. A file has its size before it gets its name. */
static enum status check_size(const struct past_reader *reader, struct disk *disk, struct disk_file *file)
{
    uint64_t size = 0;
    const enum status status = disk->size(disk, file, &size);
    const bool is_cut = size < reader->bytes || (size < DISK_BLOCK_BYTES && reader->log.segments_count > 0);
    return status == STATUS_OK && is_cut ? STATUS_CORRUPT : status;
}

/* Returns CORRUPT if the segment that a next frame names is missing. A running node may have made it since the listing. */
static enum status check_next(struct disk *disk, uint64_t number)
{
    char name[DISK_NAME_MAX];
    struct disk_file *file = NULL;
    segment_name(name, number);
    const enum status status = disk->open(disk, name, 0, &file);
    if (status == STATUS_OK)
        disk->close(disk, file);
    return status == STATUS_NOT_FOUND ? STATUS_CORRUPT : status;
}

/* Where a scan has ended. */
struct scan_end {
    uint64_t segment, number;
    bool in_last_file;
};

/* CORRUPT: frames follow the place where the scan has ended, a file is cut or missing, or it has become another segment. */
static enum status scan_log(struct past_reader *reader, struct disk *disk, struct scan_end *end)
{
    struct segment_numbers numbers = {0};
    char name[DISK_NAME_MAX];
    bool ended = false;
    enum status status = segment_list(disk, "log-", &numbers);
    index_close(&reader->log);
    reader->number = 0;
    for (size_t i = 0; i < numbers.count && status == STATUS_OK; i++) {
        struct disk_file *file = NULL;
        bool goes_on = false;
        segment_name(name, numbers.list[i]);
        status = disk->open(disk, name, DISK_DIRECT, &file);
        if (status != STATUS_OK)
            break;
        if (!ended) {
            status = scan_file(reader, disk, file, &reader->log, &goes_on);
            *end = (struct scan_end){numbers.list[i], reader->number, i + 1 == numbers.count};
        }
        if (status == STATUS_OK && !ended)
            status = check_size(reader, disk, file);
        if (status == STATUS_OK && goes_on && end->in_last_file)
            status = check_next(disk, numbers.list[i] + 1);
        if (status == STATUS_OK && i == 0 && reader->log.segments_count > 0 &&
            reader->log.oldest != numbers.list[0]) {
            index_close(&reader->log);
            *end = (struct scan_end){.segment = numbers.list[0]};
            status = STATUS_CORRUPT;
        }
        if (status == STATUS_OK && !goes_on)
            status = check_rest(reader, disk, file, ended ? 0 : reader->end);
        ended = !goes_on;
        disk->close(disk, file);
    }
    mem_free(numbers.list);
    return status;
}

/* A node that runs packs, reuses and removes files, and writes behind the scan. So the log is damaged only if two scans in a
 * row end at the same frame. INCOMPLETE: all scans were disturbed. */
static enum status survey_log(struct past_reader *reader, struct disk *disk)
{
    struct scan_end before = {0};
    for (int i = 0; i < SCANS_MAX; i++) {
        struct scan_end end = {0};
        const enum status status = scan_log(reader, disk, &end);
        if (status != STATUS_CORRUPT && status != STATUS_NOT_FOUND)
            return status;
        const bool same_file = status == STATUS_CORRUPT && end.segment == before.segment;
        if (same_file && end.number == before.number)
            return status;
        if (same_file && end.number > before.number && end.in_last_file)
            return STATUS_OK; /* the log grows there */
        before = status == STATUS_CORRUPT ? end : (struct scan_end){0};
    }
    return STATUS_INCOMPLETE;
}

enum status past_reader_survey(struct past_reader *reader, struct disk *disk, struct buffer *out,
                               struct buffer *why)
{
    raft_index indexes[SURVEY_SNAPSHOTS];
    struct buffer snapshots = {0};
    char name[DISK_NAME_MAX];
    size_t published = 0;
    enum status status = survey_log(reader, disk);
    if (status == STATUS_INCOMPLETE) {
        buffer_append_text(why, "the files change faster than they can be read: ask the node, or stop it");
        return STATUS_IO;
    }
    /* The frames that are missing may have changed a row, or cut the entries before them. */
    if (status == STATUS_CORRUPT) {
        char text[120];
        snprintf(text, sizeof text, "the log is damaged after entry %llu: ask another node",
                 (unsigned long long)reader->log.last.index);
        buffer_append_text(why, text);
        return status;
    }
    if (status == STATUS_OK)
        status = snapshot_list(disk, indexes, SURVEY_SNAPSHOTS, &published);
    if (status != STATUS_OK || reader->log.segments_count == 0) {
        buffer_append_text(why,
                           status != STATUS_OK ? disk->error(disk) : "no log is here: name a node's directory");
        return status != STATUS_OK ? status : STATUS_NOT_FOUND;
    }
    past_files_list(&reader->files, disk);
    uint32_t count = (uint32_t)published;
    for (size_t i = 0; i < published; i++) {
        snapshot_name(name, indexes[i]);
        pack_array(&snapshots, 2);
        pack_u64(&snapshots, indexes[i]);
        pack_u64(&snapshots, past_file_bytes(disk, name));
    }
    const struct pack_fields fields = pack_fields(out);
    pack_put_u64(fields, "base", past_files_pack(&reader->files, &reader->log, &snapshots, &count));
    pack_put_u64(fields, "last", reader->log.last.index);
    pack_array(pack_put(fields, "snapshots"), count);
    buffer_append(out, snapshots.data, snapshots.size);
    buffer_close(&snapshots);
    return STATUS_OK;
}

/* Finds entries in the files of the past, because a running node has given their segment back since the survey. */
static bool locate_in_past(struct past_reader *reader, struct disk *disk, raft_index first, size_t bytes,
                           struct past_span *span)
{
    const struct log_index no_log = {0};
    if (past_files_locate(&reader->files, &no_log, first, reader->log.last.index, bytes, span))
        return true;
    reader->files.listed = false;
    past_files_list(&reader->files, disk);
    return past_files_locate(&reader->files, &no_log, first, reader->log.last.index, bytes, span);
}

enum status past_reader_records(struct past_reader *reader, struct disk *disk, raft_index first, size_t bytes,
                                struct buffer *records, struct buffer *why)
{
    struct past_span span;
    raft_index last = 0;
    const size_t said = why->size;
    bool found = past_files_locate(&reader->files, &reader->log, first, reader->log.last.index, bytes, &span);
    /* A running node may have packed the segment and reused the file that was open here, then given it back, then removed it. */
    for (int reads = 1; found; reads++) {
        const bool of_log = strncmp(span.file, "log-", 4) == 0;
        const enum status status = past_read(reader, disk, &span, bytes, records, &last, why);
        if ((status != STATUS_CORRUPT && status != STATUS_NOT_FOUND) || reads == PAST_READS_MAX)
            return status;
        why->size = said;
        if (status == STATUS_NOT_FOUND)
            found = of_log && locate_in_past(reader, disk, first, bytes, &span);
    }
    buffer_append_text(why, "that entry is no longer here");
    return STATUS_NOT_FOUND;
}
