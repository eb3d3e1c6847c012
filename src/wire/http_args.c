/* wire/http_args.c - see wire/http_args.h. */
#include "wire/http_args.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "wire/json_read.h"
#include "wire/json_write.h"

static int hex(uint8_t digit)
{
    return digit >= '0' && digit <= '9'   ? digit - '0'
           : digit >= 'a' && digit <= 'f' ? digit - 'a' + 10
           : digit >= 'A' && digit <= 'F' ? digit - 'A' + 10
                                          : -1;
}

bool http_decode(struct slice text, bool query, struct buffer *out)
{
    uint8_t *to = buffer_reserve(out, text.size + 1);
    size_t size = 0;
    for (size_t i = 0; i < text.size; i++) {
        uint8_t byte = text.data[i];
        if (byte == '%') {
            const int high = i + 2 < text.size ? hex(text.data[i + 1]) : -1;
            const int low = high >= 0 ? hex(text.data[i + 2]) : -1;
            if (low < 0)
                return false;
            byte = (uint8_t)(high * 16 + low);
            i += 2;
        } else if (byte == '+' && query) {
            byte = ' ';
        }
        to[size++] = byte;
    }
    out->size += size;
    return true;
}

bool http_next_pair(struct slice *query, struct slice *name, struct slice *value)
{
    while (query->size > 0 && query->data[0] == '&')
        *query = slice_make(query->data + 1, query->size - 1);
    if (query->size == 0)
        return false;
    const uint8_t *end = memchr(query->data, '&', query->size);
    const size_t size = end != NULL ? (size_t)(end - query->data) : query->size;
    const uint8_t *equals = memchr(query->data, '=', size);
    const size_t name_size = equals != NULL ? (size_t)(equals - query->data) : size;
    *name = slice_make(query->data, name_size);
    *value = equals != NULL ? slice_make(equals + 1, size - name_size - 1) : (struct slice){0};
    *query = slice_make(query->data + size, query->size - size);
    return true;
}

bool http_find_pair(struct slice query, const char *name, struct slice *value)
{
    struct slice other;
    while (http_next_pair(&query, &other, value))
        if (slice_is(other, name))
            return true;
    return false;
}

bool http_query_is_live(struct slice query)
{
    struct buffer decoded = {0};
    struct slice name;
    struct slice value;
    bool live = false;
    while (!live && http_next_pair(&query, &name, &value)) {
        buffer_clear(&decoded);
        live = value.data == NULL && http_decode(name, true, &decoded) && slice_is(buffer_slice(&decoded), "live");
    }
    buffer_close(&decoded);
    return live;
}

/* -?digits, perhaps with a point and digits. */
static bool looks_like_number(struct slice word)
{
    size_t i = word.size > 0 && word.data[0] == '-';
    bool point = false;
    if (word.size > 24 || i == word.size || word.data[i] == '.' || word.data[word.size - 1] == '.')
        return false;
    for (; i < word.size; i++) {
        if (word.data[i] == '.' && !point)
            point = true;
        else if (word.data[i] < '0' || word.data[i] > '9')
            return false;
    }
    return true;
}

static bool pack_number_word(struct slice word, struct buffer *out)
{
    char text[32] = {0};
    struct buffer printed = {0};
    const size_t start = out->size;
    if (!looks_like_number(word) || slice_is(word, "-0"))
        return false;
    memcpy(text, word.data, word.size);
    const size_t digits = word.size - (text[0] == '-');
    if (digits < 16 && strchr(text, '.') == NULL && text[word.size - digits] != '0') {
        pack_i64(out, strtoll(text, NULL, 10)); /* the usual case */
        return true;
    }
    pack_number(out, strtod(text, NULL));
    const bool same = json_write(&printed, slice_make(out->data + start, out->size - start)) == STATUS_OK &&
                      slice_equal(buffer_slice(&printed), word);
    buffer_close(&printed);
    if (same)
        return true;
    out->size = start;
    return false;
}

void http_pack_word(struct slice word, struct buffer *out)
{
    if (slice_is(word, "true") || slice_is(word, "false"))
        pack_boolean(out, word.size == 4);
    else if (!pack_number_word(word, out))
        pack_text(out, word);
}

/* True if a map of `count` pairs has the name. */
static bool has_name(struct slice pairs, uint32_t count, struct slice name)
{
    struct pack_reader reader = pack_reader_make(pairs);
    struct slice other;
    for (uint32_t i = 0; i < count; i++) {
        if (pack_read_text(&reader, &other) != STATUS_OK || pack_skip(&reader, PACK_DEPTH_MAX, NULL) != STATUS_OK)
            return false;
        if (slice_equal(name, other))
            return true;
    }
    return false;
}

static bool wrong(char why[HTTP_WHY_BYTES], struct slice name, const char *what)
{
    snprintf(why, HTTP_WHY_BYTES, "in the address, %.*s %s", (int)(name.size < 100 ? name.size : 100),
             (const char *)name.data, what);
    return false;
}

/* A query, as far as it was read. */
struct reading {
    struct http_options *options;
    struct buffer text; /* of one pair: its name and its value, if one has to be decoded */
    uint32_t count;     /* arguments by name */
    struct buffer *args;
    size_t pairs; /* where they begin in `args`, behind the heads of a list and a map */
    bool listed;  /* args=[...] was there */
};

/* Heads of a list of one map. */
enum { HEADS = 4 };

