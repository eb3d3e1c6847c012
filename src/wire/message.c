/* wire/message.c - see wire/message.h. */
#include "wire/message.h"

#include <string.h>

#include "base/check.h"
#include "base/checksum.h"
#include "raft/types.h"
#include "wire/pack.h"

/* Reads the fields of a body one after another. After the first failure, all later reads fail. */
struct fields {
    struct pack_reader reader;
    uint32_t left;
    bool bad;
};

static inline struct fields fields_of(struct slice body)
{
    struct fields fields = {.reader = pack_reader_make(body)};
    fields.bad = pack_read_array(&fields.reader, &fields.left) != STATUS_OK;
    return fields;
}

static inline bool next_field(struct fields *fields)
{
    if (fields->bad || fields->left == 0) {
        fields->bad = true;
        return false;
    }
    fields->left--;
    return true;
}

static inline uint64_t field_u64(struct fields *fields, uint64_t max)
{
    uint64_t value = 0;
    if (next_field(fields) && (pack_read_u64(&fields->reader, &value) != STATUS_OK || value > max))
        fields->bad = true;
    return value;
}

/* Reads an index, term, round, time or count. A value above RAFT_NUMBER_MAX is invalid. */
static inline uint64_t field_number(struct fields *fields)
{
    return field_u64(fields, RAFT_NUMBER_MAX);
}

static inline bool field_boolean(struct fields *fields)
{
    bool value = false;
    if (next_field(fields) && pack_read_boolean(&fields->reader, &value) != STATUS_OK)
        fields->bad = true;
    return value;
}

static inline struct slice field_text(struct fields *fields, size_t max)
{
    struct slice value = {0};
    if (next_field(fields) && (pack_read_text(&fields->reader, &value) != STATUS_OK || value.size > max))
        fields->bad = true;
    return value;
}

static inline struct slice field_value(struct fields *fields)
{
    struct slice value = {0};
    if (next_field(fields) && pack_skip(&fields->reader, PACK_DEPTH_MAX, &value) != STATUS_OK)
        fields->bad = true;
    return value;
}

static inline struct hash128 field_hash(struct fields *fields)
{
    struct hash128 hash = {0};
    hash.hi = field_u64(fields, UINT64_MAX);
    hash.lo = field_u64(fields, UINT64_MAX);
    return hash;
}

static uint32_t load32(const uint8_t *at)
{
    uint32_t value;
    memcpy(&value, at, 4);
    return value;
}

/* --- bodies out ---------------------------------------------------------------------------------------------------- */

/* The length of a HELLO of 0.10.0 and later. Fields are known by their position, so retired ones keep their place. */
enum { HELLO_FIELDS = 38 };

static void encode_hello(struct buffer *out, const struct message_hello *hello)
{
    pack_array(out, HELLO_FIELDS);
    pack_u64(out, hello->protocol_min);
    pack_u64(out, hello->protocol_max);
    pack_u64(out, hello->cluster_id);
    pack_u64(out, hello->from);
    pack_u64(out, hello->to);
    pack_u64(out, hello->incarnation);
    pack_u64(out, hello->formation);
    pack_u64(out, hello->line_hash);
    pack_u64(out, hello->code_hash);
    pack_u64(out, hello->set_hash);
    pack_u64(out, 0); /* retired */
    pack_text(out, hello->address);
    pack_u64(out, 0); /* retired */
    pack_boolean(out, hello->bulk);
    pack_u64(out, hello->restored);
    pack_u64(out, hello->configuration);
    pack_u64(out, hello->term);
    lives_pack(&hello->lives, out);
    pack_u64(out, hello->wall_ms);
    pack_u64(out, hello->committed);
    pack_u64(out, hello->committed_chain);
    pack_u64(out, hello->leader);
    pack_u64(out, hello->build);
    pack_u64(out, hello->runtime);
    pack_u64(out, hello->runtime_newest);
    pack_boolean(out, hello->ending);
    pack_boolean(out, hello->ended);
    pack_boolean(out, true); /* 0.11.0 sends FETCH only if this is true. */
    pack_u64(out, 0);        /* retired */
    pack_u64(out, hello->lua_bytes);
    pack_u64(out, hello->state_bytes);
    pack_u64(out, 0); /* retired */
    pack_u64(out, 0); /* retired */
    pack_boolean(out, hello->repairs);
    pack_boolean(out, hello->has_labels);
    pack_u64(out, hello->runtime_hold);
    pack_boolean(out, true); /* 0.11.0 sends ALIVE only if this is true. */
    pack_boolean(out, hello->echoes);
}

