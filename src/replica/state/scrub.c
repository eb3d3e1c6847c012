/* replica/state/scrub.c - does memory still hold what was put there?
 *
 * A reader looks at a few rows of a frozen state at a time, at a rate of bytes a second. It checks each row against the
 * hash that it was put with. A state that fits into one look is also checked against its digest. So a pass finds rot
 * even in rows that no command reads. A node that finds some parks, because its state is not what was agreed on.
 */
#include "replica/state/state.h"

#include "base/memory.h"
#include "replica/replica_private.h"
#include "replica/shared/gate.h"
#include "replica/shared/questions.h"

enum {
    SLICE_SECONDS = 2, /* a slice has the rate's bytes of so long: each wakes three threads */
    RETRY_MS = 250,
    SLICE_BYTES_MAX = 4 * 1024 * 1024,
    SLICE_BYTES_MIN = 16 * 1024,
    PASS_MS = 10000 /* between the beginnings of two passes, at least */
};

static uint64_t slice_bytes(const struct replica *replica)
{
    uint64_t bytes = replica->scrubber.rate * SLICE_SECONDS;
    return bytes < SLICE_BYTES_MIN ? SLICE_BYTES_MIN : bytes < SLICE_BYTES_MAX ? bytes : SLICE_BYTES_MAX;
}

/* Such a snapshot may need all the memory for old rows, so a scrub beside it would cause a pause. It checks all rows too. */
static bool snapshot_holds_much(const struct replica *replica)
{
    const bool can_pause = replica->config.view_room.views != 0; /* most simulated nodes cannot */
    return can_pause && replica->snapshots.writer.frozen != NULL &&
           replica->machine.view_bytes > replica->machine.footprint / 2;
}

static bool may_scrub(const struct replica *replica)
{
    return replica->scrubber.rate != 0 && replica->applier.applied > 0 && !replica_is_parked(replica) &&
           !replica->scrubber.busy && !replica->shutdown.stopping && !snapshot_holds_much(replica);
}

uint64_t replica_scrubbed(const struct replica *replica)
{
    return replica->scrubber.passes;
}

uint64_t scrub_wake_at(const struct replica *replica)
{
    return may_scrub(replica) && !replica->views.looking ? replica->scrubber.next_at : UINT64_MAX;
}

void scrub_turn(struct replica *replica)
{
    struct memory_scrubber *scrub = &replica->scrubber;
    if (!may_scrub(replica) || replica->views.looking || replica->now.boot_ms < scrub->next_at)
        return;
    if (scrub->from.size == 0)
        scrub->began_at = replica->now.boot_ms;
    struct machine_job *job = mem_zalloc(1, sizeof *job);
    job->type = MACHINE_JOB_SHARE;
    job->number = SHARE_SCRUB;
    scrub->busy = true;
    gate_give(replica, job);
}

void scrub_shared(struct replica *replica, struct machine_job *shared)
{
    struct memory_scrubber *scrub = &replica->scrubber;
    struct machine_frozen *frozen = shared->frozen;
    shared->frozen = NULL;
    if (frozen == NULL || replica->views.looking) { /* parked; or another check was quicker */
        if (frozen != NULL)
            long_query_give_back(replica, frozen);
        scrub->busy = false;
        scrub->next_at = replica->now.boot_ms + RETRY_MS;
        return;
    }
    struct view_job *job = mem_zalloc(1, sizeof *job);
    job->type = VIEW_JOB_SCRUB;
    job->frozen = frozen;
    job->bytes_max = slice_bytes(replica);
    buffer_append(&job->lo, scrub->from.data, scrub->from.size);
    long_query_submit(replica, job);
}

void scrub_looked(struct replica *replica, struct view_job *job)
{
    struct memory_scrubber *scrub = &replica->scrubber;
    const raft_index index = machine_frozen_head(job->frozen)->index;
    long_query_give_back(replica, job->frozen);
    buffer_close(&scrub->from);
    scrub->from = job->lo;
    job->lo = (struct buffer){0};
    scrub->busy = false;
    scrub->next_at = replica->now.boot_ms + job->bytes_max * 1000 / scrub->rate;
    if (scrub->from.size == 0) {
        scrub->passes++;
        if (scrub->next_at < scrub->began_at + PASS_MS)
            scrub->next_at = scrub->began_at + PASS_MS;
    }
    if (job->verdict == COMPARE_SAME)
        return;
    buffer_append_byte(&job->what, 0);
    diverge_park(replica, index, (const char *)job->what.data);
}

void scrub_init(struct replica *replica, uint64_t rate)
{
    replica->scrubber.rate = rate;
}

void scrub_free(struct replica *replica)
{
    buffer_close(&replica->scrubber.from);
}
