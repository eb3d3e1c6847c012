/* wire/pack.c - see wire/pack.h. msgpack-c's packer writes; it is compiled in here, so that no item costs an indirect
 * call. The reader is our own, because it must never trust a count. */
#include "wire/pack.h"

#include <math.h>
#include <string.h>

#include <limits.h>

#include <msgpack/sysdep.h>
#include <msgpack/timestamp.h>

#include "base/check.h"
#include "base/utf8.h"

/* --- writing ------------------------------------------------------------------------------------------------------ */

#define msgpack_pack_inline_func(name)               [[maybe_unused]] static inline int raw_pack##name
#define msgpack_pack_inline_func_cint(name)          [[maybe_unused]] static inline int raw_pack##name
#define msgpack_pack_inline_func_fixint(name)        [[maybe_unused]] static inline int raw_pack_fix##name
#define msgpack_pack_user                            struct buffer *
#define msgpack_pack_append_buffer(user, data, size) return (buffer_append((user), (data), (size)), 0)
/* The template of msgpack-c 6 calls this function by its public name. */
#define msgpack_pack_ext raw_pack_ext

#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wconversion"
#pragma GCC diagnostic ignored "-Wundef"
#pragma GCC diagnostic ignored "-Wsign-conversion"
#include <msgpack/pack_template.h>
#pragma GCC diagnostic pop

void pack_nil(struct buffer *out)
{
    raw_pack_nil(out);
}

void pack_boolean(struct buffer *out, bool value)
{
    if (value)
        raw_pack_true(out);
    else
        raw_pack_false(out);
}

void pack_i64(struct buffer *out, int64_t value)
{
    raw_pack_int64(out, value);
}

void pack_u64(struct buffer *out, uint64_t value)
{
    raw_pack_uint64(out, value);
}

__attribute__((flatten)) void pack_u64_list(struct buffer *out, const uint64_t *values, uint32_t count)
{
    raw_pack_array(out, count);
    for (uint32_t i = 0; i < count; i++)
        raw_pack_uint64(out, values[i]);
}

void pack_number(struct buffer *out, double value)
{
    CHECK(isfinite(value));
    if (value >= -9007199254740992.0 && value <= 9007199254740992.0) {
        int64_t whole = (int64_t)value;
        if ((double)whole == value && !(whole == 0 && signbit(value))) {
            if (whole >= 0)
                raw_pack_uint64(out, (uint64_t)whole);
            else
                raw_pack_int64(out, whole);
            return;
        }
    }
    raw_pack_double(out, value);
}

static inline uint64_t load_word(const uint8_t *at)
{
    uint64_t word;
    memcpy(&word, at, sizeof word);
    return word;
}

/* Whether no byte of a word is above 0x7F. */
static inline bool is_ascii(uint64_t word)
{
    return (word & UINT64_C(0x8080808080808080)) == 0;
}

/* All bits that are set in some byte of a text, each somewhere in a word. */
static inline uint64_t bits_of(struct slice text)
{
    uint64_t bits = 0;
    if (text.size < 8) {
        for (size_t i = 0; i < text.size; i++)
            bits |= text.data[i];
        return bits;
    }
    size_t i = 0;
    for (; i + 32 <= text.size; i += 32)
        bits |= load_word(text.data + i) | load_word(text.data + i + 8) | load_word(text.data + i + 16) |
                load_word(text.data + i + 24);
    for (; i + 8 < text.size; i += 8)
        bits |= load_word(text.data + i);
    return bits | load_word(text.data + text.size - 8);
}

static __attribute__((noinline)) bool has_whole_characters(struct slice text)
{
    const uint8_t *at = text.data;
    const uint8_t *end = text.data + text.size;
    while (at < end) {
        while (end - at >= 8 && is_ascii(load_word(at)))
            at += 8;
        while (at < end && *at < 0x80)
            at++;
        if (at == end)
            break;
        size_t size = utf8_size(at, (size_t)(end - at));
        if (size == 0)
            return false;
        at += size;
    }
    return true;
}

bool pack_is_utf8(struct slice text)
{
    return is_ascii(bits_of(text)) || has_whole_characters(text);
}

