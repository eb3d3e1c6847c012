/* net/resp/resp.c - see net/resp/resp.h. */
#include "net/resp/resp.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

#include "base/memory.h"
#include "base/trace.h"
#include "net/resp/resp_private.h"
#include "wire/error.h"

enum { SETINFO_BYTES_MAX = 1024 }; /* of the CLIENT SETINFO requests of a refused client */

static void begin(struct client *client)
{
    struct resp *resp = client_state(client);
    resp->client = client;
    resp->link = client_settings(client)->resp_clients;
    resp->next = *resp->link;
    if (resp->next != NULL)
        resp->next->link = &resp->next;
    *resp->link = resp;
    resp->version = RESP2;
    resp->order.least_early = UINT64_MAX;
    resp->number = client_number(client);
    resp->connected_at = time(NULL);
    if (client_settings(client)->resp_mount == NULL) {
        resp_wrong(client, "this node takes no Redis clients: start it with --resp MOUNT (tidelock help redis)");
        client_stop(client, "Redis clients are off");
    }
}

static void end(struct client *client)
{
    struct resp *resp = client_state(client);
    *resp->link = resp->next;
    if (resp->next != NULL)
        resp->next->link = resp->link;
    resp_channels_close(resp);
    resp_multi_forget(resp);
    for (struct resp_kept *kept = resp->kept, *next = NULL; kept != NULL; kept = next) {
        next = kept->next;
        buffer_close(&kept->bytes);
        mem_free(kept);
    }
    ordered_close(&resp->ordered);
}

/* --- requests ---------------------------------------------------------------------------------------------------------------- */

static bool is_scripting(struct slice name)
{
    static const char *const names[] = {"eval",   "eval_ro", "evalsha",  "evalsha_ro",
                                        "script", "fcall",   "fcall_ro", "function"};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
        if (resp_is(name, names[i]))
            return true;
    return false;
}

/* Finds the row of a command, and takes its subcommand from `words`. Answers with an error if there is none. */
static const struct resp_command *look_up(struct client *client, struct slice name, struct resp_words *words)
{
    const struct resp_command *command = resp_find_command(name);
    if (command == NULL) {
        resp_wrong(client, "unknown command '%.*s': %s", resp_shown(name), (const char *)name.data,
                   is_scripting(name) ? "clients cannot send scripts. Write the script as a command of a service, "
                                        "and call it as MOUNT.NAME (tidelock help services)"
                                      : "services are called as MOUNT.NAME (tidelock help redis)");
        return NULL;
    }
    if ((command->flags & RESP_SUBCOMMANDS) == 0 || words->left == 0)
        return command;
    const struct slice word = resp_next(words);
    const struct resp_command *subcommand = resp_find_subcommand(command, word);
    if (subcommand == NULL)
        resp_wrong(client, "unknown subcommand '%.*s'. This node has %s %s (tidelock help redis)", resp_shown(word),
                   (const char *)word.data, command->name, command->words);
    return subcommand;
}

/* Makes the checks that Redis makes before it runs or queues a command of `count` words. Answers with an error if one fails. */
static bool check(struct client *client, const struct resp_command *command, int count)
{
    struct resp *resp = client_state(client);
    const bool is_exec = command->effect == RESP_EXECUTES;
    const char *lead = is_exec ? "Transaction discarded because of: " : "";
    char text[200];
    if (command->arity > 0 ? count != command->arity : count < -command->arity)
        snprintf(text, sizeof text, "%swrong number of arguments for '%s' command", lead, command->name);
    else if (resp->version == RESP2 && resp->channels != NULL && (command->flags & RESP_SUBSCRIBER) == 0)
        snprintf(text, sizeof text,
                 "%sCan't execute '%s': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed "
                 "in this context",
                 lead, command->name);
    else
        return true;
    if (is_exec)
        resp_multi_forget(resp);
    resp->multi.broken = resp->multi.open;
    resp_say_error(client, is_exec ? "EXECABORT" : "ERR", text);
    return false;
}

/* Returns false if the request must wait; then it is taken again. */
static bool run(struct client *client, struct resp_words words)
{
    const struct resp *resp = client_state(client);
    const int count = (int)words.left;
    if (resp->subscribing > 0 || (resp->multi.executing && client_calls(client) > 0)) {
        client_hold(client);
        return false;
    }
    if (resp->multi.executing) {
        resp_multi_finish(client);
        return true;
    }
    const struct slice name = resp_next(&words);
    if (name.size > 0 && memchr(name.data, '.', name.size) != NULL)
        return resp_call_service(client, name, &words);
    const struct resp_command *command = look_up(client, name, &words);
    if (command == NULL || !check(client, command, count))
        return true;
    if (resp->multi.open && (command->flags & (RESP_BATCHED | RESP_IMMEDIATE)) == 0)
        resp_multi_defer(client, command, words);
    else if (resp_may_begin(client, command->effect))
        command->run(client, slice_text(command->name), &words);
    else
        return false;
    return !resp->multi.executing;
}

/* Answers what is no request, and closes the connection. */
static void refuse(struct client *client, const char *why)
{
    LOG(LOG_INFO, "net", "client %s: bad request: %s; its connection is closed",
        connection_name(client_connection(client)), why);
    resp_wrong(client, "Protocol error: %s", why);
    client_stop(client, "refused");
}

static bool is_setinfo(struct resp_words words)
{
    return words.left == 4 && resp_is(resp_next(&words), "CLIENT") && resp_is(resp_next(&words), "SETINFO");
}

/* Answers the first request of a refused client with the reason, and closes the connection. CLIENT SETINFO does not count,
 * because libraries ignore its errors. It stays in the input, so that the time limit for incomplete requests applies. */
