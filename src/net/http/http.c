/* net/http/http.c - see net/http/http.h. */
#include "net/http/http.h"

#include <stdio.h>

#include "base/embed.h"
#include "base/trace.h"
#include "net/client/client.h"
#include "net/client/ordered.h"
#include "net/http/access.h"
#include "net/http/route.h"
#include "net/websocket/websocket.h"
#include "wire/http_read.h"
#include "wire/http_write.h"
#include "wire/json_write.h"
#include "wire/pack.h"

/* Data of one client. */
struct http_client {
    struct http_reader reader;
    struct ordered ordered;
    uint64_t place; /* of the answer to the request that is being received, if `placed`; else to the last one */
    bool placed;
    bool dismissed; /* its token is not valid, so the connection closes after the answer at `place` */
    bool writes;    /* its last request may have written */
    bool streams; /* the answer at `place` is a stream of events, or will be one: no request after it is answered */
    bool flows;   /* that stream has its head, and no last event yet */
    struct buffer origin;   /* of the call with CALL_WITH_COOKIES */
    struct buffer position; /* the Last-Event-ID of the request for the stream */
};

/* Flags of a call. The lowest bits are an enum http_kind. */
enum {
    CALL_KIND_BITS = 7,
    CALL_BODILESS = 8, /* HEAD */
    CALL_CLOSES = 16,
    CALL_ONLY_READS = 32,    /* GET */
    CALL_SHARED = 64,        /* a page of an allowed site asks */
    CALL_WITH_COOKIES = 128, /* and that page may send cookies */
    CALL_NOT_MODIFIED = 256  /* If-None-Match: *, so a success becomes status 304 */
};

/* --- the place and the head of each response ------------------------------------------------------------------ */

/* Returns the buffer for the response at `place`. Call http_written after appending to it. */
static struct buffer *http_output(struct client *client, uint64_t place)
{
    struct http_client *state = client_state(client);
    return ordered_at(&state->ordered, place, connection_output(client_connection(client)));
}

static void http_written(struct client *client, uint64_t place, bool complete)
{
    struct http_client *state = client_state(client);
    ordered_written(&state->ordered, place, complete, connection_output(client_connection(client)));
    client_waits(client, ordered_count(&state->ordered), state->ordered.bytes);
}

/* Returns the parts of a response's head that depend only on the request and the connection. */
static struct http_head http_head_of(struct client *client, const struct client_call *call, int status,
                                     const char *type)
{
    const struct http_client *state = client_state(client);
    const bool last = call->id == state->place && (state->dismissed || client_is_refused(client));
    return (struct http_head){.status = status,
                              .type = type,
                              .closes = last || (call->flags & CALL_CLOSES) != 0,
                              .shared = (call->flags & CALL_SHARED) != 0,
                              .origin = (call->flags & CALL_WITH_COOKIES) != 0 ? buffer_slice(&state->origin)
                                                                               : (struct slice){0}};
}

/* --- server-sent events --------------------------------------------------------------------------------------- */

static void write_id(struct buffer *out, struct slice id)
{
    buffer_append_text(out, "id: ");
    buffer_append(out, id.data, id.size);
    buffer_append_text(out, "\n\n");
}

/* An answer of a live query is its value, behind its id. If the service refused, it is an event "refused" with the error.
 * So it is if the value is too long as JSON. Of an answer that the client has already there is the id alone. */
static void write_live(struct buffer *out, struct slice answer)
{
    const struct slice id = pack_text_of(pack_field_of(answer, "id"));
    const struct slice value = pack_field_of(answer, "value");
    const struct slice error = pack_field_of(answer, "error");
    if (value.size == 0 && error.size == 0) {
        write_id(out, id);
    } else if (!http_write_event(out, id, value.size > 0 ? NULL : "refused", value.size > 0 ? value : error,
                                 clients_json_bytes_max())) {
        struct buffer instead = {0};
        error_pack(&instead, ERROR_TOO_LARGE, CLIENT_JSON_TOO_LARGE);
        (void)http_write_event(out, id, "refused", buffer_slice(&instead), SIZE_MAX / 2);
        buffer_close(&instead);
    }
}

