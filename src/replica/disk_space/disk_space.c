/* replica/disk_space/disk_space.c - see replica/disk_space/disk_space.h. */
#include "replica/disk_space/disk_space.h"

#include <stdio.h>

#include "base/check.h"
#include "base/memory.h"
#include "base/trace.h"
#include "replica/replica_private.h"
#include "replica/shared/health.h"
#include "replica/shared/questions.h"
#include "replica/shared/shared.h"

enum {
    REMEASURE_MS = 1000,    /* other programs use the volume too, so a measurement ages */
    LOOKS_PER_LISTING = 20, /* listing the directory is slow: the archive may have thousands of files */
    STALLED_ELECTIONS = 5,  /* election timeouts after which a term without a committed entry counts as stalled */
    VOLUME_PER_STATE = 5,   /* a volume should be this many times as large as the state */
    OVERHEAD_PARTS = 8      /* a file system may keep this fraction of its volume for itself */
};

static bool is_below_reserve(const struct space_budget *budget)
{
    return budget->available < budget->reserve;
}

void disk_space_check_invariants(const struct replica *replica)
{
    const struct disk_space *space = &replica->disk_space;
    const struct space_budget *budget = &space->budget;
    CHECK(space->measured || (!space->log_full && space->refused_at == 0 && space->refused_bytes == 0));
    CHECK(budget->tight || (!is_below_reserve(budget) && budget->frees_from_index == 0));
    CHECK(budget->restore_error == STATUS_OK || budget->available + budget->preallocated == 0);
    CHECK(!replica_leads(replica) || space->refused_bytes == 0);
}

/* --- decisions --- */

/* Unmeasured bytes count twice, because a write that does not fit leaves the end of its segment empty. */
bool disk_space_is_full(const struct replica *replica, uint64_t more)
{
    const struct disk_space *space = &replica->disk_space;
    const uint64_t unmeasured = 2 * (space->written + replica->log.backlog_bytes + more);
    return space->measured && space->budget.available < space->budget.reserve + unmeasured;
}

bool disk_space_was_full(const struct replica *replica)
{
    return is_below_reserve(&replica->disk_space.budget);
}

bool disk_space_refuses(const struct replica *replica)
{
    const uint64_t refused_at = replica->disk_space.refused_at;
    const uint64_t recent_ms = 2 * (uint64_t)replica->core.options.election_timeout_ms;
    return disk_space_is_full(replica, 0) || (refused_at != 0 && replica->now.boot_ms < refused_at + recent_ms);
}

bool disk_space_log_can_grow(const struct replica *replica, uint64_t bytes)
{
    const struct disk_space *space = &replica->disk_space;
    const uint64_t unmeasured = space->written + replica->log.backlog_bytes + replica->proposals.bytes.size;
    return !space->measured || space->budget.available > 0 || unmeasured + bytes < space->budget.preallocated;
}

/* Only a measurement after the last write knows where the log ends in its file. A full node gets one soon. */
static bool fits_preallocated(const struct replica *replica, uint64_t bytes)
{
    const struct disk_space *space = &replica->disk_space;
    const bool is_exact = !space->measuring && !space->measure_failed && space->written == 0 &&
                          replica->log.write_out == NULL && replica->log.queue_first == NULL;
    return is_exact && bytes <= space->budget.preallocated;
}

/* The node reports that it is full until this entry fits. So it must not note an entry that it will not be sent again:
 * a leader without a majority refuses commands, and no later entry would clear the note. */
static void note_refused(struct replica *replica, raft_term leader_term, const struct entry *entry)
{
    const bool is_outdated = leader_term < replica->core.effects.term;
    const bool is_stored = entry->index <= replica->core.effects.commit_index ||
                           raft_term_at(replica->core.raft, entry->index) == entry->term;
    if (!is_outdated && !is_stored)
        replica->disk_space.refused_bytes = entry->size;
}

