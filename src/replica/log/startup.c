/* replica/log/startup.c - see replica/log/startup.h. */
#include "replica/log/startup.h"

#include <stdio.h>
#include <string.h>

#include "base/checksum.h"
#include "base/trace.h"
#include "replica/log/remake.h"
#include "replica/old/trials.h"
#include "replica/replica.h"

/* The files and options of a start, and its findings so far. */
struct start {
    struct disk *disk;
    struct storage *storage;
    const struct machine_options *options;
    struct snapshot_progress *progress;
    struct snapshot_built *built;
    raft_index indexes[RECOVERED_FILES_MAX]; /* of the snapshot files, newest first */
    size_t count;
    struct replica_recovered *recovered;
    struct snapshot_head head; /* of the snapshot that the node begins with */
};

static enum status say_numbers(struct buffer *why, const char *format, uint64_t first, uint64_t second)
{
    char text[400];
    snprintf(text, sizeof text, format, (unsigned long long)first, (unsigned long long)second);
    buffer_append_text(why, text);
    return STATUS_CORRUPT;
}

enum status replica_check_terms(const struct storage *storage, struct buffer *why)
{
    const struct raft_run *runs = NULL;
    const size_t count = storage_runs(storage, &runs);
    raft_term last = storage_base(storage).term;
    raft_term term = 0;
    node_id voted_for = 0;
    storage_vote(storage, &term, &voted_for);
    for (size_t i = 0; i < count; last = runs[i++].term)
        if (runs[i].term < last)
            return say_numbers(why,
                               "entry %llu of the log is of term %llu, and the one before it of a later one; the "
                               "log is damaged: set the directory aside and replace the node",
                               runs[i].first, runs[i].term);
    /* Both are written together, the vote first. */
    if (count == 0 || last <= term)
        return STATUS_OK;
    return say_numbers(why,
                       "file vote is of term %llu, and the log has entries of term %llu: an older copy of the file "
                       "was put back, so this node cannot know how it has voted since; put the newer one back, or "
                       "set the directory aside and replace the node",
                       term, last);
}

/* Removes files that a crash may have left unfinished, and all snapshots but the one that the node begins with: that one
 * and the log hold all that they held. If the node begins without a file, they stay, and so does a finished SNAPSHOT_NEW. */
static void clean(const struct start *start)
{
    struct disk *disk = start->disk;
    const bool keeps = start->recovered->lacks_file;
    char name[DISK_NAME_MAX];
    struct snapshot_seal seal;
    bool removed = disk->remove(disk, SNAPSHOT_OLD) == STATUS_OK;
    if (!keeps || snapshot_read_seal(disk, SNAPSHOT_NEW, &seal) != STATUS_OK)
        removed |= disk->remove(disk, SNAPSHOT_NEW) == STATUS_OK;
    for (size_t i = 0; i < start->count && !keeps; i++) {
        snapshot_name(name, start->indexes[i]);
        if (start->indexes[i] != start->recovered->file.index)
            removed |= disk->remove(disk, name) == STATUS_OK;
    }
    if (removed)
        (void)disk->sync_directory(disk);
}

static void take_head(struct replica_recovered *recovered, const struct snapshot_head *head)
{
    recovered->file.index = head->index;
    recovered->file.term = head->term;
    recovered->cluster_id = head->cluster_id;
    recovered->configuration_index = head->configuration_index;
    recovered->stamp_ms = head->stamp_ms;
}

void snapshot_built_close(struct snapshot_built *built)
{
    if (built->machine != NULL)
        machine_free(built->machine);
    buffer_close(&built->configuration);
    *built = (struct snapshot_built){0};
}

static enum status build(struct start *start, raft_index index, const char *name, struct buffer *why)
{
    struct replica_recovered *recovered = start->recovered;
    struct snapshot_built *built = start->built;
    if (built->machine == NULL || built->index != index) {
        LOG(LOG_INFO, "snapshot", "this node reads its snapshot, file %s", name);
        atomic_store(&start->progress->rows_done, 0);
        return snapshot_build(start->disk, name, start->options, start->progress, &recovered->machine, &start->head,
                              &recovered->configuration, why);
    }
    recovered->machine = built->machine;
    built->machine = NULL;
    start->head = built->head;
    buffer_append(&recovered->configuration, built->configuration.data, built->configuration.size);
    start->head.configuration = buffer_slice(&recovered->configuration);
    return STATUS_OK;
}