static void encode_forward(struct buffer *out, const struct message_forward *forward)
{
    const bool has_span = forward->ticket.size > 0 && forward->span != 0;
    const bool has_mark = has_span || (forward->ticket.size > 0 && forward->user_mark != 0);
    pack_array(out, has_span ? 8 : has_mark ? 7 : forward->ticket.size > 0 ? 6 : 5);
    pack_u64(out, forward->id);
    pack_u64(out, forward->timeout_ms);
    pack_u64(out, forward->flags);
    pack_text(out, forward->name);
    buffer_append(out, forward->args.data, forward->args.size);
    buffer_append(out, forward->ticket.data, forward->ticket.size);
    if (has_mark)
        pack_u64(out, forward->user_mark);
    if (has_span)
        pack_u64(out, forward->span);
}

static void encode_hash(struct buffer *out, struct hash128 hash)
{
    pack_u64(out, hash.hi);
    pack_u64(out, hash.lo);
}

enum { DIGESTS_FIELDS = 5, KEY_BYTES = 8 * 1024 /* longest key of a row */ };

static uint32_t digest_history_fields(const struct message_digests *digests)
{
    return digests->asked != 0 || digests->index != 0 || digests->none ? DIGESTS_FIELDS : 0;
}

static void encode_digests(struct buffer *out, const struct message_digests *digests)
{
    pack_u64(out, digests->asked);
    pack_u64(out, digests->index);
    encode_hash(out, digests->digest);
    pack_boolean(out, digests->none);
}

enum { SNAPSHOT_FIELDS = 6 };

static void encode_snapshot(struct buffer *out, const struct message_snapshot *file)
{
    pack_u64(out, file->index);
    pack_u64(out, file->term);
    pack_u64(out, file->bytes);
    encode_hash(out, file->hash);
    pack_u64(out, file->head_hash);
}

/* Counts the fields that follow the first ones of AppendEntries. The digests come before the chain, so they are sent
 * with it even if all are 0. */
static uint32_t append_fields(const struct message *message)
{
    if (message->closing)
        return DIGESTS_FIELDS + 2;
    return message->prev_chain != 0 ? DIGESTS_FIELDS + 1 : digest_history_fields(&message->digests);
}

/* Counts the fields that follow the first ones of an answer to AppendEntries. */
static uint32_t response_fields(const struct message *message)
{
    if (message->applies_next != 0)
        return DIGESTS_FIELDS + 6;
    if (message->disk.slow)
        return DIGESTS_FIELDS + 5;
    if (message->disk.hung)
        return DIGESTS_FIELDS + 4;
    if (message->raft.append_response.wants_commits)
        return DIGESTS_FIELDS + 3;
    const bool tells_disk = message->disk.snapshot != 0 || message->disk.full;
    return tells_disk ? DIGESTS_FIELDS + 2 : digest_history_fields(&message->digests);
}

static void encode_raft_head(struct buffer *out, uint32_t count, const struct message *message)
{
    const struct raft_message *raft = &message->raft;
    pack_array(out, count + 5);
    pack_u64(out, raft->type);
    pack_u64(out, raft->from);
    pack_u64(out, raft->to);
    pack_u64(out, raft->term);
    pack_u64(out, message->wall_ms);
}