static void take_refused(struct client *client, struct slice bytes)
{
    struct resp *resp = client_state(client);
    while (bytes.size <= SETINFO_BYTES_MAX) {
        const struct slice rest = slice_make(bytes.data + resp->answered_bytes, bytes.size - resp->answered_bytes);
        struct resp_walk walk = {0};
        const char *why = NULL;
        size_t need = 0;
        const enum status status = resp_read(rest, &walk, &need, &why);
        if (status == STATUS_INCOMPLETE)
            return;
        if (status != STATUS_OK || !is_setinfo(resp_words_make(rest, &walk)))
            break;
        resp_say(client, "OK");
        resp->answered_bytes += walk.passed;
    }
    resp_refuse(client);
    client_stop(client, "refused");
}

static size_t take(struct client *client, struct slice bytes, size_t *need)
{
    struct resp *resp = client_state(client);
    const char *why = NULL;
    if (client_is_refused(client)) {
        take_refused(client, bytes);
        return 0;
    }
    if (resp->closing)
        return bytes.size;
    struct buffer encoded = {0};
    const bool is_inline = bytes.data[0] != '*';
    const enum status status = is_inline ? resp_read_inline(bytes, &resp->walk, &encoded, &why)
                                         : resp_read(bytes, &resp->walk, need, &why);
    size_t size = 0;
    enum error_code code = ERROR_DENIED;
    const size_t seen = status == STATUS_INCOMPLETE ? bytes.size : resp->walk.passed;
    const char *denial = seen > CLIENT_UNVERIFIED_BYTES ? client_check_large(client, &code) : NULL;
    if (denial != NULL && code == ERROR_DENIED) { /* a node that is behind refuses it without losing the pipeline */
        resp_say_error(client, "NOPERM", denial);
        client_stop(client, "refused");
    } else if (status == STATUS_OK) {
        const struct resp_words words =
            is_inline ? (struct resp_words){encoded.data, resp->walk.words} : resp_words_make(bytes, &resp->walk);
        if (words.left == 0 || run(client, words)) {
            size = resp->walk.passed;
            resp->walk = (struct resp_walk){0};
        }
    } else if (status != STATUS_INCOMPLETE) {
        refuse(client, why);
    }
    buffer_close(&encoded);
    return size;
}

/* --- answers ----------------------------------------------------------------------------------------------------------------- */

/* While leadership changes, a command may be sent to several leaders, and enter the log out of turn. Then its client must
 * not rely on it as done in its turn. This may also name a command that ran in time, but only if answers changed places. */
static bool ran_out_of_turn(struct resp_order *order, uint64_t first, uint64_t place, uint64_t index)
{
    const bool out = place >= order->next ? index < order->greatest
                                          : index > order->least_early || index < order->greatest_in_turn;
    if (place != first)
        order->least_early = index < order->least_early ? index : order->least_early;
    else if (place >= order->next)
        order->least_early = UINT64_MAX; /* no answer is early any more */
    if (place == first && index > order->greatest_in_turn)
        order->greatest_in_turn = index;
    if (index > order->greatest)
        order->greatest = index;
    if (place >= order->next)
        order->next = place + 1;
    return out;
}

static void write_answer(struct client *client, const struct client_call *call, const struct client_answer *answer)
{
    const struct resp *resp = client_state(client);
    const enum resp_form form = resp_form_of(call);
    const uint32_t parts = resp_parts_of(call);
    struct pack_reader values = pack_reader_make(answer->value);
    uint32_t count = 0;
    switch (form) {
    case RESP_FORM_SILENT:
        return;
    case RESP_FORM_EXEC:
    case RESP_FORM_EXEC_DEFERRED:
        resp_multi_answer(client, call, answer);
        return;
    case RESP_FORM_SUBSCRIBED:
        resp_channel_answer(client, call, answer);
        return;
    case RESP_FORM_COMMANDS:
        resp_commands_answer(client, call, answer);
        return;
    case RESP_FORM_INFO:
        resp_info_answer(client, call, answer);
        return;
    case RESP_FORM_SCAN:
        resp_scan_answer(client, call, answer);
        return;
    case RESP_FORM_SENTINEL:
        resp_sentinel_answer(client, call, answer);
        return;
    default:
        break;
    }
    struct buffer *out = resp_at(client, call->id);
    if (!answer->ok)
        resp_form_refuse(out, form, answer, resp->version);
    else if (parts == 1 || pack_read_array(&values, &count) == STATUS_OK) /* several: the answer of a batch */
        resp_form_write(out, form, parts, &values, resp->version);
    resp_end(client, call->id);
}

static void answer_call(struct client *client, const struct client_call *call, const struct client_answer *answer)
{
    struct resp *resp = client_state(client);
    struct buffer error = {0};
    struct client_answer unknown = {0};
    if (answer->ok && answer->index > 0 && resp_has_turn(call) &&
        ran_out_of_turn(&resp->order, resp->ordered.first, call->id, answer->index)) {
        error_pack(&error, ERROR_LOST, "the leader changed, and this command did not run in its turn");
        unknown.value = buffer_slice(&error);
        answer = &unknown;
    }
    write_answer(client, call, answer);
    buffer_close(&error);
}

const struct client_protocol resp_protocol = {
    .name = "RESP",
    .calls_max = RESP_CALLS_MAX,
    .state_bytes = sizeof(struct resp),
    .begin = begin,
    .end = end,
    .take = take,
    .answer = answer_call,
    .tell = resp_channel_tell,
    .form = resp_channel_form,
};
