/* net/http/http.c - see net/http/http.h. */
#include "net/http/http.h"

#include <stdio.h>

#include "base/embed.h"
#include "base/trace.h"
#include "net/http/access.h"
#include "net/http/http_private.h"
#include "net/http/route.h"
#include "wire/json_write.h"
#include "wire/pack.h"

static const char json_type[] = "application/json";

static void begin(struct client *client)
{
    struct http_client *state = client_state(client);
    http_read_begin(&state->reader);
}

static void end(struct client *client)
{
    struct http_client *state = client_state(client);
    http_read_close(&state->reader);
    ordered_close(&state->ordered);
    buffer_close(&state->origin);
    buffer_close(&state->position);
}

/* --- answers ----------------------------------------------------------------------------------------------------------- */

static bool is_stream(const struct client_call *call)
{
    const enum http_kind kind = call->flags & CALL_KIND_BITS;
    return kind == KIND_EVENTS || kind == KIND_LIVE;
}

/* Writes a response without content: status 204 or 304. */
static void write_empty(struct client *client, const struct client_call *call, int status, const char *field)
{
    struct http_head head = http_head_of(client, call, status, NULL);
    head.field = field;
    (void)http_write_head(http_output(client, call->id), &head);
    http_written(client, call->id, true);
}

static void write_file(struct client *client, const struct client_call *call, int status,
                       const struct page_file *file)
{
    struct buffer *out = http_output(client, call->id);
    struct http_head head = http_head_of(client, call, status, file->type);
    head.policy = file->policy;
    const size_t place = http_write_head(out, &head);
    buffer_append(out, file->bytes.data, file->bytes.size);
    if (file->embedded)
        embed_give_back();
    if (file->policy == NULL && file->bytes.size > 0 && file->bytes.data[file->bytes.size - 1] != '\n')
        buffer_append_byte(out, '\n'); /* so that a shell's prompt begins a line */
    http_write_end(out, place, (call->flags & CALL_BODILESS) != 0);
    http_written(client, call->id, true);
}

/* `field`: a header line that the status requires, such as Allow; NULL: none. */
static void write_error(struct client *client, const struct client_call *call, int status, const char *field,
                        const struct client_answer *answer)
{
    if (is_stream(call) && http_is_temporary(status)) {
        http_stream_postpone(client, call, answer->value);
        return;
    }
    struct buffer *out = http_output(client, call->id);
    struct http_head head = http_head_of(client, call, status, json_type);
    struct slice code;
    struct slice message;
    struct slice data;
    const bool plain = (call->flags & CALL_KIND_BITS) == KIND_TEXT &&
                       error_unpack(answer->value, &code, &message, &data) == STATUS_OK;
    head.field = field;
    head.index = answer->index;
    if (plain) {
        head.type = HTTP_TEXT_TYPE;
        head.status = status == 504 ? 503 : status; /* not ready, which is certain */
    }
    const size_t place = http_write_head(out, &head);
    if (plain)
        buffer_append(out, message.data, message.size);
    else
        http_write_error(out, answer->value, answer->definite, answer->index);
    if (!plain || (message.size > 0 && message.data[message.size - 1] != '\n'))
        buffer_append_byte(out, '\n');
    http_write_end(out, place, (call->flags & CALL_BODILESS) != 0);
    http_written(client, call->id, true);
}

/* Refuses a request that does not reach the node. */
static void refuse(struct client *client, const struct client_call *call, int status, enum error_code code,
                   const char *field, const char *why)
{
    struct buffer error = {0};
    error_pack(&error, code, why);
    write_error(client, call, status, field,
                &(struct client_answer){.definite = true, .value = buffer_slice(&error)});
    buffer_close(&error);
}

/* A service may have arguments called `read` and `live`. Where it has none, an option was meant, and written in a wrong way.
 * Returns the refusal with what to write; NULL: this refusal is another one. */
