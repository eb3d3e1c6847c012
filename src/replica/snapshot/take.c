/* replica/snapshot/take.c - when snapshots are taken, and when they count.
 *
 * One is taken at a time. The state is frozen between two entries. If entries keep coming, that is at a multiple of
 * MACHINE_DIGEST_STEP, because others can say their digest there for long. If an attempt fails, the log is kept, and
 * the next attempt waits twice as long.
 *
 * A node that ends takes none, unless files of its log are gone: then its state may be the last copy of their entries.
 * It makes one attempt. The others may end as well, so without a leader that snapshot needs no majority's digest.
 */
#include "replica/snapshot/take.h"

#include <stdio.h>
#include <string.h>

#include "base/memory.h"
#include "base/trace.h"
#include "replica/log/compact.h"
#include "replica/replica_private.h"
#include "replica/shared/digests.h"
#include "replica/shared/questions.h"
#include "replica/shared/request_table.h"
#include "replica/snapshot/check.h"
#include "replica/snapshot/files.h"
#include "wire/pack.h"

enum {
    RETRY_MS = 1000,
    RETRIES_DOUBLED = 8, /* then it stays at 256 seconds */
    LATE_ELECTIONS = 10, /* time-outs for which a full disk waits for a majority's digest */
    LAST_MS = 60 * 1000, /* that a node which ends has for a snapshot of removed files */
    LAST_ELECTIONS =
        2, /* time-outs for which that one waits for a majority's digest, but half of LAST_MS at most */
    STRETCH_PARTS = 500, /* of a threshold, in thousandths, at most */
    REST_PARTS = 4,      /* at rest, this part of the threshold in bytes is enough */
    REST_FILE_PARTS = 8, /* and this part of the last snapshot: so much log makes a start take half as long again */
    PAST_TIMES = 4,      /* the log has so many times the bytes of a snapshot that is taken for the past */
    DIGESTS_RECENT = 4096 /* as machine/machine.h says of machine_digest_at */
};

static struct snapshot_job *new_job(enum snapshot_job_type type)
{
    struct snapshot_job *job = mem_zalloc(1, sizeof *job);
    job->type = type;
    return job;
}

static raft_index newest(const struct replica *replica)
{
    return replica->snapshots.files_count > 0 ? replica->snapshots.files[0].index : 0;
}

/* The newest is damaged on this disk: the next one is due, and may be of the same index. */
static bool is_damaged(const struct replica *replica)
{
    return newest(replica) != 0 && replica->snapshots.damaged == newest(replica);
}

/* Whether a snapshot at `index` would be news. */
static bool is_news(const struct replica *replica, raft_index index)
{
    return index > newest(replica) || (is_damaged(replica) && index == newest(replica));
}

/* --- those who asked -------------------------------------------------------------------------------------------------------- */

/* Ends requests for a snapshot: those that a file now satisfies, or with `why` all. */
static void end_requests(struct replica *replica, enum error_code code, const char *why)
{
    const struct snapshots *snapshots = &replica->snapshots;
    struct buffer value = {0};
    for (uint32_t i = 0; i < replica->requests_capacity && replica->requests_count > 0; i++) {
        struct pending *request = &replica->requests[i];
        if (request->state != REQUEST_SNAPSHOT)
            continue;
        if (why != NULL) {
            request_fail(replica, request, code, why);
            continue;
        }
        if (request->read_id > newest(replica) || is_damaged(replica))
            continue;
        buffer_clear(&value);
        pack_map(&value, 4);
        pack_field_u64(&value, "bytes", snapshots->files[0].bytes);
        pack_field_u64(&value, "index", snapshots->files[0].index);
        pack_field_u64(&value, "node", replica->identity.id);
        pack_field_u64(&value, "term", snapshots->files[0].term);
        request_end(replica, request, true, true, snapshots->files[0].index, buffer_slice(&value));
    }
    buffer_close(&value);
}

void snapshot_take_want(struct replica *replica, raft_index index)
{
    struct taking *take = &replica->snapshots.take;
    if (index > take->asked_for)
        take->asked_for = index;
}

