/* replica/requests/queries.c - gives the machine the queries whose read index is applied, and answers them. */
#include "replica/requests/requests.h"

#include "base/check.h"
#include "base/memory.h"
#include "replica/reads/reads.h"
#include "replica/replica_private.h"
#include "replica/requests/access.h"
#include "replica/shared/questions.h"
#include "replica/shared/request_table.h"
#include "replica/shared/shared.h"
#include "replica/snapshot/writer.h"
#include "replica/state/state.h"

static void add_query(struct machine_job *job, uint64_t token, const struct pending *request, struct slice roles,
                      uint64_t now_ms)
{
    MEM_RESERVE(job->queries, job->queries_capacity, job->queries_count + 1);
    struct machine_query_item *item = &job->queries[job->queries_count++];
    *item = (struct machine_query_item){.request = token,
                                        .now_ms = now_ms,
                                        .try = request->dry_run,
                                        .name_offset = job->bytes.size,
                                        .name_size = request->name_size,
                                        .args_offset = job->bytes.size + request->name_size,
                                        .args_size = request->args_size,
                                        .ticket_size = request_ticket(request).size,
                                        .roles_size = roles.size,
                                        .live = request->live != 0,
                                        .live_number = request->live,
                                        .joins = request->live_extra};
    buffer_append(&job->bytes, request->bytes.data, request->bytes.size);
    buffer_append(&job->bytes, roles.data, roles.size);
}

/* The QUERY job that this turn fills. */
struct query_batch {
    struct machine_job *job; /* NULL until a query is ready. */
    uint64_t now_ms;         /* The leader's cluster time, or 0 at a follower. */
};

/* Serves a read, or adds it to the batch, if its read index is applied. Returns true if it has to wait. */
static bool try_read(struct replica *replica, const struct read_wait *wait, void *context)
{
    struct query_batch *batch = context;
    struct pending *request = request_of(replica, wait->token);
    if (request == NULL || request->state != REQUEST_READING)
        return false; /* it has timed out, or was routed again */
    const bool full = batch->job != NULL &&
                      (batch->job->queries_count == QUERIES_MAX || batch->job->bytes.size > APPLY_BYTES_MAX);
    if (full || wait->index == 0 || wait->index > replica->applier.applied)
        return true;
    if (request->probe) {
        streams_confirmed(replica, request, wait->index);
        return false;
    }
    if (!request_has_room(replica, request) || (request->is_long && !long_query_has_room(replica)))
        return true;
    if (!access_admits_still(replica, request))
        return false;
    if (request->snapshot) {
        snapshot_writer_serve(replica, request);
    } else if (request->ready) {
        ready_answer(replica, request);
    } else if (names_place(replica, request)) {
        if (batch->job == NULL)
            batch->job = job_memory_machine(replica, MACHINE_JOB_QUERY);
        const uint64_t now_ms = wait->now_ms != 0 ? wait->now_ms : batch->now_ms;
        add_query(batch->job, wait->token, request, access_visible(replica, request), request->stale ? 0 : now_ms);
        request->state = REQUEST_QUERYING;
    }
    return false;
}

void queries_turn(struct replica *replica)
{
    reads_ask(replica);
    read_pass_on(replica);
    if (replica->reads.count == 0 || replica->reads.job_out || !apply_has_room(replica) ||
        replica_is_unverified(replica) || replica->machine.lacks_secret)
        return;
    struct query_batch batch = {.now_ms = replica_leads(replica) ? clock_tell(replica) : 0};
    reads_filter(replica, try_read, &batch);
    if (batch.job == NULL)
        return;
    batch.job->views_unused = long_query_is_idle(replica);
    reads_submit(replica, batch.job);
}

/* Whether the request was a query when it arrived, and a deploy has made a command of it before it ran. */
static bool became_command(const struct replica *replica, const struct pending *request)
{
    return request->host == NULL && !request->batch && !request->query_only && !request->stale &&
           !request->dry_run && catalog_find(replica->applier.catalog, request_name(request)) == CATALOG_COMMAND;
}

/* The machine may have applied a deploy just before a dry run, which then tried a command in place of a query; or just before
 * a query that now belongs to tasks. False: the request has ended with DENIED. */
static bool may_see_answer(struct replica *replica, struct pending *request)
{
    return request->access_version == replica->applier.access_version ||
           (!request->dry_run && roles_task_of(request_name(request)).size == 0) ||
           access_admits_still(replica, request);
}

static void answer_queries(struct replica *replica, const struct machine_job *job)
{
    size_t answers = 0;
    CHECK(job->reached <= job->queries_count);
    for (size_t i = 0; i < job->reached; i++) {
        if (job->queries[i].later) {
            long_query_add(replica, &job->queries[i]);
            continue;
        }
        struct pending *request = request_of(replica, job->queries[i].request);
        const struct machine_result *result = &job->results.list[answers++];
        if (request == NULL || request->state != REQUEST_QUERYING)
            continue;
        request->usage = result->usage;
        if (replica_is_parked(replica))
            request_fail(replica, request, ERROR_PARKED, "this node is parked (see tidelock status); ask another");
        else if (!result->ok && became_command(replica, request))
            request_wait(replica, request);
        else if (may_see_answer(replica, request) &&
                 !request_holds_back(replica, request, result->size, job->queries[i].now_ms))
            request_end(replica, request, result->ok, true, result->index,
                        slice_make(job->results.bytes.data + result->offset, result->size));
    }
}

void queries_answered(struct replica *replica, const struct machine_job *job)
{
    answer_queries(replica, job);
    if (replica->requests.waiting_count > 0)
        requests_retry_waiting(replica);
    reads_job_done(replica, job);
}