/* Drops the entries of an AppendEntries from the first one that a full node does not take. */
static void trim_entries(struct replica *replica, struct message *message)
{
    const struct space_budget *budget = &replica->disk_space.budget;
    struct raft_append_entries *append = &message->raft.append_entries;
    const struct slice records = message->records;
    const raft_term term = message->raft.term;
    const bool are_last = message->closing && append->prev_log_term == term;
    struct entry entry;
    size_t size = 0;
    append->last_index = append->prev_log_index;
    while (entry_decode((struct slice){records.data + size, records.size - size}, &entry) == STATUS_OK) {
        const bool takes_term_start = size == 0 && append->prev_log_term < term && entry.term == term &&
                                      (budget->available > 0 || fits_preallocated(replica, entry.size));
        const bool takes_needed = (entry.term < term || are_last) &&
                                  fits_preallocated(replica, size + entry.size + budget->election_reserve);
        if (!takes_term_start && !takes_needed && disk_space_is_full(replica, size + entry.size)) {
            note_refused(replica, term, &entry);
            break;
        }
        replica->disk_space.refused_bytes = 0;
        size += entry.size;
        append->last_index++;
    }
    message->records.size = size;
}

const struct message *disk_space_admit(struct replica *replica, const struct message *message,
                                       struct message *trimmed)
{
    struct disk_space *space = &replica->disk_space;
    if (message->records.size == 0)
        return message;
    if (message->raft.type != RAFT_APPEND_ENTRIES || !disk_space_is_full(replica, message->records.size)) {
        /* A small frame may follow one that was refused, and then does not show that there is space again. */
        if (message->raft.type != RAFT_APPEND_ENTRIES ||
            message->raft.append_entries.prev_log_index <= replica->log.last_index)
            space->refused_bytes = 0;
        return message;
    }
    /* Each answer makes the leader send the entries again at once. So answer only once per heartbeat interval. */
    if (replica->now.boot_ms < space->refused_at + replica->core.options.heartbeat_ms)
        return NULL;
    space->refused_at = replica->now.boot_ms;
    *trimmed = *message;
    trim_entries(replica, trimmed);
    return trimmed;
}

bool disk_space_term_is_stalled(struct replica *replica)
{
    struct disk_space *space = &replica->disk_space;
    const struct raft_effects *effects = &replica->core.effects;
    const bool lags = replica->core.raft != NULL && effects->leader != 0 && disk_space_refuses(replica) &&
                      raft_term_at(replica->core.raft, effects->commit_index) < effects->term;
    if (!lags && !replica_term_is_uncommitted(replica))
        return false;
    if (space->stalled_term != effects->term) {
        space->stalled_term = effects->term;
        space->stalled_at = replica->now.boot_ms;
    }
    const uint64_t timeout_ms = STALLED_ELECTIONS * (uint64_t)replica->core.options.election_timeout_ms;
    return replica->now.boot_ms >= space->stalled_at + timeout_ms;
}

/* --- the disks of followers --- */

void disk_space_attach(const struct replica *replica, struct message *message)
{
    if (message->raft.type == RAFT_APPEND_ENTRIES)
        message->closing = disk_space_blocking_voter(replica) != 0;
    if (message->raft.type != RAFT_APPEND_RESPONSE)
        return;
    message->disk.full = disk_space_is_full(replica, replica->disk_space.refused_bytes);
    if (snapshots_have_intact(&replica->snapshots))
        message->disk.snapshot = snapshots_newest(&replica->snapshots)->index;
}

void disk_space_heard(const struct replica *replica, struct peer *peer, const struct message *message)
{
    if (message->raft.type == RAFT_APPEND_RESPONSE && message->raft.term == replica->core.effects.term)
        peer->disk = message->disk;
}

bool disk_space_peer_is_full(const struct peer *peer)
{
    return peer->disk.full && peer->digests.unsaid_since == 0;
}

node_id disk_space_blocking_voter(const struct replica *replica)
{
    node_id full = 0;
    for (size_t i = 0; i < replica->peers.count && full == 0; i++)
        if (disk_space_peer_is_full(&replica->peers.list[i]) && members_votes(&replica->peers.list[i]))
            full = replica->peers.list[i].member.id;
    if (full == 0)
        return 0;
    bool stores[REPLICA_PEERS_MAX] = {false};
    for (size_t i = 0; i < replica->peers.count; i++) {
        const struct peer *peer = &replica->peers.list[i];
        const bool is_up = peer->contact.out != NULL && health_peer_down_ms(replica, peer) == 0;
        stores[i] = peer->member.id == replica->identity.id || (is_up && !disk_space_peer_is_full(peer));
    }
    return members_majority(replica, stores) ? 0 : full;
}

/* --- for status, metrics and error messages --- */

bool disk_space_looks_full(const struct replica *replica)
{
    return disk_space_refuses(replica) || disk_space_is_full(replica, replica->disk_space.refused_bytes) ||
           is_below_reserve(&replica->disk_space.observed);
}