static const char *explain_option(struct slice message, bool in_address)
{
    if (slice_equal(message, slice_text("there is no argument 'read'")))
        return in_address
                   ? "there is no argument 'read'; to choose how a query reads, write read=linearizable, "
                     "read=lease or read=stale"
                   : "there is no argument 'read'; to choose how a query reads, send the field Tidelock-Read: "
                     "linearizable, lease or stale";
    if (in_address && slice_equal(message, slice_text("there is no argument 'live'")))
        return "there is no argument 'live'; to follow the answers of a query, write live without a value";
    return NULL;
}

static void answer_error(struct client *client, const struct client_call *call, const struct client_answer *answer)
{
    const enum http_kind kind = call->flags & CALL_KIND_BITS;
    const int status = http_status_of(answer->value);
    const bool in_address = (call->flags & CALL_ONLY_READS) != 0;
    struct client_answer explained = *answer;
    struct buffer error = {0};
    struct slice code = {0};
    struct slice message = {0};
    struct slice data;
    const bool known = status == 400 && error_unpack(answer->value, &code, &message, &data) == STATUS_OK;
    const char *why = known ? explain_option(message, in_address) : NULL;
    if (why != NULL) {
        error_pack(&error, ERROR_BAD_ARGS, why);
        explained.value = buffer_slice(&error);
    }
    /* The fields were checked here. So the node says "bad request" of a GET only if it is no query. */
    if (known && in_address && kind == KIND_JSON && slice_equal(code, slice_text("BAD_REQUEST")))
        refuse(client, call, 405, ERROR_BAD_REQUEST, HTTP_ALLOW_POST, "this is a command, not a query: use POST");
    else
        write_error(client, call, status, NULL, &explained);
    buffer_close(&error);
    if (is_stream(call))
        client_stop(client, "refused");
}

/* Appends the result as JSON. An answer of 8 MiB can be six times as long as that, for each byte of a text may need an
 * escape. An error takes the place of a result that is too long. */
static void write_result(struct client *client, const struct client_call *call, const struct client_answer *answer)
{
    struct buffer *out = http_output(client, call->id);
    const size_t start = out->size;
    struct http_head head = http_head_of(client, call, 200, json_type);
    head.index = answer->index;
    const size_t place = http_write_head(out, &head);
    struct pack_reader reader = pack_reader_make(answer->value);
    struct slice text;
    enum status status = STATUS_OK;
    if ((call->flags & CALL_KIND_BITS) == KIND_DOCUMENT && pack_read_text(&reader, &text) == STATUS_OK)
        buffer_append(out, text.data, text.size);
    else
        status = json_write_at_most(out, answer->value, http_result_bytes_max());
    if (status != STATUS_OK)
        buffer_append_text(out, "null");
    if (status == STATUS_TOO_LARGE) {
        struct buffer error = {0};
        out->size = start;
        error_pack(&error, ERROR_TOO_LARGE, HTTP_RESULT_TOO_LARGE);
        write_error(client, call, 500, NULL,
                    &(struct client_answer){.definite = (call->flags & CALL_ONLY_READS) != 0,
                                            .index = answer->index,
                                            .value = buffer_slice(&error)});
        buffer_close(&error);
        return;
    }
    buffer_append_byte(out, '\n'); /* so that a shell's prompt begins a line */
    http_write_end(out, place, (call->flags & CALL_BODILESS) != 0);
    http_written(client, call->id, true);
}

static void answer_call(struct client *client, const struct client_call *call, const struct client_answer *answer)
{
    const enum http_kind kind = call->flags & CALL_KIND_BITS;
    struct pack_reader reader = pack_reader_make(answer->value);
    struct slice text;
    if (!answer->ok) {
        answer_error(client, call, answer);
    } else if (is_stream(call)) {
        http_stream_begin(client, call, answer);
    } else if ((call->flags & CALL_NOT_MODIFIED) != 0) {
        write_empty(client, call, 304, NULL);
    } else if (kind == KIND_TEXT && pack_read_text(&reader, &text) == STATUS_OK) {
        write_file(client, call, 200, &(struct page_file){.type = HTTP_TEXT_TYPE, .bytes = text});
    } else {
        write_result(client, call, answer);
    }
}

