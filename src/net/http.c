/* net/http.c - see net/http.h. */
#include "net/http.h"

#include <stdio.h>

#include "base/embed.h"
#include "base/planted_bug.h"
#include "base/trace.h"
#include "net/http_route.h"
#include "net/ordered.h"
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
    bool writes;  /* its last request may have written */
    bool streams; /* the answer at `place` is a stream of events, or will be one: no request after it is answered */
    bool flows;   /* that stream has its head, and no event `end` yet */
};

/* Flags of a call. The lowest bits are an enum http_kind. */
enum {
    KIND_BITS = 7,
    BODILESS = 8, /* HEAD */
    CLOSES = 16,
    ONLY_READS = 32, /* GET */
    SHARED = 64      /* a page of an allowed site asks */
};

enum { RESULT_BYTES_MAX = 24 * 1024 * 1024 }; /* as JSON, with the head */

static const char result_too_large[] =
    "the result is larger than 24 MiB as JSON: ask for less at a time, or by MessagePack-RPC";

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
}

/* --- answers ----------------------------------------------------------------------------------------------------------- */

static struct buffer *output_at(struct client *client, uint64_t place)
{
    struct http_client *state = client_state(client);
    return ordered_at(&state->ordered, place, connection_output(client_connection(client)));
}

static void written(struct client *client, uint64_t place, bool complete)
{
    struct http_client *state = client_state(client);
    ordered_written(&state->ordered, place, complete, connection_output(client_connection(client)));
    client_waits(client, ordered_count(&state->ordered), state->ordered.bytes);
}

static void write_file(struct client *client, const struct client_call *call, int status,
                       const struct page_file *file)
{
    struct buffer *out = output_at(client, call->id);
    const size_t place = http_write_head(out, &(struct http_head){.status = status,
                                                                  .type = file->type,
                                                                  .policy = file->policy,
                                                                  .closes = (call->flags & CLOSES) != 0,
                                                                  .shared = (call->flags & SHARED) != 0,
                                                                  .retry = status == 503});
    buffer_append(out, file->bytes.data, file->bytes.size);
    if (file->embedded)
        embed_give_back();
    if (file->policy == NULL && file->bytes.size > 0 && file->bytes.data[file->bytes.size - 1] != '\n')
        buffer_append_byte(out, '\n'); /* so that a shell's prompt begins a line */
    http_write_end(out, place, (call->flags & BODILESS) != 0);
    written(client, call->id, true);
}

static void write_text(struct client *client, const struct client_call *call, int status, struct slice text)
{
    write_file(client, call, status, &(struct page_file){.type = HTTP_TEXT_TYPE, .bytes = text});
}

/* `allow`: the methods that there are, if the error is about the method. */
static void write_error(struct client *client, const struct client_call *call, int status, const char *allow,
                        const struct client_answer *answer)
{
    struct slice code;
    struct slice message;
    struct slice data;
    if ((call->flags & KIND_BITS) == KIND_TEXT &&
        error_unpack(answer->value, &code, &message, &data) == STATUS_OK) {
        write_text(client, call, status == 504 ? 503 : status, message); /* not ready, which is certain */
        return;
    }
    struct buffer *out = output_at(client, call->id);
    const size_t place = http_write_head(out, &(struct http_head){.status = status,
                                                                  .type = json_type,
                                                                  .allow = allow,
                                                                  .closes = (call->flags & CLOSES) != 0,
                                                                  .shared = (call->flags & SHARED) != 0,
                                                                  .retry = status == 503,
                                                                  .has_index = answer->index > 0,
                                                                  .index = answer->index});
    http_write_error(out, answer->value, answer->definite, answer->index);
    buffer_append_byte(out, '\n');
    http_write_end(out, place, (call->flags & BODILESS) != 0);
    written(client, call->id, true);
}

