/* wire/fetch.c - see wire/fetch.h. */
#include "wire/fetch.h"

enum { FETCH_FIELDS = 8 };

void fetch_pack(const struct message_fetch *fetch, struct buffer *out)
{
    pack_array(out, FETCH_FIELDS);
    pack_boolean(out, fetch->answer);
    pack_boolean(out, fetch->check);
    pack_u64(out, fetch->first);
    pack_u64(out, fetch->last);
    pack_u64(out, fetch->base);
    pack_u64(out, fetch->durable);
    pack_u64(out, fetch->durable_term);
    pack_u64(out, fetch->led_to);
}

static bool read_number(struct pack_reader *reader, uint64_t *value)
{
    return pack_read_u64(reader, value) == STATUS_OK && *value <= RAFT_NUMBER_MAX;
}

enum status fetch_unpack(struct slice body, struct message_fetch *fetch)
{
    struct pack_reader reader = pack_reader_make(body);
    struct slice skipped;
    uint32_t count = 0;
    bool good = pack_read_array(&reader, &count) == STATUS_OK && count >= FETCH_FIELDS &&
                pack_read_boolean(&reader, &fetch->answer) == STATUS_OK &&
                pack_read_boolean(&reader, &fetch->check) == STATUS_OK && read_number(&reader, &fetch->first) &&
                read_number(&reader, &fetch->last) && read_number(&reader, &fetch->base) &&
                read_number(&reader, &fetch->durable) && read_number(&reader, &fetch->durable_term) &&
                read_number(&reader, &fetch->led_to);
    for (; good && count > FETCH_FIELDS; count--)
        good = pack_skip(&reader, PACK_DEPTH_MAX, &skipped) == STATUS_OK;
    return good && reader.at == reader.end ? STATUS_OK : STATUS_INVALID;
}
