/* replica/requests/ready.c - tidelock.ready: whether this node can serve, for those who send it clients. tidelock.init
 * waits for the same.
 *
 * The request is a linearizable read at this node, so it also finds a node that is cut off, or far behind.
 */
#include "replica/requests/requests.h"

#include <stdarg.h>
#include <stdio.h>

#include "replica/replica_private.h"
#include "replica/shared/questions.h"
#include "replica/shared/request_table.h"
#include "wire/pack.h"

enum { LINE_BYTES = 200 };

/* Appends a check as a line: "[+]leader: node 2, term 5". */
static void say(struct buffer *text, bool good, const char *format, ...)
{
    char line[LINE_BYTES];
    va_list arguments;
    va_start(arguments, format);
    int size = vsnprintf(line, sizeof line, format, arguments);
    va_end(arguments);
    buffer_append_text(text, good ? "[+]" : "[-]");
    buffer_append(text, line, (size_t)size < sizeof line ? (size_t)size : sizeof line - 1);
    buffer_append_byte(text, '\n');
}

/* Whether the client wants each check. */
static bool is_verbose(const struct pending *request)
{
    static const uint8_t no_arguments = 0x90;
    return !slice_equal(request_args(request), slice_make(&no_arguments, 1));
}

static void say_leader(const struct replica *replica, struct buffer *text)
{
    const node_id leader = replica->core.effects.leader;
    if (leader != 0)
        say(text, true, "leader: node %llu, term %llu", (unsigned long long)leader,
            (unsigned long long)replica->core.effects.term);
    else
        say(text, false, "leader: none is known here");
}

void ready_answer(struct replica *replica, struct pending *request)
{
    struct buffer text = {0};
    struct buffer value = {0};
    if (is_verbose(request)) {
        say(&text, true, "service: its code is there, and this node applies entries");
        say_leader(replica, &text);
        say(&text, true, "state: current at entry %llu", (unsigned long long)replica->applier.applied);
    }
    buffer_append_text(&text, "ready\n");
    pack_text(&value, buffer_slice(&text));
    request_end(replica, request, true, true, replica->applier.applied, buffer_slice(&value));
    buffer_close(&text);
    buffer_close(&value);
}

/* Ends the request with an error. `why`: the first check that failed. */
static void fail(struct replica *replica, struct pending *request, enum error_code code, const char *why)
{
    struct buffer text = {0};
    const bool parked = replica_is_parked(replica);
    if (is_verbose(request)) {
        say(&text, !parked && replica->repair.log == NULL && replica_has_code(replica), "service: %s",
            parked                        ? "this node is parked"
            : replica->repair.log != NULL ? "this node is repairing its damaged log"
            : replica_has_code(replica)   ? "its code is there, and this node applies entries"
                                          : "its code is not here yet");
        say_leader(replica, &text);
        say(&text, false, "state: not known to be current");
    }
    buffer_append_text(&text, why);
    buffer_append_byte(&text, 0);
    request_fail(replica, request, code, (const char *)text.data);
    buffer_close(&text);
}

/* Lets tidelock.init wait until the cluster has formed, unless it must not form. */
static void await_cluster(struct replica *replica, struct pending *request)
{
    char why[400];
    const uint64_t other = replica->formation.awaits_init ? replica->links.other.cluster : 0;
    if (other == 0) {
        request_wait(replica, request);
        return;
    }
    snprintf(
        why, sizeof why,
        "a member of cluster %016llx has dialled node %llu, so nothing was founded: mount this node's volume, or "
        "replace the node (tidelock help members). If that cluster is gone for good, restart this node",
        (unsigned long long)other, (unsigned long long)replica->identity.id);
    request_fail(replica, request, ERROR_CONFLICT, why);
}

bool ready_refuse(struct replica *replica, struct pending *request)
{
    const bool parked = replica_is_parked(replica);
    const char *why = parked                        ? "this node is parked: tidelock status says why"
                      : replica->repair.log != NULL ? "this node is repairing its damaged log: see tidelock status"
                      : replica->formation.awaits_init ? REQUEST_AWAITS_INIT
                      : !replica_has_code(replica)     ? "the service's code is not here yet"
                      : replica->core.effects.leader == 0
                          ? "no leader is known here: tidelock status says which nodes are up"
                          : NULL;
    if (why != NULL && request->init && !parked)
        await_cluster(replica, request);
    else if (why != NULL)
        fail(replica, request, parked ? ERROR_PARKED : ERROR_NO_LEADER, why);
    return why != NULL;
}

void ready_late(struct replica *replica, struct pending *request)
{
    fail(replica, request, ERROR_TIMEOUT,
         request->init && replica->core.raft == NULL
             ? "the cluster has not formed yet: start every node of --cluster, and try again; tidelock status says "
               "which one is missing"
             : "this node did not learn in time which entries are acknowledged, or has not applied them yet: see "
               "tidelock status");
}
