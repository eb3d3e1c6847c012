/* node/ask.c - see node/ask.h. */
#include "node/ask.h"

#include <stdio.h>
#include <string.h>

#include "wire/pack.h"

enum { ATTEMPT_MS = 2000, RESPONSE_BYTES_MAX = 256 * 1024 };

static void on_timeout(struct ev_loop *loop, ev_timer *watcher, int events)
{
    (void)loop;
    (void)events;
    ((struct ask *)watcher->data)->done = true;
}

void ask_pause(struct ask *ask, unsigned ms)
{
    struct node *node = ask->node;
    ev_timer timer = {.data = ask};
    ev_now_update(node->loop);
    ev_timer_init(&timer, on_timeout, ms / 1000.0, 0.);
    ev_timer_start(node->loop, &timer);
    for (ask->done = false; !ask->done && !node->stopping;) {
        ev_run(node->loop, net_has_work(node->net) ? EVRUN_NOWAIT : EVRUN_ONCE);
        clients_resume(node->clients);
        net_flush(node->net);
    }
    ev_timer_stop(node->loop, &timer);
}

static size_t on_received(void *owner, struct connection *connection, struct slice bytes, size_t *need, bool *alive)
{
    struct ask *ask = owner;
    struct pack_reader reader = pack_reader_make(bytes);
    struct slice response;
    const enum status status = pack_skip(&reader, PACK_SKIP_DEPTH, &response);
    (void)connection;
    *need = 0;
    *alive = status == STATUS_INCOMPLETE && bytes.size < RESPONSE_BYTES_MAX;
    if (status == STATUS_OK) {
        buffer_append(&ask->message, response.data, response.size);
        ask->answered = ask->done = true;
    }
    return *alive ? 0 : bytes.size;
}

static void on_closed(void *owner, struct connection *connection, const char *why)
{
    struct ask *ask = owner;
    (void)why;
    if (connection_tls_problem(connection)[0] != 0)
        snprintf(ask->why, sizeof ask->why, "%s", connection_tls_problem(connection));
    if (!ask->answered)
        secure_dial_failed(ask->node, &ask->member);
    ask->member.connection = NULL;
    ask->done = true;
}

static void on_dialled(void *context, int fd, const char *why)
{
    static const struct connection_owner owner = {.received = on_received, .closed = on_closed};
    struct ask *ask = context;
    (void)why;
    ask->member.dial = NULL;
    if (fd < 0) {
        ask->done = true;
        return;
    }
    struct connection *connection = ask->member.connection =
        connection_new(ask->node->net, secure_dialled(ask->node, &ask->member, fd), &owner, ask, 0);
    buffer_append(connection_output(connection), ask->message.data, ask->message.size);
    connection_queued(connection);
    buffer_clear(&ask->message);
}

static bool read_response(struct ask *ask)
{
    struct pack_reader reader = pack_reader_make(buffer_slice(&ask->message));
    struct slice parts[4]; /* type, id, error, result */
    uint32_t count = 0;
    bool good = pack_read_array(&reader, &count) == STATUS_OK && count >= 4;
    for (size_t i = 0; good && i < 4; i++)
        good = pack_skip(&reader, PACK_SKIP_DEPTH, &parts[i]) == STATUS_OK;
    if (!good)
        return false;
    const struct slice code = pack_field_text(parts[2], "code"), message = pack_field_text(parts[2], "message");
    ask->value = parts[3];
    if (code.size == 0)
        return true;
    snprintf(ask->why, sizeof ask->why, "%.*s", (int)message.size, (const char *)message.data);
    if (slice_is(code, "BUSY") || slice_is(code, "CONFIG_PENDING"))
        ask->outcome = ASK_BUSY;
    else if (!slice_is(code, "NO_LEADER") && !slice_is(code, "TIMEOUT") && !slice_is(code, "LOST"))
        ask->outcome = ASK_REFUSED;
    return false;
}

bool ask_member(struct ask *ask, const char *name, struct slice argument)
{
    struct node_peer *member = &ask->member;
    control_opened(ask->node); /* the program's transport may need the thread that is in node_start */
    buffer_clear(&ask->message);
    pack_array(&ask->message, 4);
    pack_u64(&ask->message, 0);
    pack_u64(&ask->message, 1);
    pack_name(&ask->message, name);
    pack_array(&ask->message, argument.size > 0);
    buffer_append(&ask->message, argument.data, argument.size);
    ask->answered = false;
    ask->outcome = ASK_UNHEARD;
    snprintf(ask->why, sizeof ask->why, "no member with a leader answers there; check `join`, and try again");
    member->node = ask->node;
    member->dial = peers_dial(member, false, on_dialled, ask);
    ask_pause(ask, ATTEMPT_MS);
    if (member->dial != NULL)
        dial_cancel(member->dial);
    if (member->connection != NULL)
        connection_abort(member->connection, "the request has ended");
    return ask->answered && read_response(ask);
}
