/* node/admin_requests.c - see node/admin_requests.h. */
#include "node/admin_requests.h"

#include <stdio.h>

#include "node/metrics.h"
#include "node/node_private.h"
#include "node/visible.h"
#include "node/watch.h"
#include "replica/claims.h"
#include "wire/admin.h"
#include "wire/error.h"
#include "wire/pack.h"
#include "wire/problems.h"

/* Sends the answer, and frees `value`. */
static void reply(struct node *node, uint64_t call, struct buffer *value)
{
    clients_reply(node->clients, call, &(struct client_answer){.ok = true, .value = buffer_slice(value)});
    buffer_close(value);
}

static void take_snapshot(struct node *node, uint64_t call, const struct request *request)
{
    replica_request_snapshot(node->replica, call, request->timeout_ms, node_time());
}

/* tidelock.snapshot_read index offset bytes */
static void take_snapshot_read(struct node *node, uint64_t call, const struct request *request)
{
    struct pack_reader reader = pack_reader_make(request->args);
    uint32_t count = 0;
    uint64_t numbers[3] = {0};
    bool good = pack_read_array(&reader, &count) == STATUS_OK && count == 3;
    for (size_t i = 0; i < 3 && good; i++)
        good = pack_read_u64(&reader, &numbers[i]) == STATUS_OK;
    if (good && numbers[2] > 0)
        replica_request_piece(node->replica, call, numbers[0], numbers[1], numbers[2], request->timeout_ms,
                              node_time());
    else
        clients_fail(node->clients, call, ERROR_BAD_ARGS,
                     "tidelock.snapshot_read takes whole numbers: index, offset, bytes");
}

static void take_backup_done(struct node *node, uint64_t call, const struct request *request)
{
    struct buffer value = {0};
    (void)request;
    metrics_note_backup(node->metrics);
    pack_boolean(&value, true);
    reply(node, call, &value);
}

/* The entry gets the guest's name, because the log must not hold a credential. */
static void take_adopt(struct node *node, uint64_t call, const struct request *request)
{
    struct pack_reader reader = pack_reader_make(request->args);
    const struct login_trust trust = {replica_issuers(node->replica), replica_access_time(node->replica), false};
    struct login guest = {0};
    struct slice token;
    const char *why = NULL;
    uint32_t count = 0;
    if (pack_read_array(&reader, &count) != STATUS_OK || count != 1 ||
        pack_read_text(&reader, &token) != STATUS_OK || !user_is_end_user(request->user) ||
        user_is_guest(request->user)) {
        clients_fail(node->clients, call, ERROR_BAD_ARGS,
                     "a user who has logged in sends tidelock.adopt with the credential of a guest");
    } else if (login_verify(token, trust, &guest, &why) == LOGIN_UNKNOWN && !replica_knows_access(node->replica)) {
        clients_fail(node->clients, call, ERROR_NO_LEADER,
                     "this node has not caught up with a leader: try again, or ask another");
    } else if (!user_is_guest(buffer_slice(&guest.user))) {
        clients_fail(node->clients, call, ERROR_NOT_FOUND, "this is not the credential of a guest of this cluster");
    } else {
        struct request verified = *request;
        struct buffer args = {0};
        pack_array(&args, 1);
        pack_text(&args, buffer_slice(&guest.user));
        verified.args = buffer_slice(&args);
        verified.by_name = false;
        verified.read = READ_LINEARIZABLE;
        replica_request(node->replica, call, &verified, node_time());
        buffer_close(&args);
    }
    login_close(&guest);
}

/* tidelock.auth token: the requests of this connection carry it from here on */
static void take_auth(struct node *node, uint64_t call, const struct request *request)
{
    struct pack_reader reader = pack_reader_make(request->args);
    struct slice token;
    uint32_t count = 0;
    struct buffer value = {0};
    if (pack_read_array(&reader, &count) != STATUS_OK || count != 1 ||
        pack_read_text(&reader, &token) != STATUS_OK) {
        clients_fail(node->clients, call, ERROR_BAD_ARGS, "tidelock.auth takes a token");
        return;
    }
    const char *why = clients_authenticate(node->clients, call, token);
    if (why != NULL) {
        clients_fail(node->clients, call, ERROR_DENIED, why);
    } else {
        pack_boolean(&value, true);
        reply(node, call, &value);
    }
}

