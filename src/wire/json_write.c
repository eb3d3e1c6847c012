/* wire/json_write.c - see wire/json_write.h. */
#include "wire/json_write.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/base64.h"
#include "wire/pack.h"

/* These functions stop soon after `out` has grown beyond `end` bytes. */
static bool write_value(struct buffer *out, size_t end, struct pack_reader *reader);

static void text(struct buffer *out, const char *word)
{
    buffer_append_text(out, word);
}

/* Writes the shortest of 15, 16 and 17 digits that reads back as the same number. */
static void write_number(struct buffer *out, double number)
{
    char digits[40];
    for (int precision = 15; precision <= 17; precision++) {
        snprintf(digits, sizeof digits, "%.*g", precision, number);
        if (strtod(digits, NULL) == number)
            break;
    }
    text(out, digits);
    if (fabs(number) >= 9007199254740992.0 && strchr(digits, 'e') == NULL)
        text(out,
             /* marks a number that may be rounded: plain whole numbers of this size are refused (wire/scalar.h) */
             "e0");
}

/* True for a byte that stands for itself in a text. */
static bool is_plain(uint8_t byte)
{
    return byte >= 0x20 && byte != 0x7F && byte != '"' && byte != '\\';
}

static void write_text(struct buffer *out, size_t end, struct slice bytes)
{
    static const char hex[] = "0123456789abcdef";
    static const char plain[] = "\"\"\\\\\bb\ff\nn\rr\tt"; /* pairs: a byte, and its letter after the backslash */
    buffer_append_byte(out, '"');
    for (size_t i = 0; i < bytes.size && out->size <= end; i++) {
        const size_t from = i;
        while (i < bytes.size && is_plain(bytes.data[i]))
            i++;
        buffer_append(out, bytes.data + from, i - from);
        if (i == bytes.size)
            break;
        uint8_t byte = bytes.data[i];
        const char *pair = NULL;
        for (const char *at = plain; *at != 0 && pair == NULL; at += 2)
            pair = (uint8_t)*at == byte ? at : NULL;
        if (pair != NULL) {
            buffer_append_byte(out, '\\');
            buffer_append_byte(out, (uint8_t)pair[1]);
        } else {
            text(out, "\\u00");
            buffer_append_byte(out, (uint8_t)hex[byte >> 4]);
            buffer_append_byte(out, (uint8_t)hex[byte & 15]);
        }
    }
    buffer_append_byte(out, '"');
}

static void write_base64(struct buffer *out, struct slice bytes)
{
    text(out, "{\"$base64\":\"");
    base64_encode(bytes, BASE64_STANDARD, out);
    text(out, "\"}");
}

static bool write_list(struct buffer *out, size_t end, struct pack_reader *reader, uint32_t count)
{
    buffer_append_byte(out, '[');
    for (uint32_t i = 0; i < count; i++) {
        if (i > 0)
            buffer_append_byte(out, ',');
        if (!write_value(out, end, reader))
            return false;
    }
    buffer_append_byte(out, ']');
    return true;
}

static void write_bytes(struct buffer *out, size_t end, struct slice bytes)
{
    if (pack_is_utf8(bytes))
        write_text(out, end, bytes);
    else
        write_base64(out, bytes);
}

/* True for a map that cannot be written as an object. `reader` stands after the map's head. */
static bool needs_pairs(struct pack_reader reader, uint32_t count)
{
    struct slice key;
    for (uint32_t i = 0; i < count; i++) {
        if (pack_read_text(&reader, &key) != STATUS_OK || pack_skip(&reader, PACK_DEPTH_MAX, NULL) != STATUS_OK)
            return false;
        if (!pack_is_utf8(key) ||
            (count == 1 && (slice_equal(key, slice_text("$base64")) || slice_equal(key, slice_text("$map")))))
            return true;
    }
    return false;
}

static bool write_pairs(struct buffer *out, size_t end, struct pack_reader *reader, uint32_t count)
{
    text(out, "{\"$map\":[");
    for (uint32_t i = 0; i < count; i++) {
        struct slice key;
        if (pack_read_text(reader, &key) != STATUS_OK)
            return false;
        text(out, i > 0 ? ",[" : "[");
        write_bytes(out, end, key);
        buffer_append_byte(out, ',');
        if (!write_value(out, end, reader))
            return false;
        buffer_append_byte(out, ']');
    }
    text(out, "]}");
    return true;
}

static bool write_map(struct buffer *out, size_t end, struct pack_reader *reader, uint32_t count)
{
    if (needs_pairs(*reader, count))
        return write_pairs(out, end, reader, count);
    buffer_append_byte(out, '{');
    for (uint32_t i = 0; i < count; i++) {
        struct slice key;
        if (pack_read_text(reader, &key) != STATUS_OK)
            return false;
        if (i > 0)
            buffer_append_byte(out, ',');
        write_text(out, end, key);
        buffer_append_byte(out, ':');
        if (!write_value(out, end, reader))
            return false;
    }
    buffer_append_byte(out, '}');
    return true;
}

static bool write_value(struct buffer *out, size_t end, struct pack_reader *reader)
{
    struct pack_item item;
    char digits[32];
    if (out->size > end || pack_read(reader, &item) != STATUS_OK)
        return false;
    switch (item.type) {
    case PACK_NIL:
        text(out, "null");
        return true;
    case PACK_BOOLEAN:
        text(out, item.boolean ? "true" : "false");
        return true;
    case PACK_INT:
        snprintf(digits, sizeof digits, "%lld", (long long)item.integer);
        text(out, digits);
        return true;
    case PACK_UINT:
        snprintf(digits, sizeof digits, "%llu", (unsigned long long)item.natural);
        text(out, digits);
        return true;
    case PACK_FLOAT:
        write_number(out, item.number);
        return true;
    case PACK_STR:
    case PACK_BIN:
        if (item.type == PACK_STR && pack_is_utf8(item.bytes))
            write_text(out, end, item.bytes);
        else
            write_base64(out, item.bytes);
        return true;
    case PACK_ARRAY:
        return write_list(out, end, reader, item.count);
    default:
        return write_map(out, end, reader, item.count);
    }
}

enum status json_write_at_most(struct buffer *out, struct slice packed, size_t bytes_max)
{
    struct pack_reader reader = pack_reader_make(packed);
    struct slice value;
    size_t start = out->size;
    enum status status = pack_skip(&reader, PACK_DEPTH_MAX, &value);
    if (status != STATUS_OK)
        return status == STATUS_INCOMPLETE ? STATUS_INVALID : status;
    reader = pack_reader_make(value);
    const size_t end = start + bytes_max;
    if (write_value(out, end, &reader) && out->size <= end)
        return STATUS_OK;
    status = out->size > end ? STATUS_TOO_LARGE : STATUS_INVALID;
    out->size = start;
    return status;
}

enum status json_write(struct buffer *out, struct slice packed)
{
    return json_write_at_most(out, packed, SIZE_MAX / 2);
}
