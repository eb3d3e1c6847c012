/* wire/admin.h - the table of admin requests: those whose name begins with "tidelock.". Dispatch, roles, size limits, HTTP routes,
 * OpenAPI and the labels of metrics derive from it.
 *
 * To add tidelock.NAME, add a row below, write its handler, and describe it in lua/help/protocol.md. The first word of the row says who
 * serves the request, and a row without its handler does not compile:
 *
 *   NODE      the node that was asked: a function take_NAME in node/admin_requests.c
 *   STATE     a read of the replicated state: a case READ_NAME in machine/query.c
 *   LEADER    the leader, usually with a log entry: a struct NAME_handler in replica/requests/admin_requests.c
 *   BOTH      STATE without arguments, and LEADER with them
 *
 * Every protocol can then send it; over HTTP it is /v1/tidelock/NAME, and a route adds a second path. Roles are in rows/roles.h.
 * spec/live/tokens_spec.lua and spec/live/ill_node.lua need a line for each request.
 * The error for an unknown request lists the rows in this order.
 */
#ifndef WIRE_ADMIN_H
#define WIRE_ADMIN_H

#include "base/slice.h"

#ifdef DEBUG_INVARIANTS
#define ADMIN_IN_DEBUG_BUILDS(...) __VA_ARGS__
#else
#define ADMIN_IN_DEBUG_BUILDS(...)
#endif

