/* replica/repair/watch.c - see replica/repair/watch.h. */
#include "replica/repair/watch.h"

#include "base/memory.h"
#include "base/trace.h"
#include "replica/log/compact.h"
#include "replica/log/log_writes.h"
#include "replica/replica_private.h"
#include "replica/shared/questions.h"
#include "replica/shared/request_table.h"
#include "replica/shared/say_hello.h"
#include "replica/snapshot/take.h"

enum { STEP_BYTES = 64 * 1024 /* writes wait behind a step */, STEP_MS_LEAST = 10 };
enum { PASS_PARTS = 10 /* passes take one part of the time at most, however long the log is */ };
enum { CHECK_REST_MS = 1000, CHECK_REST_AFTER_DAMAGE_MS = 600 * 1000 /* the only voter goes on with the damage */ };
enum { COVER_MS = 60 * 1000 /* a new start waits so long for the snapshot that covers removed files */ };

void mend_start_again(struct replica *replica)
{
    if (replica->stopping)
        return;
    replica_take_no_more(replica);
    link_hello_all(replica); /* so that no leader hands over to it */
    replica->env.again(replica->env.context);
}

static bool is_only_voter(const struct replica *replica)
{
    struct raft_configuration members;
    raft_get_configuration(replica->raft, &members);
    return members.voters_count == 1 && members.old_voters_count == 0 && members.voters[0] == replica->identity.id;
}

static bool snapshot_covers(const struct replica *replica, raft_index index)
{
    return replica->snapshots.files_count > 0 && replica->snapshots.files[0].index >= index;
}

raft_index mend_uncovered(const struct replica *replica)
{
    const struct lending *lending = &replica->lending;
    const raft_index gone = lending->gone;
    return snapshot_covers(replica, gone) ? 0 : gone;
}

void mend_cover_removed(struct replica *replica, raft_index up_to)
{
    if (up_to > replica->lending.removed) {
        LOG(LOG_WARN, "log",
            "files of the log with entries up to %llu were removed or replaced while this node ran; it keeps its "
            "state by a snapshot",
            (unsigned long long)up_to);
        replica->lending.removed = up_to;
    }
    replica->lending.gone = up_to;
    snapshot_take_want(replica, up_to);
}

void replica_look_last(struct replica *replica)
{
    if (replica->raft == NULL)
        return;
    snapshot_take_allow_last(replica);
    compact_submit_look(replica); /* also if one is out: it may have looked before the removal */
}

/* True if the job has missed a removed file, and the node goes on until a snapshot has its state, which may be the
 * last copy. */
static bool outlives_removal(struct replica *replica, const struct log_job *job, bool scrubs)
{
    if (job->removed == 0 || (job->type == LOG_JOB_READ && job->for_peer == 0)) /* the state lacks those entries */
        return false;
    mend_cover_removed(replica, job->removed);
    if (!scrubs && replica->lending.again_by == 0)
        replica->lending.again_by = replica->now.boot_ms + COVER_MS;
    return true;
}

bool mend_found_damage(struct replica *replica, const struct log_job *job)
{
    const bool packs = job->type == LOG_JOB_PACK;
    const bool reads = job->type == LOG_JOB_READ || job->type == LOG_JOB_LEND || packs;
    const bool cuts = job->type == LOG_JOB_WRITE;
    if (!((reads || cuts) && job->status == STATUS_CORRUPT) && !(reads && job->status == STATUS_NOT_FOUND))
        return false;
    const bool scrubs = packs || (job->type == LOG_JOB_LEND && job->for_peer == 0);
    if (outlives_removal(replica, job, scrubs))
        return true;
    if (scrubs && is_only_voter(replica)) {
        LOG(LOG_WARN, "log", "%s; this node is the only voter, so it keeps its state by a snapshot: check the disk",
            job->why);
        snapshot_take_want(replica, replica->persisted_index);
        return true;
    }
    if (!replica->lending.found)
        LOG(LOG_WARN, "log", "%s; this node starts again, to mend its log", job->why);
    replica->lending.found = true;
    mend_start_again(replica);
    return true;
}

/* --- the scrub ---------------------------------------------------------------------------------------------------- */

