/* replica/log/compact.c - see replica/log/compact.h. */
#include "replica/log/compact.h"

#include "base/check.h"
#include "base/memory.h"
#include "base/trace.h"
#include "replica/disk_space/disk_space.h"
#include "replica/log/log.h"
#include "replica/replica_private.h"

void compact_init(struct replica *replica, struct storage *storage)
{
    replica->compaction =
        (struct compaction){.index = storage_base(storage).index, .leftovers = storage_has_empty_segments(storage)};
}

void compact_check_invariants(const struct replica *replica)
{
    CHECK(replica->compaction.index <= snapshots_newest(&replica->snapshots)->index);
    CHECK(replica->compaction.index <= replica->log.last_index);
}

static raft_index most(raft_index left, raft_index right)
{
    return left > right ? left : right;
}

/* Lowers `index` so that the entries stay which followers need after their snapshot transfers. */
static raft_index keep_for_followers(const struct replica *replica, raft_index index)
{
    for (size_t i = 0; i < replica->peers.count; i++) {
        raft_index pin = replica->peers.list[i].send.pin;
        if (pin != 0 && pin < index)
            index = pin;
    }
    return index;
}

/* Returns the last entry that may be compacted. */
static raft_index last_unneeded(const struct replica *replica)
{
    const struct space_budget *budget = &replica->disk_space.budget;
    const raft_index snapshot = snapshots_newest(&replica->snapshots)->index;
    const uint64_t keep = replica->snapshots.options.keep;
    /* A node without a state has no snapshot to send instead, and the only node with a state may lack the entries. */
    if (replica->rebuild.lost && !budget->tight)
        return 0;
    /* Until it has met a leader, the node may find that the others contradict these entries, and stop. It needs the
     * entries to find that again at each start. */
    if (replica->leadership.changes == 0 && !budget->tight)
        return 0;
    raft_index index = most(snapshot > keep ? snapshot - keep : 0, budget->keep_after);
    index = most(keep_for_followers(replica, index), budget->lagging_keep_after);
    index = most(index, replica->removed_files.ever_up_to);
    return index < snapshot ? index : snapshot;
}

static void submit(struct replica *replica)
{
    struct log_job *job = mem_zalloc(1, sizeof *job);
    job->type = LOG_JOB_COMPACT;
    job->last = replica->compaction.index;
    replica->compaction.running = true;
    log_submit(replica, job);
}

/* The core merges the writes that it waits for, so it may learn later than the log that an entry is durable. */
static bool is_durable(const struct replica *replica, raft_index index)
{
    struct raft_status status;
    if (index > replica->log.persisted_index)
        return false;
    raft_get_status(replica->core.raft, &status);
    return index <= status.durable_index;
}

void compact_turn(struct replica *replica)
{
    struct compaction *compaction = &replica->compaction;
    struct log_job *measurement = disk_space_turn(replica);
    if (measurement != NULL)
        log_submit(replica, measurement);
    const raft_index index = last_unneeded(replica);
    if (compaction->leftovers && !compaction->running && !replica->shutdown.stopping) {
        compaction->leftovers = false;
        submit(replica);
    }
    if (index <= compaction->index || compaction->running || snapshots_installing(&replica->snapshots) ||
        !is_durable(replica, index))
        return;
    compaction->index = index;
    cache_forget(&replica->log.cache, index);
    struct raft_event event = {.type = RAFT_EVENT_COMPACTED, .compacted = {.index = index}};
    replica_step(replica, &event);
    submit(replica);
}

void compact_installed(struct replica *replica, raft_index index)
{
    if (index <= replica->compaction.index)
        return;
    replica->compaction.index = index;
    cache_forget(&replica->log.cache, index);
    if (!replica->compaction.running)
        submit(replica);
}

void compact_done(struct replica *replica, const struct log_job *job)
{
    struct compaction *compaction = &replica->compaction;
    const bool failed_before = compaction->failed;
    compaction->running = false;
    compaction->failed = job->status != STATUS_OK;
    if (!compaction->failed)
        disk_space_log_compacted(replica);
    if (compaction->failed && !failed_before)
        LOG(LOG_WARN, "snapshot", "the log could not be compacted: %s; this node keeps it, and tries again",
            job->why);
    else if (job->more) /* one job removes only a few segments, because writes wait behind it */
        submit(replica);
}

void compact_retry(struct replica *replica)
{
    if (replica->compaction.failed && !replica->compaction.running && !replica->shutdown.stopping)
        submit(replica);
}

void replica_look_at_room(struct replica *replica)
{
    if (replica->disk_space.measured && !replica->disk_space.looking && !replica->shutdown.stopping)
        log_submit(replica, disk_space_look(replica));
}
