/* rows/host_rows.c - see rows/host_rows.h. */
#include "rows/host_rows.h"

#include <math.h>
#include <stdio.h>

#include "base/check.h"
#include "state/key.h"
#include "wire/pack.h"

static const char *const names[HOST_KINDS] = {
    "export",  "limits", "ids",    "bundles",  "maps",      "refused", "format",   "sessions",
    "answers", "due",    "due_of", "counters", "migration", "journal", "upgrades", "membership"};

uint32_t row_number(struct slice key)
{
    if (key.size < ROW_NUMBER_BYTES)
        return UINT32_MAX;
    return (uint32_t)key.data[0] << 24 | (uint32_t)key.data[1] << 16 | (uint32_t)key.data[2] << 8 | key.data[3];
}

void row_number_write(uint8_t head[ROW_NUMBER_BYTES], uint32_t number)
{
    for (size_t i = 0; i < ROW_NUMBER_BYTES; i++)
        head[i] = (uint8_t)(number >> (24 - 8 * i));
}

void row_bounds(uint32_t number, struct buffer *lo, struct buffer *hi)
{
    uint8_t head[ROW_NUMBER_BYTES];
    row_number_write(head, number);
    buffer_clear(lo);
    buffer_clear(hi);
    buffer_append(lo, head, sizeof head);
    buffer_append(hi, head, sizeof head);
    key_after_prefix(hi);
}

/* The bounds of the rows that row_cursor and row_count mean. */
static void bounds_below(uint32_t number, struct slice first, struct buffer *lo, struct buffer *hi)
{
    row_bounds(number, lo, hi);
    if (first.data == NULL)
        return;
    key_append_text(lo, first);
    buffer_clear(hi);
    buffer_append(hi, lo->data, lo->size);
    key_after_elements(hi);
}

struct tree_cursor *row_cursor(struct tree *tree, uint32_t number, struct slice first)
{
    STACK_BUFFER(lo);
    STACK_BUFFER(hi);
    bounds_below(number, first, &lo, &hi);
    struct tree_cursor *cursor = tree_cursor_open(tree, buffer_slice(&lo), buffer_slice(&hi), false);
    buffer_close(&lo);
    buffer_close(&hi);
    return cursor;
}

uint64_t row_count(const struct tree *tree, uint32_t number, struct slice first)
{
    STACK_BUFFER(lo);
    STACK_BUFFER(hi);
    bounds_below(number, first, &lo, &hi);
    const uint64_t count = tree_count(tree, buffer_slice(&lo), buffer_slice(&hi));
    buffer_close(&lo);
    buffer_close(&hi);
    return count;
}

struct slice row_key(struct slice key)
{
    return slice_make(key.data + ROW_NUMBER_BYTES, key.size - ROW_NUMBER_BYTES);
}

void row_key_pack(struct buffer *out, struct slice key)
{
    struct key_reader reader = {.rest = key};
    struct key_element element;
    struct buffer elements = {0};
    uint32_t count = 0;
    for (; key_read(&reader, &element) == STATUS_OK; count++) {
        if (element.type == KEY_NUMBER)
            pack_number(&elements, element.number);
        else if (element.type == KEY_TEXT)
            pack_text(&elements, element.text);
        else
            pack_boolean(&elements, element.type == KEY_TRUE);
    }
    if (count != 1)
        pack_array(out, count);
    buffer_append(out, elements.data, elements.size);
    buffer_close(&elements);
    buffer_close(&reader.scratch);
}

/* `open_text`: a text is appended without its end, so that longer ones begin with it. */
static bool append_element(struct buffer *key, const struct pack_item *item, bool open_text)
{
    const bool is_text = item->type == PACK_STR || item->type == PACK_BIN;
    if (is_text && open_text)
        key_append_text_prefix(key, item->bytes);
    else if (is_text)
        key_append_text(key, item->bytes);
    else if (item->type == PACK_BOOLEAN)
        key_append_boolean(key, item->boolean);
    else if (item->type == PACK_INT)
        key_append_number(key, (double)item->integer);
    else if (item->type == PACK_FLOAT && isfinite(item->number))
        key_append_number(key, item->number);
    else
        return false;
    return true;
}

