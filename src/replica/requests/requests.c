/* replica/requests/requests.c - clients' requests: where they come in, each turn, and when their entries are applied or
 * their time is over.
 *
 * The table of replica/shared/request_table.h holds them, and says when a refusal is definite. route.c decides which
 * way a request goes. Queries are in reads.c, requests sent to the leader in forward.c, requests to the host in
 * admin_requests.c.
 */
#include "replica/disk_space/disk_space.h"
#include "replica/requests/ready.h"
#include "replica/requests/requests.h"

#include "replica/log/core_step.h"
#include "replica/replica_private.h"
#include "replica/requests/access.h"
#include "replica/requests/admin_requests.h"
#include "replica/requests/forward.h"
#include "replica/requests/order.h"
#include "replica/requests/route.h"
#include "replica/shared/questions.h"
#include "replica/shared/request_table.h"

/* [0, id, "tidelock.batch", [[name, args], ...]]: the list itself is the argument */
static uint64_t add_batch(struct replica *replica, uint64_t client, const struct request *from)
{
    struct request request = *from;
    request.name = slice_make(NULL, 0);
    return request_add(replica, client, 0, &request, true);
}

void replica_request(struct replica *replica, uint64_t client, const struct request *from, struct replica_time now)
{
    replica->now = now;
    const uint64_t token = slice_equal(from->name, slice_text("tidelock.batch"))
                               ? add_batch(replica, client, from)
                               : request_add(replica, client, 0, from, false);
    if (token != 0)
        order_begin(replica, token);
}

/* --- the turn -------------------------------------------------------------------------------------------------------------------- */

/* The core takes no proposals now: they wait for the next leader, or are refused. */
static void refuse_batch(struct replica *replica)
{
    const bool leads = replica_leads(replica) && !route_leads_no_more(replica);
    for (size_t i = 0; i < replica->proposals.count; i++) {
        struct pending *request = request_of(replica, replica->proposals.list[i].token);
        if (request == NULL)
            continue;
        if (leads && !leadership_transfer_goes_on(replica))
            request_fail(replica, request, ERROR_BUSY, "too much waits to be replicated; try again");
        else
            request_wait(replica, request);
    }
    replica->requests.route_again = true;
}

void requests_turn(struct replica *replica)
{
    for (size_t i = 0; i < replica->requests.own_count; i++)
        request_route(replica, replica->requests.own[i]);
    replica->requests.own_count = 0;
    order_turn(replica);
    if (replica->proposals.count == 0)
        return;
    struct raft_event event = {.type = RAFT_EVENT_PROPOSE, .propose = {.count = replica->proposals.count}};
    const bool too_late = route_leads_no_more(replica); /* since they were routed */
    if (!too_late)
        replica_step(replica, &event);
    if (too_late || replica->core.effects.proposal_refused)
        refuse_batch(replica);
    replica->proposals.count = 0;
    replica->proposals.kinds = 0;
    buffer_clear(&replica->proposals.bytes);
}

/* Another entry was committed in its place: ours certainly did nothing. */
static void refuse_replaced(struct replica *replica, struct pending *request)
{
    struct buffer error = {0};
    error_pack(&error, ERROR_NO_LEADER, "the leader lost leadership before it replicated this request");
    request_end(replica, request, false, true, 0, buffer_slice(&error));
    buffer_close(&error);
}

/* In a log terms only grow: no entry that is older than the last applied one comes behind it. But it may have come
 * before it: a leader that was deposed, and led again, finds by index only what it was asked last. */
static void end_older(struct replica *replica, raft_index applied)
{
    const raft_term term = raft_term_at(replica->core.raft, applied);
    if (term <= replica->requests.applied_term)
        return;
    replica->requests.applied_term = term;
    for (uint32_t i = 0; i < replica->requests.capacity && replica->requests.proposed_count > 0; i++) {
        struct pending *request = &replica->requests.slots[i];
        if (request->state != REQUEST_PROPOSED || request->index == 0 || request->term >= term)
            continue;
        const raft_term there = request->index <= applied ? raft_term_at(replica->core.raft, request->index) : term;
        if (there == request->term || there == 0)
            request_fail(replica, request, ERROR_LOST,
                         "the leader lost leadership, and the answer with it; the outcome is unknown");
        else
            refuse_replaced(replica, request);
    }
}

/* Before runtime 3, the answers of a batch can be more than a client's connection holds. */
static void answer_applied(struct replica *replica, struct pending *request, const struct machine_result *result,
                           struct slice value)
{
    enum { ANSWER_BYTES_MAX = 30 * 1024 * 1024 };
    struct buffer error = {0};
    if (value.size <= ANSWER_BYTES_MAX) {
        request_end(replica, request, result->ok, true, result->index, value);
        return;
    }
    error_pack(&error, ERROR_TOO_LARGE,
               "it was done, but its answer is larger than 30 MiB: ask for less at a time");
    request_end(replica, request, false, false, result->index, buffer_slice(&error));
    buffer_close(&error);
}

/* Entries first..last were applied, or the machine parked before them. */
void requests_applied(struct replica *replica, raft_index first, raft_index last, const struct machine_job *job)
{
    size_t at = 0;
    for (raft_index index = first; index <= last && replica->requests.proposed_count > 0; index++) {
        struct pending *request = request_by_index(replica, index);
        while (at < job->results.count && job->results.list[at].index < index)
            at++;
        if (request == NULL)
            continue;
        const raft_term term = raft_term_at(replica->core.raft, index);
        if (term != request->term && term != 0) {
            refuse_replaced(replica, request);
        } else if (term == 0 || index > job->applied || at >= job->results.count ||
                   job->results.list[at].index != index) {
            request_fail(replica, request, ERROR_LOST,
                         "this node parked before it could answer; the outcome is unknown");
        } else if (job->results.list[at].size == 0) {
            request_fail(
                replica, request, ERROR_LOST,
                "the command has run, but the leader had no memory for its answer: send fewer commands with "
                "large answers at a time");
        } else {
            const struct machine_result *result = &job->results.list[at];
            answer_applied(replica, request, result,
                           slice_make(job->results.bytes.data + result->offset, result->size));
        }
    }
    end_older(replica, job->applied);
}

