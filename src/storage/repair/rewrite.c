/* storage/repair/rewrite.c - see storage/repair/rewrite.h. */
#include "storage/repair/rewrite.h"

#include <stdio.h>
#include <string.h>

#include "base/memory.h"
#include "storage/archive/past_files.h"

static const char new_prefix[] = "log-new-";
static const char mark_name[] = "log-rewritten";

static void name_of(char name[DISK_NAME_MAX], const char *prefix, uint64_t number)
{
    snprintf(name, DISK_NAME_MAX, "%s%08llx", prefix, (unsigned long long)number);
}

/* Removes the listed files that have a number below `below`. */
static enum status remove_listed(struct disk *disk, const char *prefix, const struct segment_numbers *numbers,
                                 uint64_t below)
{
    char name[DISK_NAME_MAX];
    enum status status = STATUS_OK;
    for (size_t i = 0; i < numbers->count && numbers->list[i] < below && status == STATUS_OK; i++) {
        name_of(name, prefix, numbers->list[i]);
        status = disk->remove(disk, name);
    }
    return status;
}

static enum status remove_all(struct disk *disk, const char *prefix)
{
    struct segment_numbers numbers = {0};
    enum status status = segment_list(disk, prefix, &numbers);
    if (status == STATUS_OK)
        status = remove_listed(disk, prefix, &numbers, UINT64_MAX);
    mem_free(numbers.list);
    return status;
}

static enum status put_in_place(struct disk *disk, uint64_t first)
{
    char from[DISK_NAME_MAX];
    struct segment_numbers numbers = {0};
    struct segment_numbers old = {0}; /* listed first: beside the new log, a destroyed segment would look foreign */
    enum status status = segment_list(disk, "log-", &old);
    if (status == STATUS_OK)
        status = segment_list(disk, new_prefix, &numbers);
    for (size_t i = 0; i < numbers.count && status == STATUS_OK; i++) {
        name_of(from, new_prefix, numbers.list[i]);
        status = names_rename_to_segment(disk, from, numbers.list[i]);
    }
    mem_free(numbers.list);
    if (status == STATUS_OK)
        status = remove_listed(disk, "log-", &old, first);
    mem_free(old.list);
    if (status == STATUS_OK)
        status = disk->sync_directory(disk);
    if (status == STATUS_OK)
        status = disk->remove(disk, mark_name);
    return status == STATUS_OK ? disk->sync_directory(disk) : status;
}

enum status rewrite_finish(struct disk *disk, struct buffer *why)
{
    struct buffer content = {0};
    uint64_t first = 0;
    enum status status = storage_get_file(disk, mark_name, &content);
    if (status == STATUS_OK && content.size != sizeof first)
        status = STATUS_CORRUPT;
    if (status == STATUS_OK)
        memcpy(&first, content.data, sizeof first);
    buffer_close(&content);
    if (status == STATUS_CORRUPT)
        buffer_append_text(why, "file log-rewritten, offset 0: it is damaged, so this node cannot know which of "
                                "its logs is valid: set the directory aside and replace the node");
    if (status == STATUS_NOT_FOUND)
        return remove_all(disk, new_prefix);
    return status == STATUS_OK ? put_in_place(disk, first) : status;
}

/* --- writing ------------------------------------------------------------------------------------------------------ */

static uint8_t *add_zeros(struct rewrite *rewrite, size_t size)
{
    uint8_t *at = buffer_reserve(&rewrite->bytes, size);
    memset(at, 0, size);
    rewrite->bytes.size += size;
    return at;
}

static void begin_segment(struct rewrite *rewrite, uint64_t number, uint64_t salt)
{
    rewrite->segment =
        (struct segment){.number = number, .salt = salt, .before = rewrite->write_number, .base = rewrite->last};
    buffer_clear(&rewrite->bytes);
    (void)add_zeros(rewrite, DISK_BLOCK_BYTES);
}

