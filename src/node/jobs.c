/* node/jobs.c - what each thread of a node does with its jobs, and who hears of their ends. */
#include <sched.h>

#include "machine/brief.h"
#include "node/metrics.h"
#include "node/node_private.h"
#include "node/thread.h"

static void run_log_job(void *context, void *argument)
{
    struct node *node = context;
    struct log_job *job = argument;
    const uint64_t began = thread_clock_us();
    log_job_run(job, node->storage, node->disk);
    job->took_us = thread_clock_us() - began;
    if (job->type == LOG_JOB_WRITE && node->storage != NULL)
        storage_note_write_time(node->storage, job->took_us);
}

static bool idle_log(void *context)
{
    const struct node *node = context;
    return node->storage != NULL && storage_prepare(node->storage);
}

static void log_job_done(void *owner, void *job)
{
    const struct node *node = owner;
    metrics_logged(node->metrics, job);
    replica_log_done(node->replica, job, node_time());
}

/* A follower applies entries at the very moment when the leader answers them. If they share a core, the follower yields it.
 * A low priority would starve the thread beside other programs, and cannot be raised again when the node leads. */
static void run_machine_job(void *context, void *job)
{
    const struct node *node = context;
    const uint64_t until = ((const struct machine_job *)job)->yields_until;
    while (until != 0 && node_time().boot_ms < until && machine_job_run_part(job, node->machine))
        (void)sched_yield();
    machine_job_run(job, node->machine);
}

static bool run_machine_job_briefly(void *context, void *job)
{
    const struct node *node = context;
    while (!machine_job_run_briefly(job, node->machine, BRIEF_UNITS))
        if (!((const struct machine_job *)job)->steps_on || thread_clock_us() >= node->brief_until_us)
            return false;
    return true;
}

static bool idle_machine(void *context)
{
    const struct node *node = context;
    const bool has_more_to_sweep = machine_sweep(node->machine);
    return machine_tidy(node->machine) || has_more_to_sweep;
}

static bool rest_machine(void *context)
{
    return machine_rest(((struct node *)context)->machine);
}

static void machine_job_done(void *owner, void *job)
{
    struct node *node = owner;
    metrics_time_passes(node->metrics);
    const struct replica_time now = node_time();
    replica_machine_done(node->replica, job, now);
    door_turn(node, now.boot_ms); /* the next job may bring an answer that a revoked client must not get */
}

static void run_snapshot_job(void *context, void *job)
{
    snapshot_job_run(job, ((struct node *)context)->snapshot_disk);
}

/* Until an old state is freed, the new one has less memory than its views count on. */
static bool snapshot_job_is_urgent(const void *argument)
{
    const struct snapshot_job *job = argument;
    return job->is_urgent || job->type == SNAPSHOT_JOB_FREE;
}

static void run_transfer_job(void *context, void *job)
{
    snapshot_job_run(job, ((struct node *)context)->transfer_disk);
}

static void snapshot_job_done(void *owner, void *job)
{
    replica_snapshot_done(((struct node *)owner)->replica, job, node_time());
}

static void run_view_job(void *context, void *job)
{
    view_job_run(job, context);
}

static bool rest_reader(void *context)
{
    return reader_rest(context);
}

static void view_job_done(void *owner, void *job)
{
    replica_view_done(((struct node *)owner)->replica, job, node_time());
}

static void drop_log_job(void *job)
{
    log_job_free(job);
}

static void drop_machine_job(void *job)
{
    machine_job_free(job);
}

static void drop_snapshot_job(void *job)
{
    snapshot_job_free(job);
}

static void drop_view_job(void *job)
{
    view_job_free(job);
}

const struct worker_ops node_reader_ops = {.name = "tidelock-read",
                                           .nice = 10,
                                           .run = run_view_job,
                                           .rest = rest_reader,
                                           .done = view_job_done,
                                           .drop = drop_view_job};
const struct worker_ops node_snapshot_ops = {.name = "tidelock-snap",
                                             .nice = 19,
                                             .is_urgent = snapshot_job_is_urgent,
                                             .run = run_snapshot_job,
                                             .done = snapshot_job_done,
                                             .drop = drop_snapshot_job};
const struct worker_ops node_transfer_ops = {
    .name = "tidelock-file", .run = run_transfer_job, .done = snapshot_job_done, .drop = drop_snapshot_job};
const struct worker_ops node_log_ops = {
    .name = "tidelock-log", .run = run_log_job, .idle = idle_log, .done = log_job_done, .drop = drop_log_job};
const struct worker_ops node_machine_ops = {.name = "tidelock-lua",
                                            .run = run_machine_job,
                                            .run_briefly = run_machine_job_briefly,
                                            .idle = idle_machine,
                                            .rest = rest_machine,
                                            .done = machine_job_done,
                                            .drop = drop_machine_job};
