/* library/codec.c - see library/codec.h. */
#include "library/codec.h"

#include <stdio.h>

#include "base/check.h"
#include "node/thread.h"
#include "wire/json_read.h"
#include "wire/json_write.h"
#include "wire/request.h"

enum {
    PACKED_UINT32 = 0xce,
    ID_OFFSET = 3,                       /* of the four bytes of a request's id */
    UNWATCH_IDS = TIDELOCK_REQUESTS_MAX, /* the request that cancels a stream has this id plus the stream's slot */
};

static const uint8_t packed_nil = 0xc0;

static struct pack_item item_of(struct slice value);

/* --- requests ------------------------------------------------------------------------------------------------- */

static bool refuse(struct buffer *out, enum error_code code, const char *sentence)
{
    buffer_clear(out);
    error_pack(out, code, sentence);
    return false;
}

static void pack_placeholder(struct buffer *out)
{
    static const uint8_t number[5] = {PACKED_UINT32};
    buffer_append(out, number, sizeof number);
}

static void pack_optional(struct buffer *out, const char *string)
{
    if (string != NULL)
        pack_text(out, slice_text(string));
    else
        pack_nil(out);
}

/* The node could not find the end of a request with malformed arguments, so they are checked here. */
static bool pack_arguments(struct buffer *out, const char *args, const struct tidelock_request_options *options)
{
    if (args == NULL) {
        pack_array(out, 0);
        return true;
    }
    const struct slice bytes =
        options->msgpack || options->args_size > 0 ? slice_make(args, options->args_size) : slice_text(args);
    if (bytes.size > TIDELOCK_QUEUE_BYTES_MAX)
        return refuse(out, ERROR_TOO_LARGE, "the arguments are too large (tidelock help limits)");
    if (options->msgpack) {
        buffer_append(out, bytes.data, bytes.size);
        return pack_check(bytes) == STATUS_OK ||
               refuse(out, ERROR_BAD_ARGS, "the arguments must be one MessagePack list of args_size bytes");
    }
    char why[JSON_WHY_BYTES];
    char sentence[JSON_WHY_BYTES + 20];
    const struct number_mode mode = number_mode_reset(); /* this is the program's thread */
    const bool valid = json_to_pack(bytes, JSON_NULL_ARGUMENTS, NUMBER_LONG, out) == NULL;
    if (!valid)
        json_say(bytes, JSON_NULL_ARGUMENTS, NUMBER_LONG, why);
    number_mode_restore(&mode);
    if (valid)
        return true;
    snprintf(sentence, sizeof sentence, "the arguments %s", why);
    return refuse(out, ERROR_BAD_ARGS, sentence);
}

static void pack_options(struct buffer *out, enum call_kind kind, const struct tidelock_request_options *options)
{
    const struct pack_fields map = pack_fields(out);
    if (kind == CALL_QUERY)
        pack_put_boolean(map, "query", true);
    if (options->read != TIDELOCK_LINEARIZABLE)
        pack_put_string(map, "read", request_read_name((enum request_read)options->read));
    if (options->session != NULL)
        pack_put_string(map, "session", options->session);
    if (options->seq != 0)
        pack_put_u64(map, "seq", options->seq);
    if (options->done_below != 0)
        pack_put_u64(map, "done_below", options->done_below);
    if (options->traceparent != NULL)
        pack_put_string(map, "traceparent", options->traceparent);
    pack_placeholder(pack_put(map, "timeout_ms"));
}