uint64_t disk_space_volume_needed(const struct replica *replica)
{
    const struct space_budget *seen = &replica->disk_space.observed;
    const uint64_t needed = VOLUME_PER_STATE * seen->next_snapshot_bytes;
    const uint64_t missing = is_below_reserve(seen) ? seen->reserve - seen->available : 0;
    uint64_t own = 0;
    for (size_t i = 0; i < replica->snapshots.files_count; i++)
        own += replica->snapshots.files[i].bytes;
    if (replica->snapshots.writer.state != WRITER_IDLE)
        own += seen->next_snapshot_bytes;
    return needed > seen->volume && seen->other_bytes < own + missing + seen->volume / OVERHEAD_PARTS ? needed : 0;
}

enum status disk_space_restore_error(const struct replica *replica)
{
    const struct disk_space *space = &replica->disk_space;
    return space->observed.restore_error != STATUS_OK ? space->observed.restore_error : space->budget.restore_error;
}

static bool space_would_not_help(enum status restore_error)
{
    return restore_error != STATUS_OK && restore_error != STATUS_NO_SPACE;
}

bool disk_space_copy_fails(const struct replica *replica)
{
    return space_would_not_help(disk_space_restore_error(replica));
}

void disk_space_log_change(const struct replica *replica, struct disk_space_change change)
{
    const struct space_budget *budget = &replica->disk_space.budget;
    if (change.became_full && disk_space_volume_needed(replica) != 0)
        LOG(LOG_ERROR, "log",
            "the disk is nearly full, and this node takes no more entries: the state has outgrown the volume of "
            "the data directory; enlarge it to %llu MiB or more",
            (unsigned long long)(disk_space_volume_needed(replica) >> 20) + 1);
    else if (change.became_full)
        LOG(LOG_ERROR, "log",
            "the disk is nearly full, and this node takes no more entries: free %llu MiB on the volume of the data "
            "directory, or make it larger",
            (unsigned long long)((budget->reserve - budget->available) >> 20) + 1);
    if (change.no_longer_full)
        LOG(LOG_INFO, "log", "%s: this node takes entries",
            change.copy_had_failed ? "the log can be written again" : "the disk has free space again");
}

/* --- measuring --- */

void disk_space_log_written(struct replica *replica, uint64_t bytes)
{
    replica->disk_space.written += (bytes / DISK_BLOCK_BYTES + 1) * DISK_BLOCK_BYTES;
}

void disk_space_log_compacted(struct replica *replica)
{
    replica->disk_space.measured_at = 0; /* a full node measures again at once */
}

void disk_space_packing_ended(struct replica *replica, bool succeeded)
{
    replica->disk_space.budget.wants_packing = false; /* the next measurement finds the next segment */
    replica->disk_space.files_changed = succeeded;
}

void disk_space_snapshot_installed(struct replica *replica)
{
    replica->disk_space.refused_bytes = 0;
}

static bool is_out_of_date(const struct replica *replica)
{
    const struct disk_space *space = &replica->disk_space;
    const struct space_budget *budget = &space->budget;
    const bool aged = replica->now.boot_ms >= space->measured_at + REMEASURE_MS;
    if (space->measure_failed)
        return aged;
    const bool refused = space->refused_at != 0 && space->refused_at >= space->measured_at;
    const bool full = refused || disk_space_is_full(replica, space->refused_bytes);
    return !space->measured || space->files_changed || space->written >= budget->remeasure_bytes ||
           budget->snapshot_index != snapshots_newest(&replica->snapshots)->index ||
           budget->receive_failed != snapshots_receive_failed(&replica->snapshots, replica->applier.applied) ||
           (aged && (budget->tight || full || space->written > 0)) || (full && space->written > 0);
}

static struct log_job *new_job(const struct replica *replica, enum log_job_type type)
{
    const struct snapshots *snapshots = &replica->snapshots;
    const struct replica_snapshots *options = &snapshots->options;
    const struct message_snapshot *newest = snapshots_newest(snapshots);
    /* The state may have outgrown the newest snapshot. With compression, only that snapshot gives an estimate. */
    const bool has_grown = !options->zstd && replica->machine.bytes > newest->bytes;
    const uint64_t by_count = options->past_snapshots * newest->bytes;
    const uint64_t archive_bytes = by_count > options->past_bytes ? by_count : options->past_bytes;
    struct log_job *job = mem_zalloc(1, sizeof *job);
    job->type = type;
    job->budget =
        (struct space_budget){.snapshot_index = newest->index,
                              .next_snapshot_bytes = has_grown ? replica->machine.bytes : newest->bytes,
                              .keep_bytes = options->keep_bytes,
                              .refused_bytes = replica->disk_space.refused_bytes,
                              .receive_failed = snapshots_receive_failed(snapshots, replica->applier.applied),
                              .manages_archive = options->tends_past,
                              .archive_bytes_max = snapshots->writer.disk_was_full ? 0 : archive_bytes};
    return job;
}