void pack_text_head(struct buffer *out, size_t size, bool is_utf8)
{
    CHECK(size <= UINT32_MAX);
    if (is_utf8)
        raw_pack_str(out, size);
    else
        raw_pack_bin(out, size);
}

__attribute__((flatten)) void pack_text(struct buffer *out, struct slice text)
{
    pack_text_head(out, text.size, pack_is_utf8(text));
    buffer_append(out, text.data, text.size);
}

__attribute__((flatten)) void pack_utf8(struct buffer *out, struct slice text)
{
    pack_text_head(out, text.size, true);
    buffer_append(out, text.data, text.size);
}

void pack_name(struct buffer *out, const char *name)
{
    pack_text(out, slice_text(name));
}

void pack_bin(struct buffer *out, struct slice bytes)
{
    CHECK(bytes.size <= UINT32_MAX);
    raw_pack_bin(out, bytes.size);
    buffer_append(out, bytes.data, bytes.size);
}

void pack_array(struct buffer *out, uint32_t count)
{
    raw_pack_array(out, count);
}

void pack_map(struct buffer *out, uint32_t count)
{
    raw_pack_map(out, count);
}

void pack_set_head(struct buffer *out, size_t start, size_t size, void (*pack)(struct buffer *, uint32_t),
                   uint32_t count)
{
    if (size == 1 && count < 16 && (pack == pack_array || pack == pack_map)) {
        out->data[start] = (uint8_t)((pack == pack_array ? 0x90 : 0x80) | count);
        return;
    }
    uint8_t bytes[8];
    struct buffer head = {.data = bytes, .capacity = sizeof bytes}; /* never grows: a header has at most 5 bytes */
    pack(&head, count);
    if (head.size != size) {
        buffer_reserve(out, head.size);
        memmove(out->data + start + head.size, out->data + start + size, out->size - start - size);
        out->size = out->size - size + head.size;
    }
    memcpy(out->data + start, bytes, head.size);
}

struct pack_fields pack_fields(struct buffer *out)
{
    buffer_append_byte(out, 0x80);
    return (struct pack_fields){.out = out, .start = out->size - 1};
}

struct pack_fields pack_fields_from(struct buffer *out, struct slice map)
{
    buffer_append(out, map.data, map.size);
    return (struct pack_fields){.out = out, .start = out->size - map.size};
}

struct buffer *pack_put_key(struct pack_fields map, struct slice name)
{
    CHECK(map.start < map.out->size);
    uint8_t *head = map.out->data + map.start;
    if (*head >= 0x80 && *head < 0x8F) {
        ++*head;
    } else {
        struct pack_reader reader = {.at = head, .end = map.out->data + map.out->size};
        uint32_t count = 0;
        CHECK(pack_read_map(&reader, &count) == STATUS_OK);
        pack_set_head(map.out, map.start, (size_t)(reader.at - head), pack_map, count + 1);
    }
    pack_text(map.out, name);
    return map.out;
}

struct buffer *pack_put(struct pack_fields map, const char *name)
{
    return pack_put_key(map, slice_text(name));
}

void pack_put_boolean(struct pack_fields map, const char *name, bool value)
{
    pack_boolean(pack_put(map, name), value);
}

void pack_put_u64(struct pack_fields map, const char *name, uint64_t value)
{
    pack_u64(pack_put(map, name), value);
}

void pack_put_text(struct pack_fields map, const char *name, struct slice text)
{
    pack_text(pack_put(map, name), text);
}

void pack_put_string(struct pack_fields map, const char *name, const char *text)
{
    pack_put_text(map, name, slice_text(text));
}

void pack_put_packed(struct pack_fields map, const char *name, struct slice value)
{
    buffer_append(pack_put(map, name), value.data, value.size);
}

/* --- reading ------------------------------------------------------------------------------------------------------ */

extern inline struct pack_reader pack_reader_make(struct slice bytes);
extern inline struct slice pack_rest(const struct pack_reader *reader);
extern inline bool pack_take_short_text(struct pack_reader *reader, struct slice *text);
extern inline enum status pack_read(struct pack_reader *reader, struct pack_item *item);
extern inline enum status pack_read_array(struct pack_reader *reader, uint32_t *count);
extern inline enum status pack_read_text(struct pack_reader *reader, struct slice *text);

