/* replica/requests/route.c - which way a request goes: into the log, to the machine, to the leader, or back to the
 * client as refused.
 *
 * This attempt has not entered a log yet, so each refusal here is definite.
 */
#include "replica/requests/requests.h"

#include <stdio.h>

#include "base/check.h"
#include "replica/log/log.h"
#include "replica/members/members.h"
#include "replica/reads/reads.h"
#include "replica/replica_private.h"
#include "replica/requests/access.h"
#include "replica/requests/admin_requests.h"
#include "replica/shared/questions.h"
#include "replica/shared/request_table.h"
#include "replica/shared/shared.h"
#include "replica/snapshot/writer.h"
#include "replica/state/state.h"

/* Lets a request wait if it may not enter the log yet, or refuses it if that may last until an operator acts. */
static bool is_held(struct replica *replica, struct pending *request)
{
    if (!replica_awaits_runtime(replica))
        return access_holds(replica, request);
    if (replica->runtime.ids_obstacle != NULL)
        request_fail(replica, request, ERROR_BUSY, replica->runtime.ids_obstacle);
    else
        request_wait(replica, request);
    return true;
}

/* A command: for the log, or to be tried. */
static void serve_command(struct replica *replica, struct pending *request)
{
    if (request->dry_run) {
        request->is_query = true;
        read_begin(replica, request);
    } else if (members_exclude_self(replica)) {
        request_wait(replica, request);
    } else if (!migrating_refuse(replica, request) && log_takes(replica, request) && !is_held(replica, request)) {
        requests_propose(replica, request);
    }
}

/* True if this node leads, and its log may hold code of an earlier term that is not applied yet. */
static bool may_lack_code(const struct replica *replica)
{
    return replica_leads(replica) &&
           raft_term_at(replica->core.raft, replica->applier.applied) != replica->core.effects.term;
}

/* By the code that this node knows, this is nothing that it could do. One of a session may have run when there was such
 * a command: the state has its answer. */
static void refuse(struct replica *replica, struct pending *request, enum catalog_kind kind)
{
    char text[900];
    const struct slice name = request_name(request);
    const bool once = request->once && !request->query_only && !request->stale;
    if (may_lack_code(replica)) {
        request_wait(replica, request);
    } else if (kind == CATALOG_COMMAND) {
        request_fail(replica, request, ERROR_BAD_REQUEST,
                     request->stale ? "this is a command, not a query: use call, without --read stale"
                                    : "this is a command, not a query: use call");
    } else if (migrating_has(replica, request)) {
        request_fail(replica, request, ERROR_BUSY, "this mount is being migrated; try again");
    } else if (once) {
        serve_command(replica, request);
    } else if (kind == CATALOG_REFUSED) {
        catalog_refused(replica->applier.catalog, name, text, sizeof text);
        request_fail(replica, request, ERROR_SCRIPT_ERROR, text);
    } else {
        snprintf(text, sizeof text, "there is no %s %.*s", request->query_only ? "query" : "command or query",
                 (int)(name.size < 300 ? name.size : 300), (const char *)name.data);
        request_fail(replica, request, ERROR_UNKNOWN_COMMAND, text);
    }
}

/* A request to the host. */
static void serve_host(struct replica *replica, struct pending *request)
{
    request->is_query = admin_request_reads(request);
    if (request->dry_run && !request->once && request->host->kind == ENTRY_IMPORT) {
        if (!request->host->refuse(replica, request))
            serve_command(replica, request);
        return;
    }
    if (request->dry_run || request->once) {
        request_fail(replica, request, ERROR_BAD_REQUEST, "dry runs and sessions are for a service's commands");
        return;
    }
    if (request->is_query) {
        read_begin(replica, request);
        return;
    }
    if (request->query_only || request->stale) {
        request_fail(replica, request, ERROR_BAD_REQUEST, "this request changes the cluster, so it is not a query");
        return;
    }
    if (request->host->act != NULL) {
        if (!access_holds(replica, request))
            request->host->act(replica, request);
        return;
    }
    if (members_exclude_self(replica)) {
        request_wait(replica, request);
        return;
    }
    if (request->host->refuse != NULL && request->host->refuse(replica, request))
        return;
    const bool urgent = request->host->kind == ENTRY_MEMBERSHIP || request->host->kind == ENTRY_SKIP;
    if (!(urgent ? log_takes_urgent(replica, request) : log_takes(replica, request)) || is_held(replica, request))
        return;
    if (request->host->kind == ENTRY_MEMBERSHIP && !observations_are_ready(replica)) {
        request_wait(replica, request);
        return;
    }
    if (request->host->kind == ENTRY_MEMBERSHIP)
        observations_before_request(replica);
    struct buffer payload = {0};
    const char *why = request->host->encode(request_args(request), &payload);
    if (why == NULL)
        access_complete_entry(replica, request, &payload);
    if (why != NULL)
        request_fail(replica, request, ERROR_BAD_ARGS, why);
    else
        requests_propose_host(replica, request, buffer_slice(&payload));
    buffer_close(&payload);
}

