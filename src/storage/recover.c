/* storage/recover.c - opens a storage: reads the log, cleans up after a crash, and makes log and snapshot agree. See
 * storage/storage.h, log.h. */
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/memory.h"
#include "base/trace.h"
#include "storage/log/packing.h"
#include "storage/repair/rewrite.h"
#include "storage/snapshot/snapshot_file.h"
#include "storage/storage_private.h"

/* --- results of the scan ------------------------------------------------------------------------------------------ */

static bool see_frame(void *context, const char *file, uint64_t offset, const struct frame *frame)
{
    struct storage *storage = context;
    const struct storage_base end = {.index = frame->last, .term = frame->last_term, .chain = frame->last_chain};
    const struct log_index *index = &storage->index;
    storage->failed = (frame->type == FRAME_ENTRIES && frame->first != index->last.index + 1) ||
                      (frame->type == FRAME_CUT && frame->last > index->last.index);
    if (storage->failed) {
        snprintf(storage->why, sizeof storage->why,
                 "file %s, offset %llu: the frame does not follow entry %llu; the log is damaged: start this node "
                 "while the other members run, so that it can repair the log",
                 file, (unsigned long long)offset, (unsigned long long)index->last.index);
        return false;
    }
    if (frame->type == FRAME_ENTRIES)
        index_add_place(&storage->index, frame, storage->tail.segment.number, offset);
    if (frame->type == FRAME_CUT)
        index_cut(&storage->index, &end);
    if (frame->type == FRAME_RESET) {
        index_reset(&storage->index, &end);
        chains_reset(&storage->chains, end.index, end.chain);
    }
    return true;
}

static bool same_base(const struct storage_base *left, const struct storage_base *right)
{
    return left->index == right->index && left->term == right->term && left->chain == right->chain;
}

static void see_file(void *context, size_t done, size_t files)
{
    struct storage_progress *progress = ((struct storage *)context)->progress;
    if (progress == NULL)
        return;
    atomic_store(&progress->files_done, done);
    atomic_store(&progress->files, files);
}

static bool see_segment(void *context, const char *file, const struct segment *segment)
{
    struct storage *storage = context;
    if (storage->index.segments_count > 0 && !same_base(&segment->base, &storage->index.last)) {
        storage->failed = true;
        snprintf(storage->why, sizeof storage->why,
                 "file %s, offset 0: the segment does not follow entry %llu; the log is damaged: start this node "
                 "while the other members run, so that it can repair the log",
                 file, (unsigned long long)storage->index.last.index);
        return false;
    }
    index_add_segment(&storage->index, segment);
    chains_put(&storage->chains, storage->index.last.index, storage->index.last.chain);
    storage->tail.segment = *segment;
    return true;
}

static bool see_record(void *context, const char *file, uint64_t offset, const struct entry *entry,
                       struct slice bytes)
{
    struct storage *storage = context;
    if (storage->failed)
        return false;
    const struct storage_base *last = &storage->index.last;
    storage->failed = entry->index != last->index + 1 || entry_chain(bytes, last->chain) != entry->chain;
    if (storage->failed) {
        snprintf(storage->why, sizeof storage->why,
                 "file %s, offset %llu: entry %llu does not follow the one before it; the log is damaged: start "
                 "this node while the other members run, so that it can repair the log",
                 file, (unsigned long long)offset, (unsigned long long)entry->index);
        return false;
    }
    index_add_entry(&storage->index, entry);
    chains_put(&storage->chains, entry->index, entry->chain);
    return true;
}

/* Begins a segment that has no frames yet. */
static enum status begin(struct storage *storage, const struct log_end *end)
{
    const bool resumes = end->headless && end->next;
    enum status status =
        resumes ? tail_resume(&storage->tail, end, &storage->index.last) : storage_finish_spare(storage, 0);
    if (status == STATUS_OK && !resumes)
        status = tail_roll(&storage->tail, &storage->index.last);
    if (status == STATUS_OK)
        index_add_segment(&storage->index, &storage->tail.segment);
    return status;
}

/* Opens the last segment for writing, and overwrites a torn end with zeros. */
static enum status open_last(struct storage *storage, const struct log_end *end)
{
    struct disk *disk = storage->disk;
    char name[DISK_NAME_MAX];
    storage->tail.segment = end->last;
    storage->tail.offset = end->offset;
    segment_name(name, end->segment);
    enum status status = disk->open(disk, name, DISK_DIRECT, &storage->tail.file);
    if (status != STATUS_OK || end->dirty == 0)
        return status;
    storage->torn = end->torn;
    return tail_zero(disk, storage->tail.file, end->offset, end->dirty);
}