/* `size`: 1, 2, 4 or 8. */
static inline uint64_t big_endian(const uint8_t *at, size_t size)
{
    if (size == 8)
        return __builtin_bswap64(load_word(at));
    if (size == 4)
        return (uint32_t)at[0] << 24 | (uint32_t)at[1] << 16 | (uint32_t)at[2] << 8 | at[3];
    return size == 2 ? (uint32_t)at[0] << 8 | at[1] : at[0];
}

static void set_natural(struct pack_item *item, uint64_t value)
{
    if (value <= INT64_MAX) {
        item->type = PACK_INT;
        item->integer = (int64_t)value;
    } else {
        item->type = PACK_UINT;
        item->natural = value;
    }
}

static void set_float(struct pack_item *item, const uint8_t *at, size_t size)
{
    item->type = PACK_FLOAT;
    uint64_t bits = big_endian(at, size);
    if (size == 8) {
        memcpy(&item->number, &bits, 8);
    } else {
        uint32_t half = (uint32_t)bits;
        float narrow;
        memcpy(&narrow, &half, 4);
        item->number = (double)narrow;
    }
}

/* Returns how many bytes of size or value follow the type byte: 1, 2, 4 or 8. */
static size_t head_size(uint8_t type)
{
    switch (type) {
    case 0xC4:
    case 0xCC:
    case 0xD0:
    case 0xD9:
        return 1;
    case 0xC5:
    case 0xCD:
    case 0xD1:
    case 0xDA:
    case 0xDC:
    case 0xDE:
        return 2;
    case 0xC6:
    case 0xCA:
    case 0xCE:
    case 0xD2:
    case 0xDB:
    case 0xDD:
    case 0xDF:
        return 4;
    case 0xCB:
    case 0xCF:
    case 0xD3:
        return 8;
    default:
        return 0;
    }
}

/* Reads `size` bytes as the content of a text. */
static inline enum status take_bytes(struct pack_reader *reader, const uint8_t *at, uint64_t size,
                                     enum pack_type type, struct pack_item *item)
{
    if ((uint64_t)(reader->end - at) < size)
        return STATUS_INCOMPLETE;
    item->type = type;
    item->bytes = slice_make(at, (size_t)size);
    reader->at = at + size;
    return STATUS_OK;
}

/* Reads the head of a list or map. Each element needs at least one byte. */
static inline enum status take_head(struct pack_reader *reader, const uint8_t *at, uint64_t count,
                                    enum pack_type type, struct pack_item *item)
{
    uint64_t least = type == PACK_MAP ? count * 2 : count;
    if ((uint64_t)(reader->end - at) < least)
        return STATUS_INCOMPLETE;
    item->type = type;
    item->count = (uint32_t)count;
    reader->at = at;
    return STATUS_OK;
}

/* Reads an item of the types 0xC0 to 0xDF: one byte, then `head` bytes of size or value. */
static enum status read_long(struct pack_reader *reader, uint8_t type, size_t head, struct pack_item *item)
{
    const uint8_t *at = reader->at + 1;
    if ((size_t)(reader->end - at) < head)
        return STATUS_INCOMPLETE;
    uint64_t value = big_endian(at, head);
    const uint8_t *after = at + head;
    switch (type) {
    case 0xC4:
    case 0xC5:
    case 0xC6:
        return take_bytes(reader, after, value, PACK_BIN, item);
    case 0xD9:
    case 0xDA:
    case 0xDB:
        return take_bytes(reader, after, value, PACK_STR, item);
    case 0xDC:
    case 0xDD:
        return take_head(reader, after, value, PACK_ARRAY, item);
    case 0xDE:
    case 0xDF:
        return take_head(reader, after, value, PACK_MAP, item);
    case 0xCA:
    case 0xCB:
        set_float(item, at, head);
        break;
    case 0xCC:
    case 0xCD:
    case 0xCE:
    case 0xCF:
        set_natural(item, value);
        break;
    default: /* D0 to D3: signed, so the top bit of `head` bytes is the sign */
        item->type = PACK_INT;
        item->integer = (int64_t)(value << (64 - 8 * head)) >> (64 - 8 * head);
        break;
    }
    reader->at = after;
    return STATUS_OK;
}