/* Builds the machine from the file of this index. After a failure, nothing is changed but `why`. */
static enum status load(struct start *start, raft_index index, struct buffer *why)
{
    struct replica_recovered *recovered = start->recovered;
    char name[DISK_NAME_MAX];
    struct snapshot_seal seal = {0};
    uint64_t head_hash = 0;
    snapshot_name(name, index);
    enum status status = snapshot_find_seal(start->disk, name, &seal, why);
    if (status == STATUS_OK)
        status = snapshot_hash_head(start->disk, name, &head_hash, why);
    if (status == STATUS_OK)
        status = build(start, index, name, why);
    if (status != STATUS_OK)
        return status;
    recovered->file =
        (struct message_snapshot){.bytes = seal.file_bytes, .hash = seal.hash, .head_hash = head_hash};
    take_head(recovered, &start->head);
    LOG(LOG_INFO, "snapshot", "this node has read its snapshot at entry %llu: %llu rows",
        (unsigned long long)start->head.index, (unsigned long long)start->head.rows);
    return STATUS_OK;
}

/* --- when the newest snapshot is damaged ----------------------------------------------------------------------------------- */

bool replica_snapshot_is_damaged(struct disk *disk, raft_index index, char damage[RECOVERED_DAMAGE_BYTES])
{
    char name[DISK_NAME_MAX];
    struct snapshot_scrub scrub = {0};
    struct buffer why = {0};
    snapshot_name(name, index);
    const bool damaged = snapshot_scrub(disk, name, UINT64_MAX, &scrub, &why) == STATUS_CORRUPT;
    if (damaged)
        snprintf(damage, RECOVERED_DAMAGE_BYTES, "%.*s", (int)why.size, (const char *)why.data);
    buffer_close(&why);
    return damaged;
}

/* Gives the log's entry at `index`, or the one before its first. False: it has none there. */
static bool find_entry(struct storage *storage, raft_index index, struct storage_base *at)
{
    struct buffer bytes = {0};
    struct entry entry;
    raft_index got = 0;
    *at = storage_base(storage);
    if (index <= at->index || index > storage_last_index(storage))
        return index == at->index;
    const bool found = storage_read(storage, index, index, 1, &bytes, &got) == STATUS_OK &&
                       entry_peek(buffer_slice(&bytes), &entry) == STATUS_OK;
    if (found)
        *at = (struct storage_base){.index = index, .term = entry.term, .chain = entry.chain};
    buffer_close(&bytes);
    return found;
}

/* Reads the head of a published file. False: it is damaged. */
static bool read_head(struct disk *disk, raft_index index, struct snapshot_head *head, struct buffer *configuration)
{
    char name[DISK_NAME_MAX];
    struct buffer ignored = {0};
    snapshot_name(name, index);
    const bool whole = snapshot_read_head(disk, name, head, configuration, &ignored) == STATUS_OK;
    buffer_close(&ignored);
    return whole;
}

static bool log_goes_on_from(struct storage *storage, raft_index index, const struct snapshot_head *head)
{
    struct storage_base at;
    return head->index == index && find_entry(storage, index, &at) && at.term == head->term &&
           at.chain == head->chain;
}

/* Loads the newest of the older snapshots that the log goes on from. False: there is none. */
static bool load_older(struct start *start)
{
    struct buffer ignored = {0};
    struct snapshot_head head;
    bool loaded = false;
    for (size_t i = 1; i < start->count && !loaded; i++) {
        const raft_index index = start->indexes[i];
        loaded = read_head(start->disk, index, &head, NULL) && log_goes_on_from(start->storage, index, &head) &&
                 load(start, index, &ignored) == STATUS_OK;
    }
    buffer_close(&ignored);
    return loaded;
}

/* The node begins at start->head, though no file of that index can be used. */
static void begin_without_file(struct start *start)
{
    struct replica_recovered *recovered = start->recovered;
    char name[DISK_NAME_MAX];
    struct disk_file *file = NULL;
    take_head(recovered, &start->head);
    recovered->lacks_file = true;
    for (size_t i = 0, count = 0; i < start->count; i++)
        if (start->indexes[i] != recovered->file.index)
            recovered->unused[count++] = start->indexes[i];
    snapshot_name(name, start->indexes[0]);
    if (start->disk->open(start->disk, name, 0, &file) != STATUS_OK)
        return;
    if (start->disk->size(start->disk, file, &recovered->file.bytes) != STATUS_OK)
        recovered->file.bytes = 0;
    start->disk->close(start->disk, file);
}