bool row_key_unpack(struct pack_reader *reader, bool is_prefix, struct buffer *key)
{
    struct pack_item item;
    if (pack_read(reader, &item) != STATUS_OK)
        return false;
    if (item.type != PACK_ARRAY)
        return append_element(key, &item, is_prefix);
    const uint32_t count = item.count;
    bool good = count >= 1 && count <= KEY_ELEMENTS_MAX;
    for (uint32_t i = 0; good && i < count; i++)
        good = pack_read(reader, &item) == STATUS_OK && append_element(key, &item, false);
    return good;
}

const char *host_name(uint32_t kind)
{
    return kind < HOST_KINDS ? names[kind] : NULL;
}

void host_key(struct buffer *key, enum host_kind kind, struct slice first, struct slice second)
{
    const uint8_t head[ROW_NUMBER_BYTES] = {0, 0, 0, (uint8_t)kind};
    buffer_clear(key);
    buffer_append(key, head, sizeof head);
    key_append_text(key, first);
    if (second.data != NULL)
        key_append_text(key, second);
}

bool host_get(const struct tree *tree, enum host_kind kind, struct slice first, struct slice second,
              struct slice *value)
{
    STACK_BUFFER(key);
    host_key(&key, kind, first, second);
    const bool found = tree_get(tree, buffer_slice(&key), value);
    buffer_close(&key);
    return found;
}

void host_put(struct tree *tree, enum host_kind kind, struct slice first, struct slice second, struct slice value)
{
    STACK_BUFFER(key);
    host_key(&key, kind, first, second);
    (void)tree_put(tree, buffer_slice(&key), value);
    buffer_close(&key);
}

bool host_del(struct tree *tree, enum host_kind kind, struct slice first, struct slice second)
{
    STACK_BUFFER(key);
    host_key(&key, kind, first, second);
    const bool found = tree_del(tree, buffer_slice(&key));
    buffer_close(&key);
    return found;
}

bool host_texts(struct slice key, char first[HOST_TEXT_BYTES], char second[HOST_TEXT_BYTES])
{
    char *const into[2] = {first, second};
    struct key_reader reader = {.rest = row_key(key)};
    struct key_element element;
    enum status status = STATUS_OK;
    size_t count = 0;
    first[0] = second[0] = 0;
    while ((status = key_read(&reader, &element)) == STATUS_OK && count < 2 && element.type == KEY_TEXT &&
           element.text.size < HOST_TEXT_BYTES) {
        snprintf(into[count++], HOST_TEXT_BYTES, "%.*s", (int)element.text.size, (const char *)element.text.data);
    }
    buffer_close(&reader.scratch);
    return status == STATUS_INCOMPLETE && count > 0;
}

void host_key_numbered(struct buffer *key, enum host_kind kind, struct slice first, uint64_t second)
{
    host_key(key, kind, first, slice_make(NULL, 0));
    key_append_number(key, (double)second);
}

void host_key_failed_timer(struct buffer *key, struct slice mount, uint64_t id)
{
    host_key(key, HOST_COUNTERS, slice_text("failed_timer"), mount);
    key_append_number(key, (double)id);
}

bool host_key_is_failed_timer(struct slice key)
{
    STACK_BUFFER(head);
    host_key(&head, HOST_COUNTERS, slice_text("failed_timer"), (struct slice){0});
    return key.size > head.size && slice_equal(slice_make(key.data, head.size), buffer_slice(&head));
}

uint64_t host_counter(const struct tree *tree, const char *name)
{
    struct slice value;
    uint64_t number = 0;
    if (host_get(tree, HOST_COUNTERS, slice_text(name), slice_make(NULL, 0), &value)) {
        struct pack_reader reader = pack_reader_make(value);
        CHECK(pack_read_u64(&reader, &number) == STATUS_OK);
    }
    return number;
}

void host_counter_set(struct tree *tree, const char *name, uint64_t number)
{
    STACK_BUFFER(value);
    pack_u64(&value, number);
    host_put(tree, HOST_COUNTERS, slice_text(name), slice_make(NULL, 0), buffer_slice(&value));
    buffer_close(&value);
}