/* Gives each file the size in its header again. Otherwise a later frame could end with the file, which counts as damage. */
static enum status restore_sizes(struct storage *storage)
{
    struct disk *disk = storage->disk;
    enum status status = STATUS_OK;
    for (size_t i = 0; i < storage->index.segments_count && status == STATUS_OK; i++) {
        const uint64_t bytes = storage->index.segments[i].bytes;
        struct disk_file *file = NULL;
        char name[DISK_NAME_MAX];
        uint64_t size = 0;
        segment_name(name, storage->index.oldest + i);
        if ((status = disk->open(disk, name, DISK_DIRECT, &file)) != STATUS_OK)
            break;
        status = disk->size(disk, file, &size);
        size -= size % DISK_BLOCK_BYTES;
        if (status == STATUS_OK && size < bytes) {
            LOG(LOG_WARN, "log", "file %s has lost unused space at its end; it is extended again", name);
            status = tail_zero(disk, file, size, bytes - size);
        }
        disk->close(disk, file);
    }
    return status;
}

/* Removes a segment whose header was never written. It holds nothing. */
static enum status remove_headless(struct disk *disk, uint64_t number)
{
    char name[DISK_NAME_MAX];
    segment_name(name, number);
    enum status status = disk->remove(disk, name);
    return status == STATUS_OK ? disk->sync_directory(disk) : status;
}

/* Runs after the scan: opens the last segment for writing, and cleans up after a crash. */
static enum status settle(struct storage *storage, const struct log_end *end)
{
    const bool resume = end->headless && end->next;
    const bool never_begun = end->headless && !end->next;
    enum status status = tail_find_free(&storage->tail);
    /* Free files without a segment are left of a log that is gone. Their frames must not pass for those of this one. */
    while (status == STATUS_OK && end->segment == 0 && storage->tail.free_count > 0)
        status = tail_drop_free(&storage->tail);
    storage->tail.number = end->number;
    storage->tail.segment = (struct segment){0};
    if (status == STATUS_OK && end->truncated)
        status = restore_sizes(storage);
    if (status == STATUS_OK && end->segment > 0 && !resume)
        status = open_last(storage, end);
    if (status == STATUS_OK && never_begun)
        status = remove_headless(storage->disk, end->segment + 1);
    return status == STATUS_OK && storage->tail.file == NULL ? begin(storage, end) : status;
}

void storage_close(struct storage *storage)
{
    struct disk *disk = storage->disk;
    if (storage->vote.file != NULL)
        vote_file_close(disk, &storage->vote);
    (void)storage_end_packing(storage);
    tail_close(&storage->tail);
    index_close(&storage->index);
    mem_free(storage->past.list);
    chains_close(&storage->chains);
    mem_free(storage->frame.bytes);
    mem_free(storage->beside.bytes);
    mem_free(storage);
}

static void say_disk(const struct storage *storage, enum status status, struct buffer *why)
{
    char text[640];
    static const char room[] = ": free that much space there, and start again";
    static const char mend[] = ": repair the disk, and start again";
    storage_tell(storage, status, storage->disk->error(storage->disk), text, sizeof text);
    buffer_append_text(why, text);
    if (status == STATUS_NO_SPACE)
        buffer_append(why, room, sizeof room - 1);
    else
        buffer_append(why, mend, sizeof mend - 1);
}

/* True if the log was made in place of one that is gone: it is empty, or the vote was made with it. Recover resets
 * such a log to the snapshot, and opens it again. */
static bool is_made_anew(const struct storage *storage, const struct log_end *end)
{
    if (end->segment > 1 || storage->index.places_count > 0)
        return false;
    if (storage->index.last.index == 0)
        return true;
    struct storage_vote_report vote;
    struct buffer why = {0};
    const bool never_voted = storage_check_vote(storage->disk, &vote, &why) == STATUS_OK && vote.term == 0;
    buffer_close(&why);
    return never_voted;
}

/* Nothing may be written to a log that ends before a committed entry. An invalid frame there may hold the last
 * copies of its intact records. A log that has lost a cut may end at a higher index, but in an earlier term. */
static enum status check_end(const struct storage *storage, const struct log_end *end,
                             struct storage_base committed, struct buffer *why)
{
    char name[DISK_NAME_MAX];
    char text[400];
    const struct storage_base last = storage->index.last;
    if ((last.index >= committed.index && last.term >= committed.term) ||
        (end->dirty == 0 && is_made_anew(storage, end)))
        return STATUS_OK;
    segment_name(name, end->segment);
    snprintf(text, sizeof text,
             "file %s, offset %llu: the frame is %s, and file committed says that the log had entry %llu; the log "
             "is damaged: start this node while the other members run, so that it can repair the log",
             name, (unsigned long long)end->offset, end->dirty > 0 ? "invalid" : "missing",
             (unsigned long long)committed.index);
    buffer_append_text(why, text);
    return STATUS_CORRUPT;
}

uint64_t storage_segment_bytes(uint64_t volume)
{
    uint64_t bytes = volume / STORAGE_VOLUME_SEGMENTS;
    bytes -= bytes % STORAGE_SEGMENT_BYTES_LEAST;
    if (bytes < STORAGE_SEGMENT_BYTES_LEAST)
        return STORAGE_SEGMENT_BYTES_LEAST;
    return bytes < STORAGE_SEGMENT_BYTES ? bytes : STORAGE_SEGMENT_BYTES;
}

static uint64_t default_bytes(struct disk *disk)
{
    uint64_t free = 0;
    uint64_t volume = 0;
    return disk->space(disk, &free, &volume) == STATUS_OK ? storage_segment_bytes(volume) : STORAGE_SEGMENT_BYTES;
}

