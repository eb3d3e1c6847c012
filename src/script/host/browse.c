/* script/host/browse.c - see script/host/browse.h. */
#include "script/host/browse.h"

#include "rows/deadlines.h"
#include "rows/host_rows.h"
#include "script/host/index.h"
#include "script/host/row_upgrade.h"
#include "state/key.h"
#include "wire/error.h"
#include "wire/pack.h"

enum { PAGE_DEPTH = 3 }; /* lists and maps around a value in the answer */

struct page {
    struct vm *vm;
    struct vm_mount *mount;
    const struct vm_map *map;
    const struct vm_index *index; /* not NULL: the page walks its entries, not the map's rows */
    struct buffer lo, hi;         /* lo <= key < hi */
    uint64_t limit;
    bool reverse;
    bool keys_only;
};

/* --- the request ------------------------------------------------------------------------------------------------------ */

/* Writes the bytes that all keys of the page begin with. */
static void begin_key(const struct page *page, struct buffer *key)
{
    uint8_t head[ROW_NUMBER_BYTES];
    if (page->index != NULL) {
        index_begin_entry(key, page->index, true);
        return;
    }
    row_number_write(head, page->map->number);
    buffer_append(key, head, sizeof head);
}

/* Reads a key of the map or of the index, in the form that the tree has. */
static bool read_key(struct pack_reader *reader, const struct page *page, bool is_prefix, struct buffer *key)
{
    struct buffer elements = {0};
    const bool good = row_key_unpack(reader, is_prefix, &elements);
    begin_key(page, key);
    if (page->index != NULL)
        index_append_elements(key, buffer_slice(&elements));
    else
        buffer_append(key, elements.data, elements.size);
    buffer_close(&elements);
    return good;
}

/* Reads the `after` of an index. It is the bytes of an entry, because many rows may share one index key. */
static bool read_entry(struct pack_reader *reader, const struct page *page, struct buffer *key)
{
    struct pack_item item;
    if (pack_read(reader, &item) != STATUS_OK || (item.type != PACK_STR && item.type != PACK_BIN))
        return false;
    begin_key(page, key);
    buffer_append(key, item.bytes.data, item.bytes.size);
    return true;
}

/* Moves a bound to `key`, if that leaves fewer rows. `inward`: 1 for the lower bound, -1 for the upper one. */
static void narrow(struct buffer *bound, const struct buffer *key, int inward)
{
    if (slice_compare(buffer_slice(key), buffer_slice(bound)) * inward <= 0)
        return;
    buffer_clear(bound);
    buffer_append(bound, key->data, key->size);
}

/* Reads an option that is a key. `after` gets that option, whose meaning depends on `reverse`. */
static bool read_bound(struct pack_reader *reader, struct slice name, struct page *page, struct buffer *after)
{
    struct buffer key = {0};
    struct pack_reader ahead = *reader;
    uint32_t count = 0;
    const bool is_list = pack_read_array(&ahead, &count) == STATUS_OK;
    bool good = page->index != NULL && slice_is(name, "after")
                    ? read_entry(reader, page, &key)
                    : read_key(reader, page, slice_is(name, "prefix"), &key);
    if (good && (slice_is(name, "key") || slice_is(name, "prefix"))) {
        narrow(&page->lo, &key, 1);
        if (slice_is(name, "key") && page->index == NULL)
            buffer_append_byte(&key, 0);
        else if (slice_is(name, "key") || is_list)
            key_after_elements(&key);
        else
            key_after_prefix(&key);
        narrow(&page->hi, &key, -1);
    } else if (slice_is(name, "from")) {
        narrow(&page->lo, &key, 1);
    } else if (slice_is(name, "before")) {
        narrow(&page->hi, &key, -1);
    } else if (slice_is(name, "after")) {
        buffer_clear(after);
        buffer_append(after, key.data, key.size);
    } else {
        good = false;
    }
    buffer_close(&key);
    return good;
}