bool codec_request(struct buffer *out, enum call_kind kind, const char *name, const char *args,
                   const struct tidelock_request_options *options)
{
    if (name == NULL)
        return refuse(out, ERROR_BAD_REQUEST, "the name is NULL: give one like \"kv.set\"");
    if (options->read < TIDELOCK_LINEARIZABLE || options->read > TIDELOCK_STALE)
        return refuse(out, ERROR_BAD_REQUEST, "the option read must be an enum tidelock_read");
    if (options->timeout_ms > REQUEST_TIMEOUT_MS_MAX)
        return refuse(out, ERROR_BAD_REQUEST, "timeout_ms must be at most 600000");
    /* Their notifications would arrive for a slot that is free, or that belongs to another request. */
    if (strcmp(name, "tidelock.live") == 0 || strcmp(name, "tidelock.watch") == 0 ||
        strcmp(name, "tidelock.unwatch") == 0)
        return refuse(out, ERROR_BAD_REQUEST, "use tidelock_live, tidelock_watch and tidelock_cancel for streams");
    /* The node closes the connection after a wrong token, and all other requests would be lost with it. */
    if (strcmp(name, "tidelock.auth") == 0)
        return refuse(out, ERROR_BAD_REQUEST, "the program has the rights of the key's holder, and needs no token");
    if (kind == CALL_WATCH && strchr(name, '.') != NULL)
        return refuse(out, ERROR_BAD_REQUEST, "give the mount and the topic separately, like \"kv\", \"expired\"");
    const char *method = kind == CALL_LIVE ? "tidelock.live" : kind == CALL_WATCH ? "tidelock.watch" : name;
    pack_array(out, 5);
    pack_u64(out, 0);
    pack_placeholder(out);
    pack_text(out, slice_text(method));
    if (kind == CALL_LIVE || kind == CALL_WATCH) {
        pack_array(out, kind == CALL_WATCH ? 6 : options->from != NULL ? 3 : 2);
        pack_text(out, slice_text(name));
    }
    const size_t args_at = out->size;
    if (kind == CALL_WATCH) {
        pack_optional(out, args);
        pack_optional(out, options->prefix);
        pack_optional(out, options->from);
        pack_boolean(out, false); /* positions */
        pack_boolean(out, true);  /* tagged */
    } else if (!pack_arguments(out, args, options)) {
        return false;
    } else if (item_of(slice_make(out->data + args_at, out->size - args_at)).type != PACK_ARRAY) {
        return refuse(out, ERROR_BAD_ARGS,
                      "the arguments must be a list, even if there is only one: [{\"id\": 1}]");
    }
    if (kind == CALL_LIVE && options->from != NULL)
        pack_text(out, slice_text(options->from));
    pack_options(out, kind, options);
    /* The node closes the connection of a request that is far too large, and all other requests would be lost with it. */
    if (out->size > REQUEST_BYTES_MAX && out->size > request_args_max(slice_text(method)))
        return refuse(out, ERROR_TOO_LARGE, "the arguments are too large (tidelock help limits)");
    return true;
}

static void put_u32(uint8_t *at, uint32_t number)
{
    for (int i = 0; i < 4; i++)
        at[i] = (uint8_t)(number >> (24 - 8 * i));
}

void codec_address(struct buffer *request, uint32_t slot, uint32_t timeout_ms)
{
    put_u32(request->data + ID_OFFSET, slot);
    put_u32(request->data + request->size - 4, timeout_ms);
}

void codec_unwatch(struct buffer *out, uint32_t slot)
{
    pack_array(out, 4);
    pack_u64(out, 0);
    pack_u64(out, UNWATCH_IDS + slot);
    pack_name(out, "tidelock.unwatch");
    pack_array(out, 1);
    pack_u64(out, slot);
}

void codec_refusal(struct buffer *out, uint32_t slot, struct slice error, bool definite)
{
    response_error(out, &(struct request){.id = slot, .has_options = true}, error, definite, 0);
}

/* --- answers -------------------------------------------------------------------------------------------------- */

/* Reads a scalar, or the head of a list or map. */
static struct pack_item next_item(struct pack_reader *reader)
{
    struct pack_item item = {0};
    CHECK(pack_read(reader, &item) == STATUS_OK);
    return item;
}

/* Returns a zeroed item for an empty slice. */
static struct pack_item item_of(struct slice value)
{
    if (value.size == 0)
        return (struct pack_item){0};
    struct pack_reader reader = pack_reader_make(value);
    return next_item(&reader);
}

static struct incoming read_notification(struct slice method, struct slice params)
{
    struct incoming message = {.kind = INCOMING_NOTIFICATION, .value = params};
    struct pack_reader reader = pack_reader_make(params);
    uint32_t count = next_item(&reader).count;
    if (slice_equal(method, slice_text("tidelock.goodbye")))
        return (struct incoming){.kind = INCOMING_GOODBYE};
    const struct slice first = pack_own_next(&reader);
    struct slice slot = first;
    message.ends = slice_equal(method, slice_text("tidelock.live_end"));
    if (message.ends || slice_equal(method, slice_text("tidelock.live"))) {
        slot = pack_own_field(first, "live");
        message.value = first;
        message.error = pack_own_field(first, "error");
    } else {
        while (--count > 0) /* the tag of a watch is the last parameter */
            slot = pack_own_next(&reader);
        message.ends = slice_equal(method, slice_text("tidelock.watch_end"));
        message.error = message.ends ? first : message.error;
    }
    message.slot = (uint64_t)item_of(slot).integer;
    return message;
}

