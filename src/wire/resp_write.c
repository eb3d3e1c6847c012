/* wire/resp_write.c - see wire/resp_write.h. */
#include "wire/resp_write.h"

#include "wire/error.h"
#include "wire/json_write.h"
#include "wire/pack.h"

/* Appends `mark` NUMBER \r\n. Every answer passes here, so it is no printf. */
static void line(struct buffer *out, char mark, int64_t number)
{
    char digits[24];
    size_t at = sizeof digits;
    uint64_t rest = number < 0 ? 0 - (uint64_t)number : (uint64_t)number;
    digits[--at] = '\n';
    digits[--at] = '\r';
    do {
        digits[--at] = (char)('0' + rest % 10);
        rest /= 10;
    } while (rest > 0);
    if (number < 0)
        digits[--at] = '-';
    buffer_append_byte(out, (uint8_t)mark);
    buffer_append(out, digits + at, sizeof digits - at);
}

void resp_null(struct buffer *out, enum resp_version version)
{
    buffer_append_text(out, version == RESP3 ? "_\r\n" : "$-1\r\n");
}

void resp_integer(struct buffer *out, int64_t number)
{
    line(out, ':', number);
}

void resp_text(struct buffer *out, struct slice text)
{
    line(out, '$', (int64_t)text.size);
    buffer_append(out, text.data, text.size);
    buffer_append(out, "\r\n", 2);
}

void resp_array(struct buffer *out, uint32_t count)
{
    line(out, '*', count);
}

void resp_map(struct buffer *out, uint32_t pairs, enum resp_version version)
{
    line(out, version == RESP3 ? '%' : '*', version == RESP3 ? pairs : 2 * (int64_t)pairs);
}

void resp_set(struct buffer *out, uint32_t count, enum resp_version version)
{
    line(out, version == RESP3 ? '~' : '*', count);
}

void resp_verbatim(struct buffer *out, struct slice text, enum resp_version version)
{
    const struct slice format = slice_text(version == RESP3 ? "txt:" : "");
    line(out, version == RESP3 ? '=' : '$', (int64_t)(format.size + text.size));
    buffer_append(out, format.data, format.size);
    buffer_append(out, text.data, text.size);
    buffer_append(out, "\r\n", 2);
}

void resp_push(struct buffer *out, uint32_t count, enum resp_version version)
{
    line(out, version == RESP3 ? '>' : '*', count);
}

void resp_simple(struct buffer *out, const char *word)
{
    buffer_append_byte(out, '+');
    buffer_append_text(out, word);
    buffer_append(out, "\r\n", 2);
}

/* --- errors -------------------------------------------------------------------------------------------------------------- */

/* Appends text in one line. */
static void plain(struct buffer *out, struct slice text)
{
    for (size_t i = 0; i < text.size; i++) {
        const bool control = text.data[i] < 0x20;
        buffer_append_byte(out, control ? ' ' : text.data[i]);
    }
}

void resp_error(struct buffer *out, struct slice prefix, struct slice message)
{
    buffer_append_byte(out, '-');
    plain(out, prefix);
    buffer_append_byte(out, ' ');
    plain(out, message);
    buffer_append(out, "\r\n", 2);
}

/* True for the prefixes of the host's codes, and for those of Redis at which clients retry, reconnect or go elsewhere. */
static bool is_reserved(struct slice code)
{
    static const char *const of_redis[] = {"ASK",      "EXECABORT", "LOADING",  "MASTERDOWN", "NOAUTH",
                                           "READONLY", "REDIRECT",  "TRYAGAIN", "WRONGPASS"};
    for (size_t i = 0; i < sizeof of_redis / sizeof of_redis[0]; i++)
        if (slice_equal(code, slice_text(of_redis[i])))
            return true;
    for (int i = 0; i < ERROR_CODES; i++)
        if (slice_equal(code, slice_text(error_row((enum error_code)i)->resp_prefix)))
            return !slice_equal(code, slice_text("ERR"));
    return false;
}

