/* net/resp/call.c - answers in their places, and requests to services. See net/resp/resp_private.h. */
#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/memory.h"
#include "net/resp/resp_private.h"

enum { HAS_TURN = 128 }; /* a flag of calls, between the form and the parts */

/* --- answering ----------------------------------------------------------------------------------------------------------- */

struct buffer *resp_at(struct client *client, uint64_t place)
{
    struct resp *resp = client_state(client);
    return ordered_at(&resp->ordered, place, connection_output(client_connection(client)));
}

void resp_end(struct client *client, uint64_t place)
{
    struct resp *resp = client_state(client);
    ordered_written(&resp->ordered, place, true, connection_output(client_connection(client)));
    resp_count_kept(client);
}

/* The commands that MULTI keeps count, too, so that all clients together have a bound. */
void resp_count_kept(struct client *client)
{
    const struct resp *resp = client_state(client);
    client_waits(client, ordered_count(&resp->ordered),
                 resp->ordered.bytes + resp->multi.batch.size + resp->multi.queued.size + resp->multi.words.size);
}

struct buffer *resp_begin(struct client *client, uint64_t *place)
{
    struct resp *resp = client_state(client);
    *place = ordered_begin(&resp->ordered);
    return resp_at(client, *place);
}

void resp_say(struct client *client, const char *word)
{
    uint64_t place = 0;
    resp_simple(resp_begin(client, &place), word);
    resp_end(client, place);
}

void resp_say_error(struct client *client, const char *prefix, const char *text)
{
    uint64_t place = 0;
    resp_error(resp_begin(client, &place), slice_text(prefix), slice_text(text));
    resp_end(client, place);
}

void resp_wrong(struct client *client, const char *format, ...)
{
    struct resp *resp = client_state(client);
    char text[400];
    va_list list;
    va_start(list, format);
    vsnprintf(text, sizeof text, format, list);
    va_end(list);
    resp->multi.broken = resp->multi.open;
    resp_say_error(client, "ERR", text);
}

struct buffer *resp_between(struct client *client, uint64_t after, uint64_t *place)
{
    struct resp *resp = client_state(client);
    *place = UINT64_MAX;
    if (after < resp->ordered.first && resp->exec_end < resp->ordered.first)
        return connection_output(client_connection(client));
    return resp_begin(client, place);
}

void resp_between_end(struct client *client, uint64_t place)
{
    if (place != UINT64_MAX)
        resp_end(client, place);
    else
        connection_queued(client_connection(client));
}

/* --- asking -------------------------------------------------------------------------------------------------------------- */

void resp_keep(struct client *client, uint64_t place, struct buffer *bytes)
{
    struct resp *resp = client_state(client);
    struct resp_kept *kept = mem_zalloc(1, sizeof *kept);
    *kept = (struct resp_kept){.place = place, .bytes = *bytes, .next = resp->kept};
    *bytes = (struct buffer){0};
    resp->kept = kept;
}

struct buffer resp_release(struct client *client, uint64_t place)
{
    struct resp *resp = client_state(client);
    struct resp_kept **at = &resp->kept;
    while (*at != NULL && (*at)->place != place)
        at = &(*at)->next;
    struct resp_kept *kept = *at;
    CHECK(kept != NULL);
    const struct buffer bytes = kept->bytes;
    *at = kept->next;
    mem_free(kept);
    return bytes;
}

bool resp_may_begin(struct client *client, enum resp_effect effect)
{
    struct resp *resp = client_state(client);
    if (effect == RESP_ALONE && client_calls(client) == 0)
        return true;
    if (effect == RESP_NOTHING || (resp->multi.open && effect != RESP_EXECUTES && effect != RESP_ALONE))
        return true;
    if (effect == RESP_EXECUTES)
        effect = RESP_WRITES;
    if (effect != resp->effect && client_calls(client) > 0) {
        client_hold(client);
        return false;
    }
    resp->effect = effect;
    return true;
}

struct resp_ask resp_ask_make(struct client *client)
{
    return (struct resp_ask){.bytes = client_scratch(client)};
}

void resp_ask(struct resp_ask *ask, struct slice name, uint32_t args_count)
{
    pack_array(ask->bytes, 2);
    pack_text(ask->bytes, name);
    ask->parts++;
    ask->name = name;
    ask->args_at = ask->bytes->size;
    ask->args_count = args_count;
    pack_array(ask->bytes, args_count);
}

/* Requests to tidelock itself read, but for a batch, or do what has no order with commands. */
static bool is_service(struct slice name)
{
    static const char host[] = "tidelock.";
    return name.size < sizeof host || memcmp(name.data, host, sizeof host - 1) != 0 ||
           slice_equal(name, slice_text("tidelock.batch"));
}