/* This node leads, or the request is content with what it has. */
static void serve(struct replica *replica, struct pending *request)
{
    if (replica_is_parked(replica) && !skip_names_parked(replica, request)) {
        request_fail(replica, request, ERROR_PARKED, "this node is parked (see tidelock status); ask another");
        return;
    }
    if (!access_is_undecided(replica, request) && !access_admits_still(replica, request))
        return;
    if (request->host != NULL) {
        serve_host(replica, request);
        return;
    }
    if (replica_is_unverified(replica)) {
        request_wait(replica, request);
        return;
    }
    if (request->batch || slice_equal(request_name(request), slice_text("tidelock.adopt"))) {
        if (request->query_only)
            request_fail(replica, request, ERROR_BAD_REQUEST, "a batch is made of commands: call it");
        else
            serve_command(replica, request);
        return;
    }
    const enum catalog_kind kind = catalog_find(replica->applier.catalog, request_name(request));
    if (kind == CATALOG_COMMAND && request->by_name && may_lack_code(replica)) {
        request_wait(replica, request);
        return;
    }
    if (kind == CATALOG_COMMAND && !names_place(replica, request))
        return;
    switch (kind) {
    case CATALOG_QUERY:
        request->is_query = true;
        read_begin(replica, request);
        return;
    case CATALOG_COMMAND:
        if (request->query_only || request->stale)
            refuse(replica, request, kind);
        else
            serve_command(replica, request);
        return;
    case CATALOG_RAW:
        request->is_query = request->query_only || request->stale;
        if (request->is_query)
            read_begin(replica, request);
        else
            serve_command(replica, request);
        return;
    default:
        refuse(replica, request, kind);
    }
}

/* This node alone answers, once it has applied what was acknowledged anywhere. */
static void route_own(struct replica *replica, struct pending *request, node_id leader)
{
    if (replica_leads(replica))
        read_begin(replica, request);
    else if (leader != 0 && leader != replica->identity.id)
        read_ask(replica, request);
    else
        request_wait(replica, request);
}

/* The first answer of a live query. The node that is asked goes on with it, so no other can answer. */
static void route_live(struct replica *replica, struct pending *request, node_id leader)
{
    if (replica_is_parked(replica))
        request_fail(replica, request, ERROR_PARKED, "this node is parked (see tidelock status); ask another");
    else if (!replica_has_code(replica))
        request_wait(replica, request);
    else if (request->stale)
        read_begin(replica, request);
    else
        route_own(replica, request, leader);
}

/* Whether the leader is ending. It would refuse the request, which therefore waits for the next leader. */
static bool is_ending(struct replica *replica, node_id leader)
{
    const struct peer *peer = replica_peer(replica, leader);
    return peer != NULL && peer->hello.ending;
}

void request_route(struct replica *replica, uint64_t token)
{
    struct pending *request = request_of(replica, token);
    CHECK(request != NULL);
    node_id leader = replica->core.raft != NULL ? replica->core.effects.leader : 0;
    if (!request->batch)
        request->host = admin_request_find(request_name(request));
    if (request->ready && ready_refuse(replica, request))
        return;
    if (replica->repair.log != NULL)
        request_fail(replica, request, ERROR_NO_LEADER, REPAIR_ASK_ANOTHER);
    else if (request->ready || request->probe || request->snapshot)
        route_own(replica, request, leader);
    else if (request->live != 0)
        route_live(replica, request, leader);
    else if (request->stale && replica->core.raft != NULL && catalog_mounts(replica->applier.catalog) > 0)
        serve(replica, request);
    else if (replica_leads(replica) && (replica_has_code(replica) || replica_is_parked(replica)))
        serve(replica, request);
    else if (leader != 0 && leader != replica->identity.id && read_may_ask(replica, request))
        read_ask(replica, request);
    else if (leader != 0 && leader != replica->identity.id && request->origin == 0 && request->forward &&
             is_ending(replica, leader))
        request_wait(replica, request);
    else if (leader != 0 && leader != replica->identity.id && request->origin == 0 && request->forward)
        forward_request(replica, request, leader);
    else if (leader != 0 && leader != replica->identity.id)
        forward_refuse(replica, request, leader); /* also what was forwarded to us too late */
    else if (leader == 0 && !request->forward)
        request_fail(replica, request, ERROR_NO_LEADER,
                     replica->formation.awaits_init ? REQUEST_AWAITS_INIT : "no leader is known here");
    else
        request_wait(replica, request);
}

void ready_begin(struct replica *replica, uint64_t client, const struct request *request, bool is_init)
{
    struct pending *pending = request_of(replica, request_add(replica, client, 0, request, false));
    if (pending == NULL)
        return;
    pending->is_query = true;
    pending->ready = true;
    pending->init = is_init;
    request_route(replica, request_token(replica, pending));
}

void replica_request_ready(struct replica *replica, uint64_t client, const struct request *request,
                           struct replica_time now)
{
    clock_advance(replica, now);
    ready_begin(replica, client, request, false);
}

void replica_request_snapshot(struct replica *replica, uint64_t client, uint32_t timeout_ms,
                              struct replica_time now)
{
    clock_advance(replica, now);
    struct pending *pending = request_add_own(replica, client, "tidelock.snapshot", timeout_ms);
    if (pending == NULL)
        return;
    pending->is_query = true;
    pending->snapshot = true;
    if (replica_is_parked(replica))
        request_fail(replica, pending, ERROR_PARKED, "this node is parked (see tidelock status); ask another");
    else if (replica->applier.applied == 0)
        request_fail(replica, pending, ERROR_NO_LEADER, "this node has applied nothing yet; try again");
    else
        request_route(replica, request_token(replica, pending));
}
