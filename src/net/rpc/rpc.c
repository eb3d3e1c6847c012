/* net/rpc/rpc.c - see net/rpc/rpc.h. */
#include "net/rpc/rpc.h"

#include "base/trace.h"
#include "wire/pack.h"

/* Data of one client. */
struct rpc_state {
    struct pack_walk walk; /* over the request that is being received */
};

enum {
    HAS_OPTIONS = 1,
    SILENT = 2 /* a notification: gets no answer */
};

static void begin(struct client *client)
{
    struct rpc_state *state = client_state(client);
    pack_walk_begin(&state->walk, true);
}

static void send_packed(struct client *client, const struct request *request, const struct client_answer *answer)
{
    struct connection *connection = client_connection(client);
    struct buffer *out = connection_output(connection);
    if (answer->ok)
        response_ok(out, request, answer->value, answer->index);
    else
        response_error(out, request, answer->value, answer->definite, answer->index);
    connection_queued(connection);
}

void rpc_answer(struct client *client, const struct client_call *call, const struct client_answer *answer,
                rpc_send *send)
{
    const struct request request = {.id = call->id, .has_options = (call->flags & HAS_OPTIONS) != 0};
    if ((call->flags & SILENT) == 0)
        send(client, &request, answer);
}

static void answer_call(struct client *client, const struct client_call *call, const struct client_answer *answer)
{
    rpc_answer(client, call, answer, send_packed);
}

static void answer_bad(struct client *client, const struct request *request, enum status status, const char *why,
                       rpc_send *send)
{
    struct buffer error = {0};
    enum error_code code = status == STATUS_TOO_LARGE     ? ERROR_TOO_LARGE
                           : status == STATUS_UNSUPPORTED ? ERROR_BAD_ARGS
                                                          : ERROR_BAD_REQUEST;
    error_pack(&error, code, why);
    send(client, request, &(struct client_answer){.definite = true, .value = buffer_slice(&error)});
    buffer_close(&error);
}

size_t rpc_take(struct client *client, struct slice bytes, struct pack_walk *walk, rpc_send *send)
{
    struct request request;
    size_t size = 0;
    const char *why = NULL;
    bool answerable = false;
    enum status status = request_decode(bytes, walk, &request, &size, &why, &answerable);
    if (status == STATUS_INCOMPLETE)
        return 0;
    if (walk != NULL)
        pack_walk_begin(walk, true);
    if (status == STATUS_OK) {
        const struct client_call call = {.id = request.id,
                                         .flags = (request.has_options ? HAS_OPTIONS : 0) |
                                                  (request.notification ? SILENT : 0)};
        client_request(client, &call, &request);
        return size;
    }
    const bool ends = size == 0 || (!answerable && !request.notification);
    LOG(ends ? LOG_INFO : LOG_DEBUG, "net", "client %s: bad request: %s%s",
        connection_name(client_connection(client)), why, ends ? "; its connection is closed" : "");
    if (answerable)
        answer_bad(client, &request, status, why, send);
    if (ends)
        client_stop(client, why);
    return ends ? 0 : size;
}

static size_t take(struct client *client, struct slice bytes, size_t *need)
{
    struct rpc_state *state = client_state(client);
    (void)need;
    return rpc_take(client, bytes, &state->walk, send_packed);
}

static void notification_head(struct buffer *out, const char *method)
{
    pack_array(out, 3);
    pack_u64(out, 2);
    pack_name(out, method);
}

void rpc_pack_notice(struct buffer *out, const struct client_notice *notice, struct slice tail)
{
    notification_head(out, notice->method);
    buffer_append(out, notice->params.data, notice->params.size);
    buffer_append(out, tail.data, tail.size);
    buffer_append(out, notice->tag.data, notice->tag.size);
}

static void tell(struct client *client, const struct client_notice *notice)
{
    struct buffer *out = connection_output(client_connection(client));
    notification_head(out, notice->method);
    buffer_append(out, notice->params.data, notice->params.size);
    client_append_tail(client, notice);
    buffer_append(out, notice->tag.data, notice->tag.size);
    connection_queued(client_connection(client));
}

static void goodbye(struct client *client)
{
    struct buffer *out = connection_output(client_connection(client));
    notification_head(out, "tidelock.goodbye");
    pack_array(out, 0);
    connection_queued(client_connection(client));
}

const struct client_protocol rpc_protocol = {
    .name = "MessagePack-RPC",
    .calls_max = RPC_CALLS_MAX,
    .state_bytes = sizeof(struct rpc_state),
    .begin = begin,
    .take = take,
    .answer = answer_call,
    .tell = tell,
    .tells_tail = true,
    .goodbye = goodbye,
};
