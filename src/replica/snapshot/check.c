/* replica/snapshot/check.c - see replica/snapshot/check.h. */
#include "replica/snapshot/check.h"

#include "base/memory.h"
#include "base/planted_bug.h"
#include "base/trace.h"
#include "replica/replica_private.h"
#include "replica/snapshot/files.h"

enum {
    SLICE_SECONDS = 2, /* a step reads the rate's bytes of so long: an idle node wakes seldom */
    SLICE_BYTES_MAX = 4 * 1024 * 1024,
    FIRST_PARTS = 6 /* a new file was read back from the page cache alone, so its first pass comes early */
};

static void drop_pass(struct checking *check)
{
    snapshot_scrub_close(&check->scrub);
    check->number++;
}

void snapshot_check_anew(struct replica *replica)
{
    struct checking *check = &replica->snapshots.check;
    if (!PLANTED_BUG(scrub_goes_on_in_another_file))
        drop_pass(check);
    check->suspects = false;
    check->next_at = replica->now.boot_ms + replica->snapshots.policy.scrub_ms / FIRST_PARTS;
}

void snapshot_check_suspect(struct replica *replica, raft_index index)
{
    struct snapshots *snapshots = &replica->snapshots;
    if (snapshots->check.suspects || snapshots->files_count == 0 || snapshots->files[0].index != index)
        return;
    drop_pass(&snapshots->check); /* it may be past the damage */
    snapshots->check.suspects = true;
}

uint64_t snapshot_check_wake_at(const struct replica *replica)
{
    const struct snapshots *snapshots = &replica->snapshots;
    if (snapshots->files_count == 0 || snapshots->files[0].index == snapshots->damaged || snapshots->check.busy ||
        replica->stopping)
        return UINT64_MAX;
    if (snapshots->check.suspects)
        return 0;
    return snapshots->policy.scrub_rate != 0 && !PLANTED_BUG(snapshots_are_never_read_again)
               ? snapshots->check.next_at
               : UINT64_MAX;
}

void snapshot_check_turn(struct replica *replica)
{
    struct checking *check = &replica->snapshots.check;
    const uint64_t slice = replica->snapshots.policy.scrub_rate * SLICE_SECONDS;
    if (replica->now.boot_ms < snapshot_check_wake_at(replica))
        return;
    if (check->scrub.reader == NULL)
        check->began_at = replica->now.boot_ms;
    struct snapshot_job *job = mem_zalloc(1, sizeof *job);
    job->type = SNAPSHOT_JOB_CHECK;
    job->file = replica->snapshots.files[0];
    job->number = check->number;
    job->size = check->suspects || slice > SLICE_BYTES_MAX ? SLICE_BYTES_MAX : slice;
    job->scrub = check->scrub;
    job->scrub.keeps_cache = !check->suspects; /* else the cache may be what is damaged */
    check->scrub = (struct snapshot_scrub){0};
    check->busy = true;
    snapshot_submit(replica, job);
}

void snapshot_check_done(struct replica *replica, struct snapshot_job *job)
{
    struct snapshots *snapshots = &replica->snapshots;
    struct checking *check = &snapshots->check;
    const struct replica_snapshots *policy = &snapshots->policy;
    check->busy = false;
    if (job->number != check->number)
        return;
    check->scrub = job->scrub;
    job->scrub.reader = NULL;
    if (policy->scrub_rate != 0 && !PLANTED_BUG(scrub_ignores_its_rate))
        check->next_at = replica->now.boot_ms + check->scrub.read * 1000 / policy->scrub_rate;
    if (check->scrub.reader != NULL)
        return;
    check->suspects = false;
    check->passes += job->status == STATUS_OK;
    if (check->next_at < check->began_at + policy->scrub_ms)
        check->next_at = check->began_at + policy->scrub_ms;
    if (job->status != STATUS_CORRUPT && job->status != STATUS_NOT_FOUND)
        return;
    LOG(LOG_ERROR, "snapshot", "%s; this node takes a new snapshot to replace the damaged one", job->why);
    snapshots->damaged = job->file.index;
    check->found++;
}
