/* net/resp/channel.c - SUBSCRIBE MOUNT.TOPIC and PSUBSCRIBE MOUNT.*: events of a service (node/watch.h). See
 * net/resp/resp_private.h.
 *
 * A message is a JSON object: {"data":DATA,"id":ID,"key":KEY}. Sentinel's channels, such as +switch-master, have no watch:
 * net/resp/sentinel.c publishes on them.
 *
 * Client libraries subscribe again after they have lost a connection, and at no other time. Some forget a channel when they get an
 * error for it, or fail at an error that answers no request. So when a watch ends, or is refused for a temporary reason, the
 * connection is closed without an error.
 */
#include <fnmatch.h>
#include <stdio.h>
#include <string.h>

#include "base/memory.h"
#include "net/resp/resp_private.h"
#include "wire/error.h"
#include "wire/json_write.h"

enum { SENTINEL_NAME_BYTES = 64 }; /* of a channel or pattern of Sentinel, with the zero */

/* Sentinel's channels begin with a sign, and so do patterns for them. node-redis also asks for one without its sign. */
static bool is_sentinels(struct slice name, bool by_pattern)
{
    if (name.size == 0 || name.size >= SENTINEL_NAME_BYTES || memchr(name.data, '.', name.size) != NULL ||
        memchr(name.data, 0, name.size) != NULL)
        return false;
    return strchr(by_pattern ? "+-[*?" : "+-", name.data[0]) != NULL ||
           slice_equal(name, slice_text("switch-master"));
}

static struct resp_channel *find(struct resp *resp, struct slice name, bool by_pattern)
{
    for (struct resp_channel *channel = resp->channels; channel != NULL; channel = channel->next)
        if (channel->by_pattern == by_pattern && slice_equal(channel->name, name))
            return channel;
    return NULL;
}

uint32_t resp_channels_count(const struct resp *resp, bool by_pattern)
{
    uint32_t count = 0;
    for (const struct resp_channel *channel = resp->channels; channel != NULL; channel = channel->next)
        count += channel->by_pattern == by_pattern;
    return count;
}

static uint32_t count_all(const struct resp *resp)
{
    return resp_channels_count(resp, true) + resp_channels_count(resp, false);
}

static void disconnect(struct client *client, const char *why)
{
    struct resp *resp = client_state(client);
    resp->closing = true;
    client_end(client, why);
}

static void drop(struct resp *resp, struct resp_channel *channel)
{
    struct resp_channel **at = &resp->channels;
    while (*at != channel)
        at = &(*at)->next;
    *at = channel->next;
    mem_free(channel);
}

/* Writes what a client expects for each channel of `command`; `name` without data: none. */
static void confirm(struct buffer *out, const struct resp *resp, struct slice command, struct slice name,
                    uint32_t count)
{
    resp_push(out, 3, resp->version);
    resp_text(out, command);
    if (name.data == NULL)
        resp_null(out, resp->version);
    else
        resp_text(out, name);
    resp_integer(out, count);
}

static void confirm_at_once(struct client *client, struct slice command, struct slice name, uint32_t count)
{
    uint64_t place = 0;
    struct buffer *out = resp_begin(client, &place);
    confirm(out, client_state(client), command, name, count);
    resp_end(client, place);
}

/* --- beginning --------------------------------------------------------------------------------------------------------------- */

/* Splits MOUNT.TOPIC or MOUNT.*. */
static bool split(struct slice name, bool by_pattern, struct slice *mount, struct slice *topic)
{
    const uint8_t *dot = name.size > 0 ? memchr(name.data, '.', name.size) : NULL;
    if (dot == NULL || dot == name.data)
        return false;
    *mount = slice_make(name.data, (size_t)(dot - name.data));
    *topic = slice_make(dot + 1, name.size - mount->size - 1);
    return by_pattern ? slice_equal(*topic, slice_text("*")) : topic->size > 0;
}

/* Checks all channels of a command before any begins, because a client expects only one error. */
static bool check_names(struct client *client, struct resp_words words, bool by_pattern)
{
    struct resp *resp = client_state(client);
    uint32_t count = count_all(resp);
    while (words.left > 0) {
        const struct slice name = resp_next(&words);
        struct slice mount, topic;
        if (!is_sentinels(name, by_pattern) && !split(name, by_pattern, &mount, &topic)) {
            resp_wrong(client, by_pattern
                                   ? "a pattern is MOUNT.*, all events of a service"
                                   : "a channel is MOUNT.TOPIC: the events that a service emits as this topic");
            return false;
        }
        count += find(resp, name, by_pattern) == NULL;
    }
    if (count > RESP_CHANNELS_MAX)
        resp_wrong(client, "a client has at most %d channels: PSUBSCRIBE MOUNT.* has all of a service",
                   RESP_CHANNELS_MAX);
    return count <= RESP_CHANNELS_MAX;
}

