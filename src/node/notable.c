/* node/notable.c - see node/notable.h. */
#include "node/notable.h"

#include <string.h>
#include <time.h>

#include "base/unicode.h"
#include "wire/error.h"
#include "wire/pack.h"

void notable_close(struct notable *notable)
{
    for (size_t i = 0; i < NOTABLE_MAX; i++)
        buffer_close(&notable->requests[i]);
}

static bool is_of_a_service(struct slice name)
{
    static const char host[] = "tidelock.";
    return name.size < sizeof host - 1 || memcmp(name.data, host, sizeof host - 1) != 0 ||
           slice_equal(name, slice_text("tidelock.batch"));
}

static uint64_t wall_ms(void)
{
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

/* Returns the beginning of a text, which ends with a whole character. */
static struct slice cut(struct slice text)
{
    size_t count = 0;
    if (text.size <= NOTABLE_MESSAGE_BYTES)
        return text;
    text.size = NOTABLE_MESSAGE_BYTES;
    return slice_make(text.data, (size_t)(unicode_check(text, &count) - text.data));
}

void notable_add(struct notable *notable, struct slice name, uint64_t took_us, const struct client_answer *answer)
{
    struct slice code = {0};
    struct slice message = {0};
    struct slice data;
    if ((answer->ok && took_us < NOTABLE_US) || !is_of_a_service(name))
        return;
    const bool error = !answer->ok && error_unpack(answer->value, &code, &message, &data) == STATUS_OK;
    struct buffer *out = &notable->requests[notable->count++ % NOTABLE_MAX];
    buffer_clear(out);
    pack_map(out, error ? 6 : 4);
    pack_field_u64(out, "at", wall_ms());
    pack_field_text(out, "command", name);
    pack_field_text(out, "result", slice_text(answer->ok ? "ok" : answer->definite ? "refused" : "unknown"));
    pack_field_u64(out, "took_us", took_us);
    if (error) {
        pack_field_text(out, "code", code);
        pack_field_text(out, "message", cut(message));
    }
}

void notable_pack(const struct notable *notable, struct buffer *out)
{
    const uint64_t kept = notable->count < NOTABLE_MAX ? notable->count : NOTABLE_MAX;
    pack_array(out, (uint32_t)kept);
    for (uint64_t i = 1; i <= kept; i++) {
        const struct buffer *request = &notable->requests[(notable->count - i) % NOTABLE_MAX];
        buffer_append(out, request->data, request->size);
    }
}