static struct buffer *write_head(struct client *client, const struct client_call *call)
{
    struct buffer *out = http_output(client, call->id);
    struct http_head head = http_head_of(client, call, 200, "text/event-stream");
    head.stream = true;
    (void)http_write_head(out, &head);
    return out;
}

/* The first event of a query's answers has the present one. That of a watch has only an id, which a browser sends when it
 * comes back before it has received an event. */
/* Starts a stream with the first answer of tidelock.watch or tidelock.live. */
static void http_stream_begin(struct client *client, const struct client_call *call,
                              const struct client_answer *answer)
{
    struct http_client *state = client_state(client);
    struct buffer *out = write_head(client, call);
    state->flows = (call->flags & CALL_BODILESS) == 0;
    if (state->flows && (call->flags & CALL_KIND_BITS) == KIND_LIVE)
        write_live(out, answer->value);
    else if (state->flows)
        write_id(out, pack_text_of(pack_field_of(answer->value, "from")));
    http_written(client, call->id, false);
    if (state->flows)
        client_streams(client);
    else
        client_end(client, "it asked only for the head of a stream");
}

/* True if the same request may succeed later, or at another node, after an error with this status. */
static bool http_is_temporary(int status)
{
    return status == 503 || status == 504;
}

static void write_retry(struct buffer *out, struct slice id, struct slice error)
{
    buffer_append_text(out, "retry: 1000\n");
    (void)http_write_event(out, id, "retry", error, SIZE_MAX / 2);
}

/* The event repeats the client's position, because by the standard the first event of a stream replaces it. */
/* Answers a request for a stream with one that only reports `error`, and tells the client to reconnect. An EventSource
 * never reconnects after an error status. */
static void http_stream_postpone(struct client *client, const struct client_call *call, struct slice error)
{
    const struct http_client *state = client_state(client);
    struct buffer *out = write_head(client, call);
    if ((call->flags & CALL_BODILESS) == 0)
        write_retry(out, buffer_slice(&state->position), error);
    http_written(client, call->id, true);
}

/* A comment, which all readers of such a stream skip. */
static void http_stream_quiet(struct client *client)
{
    const struct http_client *state = client_state(client);
    buffer_append_text(http_output(client, state->place), ":\n");
    http_written(client, state->place, false);
}

/* Pages close their EventSource at an event "end", so a temporary error gets another name. PARKED is the exception:
 * released versions report it as "end", and pages rely on that to move to another node. */
static void write_last_event(struct client *client, struct buffer *out, struct slice error)
{
    struct http_client *state = client_state(client);
    const bool parked =
        slice_equal(pack_text_of(pack_field_of(error, "code")), slice_text(error_row(ERROR_PARKED)->name));
    state->flows = false;
    if (http_is_temporary(http_status_of(error)) && !parked)
        write_retry(out, (struct slice){0}, error);
    else
        (void)http_write_event(out, (struct slice){0}, "end", error, SIZE_MAX / 2);
}

static void http_stream_revoked(struct client *client)
{
    struct http_client *state = client_state(client);
    struct buffer error = {0};
    state->dismissed = true;
    if (!state->flows)
        return;
    error_pack(&error, ERROR_DENIED, "this token has expired or was revoked; ask again with a new one");
    write_last_event(client, http_output(client, state->place), buffer_slice(&error));
    http_written(client, state->place, false);
    buffer_close(&error);
}

/* [id, topic, key, data] of an event becomes {"topic", "key", "data"}, behind its id. */
static void write_event(struct buffer *out, struct slice params)
{
    static const char *const names[] = {"topic", "key", "data"};
    struct pack_reader reader = pack_reader_make(params);
    struct buffer event = {0};
    struct slice id = {0};
    uint32_t count = 0;
    bool good =
        pack_read_array(&reader, &count) == STATUS_OK && count == 4 && pack_read_text(&reader, &id) == STATUS_OK;
    const struct pack_fields fields = pack_fields(&event);
    for (size_t i = 0; i < 3 && good; i++) {
        struct slice value;
        good = pack_skip(&reader, PACK_DEPTH_MAX, &value) == STATUS_OK;
        pack_put_packed(fields, names[i], good ? value : (struct slice){0});
    }
    if (good)
        (void)http_write_event(out, id, NULL, buffer_slice(&event), SIZE_MAX / 2);
    buffer_close(&event);
}

