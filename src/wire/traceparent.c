/* wire/traceparent.c - see wire/traceparent.h. */
#include "wire/traceparent.h"

#include <inttypes.h>
#include <stdio.h>

#include "wire/pack.h"

static bool read_hex(const uint8_t *digits, size_t count, uint64_t *value)
{
    *value = 0;
    for (size_t i = 0; i < count; i++) {
        const uint8_t digit = digits[i];
        if ((digit < '0' || digit > '9') && (digit < 'a' || digit > 'f'))
            return false;
        *value = *value << 4 | (uint64_t)(digit <= '9' ? digit - '0' : digit - 'a' + 10);
    }
    return true;
}

struct trace_context traceparent_read(struct slice text)
{
    const struct trace_context none = {0};
    struct trace_context context;
    uint64_t version, flags;
    const uint8_t *at = text.data;
    if (text.size < TRACEPARENT_BYTES || at[2] != '-' || at[35] != '-' || at[52] != '-' ||
        !read_hex(at, 2, &version) || !read_hex(at + 3, 16, &context.trace[0]) ||
        !read_hex(at + 19, 16, &context.trace[1]) || !read_hex(at + 36, 16, &context.parent) ||
        !read_hex(at + 53, 2, &flags))
        return none;
    /* Later versions may append fields. */
    if (version == 0xff || (text.size > TRACEPARENT_BYTES && (version == 0 || at[TRACEPARENT_BYTES] != '-')))
        return none;
    context.unsampled = (flags & 1) == 0;
    return (context.trace[0] | context.trace[1]) != 0 && context.parent != 0 ? context : none;
}

void traceparent_pack(struct buffer *out, const struct trace_context *context)
{
    char text[TRACEPARENT_BYTES + 1];
    snprintf(text, sizeof text, "00-%016" PRIx64 "%016" PRIx64 "-%016" PRIx64 "-0%d", context->trace[0],
             context->trace[1], context->parent, !context->unsampled);
    pack_text(out, slice_make(text, TRACEPARENT_BYTES));
}