static void encode_raft(struct buffer *out, const struct message *message)
{
    const struct raft_message *raft = &message->raft;
    switch (raft->type) {
    case RAFT_REQUEST_VOTE:
        encode_raft_head(out, 5, message);
        pack_u64(out, raft->request_vote.last_log_index);
        pack_u64(out, raft->request_vote.last_log_term);
        pack_boolean(out, raft->request_vote.pre_vote);
        pack_boolean(out, raft->request_vote.transfer);
        pack_boolean(out, false); /* Without this field, 0.11.0 takes the candidate for an older version. */
        break;
    case RAFT_VOTE_RESPONSE:
        encode_raft_head(out, 3, message);
        pack_boolean(out, raft->vote_response.granted);
        pack_boolean(out, raft->vote_response.pre_vote);
        pack_u64(out, raft->vote_response.cover);
        break;
    case RAFT_APPEND_ENTRIES:
        encode_raft_head(out, 6 + append_fields(message), message);
        pack_u64(out, raft->append_entries.prev_log_index);
        pack_u64(out, raft->append_entries.prev_log_term);
        pack_u64(out, raft->append_entries.last_index);
        pack_u64(out, raft->append_entries.leader_commit);
        pack_u64(out, raft->append_entries.round);
        pack_u64(out, raft->append_entries.epoch);
        if (append_fields(message) > 0)
            encode_digests(out, &message->digests);
        if (append_fields(message) > DIGESTS_FIELDS)
            pack_u64(out, message->prev_chain);
        if (message->closing)
            pack_boolean(out, true);
        break;
    case RAFT_APPEND_RESPONSE:
        encode_raft_head(out, 8 + response_fields(message), message);
        pack_boolean(out, raft->append_response.success);
        pack_u64(out, raft->append_response.match_index);
        pack_u64(out, raft->append_response.reject_index);
        pack_u64(out, raft->append_response.hint_index);
        pack_u64(out, raft->append_response.hint_term);
        pack_u64(out, raft->append_response.round);
        pack_u64(out, raft->append_response.epoch);
        pack_u64(out, raft->append_response.vote_wait_ms);
        if (response_fields(message) > 0)
            encode_digests(out, &message->digests);
        if (response_fields(message) > DIGESTS_FIELDS) {
            pack_u64(out, message->disk.snapshot);
            pack_boolean(out, message->disk.full);
        }
        if (response_fields(message) > DIGESTS_FIELDS + 2)
            pack_boolean(out, raft->append_response.wants_commits);
        if (response_fields(message) > DIGESTS_FIELDS + 3)
            pack_boolean(out, message->disk.hung);
        if (response_fields(message) > DIGESTS_FIELDS + 4)
            pack_boolean(out, message->disk.slow);
        if (message->applies_next != 0)
            pack_u64(out, message->applies_next);
        break;
    case RAFT_INSTALL_SNAPSHOT:
        encode_raft_head(out, 3 + SNAPSHOT_FIELDS, message);
        pack_u64(out, raft->install_snapshot.last_included_index);
        pack_u64(out, raft->install_snapshot.last_included_term);
        pack_u64(out, raft->install_snapshot.epoch);
        encode_snapshot(out, &message->snapshot);
        break;
    case RAFT_TIMEOUT_NOW:
        encode_raft_head(out, 3, message);
        pack_boolean(out, message->is_automatic);
        pack_boolean(out, message->is_optional);
        pack_u64(out, message->transfer);
        break;
    default:
        UNREACHABLE();
    }
}

/* Encodes the messages for comparing, rebuilding and reading at a follower, and signs of life. */
static void encode_later(struct buffer *out, const struct message *message)
{
    switch (message->type) {
    case MESSAGE_COMPARE:
        pack_array(out, 5);
        pack_u64(out, message->compare.number);
        pack_u64(out, message->compare.at_least);
        pack_boolean(out, message->compare.end);
        pack_bin(out, message->compare.lo);
        pack_bin(out, message->compare.hi);
        break;
    case MESSAGE_COMPARED:
        pack_array(out, 3);
        pack_u64(out, message->compared.number);
        pack_u64(out, message->compared.index);
        buffer_append(out, message->compared.told.data, message->compared.told.size);
        break;
    case MESSAGE_REBUILD:
        pack_array(out, 3 + SNAPSHOT_FIELDS);
        pack_u64(out, message->rebuild.need);
        encode_snapshot(out, &message->rebuild.file);
        pack_u64(out, message->rebuild.word);
        pack_boolean(out, message->rebuild.lost);
        break;
    case MESSAGE_READ:
    case MESSAGE_READ_AT:
        pack_array(out, 4);
        pack_u64(out, message->read.id);
        pack_u64(out, message->read.index);
        pack_u64(out, message->read.now_ms);
        pack_boolean(out, message->read.lease);
        break;
    case MESSAGE_ALIVE:
        pack_array(out, 2);
        pack_u64(out, message->alive.kind);
        pack_u64(out, message->alive.number);
        break;
    default:
        UNREACHABLE();
    }
}

