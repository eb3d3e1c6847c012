/* storage/names.c - see storage/names.h. */
#include "storage/names.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "storage/disk/ballast.h"
#include "storage/log/log.h"
#include "storage/repair/mend.h"
#include "storage/log/packing.h"
#include "storage/archive/past_files.h"
#include "storage/snapshot/snapshot_file.h"
#include "storage/vote_file.h"

enum {
    SEGMENT_DIGITS = 8,
    SNAPSHOT_DIGITS = 16,
    DATE_LEAST = 0x01000000, /* eight digits of a date, in any order, are at least this number */
    FOREIGN_NAMED_MAX = 8
};

/* Returns the number in a name that is `prefix`, exactly `digits` lowercase hex digits, and `suffix`; 0: another name. */
static uint64_t number_in(const char *name, const char *prefix, size_t digits, const char *suffix)
{
    const size_t at = strlen(prefix);
    if (strncmp(name, prefix, at) != 0 || strspn(name + at, "0123456789abcdef") != digits ||
        strcmp(name + at + digits, suffix) != 0)
        return 0;
    return strtoull(name + at, NULL, 16);
}

raft_index names_snapshot_index(const char *name)
{
    const uint64_t index = number_in(name, "snapshot-", SNAPSHOT_DIGITS, "");
    return index <= RAFT_NUMBER_MAX ? index : 0;
}

/* --- numbered files of the log ------------------------------------------------------------------------------------ */

/* A segment consists of whole blocks, so it is not read here. If one was truncated, it still has zeros in its header. */
static bool is_text_file(struct disk *disk, const char *name)
{
    uint8_t start[DISK_BLOCK_BYTES];
    struct disk_file *file = NULL;
    uint64_t bytes = 0;
    size_t got = 0;
    if (disk->open(disk, name, 0, &file) != STATUS_OK)
        return false;
    const bool is_text = disk->size(disk, file, &bytes) == STATUS_OK && bytes % DISK_BLOCK_BYTES != 0 &&
                         disk->read_at(disk, file, 0, start, sizeof start, &got) == STATUS_OK &&
                         memchr(start, 0, got) == NULL;
    disk->close(disk, file);
    return is_text;
}

enum status names_rename_to_segment(struct disk *disk, const char *from, uint64_t number)
{
    char name[DISK_NAME_MAX];
    char aside[DISK_NAME_MAX];
    segment_name(name, number);
    snprintf(aside, sizeof aside, "%.32s.foreign", name);
    const enum status status = is_text_file(disk, name) ? disk->rename(disk, name, aside) : STATUS_OK;
    return status == STATUS_OK ? disk->rename(disk, from, name) : status;
}

/* True if the file has the header of the segment `number`, or may be that segment with a damaged header. Also if it is the
 * segment `missing` under a wrong name, because its records may be the only copies. */
static bool may_be_segment(struct disk *disk, const char *prefix, uint64_t number, uint64_t missing)
{
    char name[DISK_NAME_MAX];
    struct disk_file *file = NULL;
    struct segment segment;
    struct frame frame;
    size_t got = 0;
    snprintf(name, sizeof name, "%s%08llx", prefix, (unsigned long long)number);
    if (disk->open(disk, name, 0, &file) != STATUS_OK)
        return number < DATE_LEAST;
    uint8_t *blocks = mem_alloc_aligned(DISK_BLOCK_BYTES, 2 * DISK_BLOCK_BYTES);
    const enum status status = unreadable_read_around(disk, file, 0, blocks, 2 * DISK_BLOCK_BYTES, &got, NULL);
    disk->close(disk, file);
    bool may_be = number < DATE_LEAST && (status != STATUS_OK || memchr(blocks, 0, got) != NULL); /* not text */
    if (status == STATUS_OK && got >= DISK_BLOCK_BYTES && segment_decode(blocks, &segment))
        may_be = segment.number == number || (segment.number == missing && number < DATE_LEAST);
    else if (status == STATUS_OK && got == 2 * DISK_BLOCK_BYTES)
        may_be |= frame_decode(blocks + DISK_BLOCK_BYTES, &frame);
    mem_free(blocks);
    return may_be;
}

struct candidates {
    const char *prefix;
    struct segment_numbers *numbers;
};

static void note_candidate(void *context, const char *name)
{
    const struct candidates *candidates = context;
    struct segment_numbers *numbers = candidates->numbers;
    const uint64_t number = number_in(name, candidates->prefix, SEGMENT_DIGITS, "");
    if (number == 0)
        return;
    numbers->list = mem_realloc(numbers->list, (numbers->count + 1) * sizeof *numbers->list);
    numbers->list[numbers->count++] = number;
}

size_t segment_count_names(struct disk *disk)
{
    struct segment_numbers numbers = {0};
    const enum status status = disk->list(disk, note_candidate, &(struct candidates){"log-", &numbers});
    mem_free(numbers.list);
    return status == STATUS_OK ? numbers.count : 0;
}

