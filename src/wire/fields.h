/* wire/fields.h - reads the list that is the body of a message. Private to wire/. */
#ifndef WIRE_FIELDS_H
#define WIRE_FIELDS_H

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

#endif
