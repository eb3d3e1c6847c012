/* replica/snapshot/policy.c - when a snapshot is taken. Read snapshot_policy_reason first.
 *
 * Each node decides for itself, once a turn. A snapshot costs time in proportion to the state, and saves log and restart
 * time in proportion to the entries since the last one. So the default triggers also compare the log with the size of
 * the state: a large state is written less often, and the cost per entry stays bounded.
 *
 * Each threshold gets a random extra of up to a half, so that the nodes do not all write their snapshots at once.
 * `options` is struct replica_snapshots (replica/replica.h), in which 0 turns a trigger off.
 */
#include "replica/snapshot/policy.h"

#include "base/memory_budget.h"
#include "replica/replica_private.h"
#include "replica/shared/questions.h"
#include "replica/shared/shared.h"
#include "replica/snapshot/data.h"

enum {
    JITTER_MAX = 500,     /* thousandths of a threshold */
    IDLE_BYTES_PARTS = 4, /* an idle node needs only this fraction of options.bytes, */
    IDLE_SNAPSHOT_PARTS =
        8,             /* and of the last snapshot's size: that much log makes a start take half as long again */
    ARCHIVE_TIMES = 4, /* a snapshot for the archive is cheap if the log is this many times as large */
    PADDED_TIMES = 4   /* padding may make the log this many times as large as SNAPSHOT_DUE_BYTES allows */
};

static uint64_t most(uint64_t left, uint64_t right)
{
    return left > right ? left : right;
}

static uint64_t with_jitter(const struct replica *replica, uint64_t threshold)
{
    const uint32_t jitter = replica->snapshots.policy.jitter;
    return threshold + threshold / 1000 * jitter + threshold % 1000 * jitter / 1000;
}

/* True if the threshold is on, and `value` has reached it. */
static bool reaches(const struct replica *replica, uint64_t value, uint64_t threshold)
{
    return threshold != 0 && value >= with_jitter(replica, threshold);
}

/* Returns the bytes of the entries since the newest snapshot, without padding. */
static uint64_t log_bytes(const struct replica *replica)
{
    const struct snapshot_policy *policy = &replica->snapshots.policy;
    return replica->log.cache.appended - policy->appended_at_snapshot + policy->bytes_at_start;
}

/* --- the triggers --- */

/* The state in memory may be the last copy of the entries in removed files (replica/repair/watch.h). */
bool snapshot_policy_needs_final(const struct replica *replica)
{
    const raft_index removed = replica->removed_files.up_to;
    return replica->snapshots.policy.final_until != 0 && removed > snapshots_newest(&replica->snapshots)->index &&
           removed <= replica->core.effects.commit_index && !replica_is_parked(replica);
}

/* The two triggers of the disk, whose limits come from replica/disk_space/budget.c. The options cannot turn them off. */
static enum snapshot_reason disk_reason(const struct replica *replica)
{
    const struct replica_snapshots *options = &replica->snapshots.options;
    const struct message_snapshot *newest = snapshots_newest(&replica->snapshots);
    const struct space_budget *budget = &replica->disk_space.budget;
    if (!replica->disk_space.measured || budget->snapshot_index != newest->index)
        return SNAPSHOT_NOT_DUE;
    /* A full node takes no entries, so it might never reach another threshold. */
    if (budget->frees_from_index != 0 && replica->applier.applied >= budget->frees_from_index)
        return SNAPSHOT_DUE_DISK_FULL;
    /* The entries may use a quarter of the log's share of the volume, and less if they are mostly padding. */
    uint64_t limit = budget->snapshot_due_bytes;
    if (options->padded != 0 && options->bytes < limit) {
        const uint64_t padded = most(options->padded, PADDED_TIMES * most(options->bytes, newest->bytes));
        limit = padded < limit ? padded : limit;
    }
    limit += limit / 2000 * replica->snapshots.policy.jitter; /* half of the usual jitter */
    return budget->bytes_after_snapshot + replica->disk_space.written >= limit ? SNAPSHOT_DUE_DISK_USE
                                                                               : SNAPSHOT_NOT_DUE;
}

/* A start reads rows several times as fast as it applies entries, and an idle node has the time for a snapshot. Returns
 * the boot_ms at which it has been idle for long enough, or UINT64_MAX. */
