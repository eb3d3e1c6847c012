/* machine/topics.c - see machine/topics.h. */
#include "machine/topics.h"

#include <string.h>

#include "base/check.h"
#include "base/checksum.h"
#include "wire/pack.h"

uint32_t topic_bucket(struct slice name)
{
    return (uint32_t)(hash64(name.data, name.size) % TOPIC_BUCKETS);
}

uint32_t topic_mount_bucket(struct slice name)
{
    const uint8_t *dot = memchr(name.data, '.', name.size);
    CHECK(dot != NULL);
    return topic_bucket(slice_make(name.data, (size_t)(dot - name.data) + 1));
}

static void add_bucket(struct topic_set *set, uint32_t bucket)
{
    set->bits[bucket / 8] |= (uint8_t)(1u << bucket % 8);
}

void topic_set_add(struct topic_set *set, struct slice events)
{
    struct pack_reader reader = pack_reader_make(events);
    while (pack_rest(&reader).size > 0) {
        struct pack_reader event = reader;
        struct slice whole, name;
        uint32_t parts = 0;
        uint64_t id = 0;
        const bool good = pack_skip(&reader, PACK_SKIP_DEPTH, &whole) == STATUS_OK &&
                          pack_read_array(&event, &parts) == STATUS_OK && pack_read_u64(&event, &id) == STATUS_OK &&
                          pack_read_u64(&event, &id) == STATUS_OK && pack_read_text(&event, &name) == STATUS_OK;
        CHECK(good);
        add_bucket(set, topic_bucket(name));
        add_bucket(set, topic_mount_bucket(name));
    }
}

bool topic_set_has(const struct topic_set *set, uint32_t bucket)
{
    return (set->bits[bucket / 8] >> bucket % 8 & 1) != 0;
}
