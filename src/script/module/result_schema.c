/* script/module/result_schema.c - see script/module/result_schema.h. */
#include "script/module/result_schema.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/memory.h"
#include "script/module/row_schema_private.h"
#include "wire/pack.h"

enum { LAYERS_MAX = 4, MAP_NAME_MAX = 48, PACKED_NIL = 0xC0 };

enum layer { LAYER_OPTIONAL, LAYER_LIST, LAYER_MAP };

struct result_schema {
    enum layer layers[LAYERS_MAX]; /* around the row, from the outside */
    size_t layers_count;
    const struct row_schema *row; /* NULL: nil */
    struct row_schema *owned;
    char map[MAP_NAME_MAX + 1];
};

void result_schema_free(struct result_schema *schema)
{
    if (schema != NULL)
        row_schema_free(schema->owned);
    mem_free(schema);
}

const char *result_schema_map(const struct result_schema *schema)
{
    return schema->map;
}

void result_schema_bind(struct result_schema *schema, const struct row_schema *row)
{
    schema->row = row;
}

/* --- parsing ------------------------------------------------------------------------------------------------------------ */

/* Removes `words` from the front or the end of `text`, if they are there. */
static bool take(struct slice *text, const char *words, bool front)
{
    const size_t size = strlen(words);
    if (text->size < size || memcmp(front ? text->data : text->data + text->size - size, words, size) != 0)
        return false;
    *text = slice_make(front ? text->data + size : text->data, text->size - size);
    return true;
}

static bool refuse(struct buffer *why, const char *what)
{
    buffer_append_text(why, "returns: ");
    buffer_append_text(why, what);
    return false;
}

static bool parse(struct result_schema *schema, struct slice text, uint64_t rules, struct buffer *why)
{
    enum type_kind kind = TYPE_ANY;
    if (slice_equal(text, slice_text("nil")))
        return true;
    if (take(&text, " or nil", false))
        schema->layers[schema->layers_count++] = LAYER_OPTIONAL;
    for (;;) {
        const bool list = take(&text, "list of ", true);
        if (!list && !take(&text, "map of ", true))
            break;
        if (schema->layers_count == LAYERS_MAX)
            return refuse(why, "it has at most 4 of 'list of', 'map of' and 'or nil'");
        schema->layers[schema->layers_count++] = list ? LAYER_LIST : LAYER_MAP;
    }
    if (take(&text, "@", true)) {
        if (text.size <= MAP_NAME_MAX)
            memcpy(schema->map, text.data, text.size);
        return (text.size > 0 && strlen(schema->map) == text.size) || refuse(why, "@ needs the name of a map");
    }
    struct slice element = text;
    (void)take(&element, "[]", false);
    /* It would declare a record with a field of that name. Deployed modules may do that with the name of a later type. */
    if (type_find_kind(element, 3, &kind))
        return refuse(why, "a type without a name begins with a colon, as in ':int'");
    if (row_schema_parse(text, "returns", rules, &schema->owned, why) != STATUS_OK)
        return false;
    schema->row = schema->owned;
    return !schema->row->has_defaults || refuse(why, "a result has no defaults; write [name:type]");
}

enum status result_schema_parse(struct slice text, uint64_t rules, struct result_schema **parsed,
                                struct buffer *why)
{
    struct result_schema *schema = mem_zalloc(1, sizeof *schema);
    if (!parse(schema, text, rules, why)) {
        result_schema_free(schema);
        return STATUS_INVALID;
    }
    *parsed = schema;
    return STATUS_OK;
}

/* --- checking ----------------------------------------------------------------------------------------------------------- */

static bool say(struct buffer *why, const char *what)
{
    buffer_append_byte(why, ' ');
    buffer_append_text(why, what);
    return false;
}

static bool fits_row(const struct row_schema *row, struct slice value, struct buffer *why)
{
    struct buffer copy = {0};
    struct row_fault fault;
    uint64_t steps = 0;
    bool converted = false;
    buffer_append(&copy, value.data, value.size);
    const bool good = row_schema_fits(row, &copy, 0, &fault, &converted, &steps);
    buffer_close(&copy);
    if (good) /* nodes convert empty tables in rows, but not in answers */
        return !converted || say(why, "has an empty table of the wrong kind; {} is a list, and ctx.map() a map");
    buffer_append_text(why, fault.path[0] != 0 && fault.path[0] != '[' ? "." : "");
    buffer_append_text(why, fault.path);
    return say(why, fault.what);
}

/* `why` ends with the path of `value`. */
static bool fits(const struct result_schema *schema, size_t layer, struct slice value, struct buffer *why)
{
    const bool is_nil = value.data[0] == PACKED_NIL;
    if (layer == schema->layers_count)
        return schema->row != NULL ? fits_row(schema->row, value, why) : is_nil || say(why, "must be nil");
    if (schema->layers[layer] == LAYER_OPTIONAL)
        return is_nil || fits(schema, layer + 1, value, why);
    const bool list = schema->layers[layer] == LAYER_LIST;
    const size_t path_size = why->size;
    struct pack_reader reader = pack_reader_make(value);
    struct pack_item item;
    if (pack_read(&reader, &item) != STATUS_OK || item.type != (list ? PACK_ARRAY : PACK_MAP))
        return say(why, list ? "must be a list" : "must be a map; begin it with ctx.map(), because {} is a list");
    for (uint32_t i = 1; i <= item.count; i++) {
        char step[64];
        struct slice name = slice_text("");
        struct slice inside;
        CHECK((list || pack_read_text(&reader, &name) == STATUS_OK) &&
              pack_skip(&reader, PACK_DEPTH_MAX, &inside) == STATUS_OK);
        if (list)
            snprintf(step, sizeof step, "[%u]", i);
        else
            snprintf(step, sizeof step, ".%.*s", (int)name.size, (const char *)name.data);
        buffer_append_text(why, step);
        if (!fits(schema, layer + 1, inside, why))
            return false;
        why->size = path_size;
    }
    return true;
}

bool result_schema_fits(const struct result_schema *schema, struct slice answer, struct buffer *why)
{
    const size_t size = why->size;
    buffer_append_text(why, "result");
    if (!fits(schema, 0, answer, why))
        return false;
    why->size = size;
    return true;
}

/* --- for clients -------------------------------------------------------------------------------------------------------- */

void result_schema_describe(const struct result_schema *schema, struct buffer *out)
{
    static const char *const names[] = {[LAYER_OPTIONAL] = "optional", [LAYER_LIST] = "list", [LAYER_MAP] = "map"};
    struct pack_fields layers[LAYERS_MAX];
    for (size_t i = 0; i < schema->layers_count; i++) {
        layers[i] = pack_fields(out);
        pack_put(layers[i], "of");
    }
    if (schema->row != NULL) {
        row_schema_describe(schema->row, false, out);
    } else {
        pack_put_string(pack_fields(out), "type", "nil");
    }
    for (size_t i = schema->layers_count; i > 0; i--)
        pack_put_string(layers[i - 1], "type", names[schema->layers[i - 1]]);
}