static void take_init(struct node *node, uint64_t call, const struct request *request)
{
    replica_request_init(node->replica, call, request, node_time());
}

static void take_live(struct node *node, uint64_t call, const struct request *request)
{
    clients_mark_live(node->clients, call);
    replica_live(node->replica, call, request, node_time());
}

/* Packs the status without its problems. They derive from what the client may see, so they reveal no other service. */
static struct pack_fields pack_status(struct node *node, const struct request *request, struct buffer *empty)
{
    const struct pack_fields status = {.out = empty};
    replica_pack_status(node->replica, empty);
    metrics_pack_failed_webhooks(node->metrics, pack_put(status, "webhooks_failed"));
    visible_filter_status(replica_visible(node->replica, request), empty);
    if (node_places_taken(node) >= node->door.clients_max)
        pack_put_u64(status, "at_client_limit", node->door.clients_max);
    if (node->http_files.withheld != NULL)
        pack_put_string(status, "files_withheld", node->http_files.withheld);
    if (node->options->dev_logins)
        pack_put_boolean(status, "dev_logins", true);
    else if (login_has_dev_key(replica_issuers(node->replica)))
        pack_put_boolean(status, "refuses_dev_logins", true);
    if (node->options->join != NULL) /* `tidelock init` asks these addresses, too */
        pack_put_string(status, "join", node->options->join);
    if (node->joining != NULL && node->joining->stray.address[0] != 0)
        pack_put_string(status, "stray_at_join", node->joining->stray.why);
    return status;
}

static void take_metrics(struct node *node, uint64_t call, const struct request *request)
{
    struct buffer status = {0}, problems = {0}, text = {0}, value = {0};
    (void)pack_status(node, request, &status);
    metrics_write(node, &text);
    problems_write_metric(buffer_slice(&status), buffer_slice(&text), &problems);
    buffer_append(&text, problems.data, problems.size);
    metrics_write_requests(node->metrics, &text);
    visible_filter_metrics(replica_visible(node->replica, request), &text);
    pack_text(&value, buffer_slice(&text));
    reply(node, call, &value);
    buffer_close(&text);
    buffer_close(&problems);
    buffer_close(&status);
}

static void take_notable(struct node *node, uint64_t call, const struct request *request)
{
    struct buffer value = {0};
    (void)request;
    metrics_pack_notable(node->metrics, &value);
    reply(node, call, &value);
}

static void take_past(struct node *node, uint64_t call, const struct request *request)
{
    replica_request_past(node->replica, call, request, node_time());
}

/* A starting node answers too, but knows no cluster or members yet. */
static void take_ping(struct node *node, uint64_t call, const struct request *request)
{
    const struct replica *replica = node->replica;
    struct buffer value = {0};
    struct members members;
    bool pending = false;
    const uint64_t cluster_id = replica != NULL ? replica_identity(replica)->cluster_id : 0;
    char cluster[17];
    (void)request;
    if (cluster_id == 0 || !replica_members(replica, &members, &pending))
        members.count = 0;
    snprintf(cluster, sizeof cluster, "%016llx", (unsigned long long)cluster_id);
    const struct pack_fields ping = pack_fields(&value);
    pack_array(pack_put(ping, "addresses"), (uint32_t)members.count);
    for (size_t i = 0; i < members.count; i++)
        pack_text(&value, slice_text(members.list[i].address));
    pack_put_boolean(ping, "by_name", true);
    pack_put_string(ping, "cluster", cluster);
    pack_put_boolean(ping, "current", replica != NULL && replica_is_current(replica));
    if (node->options->dev_logins)
        pack_put_boolean(ping, "dev_logins", true);
    pack_put_string(ping, "down_for", replica != NULL ? replica_down_for(replica) : "");
    pack_put_u64(ping, "leader", replica != NULL ? replica_leader(replica) : 0);
    pack_put_boolean(ping, "live_options", true);
    pack_put_boolean(ping, "live_sync", true);
    pack_put_u64(ping, "node", replica != NULL ? replica_identity(replica)->id : node->reading.id);
    reply(node, call, &value);
}