static void encode_body(struct buffer *out, const struct message *message)
{
    switch (message->type) {
    case MESSAGE_HELLO:
        encode_hello(out, &message->hello);
        break;
    case MESSAGE_GOODBYE:
        pack_array(out, 4);
        pack_text(out, message->goodbye.text);
        pack_boolean(out, message->goodbye.end);
        pack_u64(out, message->goodbye.removed);
        pack_boolean(out, message->goodbye.starting);
        break;
    case MESSAGE_RAFT:
        encode_raft(out, message);
        break;
    case MESSAGE_FORWARD:
        encode_forward(out, &message->forward);
        break;
    case MESSAGE_FORWARDED:
        pack_array(out, message->forwarded.cost > 0 ? 6 : 5);
        pack_u64(out, message->forwarded.id);
        pack_boolean(out, message->forwarded.ok);
        pack_boolean(out, message->forwarded.definite);
        pack_u64(out, message->forwarded.index);
        buffer_append(out, message->forwarded.value.data, message->forwarded.value.size);
        if (message->forwarded.cost > 0)
            pack_u64(out, message->forwarded.cost);
        break;
    case MESSAGE_SNAPSHOT_PULL:
        pack_array(out, 8);
        pack_u64(out, message->pull.index);
        encode_hash(out, message->pull.hash);
        pack_u64(out, message->pull.offset);
        pack_u64(out, message->pull.progress);
        pack_boolean(out, message->pull.again);
        pack_boolean(out, message->pull.bad);
        pack_boolean(out, message->pull.borrows);
        break;
    case MESSAGE_SNAPSHOT_PIECE:
        pack_array(out, 5);
        pack_u64(out, message->piece.index);
        encode_hash(out, message->piece.hash);
        pack_u64(out, message->piece.offset);
        pack_u64(out, message->piece.crc);
        break;
    case MESSAGE_FETCH:
        fetch_pack(&message->fetch, &message->snapshot, out);
        break;
    default:
        encode_later(out, message);
        break;
    }
}

void message_encode(struct buffer *out, const struct message *message, size_t records_bytes)
{
    size_t start = out->size;
    memset(buffer_reserve(out, MESSAGE_HEADER_BYTES), 0, MESSAGE_HEADER_BYTES);
    out->size += MESSAGE_HEADER_BYTES;
    encode_body(out, message);
    size_t body = out->size - start - MESSAGE_HEADER_BYTES;
    size_t size = MESSAGE_HEADER_BYTES + body + records_bytes;
    CHECK(body <= MESSAGE_BODY_MAX);
    CHECK(size <= MESSAGE_BYTES_MAX);
    uint8_t *at = out->data + start;
    const uint32_t sizes[] = {(uint32_t)size, (uint32_t)body};
    memcpy(at, &sizes[0], 4);
    at[8] = (uint8_t)message->type;
    memcpy(at + 12, &sizes[1], 4);
    const uint32_t crc = crc32c(0, at + 8, MESSAGE_HEADER_BYTES - 8 + body);
    memcpy(at + 4, &crc, 4);
}

/* --- bodies in ----------------------------------------------------------------------------------------------------- */

static void skip_retired(struct fields *fields)
{
    (void)field_value(fields);
}