static bool read_options(struct pack_reader *reader, struct page *page)
{
    struct buffer after = {0};
    uint32_t count = 0;
    bool good = pack_read_map(reader, &count) == STATUS_OK;
    for (uint32_t i = 0; good && i < count; i++) {
        struct slice name;
        if (pack_read_text(reader, &name) != STATUS_OK)
            good = false;
        else if (slice_is(name, "limit"))
            good = pack_read_u64(reader, &page->limit) == STATUS_OK && page->limit >= 1 &&
                   page->limit <= BROWSE_ROWS_MAX;
        else if (slice_is(name, "reverse"))
            good = pack_read_boolean(reader, &page->reverse) == STATUS_OK;
        else if (slice_is(name, "keys_only"))
            good = pack_read_boolean(reader, &page->keys_only) == STATUS_OK;
        else if (slice_is(name, "by"))
            good = pack_read_text(reader, &name) == STATUS_OK; /* find_index has used it */
        else
            good = read_bound(reader, name, page, &after);
    }
    if (after.size > 0 && page->reverse) {
        narrow(&page->hi, &after, -1);
    } else if (after.size > 0) {
        buffer_append_byte(&after, 0);
        narrow(&page->lo, &after, 1);
    }
    buffer_close(&after);
    return good;
}

static bool find_map(const struct vm *vm, struct slice mount, struct slice map, struct page *page)
{
    page->mount = vm_mount_find(vm, mount);
    for (size_t i = 0; page->mount != NULL && i < page->mount->maps_count; i++) {
        if (slice_is(map, page->mount->maps[i].name)) {
            page->map = &page->mount->maps[i];
            return true;
        }
    }
    return false;
}

/* Looks ahead for the option `by`, which decides what the other options mean. False: it names no usable index. */
static bool find_index(struct pack_reader options, struct page *page)
{
    struct slice name;
    struct slice value;
    uint32_t count = 0;
    if (pack_read_map(&options, &count) != STATUS_OK)
        return true;
    for (; count > 0 && pack_read_text(&options, &name) == STATUS_OK; count--) {
        if (slice_is(name, "by") && pack_read_text(&options, &value) == STATUS_OK) {
            for (size_t i = 0; i < page->map->indexes_count; i++)
                if (slice_is(value, page->map->indexes[i].declared.name) && page->map->indexes[i].ready)
                    page->index = &page->map->indexes[i];
            return page->index != NULL;
        }
        if (pack_skip(&options, PACK_SKIP_DEPTH, NULL) != STATUS_OK)
            break;
    }
    return true;
}

/* --- the answer ------------------------------------------------------------------------------------------------------- */

/* `by`: the elements of the row's index key; empty without an index. */
static void pack_row(const struct page *page, struct slice by, struct slice key, struct slice value,
                     uint64_t deadline_ms, struct buffer *out)
{
    const bool expires = deadline_ms != DEADLINE_NEVER;
    const bool older = upgrade_take_mark(page->mount, &value);
    uint64_t steps = 0;
    if (page->mount->filling && !older) {
        value = upgrade_add_defaults(page->vm, page->mount, page->map, value, &steps);
        vm_end_call(page->vm);
    }
    const struct pack_fields fields = pack_fields(out);
    if (by.size > 0)
        row_key_pack(pack_put(fields, "by"), by);
    if (expires)
        pack_put_u64(fields, "expires", deadline_ms);
    row_key_pack(pack_put(fields, "key"), row_key(key));
    if (older)
        pack_put_boolean(fields, "older", true);
    if (page->keys_only)
        return;
    struct pack_reader reader = pack_reader_make(value);
    if (pack_skip(&reader, VALUE_DEPTH_MAX - PAGE_DEPTH, NULL) == STATUS_OK)
        pack_put_packed(fields, "value", value);
    else
        pack_bin(pack_put(fields, "packed"), value);
}

