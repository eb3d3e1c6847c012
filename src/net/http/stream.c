/* net/http/stream.c - watches and live queries as server-sent events. See net/http/http_private.h. */
#include "net/http/http_private.h"
#include "net/http/route.h"
#include "wire/pack.h"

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
    const struct slice id = text_in(field_of(answer, "id"));
    const struct slice value = field_of(answer, "value");
    const struct slice error = field_of(answer, "error");
    if (value.size == 0 && error.size == 0) {
        write_id(out, id);
    } else if (!http_write_event(out, id, value.size > 0 ? NULL : "refused", value.size > 0 ? value : error,
                                 http_result_bytes_max())) {
        struct buffer instead = {0};
        error_pack(&instead, ERROR_TOO_LARGE, HTTP_RESULT_TOO_LARGE);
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
void http_stream_begin(struct client *client, const struct client_call *call, const struct client_answer *answer)
{
    struct http_client *state = client_state(client);
    struct buffer *out = write_head(client, call);
    state->flows = (call->flags & CALL_BODILESS) == 0;
    if (state->flows && (call->flags & CALL_KIND_BITS) == KIND_LIVE)
        write_live(out, answer->value);
    else if (state->flows)
        write_id(out, text_in(field_of(answer->value, "from")));
    http_written(client, call->id, false);
    if (state->flows)
        client_streams(client);
    else
        client_end(client, "it asked only for the head of a stream");
}

bool http_is_temporary(int status)
{
    return status == 503 || status == 504;
}

static void write_retry(struct buffer *out, struct slice id, struct slice error)
{
    buffer_append_text(out, "retry: 1000\n");
    (void)http_write_event(out, id, "retry", error, SIZE_MAX / 2);
}

/* The event repeats the client's position, because by the standard the first event of a stream replaces it. */
void http_stream_postpone(struct client *client, const struct client_call *call, struct slice error)
{
    const struct http_client *state = client_state(client);
    struct buffer *out = write_head(client, call);
    if ((call->flags & CALL_BODILESS) == 0)
        write_retry(out, buffer_slice(&state->position), error);
    http_written(client, call->id, true);
}

/* A comment, which all readers of such a stream skip. */
void http_stream_quiet(struct client *client)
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
    const bool parked = slice_equal(text_in(field_of(error, "code")), slice_text(error_row(ERROR_PARKED)->name));
    state->flows = false;
    if (http_is_temporary(http_status_of(error)) && !parked)
        write_retry(out, (struct slice){0}, error);
    else
        (void)http_write_event(out, (struct slice){0}, "end", error, SIZE_MAX / 2);
}

void http_stream_revoked(struct client *client)
{
    struct http_client *state = client_state(client);
    struct buffer error = {0};
    state->dismissed = true;
    if (!state->flows)
        return;
    error_pack(&error, ERROR_DENIED, "this token was revoked, or has ended: ask again with another one");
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
    pack_map(&event, 3);
    for (size_t i = 0; i < 3 && good; i++) {
        struct slice value;
        good = pack_skip(&reader, PACK_DEPTH_MAX, &value) == STATUS_OK;
        pack_name(&event, names[i]);
        buffer_append(&event, value.data, good ? value.size : 0);
    }
    if (good)
        (void)http_write_event(out, id, NULL, buffer_slice(&event), SIZE_MAX / 2);
    buffer_close(&event);
}

uint32_t http_stream_form(struct client *client, const struct client_notice *notice)
{
    const struct http_client *state = client_state(client);
    (void)notice;
    return state->flows ? CLIENT_FORM_HTTP : CLIENT_FORM_NONE;
}

void http_stream_tell(struct client *client, const struct client_notice *notice)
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
            write_id(out, text_in(told));
        else
            write_last_event(client, out,
                             slice_equal(method, slice_text("tidelock.live_end")) ? field_of(told, "error") : told);
    }
    http_written(client, notice->id, false);
    if (!state->flows)
        client_end(client, "its stream has ended");
}