/* Adds a channel, and asks for its watch. The confirmation is written now, with the present count, and kept for the answer. */
static void begin_one(struct client *client, struct slice command, struct slice name, bool by_pattern,
                      uint64_t first_place)
{
    struct resp *resp = client_state(client);
    struct slice mount = {0};
    struct slice topic = {0};
    struct buffer bytes = {0};
    struct resp_channel *channel = mem_zalloc(1, sizeof *channel + name.size);
    memcpy(channel + 1, name.data, name.size);
    *channel = (struct resp_channel){.id = ordered_begin(&resp->ordered),
                                     .command = first_place,
                                     .by_pattern = by_pattern,
                                     .name = slice_make(channel + 1, name.size),
                                     .next = resp->channels};
    resp->channels = channel;
    resp->subscribing++;
    confirm(&bytes, resp, command, name, count_all(resp));
    resp_keep(client, channel->id, &bytes);
    /* For a channel of Sentinel, the request only checks that the client may ask what SENTINEL answers. */
    const bool watches = split(name, by_pattern, &mount, &topic);
    const uint32_t args_count = !watches ? 0 : by_pattern ? 1 : 2;
    pack_array(&bytes, args_count);
    if (args_count > 0)
        pack_text(&bytes, mount);
    if (args_count > 1)
        pack_text(&bytes, topic);
    resp_request(client, channel->id, slice_text(watches ? "tidelock.watch" : "tidelock.status"),
                 buffer_slice(&bytes), args_count, RESP_FORM_SUBSCRIBED, 1);
    buffer_close(&bytes);
}

static void subscribe(struct client *client, struct slice command, struct resp_words *words)
{
    struct resp *resp = client_state(client);
    const bool by_pattern = resp_is(command, "PSUBSCRIBE");
    const uint64_t first_place = resp->ordered.next;
    if (!check_names(client, *words, by_pattern))
        return;
    while (words->left > 0 && !resp->closing && resp->refused_subscribe != first_place + 1) {
        const struct slice name = resp_next(words);
        if (find(resp, name, by_pattern) != NULL)
            confirm_at_once(client, command, name, count_all(resp));
        else
            begin_one(client, command, name, by_pattern, first_place);
    }
}

/* --- ending ------------------------------------------------------------------------------------------------------------------ */

/* Ends a watch. The node sends its remaining events during this call. */
static void end_watch(struct client *client, const struct resp_channel *channel)
{
    struct buffer args = {0};
    if (is_sentinels(channel->name, channel->by_pattern))
        return;
    pack_array(&args, 1);
    pack_u64(&args, channel->id);
    resp_request(client, 0, slice_text("tidelock.unwatch"), buffer_slice(&args), 1, RESP_FORM_SILENT, 1);
    buffer_close(&args);
}

static void end_one(struct client *client, struct slice command, struct resp_channel *channel)
{
    struct resp *resp = client_state(client);
    end_watch(client, channel);
    confirm_at_once(client, command, channel->name, count_all(resp) - 1);
    drop(resp, channel);
}

static void unsubscribe(struct client *client, struct slice command, struct resp_words *words)
{
    struct resp *resp = client_state(client);
    const bool by_pattern = resp_is(command, "PUNSUBSCRIBE");
    if (words->left == 0 && resp_channels_count(resp, by_pattern) == 0)
        confirm_at_once(client, command, (struct slice){0}, count_all(resp));
    for (struct resp_channel *channel = resp->channels, *next = NULL; words->left == 0 && channel != NULL;
         channel = next) {
        next = channel->next;
        if (channel->by_pattern == by_pattern)
            end_one(client, command, channel);
    }
    while (words->left > 0) {
        const struct slice name = resp_next(words);
        struct resp_channel *channel = find(resp, name, by_pattern);
        if (channel == NULL)
            confirm_at_once(client, command, name, count_all(resp));
        else
            end_one(client, command, channel);
    }
}

void resp_channels_end(struct client *client)
{
    struct resp *resp = client_state(client);
    while (resp->channels != NULL) {
        end_watch(client, resp->channels);
        drop(resp, resp->channels);
    }
}

/* --- answers and events --------------------------------------------------------------------------------------------------------- */

static struct resp_channel *find_by_id(const struct resp *resp, uint64_t id)
{
    struct resp_channel *channel = resp->channels;
    while (channel != NULL && channel->id != id)
        channel = channel->next;
    return channel;
}

bool resp_is_temporary(struct slice error)
{
    struct slice code, message, data;
    if (error_unpack(error, &code, &message, &data) != STATUS_OK)
        return false;
    const struct error_row *row = error_row_named((const char *)code.data, code.size);
    return row != NULL && (!row->definite || row->http_status == 503);
}