/* See struct client_protocol. */
static uint32_t http_stream_form(struct client *client, const struct client_notice *notice)
{
    const struct http_client *state = client_state(client);
    (void)notice;
    return state->flows ? CLIENT_FORM_HTTP : CLIENT_FORM_NONE;
}

static void http_stream_tell(struct client *client, const struct client_notice *notice)
{
    const struct http_client *state = client_state(client);
    if (!state->flows)
        return;
    const struct slice method = slice_text(notice->method);
    struct buffer *out = http_output(client, notice->id);
    struct pack_reader reader = pack_reader_make(notice->params);
    uint32_t count = 0;
    if (slice_equal(method, slice_text("tidelock.event"))) {
        write_event(out, notice->params);
    } else if (pack_read_array(&reader, &count) == STATUS_OK && count == 1) {
        const struct slice told = pack_rest(&reader);
        if (slice_equal(method, slice_text("tidelock.live")))
            write_live(out, told);
        else if (slice_equal(method, slice_text("tidelock.position")))
            write_id(out, pack_text_of(told));
        else
            write_last_event(client, out,
                             slice_equal(method, slice_text("tidelock.live_end")) ? pack_field_of(told, "error")
                                                                                  : told);
    }
    http_written(client, notice->id, false);
    if (!state->flows)
        client_end(client, "its stream has ended");
}

/* --- requests and plain responses ----------------------------------------------------------------------------- */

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
    head.tag = file->tag[0] != 0 ? file->tag : NULL;
    const size_t place = http_write_head(out, &head);
    if (status != 304)
        page_append(out, file);
    if (file->embedded)
        embed_give_back();
    if (status != 304 && file->policy == NULL && file->bytes.size > 0 &&
        file->bytes.data[file->bytes.size - 1] != '\n')
        buffer_append_byte(out, '\n'); /* so that a shell's prompt begins a line */
    if (status != 304)
        http_write_end(out, place, (call->flags & CALL_BODILESS) != 0);
    http_written(client, call->id, true);
}

/* Redirects to the same address with a final slash, so that the page's relative addresses lead into its folder. The location is
 * relative, because a proxy may add a prefix, and "./" keeps a name with a colon from being read as a scheme. The redirect is
 * temporary, because the files can change. */
static void write_redirect_to_folder(struct client *client, const struct client_call *call,
                                     const struct http_request *http)
{
    size_t name = http->path.size;
    while (http->path.data[name - 1] != '/')
        name--;
    struct buffer location = {0};
    buffer_append_text(&location, "Location: ./");
    buffer_append(&location, http->path.data + name, http->path.size - name);
    buffer_append_text(&location, http->query.size > 0 ? "/?" : "/");
    buffer_append(&location, http->query.data, http->query.size);
    buffer_append_byte(&location, 0);

    struct buffer *out = http_output(client, call->id);
    struct http_head head = http_head_of(client, call, 307, NULL);
    head.field = (const char *)location.data;
    http_write_end(out, http_write_head(out, &head), true);
    buffer_close(&location);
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
        status = json_write_at_most(out, answer->value, clients_json_bytes_max());
    if (status != STATUS_OK)
        buffer_append_text(out, "null");
    if (status == STATUS_TOO_LARGE) {
        struct buffer error = {0};
        out->size = start;
        error_pack(&error, ERROR_TOO_LARGE, CLIENT_JSON_TOO_LARGE);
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
                    "Tidelock-Session, Tidelock-Timeout, traceparent, tracestate\r\nAccess-Control-Max-Age: 600");
    else if (route->status != 405)
        refuse(client, &call, route->status, route->code, route->field, route->why);
    else if (http->fields[FIELD_ORIGIN].data != NULL)
        refuse(client, &call, 403, ERROR_DENIED, NULL,
               "pages of this origin may not call this node: start it with --http-origin");
    else
        write_empty(client, &call, 204, route->field);
}

/* Accepts a request for /v1/socket, unless the node refuses this client altogether. Returns true if it did. */
static bool accept_socket(struct client *client, const struct http_request *http, const struct client_call *call,
                          struct http_route *route)
{
    if (client_is_refused(client)) {
        client_request(client, call, &route->request); /* the node answers with its reason */
        return false;
    }
    websocket_write_accept(http_output(client, call->id), http->fields[FIELD_WEBSOCKET_KEY]);
    http_written(client, call->id, true);
    return true;
}

