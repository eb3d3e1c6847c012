/* tools/sim/cluster/pauses.c - checks and counts the pauses of nodes whose views have a bounded room (replica/state/pause.c).
 * They are not the pauses of a whole process, which replica_world_pause injects. */
#include <string.h>

#include "machine/snapshot/default_format.h"
#include "replica/replica_private.h"
#include "replica/shared/health.h"
#include "tools/sim/cluster/world_private.h"
#include "tools/sim/disk/sim_disk.h"

void replica_world_view_room(struct replica_world *world, uint32_t node, struct tree_room room)
{
    world->nodes[node].view_room = room;
}

const struct replica_world_pauses *replica_world_pauses(const struct replica_world *world)
{
    return &world->pauses;
}

/* --- every pause ends --- */

static bool is_taking_snapshot(const struct world_node *node)
{
    for (size_t i = 0; i < node->snapshots.count; i++)
        if (node->snapshots.jobs[i]->type == SNAPSHOT_JOB_TAKE)
            return true;
    return false;
}

/* True if a thread has a job that will release a view, or that leads to the next entry. */
static bool has_work_in_progress(const struct world_node *node)
{
    for (size_t i = 0; i < REPLICA_READERS; i++)
        if (node->readers[i].job != NULL)
            return true;
    return node->machine_count > 0 || is_taking_snapshot(node) || node->replica->applier.reading;
}

void world_check_pause(struct world_node *node)
{
    const struct replica *replica = node->replica;
    const uint64_t handover_at = replica->handover.attempts[REASON_PAUSED].at;
    const bool has_handed_over = handover_at != node->handover_at && handover_at != 0;
    const bool has_fetched = replica->snapshots.receive.state >= RECEIVE_BUILDING;
    node->handover_at = handover_at;
    node->fetched_in_pause = has_fetched && (node->fetched_in_pause || replica_is_paused(replica));
    if (!replica->applier.pause.is_waiting)
        return;
    node->world->pauses.handovers += has_handed_over && replica_is_paused(replica);
    /* The jobs of threads always end. An entry, a peer or a client may never come. */
    if (!has_work_in_progress(node))
        checker_break(node->world->checker,
                      "a node is paused, and none of its threads will release a view: node, applied",
                      node->number + 1, replica->applier.applied);
}

/* --- jobs --- */

void world_machine_job_done(struct world_node *node, struct machine_job *job, struct replica_time now)
{
    struct replica_world_pauses *pauses = &node->world->pauses;
    const struct replica *replica = node->replica;
    const uint64_t count_before = replica->applier.pause.count;
    const size_t waiting_before = replica->views.count;
    const bool lacks_room = job->results.lacks_room;
    pauses->installed += job->type == MACHINE_JOB_SWAP && node->fetched_in_pause;
    replica_machine_done(node->replica, job, now);
    pauses->begun += replica->applier.pause.count - count_before;
    pauses->recalled += lacks_room ? waiting_before - replica->views.count : 0;
}

void world_begin_format(struct snapshot_job *job)
{
    if (job->type == SNAPSHOT_JOB_TAKE && strcmp(machine_frozen_head(job->frozen)->format, FORMAT_ROWS_NAME) != 0)
        atomic_store(&job->progress->format, FORMAT_RUNS);
}

static void give_up_format(void *progress)
{
    atomic_store(&((struct snapshot_progress *)progress)->format, FORMAT_GIVEN_UP);
}

void world_run_snapshot_job(struct world_node *node, struct snapshot_job *job)
{
    /* The job runs at one moment, and marks its format as running again. So the replica's decision is repeated within it. */
    const bool is_given_up =
        job->type == SNAPSHOT_JOB_TAKE && atomic_load(&job->progress->format) == FORMAT_GIVEN_UP;
    sim_disk_at_next_open(node->disk, is_given_up ? give_up_format : NULL, job->progress);
    snapshot_job_run(job, node->disk);
    sim_disk_at_next_open(node->disk, NULL, NULL);
    node->world->pauses.formats_given_up += is_given_up && job->format_failure.status == STATUS_INVALID;
}

void world_count_snapshot_job(struct world_node *node, const struct snapshot_job *job)
{
    const bool is_cancelled = job->type == SNAPSHOT_JOB_TAKE && job->status == STATUS_CANCELLED;
    if (is_cancelled && !job->is_urgent && replica_is_paused(node->replica) && !node->stopping)
        node->world->pauses.cancelled++;
}