static void add_frame(struct rewrite *rewrite, struct frame frame, struct slice records)
{
    frame.salt = rewrite->segment.salt;
    frame.synced = rewrite->write_number;
    frame.number = ++rewrite->write_number;
    frame.bytes = (uint32_t)(FRAME_HEADER_BYTES + records.size);
    if (frame.type != FRAME_NEXT) {
        frame.last = rewrite->last.index;
        frame.last_term = rewrite->last.term;
        frame.last_chain = rewrite->last.chain;
    }
    uint8_t *at = add_zeros(rewrite, (size_t)frame_space(frame.bytes));
    frame_encode(at, &frame);
    if (records.size > 0)
        memcpy(at + FRAME_HEADER_BYTES, records.data, records.size);
}

static enum status write_segment(struct rewrite *rewrite)
{
    struct disk *disk = rewrite->disk;
    struct disk_file *file = NULL;
    char name[DISK_NAME_MAX];
    name_of(name, new_prefix, rewrite->segment.number);
    rewrite->segment.bytes = rewrite->bytes.size;
    segment_encode(rewrite->bytes.data, &rewrite->segment);
    enum status status = disk->open(disk, name, DISK_CREATE | DISK_EXCLUSIVE, &file);
    if (status != STATUS_OK)
        return status;
    status = disk->write_at(disk, file, 0, rewrite->bytes.data, rewrite->bytes.size);
    if (status == STATUS_OK)
        status = disk->sync(disk, file);
    disk->close(disk, file);
    return status;
}

enum status rewrite_begin(struct rewrite *rewrite, struct disk *disk, const struct storage_options *options,
                          uint64_t newest, uint64_t write_number, const struct storage_base *base)
{
    *rewrite = (struct rewrite){.disk = disk,
                                .segment_bytes = options->segment_bytes > 0 ? options->segment_bytes
                                                                            : STORAGE_SEGMENT_BYTES_LEAST,
                                .first = newest + 2,
                                .write_number = write_number,
                                .last = *base};
    prng_seed(&rewrite->prng, options->seed);
    begin_segment(rewrite, rewrite->first, prng_next(&rewrite->prng));
    past_files_remove_all(disk);
    enum status status = disk->remove(disk, "log-spare");
    if (status == STATUS_OK || status == STATUS_NOT_FOUND)
        status = remove_all(disk, "log-free-");
    return status;
}

enum status rewrite_add(struct rewrite *rewrite, struct slice records)
{
    if (rewrite->bytes.size >= rewrite->segment_bytes) {
        const uint64_t salt = prng_next(&rewrite->prng);
        add_frame(rewrite, (struct frame){.type = FRAME_NEXT, .first = salt}, slice_make(NULL, 0));
        const enum status status = write_segment(rewrite);
        if (status != STATUS_OK)
            return status;
        begin_segment(rewrite, rewrite->segment.number + 1, salt);
    }
    struct frame frame = {.type = FRAME_ENTRIES, .first = rewrite->last.index + 1};
    struct entry entry;
    for (size_t at = 0; at < records.size; at += entry.size, frame.count++) {
        if (entry_decode(slice_make(records.data + at, records.size - at), &entry) != STATUS_OK ||
            entry.index != rewrite->last.index + 1 ||
            entry_chain(slice_make(records.data + at, entry.size), rewrite->last.chain) != entry.chain)
            return STATUS_CORRUPT;
        rewrite->last = (struct storage_base){entry.index, entry.term, entry.chain};
    }
    if (frame.count > 0)
        add_frame(rewrite, frame, records);
    return STATUS_OK;
}

enum status rewrite_commit(struct rewrite *rewrite)
{
    struct disk *disk = rewrite->disk;
    (void)add_zeros(rewrite, DISK_BLOCK_BYTES); /* for the next frame */
    enum status status = write_segment(rewrite);
    if (status == STATUS_OK)
        status = disk->sync_directory(disk);
    if (status == STATUS_OK)
        status = storage_put_file(disk, mark_name, slice_make(&rewrite->first, sizeof rewrite->first));
    return status == STATUS_OK ? put_in_place(disk, rewrite->first) : status;
}

void rewrite_close(struct rewrite *rewrite)
{
    buffer_close(&rewrite->bytes);
}