enum status segment_list(struct disk *disk, const char *prefix, struct segment_numbers *numbers)
{
    const enum status status = disk->list(disk, note_candidate, &(struct candidates){prefix, numbers});
    uint64_t *list = numbers->list;
    size_t count = 0;
    for (size_t i = 0; i < numbers->count; i++) {
        char name[DISK_NAME_MAX];
        segment_name(name, list[i]);
        if (strcmp(prefix, "log-") != 0 || !is_text_file(disk, name))
            list[count++] = list[i];
    }
    numbers->count = 0;
    for (size_t from = 0, to = 0; from < count; from = to) {
        for (to = from + 1; to < count && list[to] == list[to - 1] + 1;)
            to++;
        /* Free and unfinished files are not numbered consecutively, and may have any contents. */
        bool own = list[from] < DATE_LEAST && (to - from == count || strcmp(prefix, "log-") != 0);
        const uint64_t missing = numbers->count > 0 ? list[numbers->count - 1] + 1 : 0;
        for (size_t i = from; i < to && !own; i++)
            own = may_be_segment(disk, prefix, list[i], missing);
        for (size_t i = from; i < to && own; i++)
            list[numbers->count++] = list[i];
    }
    return status;
}

/* --- all files ---------------------------------------------------------------------------------------------------- */

static const char *const numbered_prefixes[] = {"log-", "log-free-", "log-new-"};
enum { NUMBERED_KINDS = sizeof numbered_prefixes / sizeof *numbered_prefixes };

static const struct {
    const char *name;
    enum file_kind kind;
    bool has_draft; /* storage_put_file writes it as NAME.new first */
} fixed_names[] = {{VOTE_FILE, FILE_LOG, false},
                   {"log-spare", FILE_LOG, false},
                   {PACKING_FILE, FILE_LOG, false},
                   {"log-rewritten", FILE_LOG, true},
                   {BALLAST_FILE, FILE_OTHER, false},
                   {"LOCK", FILE_OTHER, false},
                   {VOTE_FILE ".replaced", FILE_OTHER, false},
                   {SNAPSHOT_NEW, FILE_OTHER, false},
                   {SNAPSHOT_IN, FILE_OTHER, false},
                   {SNAPSHOT_OLD, FILE_OTHER, false},
                   {"identity", FILE_OTHER, true},
                   {IDENTITY_NEXT, FILE_OTHER, true},
                   {IDENTITY_RESTORED, FILE_OTHER, true},
                   {IDENTITY_RECOVERING, FILE_OTHER, true},
                   {IDENTITY_FOUNDER, FILE_OTHER, false},
                   {MEND_KEPT_FILE, FILE_OTHER, true},
                   {"bundles", FILE_OTHER, true},
                   {"committed", FILE_OTHER, true},
                   {"crashed-at", FILE_OTHER, false},
                   {"mended-at", FILE_OTHER, true},
                   {"moved", FILE_OTHER, true}};

struct classifier {
    struct segment_numbers numbered[NUMBERED_KINDS];
    void (*each)(void *context, const char *name, enum file_kind kind);
    void *context;
};

static enum file_kind kind_of(const struct classifier *classifier, const char *name)
{
    struct past_file archived;
    for (size_t i = 0; i < sizeof fixed_names / sizeof *fixed_names; i++) {
        const size_t size = strlen(fixed_names[i].name);
        if (strncmp(name, fixed_names[i].name, size) == 0 &&
            (name[size] == 0 || (fixed_names[i].has_draft && strcmp(name + size, ".new") == 0)))
            return fixed_names[i].kind;
    }
    for (size_t i = 0; i < NUMBERED_KINDS; i++) {
        const uint64_t number = number_in(name, numbered_prefixes[i], SEGMENT_DIGITS, "");
        for (size_t j = 0; number != 0 && j < classifier->numbered[i].count; j++)
            if (classifier->numbered[i].list[j] == number)
                return FILE_LOG;
    }
    if (names_snapshot_index(name) != 0)
        return FILE_SNAPSHOT;
    const bool replaced = number_in(name, "log-", SEGMENT_DIGITS, ".replaced") != 0;
    return replaced || past_file_of_name(name, &archived) ? FILE_OTHER : FILE_FOREIGN;
}

static void classify(void *context, const char *name)
{
    const struct classifier *classifier = context;
    classifier->each(classifier->context, name, kind_of(classifier, name));
}

enum status names_list(struct disk *disk, void (*each)(void *context, const char *name, enum file_kind kind),
                       void *context)
{
    struct classifier classifier = {.each = each, .context = context};
    enum status status = STATUS_OK;
    for (size_t i = 0; i < NUMBERED_KINDS && status == STATUS_OK; i++)
        status = segment_list(disk, numbered_prefixes[i], &classifier.numbered[i]);
    if (status == STATUS_OK)
        status = disk->list(disk, classify, &classifier);
    for (size_t i = 0; i < NUMBERED_KINDS; i++)
        mem_free(classifier.numbered[i].list);
    return status;
}

struct description {
    struct buffer *text;
    size_t count;
};

static void describe(void *context, const char *name, enum file_kind kind)
{
    struct description *description = context;
    if (kind != FILE_FOREIGN || strncmp(name, NAMES_ASIDE, strlen(NAMES_ASIDE)) == 0 ||
        ++description->count > FOREIGN_NAMED_MAX)
        return;
    buffer_append_text(description->text, description->count > 1 ? ", " : "");
    buffer_append_text(description->text, name);
}

void names_describe_foreign(struct disk *disk, struct buffer *text)
{
    char more[40];
    struct description description = {.text = text};
    if (names_list(disk, describe, &description) != STATUS_OK || description.count <= FOREIGN_NAMED_MAX)
        return;
    snprintf(more, sizeof more, ", and %zu more", description.count - FOREIGN_NAMED_MAX);
    buffer_append_text(text, more);
}
