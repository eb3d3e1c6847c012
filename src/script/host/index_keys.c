/* script/host/index_keys.c - see script/host/index_keys.h. */
#include "script/host/index_keys.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "state/key.h"
#include "wire/pack.h"

void index_keys_clear(struct index_keys *keys)
{
    keys->count = 0;
    keys->steps = 0;
    buffer_clear(&keys->bytes);
}

void index_keys_close(struct index_keys *keys)
{
    buffer_close(&keys->bytes);
    buffer_close(&keys->spare);
    buffer_close(&keys->others);
}

/* Moves the bytes of sorted keys together, so that more can follow. */
static void close_gaps(struct index_keys *keys)
{
    buffer_clear(&keys->spare);
    for (size_t i = 0; i < keys->count; i++)
        buffer_append(&keys->spare, keys->list[i].data, keys->list[i].size);
    const struct buffer before = keys->bytes;
    keys->bytes = keys->spare;
    keys->spare = before;
}

bool index_keys_begin(struct index_keys *keys)
{
    if (keys->count == INDEX_KEYS_ROOM) {
        keys->steps += INDEX_KEYS_ROOM; /* for sorting them */
        if (!index_keys_sort(keys))
            return false;
        close_gaps(keys);
    }
    keys->begun = keys->bytes.size;
    return true;
}

void index_keys_end(struct index_keys *keys)
{
    keys->list[keys->count++].size = keys->bytes.size - keys->begun; /* `bytes` may still move */
}

bool index_keys_sort(struct index_keys *keys)
{
    const uint8_t *at = keys->bytes.data;
    size_t kept = 0;
    for (size_t i = 0; i < keys->count; i++) {
        keys->list[i].data = at;
        at += keys->list[i].size;
    }
    if (keys->count < 2)
        return true;
    qsort(keys->list, keys->count, sizeof keys->list[0], slice_order);
    for (size_t i = 0; i < keys->count; i++)
        if (kept == 0 || !slice_equal(keys->list[kept - 1], keys->list[i]))
            keys->list[kept++] = keys->list[i];
    keys->count = kept;
    return kept <= INDEX_KEYS_MAX;
}

/* --- fields of a row -------------------------------------------------------------------------------------------------- */

enum { PASSED_BYTES = 16 /* in the time of a step */ };

/* Finds the value under `name` of the map that follows. False: there is no map, or no such name. */
static bool enter(struct pack_reader *reader, struct slice name, uint64_t *steps)
{
    struct pack_item item;
    struct slice key;
    if (pack_read(reader, &item) != STATUS_OK || item.type != PACK_MAP)
        return false;
    for (uint32_t i = 0; i < item.count; i++) {
        ++*steps;
        if (pack_read_text(reader, &key) != STATUS_OK)
            return false;
        if (slice_equal(key, name))
            return true;
        const uint8_t *const from = reader->at;
        if (pack_skip(reader, PACK_DEPTH_MAX, NULL) != STATUS_OK)
            return false;
        *steps += (size_t)(reader->at - from) / PASSED_BYTES;
    }
    return false;
}

/* Finds the value of a field, and reads it, or its head. False: the row lacks it. */
static bool find(struct pack_reader *reader, const char *field, struct pack_item *item, uint64_t *steps)
{
    for (const char *end = strchr(field, '.'); end != NULL; field = end + 1, end = strchr(field, '.'))
        if (!enter(reader, slice_make(field, (size_t)(end - field)), steps))
            return false;
    return enter(reader, slice_text(field), steps) && pack_read(reader, item) == STATUS_OK &&
           item->type != PACK_NIL;
}

/* Appends one element. False: a list or map has no place in a key. */
static bool append(struct buffer *key, const struct pack_item *item)
{
    switch (item->type) {
    case PACK_BOOLEAN:
        key_append_boolean(key, item->boolean);
        return true;
    case PACK_INT:
        key_append_number(key, (double)item->integer);
        return true;
    case PACK_FLOAT:
        if (isfinite(item->number))
            key_append_number(key, item->number);
        return isfinite(item->number);
    case PACK_STR:
    case PACK_BIN:
        key_append_text(key, item->bytes);
        return true;
    default:
        return false;
    }
}

