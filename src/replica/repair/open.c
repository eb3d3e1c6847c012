/* replica/repair/open.c - see replica/repair/open.h. */
#include "replica/repair/open.h"

#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#include "base/memory.h"
#include "base/trace.h"
#include "replica/log/own_files.h"
#include "replica/replica.h"
#include "storage/log/log.h"
#include "storage/vote_file.h"

/* Only the note shows that a log has lost its last frames. So a node does not start without one that may be there. */
static enum status read_note(struct disk *disk, struct committed_entry *noted, struct buffer *why)
{
    const enum status status = committed_load(disk, noted);
    if (status != STATUS_OK) {
        buffer_append_text(why, disk->error(disk));
        buffer_append_text(why, ": repair the disk, and start again");
    }
    return status;
}

static raft_index newest_snapshot(struct disk *disk)
{
    raft_index index = 0;
    size_t count = 0;
    return snapshot_list(disk, &index, 1, &count) == STATUS_OK && count > 0 ? index : 0;
}

/* True, with a sentence, if a log that has opened is shorter than other files show. If it is gone, storage_open has made
 * an empty one. If the vote is gone, too, recover may still use the snapshot. */
static bool is_short(const struct repair_open_options *start, const struct storage *storage, raft_index committed,
                     struct buffer *why)
{
    const struct identity *identity = start->identity;
    char text[200];
    raft_term term = 0;
    node_id voted_for = 0;
    storage_vote(storage, &term, &voted_for);
    if ((term == 0 && !start->will_vote) || identity->formation != FORMATION_FORMED)
        return false;
    if (storage_is_blank(storage) && (!identity->joined || identity->begun))
        snprintf(text, sizeof text,
                 "this data directory was part of a cluster, and its log is gone (the files log-*)");
    else if (storage_last_index(storage) < committed)
        snprintf(text, sizeof text,
                 "the last file log-* ends with entry %llu, and file committed says that it had entry %llu",
                 (unsigned long long)storage_last_index(storage), (unsigned long long)committed);
    else
        return false;
    buffer_append_text(why, text);
    return true;
}

/* Refuses a member that has neither log nor vote, before storage_open makes new ones. Those would be in the way of the
 * files that the operator puts back. */
static enum status check_not_emptied(const struct repair_open_options *start, struct buffer *why)
{
    const struct identity *identity = start->identity;
    if (!start->will_vote || identity->formation != FORMATION_FORMED || (identity->joined && !identity->begun))
        return STATUS_OK;
    struct segment_numbers segments = {0};
    struct disk_file *vote = NULL;
    const bool emptied = segment_list(start->disk, "log-", &segments) == STATUS_OK && segments.count == 0 &&
                         start->disk->open(start->disk, VOTE_FILE, 0, &vote) == STATUS_NOT_FOUND;
    mem_free(segments.list);
    if (vote != NULL)
        start->disk->close(start->disk, vote);
    if (!emptied)
        return STATUS_OK;
    buffer_append_text(why, "this data directory was part of a cluster, and its log is gone (the files log-*), and "
                            "so is file vote, so this node cannot know how it has voted: put the files back if you "
                            "have moved them, or set the directory aside and replace the node");
    return STATUS_NOT_FOUND;
}

/* True if the log does not reach the newest snapshot. If it begins later, its first segments are missing, or a snapshot
 * is. If it ends earlier, a crash has interrupted the installing of a snapshot that is damaged since, or the mending of
 * both. But a directory from restore or recover has no log until its cluster forms, and nothing to repair. */
static bool misses_snapshot(const struct repair_open_options *start, const struct storage *storage)
{
    const raft_index newest = newest_snapshot(start->disk);
    const bool has_log = start->identity->formation == FORMATION_FORMED;
    return storage_base(storage).index > newest || (has_log && storage_last_index(storage) < newest);
}

/* Describes the file for peers. If that fails, its size stays 0, and the node offers none. */
static void describe_file(struct disk *disk, const char *name, struct message_snapshot *file)
{
    struct buffer ignored = {0};
    struct snapshot_seal seal;
    if (snapshot_read_seal(disk, name, &seal) == STATUS_OK &&
        snapshot_hash_head(disk, name, &file->head_hash, &ignored) == STATUS_OK) {
        file->bytes = seal.file_bytes;
        file->hash = seal.hash;
    }
    buffer_close(&ignored);
}

/* Reads the newest snapshot whole, because the entries that it includes will go. A damaged one counts as none. No older
 * one takes its place: only a sound log can show that it fits. */
