/* replica/state/work_counts.c - keeps a recent copy of the counts of tasks and flows, and of the sizes of large variables.
 *
 * Status and metrics must not wait for the machine, and counting after every entry would slow down all services. So the node counts a
 * few times a second while entries are applied, and never while it is idle or no service has tasks or variables.
 */
#include "replica/state/state.h"

#include "base/memory.h"
#include "replica/replica_private.h"
#include "replica/shared/gate.h"
#include "replica/shared/questions.h"
#include "replica/shared/shared.h"
#include "wire/pack.h"

enum { WORK_COUNTS_MS = 100 };

static bool is_needed(const struct replica *replica)
{
    return catalog_has_work(replica->applier.catalog) || catalog_has_variables(replica->applier.catalog);
}

void work_counts_turn(struct replica *replica)
{
    struct work_counts *work = &replica->applier.work;
    if (!is_needed(replica) || work->index == replica->applier.applied || work->busy ||
        replica_is_parked(replica) || replica->shutdown.stopping)
        return;
    if (replica->now.boot_ms < work->next_at) {
        clock_wake_by(replica, work->next_at);
        return;
    }
    struct machine_job *job = mem_zalloc(1, sizeof *job);
    job->type = MACHINE_JOB_WORK;
    work->busy = true;
    work->index = replica->applier.applied;
    work->next_at = replica->now.boot_ms + WORK_COUNTS_MS;
    gate_give(replica, job);
}

void work_counts_done(struct replica *replica, const struct machine_job *job)
{
    struct work_counts *work = &replica->applier.work;
    work->busy = false;
    buffer_clear(&work->packed);
    buffer_append(&work->packed, job->bytes.data, job->bytes.size);
}

/* Returns a reader at the two maps of the latest job. */
static struct pack_reader read_latest(const struct replica *replica)
{
    const struct buffer *packed = &replica->applier.work.packed;
    return pack_reader_make(packed->size > 0 && is_needed(replica) ? buffer_slice(packed) : slice_text("\x80\x80"));
}

struct slice work_counts(const struct replica *replica)
{
    struct pack_reader reader = read_latest(replica);
    return pack_own_next(&reader);
}

struct slice work_counts_large_variables(const struct replica *replica)
{
    struct pack_reader reader = read_latest(replica);
    (void)pack_own_next(&reader);
    return pack_own_next(&reader);
}