struct log_job *disk_space_turn(struct replica *replica)
{
    struct disk_space *space = &replica->disk_space;
    if (replica_leads(replica))
        space->refused_bytes = 0; /* no node will send that entry again */
    if (space->measuring || replica->shutdown.stopping || !is_out_of_date(replica))
        return NULL;
    space->measuring = true;
    space->files_changed = false;
    space->written = 0;
    return new_job(replica, LOG_JOB_MEASURE);
}

static void observe(struct disk_space *space, const struct log_job *job)
{
    space->observed = job->budget;
    snprintf(space->restore_why, sizeof space->restore_why, "%.399s", job->why);
}

/* Returns true if log_full has changed. */
static bool update_log_full(struct replica *replica)
{
    const bool full = !disk_space_log_can_grow(replica, 0);
    if (full == replica->disk_space.log_full)
        return false;
    replica->disk_space.log_full = full;
    if (full && disk_space_copy_fails(replica))
        LOG(LOG_WARN, "log", "this node does not campaign until it has put the removed file back");
    else if (full)
        LOG(LOG_WARN, "log",
            "the disk has no space for another log file, so this node does not campaign until it has");
    return true;
}

struct disk_space_change disk_space_measured(struct replica *replica, const struct log_job *job)
{
    struct disk_space *space = &replica->disk_space;
    const struct space_budget before = space->budget;
    const bool was_full = is_below_reserve(&before);
    const bool is_full = is_below_reserve(&job->budget);
    const bool copy_had_failed = space_would_not_help(before.restore_error);
    space->measuring = false;
    space->measured_at = replica->now.boot_ms;
    space->measure_failed = job->status != STATUS_OK;
    if (space->measure_failed)
        return (struct disk_space_change){0}; /* the previous measurement stays valid */
    space->measured = true;
    space->budget = job->budget;
    observe(space, job);
    if (before.restore_error != STATUS_OK && !is_full)
        space->refused_at = 0; /* the entries were refused because of the removed file, not because of their size */
    if (!disk_space_is_full(replica, space->refused_bytes))
        space->refused_bytes = 0;
    const bool log_full_changed = update_log_full(replica);
    return (struct disk_space_change){.log_full_changed = log_full_changed,
                                      .became_full = is_full && (!was_full || copy_had_failed) &&
                                                     !disk_space_copy_fails(replica),
                                      .no_longer_full = was_full && !is_full,
                                      .no_longer_tight = before.tight && !job->budget.tight,
                                      .copy_had_failed = copy_had_failed};
}

struct log_job *disk_space_look(struct replica *replica)
{
    struct disk_space *space = &replica->disk_space;
    struct log_job *job = new_job(replica, LOG_JOB_LOOK);
    job->budget.manages_archive &= !replica->shutdown.stopping; /* listing the archive would delay the shutdown */
    job->lists_foreign = space->looks++ % LOOKS_PER_LISTING == 0 || space->foreign_files[0] != 0;
    job->identity_missed = space->identity_missed;
    job->identity = replica->identity;
    space->looking = true;
    return job;
}

void disk_space_looked(struct replica *replica, const struct log_job *job)
{
    struct disk_space *space = &replica->disk_space;
    space->looking = false;
    space->identity_missed = job->identity_missed;
    if (job->lists_foreign)
        snprintf(space->foreign_files, sizeof space->foreign_files, "%.*s", (int)job->records.size,
                 job->records.size > 0 ? (const char *)job->records.data : "");
    if (job->status == STATUS_OK) {
        observe(space, job);
        space->files_changed |= job->budget.restore_error != space->budget.restore_error;
    }
    if (job->status != STATUS_NOT_FOUND)
        return;
    char why[sizeof job->why + 160];
    snprintf(
        why, sizeof why,
        "%s while this node ran, so it cannot store votes or entries: replace the node (tidelock members replace)",
        job->why);
    replica->env.fatal(replica->env.context, REPLICA_EXIT_CONFIG, why);
}
