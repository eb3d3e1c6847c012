/* replica/restore/force_new_cluster.c - a stopped node's directory becomes that of a cluster of one. See
 * replica/restore/restore.h.
 *
 * IDENTITY_RECOVERING is a MessagePack list: [version 1, index of the new snapshot, [names of the old files]].
 */
#include <stdio.h>
#include <string.h>

#include "machine/membership/membership.h"
#include "replica/log/replay.h"
#include "replica/old/trials.h"
#include "replica/repair/open.h"
#include "replica/restore/restore.h"
#include "replica/restore/restore_private.h"
#include "replica/shared/formation.h"
#include "wire/members.h"
#include "wire/pack.h"

enum { PLAN_VERSION = 1 };

/* --- the old state ----------------------------------------------------------------------------------------------------- */

/* Applies the log to its end, and refuses a state that contradicts a seal. */
static enum status apply_log(struct storage *storage, const struct replica_recovered *recovered, struct buffer *why)
{
    struct machine_status machine;
    char text[500];
    if (recovered->evidence == DIALECT_AMBIGUOUS) {
        restore_say(why, "this node cannot be recovered yet: " REPLICA_AMBIGUOUS_LOG);
        return STATUS_INVALID;
    }
    const enum status status = log_replay(storage, recovered, why);
    machine_get_status(recovered->machine, &machine);
    if (status != STATUS_OK || (machine.parked_at == 0 && machine.broken_seal == 0))
        return status;
    if (machine.broken_seal != 0)
        snprintf(
            text, sizeof text,
            "the replay of the log up to entry %llu differs from what the cluster acknowledged: use the build of "
            "tidelock that wrote the log, or add --ignore-seals, which may lose or change acknowledged writes "
            "(tidelock help repair)",
            (unsigned long long)machine.broken_seal);
    else
        snprintf(text, sizeof text, "entry %llu cannot be applied: %s", (unsigned long long)machine.parked_at,
                 machine.parked_why);
    restore_say(why, text);
    return STATUS_INVALID;
}

static enum status replay(struct storage *storage, const struct replica_recovered *recovered,
                          struct restore_report *report, struct buffer *why)
{
    const raft_index after = recovered->file.index;
    const raft_index last = storage_last_index(storage);
    report->from = last > after ? last : after;
    report->replayed = report->from - after;
    return apply_log(storage, recovered, why);
}

static enum status offer_choices(const struct replica_recovered *recovered, raft_index kept, struct buffer *why)
{
    char text[900];
    snprintf(text, sizeof text,
             "%s; the log is intact up to entry %llu. Start this node while the others run, so that it can fetch "
             "the rest; or put the file back; or recover a node with a longer intact log; or add --drop-damaged, "
             "which discards all entries from %llu on, even if they were acknowledged or other nodes have intact "
             "copies (tidelock help repair)",
             recovered->log_damage, (unsigned long long)kept, (unsigned long long)kept + 1);
    restore_say(why, text);
    return STATUS_CORRUPT;
}

/* True if a running node has left a SNAPSHOT_NEW with entries after `kept`. That of an interrupted recover is a step ahead. */
static bool has_later_snapshot(struct disk *disk, raft_index kept)
{
    struct snapshot_head head;
    struct buffer ignored = {0};
    const bool has = snapshot_check(disk, SNAPSHOT_NEW, NULL, &ignored) == STATUS_OK &&
                     snapshot_read_head(disk, SNAPSHOT_NEW, &head, NULL, &ignored) == STATUS_OK &&
                     head.index > kept && head.index < kept + SNAPSHOT_ANEW_STEP;
    buffer_close(&ignored);
    return has;
}

