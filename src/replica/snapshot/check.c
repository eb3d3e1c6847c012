/* replica/snapshot/check.c - see replica/snapshot/check.h. */
#include "replica/snapshot/check.h"

#include "base/memory.h"
#include "base/trace.h"
#include "replica/replica_private.h"
#include "replica/snapshot/files.h"

enum {
    SLICE_SECONDS = 2, /* a step reads the rate's bytes of so long: an idle node wakes seldom */
    SLICE_BYTES_MAX = 4 * 1024 * 1024,
    FIRST_PARTS = 6,      /* a new file was read back from the page cache alone, so its first pass comes early */
    RECENT_ELECTIONS = 3, /* time-outs for which a check is recent; a peer asks again after one */
    RETRY_ELECTIONS = 5,  /* time-outs before a damaged file is read again, */
    RETRY_RESTS = 9       /* and so many times as long as the failed pass took */
};

static void drop_pass(struct snapshot_check *check)
{
    snapshot_scrub_close(&check->scrub);
    check->number++;
}

static uint64_t after_elections(const struct replica *replica, uint64_t count)
{
    return replica->now.boot_ms + count * replica->core.options.election_timeout_ms;
}

void snapshot_check_restart(struct replica *replica)
{
    struct snapshot_check *check = &replica->snapshots.check;
    drop_pass(check);
    check->suspects = check->failed = false;
    check->trusted_until = after_elections(replica, RECENT_ELECTIONS);
    check->next_at = replica->now.boot_ms + replica->snapshots.options.scrub_ms / FIRST_PARTS;
}

void snapshot_check_suspect(struct replica *replica, raft_index index)
{
    struct snapshots *snapshots = &replica->snapshots;
    if (snapshots->check.suspects || snapshots->check.failed || snapshots->files_count == 0 ||
        snapshots->files[0].index != index)
        return;
    drop_pass(&snapshots->check); /* it may be past the damage */
    snapshots->check.suspects = true;
}

bool snapshot_check_is_recent(const struct replica *replica)
{
    return replica->now.boot_ms < replica->snapshots.check.trusted_until;
}

void snapshot_check_for_peer(struct replica *replica)
{
    struct snapshots *snapshots = &replica->snapshots;
    if (snapshot_check_is_recent(replica))
        snapshots->check.trusted_until = after_elections(replica, RECENT_ELECTIONS);
    else if (snapshots->files_count > 0)
        snapshot_check_suspect(replica, snapshots->files[0].index);
}

uint64_t snapshot_check_wake_at(const struct replica *replica)
{
    const struct snapshots *snapshots = &replica->snapshots;
    if (snapshots->files_count == 0 || snapshots->check.busy || replica->shutdown.stopping)
        return UINT64_MAX;
    if (snapshots->files[0].index == snapshots->damaged)
        return snapshots->check.failed ? snapshots->check.next_at : UINT64_MAX;
    if (snapshots->check.suspects)
        return 0;
    return snapshots->options.scrub_rate != 0 ? snapshots->check.next_at : UINT64_MAX;
}

void snapshot_check_turn(struct replica *replica)
{
    struct snapshot_check *check = &replica->snapshots.check;
    const uint64_t slice = replica->snapshots.options.scrub_rate * SLICE_SECONDS;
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

static void pass_failed(struct replica *replica, const struct snapshot_job *job)
{
    struct snapshot_check *check = &replica->snapshots.check;
    /* A routine pass is throttled, so its duration does not show what another read costs. */
    const uint64_t cost_ms = check->failed ? replica->now.boot_ms - check->began_at : 0;
    if (!check->failed) {
        LOG(LOG_ERROR, "snapshot", "%s; this node takes a new snapshot to replace the damaged one", job->why);
        check->found++;
    }
    replica->snapshots.damaged = job->file.index;
    check->failed = check->suspects = true;
    check->trusted_until = 0;
    check->next_at = after_elections(replica, RETRY_ELECTIONS) + RETRY_RESTS * cost_ms;
}

static void pass_succeeded(struct replica *replica, const struct snapshot_job *job)
{
    struct snapshot_check *check = &replica->snapshots.check;
    if (check->failed) {
        LOG(LOG_WARN, "snapshot",
            "the snapshot at entry %llu is intact on a second read, and is used again: check the disk",
            (unsigned long long)job->file.index);
        replica->snapshots.damaged = 0;
    }
    if (check->suspects) /* a pass with pauses has read the first bytes long ago */
        check->trusted_until = after_elections(replica, RECENT_ELECTIONS);
    check->failed = check->suspects = false;
    check->passes++;
}

void snapshot_check_done(struct replica *replica, struct snapshot_job *job)
{
    struct snapshots *snapshots = &replica->snapshots;
    struct snapshot_check *check = &snapshots->check;
    const struct replica_snapshots *options = &snapshots->options;
    check->busy = false;
    if (job->number != check->number)
        return;
    check->scrub = job->scrub;
    job->scrub.reader = NULL;
    if (options->scrub_rate != 0 && !check->failed)
        check->next_at = replica->now.boot_ms + check->scrub.read * 1000 / options->scrub_rate;
    if (check->scrub.reader != NULL)
        return;
    if (check->next_at < check->began_at + options->scrub_ms)
        check->next_at = check->began_at + options->scrub_ms;
    if (job->status == STATUS_OK)
        pass_succeeded(replica, job);
    else if (job->status == STATUS_CORRUPT || job->status == STATUS_NOT_FOUND || check->failed)
        pass_failed(replica, job);
    else
        check->suspects = false;
}