static const char *word_for(const struct pack_item *item)
{
    return item->type == PACK_ARRAY ? "a list" : item->type == PACK_MAP ? "a map" : "no list";
}

/* Adds a key for each element of the list whose head was read: with `others` before and behind it, `split` bytes of them
 * before. */
static __attribute__((noinline)) bool read_each(struct index_keys *keys, const struct declared_index *index,
                                                struct pack_reader reader, const struct pack_item *list,
                                                struct slice others, size_t split, struct index_fault *fault)
{
    struct pack_item item = *list;
    bool good = list->type == PACK_ARRAY || (list->type == PACK_MAP && list->count == 0);
    *fault = (struct index_fault){.field = index->fields[index->each - 1], .what = word_for(list)};
    for (uint32_t i = 0; i < list->count && good; i++) {
        if (!index_keys_begin(keys)) {
            fault->field = NULL;
            return false;
        }
        buffer_append(&keys->bytes, others.data, split);
        good = pack_read(&reader, &item) == STATUS_OK && append(&keys->bytes, &item);
        buffer_append(&keys->bytes, others.data + split, others.size - split);
        fault->what = item.type == PACK_ARRAY ? "a list of lists" : "a list of maps";
        if (good)
            index_keys_end(keys);
        keys->steps += 1 + others.size / PASSED_BYTES;
        if (others.size > KEY_BYTES_MAX)
            break; /* the first is too long already, and is refused */
    }
    if (good && !index_keys_sort(keys)) {
        fault->field = NULL;
        return false;
    }
    return good;
}

/* Appends the n-th element of a row's key. False: it has fewer. */
static bool append_part(struct buffer *out, struct slice key, uint8_t n)
{
    const uint8_t *from = key.data;
    for (; n > 0 && key.size > 0; n--) {
        from = key.data;
        if (!key_pass(&key))
            return false;
    }
    if (n == 0)
        buffer_append(out, from, (size_t)(key.data - from));
    return n == 0;
}

__attribute__((flatten)) bool index_keys_read(struct index_keys *keys, const struct declared_index *index,
                                              struct slice key, struct slice row, struct index_fault *fault)
{
    struct pack_item item;
    struct pack_item list = {0};
    struct pack_reader in_list = {0};
    struct buffer *others = index->each > 0 ? &keys->others : &keys->bytes;
    size_t split = 0;
    index_keys_clear(keys);
    buffer_clear(others);
    for (uint32_t i = 0; i < index->fields_count; i++) {
        struct pack_reader reader = pack_reader_make(row);
        if (index->parts[i] > 0) {
            if (!append_part(others, key, index->parts[i]))
                return true;
        } else if (!find(&reader, index->fields[i], &item, &keys->steps)) {
            return true;
        } else if (index->each == i + 1) {
            in_list = reader;
            list = item;
            split = others->size;
        } else if (!append(others, &item)) {
            *fault = (struct index_fault){.field = index->fields[i], .what = word_for(&item)};
            return false;
        }
    }
    if (index->each > 0)
        return read_each(keys, index, in_list, &list, buffer_slice(others), split, fault);
    keys->list[keys->count++] = buffer_slice(others);
    return true;
}

/* --- packed ----------------------------------------------------------------------------------------------------------- */

void index_keys_pack(const struct index_keys *keys, struct buffer *out)
{
    pack_array(out, (uint32_t)keys->count);
    for (size_t i = 0; i < keys->count; i++)
        pack_bin(out, keys->list[i]);
}

void index_keys_unpack(struct index_keys *keys, struct slice packed)
{
    struct pack_reader reader = pack_reader_make(packed);
    struct slice key;
    uint32_t count = 0;
    index_keys_clear(keys);
    if (pack_read_array(&reader, &count) != STATUS_OK)
        return;
    for (uint32_t i = 0; i < count; i++) {
        if (pack_read_text(&reader, &key) != STATUS_OK || key.size == 0 || !index_keys_begin(keys))
            break;
        buffer_append(&keys->bytes, key.data, key.size);
        index_keys_end(keys);
    }
    (void)index_keys_sort(keys);
}