static enum status read_snapshot(const struct repair_open_options *start, struct replica_recovered *recovered,
                                 struct storage_base *last, struct buffer *why)
{
    char name[DISK_NAME_MAX];
    struct snapshot_head head = {0};
    raft_index index = 0;
    size_t count = 0;
    if (snapshot_list(start->disk, &index, 1, &count) != STATUS_OK)
        return STATUS_IO;
    if (count == 0) {
        recovered->machine = machine_new(start->machine);
        return STATUS_OK;
    }
    snapshot_name(name, index);
    const enum status status = snapshot_build(start->disk, name, start->machine, start->progress,
                                              &recovered->machine, &head, &recovered->configuration, why);
    if (status != STATUS_OK && replica_snapshot_is_damaged(start->disk, index, recovered->damage)) {
        buffer_clear(why);
        buffer_clear(&recovered->configuration);
        recovered->spoiled = index;
        recovered->machine = machine_new(start->machine);
        return STATUS_OK;
    }
    if (status == STATUS_OK)
        describe_file(start->disk, name, &recovered->file);
    recovered->file.index = head.index;
    recovered->file.term = head.term;
    recovered->cluster_id = head.cluster_id;
    recovered->configuration_index = head.configuration_index;
    *last = (struct storage_base){head.index, head.term, head.chain};
    if (status == STATUS_CORRUPT)
        buffer_append_text(why, REPLICA_SNAPSHOT_ADVICE);
    return status;
}

/* `why` says what is wrong with the log. If that cannot be repaired, the reason takes the place of its advice. */
static enum status open_damaged(const struct repair_open_options *start, const struct storage_options *options,
                                struct replica_recovered *recovered, struct buffer *why)
{
    struct buffer reason = {0};
    struct storage_base snapshot = {0};
    const uint8_t *advice = memchr(why->data, ';', why->size);
    why->size = advice != NULL ? (size_t)(advice - why->data) : why->size;
    enum status status = STATUS_CORRUPT;
    if (start->identity->formation == FORMATION_FORMED)
        status = read_snapshot(start, recovered, &snapshot, &reason);
    else
        buffer_append_text(&reason, "its cluster has not formed: start with an empty directory");
    if (status == STATUS_OK)
        status = mend_open(start->disk, options, &snapshot, recovered->spoiled, &recovered->mend, &reason);
    if (status == STATUS_OK) {
        if (recovered->spoiled != 0 && !slice_equal(buffer_slice(why), slice_text(recovered->damage))) {
            buffer_append_text(why, "; ");
            buffer_append_text(why, recovered->damage);
        }
        snprintf(recovered->log_damage, sizeof recovered->log_damage, "%.*s", (int)why->size,
                 (const char *)why->data);
        buffer_clear(why);
    } else {
        if (reason.size == 0)
            buffer_append_text(&reason, start->disk->error(start->disk));
        if (slice_equal(buffer_slice(why), buffer_slice(&reason))) /* it is not the log that is damaged */
            buffer_clear(why);
        else
            buffer_append_text(why, "; the log is damaged, and this node cannot repair it: ");
        buffer_append(why, reason.data, reason.size);
        if (recovered->machine != NULL)
            machine_free(recovered->machine);
        replica_recovered_close(recovered);
        *recovered = (struct replica_recovered){0};
    }
    buffer_close(&reason);
    return status;
}

static void log_foreign_files(struct disk *disk)
{
    struct buffer names = {0};
    names_describe_foreign(disk, &names);
    if (names.size > 0)
        LOG(LOG_WARN, "log", "the data directory has foreign files, which this node ignores: %.*s", (int)names.size,
            (const char *)names.data);
    buffer_close(&names);
}

enum status repair_open_state(const struct repair_open_options *start, struct storage **storage,
                              struct replica_recovered *recovered, struct buffer *why)
{
    *storage = NULL;
    struct committed_entry noted;
    /* An estimate, to report while a slow disk opens the files. storage_open corrects it. */
    if (start->log->progress != NULL)
        atomic_store(&start->log->progress->files, segment_count_names(start->disk));
    log_foreign_files(start->disk);
    enum status status = read_note(start->disk, &noted, why);
    if (status == STATUS_OK)
        status = own_files_check(start->disk, start->identity, why);
    if (status == STATUS_OK)
        status = check_not_emptied(start, why);
    struct storage_options options = *start->log;
    if (start->identity->owed.term == 0) /* otherwise the log is known to be shorter */
        options.committed = (struct storage_base){.index = noted.index, .term = noted.term};
    if (status == STATUS_OK)
        status = storage_open(start->disk, &options, storage, why);
    bool damaged = status == STATUS_CORRUPT;
    bool misses_file = false;
    if (status == STATUS_OK && is_short(start, *storage, options.committed.index, why)) {
        status = STATUS_CORRUPT;
        damaged = true;
    }
    if (status == STATUS_OK && start->will_vote)
        status = replica_check_terms(*storage, why);
    struct snapshot_built built = {0};
    if (start->log_is_read != NULL)
        start->log_is_read(start->context, status == STATUS_OK ? &built : NULL);
    if (status == STATUS_OK) {
        status = replica_recover(start->disk, *storage, start->machine, start->progress, &built, recovered, why);
        snapshot_built_close(&built);
        damaged = status == STATUS_CORRUPT && misses_snapshot(start, *storage);
        misses_file = damaged && storage_base(*storage).index > newest_snapshot(start->disk);
    }
    if (status == STATUS_OK) {
        recovered->committed = noted;
        mend_forget(start->disk);
        return status;
    }
    if (*storage != NULL)
        storage_close(*storage);
    *storage = NULL;
    *recovered = (struct replica_recovered){.misses_file = misses_file};
    return damaged ? open_damaged(start, &options, recovered, why) : status;
}