/* Applies the intact entries of a damaged log, as far as they follow the snapshot. The files stay as they are. */
static enum status replay_damaged(const struct repair_open_options *start, struct replica_recovered *recovered,
                                  bool drop, struct restore_report *report, struct buffer *why)
{
    struct disk *disk = start->disk;
    const struct mend_state found = mend_state(recovered->mend);
    enum status status = mend_shorten(recovered->mend);
    const raft_index kept = mend_state(recovered->mend).last;
    report->drops = found.wanted != 0 || !found.end_known;
    report->drops_to = report->drops && found.end_known ? found.end.index : 0;
    report->from = kept;
    if (status == STATUS_OK && kept < recovered->spoiled) {
        restore_say(why, recovered->log_damage);
        restore_say(why, "; this node has no state to recover" REPLICA_SNAPSHOT_ADVICE);
        return STATUS_CORRUPT;
    }
    if (status == STATUS_OK && has_later_snapshot(disk, kept)) {
        restore_say(why, "file " SNAPSHOT_NEW " has entries that the log lacks, and recover would overwrite it: "
                         "use it with tidelock restore, or move it away (tidelock help repair)");
        return STATUS_EXISTS;
    }
    if (status == STATUS_OK && kept == 0) {
        restore_say(why, recovered->log_damage);
        restore_say(why, "; there is nothing to recover: this node has no snapshot, and its first entry is lost. "
                         "Start it while a node with the entries runs, put its files back, recover another node, "
                         "or make a new cluster from a backup with tidelock restore (tidelock help repair)");
        return report->drops && !drop ? STATUS_CORRUPT : STATUS_NOT_FOUND;
    }
    if (status == STATUS_OK && report->drops && !drop)
        return offer_choices(recovered, kept, why);
    if (status == STATUS_OK)
        status = log_try_old_entries(disk, NULL, start->machine, start->progress, recovered, why);
    if (status == STATUS_OK)
        status = apply_log(NULL, recovered, why);
    if (status != STATUS_OK && why->size == 0)
        restore_say(why, status == STATUS_CORRUPT ? "the log changes while it is read: repair the disk"
                                                  : disk->error(disk));
    report->replayed = kept - found.snapshot;
    return status;
}

/* The state at the end of the log. */
static enum status rebuild(struct disk *disk, const struct identity *identity,
                           const struct machine_options *options, uint64_t seed, bool drop,
                           struct snapshot_progress *progress, struct machine **machine,
                           struct restore_report *report, struct buffer *why)
{
    const struct storage_options how = {.seed = seed};
    const struct repair_open_options start = {
        .disk = disk, .identity = identity, .log = &how, .machine = options, .progress = progress};
    struct storage *storage = NULL;
    struct replica_recovered recovered;
    enum status status = repair_open_state(&start, &storage, &recovered, why);
    if (status != STATUS_OK)
        return status;
    if (storage == NULL) {
        status = replay_damaged(&start, &recovered, drop, report, why);
        mend_free(recovered.mend);
    } else if (recovered.lost) {
        restore_say(why, recovered.damage);
        restore_say(why, "; this node has no state to recover: keep its directory, and choose another node");
        status = STATUS_CORRUPT;
    } else if (storage_last_index(storage) == 0) {
        restore_say(why, "there is nothing to recover: this node's cluster never formed");
        status = STATUS_NOT_FOUND;
    } else {
        status = replay(storage, &recovered, report, why);
    }
    if (storage != NULL)
        storage_close(storage);
    replica_recovered_close(&recovered);
    *machine = recovered.machine;
    return status;
}

/* --- the plan ---------------------------------------------------------------------------------------------------------- */

struct listing {
    struct buffer names; /* packed texts: the files of the old node */
    uint32_t count;
    bool aside; /* something is there already */
};

static bool ends_in_new(const char *name)
{
    size_t size = strlen(name);
    return size > 4 && strcmp(name + size - 4, ".new") == 0;
}

static void note_file(void *context, const char *name, enum file_kind kind)
{
    struct listing *listing = context;
    if (strncmp(name, RESTORE_ASIDE, sizeof RESTORE_ASIDE - 1) == 0)
        listing->aside = true;
    else if (kind != FILE_FOREIGN && strcmp(name, "LOCK") != 0 && strcmp(name, IDENTITY_NEXT) != 0 &&
             !ends_in_new(name)) {
        pack_text(&listing->names, slice_text(name));
        listing->count++;
    }
}

/* The point of no return. */
static enum status put_plan(struct disk *disk, raft_index index, struct buffer *why)
{
    struct listing listing = {0};
    struct buffer plan = {0};
    enum status status = restore_io(disk, names_list(disk, note_file, &listing), why);
    if (status == STATUS_OK) {
        pack_array(&plan, 3);
        pack_u64(&plan, PLAN_VERSION);
        pack_u64(&plan, index);
        pack_array(&plan, listing.count);
        buffer_append(&plan, listing.names.data, listing.names.size);
        status = restore_io(disk, storage_put_file(disk, IDENTITY_RECOVERING, buffer_slice(&plan)), why);
    }
    buffer_close(&plan);
    buffer_close(&listing.names);
    return status;
}

static bool is_there(struct disk *disk, const char *name)
{
    struct disk_file *file = NULL;
    if (disk->open(disk, name, 0, &file) != STATUS_OK)
        return false;
    disk->close(disk, file);
    return true;
}

bool restore_is_half(struct disk *disk)
{
    return is_there(disk, IDENTITY_RECOVERING);
}