/* Reads an item of the types 0xC0 to 0xDF. */
static __attribute__((noinline)) enum status read_other(struct pack_reader *reader, struct pack_item *item)
{
    const uint8_t type = *reader->at;
    const size_t head = head_size(type);
    if (head > 0)
        return read_long(reader, type, head, item);
    if (type != 0xC0 && type != 0xC2 && type != 0xC3)
        return STATUS_INVALID; /* C1, and the ext types */
    item->type = type == 0xC0 ? PACK_NIL : PACK_BOOLEAN;
    item->boolean = type == 0xC3;
    reader->at++;
    return STATUS_OK;
}

/* Each reader below has its own copy, so that a common item costs no call. */
static inline __attribute__((always_inline)) enum status read_item(struct pack_reader *reader,
                                                                   struct pack_item *item)
{
    if (reader->at >= reader->end)
        return STATUS_INCOMPLETE;
    uint8_t type = *reader->at;
    if (type >= 0xA0 && type < 0xC0)
        return take_bytes(reader, reader->at + 1, type & 0x1F, PACK_STR, item);
    if (type >= 0x90 && type < 0xA0)
        return take_head(reader, reader->at + 1, type & 0x0F, PACK_ARRAY, item);
    if (type < 0x80 || type >= 0xE0) {
        item->type = PACK_INT;
        item->integer = type < 0x80 ? type : (int64_t)type - 256;
        reader->at++;
        return STATUS_OK;
    }
    if (type < 0x90)
        return take_head(reader, reader->at + 1, type & 0x0F, PACK_MAP, item);
    if (type == 0xD9 && reader->end - reader->at >= 2)
        return take_bytes(reader, reader->at + 2, reader->at[1], PACK_STR, item);
    return read_other(reader, item);
}

enum status pack_read_any(struct pack_reader *reader, struct pack_item *item)
{
    return read_item(reader, item);
}

/* Skips a value of an ext type, for instance a timestamp. tidelock uses none of them. */
static enum status pass_extension(struct pack_reader *reader)
{
    const uint8_t type = *reader->at;
    const size_t head = type >= 0xC7 && type <= 0xC9 ? (size_t)1 << (type - 0xC7) : 0;
    const size_t left = (size_t)(reader->end - reader->at);
    if (head == 0 && (type < 0xD4 || type > 0xD8))
        return STATUS_INVALID;
    if (left < 2 + head)
        return STATUS_INCOMPLETE;
    const uint64_t size = head > 0 ? big_endian(reader->at + 1, head) : (uint64_t)1 << (type - 0xD4);
    if (left - 2 - head < size)
        return STATUS_INCOMPLETE;
    reader->at += 2 + head + size;
    return STATUS_OK;
}

void pack_walk_begin(struct pack_walk *walk, bool extensions)
{
    walk->passed = 0;
    walk->depth = 0;
    walk->extensions = extensions;
    walk->left[0] = 1;
}

enum status pack_walk_on(struct pack_walk *walk, struct slice bytes, uint32_t depth_max)
{
    CHECK(depth_max <= PACK_SKIP_DEPTH);
    uint64_t *left = walk->left; /* elements still to come, for each depth */
    uint32_t depth = walk->depth;
    struct pack_reader at = {.at = bytes.data + walk->passed, .end = bytes.data + bytes.size};
    enum status status = STATUS_OK;
    for (;;) {
        while (left[depth] == 0 && depth > 0)
            depth--;
        if (left[depth] == 0)
            break;
        struct pack_item item;
        item.type = PACK_NIL; /* stays so for an ext type */
        status = read_item(&at, &item);
        if (status == STATUS_INVALID && walk->extensions)
            status = pass_extension(&at);
        if (status != STATUS_OK)
            break;
        left[depth]--;
        if (item.type != PACK_ARRAY && item.type != PACK_MAP)
            continue;
        if (depth == depth_max)
            return STATUS_TOO_DEEP;
        left[++depth] = item.type == PACK_MAP ? (uint64_t)item.count * 2 : item.count;
    }
    walk->depth = depth;
    walk->passed = (size_t)(at.at - bytes.data);
    return status;
}