/* --- requests ---------------------------------------------------------------------------------------------------------- */

/* Gives the request that is being received the next place among the answers. */
static uint64_t take_place(struct http_client *state)
{
    if (!state->placed)
        state->place = ordered_begin(&state->ordered);
    state->placed = true;
    return state->place;
}

static void keep(struct buffer *copy, struct slice value)
{
    buffer_clear(copy);
    buffer_append(copy, value.data, value.size);
}

/* Routes a request by its head, which is all that is needed to refuse it. Returns the call for its response. */
static struct client_call route_head(struct client *client, const struct http_request *http,
                                     struct http_route *route)
{
    struct http_client *state = client_state(client);
    http_route_find(http, client_settings(client)->files, route);
    http_check_host(client, http, route);
    const enum http_sharing sharing = http_check_origin(client, http, route);
    if (sharing == SHARING_WITH_COOKIES)
        keep(&state->origin, http->fields[FIELD_ORIGIN]);
    return (struct client_call){
        .id = take_place(state),
        .flags = (uint32_t)route->kind | (http->method == METHOD_HEAD ? CALL_BODILESS : 0U) |
                 (http->keep_alive ? 0U : CALL_CLOSES) | (route->request.query_only ? CALL_ONLY_READS : 0U) |
                 (sharing != SHARING_NONE ? CALL_SHARED : 0U) |
                 (sharing == SHARING_WITH_COOKIES ? CALL_WITH_COOKIES : 0U) |
                 (http_list_has(http->fields[FIELD_IF_NONE_MATCH], "*") ? CALL_NOT_MODIFIED : 0U)};
}

/* No route takes OPTIONS, so status 405 means that the address exists, and `route->field` lists its methods. With an
 * Origin, a browser asks whether a page of another site may send a request. */
static void answer_options(struct client *client, const struct http_request *http, const struct http_route *route,
                           struct client_call call)
{
    call.flags &= ~(uint32_t)CALL_KIND_BITS;
    if ((call.flags & CALL_SHARED) != 0)
        write_empty(client, &call, 204,
                    "Access-Control-Allow-Methods: GET, POST\r\nAccess-Control-Allow-Headers: Authorization, "
                    "Content-Type, Last-Event-ID, Tidelock-Done-Below, Tidelock-Read, Tidelock-Seq, "
                    "Tidelock-Session, Tidelock-Timeout\r\nAccess-Control-Max-Age: 600");
    else if (route->status != 405)
        refuse(client, &call, route->status, route->code, route->field, route->why);
    else if (http->fields[FIELD_ORIGIN].data != NULL)
        refuse(client, &call, 403, ERROR_DENIED, NULL,
               "pages of this origin may not call this node: start it with --http-origin");
    else
        write_empty(client, &call, 204, route->field);
}

static void serve(struct client *client, const struct http_request *http)
{
    struct http_client *state = client_state(client);
    struct http_route route;
    struct buffer options = {0};
    struct client_call call = route_head(client, http, &route);
    if (http->method == METHOD_OPTIONS) {
        answer_options(client, http, &route, call);
        return;
    }
    if (route.file.type == NULL && !http_check_token(client, http, &route))
        state->dismissed = true;
    if (route.status == 0 && route.file.type == NULL)
        http_route_args(http, &route, client_scratch(client), &options);
    if (route.status == 0)
        http_route_check_conditions(http, &route);
    state->streams = is_stream(&call) && (route.status == 0 || http_is_temporary(route.status));
    if (state->streams) {
        call.flags |= CALL_CLOSES;
        keep(&state->position, http->fields[FIELD_LAST_EVENT_ID]);
    }
    if (route.status != 0)
        refuse(client, &call, route.status, route.code, route.field, route.why);
    else if (route.file.type == NULL)
        client_request(client, &call, &route.request);
    else if ((call.flags & CALL_NOT_MODIFIED) != 0)
        write_empty(client, &call, 304, NULL);
    else
        write_file(client, &call, 200, &route.file);
    if (state->streams && route.status != 0)
        client_stop(client, "refused");
    buffer_close(&options);
}