/* Once aside it stays aside: the same name may be a new file's by now. */
static enum status put_aside(struct disk *disk, struct slice name, struct restore_report *report)
{
    char from[DISK_NAME_MAX];
    char to[2 * DISK_NAME_MAX];
    snprintf(from, sizeof from, "%.*s", (int)name.size, (const char *)name.data);
    snprintf(to, sizeof to, RESTORE_ASIDE "%s", from);
    report->aside++;
    return is_there(disk, to) || !is_there(disk, from) ? STATUS_OK : disk->rename(disk, from, to);
}

/* --- from the plan on --------------------------------------------------------------------------------------------------- */

static enum status put_all_aside(struct disk *disk, struct pack_reader *plan, struct restore_report *report)
{
    uint32_t count = 0;
    enum status status = pack_read_array(plan, &count);
    for (uint32_t i = 0; status == STATUS_OK && i < count; i++) {
        struct slice name;
        status = pack_read_text(plan, &name);
        if (status == STATUS_OK)
            status = put_aside(disk, name, report);
    }
    return status == STATUS_OK ? disk->sync_directory(disk) : status;
}

static enum status put_in_place(struct disk *disk, raft_index index)
{
    enum status status = STATUS_OK;
    if (is_there(disk, SNAPSHOT_NEW))
        status = snapshot_publish(disk, SNAPSHOT_NEW, index);
    if (status == STATUS_OK && is_there(disk, IDENTITY_NEXT))
        status = disk->rename(disk, IDENTITY_NEXT, "identity");
    if (status == STATUS_OK)
        status = disk->sync_directory(disk);
    if (status == STATUS_OK)
        status = disk->remove(disk, IDENTITY_RECOVERING);
    return status == STATUS_OK ? disk->sync_directory(disk) : status;
}

/* Does what the plan says, as far as it was not done. */
static enum status go_on(struct disk *disk, struct restore_report *report, struct buffer *why)
{
    struct buffer content = {0};
    uint32_t fields = 0;
    uint64_t version = 0;
    uint64_t index = 0;
    struct identity identity;
    /* The plan's name may be in a cache alone, from a command that was killed: no file is moved before it is
     * durable. */
    enum status status = disk->sync_directory(disk);
    if (status == STATUS_OK)
        status = storage_get_file(disk, IDENTITY_RECOVERING, &content);
    struct pack_reader plan = pack_reader_make(buffer_slice(&content));
    if (status == STATUS_OK && (pack_read_array(&plan, &fields) != STATUS_OK || fields < 3 ||
                                pack_read_u64(&plan, &version) != STATUS_OK || version != PLAN_VERSION ||
                                pack_read_u64(&plan, &index) != STATUS_OK))
        status = STATUS_CORRUPT;
    if (status == STATUS_OK) {
        report->index = index;
        report->from = index - SNAPSHOT_ANEW_STEP;
        status = put_all_aside(disk, &plan, report);
    }
    if (status == STATUS_OK)
        status = put_in_place(disk, index);
    buffer_close(&content);
    if (status == STATUS_CORRUPT || status == STATUS_INVALID) {
        restore_say(why,
                    "file " IDENTITY_RECOVERING " is damaged, or of a newer version: the old node's files have "
                    "names that begin with " RESTORE_ASIDE);
        return STATUS_CORRUPT;
    }
    if (status != STATUS_OK)
        return restore_io(disk, status, why);
    status = identity_load(disk, &identity, why);
    report->cluster = identity.cluster_id;
    return status;
}

/* --- before it ----------------------------------------------------------------------------------------------------------- */

/* An identity of a cluster of one that has pinned its set: its start forms it. */
static enum status make_sole_identity(node_id id, const char *line, uint64_t seed, struct hash128 file,
                                      struct identity *identity, struct buffer *why)
{
    enum status status = formation_identity(id, line, 0, seed, identity, why);
    if (status != STATUS_OK)
        return status;
    struct buffer set = {0};
    formation_pack_set(identity->members, identity->members_count, &set);
    identity->cluster_id = formation_cluster_id(buffer_slice(&set));
    identity->formation = FORMATION_PINNED;
    identity->restored = formation_restored(file);
    buffer_close(&set);
    return STATUS_OK;
}

/* The identity keeps the address of the first start, so it counts only if the configuration lacks this node. */
static const char *last_address(const struct identity *old, const struct machine *machine)
{
    const struct member *self = members_find(machine_members(machine), old->id);
    if (self != NULL && self->incarnation == old->incarnation)
        return self->address;
    for (size_t i = 0; i < old->members_count; i++)
        if (old->members[i].id == old->id)
            return old->members[i].address;
    return "";
}