static void decode_hello(struct fields *fields, struct message_hello *hello)
{
    const bool is_too_old = fields->left < HELLO_FIELDS;
    *hello = (struct message_hello){0};
    hello->protocol_min = (uint32_t)field_u64(fields, UINT32_MAX);
    hello->protocol_max = (uint32_t)field_u64(fields, UINT32_MAX);
    hello->cluster_id = field_u64(fields, UINT64_MAX);
    hello->from = field_u64(fields, UINT64_MAX);
    hello->to = field_u64(fields, UINT64_MAX);
    if (hello->from == 0 || hello->to == 0 || hello->protocol_min > hello->protocol_max)
        fields->bad = true;
    if (is_too_old)
        return; /* This is enough to refuse the sender with a reason. */
    hello->incarnation = field_u64(fields, UINT64_MAX);
    hello->formation = (uint8_t)field_u64(fields, FORMATION_FORMED);
    hello->line_hash = field_u64(fields, UINT64_MAX);
    hello->code_hash = field_u64(fields, UINT64_MAX);
    hello->set_hash = field_u64(fields, UINT64_MAX);
    skip_retired(fields);
    hello->address = field_text(fields, 255);
    skip_retired(fields);
    hello->bulk = field_boolean(fields);
    hello->restored = field_u64(fields, UINT64_MAX);
    hello->configuration = field_number(fields);
    hello->term = field_number(fields);
    if (next_field(fields) && lives_unpack(&fields->reader, &hello->lives) != STATUS_OK)
        fields->bad = true;
    hello->wall_ms = field_u64(fields, UINT64_MAX);
    hello->committed = field_number(fields);
    hello->committed_chain = field_u64(fields, UINT64_MAX);
    hello->leader = field_u64(fields, UINT64_MAX);
    hello->build = field_u64(fields, UINT64_MAX);
    hello->runtime = field_number(fields);
    hello->runtime_newest = field_number(fields);
    hello->ending = field_boolean(fields);
    hello->ended = field_boolean(fields);
    skip_retired(fields);
    skip_retired(fields);
    hello->lua_bytes = field_u64(fields, UINT64_MAX);
    hello->state_bytes = field_number(fields);
    skip_retired(fields);
    skip_retired(fields);
    hello->repairs = field_boolean(fields);
    hello->has_labels = field_boolean(fields);
    hello->runtime_hold = field_number(fields);
    skip_retired(fields);
    hello->echoes = field_boolean(fields);
}

static void decode_append(struct fields *fields, struct raft_append_entries *append)
{
    append->prev_log_index = field_number(fields);
    append->prev_log_term = field_number(fields);
    append->last_index = field_number(fields);
    append->leader_commit = field_number(fields);
    append->round = field_number(fields);
    append->epoch = (uint32_t)field_u64(fields, UINT32_MAX);
    append->bytes_max = 0;
    if (append->last_index < append->prev_log_index)
        fields->bad = true;
}

/* Reads optional fields. A node without digests omits them. */
static void decode_digests(struct fields *fields, struct message_digests *digests)
{
    if (fields->left == 0)
        return;
    digests->asked = field_number(fields);
    digests->index = field_number(fields);
    digests->digest = field_hash(fields);
    digests->none = fields->left > 0 && field_boolean(fields);
}

static void decode_snapshot(struct fields *fields, struct message_snapshot *file)
{
    file->index = field_number(fields);
    file->term = field_number(fields);
    file->bytes = field_number(fields);
    file->hash = field_hash(fields);
    file->head_hash = field_u64(fields, UINT64_MAX);
}

static void decode_install(struct fields *fields, struct message *message)
{
    struct raft_install_snapshot *install = &message->raft.install_snapshot;
    install->last_included_index = field_number(fields);
    install->last_included_term = field_number(fields);
    install->epoch = (uint32_t)field_u64(fields, UINT32_MAX);
    decode_snapshot(fields, &message->snapshot);
}

