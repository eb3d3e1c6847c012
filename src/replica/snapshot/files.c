/* replica/snapshot/files.c - see replica/snapshot/files.h. */
#include "replica/snapshot/files.h"

#include <stdio.h>
#include <string.h>

#include "base/memory.h"
#include "replica/log/log_writes.h"
#include "replica/replica_private.h"

enum { TRIM_JOBS_MAX = 8 };

/* One thread writes SNAPSHOT_NEW and removes it: a removal that came late would take the next attempt's file. */
static bool is_for_snapshots(const struct snapshot_job *job)
{
    return job->type == SNAPSHOT_JOB_TAKE || job->type == SNAPSHOT_JOB_BUILD || job->type == SNAPSHOT_JOB_FREE ||
           (job->type == SNAPSHOT_JOB_REMOVE && strcmp(job->name, SNAPSHOT_NEW) == 0);
}

void snapshot_submit(struct replica *replica, struct snapshot_job *job)
{
    replica->snapshots.jobs++;
    if (is_for_snapshots(job))
        replica->env.snapshot(replica->env.context, job);
    else
        replica->env.transfer(replica->env.context, job);
}

void snapshot_remove_file(struct replica *replica, const char *name)
{
    struct snapshot_job *job = mem_zalloc(1, sizeof *job);
    job->type = SNAPSHOT_JOB_REMOVE;
    snprintf(job->name, sizeof job->name, "%s", name);
    snapshot_submit(replica, job);
}

/* Whether a follower fetches the file of this index. */
static bool is_sent(const struct replica *replica, raft_index index)
{
    for (size_t i = 0; i < replica->peers_count; i++)
        if (replica->peers[i].send.file.index == index)
            return true;
    return false;
}

/* Whether a client reads it. */
static bool is_read(const struct replica *replica, raft_index index)
{
    const struct backup *backup = &replica->snapshots.backup;
    return backup->index == index && replica->now.boot_ms < backup->held_until;
}

static void remove_published(struct replica *replica, raft_index index)
{
    char name[DISK_NAME_MAX];
    snapshot_name(name, index);
    snapshot_remove_file(replica, name);
}

/* Makes a snapshot a file of the past, or removes it. */
static void retire(struct replica *replica, raft_index index)
{
    if (replica->snapshots.policy.past_bytes == 0) {
        remove_published(replica, index);
        return;
    }
    struct log_job *job = mem_zalloc(1, sizeof *job);
    job->type = LOG_JOB_KEEP;
    job->last = index;
    log_submit(replica, job);
}

void snapshot_kept(struct replica *replica, const struct log_job *job)
{
    if (job->status != STATUS_OK)
        remove_published(replica, job->last);
}

void snapshot_trim_past(struct replica *replica, const struct log_room *room)
{
    char name[DISK_NAME_MAX];
    if (room->past_snapshot != 0) {
        past_snapshot_name(name, room->past_snapshot);
        snapshot_remove_file(replica, name);
    }
    /* The transfer thread's queue is bounded, and removing takes its time. The next look goes on. */
    if (room->past_more && replica->snapshots.jobs < TRIM_JOBS_MAX)
        replica_look_at_room(replica);
}

void snapshot_clean(struct replica *replica)
{
    struct snapshots *snapshots = &replica->snapshots;
    size_t kept = snapshots->files_count > 0 ? 1 : 0;
    for (size_t i = 1; i < snapshots->files_count; i++) {
        if (is_sent(replica, snapshots->files[i].index) || is_read(replica, snapshots->files[i].index)) {
            snapshots->files[kept++] = snapshots->files[i];
            continue;
        }
        retire(replica, snapshots->files[i].index);
    }
    snapshots->files_count = kept;
}