void resp_channel_answer(struct client *client, const struct client_call *call, const struct client_answer *answer)
{
    struct resp *resp = client_state(client);
    struct resp_channel *channel = find_by_id(resp, call->id); /* NULL: the same transaction has unsubscribed */
    struct buffer confirmation = resp_release(client, call->id);
    struct buffer *out = resp_at(client, call->id);
    resp->subscribing--;
    if (answer->ok || channel == NULL) {
        buffer_append(out, confirmation.data, confirmation.size);
    } else if (resp_is_temporary(answer->value)) {
        buffer_close(&confirmation);
        disconnect(client, "this node cannot begin a subscription now");
        return; /* the place stays open, so that no later answer is taken for this one */
    } else {
        if (resp->refused_subscribe != channel->command + 1)
            resp_refusal(out, answer->value, answer->definite);
        resp->refused_subscribe = channel->command + 1;
        drop(resp, channel);
    }
    buffer_close(&confirmation);
    resp_end(client, call->id);
}

/* Writes an event: [id, topic, key, data] */
static void write_event(struct buffer *out, const struct resp *resp, const struct resp_channel *channel,
                        struct slice params)
{
    struct pack_reader reader = pack_reader_make(params);
    struct slice part[4] = {0};
    uint32_t count = 0;
    struct buffer map = {0};
    struct buffer text = {0};
    bool good = pack_read_array(&reader, &count) == STATUS_OK && count == 4;
    for (size_t i = 0; i < 4 && good; i++)
        good = pack_skip(&reader, PACK_DEPTH_MAX, &part[i]) == STATUS_OK;
    const struct pack_fields fields = pack_fields(&map);
    pack_put_packed(fields, "data", part[3]);
    pack_put_packed(fields, "id", part[0]);
    pack_put_packed(fields, "key", part[2]);
    struct slice topic = {0};
    struct pack_reader inside = pack_reader_make(part[1]);
    if (good && pack_read_text(&inside, &topic) == STATUS_OK &&
        json_write(&text, buffer_slice(&map)) == STATUS_OK) {
        resp_push(out, channel->by_pattern ? 4 : 3, resp->version);
        resp_text(out, slice_text(channel->by_pattern ? "pmessage" : "message"));
        resp_text(out, channel->name);
        if (channel->by_pattern) { /* the channel: the pattern with the topic in place of * */
            buffer_clear(&map);
            buffer_append(&map, channel->name.data, channel->name.size - 1);
            buffer_append(&map, topic.data, topic.size);
            resp_text(out, buffer_slice(&map));
        }
        resp_text(out, buffer_slice(&text));
    }
    buffer_close(&map);
    buffer_close(&text);
}

void resp_channel_tell(struct client *client, const struct client_notice *notice)
{
    const struct resp *resp = client_state(client);
    const struct resp_channel *channel = find_by_id(resp, notice->id);
    uint64_t place = 0;
    if (strcmp(notice->method, "tidelock.watch_end") == 0) {
        disconnect(client, "its subscription cannot continue");
    } else if (channel != NULL && strcmp(notice->method, "tidelock.event") == 0) {
        write_event(resp_between(client, channel->id, &place), resp, channel, notice->params);
        resp_between_end(client, place);
    }
}

void resp_channel_publish(struct client *client, const char *name, const char *message)
{
    const struct resp *resp = client_state(client);
    for (const struct resp_channel *channel = resp->channels; channel != NULL; channel = channel->next) {
        char wanted[SENTINEL_NAME_BYTES];
        uint64_t place = 0;
        if (resp->closing || !is_sentinels(channel->name, channel->by_pattern))
            continue;
        snprintf(wanted, sizeof wanted, "%.*s", (int)channel->name.size, (const char *)channel->name.data);
        if ((channel->by_pattern ? fnmatch(wanted, name, 0) : strcmp(wanted, name)) != 0)
            continue;
        struct buffer *out = resp_between(client, channel->id, &place);
        resp_push(out, channel->by_pattern ? 4 : 3, resp->version);
        resp_text(out, slice_text(channel->by_pattern ? "pmessage" : "message"));
        if (channel->by_pattern)
            resp_text(out, channel->name);
        resp_text(out, slice_text(name));
        resp_text(out, slice_text(message));
        resp_between_end(client, place);
    }
}

/* The event decides the channel's name, so only the kind of subscription and the protocol's version can differ. */
uint32_t resp_channel_form(struct client *client, const struct client_notice *notice)
{
    const struct resp *resp = client_state(client);
    const struct resp_channel *channel = find_by_id(resp, notice->id);
    if (channel == NULL)
        return CLIENT_FORM_NONE;
    return CLIENT_FORM_RESP + (channel->by_pattern ? 1U : 0U) + (resp->version == RESP2 ? 0U : 2U);
}

void resp_channels_close(struct resp *resp)
{
    while (resp->channels != NULL)
        drop(resp, resp->channels);
}

const struct resp_command resp_channel_commands[] = {
    {"subscribe", "mount.topic [mount.topic ...]", -2, RESP_SUBSCRIBER, RESP_READS, subscribe},
    {"psubscribe", "mount.* [mount.* ...]", -2, RESP_SUBSCRIBER, RESP_READS, subscribe},
    {"unsubscribe", "[mount.topic ...]", -1, RESP_SUBSCRIBER, RESP_READS, unsubscribe},
    {"punsubscribe", "[mount.* ...]", -1, RESP_SUBSCRIBER, RESP_READS, unsubscribe},
    {0}};