/* Refuses a request that does not reach the node. */
static void refuse(struct client *client, const struct client_call *call, int status, enum error_code code,
                   const char *allow, const char *why)
{
    struct buffer error = {0};
    error_pack(&error, code, why);
    write_error(client, call, status, allow,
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
    const enum http_kind kind = call->flags & KIND_BITS;
    const int status = http_status_of(answer->value);
    const bool in_address = (call->flags & ONLY_READS) != 0;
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
        refuse(client, call, 405, ERROR_BAD_REQUEST, "POST", "this is a command, not a query: use POST");
    else
        write_error(client, call, status, NULL, &explained);
    buffer_close(&error);
    if (kind == KIND_EVENTS || kind == KIND_LIVE)
        client_stop(client, "refused");
}

static void begin_stream(struct client *client, const struct client_call *call, const struct client_answer *answer);

/* Appends the result as JSON. An answer of 8 MiB can be six times as long as that, for each byte of a text may need an
 * escape. Such a one would close the connection, so an error takes its place. */
static void write_result(struct client *client, const struct client_call *call, const struct client_answer *answer)
{
    struct buffer *out = output_at(client, call->id);
    const size_t start = out->size;
    const size_t place = http_write_head(out, &(struct http_head){.status = 200,
                                                                  .type = json_type,
                                                                  .closes = (call->flags & CLOSES) != 0,
                                                                  .shared = (call->flags & SHARED) != 0,
                                                                  .has_index = answer->index > 0,
                                                                  .index = answer->index});
    struct pack_reader reader = pack_reader_make(answer->value);
    struct slice text;
    if ((call->flags & KIND_BITS) == KIND_DOCUMENT && pack_read_text(&reader, &text) == STATUS_OK)
        buffer_append(out, text.data, text.size);
    else if (json_write(out, answer->value) != STATUS_OK)
        buffer_append_text(out, "null");
    if (out->size - start > RESULT_BYTES_MAX && !PLANTED_BUG(long_result_closes_the_connection)) {
        struct buffer error = {0};
        out->size = start;
        error_pack(&error, ERROR_TOO_LARGE, result_too_large);
        write_error(client, call, 500, NULL,
                    &(struct client_answer){.definite = (call->flags & ONLY_READS) != 0,
                                            .index = answer->index,
                                            .value = buffer_slice(&error)});
        buffer_close(&error);
        return;
    }
    buffer_append_byte(out, '\n'); /* so that a shell's prompt begins a line */
    http_write_end(out, place, (call->flags & BODILESS) != 0);
    written(client, call->id, true);
}

static void answer_call(struct client *client, const struct client_call *call, const struct client_answer *answer)
{
    const enum http_kind kind = call->flags & KIND_BITS;
    struct pack_reader reader = pack_reader_make(answer->value);
    struct slice text;
    if (!answer->ok) {
        answer_error(client, call, answer);
    } else if (kind == KIND_EVENTS || kind == KIND_LIVE) {
        begin_stream(client, call, answer);
    } else if (kind == KIND_TEXT && pack_read_text(&reader, &text) == STATUS_OK) {
        write_text(client, call, 200, text);
    } else {
        write_result(client, call, answer);
    }
}

/* --- streams ----------------------------------------------------------------------------------------------------------- */

/* Finds a field of a map. */
static struct slice field_of(struct slice map, const char *name)
{
    struct pack_reader reader = pack_reader_make(map);
    uint32_t pairs = 0;
    struct slice key;
    struct slice value;
    if (pack_read_map(&reader, &pairs) != STATUS_OK)
        return (struct slice){0};
    for (uint32_t i = 0; i < pairs; i++) {
        if (pack_read_text(&reader, &key) != STATUS_OK || pack_skip(&reader, PACK_DEPTH_MAX, &value) != STATUS_OK)
            break;
        if (slice_equal(key, slice_text(name)))
            return value;
    }
    return (struct slice){0};
}

static struct slice text_in(struct slice value)
{
    struct pack_reader reader = pack_reader_make(value);
    struct slice text;
    return value.size > 0 && pack_read_text(&reader, &text) == STATUS_OK ? text : (struct slice){0};
}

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
    const size_t start = out->size;
    const struct slice id = text_in(field_of(answer, "id"));
    const struct slice value = field_of(answer, "value");
    const struct slice error = field_of(answer, "error");
    if (value.size > 0 || error.size > 0)
        http_write_event(out, id, value.size > 0 ? NULL : "refused", value.size > 0 ? value : error);
    else
        write_id(out, id);
    if (out->size - start > RESULT_BYTES_MAX && !PLANTED_BUG(long_result_closes_the_connection)) {
        struct buffer instead = {0};
        out->size = start;
        error_pack(&instead, ERROR_TOO_LARGE, result_too_large);
        http_write_event(out, id, "refused", buffer_slice(&instead));
        buffer_close(&instead);
    }
}

/* The first event of a query's answers has the present one. That of a watch has only an id, which a browser sends when it
 * comes back before it has received an event. */
static void begin_stream(struct client *client, const struct client_call *call, const struct client_answer *answer)
{
    struct http_client *state = client_state(client);
    struct buffer *out = output_at(client, call->id);
    state->flows = true;
    (void)http_write_head(out, &(struct http_head){.status = 200,
                                                   .type = "text/event-stream",
                                                   .stream = true,
                                                   .shared = (call->flags & SHARED) != 0});
    if ((call->flags & KIND_BITS) == KIND_LIVE) {
        write_live(out, answer->value);
    } else {
        write_id(out, text_in(field_of(answer->value, "from")));
    }
    written(client, call->id, false);
    client_streams(client);
}