static uint64_t idle_due_at(const struct replica *replica)
{
    const struct snapshots *snapshots = &replica->snapshots;
    const struct replica_snapshots *options = &snapshots->options;
    if (options->rest_ms == 0 || options->bytes == 0 || replica->applier.applied != replica->log.last_index ||
        replica->applier.applied != snapshots->policy.idle_index)
        return UINT64_MAX;
    const uint64_t bytes = log_bytes(replica);
    if (bytes * IDLE_BYTES_PARTS < options->bytes ||
        bytes * IDLE_SNAPSHOT_PARTS < snapshots_newest(snapshots)->bytes)
        return UINT64_MAX;
    return snapshots->policy.idle_since + with_jitter(replica, options->rest_ms);
}

static uint64_t interval_due_at(const struct replica *replica)
{
    const uint64_t every_ms = replica->snapshots.options.every_ms;
    return every_ms != 0 ? replica->snapshots.policy.published_at + with_jitter(replica, every_ms) : UINT64_MAX;
}

/* A snapshot holds the old version of each row that changes while it is written, so during a rewrite it can double the memory.
 * A version that waits for its indexes only adds rows, so the snapshot of the previous deploy can be written meanwhile. */
static bool deploy_is_rewriting(const struct replica *replica)
{
    return replica->machine.migrating || replica->machine.clearing;
}

static bool rewrite_lacks_headroom(const struct replica *replica)
{
    return deploy_is_rewriting(replica) && replica->machine.footprint > memory_share(MEMORY_STATE) / 2;
}

/* --- the decision --- */

bool snapshot_policy_is_newer(const struct replica *replica, raft_index index)
{
    const raft_index newest = snapshots_newest(&replica->snapshots)->index;
    return index > newest || (index == newest && snapshots_newest_is_damaged(&replica->snapshots));
}

/* A newer snapshot from the leader did not fit on disk, and a local snapshot would use the space that it needs. But the
 * log may be what fills the disk, and only a local snapshot shortens it. So the two take turns, for as long as offers come. */
static bool yields_to_transfer(const struct replica *replica)
{
    const struct snapshots *snapshots = &replica->snapshots;
    const struct snapshot_receiver *receive = &snapshots->receive;
    if (replica->rebuild.borrows)
        return true;
    if (!snapshots_receive_failed(snapshots, replica->applier.applied) || receive->failures % 2 == 0)
        return false;
    return receive->state != RECEIVE_IDLE ||
           replica->now.boot_ms < receive->not_before + replica->core.options.election_timeout_ms;
}

/* No trigger counts unless the node has a sound state with something new in it, which is not about to be replaced. */
static bool is_allowed(const struct replica *replica)
{
    const bool is_final =
        snapshot_policy_needs_final(replica) && replica->applier.applied >= replica->removed_files.up_to;
    return replica->core.raft != NULL && replica->applier.applied > 0 &&
           snapshot_policy_is_newer(replica, replica->applier.applied) && !replica_is_parked(replica) &&
           !replica_is_unverified(replica) && !yields_to_transfer(replica) &&
           (!replica->shutdown.stopping || is_final) && replica->snapshots.receive.state < RECEIVE_BUILDING;
}