void snapshot_take_asked(struct replica *replica, struct pending *request)
{
    struct taking *take = &replica->snapshots.take;
    request->state = REQUEST_SNAPSHOT;
    request->is_query = false;
    request->read_id = replica->applied;
    snapshot_take_want(replica, replica->applied);
    take->not_before = 0; /* a request does not wait for the pause after a failure */
    end_requests(replica, ERROR_BUSY, NULL);
}

/* --- the last one ----------------------------------------------------------------------------------------------------------- */

void snapshot_take_allow_last(struct replica *replica)
{
    replica->snapshots.take.last_until = replica->now.boot_ms + LAST_MS;
    replica->snapshots.take.not_before = 0;
}

bool snapshot_take_owes_last(const struct replica *replica)
{
    const raft_index gone = replica->lending.gone;
    return replica->snapshots.take.last_until != 0 && gone > newest(replica) &&
           gone <= replica->effects.commit_index && !replica_is_parked(replica);
}

bool replica_takes_last_snapshot(const struct replica *replica, uint64_t *rows_done, uint64_t *rows)
{
    *rows_done = atomic_load(&replica->snapshots.take.progress.rows_done);
    *rows = atomic_load(&replica->snapshots.take.progress.rows);
    return snapshot_take_owes_last(replica);
}

/* When this node last heard the leader that it follows; 0: there is none, or it ends, too. */
static uint64_t leader_heard_at(const struct replica *replica)
{
    const node_id leader = replica_leads(replica) ? 0 : replica->effects.leader;
    for (size_t i = 0; i < replica->peers_count && leader != 0; i++)
        if (replica->peers[i].member.id == leader && !replica->peers[i].ending)
            return replica->peers[i].heard_at;
    return 0;
}

/* From when on the last snapshot does without a majority's digest. A leader that goes on has the entries. If it gets no
 * majority for this state, the state may be wrong, and a snapshot could spread it. */
static uint64_t alone_at(const struct replica *replica)
{
    const uint64_t wanted_at = replica->snapshots.take.wanted_at;
    const uint64_t heard_at = leader_heard_at(replica);
    const uint64_t patience_ms = LAST_ELECTIONS * (uint64_t)replica->raft_options.election_timeout_ms;
    return (heard_at > wanted_at ? heard_at : wanted_at) + (patience_ms < LAST_MS / 2 ? patience_ms : LAST_MS / 2);
}

static void last_turn(struct replica *replica)
{
    struct taking *take = &replica->snapshots.take;
    if (replica->now.boot_ms >= take->last_until)
        take->last_until = 0;
    const bool waits = take->state == TAKE_WAITING;
    if (!snapshot_take_owes_last(replica) || (waits && take->file.index < replica->lending.gone)) {
        if (take->state != TAKE_IDLE)
            snapshot_take_drop(replica);
    } else if (waits && replica->digests.wanted.index != 0 && replica->now.boot_ms >= alone_at(replica)) {
        LOG(LOG_WARN, "snapshot",
            "no majority has confirmed the state at entry %llu; this node keeps its snapshot of it",
            (unsigned long long)take->file.index);
        digest_want(replica, 0, (struct hash128){0});
    }
}

/* --- when ------------------------------------------------------------------------------------------------------------------- */

static uint64_t stretched(const struct replica *replica, uint64_t threshold)
{
    return threshold + threshold / 1000 * replica->snapshots.take.stretch +
           threshold % 1000 * replica->snapshots.take.stretch / 1000;
}

static void draw_stretch(struct replica *replica)
{
    replica->snapshots.take.stretch = (uint32_t)prng_below(&replica->prng, STRETCH_PARTS + 1);
}

static uint64_t every_at(const struct replica *replica)
{
    const struct snapshots *snapshots = &replica->snapshots;
    return snapshots->counted_at + stretched(replica, snapshots->policy.every_ms);
}

static uint64_t log_bytes_since(const struct replica *replica)
{
    return replica->cache.appended - replica->snapshots.log_bytes + replica->snapshots.log_before;
}

/* When a snapshot is due if no further entry comes; UINT64_MAX: never. A start reads rows several times as fast as it
 * applies entries, and a node at rest has the time. */