/* clang-format off */
/*       name, role, scope, argument limit, flags, route, help */
#define ADMIN_REQUESTS(NODE, STATE, LEADER, BOTH) \
    NODE(batch, READ, EACH_CALL, 1_MIB, 0, POST("/v1/batch", JSON), "runs commands as one entry, all or none") \
    NODE(auth, NONE, ANY_MOUNT, 1_MIB, 0, NO_ROUTE, "sets the token of this connection") \
    NODE(guest, NONE, ANY_MOUNT, 1_MIB, 0, POST("/v1/guest", JSON), "makes the credential of a new guest") \
    NODE(adopt, NONE, ANY_MOUNT, 1_MIB, ADMIN_CHANGES, NO_ROUTE, "gives a guest's rows to the user who has logged in") \
    NODE(init, ADMIN, ALL_MOUNTS, 1_MIB, ADMIN_CHANGES, NO_ROUTE, "founds the cluster of new nodes, and waits until it serves") \
    NODE(live, READ, NAMED_MOUNT, 1_MIB, 0, NO_ROUTE, "follows the answer of a query") \
    NODE(live_sync, WORK, ANY_MOUNT, 1_MIB, 0, NO_ROUTE, "waits until the live queries of this connection have reached an index") \
    NODE(metrics, READ, ANY_MOUNT, 1_MIB, 0, GET("/metrics", TEXT), "the metrics of this node") \
    NODE(notable, READ, ALL_MOUNTS, 1_MIB, ADMIN_LOCAL, NO_ROUTE, "the latest failed or slow requests to any service") \
    NODE(past, ADMIN, ALL_MOUNTS, 1_MIB, ADMIN_LOCAL, NO_ROUTE, "which entries and snapshots this node has") \
    NODE(past_digest, ADMIN, ALL_MOUNTS, 1_MIB, ADMIN_LOCAL, NO_ROUTE, "the digest of the state at an index") \
    NODE(past_log, ADMIN, ALL_MOUNTS, 1_MIB, ADMIN_LOCAL, NO_ROUTE, "reads applied entries") \
    NODE(past_snapshot, ADMIN, ALL_MOUNTS, 1_MIB, ADMIN_LOCAL, NO_ROUTE, "reads a part of a current or archived snapshot") \
    NODE(ping, WORK, ANY_MOUNT, 1_MIB, ADMIN_BACKUP, NO_ROUTE, "the leader and the members' addresses, as far as this node knows") \
    NODE(ready, NONE, ANY_MOUNT, 1_MIB, 0, GET("/readyz", TEXT), "succeeds once this node has applied every acknowledged write") \
    NODE(rebuild, ADMIN, ALL_MOUNTS, 1_MIB, ADMIN_CHANGES, NO_ROUTE, "replaces the state of this node with the leader's") \
    NODE(snapshot, ADMIN, ALL_MOUNTS, 1_MIB, ADMIN_CHANGES | ADMIN_LOCAL | ADMIN_BACKUP, NO_ROUTE, "takes a snapshot") \
    NODE(snapshot_read, ADMIN, ALL_MOUNTS, 1_MIB, ADMIN_LOCAL | ADMIN_BACKUP, NO_ROUTE, "reads a part of a snapshot, for a backup") \
    NODE(backup_done, ADMIN, ALL_MOUNTS, 1_MIB, ADMIN_CHANGES | ADMIN_BACKUP, NO_ROUTE, "reports a verified backup, for the metrics") \
    NODE(status, READ, ANY_MOUNT, 1_MIB, ADMIN_BACKUP, GET("/v1/status", JSON), "the status of this node") \
    NODE(recorded, ADMIN, ALL_MOUNTS, 1_MIB, ADMIN_LOCAL, NO_ROUTE, "the contents of this node's incident recorder") \
    NODE(reach, DEPLOY, ANY_MOUNT, 1_MIB, 0, NO_ROUTE, "the roles that limit ctx.call in code that this client deploys") \
    ADMIN_IN_DEBUG_BUILDS(NODE(tamper, ADMIN, ALL_MOUNTS, 1_MIB, ADMIN_CHANGES, NO_ROUTE, "flips a bit in a row, for specs")) \
    NODE(unwatch, NONE, ANY_MOUNT, 1_MIB, ADMIN_CHANGES, NO_ROUTE, "stops a watch or a live query") \
    NODE(watch, READ, NAMED_MOUNT, 1_MIB, ADMIN_LOCAL, GET("/v1/watch", EVENTS), "follows the events of a service") \
    NODE(why, ADMIN, ALL_MOUNTS, 1_MIB, ADMIN_LOCAL, NO_ROUTE, "the latest entries that changed a row") \
    STATE(audit, ADMIN, ALL_MOUNTS, 1_MIB, 0, NO_ROUTE, "who changed code, access, limits and members") \
    STATE(code, READ, NAMED_MOUNT, 1_MIB, 0, NO_ROUTE, "lists the deployed code, or returns one bundle or interface") \
    STATE(commands, READ, ANY_MOUNT, 1_MIB, 0, NO_ROUTE, "the interface of each service") \
    LEADER(deploy, DEPLOY, DEPLOYED_MOUNT, BUNDLE, 0, NO_ROUTE, "deploys a service, a snapshot format or a membership policy") \
    LEADER(failed_timer_change, DEPLOY, NAMED_MOUNT, 1_MIB, 0, NO_ROUTE, "retries or cancels a failed timer or hook") \
    STATE(failed_timers, DEPLOY, NAMED_MOUNT, 1_MIB, 0, NO_ROUTE, "lists the failed timers and hooks of a service") \
    LEADER(import, DEPLOY, NAMED_MOUNT, 1_MIB, 0, NO_ROUTE, "stores a batch of rows in a map, or calls a command with each") \
    LEADER(join, ADMIN, ALL_MOUNTS, 1_MIB, 0, NO_ROUTE, "adds the sending node to the cluster") \
    BOTH(limits, READ, NO_ARGUMENTS, 1_MIB, 0, NO_ROUTE, "lists the replicated limits, or sets one") \
    STATE(members, READ, ANY_MOUNT, 1_MIB, 0, NO_ROUTE, "the members of the cluster") \
    LEADER(members_change, ADMIN, ALL_MOUNTS, 1_MIB, 0, NO_ROUTE, "changes the membership") \
    STATE(members_history, READ, ANY_MOUNT, 1_MIB, 0, NO_ROUTE, "the latest membership decisions") \
    STATE(openapi, READ, ANY_MOUNT, 1_MIB, 0, GET("/v1/openapi.json", DOCUMENT), "describes the services in OpenAPI") \
    LEADER(pending_timer_change, DEPLOY, NAMED_MOUNT, 1_MIB, 0, NO_ROUTE, "runs a pending timer now, or cancels it") \
    STATE(pending_timers, DEPLOY, NAMED_MOUNT, 1_MIB, 0, NO_ROUTE, "a page of the pending timers and schedules of a service") \
    STATE(rows, BROWSE, NAMED_MOUNT, 1_MIB, 0, NO_ROUTE, "a page of the rows of a map") \
    LEADER(session_end, WRITE, ANY_MOUNT, 1_MIB, 0, NO_ROUTE, "closes a session") \
    LEADER(session_keep, WRITE, ANY_MOUNT, 1_MIB, 0, NO_ROUTE, "keeps an idle session open") \
    LEADER(session_open, WRITE, ANY_MOUNT, 1_MIB, 0, NO_ROUTE, "opens a session, which expires when it is not used for ttl_ms") \
    LEADER(skip, ADMIN, ALL_MOUNTS, 1_MIB, 0, NO_ROUTE, "skips the entry at which nodes are parked") \
    LEADER(sync_time, ADMIN, ALL_MOUNTS, 1_MIB, 0, NO_ROUTE, "sets cluster time to the leader's clock") \
    BOTH(tokens, ADMIN, ALL_MOUNTS, 1_MIB, 0, NO_ROUTE, "lists the tokens, or adds or revokes one") \
    LEADER(transfer, ADMIN, ALL_MOUNTS, 1_MIB, 0, NO_ROUTE, "transfers leadership") \
    LEADER(undeploy, DEPLOY, DEPLOYED_MOUNT, 1_MIB, 0, NO_ROUTE, "removes deployed code") \
    BOTH(users, ADMIN, ALL_MOUNTS, 1_MIB, 0, NO_ROUTE, "lists the issuers of end users' credentials, or trusts or distrusts one")

