/* wire/fetch.c - see wire/fetch.h. */
#include "wire/fetch.h"

#include "wire/message.h"

enum { FETCH_FIELDS = 8, OFFER_FIELDS = 7 };

void fetch_pack(const struct message_fetch *fetch, const struct message_snapshot *file, struct buffer *out)
{
    pack_array(out, FETCH_FIELDS + (file->index != 0 ? OFFER_FIELDS : 0));
    pack_boolean(out, fetch->answer);
    pack_boolean(out, fetch->check);
    pack_u64(out, fetch->first);
    pack_u64(out, fetch->last);
    pack_u64(out, fetch->base);
    pack_u64(out, fetch->durable);
    pack_u64(out, fetch->durable_term);
    pack_u64(out, 0); /* A retired field keeps its position. */
    if (file->index == 0)
        return;
    pack_u64(out, fetch->term);
    pack_u64(out, file->index);
    pack_u64(out, file->term);
    pack_u64(out, file->bytes);
    pack_u64(out, file->hash.hi);
    pack_u64(out, file->hash.lo);
    pack_u64(out, file->head_hash);
}

static bool read_number(struct pack_reader *reader, uint64_t *value)
{
    return pack_read_u64(reader, value) == STATUS_OK && *value <= RAFT_NUMBER_MAX;
}

static bool read_offer(struct pack_reader *reader, struct message_fetch *fetch, struct message_snapshot *file)
{
    return read_number(reader, &fetch->term) && read_number(reader, &file->index) &&
           read_number(reader, &file->term) && read_number(reader, &file->bytes) &&
           pack_read_u64(reader, &file->hash.hi) == STATUS_OK &&
           pack_read_u64(reader, &file->hash.lo) == STATUS_OK &&
           pack_read_u64(reader, &file->head_hash) == STATUS_OK;
}

enum status fetch_unpack(struct slice body, struct message_fetch *fetch, struct message_snapshot *file)
{
    struct pack_reader reader = pack_reader_make(body);
    struct slice skipped;
    uint32_t count = 0;
    bool good = pack_read_array(&reader, &count) == STATUS_OK && count >= FETCH_FIELDS &&
                pack_read_boolean(&reader, &fetch->answer) == STATUS_OK &&
                pack_read_boolean(&reader, &fetch->check) == STATUS_OK && read_number(&reader, &fetch->first) &&
                read_number(&reader, &fetch->last) && read_number(&reader, &fetch->base) &&
                read_number(&reader, &fetch->durable) && read_number(&reader, &fetch->durable_term) &&
                pack_skip(&reader, PACK_DEPTH_MAX, &skipped) == STATUS_OK;
    fetch->term = 0;
    *file = (struct message_snapshot){0};
    if (good && count >= FETCH_FIELDS + OFFER_FIELDS) {
        good = read_offer(&reader, fetch, file);
        count -= OFFER_FIELDS;
    }
    for (; good && count > FETCH_FIELDS; count--)
        good = pack_skip(&reader, PACK_DEPTH_MAX, &skipped) == STATUS_OK;
    return good && reader.at == reader.end ? STATUS_OK : STATUS_INVALID;
}