/* Returns the bytes of the value at `at`, if it has no parts and its first two bytes tell them; else 0. */
static inline size_t short_size(const uint8_t *at, const uint8_t *end)
{
    const uint8_t type = *at;
    if (type >= 0xA0 && type < 0xC0)
        return 1u + (type & 0x1F);
    if (type < 0x80 || type >= 0xE0 || type == 0xC0 || type == 0xC2 || type == 0xC3)
        return 1;
    if (type == 0xD9 || type == 0xC4)
        return end - at >= 2 ? 2u + at[1] : 0;
    return type >= 0xCA && type <= 0xD3 ? 1 + head_size(type) : 0;
}

/* Returns the end of the value at `at`, if it is such a one or a short list of them, as the arguments of most calls; else
 * NULL. */
static inline const uint8_t *pass_short(const uint8_t *at, const uint8_t *end, bool may_be_list)
{
    unsigned count = 1;
    if (may_be_list && at < end && (*at & 0xF0) == 0x90)
        count = *at++ & 0x0F;
    for (; count > 0; count--) {
        const size_t size = at < end ? short_size(at, end) : 0;
        if (size == 0 || size > (size_t)(end - at))
            return NULL;
        at += size;
    }
    return at;
}

static inline enum status pass_to(struct pack_reader *reader, const uint8_t *after, struct slice *value)
{
    if (value != NULL)
        *value = slice_make(reader->at, (size_t)(after - reader->at));
    reader->at = after;
    return STATUS_OK;
}

static __attribute__((noinline)) enum status pass_any(struct pack_reader *reader, uint32_t depth_max,
                                                      struct slice *value)
{
    struct pack_walk walk;
    pack_walk_begin(&walk, false);
    const enum status status = pack_walk_on(&walk, pack_rest(reader), depth_max);
    return status == STATUS_OK ? pass_to(reader, reader->at + walk.passed, value) : status;
}

enum status pack_skip(struct pack_reader *reader, uint32_t depth_max, struct slice *value)
{
    const uint8_t *after = pass_short(reader->at, reader->end, depth_max > 0);
    return after != NULL ? pass_to(reader, after, value) : pass_any(reader, depth_max, value);
}

enum status pack_check(struct slice bytes)
{
    struct pack_reader reader = pack_reader_make(bytes);
    enum status status = pack_skip(&reader, PACK_DEPTH_MAX, NULL);
    if (status == STATUS_OK && reader.at != reader.end)
        return STATUS_INVALID;
    return status;
}

/* Reads an item that must be of one of two types. */
static inline __attribute__((always_inline)) enum status read_typed(struct pack_reader *reader, enum pack_type type,
                                                                    enum pack_type other, struct pack_item *item)
{
    const uint8_t *const before = reader->at;
    const enum status status = read_item(reader, item);
    if (status != STATUS_OK || item->type == type || item->type == other)
        return status;
    reader->at = before;
    return STATUS_INVALID;
}

enum status pack_read_any_array(struct pack_reader *reader, uint32_t *count)
{
    struct pack_item item;
    enum status status = read_typed(reader, PACK_ARRAY, PACK_ARRAY, &item);
    if (status == STATUS_OK)
        *count = item.count;
    return status;
}

enum status pack_read_map(struct pack_reader *reader, uint32_t *count)
{
    struct pack_item item;
    enum status status = read_typed(reader, PACK_MAP, PACK_MAP, &item);
    if (status == STATUS_OK)
        *count = item.count;
    return status;
}