static uint64_t time_for(const struct lending *lending, uint64_t bytes)
{
    const uint64_t ms = bytes * 1000 / lending->scrub_rate;
    return ms > STEP_MS_LEAST ? ms : STEP_MS_LEAST;
}

static bool may_scrub(const struct replica *replica)
{
    return replica->lending.scrub_rate != 0 && !replica->lending.scrubs && !replica->stopping;
}

static bool may_check(const struct replica *replica)
{
    return replica->lending.suspect != 0 && !replica->lending.scrubs && !replica->stopping;
}

uint64_t mend_watch_wake_at(const struct replica *replica)
{
    const uint64_t step = may_scrub(replica) ? replica->lending.scrub_next : UINT64_MAX;
    return may_check(replica) && replica->lending.check_next < step ? replica->lending.check_next : step;
}

static void read_back_from(struct replica *replica, raft_index last)
{
    struct log_job *job = mem_zalloc(1, sizeof *job);
    job->type = LOG_JOB_LEND;
    job->last = last;
    job->bytes_max = STEP_BYTES;
    replica->lending.scrubs = true;
    log_submit(replica, job);
}

static void check_suspect(struct replica *replica)
{
    struct lending *lending = &replica->lending;
    if (!may_check(replica) || replica->now.boot_ms < lending->check_next)
        return;
    lending->checks = true;
    read_back_from(replica, lending->suspect);
    lending->suspect = 0;
}

static void scrub(struct replica *replica)
{
    struct lending *lending = &replica->lending;
    if (may_scrub(replica) && lending->scrub_next == 0)
        lending->scrub_next = replica->now.boot_ms + time_for(lending, SCRUB_PASS_BYTES);
    if (!may_scrub(replica) || replica->now.boot_ms < lending->scrub_next)
        return;
    if (lending->scrub_at == 0)
        lending->scrub_began = replica->now.boot_ms;
    if (lending->scrub_at == 0 || lending->scrub_at > replica->persisted_index)
        lending->scrub_at = replica->persisted_index;
    read_back_from(replica, lending->scrub_at);
}

void mend_scrubbed(struct replica *replica, const struct log_job *job)
{
    struct lending *lending = &replica->lending;
    lending->scrubs = false;
    if (lending->checks) {
        lending->checks = false;
        lending->check_next =
            replica->now.boot_ms + (job->status == STATUS_OK ? CHECK_REST_MS : CHECK_REST_AFTER_DAMAGE_MS);
        return;
    }
    lending->scrub_next = replica->now.boot_ms + time_for(lending, job->range.bytes);
    const bool goes_on = job->status == STATUS_OK && job->range.first > 0; /* damage ends a pass */
    lending->scrub_at = goes_on ? job->range.first - 1 : 0;
    if (lending->scrub_at != 0)
        return;
    lending->scrubbed++;
    const uint64_t least = time_for(lending, SCRUB_PASS_BYTES);
    const uint64_t rested = PASS_PARTS * (replica->now.boot_ms - lending->scrub_began);
    const uint64_t next_pass = lending->scrub_began + (rested > least ? rested : least);
    lending->scrub_next = next_pass > lending->scrub_next ? next_pass : lending->scrub_next;
}

void mend_watch_turn(struct replica *replica)
{
    if (replica->identity.owed.term != 0 && !raft_owes(replica->raft)) {
        LOG(LOG_INFO, "log", "the log has again all that it may have lost: this node may lead");
        replica->identity.owed = (struct identity_owed){0};
        replica->last_token_at_start = replica->last_token; /* it may have applied that before the damage */
        log_submit_identity(replica, false);
    }
    if (replica_leads(replica))
        replica->lending.led = replica->effects.term;
    const uint64_t again_by = replica->lending.again_by;
    if (again_by != 0 && !replica->stopping &&
        (snapshot_covers(replica, replica->lending.removed) || replica->now.boot_ms >= again_by)) {
        LOG(LOG_WARN, "log",
            "a peer has asked for entries whose file was removed; this node starts again, to mend its log");
        replica->lending.found = true;
        mend_start_again(replica);
    }
    check_suspect(replica);
    scrub(replica);
}