void resp_refusal(struct buffer *out, struct slice error, bool definite)
{
    struct slice code = {0};
    struct slice message = {0};
    struct slice data = {0};
    if (error_unpack(error, &code, &message, &data) != STATUS_OK)
        code = slice_text("ERR");
    const struct error_row *row = error_row_named((const char *)code.data, code.size);
    struct buffer text = {0};
    if (row == error_row(ERROR_UNKNOWN_COMMAND)) /* clients look for these words */
        buffer_append_text(&text, "unknown command: ");
    if (row == NULL && is_reserved(code)) {
        buffer_append(&text, code.data, code.size);
        buffer_append_text(&text, ": ");
        code = slice_text("REFUSED");
    }
    buffer_append(&text, message.data, message.size);
    if (row != NULL)
        code = slice_text(definite && !row->definite ? "TIMEOUT" : row->resp_prefix);
    if (!definite)
        code = slice_text("UNKNOWN");
    resp_error(out, code, buffer_slice(&text));
    buffer_close(&text);
}

/* --- values -------------------------------------------------------------------------------------------------------------- */

/* Appends a number that is not whole, or beyond 2^63. */
static bool write_number(struct buffer *out, struct slice packed, enum resp_version version)
{
    struct buffer digits = {0};
    const bool good = json_write(&digits, packed) == STATUS_OK;
    if (good && version == RESP3) {
        buffer_append_byte(out, ',');
        buffer_append(out, digits.data, digits.size);
        buffer_append(out, "\r\n", 2);
    } else if (good) {
        resp_text(out, buffer_slice(&digits));
    }
    buffer_close(&digits);
    return good;
}

static bool write_value(struct buffer *out, struct pack_reader *reader, enum resp_version version, int depth)
{
    struct pack_item item;
    const uint8_t *start = reader->at;
    if (depth > PACK_DEPTH_MAX || pack_read(reader, &item) != STATUS_OK)
        return false;
    uint32_t count = item.count;
    switch (item.type) {
    case PACK_NIL:
        resp_null(out, version);
        return true;
    case PACK_BOOLEAN:
        if (version == RESP3)
            buffer_append_text(out, item.boolean ? "#t\r\n" : "#f\r\n");
        else
            resp_integer(out, item.boolean);
        return true;
    case PACK_INT:
        resp_integer(out, item.integer);
        return true;
    case PACK_UINT:
    case PACK_FLOAT:
        return write_number(out, slice_make(start, (size_t)(reader->at - start)), version);
    case PACK_STR:
    case PACK_BIN:
        resp_text(out, item.bytes);
        return true;
    case PACK_ARRAY:
        resp_array(out, count);
        break;
    case PACK_MAP:
        resp_map(out, count, version);
        count *= 2;
        break;
    }
    for (uint32_t i = 0; i < count; i++)
        if (!write_value(out, reader, version, depth + 1))
            return false;
    return true;
}

enum status resp_value(struct buffer *out, struct slice packed, enum resp_version version)
{
    struct pack_reader reader = pack_reader_make(packed);
    const size_t before = out->size;
    if (write_value(out, &reader, version, 0))
        return STATUS_OK;
    out->size = before;
    return STATUS_INVALID;
}

enum status resp_value_text(struct buffer *out, struct slice packed, enum resp_version version)
{
    struct pack_reader reader = pack_reader_make(packed);
    struct pack_item item;
    if (pack_read(&reader, &item) != STATUS_OK)
        return STATUS_INVALID;
    if (item.type == PACK_NIL || item.type == PACK_STR || item.type == PACK_BIN)
        return resp_value(out, packed, version);
    struct buffer text = {0};
    enum status status = json_write(&text, packed);
    if (status == STATUS_OK)
        resp_text(out, buffer_slice(&text));
    buffer_close(&text);
    return status;
}
