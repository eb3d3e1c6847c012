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

static bool write_item(struct buffer *out, struct progress *progress, struct pack_reader *reader);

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
    size_t size = 1;
    for (uint64_t rest = number; rest >= 10; rest /= 10)
        size++;
    uint8_t *at = buffer_reserve(out, size);
    out->size += size;
    for (; size > 0; number /= 10)
        at[--size] = (uint8_t)('0' + number % 10);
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

/* Returns 0 if all eight bytes are plain, and ASCII. Each term sets the high bit of one kind of byte that is not. */
static inline uint64_t special_bytes(uint64_t word)
{
    const uint64_t ones = UINT64_MAX / 0xFF;
    return (word | (word + ones) | (word - ones * 0x20) | ((word ^ ones * '"') - ones) |
            ((word ^ ones * '\\') - ones)) &
           ones * 0x80;
}

/* Writes a text whose bytes are all plain ASCII, as most are. Returns false, and writes nothing, for any other. */
__attribute__((always_inline)) static inline bool write_plain(struct buffer *out, struct slice bytes)
{
    uint64_t word = 0;
    uint8_t *to = buffer_reserve(out, bytes.size + 2) + 1;
    if (bytes.size < sizeof word) {
        for (size_t i = 0; i < bytes.size; i++) {
            const uint8_t byte = bytes.data[i];
            if ((byte < 'a' || byte > 'z') && (byte >= 0x80 || !is_plain(byte)))
                return false;
            to[i] = byte;
        }
    } else {
        const size_t last = bytes.size - sizeof word;
        for (size_t at = 0;; at = at + sizeof word < last ? at + sizeof word : last) {
            memcpy(&word, bytes.data + at, sizeof word);
            if (special_bytes(word) != 0)
                return false;
            memcpy(to + at, &word, sizeof word);
            if (at == last)
                break;
        }
    }
    to[-1] = to[bytes.size] = '"';
    out->size += bytes.size + 2;
    return true;
}

/* Handles short plain texts and small numbers in place, because a call costs more than they do. */
__attribute__((always_inline)) static inline bool write_value(struct buffer *out, struct progress *progress,
                                                              struct pack_reader *reader)
{
    struct pack_reader after = *reader;
    struct slice bytes;
    if (out->size > progress->end || reader->at == reader->end)
        return false;
    if (*reader->at < 0x80)
        json_write_u64(out, *after.at++);
    else if (!pack_take_short_text(&after, &bytes) || !write_plain(out, bytes))
        return write_item(out, progress, reader);
    reader->at = after.at;
    return true;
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

/* True if a list, a map or a fraction comes next. They may take long to write. */
static bool is_slow_next(const struct pack_reader *reader)
{
    const uint8_t type = reader->at < reader->end ? *reader->at : 0;
    return (type & 0xE0) == 0x80 || (type & 0xFE) == 0xCA || (type & 0xFC) == 0xDC;
}

/* Begins the map as an object, and reads its keys in advance only when one is unusual, or before a slow value that other keys follow.
 * So a plain row is read once, and no slow value is written twice. */
static bool write_map(struct buffer *out, struct progress *progress, struct pack_reader *reader, uint32_t count)
{
    const struct pack_reader first = *reader;
    const size_t start = out->size;
    bool is_object = false;
    buffer_append_byte(out, '{');
    for (uint32_t i = 0; i < count; i++) {
        struct slice key;
        if (pack_read_text(reader, &key) != STATUS_OK)
            return false;
        if (i > 0)
            buffer_append_byte(out, ',');
        const bool is_usual = key.size > 0 && key.data[0] != '$' && write_plain(out, key);
        if (!is_object && (!is_usual || (i + 1 < count && is_slow_next(reader)))) {
            if (needs_pairs(first, count)) {
                *reader = first;
                out->size = start;
                return write_pairs(out, progress, reader, count);
            }
            is_object = true;
        }
        if (!is_usual)
            write_text(out, progress->end, key);
        buffer_append_byte(out, ':');
        if (!write_value(out, progress, reader))
            return false;
    }
    buffer_append_byte(out, '}');
    return true;
}

static bool write_item(struct buffer *out, struct progress *progress, struct pack_reader *reader)
{
    struct pack_item item;
    if (pack_read(reader, &item) != STATUS_OK)
        return false;
    switch (item.type) {
    case PACK_NIL:
        text(out, "null");
        return true;
    case PACK_BOOLEAN:
        text(out, item.boolean ? "true" : "false");
        return true;
    case PACK_INT:
        if (item.integer < 0)
            buffer_append_byte(out, '-');
        json_write_u64(out, item.integer < 0 ? -(uint64_t)item.integer : (uint64_t)item.integer);
        return true;
    case PACK_UINT:
        json_write_u64(out, item.natural);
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
