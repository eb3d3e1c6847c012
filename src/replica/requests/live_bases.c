/* replica/requests/live_bases.c - see replica/requests/live_bases.h. */
#include "replica/requests/live_bases.h"

#include "base/checksum.h"
#include "base/memory.h"
#include "base/memory_budget.h"
#include "replica/replica_private.h"
#include "wire/json_write.h"
#include "wire/patch.h"

/* The maximum is below what any node sends as JSON, so a follower has really received its base. */
enum { BASE_BYTES_MIN = 256, BASE_BYTES_MAX = 4 * 1024 * 1024 };

struct live_base *live_base_hold(struct replica *replica, struct slice value)
{
    struct live_queries *live = &replica->live;
    struct buffer text = {0};
    struct live_base *base = NULL;
    if (value.size >= BASE_BYTES_MIN && value.size <= BASE_BYTES_MAX &&
        json_write_message(&text, value, BASE_BYTES_MAX) == STATUS_OK) {
        void *hash = (void *)(uintptr_t)hash64(text.data, text.size); /* NOLINT(performance-no-int-to-ptr) */
        base = (struct live_base *)owners_next(&live->bases, hash, NULL);
        if (base != NULL && !slice_equal(buffer_slice(&base->text), buffer_slice(&text))) {
            base = NULL;
        } else if (base == NULL && live->base_bytes + text.capacity <= memory_share(MEMORY_STREAMS)) {
            base = mem_zalloc(1, sizeof *base);
            *base = (struct live_base){.serial = ++live->serial, .text = text};
            owners_add(&live->bases, &base->owned, hash);
            live->base_bytes += text.capacity;
            text = (struct buffer){0};
        }
    }
    buffer_close(&text);
    if (base != NULL)
        base->holders++;
    return base;
}

void live_base_release(struct replica *replica, struct live_base *base)
{
    if (base == NULL || --base->holders > 0)
        return;
    owners_remove(&base->owned);
    replica->live.base_bytes -= base->text.capacity;
    buffer_close(&base->text);
    buffer_close(&base->patch);
    mem_free(base);
}

bool live_base_patch(struct replica *replica, struct live_base *from, const struct live_base *to)
{
    if (from == NULL || to == NULL)
        return false;
    if (from->patch_to != to->serial) {
        from->patch_to = to->serial;
        from->patch_serial = ++replica->live.serial;
        buffer_clear(&from->patch);
        return patch_write(&from->patch, buffer_slice(&from->text), buffer_slice(&to->text));
    }
    return from->patch.size > 0;
}
