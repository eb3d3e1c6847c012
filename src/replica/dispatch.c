/* replica/dispatch.c - passes finished jobs of other threads on to the folders that need them, in order.
 *
 * Jobs are described in replica/jobs.h. This file stands above the folders of replica/, so that none of them has to
 * know which folder waits for a job.
 */
#include <stdio.h>

#include "base/trace.h"
#include "replica/disk_space/disk_space.h"
#include "replica/event_log.h"
#include "replica/links/links.h"
#include "replica/log/compact.h"
#include "replica/log/log.h"
#include "replica/log/pack_log.h"
#include "replica/members/members.h"
#include "replica/repair/repair.h"
#include "replica/repair/watch.h"
#include "replica/replica_private.h"
#include "replica/requests/requests.h"
#include "replica/shared/gate.h"
#include "replica/shared/shared.h"
#include "replica/snapshot/check.h"
#include "replica/snapshot/files.h"
#include "replica/snapshot/receive.h"
#include "replica/snapshot/send.h"
#include "replica/snapshot/writer.h"
#include "replica/state/events.h"
#include "replica/state/state.h"

/* --- of the log ---------------------------------------------------------------------------------------------------------------- */

static void written(struct replica *replica, const struct log_job *job)
{
    log_written(replica, job);
    disk_space_log_written(replica, job->bytes);
    if (replica->log.formation_writing) {
        log_save_formed(replica);
        replica_begin_raft(replica);
        replica_step(replica, &(struct raft_event){.type = RAFT_EVENT_FORMED});
    } else {
        if (job->publish != 0)
            replace_written(replica);
        core_persisted(replica, job->number);
    }
}

static void measured(struct replica *replica, const struct log_job *job)
{
    const struct disk_space_change change = disk_space_measured(replica, job);
    if (change.log_full_changed) /* at once: the vote of a lone voter may be durable before the next turn */
        give_way_tell_core(replica);
    disk_space_log_change(replica, change);
    if (change.no_longer_full)
        give_way_disk_recovered(replica);
    if (change.no_longer_tight)
        snapshot_writer_skip_backoff(replica);
    if (job->status == STATUS_OK)
        snapshot_receive_measured(replica, job->budget.free_for_snapshot);
    compact_retry(replica);
}

/* Handles the jobs whose failure does not fail the log. False: this is another one. */
static bool log_done_aside(struct replica *replica, struct log_job *job)
{
    switch (job->type) {
    case LOG_JOB_COMPACT:
        compact_done(replica, job);
        break;
    case LOG_JOB_MEASURE:
        measured(replica, job);
        break;
    case LOG_JOB_LOOK:
        disk_space_looked(replica, job);
        if (job->status == STATUS_OK)
            repair_cover_removed(replica, job->removed);
        break;
    case LOG_JOB_PACK:
        pack_log_done(replica, job);
        (void)repair_found_damage(replica, job);
        break;
    case LOG_JOB_KEEP:
        snapshot_kept(replica, job);
        break;
    case LOG_JOB_PAST:
    case LOG_JOB_LOCATE:
        past_log_done(replica, job);
        break;
    default:
        return false;
    }
    if ((job->type == LOG_JOB_MEASURE || job->type == LOG_JOB_LOOK) && job->status == STATUS_OK)
        snapshot_writer_review_failure(replica);
    snapshot_trim_past(replica, &job->budget);
    return true;
}

void replica_log_done(struct replica *replica, struct log_job *job, struct replica_time now)
{
    clock_advance(replica, now);
    log_job_returned(replica, job);
    if (log_done_aside(replica, job)) {
        log_job_free(job);
        return;
    }
    const bool damage =
        repair_found_damage(replica, job) ||
        (job->type == LOG_JOB_REWRITE && (job->status == STATUS_CORRUPT || job->status == STATUS_REFUSED));
    if (job->status != STATUS_OK && !damage) {
        char sentence[900];
        if (job->vote_is_lost)
            snprintf(sentence, sizeof sentence, "%s; replace the node (tidelock members replace)", job->why);
        else
            snprintf(sentence, sizeof sentence,
                     "the log failed: %s (%s); no acknowledged write is lost: %s, then start this "
                     "node again",
                     job->why, status_text(job->status),
                     job->status == STATUS_NO_SPACE ? "free that much space there" : "repair the disk");
        replica->env.fatal(replica->env.context, 1, sentence);
        log_job_free(job);
        return;
    }
    switch (job->type) {
    case LOG_JOB_WRITE:
        if (damage) {
            log_write_refused(replica, job);
            return;
        }
        written(replica, job);
        break;
    case LOG_JOB_READ:
        if (damage)
            break; /* the read stays open, so nobody asks for it again */
        if (job->for_peer != 0)
            log_send_read(replica, job);
        else
            apply_read_back(replica, job);
        break;
    case LOG_JOB_READ_BACK:
        if (job->for_peer != 0)
            repair_serve_done(replica, job);
        else
            repair_scrubbed(replica, job);
        break;
    case LOG_JOB_OFFER:
    case LOG_JOB_REWRITE:
    case LOG_JOB_ADOPT:
        repair_job_done(replica, job);
        break;
    case LOG_JOB_COMMITTED:
        break;
    default:
        formation_progress(replica);
        break;
    }
    job_memory_log_done(replica, job);
}

