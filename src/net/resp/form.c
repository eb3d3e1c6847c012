/* net/resp/form.c - a service's answers as those of Redis commands. See net/resp/resp_private.h. */
#include "base/check.h"
#include "net/resp/resp_private.h"
#include "wire/error.h"

/* Adds what a value counts: true is one, a number itself. */
static void add(const struct pack_item *item, int64_t *sum)
{
    if (item->type == PACK_BOOLEAN)
        *sum += item->boolean;
    else if (item->type == PACK_INT)
        *sum += item->integer;
}

static bool write_count(struct buffer *out, uint32_t parts, struct pack_reader *values)
{
    int64_t sum = 0;
    for (uint32_t i = 0; i < parts; i++) {
        struct pack_reader inside = *values;
        struct pack_item item;
        if (pack_skip(values, PACK_DEPTH_MAX, NULL) != STATUS_OK || pack_read(&inside, &item) != STATUS_OK)
            return false;
        add(&item, &sum);
    }
    resp_integer(out, sum);
    return true;
}

/* Writes the value of a list with at most one, as text. */
static bool write_first(struct buffer *out, struct slice list, enum resp_version version)
{
    struct pack_reader reader = pack_reader_make(list);
    uint32_t size = 0;
    if (pack_read_array(&reader, &size) != STATUS_OK || size > 1)
        return false;
    if (size == 1)
        return resp_value_text(out, pack_rest(&reader), version) == STATUS_OK;
    resp_null(out, version);
    return true;
}

static bool write_texts(struct buffer *out, struct slice list, enum resp_version version)
{
    struct pack_reader reader = pack_reader_make(list);
    uint32_t size = 0;
    struct slice one;
    if (pack_read_array(&reader, &size) != STATUS_OK)
        return false;
    resp_array(out, size);
    for (uint32_t i = 0; i < size; i++)
        if (pack_skip(&reader, PACK_DEPTH_MAX, &one) != STATUS_OK || !write_first(out, one, version))
            return false;
    return true;
}

static bool write_time(struct buffer *out, struct slice value, int64_t divisor)
{
    struct pack_reader reader = pack_reader_make(value);
    struct pack_item item;
    if (pack_read(&reader, &item) != STATUS_OK || (item.type != PACK_NIL && item.type != PACK_INT))
        return false;
    const int64_t ms = item.type == PACK_NIL ? -1 : item.integer;
    resp_integer(out, ms < 0 ? ms : (ms + divisor / 2) / divisor);
    return true;
}

static bool write_form(struct buffer *out, enum resp_form form, uint32_t parts, struct pack_reader *values,
                       enum resp_version version)
{
    struct slice value = {0};
    struct pack_reader inside;
    uint32_t count = 0;
    if (form == RESP_FORM_COUNT)
        return write_count(out, parts, values);
    for (uint32_t i = 0; i < parts; i++)
        if (pack_skip(values, PACK_DEPTH_MAX, &value) != STATUS_OK)
            return false;
    switch (form) {
    case RESP_FORM_TEXT:
        return resp_value_text(out, value, version) == STATUS_OK;
    case RESP_FORM_FIRST:
        inside = pack_reader_make(value);
        return pack_read_array(&inside, &count) == STATUS_OK && count == 1 &&
               write_first(out, pack_rest(&inside), version);
    case RESP_FORM_TEXTS:
        return write_texts(out, value, version);
    case RESP_FORM_OK:
    case RESP_FORM_OK_OR_NO:
        resp_simple(out, "OK");
        return true;
    case RESP_FORM_SECONDS:
    case RESP_FORM_MS:
        return write_time(out, value, form == RESP_FORM_MS ? 1 : 1000);
    default:
        return resp_value(out, value, version) == STATUS_OK;
    }
}

void resp_form_write(struct buffer *out, enum resp_form form, uint32_t parts, struct pack_reader *values,
                     enum resp_version version)
{
    const size_t before = out->size;
    struct pack_reader own = *values;
    for (uint32_t i = 0; i < parts; i++)
        CHECK(pack_skip(values, PACK_DEPTH_MAX, NULL) == STATUS_OK);
    if (write_form(out, form, parts, &own, version))
        return;
    out->size = before;
    resp_error(
        out, slice_text("ERR"),
        slice_text("the service answered this command with a value that it cannot give to a Redis client: call "
                   "MOUNT.NAME itself (tidelock help redis)"));
}

void resp_form_refuse(struct buffer *out, enum resp_form form, const struct client_answer *answer,
                      enum resp_version version)
{
    struct slice code = {0};
    struct slice message = {0};
    struct slice data = {0};
    const bool known = error_unpack(answer->value, &code, &message, &data) == STATUS_OK && answer->definite;
    const bool not_found = known && slice_equal(code, slice_text("NOT_FOUND"));
    const bool exists = known && slice_equal(code, slice_text("EXISTS"));
    if ((not_found && form == RESP_FORM_TEXT) || (exists && form == RESP_FORM_OK_OR_NO))
        resp_null(out, version);
    else if (not_found && form == RESP_FORM_COUNT)
        resp_integer(out, 0);
    else if (not_found && (form == RESP_FORM_SECONDS || form == RESP_FORM_MS))
        resp_integer(out, -2);
    else
        resp_refusal(out, answer->value, answer->definite);
}
