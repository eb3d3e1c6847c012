/* wire/pack.h - MessagePack: a bounded reader that copies nothing, and a writer with one canonical form.
 *
 * The writer gives each value exactly one byte string. Whole numbers with |n| <= 2^53 (not -0) are the shortest
 * integer, other numbers float 64. Text is str if it is UTF-8, else bin. Maps are sorted by their keys' bytes; the
 * caller must do this. The reader accepts any valid MessagePack and never allocates. It checks each count against the
 * bytes left: an element needs at least one. Ext types are INVALID.
 */
#ifndef WIRE_PACK_H
#define WIRE_PACK_H

#include "base/slice.h"
#include "base/status.h"

enum {
    VALUE_DEPTH_MAX = 31, /* nesting of a value that a service stores, receives or answers */
    PACK_DEPTH_MAX = 32,  /* nested lists and maps in any input */
    PACK_SKIP_DEPTH = 128 /* nesting that pack_skip can pass, so that a too deep request still gets its refusal */
};

enum pack_type {
    PACK_NIL,
    PACK_BOOLEAN,
    PACK_INT,   /* fits int64_t: .integer */
    PACK_UINT,  /* above INT64_MAX: .natural */
    PACK_FLOAT, /* .number (float 32 is widened) */
    PACK_STR,   /* .bytes */
    PACK_BIN,   /* .bytes */
    PACK_ARRAY, /* .count elements follow */
    PACK_MAP    /* .count pairs follow */
};

struct pack_item {
    enum pack_type type;
    bool boolean;
    int64_t integer;
    uint64_t natural;
    double number;
    struct slice bytes; /* borrowed from what is read */
    uint32_t count;
};

struct pack_reader {
    const uint8_t *at;
    const uint8_t *end;
};

inline struct pack_reader pack_reader_make(struct slice bytes)
{
    return (struct pack_reader){.at = bytes.data, .end = bytes.data + bytes.size};
}

/* Returns the bytes that are left to read. */
inline struct slice pack_rest(const struct pack_reader *reader)
{
    return slice_make(reader->at, (size_t)(reader->end - reader->at));
}

/* The parts of the inline readers below. The first takes a text of up to 255 bytes, as most are; false: the next item is
 * another, or is not whole. The others read any item. */
inline bool pack_take_short_text(struct pack_reader *reader, struct slice *text)
{
    const uint8_t *at = reader->at;
    if (reader->end - at < 2 || ((*at & 0xE0) != 0xA0 && *at != 0xD9))
        return false;
    const size_t size = *at == 0xD9 ? at[1] : *at & 0x1Fu;
    at += *at == 0xD9 ? 2 : 1;
    if ((size_t)(reader->end - at) < size)
        return false;
    *text = slice_make(at, size);
    reader->at = at + size;
    return true;
}

enum status pack_read_any(struct pack_reader *reader, struct pack_item *item) MUST_USE;
enum status pack_read_any_array(struct pack_reader *reader, uint32_t *count) MUST_USE;
enum status pack_read_any_text(struct pack_reader *reader, struct slice *text) MUST_USE;

/* Reads one item: a scalar, or the head of a list or map (its count is checked against the bytes left). OK, INCOMPLETE
 * (nothing is consumed), INVALID. */
MUST_USE inline enum status pack_read(struct pack_reader *reader, struct pack_item *item)
{
    if (!pack_take_short_text(reader, &item->bytes))
        return pack_read_any(reader, item);
    item->type = PACK_STR;
    return STATUS_OK;
}

/* Skips one whole value, at most `depth_max` deep. OK, INCOMPLETE, INVALID, TOO_DEEP. `value`, if not NULL, gets its
 * bytes. */
enum status pack_skip(struct pack_reader *reader, uint32_t depth_max, struct slice *value) MUST_USE;

/* Walks over one value that may come in pieces. It reads each byte once, however many pieces there are. */
struct pack_walk {
    size_t passed; /* bytes of the value so far */
    uint32_t depth;
    bool extensions; /* skip values of ext types instead of refusing them */
    uint64_t left[PACK_SKIP_DEPTH + 1];
};

void pack_walk_begin(struct pack_walk *walk, bool extensions);

/* Continues the walk. `bytes` begin with the value, and include all bytes of earlier calls. OK: `passed` is the value's
 * size. INCOMPLETE: call again with more bytes. INVALID. TOO_DEEP: the value is nested deeper than depth_max. */
enum status pack_walk_on(struct pack_walk *walk, struct slice bytes, uint32_t depth_max) MUST_USE;

/* Returns OK if `bytes` are exactly one value, nested at most PACK_DEPTH_MAX deep. */
enum status pack_check(struct slice bytes) MUST_USE;

