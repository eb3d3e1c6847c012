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

static void refuse(struct client *client, const struct request *request, enum error_code code, const char *why,
                   rpc_send *send)
{
    struct buffer error = {0};
    error_pack(&error, code, why);
    send(client, request, &(struct client_answer){.definite = true, .value = buffer_slice(&error)});
    buffer_close(&error);
}

/* Refuses the large request that `bytes` begins, unless its client may send it. To find its end would be to parse it, so the
 * connection ends. That loses a pipeline, so a node that cannot judge the client yet reads on. */
static bool deny_large(struct client *client, struct slice bytes)
{
    enum error_code code = ERROR_DENIED;
    const char *why = client_check_large(client, &code);
    if (why == NULL || code != ERROR_DENIED)
        return false;
    struct pack_reader reader = pack_reader_make(bytes);
    uint32_t count = 0;
    uint64_t type = 0, id = 0;
    if (pack_read_array(&reader, &count) == STATUS_OK && pack_read_u64(&reader, &type) == STATUS_OK && type == 0 &&
        pack_read_u64(&reader, &id) == STATUS_OK)
        refuse(client, &(struct request){.id = id, .has_options = count == 5}, code, why, send_packed);
    client_stop(client, why);
    return true;
}

size_t rpc_take(struct client *client, struct slice bytes, struct pack_walk *walk, rpc_send *send)
{
    struct request request;
    size_t size = 0;
    const char *why = NULL;
    bool answerable = false;
    enum status status = request_decode(bytes, walk, &request, &size, &why, &answerable);
    const size_t seen = size > 0 ? size : bytes.size;
    if ((seen > CLIENT_UNVERIFIED_BYTES && walk != NULL && deny_large(client, bytes)) ||
        status == STATUS_INCOMPLETE)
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
    const enum error_code code = status == STATUS_TOO_LARGE     ? ERROR_TOO_LARGE
                                 : status == STATUS_UNSUPPORTED ? ERROR_BAD_ARGS
                                                                : ERROR_BAD_REQUEST;
    client_charge_malformed(client, slice_make(bytes.data, seen));
    if (answerable)
        refuse(client, &request, code, why, send);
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
