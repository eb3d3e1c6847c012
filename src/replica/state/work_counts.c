/* replica/state/work_counts.c - keeps a recent copy of the counts of tasks and flows.
 *
 * Status and metrics must not wait for the machine, and counting after every entry would slow down all services. So the node counts a
 * few times a second while entries are applied, and never while it is idle or no service has tasks.
 */
#include "replica/state/state.h"

#include "base/memory.h"
#include "replica/replica_private.h"
#include "replica/shared/gate.h"
#include "replica/shared/questions.h"
#include "replica/shared/shared.h"

enum { WORK_COUNTS_MS = 100 };

void work_counts_turn(struct replica *replica)
{
    struct work_counts *work = &replica->applier.work;
    if (!catalog_has_work(replica->applier.catalog) || work->index == replica->applier.applied || work->busy ||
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

struct slice work_counts(const struct replica *replica)
{
    static const uint8_t none = 0x80;
    const struct buffer *packed = &replica->applier.work.packed;
    return packed->size > 0 && catalog_has_work(replica->applier.catalog) ? buffer_slice(packed)
                                                                          : slice_make(&none, 1);
}
