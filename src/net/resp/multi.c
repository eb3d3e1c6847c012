/* net/resp/multi.c - MULTI and EXEC: one batch, all or nothing. See net/resp/resp_private.h.
 *
 * Commands that reach no service, such as PING, are deferred until the batch has succeeded. The EXEC of such a transaction stays
 * in the input and holds the client, so that the elements of its answer can take consecutive places when it is taken again.
 */
#include <stdio.h>

#include "base/check.h"
#include "net/resp/resp_private.h"
#include "wire/error.h"

void resp_multi_forget(struct resp *resp)
{
    buffer_close(&resp->multi.batch);
    buffer_close(&resp->multi.queued);
    buffer_close(&resp->multi.words);
    resp->multi = (struct resp_transaction){0};
}

static void multi(struct client *client, struct slice name, struct resp_words *words)
{
    struct resp *resp = client_state(client);
    (void)name;
    (void)words;
    if (resp->multi.open) {
        resp_say_error(client, "ERR", "MULTI calls can not be nested");
        return;
    }
    resp->multi.open = true;
    resp_say(client, "OK");
}

static void discard(struct client *client, struct slice name, struct resp_words *words)
{
    struct resp *resp = client_state(client);
    (void)name;
    (void)words;
    if (!resp->multi.open) {
        resp_wrong(client, "DISCARD without MULTI");
        return;
    }
    resp_multi_forget(resp);
    resp_say(client, "OK");
}

void resp_multi_defer(struct client *client, const struct resp_command *command, struct resp_words words)
{
    struct resp *resp = client_state(client);
    const struct resp_queued queued = {
        .deferred = command, .words_at = (uint32_t)resp->multi.words.size, .words_count = words.left};
    const uint8_t *first = words.at;
    while (words.left > 0)
        (void)resp_next(&words);
    resp_queue(client, &queued, &resp->multi.words, slice_make(first, (size_t)(words.at - first)));
}

static void send_batch(struct client *client)
{
    struct resp *resp = client_state(client);
    struct buffer list = {0};
    const uint64_t place = ordered_begin(&resp->ordered);
    const uint32_t count = resp->multi.batch_count;
    const enum resp_form form = resp->multi.executing ? RESP_FORM_EXEC_DEFERRED : RESP_FORM_EXEC;
    pack_array(&list, count);
    buffer_append(&list, resp->multi.batch.data, resp->multi.batch.size);
    buffer_close(&resp->multi.batch);
    if (form == RESP_FORM_EXEC) {
        resp_keep(client, place, &resp->multi.queued);
        resp_multi_forget(resp);
    }
    resp_request(client, place, slice_text("tidelock.batch"), buffer_slice(&list), count, form, 1);
    buffer_close(&list);
}

static void exec(struct client *client, struct slice name, struct resp_words *words)
{
    struct resp *resp = client_state(client);
    (void)name;
    (void)words;
    if (!resp->multi.open) {
        resp_wrong(client, "EXEC without MULTI");
        return;
    }
    if (resp->multi.broken) {
        resp_multi_forget(resp);
        resp_say_error(client, "EXECABORT", "Transaction discarded because of previous errors.");
        return;
    }
    resp->multi.open = false;
    resp->multi.executing = resp->multi.deferred_count > 0 || resp->multi.batch_count == 0;
    if (resp->multi.batch_count > 0)
        send_batch(client);
    else
        pack_array(&resp->multi.batch, 0);
    if (resp->multi.executing)
        client_hold(client);
}

void resp_multi_finish(struct client *client)
{
    struct resp *resp = client_state(client);
    const struct resp_queued *queued = (const void *)resp->multi.queued.data;
    const size_t count = resp->multi.queued.size / sizeof *queued;
    struct pack_reader values = pack_reader_make(buffer_slice(&resp->multi.batch));
    uint32_t parts = 0;
    uint64_t place = 0;
    if (pack_read_array(&values, &parts) == STATUS_OK) {
        resp_array(resp_begin(client, &place), (uint32_t)count);
        resp_end(client, place);
        resp->exec_end = UINT64_MAX;
        for (size_t i = 0; i < count; i++) {
            const struct resp_command *command = queued[i].deferred;
            if (command == NULL) {
                resp_form_write(resp_begin(client, &place), queued[i].form, queued[i].parts, &values,
                                resp->version);
                resp_end(client, place);
                continue;
            }
            struct resp_words words = {.left = queued[i].words_count};
            if (words.left > 0)
                words.at = resp->multi.words.data + queued[i].words_at;
            command->run(client, slice_text(command->name), &words);
        }
        resp->exec_end = resp->ordered.next - 1;
    }
    resp_multi_forget(resp);
    resp_count_kept(client);
}