static void read_args(struct client *client, const struct http_request *http, struct http_route *route,
                      struct buffer *options)
{
    enum error_code code = ERROR_DENIED;
    const char *why = NULL;
    if (route->request.webhook && !client_find_webhook(client, route->request.name, &route->headers)) {
        code = ERROR_NO_LEADER;
        why = CLIENT_BEHIND;
    } else if (route->request.webhook && route->headers.size == 0) {
        http_route_refuse(route, 404, ERROR_UNKNOWN_COMMAND, NULL,
                          "there is no such webhook: declare `webhook` in the command (tidelock help http)");
        return;
    } else if (!route->request.webhook &&
               http->body.size > CLIENT_UNVERIFIED_BYTES) { /* a webhook's body is not parsed */
        why = client_check_large(client, &code);
    }
    if (why != NULL) {
        http_route_refuse(route, code == ERROR_DENIED ? 403 : 503, code, NULL, why);
        return;
    }
    http_route_args(http, route, client_scratch(client), options);
    if (route->status != 0)
        client_charge_malformed(client, http->body);
}

enum outcome { SERVED, AWAITS_TURN, BECAME_SOCKET };

static enum outcome serve(struct client *client, const struct http_request *http, size_t input_bytes)
{
    struct http_client *state = client_state(client);
    struct http_route route;
    struct buffer options = {0};
    struct client_call call = route_head(client, http, &route);
    if (http->method == METHOD_OPTIONS) {
        answer_options(client, http, &route, call);
        return SERVED;
    }
    client_forwarded_for(client, http->fields[FIELD_FORWARDED_FOR],
                         http->fields[FIELD_FORWARDED].size > 0 || http->fields[FIELD_REAL_IP].size > 0);
    if (route.file.type == NULL && !http_check_token(client, http, &route))
        state->dismissed = true;
    if (route.status == 0 && route.kind == KIND_SOCKET)
        return accept_socket(client, http, &call, &route) ? BECAME_SOCKET : SERVED;
    if (route.status == 0 && route.file.type == NULL && client_awaits_turn(client))
        return AWAITS_TURN;
    if (route.status == 0 && route.request.webhook) {
        const enum client_code code = client_check_code(client, input_bytes);
        if (code == CLIENT_CODE_AWAITED)
            return AWAITS_TURN;
        if (code == CLIENT_CODE_BEHIND)
            http_route_refuse(&route, 503, ERROR_NO_LEADER, NULL, CLIENT_BEHIND);
    }
    if (route.status == 0 && route.file.type == NULL)
        read_args(client, http, &route, &options);
    if (route.status == 0 && !route.file.lacks_slash)
        http_route_check_conditions(http, &route);
    if (route.status == 0 && route.request.webhook && client_delays_delivery(client, input_bytes)) {
        buffer_close(&options);
        return AWAITS_TURN;
    }
    state->streams = is_stream(&call) && (route.status == 0 || http_is_temporary(route.status));
    if (state->streams) {
        call.flags |= CALL_CLOSES;
        keep(&state->position, http->fields[FIELD_LAST_EVENT_ID]);
    }
    if (route.status != 0)
        refuse(client, &call, route.status, route.code, route.field, route.why);
    else if (route.file.type == NULL)
        client_request(client, &call, &route.request);
    else if (route.file.lacks_slash)
        write_redirect_to_folder(client, &call, http);
    else
        write_file(client, &call, route.is_cached ? 304 : 200, &route.file);
    if (state->streams && route.status != 0)
        client_stop(client, "refused");
    buffer_close(&options);
    return SERVED;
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
    if (client_calls(client) > 0 && (writes || state->writes || http.fields[FIELD_WEBSOCKET_KEY].data != NULL)) {
        client_hold(client); /* only requests that read may be done side by side (RFC 9112, 9.3.2) */
        return 0;
    }
    state->writes = writes;
    const enum outcome outcome = serve(client, &http, bytes.size);
    if (outcome == AWAITS_TURN)
        return 0;
    if (outcome == BECAME_SOCKET) {
        websocket_begin(client, http.query);
        return size;
    }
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