static uint64_t rest_at(const struct replica *replica)
{
    const struct snapshots *snapshots = &replica->snapshots;
    const struct replica_snapshots *policy = &snapshots->policy;
    if (policy->rest_ms == 0 || policy->bytes == 0 || replica->applied != replica->last_index ||
        replica->applied != snapshots->take.rests_at)
        return UINT64_MAX;
    const uint64_t bytes = log_bytes_since(replica);
    if (bytes * REST_PARTS < policy->bytes ||
        (snapshots->files_count > 0 && bytes * REST_FILE_PARTS < snapshots->files[0].bytes))
        return UINT64_MAX;
    return snapshots->take.rests_since + stretched(replica, policy->rest_ms);
}

/* Clients replay the past from a snapshot on. So it is worth one sooner, as long as that costs little. */
static bool past_wants_one(const struct replica *replica)
{
    const struct snapshots *snapshots = &replica->snapshots;
    const uint64_t entries = snapshots->policy.past_entries;
    const uint64_t part = log_bytes_since(replica) / PAST_TIMES;
    return entries != 0 && replica->applied >= newest(replica) + stretched(replica, entries) &&
           part >= replica->machine.bytes && (snapshots->files_count == 0 || part >= snapshots->files[0].bytes);
}

/* Whether the policy, or a request, wants a snapshot now. */
static bool is_due(const struct replica *replica)
{
    const struct snapshots *snapshots = &replica->snapshots;
    const struct replica_snapshots *policy = &snapshots->policy;
    const raft_index entries = replica->applied - newest(replica);
    const uint64_t bytes = log_bytes_since(replica);
    if (snapshots->take.asked_for > newest(replica) || snapshot_take_owes_last(replica))
        return true;
    if (is_damaged(replica) && replica->applied + MACHINE_DIGEST_STEP > replica->effects.commit_index)
        return true; /* not while it catches up: the others may have forgotten their digests back there */
    if (!apply_code_ready(replica))
        return false; /* the first entries of all */
    if (compact_wants_snapshot(replica) || past_wants_one(replica))
        return true;
    if (policy->bytes != 0 && bytes >= stretched(replica, policy->bytes) &&
        (snapshots->files_count == 0 || bytes >= stretched(replica, snapshots->files[0].bytes)))
        return true;
    const uint64_t work = snapshots->work - snapshots->work_done;
    if (policy->work != 0 && work >= stretched(replica, policy->work) && work >= replica->machine.bytes)
        return true;
    if (policy->entries != 0 && entries >= stretched(replica, policy->entries))
        return true;
    if (replica->now.boot_ms >= rest_at(replica))
        return true;
    return policy->every_ms != 0 && replica->now.boot_ms >= every_at(replica);
}

/* The leader's, with more than this node has, found no room: an own one would take it again. But if the next attempt
 * finds none either, the log has it, and an own snapshot may shorten that. So the two take turns. */
static bool comes_second(const struct replica *replica)
{
    const struct receiving *receive = &replica->snapshots.receive;
    const bool turn = receive->failures % 2 == 1;
    return replica->rebuilding.borrows || (receive->failures > 0 && turn && receive->file.index > replica->applied);
}

static bool may_take(const struct replica *replica)
{
    const bool is_last = snapshot_take_owes_last(replica) && replica->applied >= replica->lending.gone;
    return replica->raft != NULL && is_news(replica, replica->applied) && !replica_is_parked(replica) &&
           !comes_second(replica) && (!replica->stopping || is_last) && !snapshot_receive_installs(replica) &&
           replica->applied > 0;
}

uint64_t snapshot_take_wake_at(const struct replica *replica)
{
    const struct snapshots *snapshots = &replica->snapshots;
    const struct taking *take = &snapshots->take;
    uint64_t quiet_at = take->wanted_at + replica->raft_options.heartbeat_ms;
    if (take->state == TAKE_WANTED) /* after that, entries that are applied bring a good index */
        return quiet_at > replica->now.boot_ms ? quiet_at : UINT64_MAX;
    if (snapshot_take_owes_last(replica) && take->state == TAKE_WAITING && replica->digests.wanted.index != 0)
        return alone_at(replica);
    if (take->state != TAKE_IDLE || !may_take(replica))
        return UINT64_MAX;
    uint64_t at = apply_code_ready(replica) ? rest_at(replica) : UINT64_MAX;
    if (snapshots->policy.every_ms != 0 && apply_code_ready(replica) && every_at(replica) < at)
        at = every_at(replica);
    if (is_due(replica))
        at = 0;
    return at < take->not_before ? take->not_before : at;
}