/* A client that expects to be told so sends its body only then. It learns at once if the request would be refused. */
static void go_on(struct client *client, struct slice bytes)
{
    const struct http_client *state = client_state(client);
    struct http_request http;
    struct http_route route;
    http_read_request(&state->reader, bytes, &http);
    if (state->placed || http.version_1_0 || !http_list_has(http.fields[FIELD_EXPECT], "100-continue"))
        return;
    struct client_call call = route_head(client, &http, &route);
    if (route.status == 0 || http.method == METHOD_OPTIONS) {
        buffer_append_text(http_output(client, call.id), "HTTP/1.1 100 Continue\r\n\r\n");
        http_written(client, call.id, false);
        return;
    }
    call.flags |= CALL_CLOSES; /* the body may come or not */
    refuse(client, &call, route.status, route.code, route.field, route.why);
    client_stop(client, "refused");
}

/* Refuses a request whose end is not known. `origin` is empty if it is not known either. */
static void refuse_rest(struct client *client, int status, struct slice origin, const char *reason)
{
    struct http_client *state = client_state(client);
    char why[160];
    const struct client_call call = {
        .id = take_place(state),
        .flags = CALL_CLOSES | (http_read_method(&state->reader) == METHOD_HEAD ? CALL_BODILESS : 0U) |
                 (origin.size > 0 && client_allows_origin(client, origin) ? CALL_SHARED : 0U)};
    snprintf(why, sizeof why, "%s; after this answer the connection ends", reason);
    LOG(LOG_DEBUG, "net", "client %s: bad request: %s", connection_name(client_connection(client)), reason);
    refuse(client, &call, status, status == 413 ? ERROR_TOO_LARGE : ERROR_BAD_REQUEST, NULL, why);
    client_stop(client, "refused");
}

static void late(struct client *client)
{
    refuse_rest(client, 408, (struct slice){0}, "the rest of the request has not come within 30 s");
}

static size_t take(struct client *client, struct slice bytes, size_t *need)
{
    struct http_client *state = client_state(client);
    struct http_request http;
    size_t size = 0;
    if (state->streams)
        return bytes.size;
    if (http_empty_lines(bytes) == bytes.size)
        return bytes.size; /* they start no request, so none can be late */
    switch (http_read(&state->reader, bytes, &size)) {
    case HTTP_AT_HEAD:
        return 0;
    case HTTP_AT_BODY:
        go_on(client, bytes);
        *need = size;
        return 0;
    case HTTP_AT_FAULT:
        http_read_request(&state->reader, bytes, &http);
        refuse_rest(client, state->reader.status, http.fields[FIELD_ORIGIN], state->reader.why);
        return 0;
    default:
        break;
    }
    http_read_request(&state->reader, bytes, &http);
    const bool writes = http.method == METHOD_POST;
    if (client_calls(client) > 0 && (writes || state->writes)) {
        client_hold(client); /* only requests that read may be done side by side (RFC 9112, 9.3.2) */
        return 0;
    }
    state->writes = writes;
    serve(client, &http);
    state->placed = false;
    http_read_begin(&state->reader);
    if (!http.keep_alive && !state->streams)
        client_stop(client, "closed as its request wanted");
    return size;
}

const struct client_protocol http_protocol = {
    .name = "HTTP",
    .calls_max = HTTP_CALLS_MAX,
    .state_bytes = sizeof(struct http_client),
    .begin = begin,
    .end = end,
    .take = take,
    .late = late,
    .answer = answer_call,
    .tell = http_stream_tell,
    .form = http_stream_form,
    .quiet = http_stream_quiet,
    .revoked = http_stream_revoked,
};