/* Forgets tokens whose requests have ended, so that the list stays in proportion. */
static void trim_waiting(struct replica *replica)
{
    if (replica->requests.waiting_count <= 2 * replica->requests.count + 64)
        return;
    size_t kept = 0;
    for (size_t i = 0; i < replica->requests.waiting_count; i++) {
        const struct pending *request = request_of(replica, replica->requests.waiting[i]);
        if (request != NULL && request->state == REQUEST_WAITING)
            replica->requests.waiting[kept++] = replica->requests.waiting[i];
    }
    replica->requests.waiting_count = kept;
}

/* Reads, too: a machine that is busy for long takes none, and others answer them meanwhile. */
static void trim_reads(struct replica *replica)
{
    if (replica->reads.count <= 2 * replica->requests.count + 64)
        return;
    size_t kept = 0;
    for (size_t i = 0; i < replica->reads.count; i++) {
        const struct pending *request = request_of(replica, replica->reads.list[i].token);
        if (request != NULL && request->state == REQUEST_READING)
            replica->reads.list[kept++] = replica->reads.list[i];
    }
    replica->reads.count = kept;
}

static const char nothing_applied[] =
    "this node has applied nothing since it started: it needs a majority to learn how far its log is committed. "
    "Start the others; or, if they are lost for good, make this node a new cluster (tidelock help recover)";

static const char term_uncommitted[] =
    "the leader has committed nothing since its election, and answers no query until it has: a majority must store "
    "its entries. If their disks are nearly full, make room there; see tidelock status";

/* A client waits minutes for a snapshot, which does not even begin in a stalled term. */
static void refuse_snapshots(struct replica *replica)
{
    if (!disk_space_term_is_stalled(replica))
        return;
    for (uint32_t i = 0; i < replica->requests.capacity; i++) {
        struct pending *request = &replica->requests.slots[i];
        if (request->state != REQUEST_FREE && request->snapshot && request->is_query)
            request_fail(replica, request, ERROR_BUSY,
                         "no snapshot was taken: this node knows of no commit since the leader's election, which "
                         "needs a majority that stores entries. If disks are nearly full, make room there; see "
                         "tidelock status");
    }
}

void requests_scan(struct replica *replica)
{
    if (replica->now.boot_ms < replica->requests.next_scan || replica->requests.count == 0)
        return;
    replica->requests.next_scan = replica->now.boot_ms + SCAN_MS;
    trim_waiting(replica);
    trim_reads(replica);
    refuse_snapshots(replica);
    replica->requests.route_again |=
        replica->requests.waiting_count > 0; /* the event that it waits for may have come before it */
    for (uint32_t i = 0; i < replica->requests.capacity; i++) {
        struct pending *request = &replica->requests.slots[i];
        if (request->state == REQUEST_FREE || forward_gives_up(replica, request) ||
            request->deadline > replica->now.boot_ms)
            continue;
        bool sent =
            request->state == REQUEST_FORWARDED || (request->state == REQUEST_PROPOSED && request->index > 0);
        if (request->ready)
            ready_late(replica, request);
        else if (request->snapshot && request->is_query)
            request_fail(replica, request, ERROR_TIMEOUT,
                         "this node did not learn in time which entries are acknowledged: that needs a majority of "
                         "nodes; see tidelock status");
        else if (request->is_query && !request->stale && replica_term_is_uncommitted(replica))
            request_fail(replica, request, ERROR_TIMEOUT, term_uncommitted);
        else if (sent || request->is_query)
            request_fail(replica, request, ERROR_TIMEOUT, "no answer in time");
        else if (request->state == REQUEST_TRANSFER)
            request_fail(replica, request, ERROR_TIMEOUT,
                         "leadership has not been transferred yet; tidelock status says who leads");
        else if (request->state == REQUEST_SNAPSHOT)
            request_fail(replica, request, ERROR_TIMEOUT,
                         "the snapshot is not published yet; tidelock status says how far it is");
        else if (request->state == REQUEST_REBUILD)
            request_fail(
                replica, request, ERROR_TIMEOUT,
                replica->rebuild.asking
                    ? "no leader said in time whether the others can do without this node: it keeps its state"
                    : "the new state is not installed yet; tidelock status says how far it is");
        else if (replica_is_parked(replica))
            request_fail(replica, request, ERROR_PARKED,
                         "this node is parked (see tidelock status), and no other was found in time");
        else if (!request->stale && replica_term_is_uncommitted(replica)) /* it has waited for the service's code */
            request_fail(replica, request, ERROR_NO_LEADER, term_uncommitted);
        else if (replica_leads(replica) &&
                 (access_is_undecided(replica, request) || access_is_deferred(replica, request)))
            request_fail(replica, request, ERROR_NO_LEADER,
                         "the leader has not applied its log yet, so it does not know who may do this; try again");
        else
            request_fail(replica, request, ERROR_NO_LEADER,
                         request->stale && replica->core.raft != NULL ? nothing_applied
                                                                      : "no leader was found in time");
    }
}