enum snapshot_reason snapshot_policy_reason(const struct replica *replica)
{
    const struct snapshot_policy *policy = &replica->snapshots.policy;
    const struct replica_snapshots *options = &replica->snapshots.options;
    const struct message_snapshot *newest = snapshots_newest(&replica->snapshots);
    if (!is_allowed(replica))
        return SNAPSHOT_NOT_DUE;
    /* `tidelock snapshot`, `tidelock backup`, a peer that rebuilds its state, or damaged or removed log files. */
    if (policy->requested_index > newest->index)
        return SNAPSHOT_DUE_REQUESTED;
    /* A node that is far behind catches up first: the others may no longer know their digests for its index. */
    if (snapshots_newest_is_damaged(&replica->snapshots) &&
        replica->applier.applied + MACHINE_DIGEST_STEP > replica->core.effects.commit_index)
        return SNAPSHOT_DUE_DAMAGED;
    /* The remaining triggers wait until a new cluster has deployed its first services. */
    if (!replica_has_code(replica))
        return SNAPSHOT_NOT_DUE;
    const enum snapshot_reason disk = disk_reason(replica);
    if (disk != SNAPSHOT_NOT_DUE)
        return disk;
    const uint64_t entries = replica->applier.applied - newest->index;
    const uint64_t bytes = log_bytes(replica);
    const uint64_t work = policy->work - policy->work_at_snapshot;
    /* `tidelock why` and `tidelock at` replay the log from a snapshot on. */
    if (reaches(replica, entries, options->past_entries) &&
        bytes / ARCHIVE_TIMES >= most(replica->machine.bytes, newest->bytes))
        return SNAPSHOT_DUE_ARCHIVE;
    /* The usual trigger: --snapshot-bytes of entries, and at least the size of the last snapshot. */
    if (reaches(replica, bytes, options->bytes) && bytes >= with_jitter(replica, newest->bytes))
        return SNAPSHOT_DUE_BYTES;
    /* A few small entries can take long to apply, as in a migration, and a restart applies them again. */
    if (reaches(replica, work, options->work) && work >= replica->machine.bytes && !rewrite_lacks_headroom(replica))
        return SNAPSHOT_DUE_WORK;
    if (reaches(replica, entries, options->entries)) /* --snapshot-entries */
        return SNAPSHOT_DUE_ENTRIES;
    if (replica->now.boot_ms >= idle_due_at(replica))
        return SNAPSHOT_DUE_IDLE;
    if (replica->now.boot_ms >= interval_due_at(replica)) /* --snapshot-every */
        return SNAPSHOT_DUE_INTERVAL;
    return SNAPSHOT_NOT_DUE;
}

uint64_t snapshot_policy_due_at(const struct replica *replica)
{
    if (snapshot_policy_reason(replica) != SNAPSHOT_NOT_DUE)
        return 0;
    const uint64_t idle = idle_due_at(replica);
    const uint64_t interval = interval_due_at(replica);
    const uint64_t at = idle < interval ? idle : interval;
    return at != UINT64_MAX && is_allowed(replica) && replica_has_code(replica) ? at : UINT64_MAX;
}

bool snapshot_policy_yields_to_deploy(const struct replica *replica)
{
    return rewrite_lacks_headroom(replica) && snapshot_policy_reason(replica) == SNAPSHOT_NOT_DUE;
}

/* --- events --- */

void snapshot_policy_init(struct replica *replica, uint64_t log_bytes)
{
    replica->snapshots.policy = (struct snapshot_policy){.bytes_at_start = log_bytes,
                                                         .jitter = (uint32_t)random_below(replica, JITTER_MAX)};
}

void snapshot_policy_core_started(struct replica *replica)
{
    replica->snapshots.policy.published_at = replica->now.boot_ms;
}

void snapshot_policy_turn(struct replica *replica)
{
    struct snapshot_policy *policy = &replica->snapshots.policy;
    if (policy->idle_index != replica->applier.applied) {
        policy->idle_index = replica->applier.applied;
        policy->idle_since = replica->now.boot_ms;
    }
    if (replica->shutdown.stopping && replica->now.boot_ms >= policy->final_until)
        policy->final_until = 0;
}

void snapshot_policy_request(struct replica *replica, raft_index index)
{
    replica->snapshots.policy.requested_index = most(replica->snapshots.policy.requested_index, index);
}

void snapshot_policy_allow_final(struct replica *replica)
{
    replica->snapshots.policy.final_until = replica->now.boot_ms + SNAPSHOT_FINAL_MS;
}

void snapshot_policy_applied(struct replica *replica, uint64_t work, uint64_t rewritten)
{
    struct snapshot_policy *policy = &replica->snapshots.policy;
    policy->work += work;
    policy->rewritten += rewritten;
    /* Defaults, index builds and rollbacks spend no budget, but a restart repeats them too. */
    if (!deploy_is_rewriting(replica)) {
        policy->work += policy->rewritten;
        policy->rewritten = 0;
    }
}

void snapshot_policy_published(struct replica *replica, uint64_t appended, uint64_t work)
{
    struct snapshot_policy *policy = &replica->snapshots.policy;
    policy->published_at = replica->now.boot_ms;
    policy->appended_at_snapshot = appended;
    policy->bytes_at_start = 0;
    policy->work_at_snapshot = work;
    policy->jitter = (uint32_t)random_below(replica, JITTER_MAX + 1);
}

void snapshot_policy_attempt_failed(struct replica *replica)
{
    replica->snapshots.policy.requested_index = 0;
    replica->snapshots.policy.final_until = 0;
}
