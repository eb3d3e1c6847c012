/* wire/json_write.c - see wire/json_write.h. */
#include "wire/json_write.h"

#include <float.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/base64.h"
#include "wire/pack.h"

/* The measured time of one snprintf and strtod, which grows with the binary exponent. */
enum { TRY_NS = 450, BITS_A_NS = 3 };

/* What all parts of one value share. */
struct progress {
    size_t end;       /* writing stops soon after `out` has grown beyond so many bytes */
    uint64_t slow_ns; /* see json_write_timed */
};

static bool write_value(struct buffer *out, struct progress *progress, struct pack_reader *reader);

static void text(struct buffer *out, const char *word)
{
    buffer_append_text(out, word);
}

/* Writes digits / 10^decimals without trailing zeros after the point. */
static void write_decimal(struct buffer *out, bool negative, uint64_t digits, int decimals)
{
    char bytes[32];
    char *at = bytes + sizeof bytes;
    for (; decimals > 0 && digits % 10 == 0; decimals--)
        digits /= 10;
    for (; digits > 0 || decimals >= 0; digits /= 10) {
        *--at = (char)('0' + digits % 10);
        if (--decimals == 0)
            *--at = '.';
    }
    if (negative)
        *--at = '-';
    buffer_append(out, at, (size_t)(bytes + sizeof bytes - at));
}

void json_write_u64(struct buffer *out, uint64_t number)
{
    write_decimal(out, false, number, 0);
}

/* Does what write_number does, for a magnitude from 1e-4 to below 1e15. There %g writes no exponent, and 128 bits hold
 * the scaled number exactly. */
static void write_ordinary_number(struct buffer *out, double number)
{
    int exponent = 0;
    const uint64_t mantissa = (uint64_t)(frexp(fabs(number), &exponent) * 0x1p53);
    const int shift = 53 - exponent;
    const unsigned __int128 one = (unsigned __int128)1 << shift;
    unsigned __int128 scale = 1; /* 10^decimals, and thus the scaled distance to the next double */
    int decimals = 0;
    for (const unsigned __int128 least = one * 100000000000000; mantissa * scale < least; decimals++)
        scale *= 10;
    for (int precision = 15;; precision++, decimals++, scale *= 10) {
        const uint64_t below = (uint64_t)(mantissa * scale >> shift);
        const unsigned __int128 rest = mantissa * scale & (one - 1);
        const bool up = 2 * rest + (below & 1) > one; /* ties go to the even digit */
        if (precision == 17 || 2 * (up ? one - rest : rest) < scale) {
            write_decimal(out, number < 0, below + up, decimals);
            return;
        }
    }
}

/* Writes the shortest of 15, 16 and 17 digits that reads back as the same number. */
static void write_number(struct buffer *out, struct progress *progress, double number)
{
    char digits[40];
    if (fabs(number) >= 1e-4 && fabs(number) < 1e15) {
        write_ordinary_number(out, number);
        return;
    }
    const int exponent = isnormal(number) ? abs(ilogb(number)) : DBL_MAX_EXP;
    for (int precision = 15; precision <= 17; precision++) {
        progress->slow_ns += TRY_NS + (uint64_t)exponent / BITS_A_NS;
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

static bool write_list(struct buffer *out, struct progress *progress, struct pack_reader *reader, uint32_t count)
{
    buffer_append_byte(out, '[');
    for (uint32_t i = 0; i < count; i++) {
        if (i > 0)
            buffer_append_byte(out, ',');
        if (!write_value(out, progress, reader))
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

static bool write_pairs(struct buffer *out, struct progress *progress, struct pack_reader *reader, uint32_t count)
{
    text(out, "{\"$map\":[");
    for (uint32_t i = 0; i < count; i++) {
        struct slice key;
        if (pack_read_text(reader, &key) != STATUS_OK)
            return false;
        text(out, i > 0 ? ",[" : "[");
        write_bytes(out, progress->end, key);
        buffer_append_byte(out, ',');
        if (!write_value(out, progress, reader))
            return false;
        buffer_append_byte(out, ']');
    }
    text(out, "]}");
    return true;
}

static bool write_map(struct buffer *out, struct progress *progress, struct pack_reader *reader, uint32_t count)
{
    if (needs_pairs(*reader, count))
        return write_pairs(out, progress, reader, count);
    buffer_append_byte(out, '{');
    for (uint32_t i = 0; i < count; i++) {
        struct slice key;
        if (pack_read_text(reader, &key) != STATUS_OK)
            return false;
        if (i > 0)
            buffer_append_byte(out, ',');
        write_text(out, progress->end, key);
        buffer_append_byte(out, ':');
        if (!write_value(out, progress, reader))
            return false;
    }
    buffer_append_byte(out, '}');
    return true;
}

static bool write_value(struct buffer *out, struct progress *progress, struct pack_reader *reader)
{
    struct pack_item item;
    if (out->size > progress->end || pack_read(reader, &item) != STATUS_OK)
        return false;
    switch (item.type) {
    case PACK_NIL:
        text(out, "null");
        return true;
    case PACK_BOOLEAN:
        text(out, item.boolean ? "true" : "false");
        return true;
    case PACK_INT:
        write_decimal(out, item.integer < 0, item.integer < 0 ? -(uint64_t)item.integer : (uint64_t)item.integer,
                      0);
        return true;
    case PACK_UINT:
        write_decimal(out, false, item.natural, 0);
        return true;
    case PACK_FLOAT:
        write_number(out, progress, item.number);
        return true;
    case PACK_STR:
    case PACK_BIN:
        if (item.type == PACK_STR && pack_is_utf8(item.bytes))
            write_text(out, progress->end, item.bytes);
        else
            write_base64(out, item.bytes);
        return true;
    case PACK_ARRAY:
        return write_list(out, progress, reader, item.count);
    default:
        return write_map(out, progress, reader, item.count);
    }
}

static enum status write_checked(struct buffer *out, struct slice value, size_t bytes_max, uint64_t *slow_ns)
{
    struct pack_reader reader = pack_reader_make(value);
    const size_t start = out->size;
    struct progress progress = {.end = start + bytes_max};
    const bool written = write_value(out, &progress, &reader);
    *slow_ns += progress.slow_ns;
    if (written && out->size <= progress.end)
        return STATUS_OK;
    const enum status status = out->size > progress.end ? STATUS_TOO_LARGE : STATUS_INVALID;
    out->size = start;
    return status;
}

enum status json_write_timed(struct buffer *out, struct slice packed, size_t bytes_max, uint64_t *slow_ns)
{
    struct pack_reader reader = pack_reader_make(packed);
    struct slice value;
    const enum status status = pack_skip(&reader, PACK_DEPTH_MAX, &value);
    if (status != STATUS_OK)
        return status == STATUS_INCOMPLETE ? STATUS_INVALID : status;
    return write_checked(out, value, bytes_max, slow_ns);
}

enum status json_write_message(struct buffer *out, struct slice packed, size_t bytes_max)
{
    uint64_t unused = 0;
    return write_checked(out, packed, bytes_max, &unused);
}

enum status json_write_at_most(struct buffer *out, struct slice packed, size_t bytes_max)
{
    uint64_t unused = 0;
    return json_write_timed(out, packed, bytes_max, &unused);
}

enum status json_write(struct buffer *out, struct slice packed)
{
    return json_write_at_most(out, packed, SIZE_MAX / 2);
}