/* Makes the state from the past. `head`: of the damaged file; NULL: that is gone, too. Then only the entries up to the log's
 * base are known to be committed, and the state stays in memory until a majority confirms it. False: the past does not help. */
static bool load_remade(struct start *start, const struct snapshot_head *head)
{
    struct buffer ignored = {0};
    struct committed_entry noted;
    const struct remake how = {
        .disk = start->disk,
        .storage = start->storage,
        .options = start->options,
        .progress = start->progress,
        .least = head != NULL ? head->index : storage_base(start->storage).index,
        .digest = head != NULL ? &head->digest : NULL,
        .dialect = dialect_of_fingerprint(head != NULL ? head->fingerprint
                                                       : storage_last_seal(start->storage).fingerprint),
        .committed = committed_load(start->disk, &noted) == STATUS_OK ? noted.index : 0};
    struct machine *machine = remake_state(&how);
    if (machine == NULL)
        return false;
    if (head == NULL) {
        struct machine_frozen *frozen = machine_freeze(machine);
        start->head = *machine_frozen_head(frozen);
        buffer_append(&start->recovered->configuration, start->head.configuration.data,
                      start->head.configuration.size);
        machine_thaw(machine, frozen);
        start->recovered->machine = machine;
        begin_without_file(start);
        return true;
    }
    machine_free(machine);
    const bool loaded = load(start, head->index, &ignored) == STATUS_OK;
    buffer_close(&ignored);
    return loaded;
}

/* As load_remade, in place of the newest file. Does nothing if that file contradicts the log. */
static bool remake_newest(struct start *start)
{
    struct snapshot_head head;
    if (!read_head(start->disk, start->indexes[0], &head, NULL))
        return load_remade(start, NULL);
    return log_goes_on_from(start->storage, start->indexes[0], &head) && load_remade(start, &head);
}

static enum status refuse(const struct start *start, const char *what, struct buffer *why)
{
    buffer_append_text(why, start->recovered->damage);
    buffer_append_text(why, what);
    buffer_append_text(why, REPLICA_SNAPSHOT_ADVICE);
    return STATUS_CORRUPT;
}

/* Begins with no state: at the damaged snapshot's last entry if its head is whole, else at the log's base. */
static enum status begin_lost(struct start *start, struct buffer *why)
{
    struct replica_recovered *recovered = start->recovered;
    const struct storage_base base = storage_base(start->storage);
    const raft_index newest = start->indexes[0];
    struct machine_options options = *start->options;
    char text[RECOVERED_DAMAGE_BYTES];
    recovered->headless = !read_head(start->disk, newest, &start->head, &recovered->configuration);
    if (recovered->headless)
        start->head = (struct snapshot_head){.index = base.index, .term = base.term, .chain = base.chain};
    else if (!log_goes_on_from(start->storage, newest, &start->head))
        return refuse(start, "; and its last entry differs from the log's", why);
    else if (start->head.runtime > machine_runtime_newest(&options))
        return refuse(start, "; and a newer version wrote it", why);
    begin_without_file(start);
    recovered->lost = true;
    snprintf(text, sizeof text,
             "%.140s; it waits for the state of a leader; keep its directory, which may hold the only copy "
             "(tidelock help repair)",
             recovered->damage);
    options.runtime = start->head.runtime;
    recovered->machine = machine_new_lost(&options, recovered->file.index, text);
    return STATUS_OK;
}

static enum status do_without_newest(struct start *start, struct buffer *why)
{
    struct replica_recovered *recovered = start->recovered;
    /* The snapshot was being installed, or the log has lost its end: then the file alone holds those entries. */
    if (start->indexes[0] > storage_last_index(start->storage))
        return refuse(start, "; and the log ends before this snapshot does", why);
    const bool older = load_older(start);
    const bool is_cut = storage_base(start->storage).index > 0;
    if (!older && is_cut && !remake_newest(start))
        return begin_lost(start, why);
    LOG(LOG_ERROR, "snapshot", "%s; this node rebuilds its state from %s", recovered->damage,
        older    ? "an older snapshot and the log"
        : is_cut ? "its archive and the log"
                 : "the log, which is intact");
    return STATUS_OK;
}