static bool read_list(struct reading *reading, struct slice text, char why[HTTP_WHY_BYTES])
{
    char said[JSON_WHY_BYTES];
    if (reading->listed)
        return wrong(why, slice_text("args"), "is given twice");
    if (reading->count > 0)
        return wrong(why, slice_text("args"), "has all arguments: give none by name beside it");
    reading->listed = true;
    if (text.size > 0 && text.data[0] == '[' &&
        json_to_pack(text, JSON_NULL_ARGUMENTS, NUMBER_LONG, reading->args) == NULL)
        return true;
    json_say(text, JSON_NULL_ARGUMENTS, NUMBER_LONG, said);
    return wrong(why, slice_text("args"),
                 text.size > 0 && text.data[0] == '[' ? said : "must be a list in JSON, like args=[\"a\",1]");
}

static bool read_mode(struct http_options *options, struct slice value)
{
    for (enum request_read read = READ_LINEARIZABLE; read <= READ_STALE; read++)
        if (slice_is(value, request_read_name(read))) {
            options->read = read;
            options->has_read = true;
            return true;
        }
    return false; /* so it is an argument of this name */
}

/* Replaces the escapes of a name and a value, if there are any. */
static bool decode_pair(struct reading *reading, struct slice *name, struct slice *value)
{
    const size_t size =
        (size_t)(value->data != NULL ? value->data + value->size - name->data : (ptrdiff_t)name->size);
    if (memchr(name->data, '%', size) == NULL && memchr(name->data, '+', size) == NULL)
        return true;
    buffer_clear(&reading->text);
    bool good = http_decode(*name, true, &reading->text);
    const size_t name_size = reading->text.size;
    good = good && http_decode(*value, true, &reading->text);
    if (!good)
        return false;
    if (value->data != NULL)
        *value = slice_make(reading->text.data + name_size, reading->text.size - name_size);
    *name = slice_make(reading->text.data, name_size);
    return true;
}

static bool read_pair(struct reading *reading, struct slice name, struct slice value, char why[HTTP_WHY_BYTES])
{
    const bool bare = value.data == NULL;
    if (!decode_pair(reading, &name, &value))
        return wrong(why, name, "has a % that no two hex digits follow; write a % as %25");
    if (slice_is(name, "args") && value.size > 0 && value.data[0] == '[')
        return read_list(reading, value, why);
    if ((slice_is(name, "live") && bare) || (slice_is(name, HTTP_TOKEN_NAME) && reading->options->live))
        return true;
    if (slice_is(name, "read") && read_mode(reading->options, value))
        return true;
    if (reading->listed)
        return wrong(why, slice_text("args"), "has all arguments: give none by name beside it");
    if (reading->count >= HTTP_NAMES_MAX)
        return wrong(why, name, "is one argument too many");
    const struct slice pairs =
        slice_make(reading->args->data + reading->pairs, reading->args->size - reading->pairs);
    if (has_name(pairs, reading->count, name))
        return wrong(why, name, "is given twice; write a list as JSON: [\"a\",\"b\"]");
    pack_text(reading->args, name);
    if (bare)
        pack_boolean(reading->args, true);
    else
        http_pack_word(value, reading->args);
    reading->count++;
    return true;
}

bool http_args_of_query(struct slice query, struct http_options *options, struct buffer *args,
                        char why[HTTP_WHY_BYTES])
{
    static const uint8_t heads[HEADS] = {0x91, 0xDE, 0, 0};
    struct reading reading = {.options = options, .args = args, .pairs = args->size + HEADS};
    const size_t start = args->size;
    struct slice name;
    struct slice value;
    bool good = true;
    *options = (struct http_options){.live = http_query_is_live(query)};
    buffer_append(args, heads, HEADS);
    while (good && http_next_pair(&query, &name, &value))
        good = read_pair(&reading, name, value, why);
    options->by_name = reading.count > 0;
    if (reading.listed) { /* without the heads */
        memmove(args->data + start, args->data + start + HEADS, args->size - start - HEADS);
        args->size -= HEADS;
    } else if (reading.count == 0) {
        args->size = start;
        pack_array(args, 0);
    } else {
        args->data[start + HEADS - 1] = (uint8_t)reading.count;
    }
    buffer_close(&reading.text);
    return good;
}

bool http_args_of_body(struct slice body, bool *by_name, struct buffer *args, char why[HTTP_WHY_BYTES])
{
    size_t at = 0;
    *by_name = false;
    while (at < body.size && memchr(" \t\r\n", body.data[at], 4) != NULL)
        at++;
    if (at == body.size) {
        pack_array(args, 0);
        return true;
    }
    *by_name = body.data[at] == '{';
    if (*by_name)
        pack_array(args, 1);
    if ((body.data[at] == '{' || body.data[at] == '[') &&
        json_to_pack(body, JSON_NULL_ARGUMENTS, NUMBER_LONG, args) == NULL)
        return true;
    char said[JSON_WHY_BYTES];
    json_say(body, JSON_NULL_ARGUMENTS, NUMBER_LONG, said);
    if (body.data[at] == '{' || body.data[at] == '[')
        snprintf(why, HTTP_WHY_BYTES, "the body %s", said);
    else
        snprintf(why, HTTP_WHY_BYTES,
                 "the body must be a list of arguments, like [\"a\",1], or an object with their names");
    return false;
}