static void take_reach(struct node *node, uint64_t call, const struct request *request)
{
    static const uint8_t nil = 0xc0;
    const struct slice roles = replica_reach(node->replica, request);
    clients_reply(node->clients, call,
                  &(struct client_answer){.ok = true, .value = roles.size > 0 ? roles : slice_make(&nil, 1)});
}

static void take_ready(struct node *node, uint64_t call, const struct request *request)
{
    replica_request_ready(node->replica, call, request, node_time());
}

static void take_status(struct node *node, uint64_t call, const struct request *request)
{
    struct buffer value = {0}, metrics = {0}, problems = {0};
    const struct pack_fields status = pack_status(node, request, &value);
    metrics_write(node, &metrics);
    problems_pack(buffer_slice(&value), buffer_slice(&metrics), &problems);
    pack_put_packed(status, "problems", buffer_slice(&problems));
    reply(node, call, &value);
    buffer_close(&metrics);
    buffer_close(&problems);
}

/* tidelock.recorded: all that the recorder has; with any argument only the time of its clock */
static void take_recorded(struct node *node, uint64_t call, const struct request *request)
{
    struct buffer value = {0};
    if (request->args_count > 0)
        pack_u64(&value, node_time().boot_ms);
    else
        replica_pack_recorded(node->replica, node_time(), &value);
    reply(node, call, &value);
}

static void take_rebuild(struct node *node, uint64_t call, const struct request *request)
{
    replica_request_rebuild(node->replica, call, request->timeout_ms, node_time());
}

#ifdef DEBUG_INVARIANTS
/* tidelock.tamper rank: flips a bit in memory, so that specs can check that the node finds it. */
static void take_tamper(struct node *node, uint64_t call, const struct request *request)
{
    struct pack_reader reader = pack_reader_make(request->args);
    uint32_t count = 0;
    uint64_t rank = 0;
    if (pack_read_array(&reader, &count) != STATUS_OK || count != 1 || pack_read_u64(&reader, &rank) != STATUS_OK)
        rank = 0; /* without a valid rank: the first row */
    replica_request_rot(node->replica, call, rank, node_time());
}
#endif

#define take_batch         NULL /* admin_requests_take passes it to the replica, like a command of a service */
#define take_guest         guests_take
#define take_live_sync     live_sync_begin
#define take_past_digest   take_past
#define take_past_log      take_past
#define take_past_snapshot take_past
#define take_unwatch       watch_end
#define take_watch         watch_begin
#define take_why           why_begin

#define HANDLER(name, ...) [ADMIN_##name] = take_##name,
static void (*const handlers[ADMIN_COUNT])(struct node *node, uint64_t call, const struct request *request) = {
    ADMIN_REQUESTS(HANDLER, ADMIN_OMIT, ADMIN_OMIT, ADMIN_OMIT)};

#define LISTED(name, ...) " tidelock." #name
static const char unknown[] = "unknown request; available are" ADMIN_REQUESTS(LISTED, LISTED, LISTED, LISTED);

/* Reads the clocks once for all requests that have arrived together. */
static struct replica_time arrival_time(struct node *node)
{
    const uint64_t arrival = clients_arrival(node->clients);
    if (arrival == 0 || arrival != node->arrival)
        node->arrival_time = node_time();
    node->arrival = arrival;
    return node->arrival_time;
}

