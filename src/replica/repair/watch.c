/* replica/repair/watch.c - see replica/repair/watch.h. */
#include "replica/repair/watch.h"

#include "base/memory.h"
#include "base/trace.h"
#include "replica/disk_space/disk_space.h"
#include "replica/log/log.h"
#include "replica/replica_private.h"
#include "replica/shared/questions.h"
#include "replica/shared/request_table.h"
#include "replica/shared/shared.h"
#include "replica/snapshot/files.h"
#include "replica/snapshot/policy.h"
#include "replica/snapshot/writer.h"

enum { STEP_BYTES = 64 * 1024 /* writes wait behind a step */, STEP_MS_LEAST = 10 };
enum { PASS_PARTS = 10 /* passes take one part of the time at most, however long the log is */ };
enum { CHECK_REST_MS = 1000, CHECK_REST_AFTER_DAMAGE_MS = 600 * 1000 /* the only voter goes on with the damage */ };
enum { COVER_MS = 60 * 1000 /* a new start waits so long for the snapshot that covers removed files */ };

void repair_restart(struct replica *replica)
{
    if (replica->shutdown.stopping)
        return;
    replica_take_no_more(replica);
    link_hello_all(replica); /* so that no leader hands over to it */
    replica->env.again(replica->env.context);
}

static bool is_only_voter(const struct replica *replica)
{
    struct raft_configuration members;
    raft_get_configuration(replica->core.raft, &members);
    return members.voters_count == 1 && members.old_voters_count == 0 && members.voters[0] == replica->identity.id;
}

static bool snapshot_covers(const struct replica *replica, raft_index index)
{
    return replica->snapshots.files_count > 0 && replica->snapshots.files[0].index >= index;
}

raft_index repair_uncovered(const struct replica *replica)
{
    const raft_index gone = replica->removed_files.up_to;
    return snapshot_covers(replica, gone) ? 0 : gone;
}

void repair_cover_removed(struct replica *replica, raft_index up_to)
{
    if (up_to > replica->removed_files.ever_up_to) {
        LOG(LOG_WARN, "log",
            "files of the log with entries up to %llu were removed or replaced while this node ran; it saves its "
            "state in a snapshot",
            (unsigned long long)up_to);
        replica->removed_files.ever_up_to = up_to;
    }
    replica->removed_files.up_to = up_to;
    snapshot_policy_request(replica, up_to);
}

void replica_look_last(struct replica *replica)
{
    if (replica->core.raft == NULL)
        return;
    snapshot_policy_allow_final(replica);
    snapshot_writer_skip_backoff(replica);
    log_submit(replica, disk_space_look(replica)); /* also if one is out: it may have looked before the removal */
}

/* True if the job has missed a removed file, and the node goes on until a snapshot has its state, which may be the
 * last copy. */
static bool outlives_removal(struct replica *replica, const struct log_job *job, bool scrubs)
{
    if (job->removed == 0 || (job->type == LOG_JOB_READ && job->for_peer == 0)) /* the state lacks those entries */
        return false;
    repair_cover_removed(replica, job->removed);
    if (!scrubs && replica->removed_files.restart_by == 0)
        replica->removed_files.restart_by = replica->now.boot_ms + COVER_MS;
    return true;
}

bool repair_found_damage(struct replica *replica, const struct log_job *job)
{
    const bool packs = job->type == LOG_JOB_PACK;
    const bool reads = job->type == LOG_JOB_READ || job->type == LOG_JOB_READ_BACK || packs;
    const bool cuts = job->type == LOG_JOB_WRITE;
    if (!((reads || cuts) && job->status == STATUS_CORRUPT) && !(reads && job->status == STATUS_NOT_FOUND))
        return false;
    const bool scrubs = packs || (job->type == LOG_JOB_READ_BACK && job->for_peer == 0);
    if (outlives_removal(replica, job, scrubs))
        return true;
    if (scrubs && is_only_voter(replica)) {
        LOG(LOG_WARN, "log", "%s; this node is the only voter, so it saves its state in a snapshot: check the disk",
            job->why);
        snapshot_policy_request(replica, replica->log.persisted_index);
        return true;
    }
    if (!replica->log_scrub.found)
        LOG(LOG_WARN, "log", "%s; this node restarts to repair its log", job->why);
    replica->log_scrub.found = true;
    repair_restart(replica);
    return true;
}

