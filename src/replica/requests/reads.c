/* replica/requests/reads.c - queries: they wait for a read index, and then go to the machine (thesis §6.4). */
#include "replica/requests/ready.h"
#include "replica/requests/reads.h"

#include <string.h>

#include "base/check.h"
#include "base/memory.h"
#include "replica/log/core_step.h"
#include "replica/replica_private.h"
#include "replica/requests/access.h"
#include "replica/requests/follower_read.h"
#include "replica/requests/forward.h"
#include "replica/requests/names.h"
#include "replica/requests/streams.h"
#include "replica/shared/clock.h"
#include "replica/shared/job_memory.h"
#include "replica/shared/questions.h"
#include "replica/shared/request_table.h"
#include "replica/snapshot/writer.h"
#include "replica/state/apply.h"
#include "replica/state/long_query.h"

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
                                        .live_number = request->live};
    buffer_append(&job->bytes, request->bytes.data, request->bytes.size);
    buffer_append(&job->bytes, roles.data, roles.size);
}

/* Asks the core once for all reads of each sort that came in before this turn began. A lease serves only reads that
 * accept one: others do not trust clocks, and wait for a round. */
static void ask_core(struct replica *replica)
{
    if (replica->core.raft == NULL)
        return;
    if (replica->reads.round_wanted) {
        replica->reads.round_wanted = false;
        struct raft_event event = {.type = RAFT_EVENT_READ, .read = {.id = ++replica->reads.read_id}};
        replica_step(replica, &event);
    }
    if (replica->reads.lease_wanted) {
        replica->reads.lease_wanted = false;
        struct raft_event event = {.type = RAFT_EVENT_READ,
                                   .read = {.id = ++replica->reads.read_id, .lease = true}};
        for (size_t i = 0; i < replica->reads.count; i++)
            if (replica->reads.list[i].read_id == READ_UNASKED)
                replica->reads.list[i].read_id = replica->reads.read_id;
        for (size_t i = 0; i < replica->reads.asks_count; i++)
            if (replica->reads.asks[i].read_id == READ_UNASKED)
                replica->reads.asks[i].read_id = replica->reads.read_id;
        replica_step(replica, &event);
    }
}

void reads_turn(struct replica *replica)
{
    ask_core(replica);
    read_send(replica);
    read_pass_on(replica);
    if (replica->reads.count == 0 || replica->reads.job_out || !apply_has_room(replica))
        return;
    struct machine_job *job = NULL;
    size_t kept = 0;
    uint64_t now_ms = replica_leads(replica) ? clock_tell(replica) : 0;
    for (size_t i = 0; i < replica->reads.count; i++) {
        struct read_wait *wait = &replica->reads.list[i];
        struct pending *request = request_of(replica, wait->token);
        if (request == NULL || request->state != REQUEST_READING)
            continue; /* timed out, or asked anew */
        bool full = job != NULL && (job->queries_count == QUERIES_MAX || job->bytes.size > APPLY_BYTES_MAX);
        if (full || wait->index == 0 || wait->index > replica->applier.applied) {
            replica->reads.list[kept++] = *wait;
            continue;
        }
        if (request->probe) {
            streams_confirmed(replica, request, wait->index);
            continue;
        }
        if (!request_has_room(replica, request) || (request->is_long && !long_query_has_room(replica))) {
            replica->reads.list[kept++] = *wait;
            continue;
        }
        if (!access_admits_still(replica, request))
            continue;
        if (request->snapshot) {
            snapshot_writer_serve(replica, request);
            continue;
        }
        if (request->ready) {
            ready_answer(replica, request);
            continue;
        }
        if (!names_place(replica, request))
            continue;
        if (job == NULL)
            job = job_memory_machine(replica, MACHINE_JOB_QUERY);
        add_query(job, wait->token, request, access_visible(replica, request),
                  request->stale      ? 0
                  : wait->now_ms != 0 ? wait->now_ms
                                      : now_ms);
        request->state = REQUEST_QUERYING;
    }
    replica->reads.count = kept;
    if (job == NULL)
        return;
    job->views_unused = long_query_is_idle(replica);
    replica->reads.job_out = true;
    gate_give(replica, job);
}

/* Carries out the core's effects on reads. */
void reads_effects(struct replica *replica)
{
    const struct raft_effects *effects = &replica->core.effects;
    for (size_t i = 0; i < replica->reads.count; i++) {
        struct read_wait *wait = &replica->reads.list[i];
        if (wait->read_id == 0 || wait->index != 0 || wait->leader != 0)
            continue;
        if (wait->read_id == READ_UNASKED)
            continue;
        if ((effects->reads_ready_id != 0 && wait->read_id <= effects->reads_ready_id) ||
            (effects->read_leased && wait->read_id == replica->reads.read_id)) {
            wait->index = effects->read_index;
        } else if (effects->reads_failed_id != 0 && wait->read_id <= effects->reads_failed_id) {
            struct pending *request = request_of(replica, wait->token);
            wait->token = UINT64_MAX; /* no request's */
            if (request != NULL && request->state == REQUEST_READING)
                request_wait(replica, request);
        }
    }
    read_confirmed(replica);
}

/* Queries that were not reached are asked again, before the others. */
static void ask_again(struct replica *replica, const struct machine_job *job)
{
    const size_t others = replica->reads.count;
    for (size_t i = job->reached; i < job->queries_count; i++) {
        struct pending *request = request_of(replica, job->queries[i].request);
        if (request != NULL && request->state == REQUEST_QUERYING)
            request_read_again(replica, request, job->queries[i].now_ms);
    }
    const size_t count = replica->reads.count - others;
    if (others == 0 || count == 0)
        return;
    struct read_wait *reads = mem_alloc(replica->reads.capacity * sizeof *reads);
    memcpy(reads, replica->reads.list + others, count * sizeof *reads);
    memcpy(reads + count, replica->reads.list, others * sizeof *reads);
    mem_free(replica->reads.list);
    replica->reads.list = reads;
}

/* Whether the request was a query when it arrived, and a deploy has made a command of it before it ran. */
static bool became_command(const struct replica *replica, const struct pending *request)
{
    return request->host == NULL && !request->batch && !request->query_only && !request->stale &&
           !request->dry_run && catalog_find(replica->applier.catalog, request_name(request)) == CATALOG_COMMAND;
}

/* The machine may have applied a deploy just before a dry run, which then tried a command in place of a query. False: the
 * request has ended with DENIED. */
static bool may_see_answer(struct replica *replica, struct pending *request)
{
    return !request->dry_run || access_admits_still(replica, request);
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

void reads_answered(struct replica *replica, const struct machine_job *job)
{
    replica->reads.job_out = false;
    answer_queries(replica, job);
    replica->requests.route_again |= replica->requests.waiting_count > 0;
    ask_again(replica, job);
}