/* --- of the machine ------------------------------------------------------------------------------------------------------------- */

/* Handles finished jobs other than applied entries and queries. */
static void done_aside(struct replica *replica, struct machine_job *job)
{
    switch (job->type) {
    case MACHINE_JOB_LOOK:
        digest_looked(replica, job);
        break;
    case MACHINE_JOB_PAST:
        past_machine_done(replica, job);
        break;
    case MACHINE_JOB_SKIP:
        skip_told(replica);
        break;
    case MACHINE_JOB_FREEZE:
        snapshot_writer_frozen(replica, job);
        break;
    case MACHINE_JOB_SHARE:
        if (job->number == SHARE_SCRUB)
            scrub_shared(replica, job);
        else
            diverge_shared(replica, job);
        break;
    case MACHINE_JOB_ROT:
        diverge_rotted(replica, job);
        break;
    case MACHINE_JOB_WORK:
        work_counts_done(replica, job);
        break;
    case MACHINE_JOB_SWAP:
        replace_swapped(replica, job);
        break;
    default:
        break;
    }
}

void replica_machine_done(struct replica *replica, struct machine_job *job, struct replica_time now)
{
    clock_advance(replica, now);
    if (job->results.reports != NULL)
        event_log_reports(replica, job->results.reports);
    apply_job_returned(replica, job);
    gate_returned(replica, job);
    live_hits(replica, job);
    change_heard(replica, buffer_slice(&job->membership));
    if (job->type == MACHINE_JOB_APPLY)
        apply_done(replica, job);
    else if (job->type == MACHINE_JOB_QUERY)
        queries_answered(replica, job);
    else
        done_aside(replica, job);
    if (replica->machine.parked_at != 0)
        step_aside(replica);
    job_memory_machine_done(replica, job);
}

/* --- of files and views ---------------------------------------------------------------------------------------------------------- */

void replica_snapshot_done(struct replica *replica, struct snapshot_job *job, struct replica_time now)
{
    clock_advance(replica, now);
    snapshot_job_returned(replica);
    switch (job->type) {
    case SNAPSHOT_JOB_TAKE:
        snapshot_writer_written(replica, job);
        break;
    case SNAPSHOT_JOB_PUBLISH:
        snapshot_writer_published(replica, job);
        break;
    case SNAPSHOT_JOB_CHECK:
        snapshot_check_done(replica, job);
        break;
    case SNAPSHOT_JOB_READ:
        if (job->peer != 0)
            snapshot_send_piece(replica, job);
        else
            backup_piece(replica, job);
        break;
    case SNAPSHOT_JOB_PAST_LOG:
    case SNAPSHOT_JOB_PAST_SNAPSHOT:
        past_file_done(replica, job);
        break;
    case SNAPSHOT_JOB_BUILD:
    case SNAPSHOT_JOB_WRITE:
    case SNAPSHOT_JOB_RESUME:
        snapshot_receive_done(replica, job);
        break;
    default:
        if (job->status != STATUS_OK)
            LOG(LOG_WARN, "snapshot", "a file could not be removed: %s", job->why);
        break;
    }
    snapshot_job_free(job);
}

void replica_view_done(struct replica *replica, struct view_job *job, struct replica_time now)
{
    clock_advance(replica, now);
    long_query_job_returned(replica, job);
    switch (job->type) {
    case VIEW_JOB_QUERY:
        long_query_answered(replica, job);
        break;
    case VIEW_JOB_SCRUB:
        scrub_looked(replica, job);
        break;
    default:
        diverge_looked(replica, job);
        break;
    }
    view_job_free(job);
}