/* --- failing ---------------------------------------------------------------------------------------------------------------- */

static void fail(struct replica *replica, enum error_code code, const char *why)
{
    struct snapshots *snapshots = &replica->snapshots;
    struct taking *take = &snapshots->take;
    uint64_t wait = (uint64_t)RETRY_MS << (take->failures < RETRIES_DOUBLED ? take->failures : RETRIES_DOUBLED);
    take->failures++;
    take->drop = false;
    take->blame = NULL;
    take->not_before = replica->now.boot_ms + wait + prng_below(&replica->prng, wait / 4 + 1);
    take->state = TAKE_IDLE;
    take->asked_for = 0;
    take->last_until = 0;
    snapshots->failed++;
    snapshots->why_fetched = 0;
    snprintf(snapshots->why, sizeof snapshots->why, "%s", why);
    LOG(LOG_WARN, "snapshot", "no snapshot was taken: %s; the log is kept", why);
    end_requests(replica, code, snapshots->why);
}

void snapshot_take_review_failure(struct replica *replica)
{
    struct snapshots *snapshots = &replica->snapshots;
    const struct log_room *seen = &snapshots->keeping.seen;
    if (snapshots->why[0] == 0 || replica_is_parked(replica) || replica->rebuilding.lost)
        return;
    /* If one is due, the next attempt tells. */
    const bool has_room =
        snapshots->take.no_room && seen->room >= seen->reserve && !(may_take(replica) && is_due(replica));
    if (snapshots->why_fetched != 0 ? replica->applied >= snapshots->why_fetched : has_room)
        snapshots->why[0] = 0;
}

/* Given up without blame: another state is about to be here, or the node ends. */
static void give_up(struct replica *replica)
{
    replica->snapshots.take.state = TAKE_IDLE;
    replica->snapshots.take.drop = false;
}

void snapshot_take_drop(struct replica *replica)
{
    struct taking *take = &replica->snapshots.take;
    take->drop = take->state != TAKE_IDLE && take->state != TAKE_WANTED;
    atomic_store(&take->progress.cancel, true);
    digest_want(replica, 0, (struct hash128){0});
    if (take->state == TAKE_WAITING) {
        snapshot_remove_file(replica, SNAPSHOT_NEW);
        take->drop = false;
        take->state = TAKE_IDLE;
    } else if (take->state == TAKE_WANTED) {
        take->state = TAKE_IDLE;
    }
}

/* --- freezing --------------------------------------------------------------------------------------------------------------- */

static void freeze(struct replica *replica)
{
    struct machine_job *job = mem_zalloc(1, sizeof *job);
    job->type = MACHINE_JOB_FREEZE;
    replica->snapshots.take.state = TAKE_FREEZING;
    gate_give(replica, job);
}

bool snapshot_take_before_apply(struct replica *replica, raft_index commit, raft_index *last)
{
    struct taking *take = &replica->snapshots.take;
    const raft_index given = replica->apply_next - 1;
    *last = UINT64_MAX;
    if (snapshot_receive_installs(replica))
        return false;
    if (take->state != TAKE_WANTED)
        return true;
    bool quiet =
        given >= commit && replica->now.boot_ms >= take->wanted_at + (uint64_t)replica->raft_options.heartbeat_ms;
    if (is_news(replica, given) && (quiet || given % MACHINE_DIGEST_STEP == 0))
        freeze(replica);
    else
        *last = given - given % MACHINE_DIGEST_STEP + MACHINE_DIGEST_STEP;
    return true;
}