void resp_request(struct client *client, uint64_t place, struct slice name, struct slice args, uint32_t args_count,
                  enum resp_form form, uint32_t parts)
{
    const struct resp *resp = client_state(client);
    /* Clients ask for the list of commands when they connect. It needs no majority. */
    const bool stale = form == RESP_FORM_COMMANDS;
    struct request request = {.id = place,
                              .name = name,
                              .args = args,
                              .args_count = args_count,
                              .timeout_ms = REQUEST_TIMEOUT_MS,
                              .session = resp->session,
                              .seq = resp->seq,
                              .done_below = resp->seq > 0 ? resp->done_below : 0,
                              .read = stale ? READ_STALE : READ_LINEARIZABLE,
                              .forward = true};
    const bool has_turn = resp->effect == RESP_WRITES && is_service(name);
    client_request(
        client,
        &(struct client_call){.id = place, .flags = (uint32_t)form | (has_turn ? HAS_TURN : 0U) | parts << 8},
        &request);
}

void resp_refuse(struct client *client)
{
    static const uint8_t no_args[1] = {0x90};
    struct resp *resp = client_state(client);
    resp_request(client, ordered_begin(&resp->ordered), slice_text("ping"), slice_make(no_args, 1), 0,
                 RESP_FORM_VALUE, 1);
}

enum resp_form resp_form_of(const struct client_call *call)
{
    return (enum resp_form)(call->flags & (HAS_TURN - 1));
}

bool resp_has_turn(const struct client_call *call)
{
    return (call->flags & HAS_TURN) != 0;
}

uint32_t resp_parts_of(const struct client_call *call)
{
    return call->flags >> 8;
}

void resp_queue(struct client *client, const struct resp_queued *queued, struct buffer *to, struct slice bytes)
{
    struct resp *resp = client_state(client);
    struct resp_transaction *multi = &resp->multi;
    const uint32_t deferred_count = multi->deferred_count + (queued->deferred != NULL);
    if (multi->batch.size + multi->words.size + bytes.size > REQUEST_ARGS_MAX ||
        multi->batch_count + queued->parts > RESP_QUEUED_MAX || deferred_count > RESP_DEFERRED_MAX) {
        resp_wrong(client,
                   "too much for one MULTI: it has at most 1 MiB, as many commands of services as the limit "
                   "`batch` says, and %d others",
                   RESP_DEFERRED_MAX);
        return;
    }
    buffer_append(to, bytes.data, bytes.size);
    buffer_append(&multi->queued, queued, sizeof *queued);
    multi->batch_count += queued->parts;
    multi->deferred_count = deferred_count;
    resp_say(client, "QUEUED");
}

/* Several commands are one entry. Their answer is a list. */
static void send_batch(struct client *client, uint64_t place, const struct resp_ask *ask, enum resp_form form)
{
    struct buffer list = {0};
    pack_array(&list, ask->parts);
    buffer_append(&list, ask->bytes->data, ask->bytes->size);
    resp_request(client, place, slice_text("tidelock.batch"), buffer_slice(&list), ask->parts, form, ask->parts);
    buffer_close(&list);
}

void resp_send(struct client *client, struct resp_ask *ask, enum resp_form form)
{
    struct resp *resp = client_state(client);
    if (resp->multi.open) {
        resp_queue(client, &(struct resp_queued){.form = form, .parts = ask->parts}, &resp->multi.batch,
                   buffer_slice(ask->bytes));
    } else {
        const uint64_t place = ordered_begin(&resp->ordered);
        if (ask->parts == 1)
            resp_request(client, place, ask->name,
                         slice_make(ask->bytes->data + ask->args_at, ask->bytes->size - ask->args_at),
                         ask->args_count, form, 1);
        else
            send_batch(client, place, ask, form);
    }
}

bool resp_is(struct slice word, const char *name)
{
    for (size_t i = 0; i < word.size; i++)
        if (name[i] == 0 || tolower(word.data[i]) != tolower((uint8_t)name[i]))
            return false;
    return name[word.size] == 0;
}

bool resp_take_integer(struct client *client, struct slice word, int64_t *number)
{
    if (resp_parse_integer(word, number))
        return true;
    resp_wrong(client, "value is not an integer or out of range");
    return false;
}

int resp_shown(struct slice word)
{
    return (int)(word.size < 128 ? word.size : 128);
}

bool resp_field_is_set(struct slice map, const char *name)
{
    struct pack_reader reader = pack_reader_make(pack_field_of(map, name));
    bool value = false;
    return pack_read_boolean(&reader, &value) == STATUS_OK && value;
}