/* --- the scrub ---------------------------------------------------------------------------------------------------- */

static uint64_t time_for(const struct log_scrub *scrub, uint64_t bytes)
{
    const uint64_t ms = bytes * 1000 / scrub->rate;
    return ms > STEP_MS_LEAST ? ms : STEP_MS_LEAST;
}

static bool may_scrub(const struct replica *replica)
{
    return replica->log_scrub.rate != 0 && !replica->log_scrub.busy && !replica->shutdown.stopping;
}

static bool may_check(const struct replica *replica)
{
    return replica->snapshots.past.unreadable != 0 && !replica->log_scrub.busy && !replica->shutdown.stopping;
}

uint64_t repair_watch_wake_at(const struct replica *replica)
{
    const uint64_t step = may_scrub(replica) ? replica->log_scrub.next_at : UINT64_MAX;
    return may_check(replica) && replica->log_scrub.check_next < step ? replica->log_scrub.check_next : step;
}

static void read_back_from(struct replica *replica, raft_index last)
{
    struct log_job *job = mem_zalloc(1, sizeof *job);
    job->type = LOG_JOB_READ_BACK;
    job->last = last;
    job->bytes_max = STEP_BYTES;
    replica->log_scrub.busy = true;
    log_submit(replica, job);
}

static void check_suspect(struct replica *replica)
{
    struct log_scrub *scrub = &replica->log_scrub;
    if (!may_check(replica) || replica->now.boot_ms < scrub->check_next)
        return;
    scrub->checks = true;
    read_back_from(replica, past_take_unreadable(replica));
}

static void scrub_step(struct replica *replica)
{
    struct log_scrub *scrub = &replica->log_scrub;
    if (may_scrub(replica) && scrub->next_at == 0)
        scrub->next_at = replica->now.boot_ms + time_for(scrub, SCRUB_PASS_BYTES);
    if (!may_scrub(replica) || replica->now.boot_ms < scrub->next_at)
        return;
    if (scrub->index == 0)
        scrub->began_at = replica->now.boot_ms;
    if (scrub->index == 0 || scrub->index > replica->log.persisted_index)
        scrub->index = replica->log.persisted_index;
    read_back_from(replica, scrub->index);
}

void repair_scrubbed(struct replica *replica, const struct log_job *job)
{
    struct log_scrub *scrub = &replica->log_scrub;
    scrub->busy = false;
    if (scrub->checks) {
        scrub->checks = false;
        scrub->check_next =
            replica->now.boot_ms + (job->status == STATUS_OK ? CHECK_REST_MS : CHECK_REST_AFTER_DAMAGE_MS);
        return;
    }
    scrub->next_at = replica->now.boot_ms + time_for(scrub, job->range.bytes);
    const bool goes_on = job->status == STATUS_OK && job->range.first > 0; /* damage ends a pass */
    scrub->index = goes_on ? job->range.first - 1 : 0;
    if (scrub->index != 0)
        return;
    scrub->passes++;
    const uint64_t least = time_for(scrub, SCRUB_PASS_BYTES);
    const uint64_t rested = PASS_PARTS * (replica->now.boot_ms - scrub->began_at);
    const uint64_t next_pass = scrub->began_at + (rested > least ? rested : least);
    scrub->next_at = next_pass > scrub->next_at ? next_pass : scrub->next_at;
}

void repair_watch_turn(struct replica *replica)
{
    if (replica->identity.owed.term != 0 && !raft_owes(replica->core.raft)) {
        LOG(LOG_INFO, "log", "the log has regained all entries that it may have lost: this node may lead");
        TRACE(&replica->event_log.sink, "{\"kind\":\"repaired\",\"how\":\"%s\"}", "tail");
        log_tail_recovered(replica);
    }
    const uint64_t again_by = replica->removed_files.restart_by;
    if (again_by != 0 && !replica->shutdown.stopping &&
        (snapshot_covers(replica, replica->removed_files.ever_up_to) || replica->now.boot_ms >= again_by)) {
        LOG(LOG_WARN, "log",
            "a peer has asked for entries whose file was removed; this node restarts to repair its log");
        replica->log_scrub.found = true;
        repair_restart(replica);
    }
    check_suspect(replica);
    scrub_step(replica);
}