void snapshot_take_frozen(struct replica *replica, struct machine_job *job)
{
    struct snapshots *snapshots = &replica->snapshots;
    struct taking *take = &snapshots->take;
    take->frozen = job->frozen;
    job->frozen = NULL;
    if (take->frozen == NULL) {
        give_up(replica);
        return;
    }
    const struct snapshot_head *head = machine_frozen_head(take->frozen);
    take->file = (struct message_snapshot){.index = head->index, .term = head->term};
    take->digest = head->digest;
    take->stamp_ms = head->stamp_ms;
    take->log_bytes = replica->cache.appended;
    take->work = snapshots->work;
    take->state = TAKE_WRITING;
    atomic_store(&take->progress.cancel, take->drop);
    atomic_store(&take->progress.rows_done, 0);
    atomic_store(&take->progress.rows, head->rows);
    struct snapshot_job *write = new_job(SNAPSHOT_JOB_TAKE);
    write->frozen = take->frozen;
    write->progress = &take->progress;
    write->options =
        (struct snapshot_options){.chunk_bytes = snapshots->policy.chunk_bytes, .zstd = snapshots->policy.zstd};
    snapshot_submit(replica, write);
    if (!take->drop)
        digest_want(replica, take->file.index, take->digest);
}

static void thaw(struct replica *replica)
{
    struct machine_job *job = mem_zalloc(1, sizeof *job);
    job->type = MACHINE_JOB_THAW;
    job->frozen = replica->snapshots.take.frozen;
    replica->snapshots.take.frozen = NULL;
    gate_give(replica, job);
}

void snapshot_take_written(struct replica *replica, const struct snapshot_job *job)
{
    struct taking *take = &replica->snapshots.take;
    thaw(replica);
    take->no_room = job->status == STATUS_NO_SPACE;
    if (job->status != STATUS_OK || take->drop) {
        digest_want(replica, 0, (struct hash128){0});
        if (job->status == STATUS_OK)
            snapshot_remove_file(replica, SNAPSHOT_NEW);
        if (take->drop && take->blame != NULL)
            fail(replica, ERROR_BUSY, take->blame);
        else if (take->drop)
            give_up(replica);
        else
            fail(replica, job->status == STATUS_INVALID ? ERROR_SCRIPT_ERROR : ERROR_BUSY, job->why);
        return;
    }
    take->file = job->file;
    take->state = TAKE_WAITING;
}

/* --- counting --------------------------------------------------------------------------------------------------------------- */

void snapshot_take_agreed(struct replica *replica, struct hash128 digest)
{
    struct taking *take = &replica->snapshots.take;
    if (take->digest.lo == digest.lo && take->digest.hi == digest.hi)
        return;
    LOG(LOG_ERROR, "snapshot", "the snapshot at entry %llu differs from the majority's state; it was deleted",
        (unsigned long long)take->file.index);
    take->blame = "this node's state is not the majority's";
    snapshot_take_drop(replica);
    if (take->state == TAKE_IDLE)
        fail(replica, ERROR_BUSY, take->blame);
}

/* No voter can say its digest at that index any more. */
static bool is_forgotten(const struct replica *replica)
{
    const struct taking *take = &replica->snapshots.take;
    uint64_t recent = DIGESTS_RECENT;
    if (take->file.index % MACHINE_DIGEST_STEP == 0)
        recent *= MACHINE_DIGEST_STEP;
    return replica->applied > take->file.index + recent;
}

bool snapshot_take_is_late(const struct replica *replica)
{
    const struct taking *take = &replica->snapshots.take;
    const uint64_t patience_ms = LATE_ELECTIONS * (uint64_t)replica->raft_options.election_timeout_ms;
    return take->state == TAKE_WAITING && replica->digests.wanted.index != 0 && compact_refuses(replica) &&
           replica->now.boot_ms >= take->wanted_at + patience_ms;
}

/* No digest is agreed, and the log has gone on. A voter that has started from a later snapshot cannot say its digest
 * back there, so a later snapshot must do. A voter that is only slow gets twice the time with each try. */
static bool waits_in_vain(const struct replica *replica)
{
    const struct taking *take = &replica->snapshots.take;
    const uint64_t patience_ms = (LATE_ELECTIONS * (uint64_t)replica->raft_options.election_timeout_ms)
                                 << (take->failures < RETRIES_DOUBLED ? take->failures : RETRIES_DOUBLED);
    return replica->applied > take->file.index && replica->now.boot_ms >= take->wanted_at + patience_ms;
}

/* Publishes the snapshot once it was written and read back, a majority has its digest, and the own log is durable up
 * to it. */