/* --- the start ------------------------------------------------------------------------------------------------------------- */

static enum status find_state(struct start *start, struct buffer *why)
{
    const size_t said = why->size;
    const raft_index base = storage_base(start->storage).index;
    const raft_index newest = start->count > 0 ? start->indexes[0] : 0;
    if (newest < base && load_remade(start, NULL)) {
        LOG(LOG_ERROR, "snapshot",
            "a file snapshot-* is missing; this node rebuilds its state from its archive and the log");
        return STATUS_OK;
    }
    if (newest < base)
        return say_numbers(why,
                           "a file snapshot-* or log-* is missing: the log begins after entry %llu, but the newest "
                           "snapshot here ends with entry %llu; put the file back",
                           base, newest);
    const enum status status = start->count > 0 ? load(start, newest, why) : STATUS_OK;
    if (status != STATUS_OK && replica_snapshot_is_damaged(start->disk, newest, start->recovered->damage)) {
        why->size = said;
        return do_without_newest(start, why);
    }
    if (status == STATUS_CORRUPT || status == STATUS_INVALID)
        buffer_append_text(why, REPLICA_SNAPSHOT_ADVICE);
    return status;
}

enum status replica_recover(struct disk *disk, struct storage *storage, const struct machine_options *options,
                            struct snapshot_progress *progress, struct snapshot_built *built,
                            struct replica_recovered *recovered, struct buffer *why)
{
    struct start start = {.disk = disk,
                          .storage = storage,
                          .options = options,
                          .progress = progress,
                          .built = built,
                          .recovered = recovered};
    bool reset = false;
    *recovered = (struct replica_recovered){0};
    enum status status = snapshot_list(disk, start.indexes, RECOVERED_FILES_MAX, &start.count);
    if (status != STATUS_OK)
        buffer_append_text(why, disk->error(disk));
    if (status == STATUS_OK)
        status = find_state(&start, why);
    const struct storage_base base = {
        .index = start.head.index, .term = start.head.term, .chain = start.head.chain};
    if (status == STATUS_OK && !recovered->lost)
        status = storage_settle_snapshot(storage, &base, &reset, why);
    if (status == STATUS_OK && recovered->machine == NULL)
        recovered->machine = machine_new(options);
    if (status == STATUS_OK)
        status = log_try_old_entries(disk, storage, options, progress, recovered, why);
    if (status != STATUS_OK) {
        if (recovered->machine != NULL)
            machine_free(recovered->machine);
        recovered->machine = NULL;
        replica_recovered_close(recovered);
        return status;
    }
    if (reset)
        LOG(LOG_INFO, "snapshot", "the log begins after entry %llu, where the installed snapshot ends",
            (unsigned long long)base.index);
    clean(&start);
    return STATUS_OK;
}

void replica_recovered_close(struct replica_recovered *recovered)
{
    buffer_close(&recovered->configuration);
}

enum status snapshot_find_seal(struct disk *disk, const char *name, struct snapshot_seal *seal, struct buffer *why)
{
    enum status status = snapshot_read_seal(disk, name, seal);
    if (status == STATUS_OK)
        return status;
    char text[640];
    const char *what = status == STATUS_IO ? disk->error(disk) : status_text(status);
    snprintf(text, sizeof text, "file %s: its end cannot be read: %s", name, what);
    buffer_append_text(why, text);
    return status;
}

enum status snapshot_read_head(struct disk *disk, const char *name, struct snapshot_head *head,
                               struct buffer *configuration, struct buffer *why)
{
    struct snapshot_reader *reader = NULL;
    enum status status = snapshot_reader_open(disk, name, &reader, why);
    if (status != STATUS_OK)
        return status;
    status = snapshot_head_unpack(snapshot_reader_head(reader), head);
    if (status == STATUS_OK && configuration != NULL)
        buffer_append(configuration, head->configuration.data, head->configuration.size);
    head->configuration = (struct slice){0};
    snapshot_reader_close(reader);
    return status;
}

enum status snapshot_hash_head(struct disk *disk, const char *name, uint64_t *hash, struct buffer *why)
{
    struct snapshot_reader *reader = NULL;
    enum status status = snapshot_reader_open(disk, name, &reader, why);
    if (status != STATUS_OK)
        return status;
    const struct slice head = snapshot_reader_head(reader);
    *hash = hash64(head.data, head.size);
    snapshot_reader_close(reader);
    return STATUS_OK;
}
