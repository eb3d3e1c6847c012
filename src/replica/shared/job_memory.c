/* replica/shared/job_memory.c - a job holds the chunks of the log that it needs, until it is done. See
 * replica/shared/job_memory.c and replica/jobs.h. */
#include "replica/shared/shared.h"

#include "base/hook_report.h"
#include "base/memory.h"
#include "replica/replica_private.h"
#include "replica/shared/log_cache.h"

/* A job with larger lists and buffers is freed. */
enum { SPARE_PARTS_MAX = 4096, SPARE_BYTES_MAX = 2 * ANSWERS_BYTES_MAX };

/* --- of the log --------------------------------------------------------------------------------------------------- */

struct log_job *job_memory_log(struct replica *replica, enum log_job_type type)
{
    struct log_job *job = spares_take(&replica->spares.log_jobs);
    if (job == NULL)
        job = mem_zalloc(1, sizeof *job);
    job->type = type;
    return job;
}

void log_job_add(struct log_job *job, struct chunk *chunk, struct slice records)
{
    const size_t count = job->write.records_count;
    if (count == job->parts_capacity) {
        job->parts_capacity = count * 2 + 8;
        job->parts = mem_realloc(job->parts, job->parts_capacity * sizeof *job->parts);
        job->pinned = mem_realloc(job->pinned, job->parts_capacity * sizeof *job->pinned);
    }
    chunk_hold(chunk);
    job->parts[count] = records;
    job->pinned[count] = chunk;
    job->bytes += records.size;
    job->write.records_count++;
}

static void unpin(struct log_job *job)
{
    for (size_t i = 0; i < job->write.records_count; i++)
        chunk_release(job->pinned[i]);
}

void log_job_free(struct log_job *job)
{
    unpin(job);
    mem_free(job->parts);
    mem_free(job->pinned);
    buffer_close(&job->records);
    buffer_close(&job->bundles);
    mem_free(job->span);
    mem_free(job);
}

void job_memory_log_done(struct replica *replica, struct log_job *job)
{
    if (job->type != LOG_JOB_WRITE || job->parts_capacity > SPARE_PARTS_MAX ||
        !spares_keep(&replica->spares.log_jobs, job)) {
        log_job_free(job);
        return;
    }
    unpin(job);
    memset(job, 0, offsetof(struct log_job, parts));
}

/* --- of the machine ----------------------------------------------------------------------------------------------- */

struct machine_job *job_memory_machine(struct replica *replica, enum machine_job_type type)
{
    struct machine_job *job = spares_take(&replica->spares.machine_jobs);
    if (job == NULL)
        job = mem_zalloc(1, sizeof *job);
    job->type = type;
    return job;
}

/* Frees what a spare job does not keep. */
static void strip(struct machine_job *job)
{
    if (job->pinned != NULL)
        chunk_release(job->pinned);
    buffer_close(&job->owned);
    buffer_close(&job->thaw);
    buffer_close(&job->catalog);
    buffer_close(&job->info);
    buffer_close(&job->access);
    buffer_close(&job->membership);
    buffer_close(&job->live_hits);
    if (job->results.reports != NULL) {
        buffer_close(&job->results.reports->list);
        mem_free(job->results.reports);
    }
    read_notes_close(&job->notes);
    if (job->built != NULL)
        machine_free(job->built);
}

void machine_job_free(struct machine_job *job)
{
    strip(job);
    buffer_close(&job->bytes);
    buffer_close(&job->results.bytes);
    buffer_close(&job->results.events);
    mem_free(job->results.list);
    mem_free(job->queries);
    mem_free(job);
}

static struct buffer emptied(struct buffer buffer)
{
    buffer_clear(&buffer);
    return buffer;
}

void job_memory_machine_done(struct replica *replica, struct machine_job *job)
{
    const struct machine_results results = job->results;
    const size_t bytes = job->bytes.capacity + results.bytes.capacity + results.events.capacity +
                         results.capacity * sizeof *results.list;
    const bool often =
        job->type == MACHINE_JOB_APPLY || job->type == MACHINE_JOB_QUERY || job->type == MACHINE_JOB_LOOK;
    if (!often || bytes > SPARE_BYTES_MAX || !spares_keep(&replica->spares.machine_jobs, job)) {
        machine_job_free(job);
        return;
    }
    strip(job);
    *job = (struct machine_job){.queries = job->queries,
                                .queries_capacity = job->queries_capacity,
                                .bytes = emptied(job->bytes),
                                .results = {.list = results.list,
                                            .capacity = results.capacity,
                                            .bytes = emptied(results.bytes),
                                            .events = emptied(results.events)}};
}

void job_memory_free_spares(struct replica *replica)
{
    for (struct log_job *job = NULL; (job = spares_take(&replica->spares.log_jobs)) != NULL;)
        log_job_free(job);
    for (struct machine_job *job = NULL; (job = spares_take(&replica->spares.machine_jobs)) != NULL;)
        machine_job_free(job);
}

void job_memory_close(struct replica *replica)
{
    buffer_close(&replica->spares.frame);
    job_memory_free_spares(replica);
}

/* --- of files and views ------------------------------------------------------------------------------------------- */

void snapshot_job_free(struct snapshot_job *job)
{
    if (job->machine != NULL)
        machine_free(job->machine);
    snapshot_scrub_close(&job->scrub);
    mem_free(job->span);
    buffer_close(&job->configuration);
    buffer_close(&job->bytes);
    mem_free(job);
}

void view_job_free(struct view_job *job)
{
    buffer_close(&job->lo);
    buffer_close(&job->hi);
    buffer_close(&job->told);
    buffer_close(&job->what);
    buffer_close(&job->bytes);
    read_notes_close(&job->notes);
    buffer_close(&job->results.bytes);
    buffer_close(&job->results.events);
    mem_free(job->results.list);
    mem_free(job);
}