/* A comment, which all readers of such a stream skip. */
static void quiet(struct client *client)
{
    const struct http_client *state = client_state(client);
    buffer_append_text(output_at(client, state->place), ":\n");
    written(client, state->place, false);
}

static void write_stream_end(struct client *client, struct buffer *out, struct slice error)
{
    struct http_client *state = client_state(client);
    state->flows = false;
    http_write_event(out, (struct slice){0}, "end", error);
}

static void revoked(struct client *client)
{
    const struct http_client *state = client_state(client);
    struct buffer error = {0};
    if (!state->flows)
        return;
    error_pack(&error, ERROR_DENIED, "this token was revoked, or has ended: ask again with another one");
    write_stream_end(client, output_at(client, state->place), buffer_slice(&error));
    written(client, state->place, false);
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
    pack_map(&event, 3);
    for (size_t i = 0; i < 3 && good; i++) {
        struct slice value;
        good = pack_skip(&reader, PACK_DEPTH_MAX, &value) == STATUS_OK;
        pack_name(&event, names[i]);
        buffer_append(&event, value.data, good ? value.size : 0);
    }
    if (good)
        http_write_event(out, id, NULL, buffer_slice(&event));
    buffer_close(&event);
}

static void tell(struct client *client, const struct client_notice *notice)
{
    struct buffer *out = output_at(client, notice->id);
    struct pack_reader reader = pack_reader_make(notice->params);
    uint32_t count = 0;
    bool ends = false;
    if (slice_equal(slice_text(notice->method), slice_text("tidelock.event"))) {
        write_event(out, notice->params);
    } else if (pack_read_array(&reader, &count) == STATUS_OK && count == 1) {
        const struct slice told = pack_rest(&reader);
        if (slice_equal(slice_text(notice->method), slice_text("tidelock.live"))) {
            write_live(out, told);
        } else {
            ends = slice_equal(slice_text(notice->method), slice_text("tidelock.live_end"));
            write_stream_end(client, out, ends ? field_of(told, "error") : told);
        }
    }
    written(client, notice->id, false);
    if (ends)
        client_end(client, "its live query has ended");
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

/* A page of another site can have its own name lead to this node. Then the browser takes the node for part of that site,
 * but the field Host still has the site's name. */
static void check_host(struct client *client, const struct http_request *http, struct http_route *route)
{
    const struct slice host = http->fields[FIELD_HOST];
    struct slice name;
    if (route->status != 0 || host.data == NULL || http_host_is_plain(host, &name) ||
        client_knows_host(client, name) || PLANTED_BUG(any_host_name_leads_here))
        return;
    route->status = 421;
    route->code = ERROR_DENIED;
    snprintf(route->why, sizeof route->why,
             "this node is not known as %.*s: use an IP address or localhost, or start nodes with --http-host",
             (int)(name.size < 100 ? name.size : 100), (const char *)name.data);
}

static bool is_stream(const struct http_route *route)
{
    return route->status == 0 && (route->kind == KIND_EVENTS || route->kind == KIND_LIVE);
}

static bool is_shared(const struct client *client, const struct http_request *http)
{
    const struct slice origin = http->fields[FIELD_ORIGIN];
    return (origin.data != NULL && client_allows_origin(client, origin)) ||
           PLANTED_BUG(pages_of_all_sites_may_call);
}

static struct client_call call_of(const struct client *client, const struct http_request *http,
                                  const struct http_route *route, uint64_t place)
{
    return (struct client_call){.id = place,
                                .flags = (uint32_t)route->kind | (http->method == METHOD_HEAD ? BODILESS : 0U) |
                                         (http->keep_alive && !is_stream(route) ? 0U : CLOSES) |
                                         (route->request.query_only ? ONLY_READS : 0U) |
                                         (is_shared(client, http) ? SHARED : 0U)};
}

/* A browser asks whether a page of another site may send a request. */
static void answer_preflight(struct client *client, const struct http_request *http)
{
    const uint64_t place = take_place(client_state(client));
    (void)http_write_head(
        output_at(client, place),
        &(struct http_head){.status = 204, .shared = true, .preflight = true, .closes = !http->keep_alive});
    written(client, place, true);
}

/* The token of "Bearer TOKEN", or of a browser's cookie, which streams of events carry, too. Other schemes are for a proxy
 * before this node. */
static struct slice token_of(const struct http_request *http)
{
    static const char bearer[] = "bearer ";
    static const char cookie[] = "tidelock_token=";
    const struct slice field = http->fields[FIELD_AUTHORIZATION];
    const struct slice cookies = http->fields[FIELD_COOKIE];
    if (field.size >= sizeof bearer - 1 && http_same_word(slice_make(field.data, sizeof bearer - 1), bearer))
        return slice_make(field.data + sizeof bearer - 1, field.size - (sizeof bearer - 1));
    for (size_t at = 0; at + sizeof cookie - 1 <= cookies.size; at++) {
        if (memcmp(cookies.data + at, cookie, sizeof cookie - 1) != 0 || (at > 0 && cookies.data[at - 1] != ' '))
            continue;
        const size_t from = at + sizeof cookie - 1;
        size_t to = from;
        while (to < cookies.size && cookies.data[to] != ';')
            to++;
        return slice_make(cookies.data + from, to - from);
    }
    return (struct slice){0};
}

static void check_token(struct client *client, const struct http_request *http, struct http_route *route)
{
    if (client_authenticate(client, token_of(http)) || route->status != 0)
        return;
    route->status = 401;
    route->code = ERROR_DENIED;
    snprintf(route->why, sizeof route->why,
             "this token is not known here: it was revoked, has ended, or is of another "
             "cluster");
}

static void serve(struct client *client, const struct http_request *http)
{
    struct http_route route;
    struct buffer options = {0};
    if (http->method == METHOD_OPTIONS && is_shared(client, http)) {
        answer_preflight(client, http);
        return;
    }
    http_route_find(http, client_settings(client)->files, &route);
    check_host(client, http, &route);
    if (route.file.type == NULL)
        check_token(client, http, &route);
    if (route.status == 0 && route.file.type == NULL)
        http_route_args(http, &route, client_scratch(client), &options);
    struct http_client *state = client_state(client);
    const struct client_call call = call_of(client, http, &route, take_place(state));
    state->streams = is_stream(&route);
    if (route.status != 0)
        refuse(client, &call, route.status, route.code, route.allow, route.why);
    else if (route.file.type != NULL)
        write_file(client, &call, 200, &route.file);
    else
        client_request(client, &call, &route.request);
    buffer_close(&options);
}

/* A client that expects to be told so sends its body only then. It learns at once if the request would be refused. */
static void go_on(struct client *client, struct slice bytes)
{
    struct http_client *state = client_state(client);
    struct http_request http;
    struct http_route route;
    http_read_request(&state->reader, bytes, &http);
    if (state->placed || !http_same_word(http.fields[FIELD_EXPECT], "100-continue"))
        return;
    http_route_find(&http, client_settings(client)->files, &route);
    check_host(client, &http, &route);
    const uint64_t place = take_place(state);
    if (route.status == 0) {
        buffer_append_text(output_at(client, place), "HTTP/1.1 100 Continue\r\n\r\n");
        written(client, place, false);
        return;
    }
    const struct client_call call = {.id = place, .flags = CLOSES}; /* the body may come or not */
    refuse(client, &call, route.status, route.code, route.allow, route.why);
    client_stop(client, "refused");
}

/* Refuses a request whose end is not known. */
static void refuse_rest(struct client *client, int status, enum error_code code, const char *reason)
{
    char why[160];
    const struct client_call call = {.id = take_place(client_state(client)), .flags = CLOSES};
    snprintf(why, sizeof why, "%s; after this answer the connection ends", reason);
    LOG(LOG_DEBUG, "net", "client %s: bad request: %s", connection_name(client_connection(client)), reason);
    refuse(client, &call, status, code, NULL, why);
    client_stop(client, "refused");
}

static void late(struct client *client)
{
    refuse_rest(client, 408, ERROR_BAD_REQUEST, "the rest of the request has not come within 30 s");
}

static size_t take(struct client *client, struct slice bytes, size_t *need)
{
    struct http_client *state = client_state(client);
    struct http_request http;
    size_t size = 0;
    if (state->streams)
        return bytes.size;
    switch (http_read(&state->reader, bytes, &size)) {
    case HTTP_AT_HEAD:
        return 0;
    case HTTP_AT_BODY:
        go_on(client, bytes);
        *need = size;
        return 0;
    case HTTP_AT_FAULT:
        refuse_rest(client, state->reader.status, state->reader.status == 413 ? ERROR_TOO_LARGE : ERROR_BAD_REQUEST,
                    state->reader.why);
        return 0;
    default:
        break;
    }
    http_read_request(&state->reader, bytes, &http);
    const bool writes = http.method == METHOD_POST;
    if (client_calls(client) > 0 && (writes || state->writes) && !PLANTED_BUG(later_request_overtakes_a_write)) {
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
    .tell = tell,
    .quiet = quiet,
    .revoked = revoked,
};