/* The short way for the forms that our own packer writes: the messages of members are little else. */
static inline bool read_unsigned(struct pack_reader *reader, uint64_t *value)
{
    const uint8_t *at = reader->at;
    if (at < reader->end && *at < 0x80) {
        *value = *reader->at++;
        return true;
    }
    if (at >= reader->end || *at < 0xCC || *at > 0xCF)
        return false;
    const unsigned size = 1U << (*at++ - 0xCC);
    if (reader->end - at >= 8)
        *value =
            __builtin_bswap64(load_word(at)) >> (64 - 8 * size); /* wire/entry.c asserts a little-endian machine */
    else if (reader->end - at >= (ptrdiff_t)size)
        *value = big_endian(at, size);
    else
        return false;
    reader->at = at + size;
    return true;
}

static struct slice find_field(struct slice map, struct slice name, uint32_t depth_max)
{
    struct pack_reader reader = pack_reader_make(map);
    struct slice key, value;
    uint32_t count = 0;
    if (map.size == 0 || pack_read_map(&reader, &count) != STATUS_OK)
        return (struct slice){0};
    for (; count > 0; count--) {
        if (pack_read_text(&reader, &key) != STATUS_OK || pack_skip(&reader, depth_max, &value) != STATUS_OK)
            break;
        if (slice_equal(key, name))
            return value;
    }
    return (struct slice){0};
}

struct slice pack_find(struct slice map, struct slice name)
{
    return find_field(map, name, PACK_DEPTH_MAX);
}

struct slice pack_field_of(struct slice map, const char *name)
{
    return pack_find(map, slice_text(name));
}

struct slice pack_text_of(struct slice value)
{
    struct pack_reader reader = pack_reader_make(value);
    struct slice text;
    return value.size > 0 && pack_read_text(&reader, &text) == STATUS_OK ? text : (struct slice){0};
}

struct slice pack_field_text(struct slice map, const char *name)
{
    return pack_text_of(pack_field_of(map, name));
}

struct slice pack_own_next(struct pack_reader *reader)
{
    struct slice value;
    CHECK(pack_skip(reader, PACK_SKIP_DEPTH, &value) == STATUS_OK);
    return value;
}

struct slice pack_own_field(struct slice map, const char *name)
{
    return find_field(map, slice_text(name), PACK_SKIP_DEPTH);
}

static __attribute__((noinline)) enum status read_any_u64(struct pack_reader *reader, uint64_t *value)
{
    struct pack_item item;
    const uint8_t *const before = reader->at;
    enum status status = read_typed(reader, PACK_INT, PACK_UINT, &item);
    if (status != STATUS_OK)
        return status;
    if (item.type == PACK_INT && item.integer < 0) {
        reader->at = before;
        return STATUS_INVALID;
    }
    *value = item.type == PACK_INT ? (uint64_t)item.integer : item.natural;
    return STATUS_OK;
}

__attribute__((flatten)) enum status pack_read_u64(struct pack_reader *reader, uint64_t *value)
{
    return read_unsigned(reader, value) ? STATUS_OK : read_any_u64(reader, value);
}

__attribute__((flatten)) enum status pack_read_u64_list(struct pack_reader *reader, uint64_t *values,
                                                        uint32_t count)
{
    uint32_t found = 0;
    const enum status status = pack_read_array(reader, &found);
    if (status != STATUS_OK || found != count)
        return status != STATUS_OK ? status : STATUS_INVALID;
    struct pack_reader rest = *reader; /* stays in registers */
    uint32_t i = 0;
    while (i < count && read_unsigned(&rest, &values[i]))
        i++;
    *reader = rest;
    while (i < count && read_any_u64(reader, &values[i]) == STATUS_OK)
        i++;
    return i == count ? STATUS_OK : STATUS_INVALID;
}

enum status pack_read_boolean(struct pack_reader *reader, bool *value)
{
    struct pack_item item;
    enum status status = read_typed(reader, PACK_BOOLEAN, PACK_BOOLEAN, &item);
    if (status == STATUS_OK)
        *value = item.boolean;
    return status;
}

enum status pack_read_any_text(struct pack_reader *reader, struct slice *text)
{
    struct pack_item item;
    enum status status = read_typed(reader, PACK_STR, PACK_BIN, &item);
    if (status == STATUS_OK)
        *text = item.bytes;
    return status;
}