/* Names the cluster, so that a client can choose its nodes before it shows a credential. */
static void refuse_ping(struct node *node, uint64_t call, const char *why)
{
    struct buffer error = {0};
    char cluster[17];
    snprintf(cluster, sizeof cluster, "%016llx", (unsigned long long)replica_identity(node->replica)->cluster_id);
    const struct pack_fields fields = pack_fields(&error);
    pack_put_string(fields, "code", error_row(ERROR_DENIED)->name);
    pack_put_string(pack_fields(pack_put(fields, "data")), "cluster", cluster);
    pack_put_string(fields, "message", why);
    clients_refuse(node->clients, call, buffer_slice(&error));
    buffer_close(&error);
}

static void take(struct node *node, uint64_t call, struct request *request)
{
    struct replica_refusal refusal;
    secure_requested(node, request->encrypted);
    if (node->replica == NULL) {
        if (slice_equal(request->name, admin_rows[ADMIN_ping].name))
            take_ping(node, call, request);
        else
            starting_refuse(node, call);
        return;
    }
    /* --trust-local does not cover a proxy's visitors. The leader treats them like the strangers of a node with a key. */
    const bool closed = secure_is_closed(node->options);
    const bool visitor = request->proxied && !closed && !node->options->insecure;
    const struct replica_caller caller = {
        .proven = request->proven, .closed = closed || visitor, .token = request->token};
    if (!replica_admits(node->replica, &caller, request, &refusal)) {
        if (visitor && refusal.code == ERROR_DENIED && request->anonymous == REQUEST_ANONYMOUS_CLOSED &&
            replica_anonymous(node->replica) == 0)
            snprintf(
                refusal.why, sizeof refusal.why,
                "this request came through a proxy or tunnel, and this node trusts only local programs: show a "
                "token or a user's credential, or give visitors a role with tidelock token add anonymous "
                "--role ROLE (tidelock help security)");
        if (refusal.code == ERROR_DENIED && request->token == NULL &&
            slice_equal(request->name, admin_rows[ADMIN_ping].name))
            refuse_ping(node, call, refusal.why);
        else
            clients_fail(node->clients, call, refusal.code, refusal.why);
        return;
    }
    const struct admin_row *row = admin_find(request->name);
    if (!admin_is_reserved(request->name) ||
        (row != NULL && (row->server != SERVED_BY_NODE || row->id == ADMIN_batch))) {
        const struct replica_time now = arrival_time(node);
        if (request->live_sync)
            clients_allow_hold(node->clients, call, now.boot_ms + request->timeout_ms);
        replica_request(node->replica, call, request, now);
        return;
    }
    node->arrival = 0; /* the handlers read the clocks themselves, and the replica's time must not go back */
    if (row == NULL)
        clients_fail(node->clients, call, ERROR_UNKNOWN_COMMAND, unknown);
    else if ((request->query_only || request->dry_run) && (row->flags & ADMIN_CHANGES) != 0)
        clients_fail(node->clients, call, ERROR_BAD_REQUEST,
                     "this request changes the node, so it is no query, and has no dry run");
    else
        handlers[row->id](node, call, request);
}

void admin_requests_take(struct node *node, uint64_t call, struct request *request)
{
    const struct slice all = request->claims;
    struct buffer claims = {0};
    /* This is done for each request, so that a connection follows the rules of a new deploy. */
    if (request->claims.size > USER_CLAIMS_MAX && node->replica != NULL) {
        if (!replica_shorten_claims(node->replica, request->claims, &claims)) {
            clients_fail(node->clients, call, ERROR_DENIED,
                         "the claims of this user exceed 1 KiB with their roles: name the roles to keep with "
                         "tidelock users trust --roles ROLE,..., or choose fewer claims");
            return;
        }
        request->claims = buffer_slice(&claims);
    }
    if (claims.size > USER_CLAIMS_MAX)
        clients_fail(node->clients, call, ERROR_DENIED,
                     "the claims of this user exceed 1 KiB, even with only the roles that rules name: choose fewer "
                     "claims, or shorter roles");
    else
        take(node, call, request);
    request->claims = all;
    buffer_close(&claims);
}