enum status storage_open(struct disk *disk, const struct storage_options *options, struct storage **opened,
                         struct buffer *why)
{
    struct storage *storage = mem_zalloc(1, sizeof *storage);
    storage->disk = disk;
    storage->tail.disk = disk;
    storage->progress = options->progress;
    storage->tail.segment_bytes = options->segment_bytes > 0 ? options->segment_bytes : default_bytes(disk);
    CHECK(storage->tail.segment_bytes % DISK_BLOCK_BYTES == 0);
    CHECK(storage->tail.segment_bytes >= 4 * DISK_BLOCK_BYTES && storage->tail.segment_bytes <= SEGMENT_BYTES_MAX);
    prng_seed(&storage->tail.prng, options->seed);
    const struct log_visitor visitor = {.context = storage,
                                        .relied_on = true,
                                        .file = see_file,
                                        .segment = see_segment,
                                        .frame = see_frame,
                                        .record = see_record};
    struct log_end end = {0};
    /* If only the process ended, not the machine, its last changes of the directory may not be durable yet. From here
     * on the node relies on them. */
    enum status status = disk->sync_directory(disk);
    if (status == STATUS_OK)
        (void)disk->remove(disk, PACKING_FILE);
    if (status == STATUS_OK)
        status = rewrite_finish(disk, why);
    if (status == STATUS_OK)
        status = log_scan(disk, &visitor, &end, why);
    if (status == STATUS_OK && storage->failed) {
        buffer_append_text(why, storage->why);
        status = STATUS_CORRUPT;
    }
    if (status == STATUS_OK)
        status = check_end(storage, &end, options->committed, why);
    /* If the log has no segment, this node has promised nothing yet, and may make a new vote file. Otherwise the file
     * must exist. */
    if (status == STATUS_OK)
        status = vote_file_open(disk, end.segment == 0, &storage->vote, why);
    if (status == STATUS_OK)
        status = settle(storage, &end);
    if (status != STATUS_OK) {
        if (why->size == 0)
            say_disk(storage, status, why);
        storage_close(storage);
        return status;
    }
    for (size_t i = 0; i < storage->index.segments_count; i++)
        (void)segment_file_id(disk, storage->index.oldest + i, &storage->index.segments[i].file_id);
    storage->progress = NULL;
    *opened = storage;
    return STATUS_OK;
}

/* --- log and snapshot ---------------------------------------------------------------------------------------------------- */

static void say(struct buffer *why, const char *format, uint64_t first, uint64_t second)
{
    char line[512];
    int size = snprintf(line, sizeof line, format, (unsigned long long)first, (unsigned long long)second);
    buffer_append(why, line, (size_t)size);
}

/* Sets *held if the log holds the snapshot's last entry, or begins right after it. *held stays false if the log ends
 * before that entry, or has another history there. For damage, returns its status. */
static enum status holds(struct storage *storage, const struct storage_base *snapshot, bool *held,
                         struct buffer *why)
{
    *held = false;
    if (storage->index.last.index < snapshot->index)
        return STATUS_OK;
    struct storage_base at;
    enum status status = storage_chain_at(storage, snapshot->index, &at);
    if (status != STATUS_OK) {
        buffer_append_text(why, storage->why);
        return status;
    }
    *held = same_base(&at, snapshot);
    if (!*held && (at.term == snapshot->term || at.index == index_base(&storage->index).index)) {
        char name[DISK_NAME_MAX];
        char line[400];
        snapshot_name(name, snapshot->index);
        snprintf(line, sizeof line,
                 "file %s and the files log-* differ at entry %llu: one of them is damaged, or an older copy that "
                 "was put back; set the directory aside and replace the node",
                 name, (unsigned long long)snapshot->index);
        buffer_append_text(why, line);
        return STATUS_CORRUPT;
    }
    return STATUS_OK;
}

enum status storage_settle_snapshot(struct storage *storage, const struct storage_base *snapshot, bool *reset,
                                    struct buffer *why)
{
    bool held = false;
    *reset = false;
    raft_index base = index_base(&storage->index).index;
    if (base > snapshot->index) {
        say(why,
            "the log begins after entry %llu, but the newest snapshot here ends with entry %llu: the entries "
            "between them are gone; put the missing file snapshot-* or log-* back, or set the directory aside and "
            "replace the node",
            base, snapshot->index);
        return STATUS_CORRUPT;
    }
    enum status status = holds(storage, snapshot, &held, why);
    if (status != STATUS_OK || held)
        return status;
    const struct storage_write write = {.reset = true, .base = *snapshot};
    status = storage_write(storage, &write);
    *reset = status == STATUS_OK;
    if (*reset)
        chains_reset(&storage->chains, snapshot->index, snapshot->chain);
    else
        buffer_append_text(why, storage_why(storage));
    return status;
}

raft_index storage_last_token(const struct storage *storage)
{
    return storage->index.last_token;
}

struct log_seal storage_last_seal(const struct storage *storage)
{
    return storage->index.last_seal;
}