static void watch(struct client *client, struct slice name, struct resp_words *words)
{
    (void)name;
    (void)words;
    resp_wrong(client,
               "there is no WATCH: a command of your service reads and writes in one step; kv.cas replaces a value "
               "that is as expected");
}

static void unwatch(struct client *client, struct slice name, struct resp_words *words)
{
    (void)name;
    (void)words;
    resp_say(client, "OK");
}

/* --- answers --------------------------------------------------------------------------------------------------------------- */

/* Returns which command of the batch was refused, counted from 1; 0: unknown. */
static uint64_t refused_part(struct slice error)
{
    struct pack_reader reader = pack_reader_make(error);
    uint32_t pairs = 0;
    uint64_t number = 0;
    struct slice key;
    if (pack_read_map(&reader, &pairs) != STATUS_OK)
        return 0;
    for (uint32_t i = 0; i < pairs; i++) {
        if (pack_read_text(&reader, &key) != STATUS_OK)
            return 0;
        if (slice_equal(key, slice_text("command")))
            return pack_read_u64(&reader, &number) == STATUS_OK ? number : 0;
        if (pack_skip(&reader, PACK_DEPTH_MAX, NULL) != STATUS_OK)
            return 0;
    }
    return 0;
}

/* Says which command between MULTI and EXEC it was. */
static void refuse(struct buffer *out, const struct client_answer *answer, const struct resp_queued *queued,
                   size_t count)
{
    struct slice code = {0};
    struct slice message = {0};
    struct slice data = {0};
    struct buffer error = {0};
    char text[1200];
    const uint64_t part = refused_part(answer->value);
    size_t number = 0;
    for (uint64_t before = 0; number < count && before + queued[number].parts < part; number++)
        before += queued[number].parts;
    if (part == 0 || error_unpack(answer->value, &code, &message, &data) != STATUS_OK) {
        resp_refusal(out, answer->value, answer->definite);
        return;
    }
    snprintf(text, sizeof text, "command %zu of the transaction: %.*s", number + 1,
             (int)(message.size < 1024 ? message.size : 1024), (const char *)message.data);
    const struct pack_fields fields = pack_fields(&error);
    pack_put_text(fields, "code", code);
    pack_put_string(fields, "message", text);
    resp_refusal(out, buffer_slice(&error), answer->definite);
    buffer_close(&error);
}

void resp_multi_answer(struct client *client, const struct client_call *call, const struct client_answer *answer)
{
    struct resp *resp = client_state(client);
    const bool deferred = resp_form_of(call) == RESP_FORM_EXEC_DEFERRED;
    struct buffer kept = deferred ? (struct buffer){0} : resp_release(client, call->id);
    const struct buffer *list = deferred ? &resp->multi.queued : &kept;
    const struct resp_queued *queued = (const void *)list->data;
    const size_t count = list->size / sizeof *queued;
    struct buffer *out = resp_at(client, call->id);
    struct pack_reader values = pack_reader_make(answer->value);
    uint32_t parts = 0;
    if (!answer->ok) {
        refuse(out, answer, queued, count);
    } else if (deferred) {
        buffer_append(&resp->multi.batch, answer->value.data, answer->value.size);
    } else {
        CHECK(pack_read_array(&values, &parts) == STATUS_OK);
        resp_array(out, (uint32_t)count);
        for (size_t i = 0; i < count; i++)
            resp_form_write(out, queued[i].form, queued[i].parts, &values, resp->version);
    }
    resp_end(client, call->id);
    buffer_close(&kept);
}

const struct resp_command resp_multi_commands[] = {
    {"multi", "", 1, RESP_IMMEDIATE, RESP_NOTHING, multi},
    {"exec", "", 1, RESP_IMMEDIATE, RESP_EXECUTES, exec},
    {"discard", "", 1, RESP_IMMEDIATE, RESP_NOTHING, discard},
    {"watch", "key [key ...]", -2, RESP_IMMEDIATE, RESP_NOTHING, watch},
    {"unwatch", "", 1, 0, RESP_NOTHING, unwatch},
    {0}};