/* A file passes ADMIN_OMIT for the rows that it does not serve. */
#define ADMIN_OMIT(...)
#define ADMIN_ID(name, ...) ADMIN_##name,
enum admin_id { ADMIN_REQUESTS(ADMIN_ID, ADMIN_ID, ADMIN_ID, ADMIN_ID) ADMIN_COUNT };
/* clang-format on */

/* Where the client needs the row's role. */
enum admin_scope {
    SCOPE_ANY_MOUNT,
    SCOPE_ALL_MOUNTS,
    SCOPE_NAMED_MOUNT,    /* in the mount that the first argument names; without one, in any */
    SCOPE_DEPLOYED_MOUNT, /* in the mount that a deploy or undeploy concerns */
    SCOPE_NO_ARGUMENTS,   /* in any mount; with arguments, the request needs the role admin */
    SCOPE_EACH_CALL       /* each call of the batch needs the role that it would need alone */
};

enum {
    ADMIN_CHANGES = 1, /* a NODE request that changes something: it is refused as a query or a dry run */
    ADMIN_LOCAL = 2,   /* it reveals data without asking the leader: a node with outdated tokens refuses it */
    ADMIN_BACKUP = 4   /* the role backup suffices, too */
};

/* The body of the answer at a route. DOCUMENT: the value is a string of JSON. TEXT: the value is a string, and an error is its message. */
enum admin_format { FORMAT_JSON, FORMAT_DOCUMENT, FORMAT_TEXT, FORMAT_EVENTS };

struct admin_row {
    struct slice name; /* "tidelock.status" */
    enum admin_id id;
    enum { SERVED_BY_NODE, SERVED_BY_STATE, SERVED_BY_LEADER, SERVED_BY_BOTH } server;
    enum admin_scope scope;
    size_t args_max;
    unsigned flags;
    const char *path; /* NULL: it has no route */
    bool post;
    enum admin_format format;
    const char *help;
};

extern const struct admin_row admin_rows[ADMIN_COUNT];

/* True if the name is "tidelock." and more, whether or not there is such a request. */
static inline bool admin_is_reserved(struct slice name)
{
    return name.size > sizeof "tidelock." - 1 && memcmp(name.data, "tidelock.", sizeof "tidelock." - 1) == 0;
}

/* Returns NULL if there is no such request. */
const struct admin_row *admin_find(struct slice name);

#endif