static void decode_raft(struct fields *fields, struct message *message)
{
    struct raft_message *raft = &message->raft;
    memset(raft, 0, sizeof *raft);
    raft->type = (enum raft_message_type)field_u64(fields, RAFT_TIMEOUT_NOW);
    raft->from = field_u64(fields, UINT64_MAX);
    raft->to = field_u64(fields, UINT64_MAX);
    raft->term = field_number(fields);
    message->wall_ms = field_u64(fields, UINT64_MAX);
    if (raft->from == 0 || raft->to == 0)
        fields->bad = true;
    switch (raft->type) {
    case RAFT_REQUEST_VOTE:
        raft->request_vote.last_log_index = field_number(fields);
        raft->request_vote.last_log_term = field_number(fields);
        raft->request_vote.pre_vote = field_boolean(fields);
        raft->request_vote.transfer = field_boolean(fields);
        break;
    case RAFT_VOTE_RESPONSE:
        raft->vote_response.granted = field_boolean(fields);
        raft->vote_response.pre_vote = field_boolean(fields);
        raft->vote_response.cover = (enum raft_cover)field_u64(fields, RAFT_COVERS_NOT);
        break;
    case RAFT_APPEND_ENTRIES:
        decode_append(fields, &raft->append_entries);
        decode_digests(fields, &message->digests);
        message->prev_chain = fields->left > 0 ? field_u64(fields, UINT64_MAX) : 0;
        message->closing = fields->left > 0 && field_boolean(fields);
        break;
    case RAFT_APPEND_RESPONSE:
        raft->append_response.success = field_boolean(fields);
        raft->append_response.match_index = field_number(fields);
        raft->append_response.reject_index = field_number(fields);
        raft->append_response.hint_index = field_number(fields);
        raft->append_response.hint_term = field_number(fields);
        raft->append_response.round = field_number(fields);
        raft->append_response.epoch = (uint32_t)field_u64(fields, UINT32_MAX);
        raft->append_response.vote_wait_ms = (uint32_t)field_u64(fields, UINT32_MAX);
        decode_digests(fields, &message->digests);
        message->disk.snapshot = fields->left > 0 ? field_number(fields) : 0;
        message->disk.full = fields->left > 0 && field_boolean(fields);
        raft->append_response.wants_commits = fields->left > 0 && field_boolean(fields);
        message->disk.hung = fields->left > 0 && field_boolean(fields);
        message->disk.slow = fields->left > 0 && field_boolean(fields);
        message->applies_next = fields->left > 0 ? field_number(fields) : 0;
        break;
    case RAFT_INSTALL_SNAPSHOT:
        decode_install(fields, message);
        break;
    case RAFT_TIMEOUT_NOW:
        message->is_automatic = fields->left > 0 && field_boolean(fields);
        message->is_optional = fields->left > 0 && field_boolean(fields);
        message->transfer = fields->left > 0 ? field_number(fields) : 0;
        break;
    default:
        fields->bad = true;
    }
}

/* Decodes the messages for comparing, rebuilding, and reading at a follower. */
static bool decode_later(struct fields *fields, struct message *message)
{
    switch (message->type) {
    case MESSAGE_COMPARE:
        message->compare.number = field_u64(fields, UINT64_MAX);
        message->compare.at_least = field_number(fields);
        message->compare.end = field_boolean(fields);
        message->compare.lo = field_text(fields, KEY_BYTES);
        message->compare.hi = field_text(fields, KEY_BYTES);
        return true;
    case MESSAGE_COMPARED:
        message->compared.number = field_u64(fields, UINT64_MAX);
        message->compared.index = field_number(fields);
        message->compared.told = field_value(fields);
        return true;
    case MESSAGE_REBUILD:
        message->rebuild.need = field_number(fields);
        decode_snapshot(fields, &message->rebuild.file);
        message->rebuild.word =
            fields->left > 0 ? (enum rebuild_word)field_u64(fields, REBUILD_NO) : REBUILD_SNAPSHOT;
        message->rebuild.lost = fields->left > 0 && field_boolean(fields);
        return true;
    case MESSAGE_READ:
    case MESSAGE_READ_AT:
        message->read.id = field_u64(fields, UINT64_MAX);
        message->read.index = field_number(fields);
        message->read.now_ms = field_number(fields);
        message->read.lease = fields->left > 0 && field_boolean(fields);
        return true;
    case MESSAGE_ALIVE:
        message->alive.kind = (enum alive_kind)field_u64(fields, ALIVE_DECLINE);
        message->alive.number = field_number(fields);
        return true;
    default:
        return false;
    }
}

