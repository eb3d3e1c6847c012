/* replica/state/apply.c - committed entries go to the machine, in order. */
#include "replica/state/apply.h"

#include "base/memory.h"
#include "base/memory_budget.h"
#include "replica/log/log_writes.h"
#include "replica/log/skip.h"
#include "replica/replica_private.h"
#include "replica/shared/job_memory.h"
#include "replica/shared/questions.h"
#include "replica/snapshot/writer.h"
#include "replica/state/divergence.h"

enum { YIELD_MS = 10 }; /* a follower that has no request lets entries wait so long for a core */

/* The machine takes entries: it is not parked, stays what it is, and has heard of every SKIP. */
static bool may_apply(const struct replica *replica)
{
    return gate_is_open(replica) && replica->machine.parked_at == 0 && !skip_waits(replica);
}

static void submit_apply(struct replica *replica, struct machine_job *job, raft_index last)
{
    job->want_results = replica->proposed_count > 0;
    if (!replica_leads(replica) && replica->requests_count == 0)
        job->yields_until =
            (replica->apply_behind_since != 0 ? replica->apply_behind_since : replica->now.boot_ms) + YIELD_MS;
    job->results.bytes_max = memory_share(MEMORY_OUTPUT) / 2;
    job->results.reached = &replica->catching_up.reached;
    if (replica->apply_jobs == 0)
        atomic_store(&replica->catching_up.reached, replica->applied);
    replica->apply_next = last + 1;
    replica->apply_jobs++;
    gate_give(replica, job);
}

bool apply_has_room(const struct replica *replica)
{
    return replica->apply_jobs + (replica->query_out ? 1 : 0) < MACHINE_JOBS_MAX;
}

/* Reads back what the cache no longer has. */
static void read_back(struct replica *replica, raft_index commit)
{
    struct log_job *job = mem_zalloc(1, sizeof *job);
    job->type = LOG_JOB_READ;
    job->first = replica->apply_next;
    job->last = commit < replica->persisted_index ? commit : replica->persisted_index;
    job->bytes_max = READ_BYTES_MAX;
    replica->apply_reading = true;
    log_submit(replica, job);
}

static void submit_committed(struct replica *replica)
{
    raft_index commit = replica->effects.commit_index;
    commit = diverge_limit(replica) < commit ? diverge_limit(replica) : commit;
    commit = skip_limit(replica) < commit ? skip_limit(replica) : commit;
    raft_index until = UINT64_MAX;
    while (may_apply(replica) && snapshot_writer_before_apply(replica, commit, &until) && apply_has_room(replica) &&
           replica->apply_next <= commit && !replica->apply_reading) {
        struct chunk *chunk = cache_find(&replica->cache, replica->apply_next);
        if (chunk == NULL) {
            if (replica->apply_next > replica->persisted_index)
                return; /* it will be there once it is written */
            read_back(replica, until < commit ? until : commit);
            return;
        }
        raft_index last = chunk->last < commit ? chunk->last : commit;
        last = last < until ? last : until;
        if (last - replica->apply_next >= replica->apply_entries_max)
            last = replica->apply_next + replica->apply_entries_max - 1;
        while (last > replica->apply_next && chunk_records(chunk, replica->apply_next, last).size > APPLY_BYTES_MAX)
            last = replica->apply_next + (last - replica->apply_next) / 2;
        struct machine_job *job = job_memory_machine(replica, MACHINE_JOB_APPLY);
        chunk_hold(chunk);
        job->pinned = chunk;
        job->records = chunk_records(chunk, replica->apply_next, last);
        submit_apply(replica, job, last);
    }
}

void apply_committed(struct replica *replica)
{
    submit_committed(replica);
    if (replica->apply_next > replica->effects.commit_index)
        replica->apply_behind_since = 0;
    else if (replica->apply_behind_since == 0)
        replica->apply_behind_since = replica->now.boot_ms;
}

/* A read for the machine came back. */
void apply_read_back(struct replica *replica, struct log_job *done)
{
    replica->apply_reading = false;
    if (done->first != replica->apply_next || !may_apply(replica) || done->got > diverge_limit(replica) ||
        done->got > skip_limit(replica))
        return; /* entries that are still wanted are read again */
    struct machine_job *job = job_memory_machine(replica, MACHINE_JOB_APPLY);
    job->owned = done->records;
    done->records = (struct buffer){0};
    job->records = buffer_slice(&job->owned);
    submit_apply(replica, job, done->got);
}

/* --- what comes back --------------------------------------------------------------------------------------------------------- */

void apply_adapt(struct replica *replica, const struct machine_job *job)
{
    const size_t bytes = job->results.bytes.size + job->results.events.size;
    const size_t entries = bytes > ANSWERS_BYTES_MAX
                               ? (size_t)(job->applied - replica->applied) * ANSWERS_BYTES_MAX / bytes + 1
                               : 2 * replica->apply_entries_max;
    replica->apply_entries_max = entries < APPLY_ENTRIES_MAX ? entries : APPLY_ENTRIES_MAX;
}

void apply_catalog(struct replica *replica, const struct machine_job *job)
{
    if (job->info.size > 0) {
        buffer_clear(&replica->info);
        buffer_append(&replica->info, job->info.data, job->info.size);
    }
    if (job->catalog.size == 0)
        return;
    catalog_free(replica->catalog);
    replica->catalog = catalog_new(buffer_slice(&job->catalog));
    replica->access_version++;
    replica->route_again = true;
    replica->living.all_hit = true;
    if (apply_code_ready(replica) && replica->bundles_count > 0 && !replica->bundles_dropped) {
        replica->bundles_dropped = true;
        log_submit_identity(replica, true);
    }
}