/* Return the packed value of a map's field. Empty: there is none, or `map` is no map with strings as keys. */
struct slice pack_find(struct slice map, struct slice name);
struct slice pack_field_of(struct slice map, const char *name);

/* Return the string in a packed value, or in a map's field. Empty: it is absent, or no string. */
struct slice pack_text_of(struct slice value);
struct slice pack_field_text(struct slice map, const char *name);

/* For answers that this process packed. They wrap a service's values, so they may be deeper than PACK_DEPTH_MAX.
 * pack_own_next returns the next value, which must exist (checked); pack_own_field is like pack_field_of. */
struct slice pack_own_next(struct pack_reader *reader);
struct slice pack_own_field(struct slice map, const char *name);

/* Typed reads. INVALID if the next item has another type. pack_read_u64 accepts any whole number >= 0. */
enum status pack_read_map(struct pack_reader *reader, uint32_t *count) MUST_USE;
enum status pack_read_u64(struct pack_reader *reader, uint64_t *value) MUST_USE;
enum status pack_read_u64_list(struct pack_reader *reader, uint64_t *values,
                               uint32_t count) MUST_USE; /* of exactly `count` */
enum status pack_read_boolean(struct pack_reader *reader, bool *value) MUST_USE;

MUST_USE inline enum status pack_read_array(struct pack_reader *reader, uint32_t *count)
{
    const uint8_t *at = reader->at;
    if (at >= reader->end || (*at & 0xF0) != 0x90 || reader->end - at <= (*at & 0x0F))
        return pack_read_any_array(reader, count);
    *count = *at & 0x0Fu;
    reader->at = at + 1;
    return STATUS_OK;
}

/* Reads a str or a bin. */
MUST_USE inline enum status pack_read_text(struct pack_reader *reader, struct slice *text)
{
    return pack_take_short_text(reader, text) ? STATUS_OK : pack_read_any_text(reader, text);
}

/* Each function appends one item in canonical form. */
void pack_nil(struct buffer *out);
void pack_boolean(struct buffer *out, bool value);
void pack_i64(struct buffer *out, int64_t value);
void pack_u64(struct buffer *out, uint64_t value);
void pack_u64_list(struct buffer *out, const uint64_t *values, uint32_t count);
void pack_number(struct buffer *out,
                 double value); /* finite; the caller must refuse NaN and infinities (checked) */
void pack_text(struct buffer *out, struct slice text); /* str, or bin if it is not UTF-8 */
void pack_utf8(struct buffer *out, struct slice text); /* for a text that is known to be UTF-8 */
void pack_bin(struct buffer *out, struct slice bytes); /* always bin; not for values, which must be canonical */
void pack_text_head(struct buffer *out, size_t size, bool is_utf8); /* what comes before the bytes of such a text */
void pack_array(struct buffer *out, uint32_t count);
void pack_map(struct buffer *out, uint32_t count); /* for a collection of known size; otherwise use pack_fields */

/* A map that counts its own fields. Each pack_put updates the header, so the map needs no call to end it.
 *
 *     struct pack_fields node = pack_fields(out);
 *     pack_put_u64(node, "id", id);
 *     struct pack_fields disk = pack_fields(pack_put(node, "disk"));
 *     pack_number(pack_put(disk, "used"), share);
 *
 * The header always has its smallest form, so the 16th and the 65,536th field move the earlier ones. A field's value must
 * therefore be complete before the next field of the same map begins. */
struct pack_fields {
    struct buffer *out;
    size_t start; /* the offset of the header in `out` */
};

/* Appends an empty map. */
struct pack_fields pack_fields(struct buffer *out);

/* Appends a copy of a packed map, so that fields can be added to it. */
struct pack_fields pack_fields_from(struct buffer *out, struct slice map);

/* Add a field's name, and return the buffer, to which the caller must append exactly one value. */
struct buffer *pack_put(struct pack_fields map, const char *name);
struct buffer *pack_put_key(struct pack_fields map, struct slice name);

/* Each function adds a field with its value. */
void pack_put_boolean(struct pack_fields map, const char *name, bool value);
void pack_put_u64(struct pack_fields map, const char *name, uint64_t value);
void pack_put_text(struct pack_fields map, const char *name, struct slice text);
void pack_put_string(struct pack_fields map, const char *name, const char *text);
void pack_put_packed(struct pack_fields map, const char *name, struct slice value); /* one packed value */

/* Replaces the header of `size` bytes at `start` with what `pack` (pack_array or pack_map) writes for `count`. */
void pack_set_head(struct buffer *out, size_t start, size_t size, void (*pack)(struct buffer *, uint32_t),
                   uint32_t count);

/* Appends a string as a value. The name of a field needs pack_put, which counts it. */
void pack_name(struct buffer *out, const char *name);

/* True for valid UTF-8 (no surrogates, no overlong forms). */
bool pack_is_utf8(struct slice text);

#endif