static bool decode_body(struct slice body, struct message *message)
{
    struct fields fields = fields_of(body);
    switch (message->type) {
    case MESSAGE_HELLO:
        decode_hello(&fields, &message->hello);
        break;
    case MESSAGE_GOODBYE:
        message->goodbye.text = field_text(&fields, 4096);
        message->goodbye.end = field_boolean(&fields);
        message->goodbye.removed = fields.left > 0 ? field_number(&fields) : 0;
        message->goodbye.starting = fields.left > 0 && field_boolean(&fields);
        break;
    case MESSAGE_RAFT:
        decode_raft(&fields, message);
        break;
    case MESSAGE_FORWARD:
        message->forward.id = field_u64(&fields, UINT64_MAX);
        message->forward.timeout_ms = (uint32_t)field_u64(&fields, UINT32_MAX);
        message->forward.flags = (uint32_t)field_u64(&fields, UINT32_MAX);
        message->forward.name = field_text(&fields, 256);
        message->forward.args = field_value(&fields);
        message->forward.ticket = fields.left > 0 ? field_value(&fields) : (struct slice){0};
        message->forward.user_mark = fields.left > 0 ? field_u64(&fields, UINT64_MAX) : 0;
        message->forward.span = fields.left > 0 ? field_u64(&fields, UINT64_MAX) : 0;
        break;
    case MESSAGE_FORWARDED:
        message->forwarded.id = field_u64(&fields, UINT64_MAX);
        message->forwarded.ok = field_boolean(&fields);
        message->forwarded.definite = field_boolean(&fields);
        message->forwarded.index = field_number(&fields);
        message->forwarded.value = field_value(&fields);
        message->forwarded.cost = fields.left > 0 ? (uint32_t)field_u64(&fields, UINT32_MAX) : 0;
        break;
    case MESSAGE_SNAPSHOT_PULL:
        message->pull.index = field_number(&fields);
        message->pull.hash = field_hash(&fields);
        message->pull.offset = field_number(&fields);
        message->pull.progress = field_number(&fields);
        message->pull.again = field_boolean(&fields);
        message->pull.bad = field_boolean(&fields);
        message->pull.borrows = fields.left > 0 && field_boolean(&fields);
        break;
    case MESSAGE_SNAPSHOT_PIECE:
        message->piece.index = field_number(&fields);
        message->piece.hash = field_hash(&fields);
        message->piece.offset = field_number(&fields);
        message->piece.crc = (uint32_t)field_u64(&fields, UINT32_MAX);
        break;
    case MESSAGE_FETCH:
        return fetch_unpack(body, &message->fetch, &message->snapshot) == STATUS_OK;
    default:
        if (!decode_later(&fields, message))
            return false;
        break;
    }
    /* Skips fields that a newer version added, but checks that they are whole. */
    while (!fields.bad && fields.left > 0)
        (void)field_value(&fields);
    return !fields.bad && fields.reader.at == fields.reader.end;
}

enum status message_decode(struct slice bytes, struct message *message, size_t *used)
{
    *used = 0;
    if (bytes.size < MESSAGE_HEADER_BYTES)
        return STATUS_INCOMPLETE;
    const uint8_t *at = bytes.data;
    uint32_t size = load32(at);
    uint32_t body = load32(at + 12);
    if (size > MESSAGE_BYTES_MAX || body > MESSAGE_BODY_MAX)
        return STATUS_TOO_LARGE;
    if (size < MESSAGE_HEADER_BYTES + (size_t)body)
        return STATUS_CORRUPT;
    *used = size;
    if (bytes.size < size)
        return STATUS_INCOMPLETE;
    if (load32(at + 4) != crc32c(0, at + 8, MESSAGE_HEADER_BYTES - 8 + body))
        return STATUS_CORRUPT;
    message->type = (enum message_type)at[8];
    message->records = slice_make(at + MESSAGE_HEADER_BYTES + body, size - MESSAGE_HEADER_BYTES - body);
    message->wall_ms = 0;
    message->digests = (struct message_digests){0};
    message->prev_chain = 0;
    message->closing = false;
    message->disk = (struct message_disk){0};
    message->applies_next = 0;
    message->is_automatic = false;
    message->is_optional = false;
    message->transfer = 0;
    message->snapshot = (struct message_snapshot){0};
    if (!decode_body(slice_make(at + MESSAGE_HEADER_BYTES, body), message))
        return STATUS_INVALID;
    bool may_have_records = (message->type == MESSAGE_RAFT && message->raft.type == RAFT_APPEND_ENTRIES) ||
                            message->type == MESSAGE_SNAPSHOT_PIECE || message->type == MESSAGE_FETCH;
    return message->records.size > 0 && !may_have_records ? STATUS_INVALID : STATUS_OK;
}