struct incoming codec_read(struct slice bytes)
{
    const size_t head = 2; /* of the list, and the message's type */
    struct pack_reader reader = pack_reader_make(slice_make(bytes.data + head, bytes.size - head));
    const struct pack_item second = next_item(&reader);
    if (second.type == PACK_STR)
        return read_notification(second.bytes, pack_rest(&reader));
    struct incoming message = {.kind = INCOMING_RESPONSE, .slot = (uint64_t)second.integer};
    if (message.slot >= UNWATCH_IDS)
        return (struct incoming){.kind = INCOMING_UNWATCHED, .slot = message.slot - UNWATCH_IDS, .ends = true};
    message.ends = *reader.at != packed_nil;
    if (message.ends)
        message.error = pack_own_next(&reader);
    else
        reader.at++;
    message.value = pack_own_next(&reader);
    message.index = (uint64_t)item_of(pack_rest(&reader)).integer;
    return message;
}

/* Appends the bytes and a zero. Returns their offset, because the buffer may still move. */
static size_t add_string(struct buffer *strings, struct slice bytes)
{
    buffer_append(strings, bytes.data, bytes.size);
    buffer_append_byte(strings, 0);
    return strings->size - bytes.size - 1;
}

struct tidelock_answer codec_answer(const struct incoming *message, const struct call *call, struct buffer *strings)
{
    struct tidelock_answer answer = {
        .id = call->id, .index = message->index, .last = message->ends || call->kind < CALL_LIVE};
    struct slice value = message->value, error = message->error, position = {0}, code = {0}, sentence = {0};
    struct buffer event = {0};
    if (call->cancelled) {
        code = slice_text("CANCELLED");
        sentence = slice_text("the program has cancelled this stream");
        error.size = value.size = 0;
        answer.definite = true;
    } else if (call->kind == CALL_LIVE && !answer.last) {
        position = pack_own_field(value, "id");
        answer.index = (uint64_t)item_of(pack_own_field(value, "index")).integer;
        answer.unchanged = pack_own_field(value, "known").size > 0;
        error = pack_own_field(value, "error");
        value = pack_own_field(value, "value");
    } else if (call->kind == CALL_WATCH && !answer.last && message->kind == INCOMING_RESPONSE) {
        position = pack_own_field(value, "from");
        value.size = 0;
    } else if (call->kind == CALL_WATCH && !answer.last) {
        struct pack_reader reader = pack_reader_make(value);
        (void)next_item(&reader);
        position = pack_own_next(&reader);
        pack_array(&event, 3);
        for (int i = 0; i < 3; i++) {
            value = pack_own_next(&reader);
            buffer_append(&event, value.data, value.size);
        }
        value = buffer_slice(&event);
    }
    if (error.size > 0) {
        code = item_of(pack_own_field(error, "code")).bytes;
        sentence = item_of(pack_own_field(error, "message")).bytes;
        value = pack_own_field(error, "data");
        answer.command = (uint32_t)item_of(pack_own_field(error, "command")).integer;
        answer.definite = call->kind != CALL_COMMAND || item_of(pack_own_field(error, "definite")).boolean;
    }
    if (value.size == 0)
        value = slice_make(&packed_nil, 1);
    buffer_clear(strings);
    if (call->msgpack) {
        buffer_append(strings, value.data, value.size);
    } else {
        const struct number_mode mode = number_mode_reset();
        CHECK(json_write_message(strings, value, SIZE_MAX / 2) == STATUS_OK);
        number_mode_restore(&mode);
    }
    buffer_close(&event);
    answer.size = add_string(strings, (struct slice){0});
    const size_t code_at = add_string(strings, code);
    const size_t sentence_at = add_string(strings, sentence);
    const size_t position_at = add_string(strings, item_of(position).bytes);
    answer.value = (const char *)strings->data;
    answer.code = code.size > 0 ? answer.value + code_at : NULL;
    answer.message = code.size > 0 ? answer.value + sentence_at : NULL;
    answer.position = position.size > 0 ? answer.value + position_at : NULL;
    return answer;
}