static void publish(struct replica *replica)
{
    struct taking *take = &replica->snapshots.take;
    const bool waits = replica->digests.wanted.index != 0;
    if (waits && (is_forgotten(replica) || waits_in_vain(replica) ||
                  (snapshot_take_is_late(replica) && replica->applied > take->file.index))) {
        snapshot_take_drop(replica);
        fail(replica, ERROR_BUSY, "no majority could say in time whether it has the same state");
        return;
    }
    if (replica->digests.wanted.index != 0 || replica->persisted_index < take->file.index)
        return;
    struct snapshot_job *job = new_job(SNAPSHOT_JOB_PUBLISH);
    job->file = take->file;
    take->state = TAKE_PUBLISHING;
    snapshot_submit(replica, job);
}

/* The start could not use these files, and kept them in case no other copy was left. */
static void remove_unused(struct replica *replica)
{
    char name[DISK_NAME_MAX];
    for (size_t i = 0; i < SNAPSHOT_FILES_MAX; i++) {
        const raft_index index = replica->snapshots.unused[i];
        replica->snapshots.unused[i] = 0;
        if (index == 0 || index == newest(replica))
            continue;
        snapshot_name(name, index);
        snapshot_remove_file(replica, name);
    }
}

void snapshot_take_counts(struct replica *replica, const struct message_snapshot *file, uint64_t stamp_ms)
{
    struct snapshots *snapshots = &replica->snapshots;
    snapshot_clean(replica);
    if (snapshots->files_count == SNAPSHOT_FILES_MAX) {
        /* More transfers of more files than anyone has seen: the oldest begins anew. */
        char name[DISK_NAME_MAX];
        snapshot_name(name, snapshots->files[--snapshots->files_count].index);
        snapshot_remove_file(replica, name);
    }
    if (newest(replica) != file->index) {
        memmove(snapshots->files + 1, snapshots->files, snapshots->files_count * sizeof *snapshots->files);
        snapshots->files_count++;
    }
    snapshots->files[0] = *file;
    snapshots->damaged = 0;
    snapshots->stamp_ms = stamp_ms;
    snapshots->counted_at = replica->now.boot_ms;
    snapshot_clean(replica);
    remove_unused(replica);
    snapshot_check_anew(replica);
    draw_stretch(replica);
    end_requests(replica, ERROR_BUSY, NULL);
}

void snapshot_take_published(struct replica *replica, const struct snapshot_job *job)
{
    struct snapshots *snapshots = &replica->snapshots;
    struct taking *take = &snapshots->take;
    if (job->status != STATUS_OK) {
        fail(replica, ERROR_BUSY, job->why);
        return;
    }
    take->state = TAKE_IDLE;
    take->drop = false;
    take->failures = 0;
    snapshots->taken++;
    snapshots->why[0] = 0;
    LOG(LOG_INFO, "snapshot", "this node took a snapshot at entry %llu: %llu bytes",
        (unsigned long long)take->file.index, (unsigned long long)take->file.bytes);
    if (is_news(replica, take->file.index)) {
        snapshots->log_bytes = take->log_bytes;
        snapshots->log_before = 0;
        snapshots->work_done = take->work;
        snapshot_take_counts(replica, &take->file, take->stamp_ms);
    } else if (take->file.index < newest(replica)) { /* a leader's newer one was installed meanwhile */
        char name[DISK_NAME_MAX];
        snapshot_name(name, take->file.index);
        snapshot_remove_file(replica, name);
    }
}

/* A leader's snapshot was installed. */
void snapshot_take_installed(struct replica *replica)
{
    replica->snapshots.log_bytes = replica->cache.appended;
    replica->snapshots.log_before = 0;
    replica->snapshots.work_done = replica->snapshots.work;
}

/* --- the turn --------------------------------------------------------------------------------------------------------------- */

void snapshot_take_turn(struct replica *replica)
{
    struct taking *take = &replica->snapshots.take;
    if (take->rests_at != replica->applied) {
        take->rests_at = replica->applied;
        take->rests_since = replica->now.boot_ms;
    }
    if (replica->stopping)
        last_turn(replica);
    if (take->state == TAKE_IDLE && may_take(replica) && replica->now.boot_ms >= take->not_before &&
        is_due(replica)) {
        take->state = TAKE_WANTED;
        take->drop = false;
        take->blame = NULL;
        take->wanted_at = replica->now.boot_ms;
    }
    if (take->state == TAKE_WAITING)
        publish(replica);
}