static enum status make_identity(const struct identity *old, const char *address, uint64_t seed,
                                 struct hash128 file, struct identity *identity, struct buffer *why)
{
    char line[300];
    snprintf(line, sizeof line, "%llu=%s", (unsigned long long)old->id, address);
    return make_sole_identity(old->id, line, seed, file, identity, why);
}

enum status restore_found_alone(struct disk *disk, node_id id, const char *line, uint64_t seed,
                                struct restore_report *report, struct buffer *why)
{
    struct identity identity;
    const enum status status = make_sole_identity(id, line, seed, report->hash, &identity, why);
    if (status != STATUS_OK)
        return status;
    report->cluster = identity.cluster_id;
    return restore_io(disk, identity_save(disk, &identity), why);
}

static enum status check_aside(struct disk *disk, struct buffer *why)
{
    struct listing listing = {0};
    enum status status = restore_io(disk, names_list(disk, note_file, &listing), why);
    buffer_close(&listing.names);
    if (status != STATUS_OK || !listing.aside)
        return status;
    restore_say(why, "files of an earlier recover are still here, under names that begin with " RESTORE_ASIDE
                     ": move them elsewhere, or remove them");
    return STATUS_EXISTS;
}

/* Reads the old node. The caller frees *machine, also after an error. */
static enum status read_old(struct disk *disk, const char *address, const struct machine_options *options,
                            const struct restore_choices *choices, uint64_t seed, bool drop,
                            struct snapshot_progress *progress, struct identity *old, struct machine **machine,
                            struct restore_report *report, struct buffer *why)
{
    struct identity identity;
    enum status status = check_aside(disk, why);
    if (status == STATUS_OK)
        status = identity_load(disk, old, why);
    if (status == STATUS_NOT_FOUND)
        restore_say(why, "this is not a data directory (no file identity)");
    if (status != STATUS_OK)
        return status;
    report->old_cluster = old->cluster_id;
    report->owes = old->owed.term != 0;
    if (address != NULL) /* refuses a bad address before all work */
        status = make_identity(old, address, seed, (struct hash128){0}, &identity, why);
    if (status == STATUS_OK)
        status = rebuild(disk, old, options, seed, drop, progress, machine, report, why);
    if (status == STATUS_OK)
        status = restore_review_tokens(*machine, choices, why);
    if (status == STATUS_OK)
        snprintf(report->address, sizeof report->address, "%s",
                 address != NULL ? address : last_address(old, *machine));
    return status;
}

enum status restore_foresee(struct disk *disk, const char *address, const struct machine_options *options,
                            const struct restore_choices *choices, uint64_t seed, bool drop,
                            struct snapshot_progress *progress, struct restore_report *report, struct buffer *why)
{
    struct identity old;
    struct machine *machine = NULL;
    *report = (struct restore_report){0};
    const enum status status =
        read_old(disk, address, options, choices, seed, drop, progress, &old, &machine, report, why);
    if (machine != NULL)
        machine_free(machine);
    return status;
}

static enum status prepare(struct disk *disk, const char *address, const struct machine_options *options,
                           const struct restore_choices *choices, uint64_t seed, bool drop,
                           struct snapshot_progress *progress, struct restore_report *report, struct buffer *why)
{
    struct identity old;
    struct identity identity;
    struct machine *machine = NULL;
    enum status status =
        read_old(disk, address, options, choices, seed, drop, progress, &old, &machine, report, why);
    if (status == STATUS_OK)
        status = restore_write(machine, choices, disk, SNAPSHOT_ANEW_STEP, progress, report, why);
    if (machine != NULL)
        machine_free(machine);
    if (status == STATUS_OK)
        status = make_identity(&old, report->address, seed, report->hash, &identity, why);
    if (status == STATUS_OK)
        status = restore_io(disk, identity_save_next(disk, &identity), why);
    return status == STATUS_OK ? put_plan(disk, report->index, why) : status;
}

enum status restore_alone(struct disk *disk, const char *address, const struct machine_options *options,
                          const struct restore_choices *choices, uint64_t seed, bool drop,
                          struct snapshot_progress *progress, struct restore_report *report, struct buffer *why)
{
    *report = (struct restore_report){0};
    enum status status = STATUS_OK;
    if (!restore_is_half(disk))
        status = prepare(disk, address, options, choices, seed, drop, progress, report, why);
    return status == STATUS_OK ? go_on(disk, report, why) : status;
}
