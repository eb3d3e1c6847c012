/* replica/shared/job_memory.c - a job holds the chunks of the log that it needs, until it is freed. See
 * replica/jobs.h. */
#include "base/memory.h"
#include "replica/replica_private.h"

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

void log_job_free(struct log_job *job)
{
    for (size_t i = 0; i < job->write.records_count; i++)
        chunk_release(job->pinned[i]);
    mem_free(job->parts);
    mem_free(job->pinned);
    buffer_close(&job->records);
    buffer_close(&job->bundles);
    mem_free(job->span);
    mem_free(job);
}

void machine_job_free(struct machine_job *job)
{
    if (job->pinned != NULL)
        chunk_release(job->pinned);
    buffer_close(&job->owned);
    buffer_close(&job->thaw);
    buffer_close(&job->bytes);
    buffer_close(&job->results.bytes);
    buffer_close(&job->results.events);
    buffer_close(&job->catalog);
    buffer_close(&job->info);
    buffer_close(&job->access);
    buffer_close(&job->membership);
    buffer_close(&job->live_hits);
    read_notes_close(&job->notes);
    mem_free(job->results.list);
    mem_free(job->queries);
    if (job->built != NULL)
        machine_free(job->built);
    mem_free(job);
}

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