/* Packs the row of an index entry. False: it has expired. */
static bool pack_indexed_row(struct rows *all, const struct page *page, struct slice entry, uint64_t now_ms,
                             struct buffer *out)
{
    uint8_t head[ROW_NUMBER_BYTES];
    struct buffer by = {0};
    struct buffer key = {0};
    struct slice value;
    uint64_t deadline_ms = 0;
    const struct slice row = index_split_entry(entry, &by);
    row_number_write(head, page->map->number);
    buffer_append(&key, head, sizeof head);
    buffer_append(&key, row.data, row.size);
    const bool visible = rows_get(all, buffer_slice(&key), &value, &deadline_ms) && deadline_ms > now_ms;
    if (visible)
        pack_row(page, buffer_slice(&by), buffer_slice(&key), value, deadline_ms, out);
    buffer_close(&by);
    buffer_close(&key);
    return visible;
}

static void pack_after(const struct page *page, struct slice last, struct buffer *out)
{
    struct slice key = row_key(last);
    if (page->index != NULL && key_pass(&key)) /* begin_key writes the first element */
        pack_bin(out, key);
    else
        row_key_pack(out, key);
}

static void pack_page(const struct vm *vm, const struct page *page, uint64_t now_ms, struct buffer *out)
{
    struct rows all = {.tree = vm->tree, .all = true};
    struct rows_cursor cursor = {0};
    struct buffer rows = {0};
    struct buffer last = {0};
    struct slice key;
    struct slice value;
    uint64_t deadline_ms = 0;
    uint32_t count = 0;
    bool more = false;
    if (slice_compare(buffer_slice(&page->lo), buffer_slice(&page->hi)) < 0)
        cursor = rows_open(&all, buffer_slice(&page->lo), buffer_slice(&page->hi), page->reverse);
    for (uint32_t looked = 0; rows_is_open(&cursor) && rows_next(&cursor, &key, &value, &deadline_ms); looked++) {
        more = count == page->limit || looked == BROWSE_ROWS_MAX || rows.size >= BROWSE_BYTES;
        if (more)
            break;
        buffer_clear(&last);
        buffer_append(&last, key.data, key.size);
        if (page->index != NULL) {
            count += pack_indexed_row(&all, page, key, now_ms, &rows);
        } else if (deadline_ms > now_ms) {
            pack_row(page, (struct slice){0}, key, value, deadline_ms, &rows);
            count++;
        }
    }
    rows_close(&cursor);
    const struct pack_fields fields = pack_fields(out);
    if (more)
        pack_after(page, buffer_slice(&last), pack_put(fields, "after"));
    pack_array(pack_put(fields, "rows"), count);
    buffer_append(out, rows.data, rows.size);
    buffer_close(&rows);
    buffer_close(&last);
}

static enum vm_outcome refuse_arguments(struct buffer *result)
{
    error_pack(result, ERROR_BAD_ARGS,
               "tidelock.rows takes a mount, a map, and perhaps a map with key, prefix, from, before, after (each "
               "a text, a number, a boolean, or a list of 1 to 16 of those), limit (1 to 1000), reverse, "
               "keys_only, by (the name of an index)");
    return VM_REFUSED;
}

enum vm_outcome vm_browse(struct vm *vm, struct slice args, uint64_t now_ms, struct buffer *result)
{
    struct pack_reader reader = pack_reader_make(args);
    struct page page = {.vm = vm, .limit = BROWSE_ROWS};
    struct slice mount;
    struct slice map;
    uint32_t count = 0;
    if (pack_read_array(&reader, &count) != STATUS_OK || count < 2 || count > 3 ||
        pack_read_text(&reader, &mount) != STATUS_OK || pack_read_text(&reader, &map) != STATUS_OK)
        return refuse_arguments(result);
    if (!find_map(vm, mount, map, &page)) {
        error_pack(result, ERROR_NOT_FOUND, page.mount == NULL ? "there is no such mount" : "there is no such map");
        return VM_REFUSED;
    }
    if (count == 3 && !find_index(reader, &page)) {
        error_pack(result, ERROR_NOT_FOUND, "the map has no such index, or the index is still being built");
        return VM_REFUSED;
    }
    begin_key(&page, &page.lo);
    begin_key(&page, &page.hi);
    key_after_prefix(&page.hi);
    const bool good = count == 2 || read_options(&reader, &page);
    if (good)
        pack_page(vm, &page, now_ms, result);
    buffer_close(&page.lo);
    buffer_close(&page.hi);
    return good ? VM_OK : refuse_arguments(result);
}
