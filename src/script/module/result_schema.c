/* script/module/result_schema.c - see script/module/result_schema.h. */
#include "script/module/result_schema.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/memory.h"
#include "script/language/runtime.h"
#include "wire/pack.h"

enum { PACKED_NIL = 0xC0 };

void result_schema_free(struct result_schema *schema)
{
    if (schema != NULL)
        row_schema_free(schema->owned);
    mem_free(schema);
}

const char *result_use_name(enum result_use use)
{
    return use == RESULT_OF_CALL ? "returns" : use == RESULT_OF_TASK ? "result" : "input";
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

static bool refuse(const struct result_schema *schema, struct buffer *why, const char *what)
{
    buffer_append_text(why, result_use_name(schema->use));
    buffer_append_text(why, ": ");
    buffer_append_text(why, what);
    return false;
}

static bool parse(struct result_schema *schema, struct slice text, struct type_scope scope, struct buffer *why)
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
        if (schema->layers_count == RESULT_LAYERS_MAX)
            return refuse(schema, why, "it has at most 4 of 'list of', 'map of' and 'or nil'");
        schema->layers[schema->layers_count++] = list ? LAYER_LIST : LAYER_MAP;
    }
    struct slice others = text;
    const bool is_alone = type_take_word(&others, false).size == text.size;
    if ((is_alone || !runtime_has(scope.rules, RULE_ONE_TYPE_SYNTAX)) && take(&text, "@", true)) {
        if (text.size <= RESULT_MAP_NAME_MAX)
            memcpy(schema->map, text.data, text.size);
        return (text.size > 0 && strlen(schema->map) == text.size) ||
               refuse(schema, why, "@ needs the name of a map");
    }
    struct slice element = text;
    (void)take(&element, "[]", false);
    /* It would declare a record with a field of that name. Deployed modules may do that with the name of a later type. */
    if (type_find_kind(element, 3, &kind))
        return refuse(schema, why, "a type without a name begins with a colon, as in ':int'");
    if (row_schema_parse(text, result_use_name(schema->use), scope, &schema->owned, why) != STATUS_OK)
        return false;
    schema->row = schema->owned;
    return schema->use == RESULT_AS_INPUT || memchr(text.data, '=', text.size) == NULL ||
           refuse(schema, why, "a result has no defaults; write [name:type]");
}

enum status result_schema_parse(struct slice text, enum result_use use, struct type_scope scope,
                                struct result_schema **parsed, struct buffer *why)
{
    struct result_schema *schema = mem_zalloc(1, sizeof *schema);
    schema->use = use;
    if (!parse(schema, text, scope, why)) {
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

struct fitting {
    const struct result_schema *schema;
    size_t bytes_max;
    struct buffer *out;
    uint64_t *steps;
    struct buffer *why; /* it ends with the path of the value */
};

static bool fits_row(const struct fitting *fitting, struct slice value)
{
    const struct result_schema *const schema = fitting->schema;
    struct buffer *const out = fitting->out, *const why = fitting->why;
    const size_t from = out->size;
    struct row_fault fault;
    bool converted = false;
    buffer_append(out, value.data, value.size);
    if (schema->row == NULL)
        return value.data[0] == PACKED_NIL || say(why, "must be nil");
    const bool good = schema->use == RESULT_AS_INPUT
                          ? row_schema_complete(schema->row, out, from, fitting->bytes_max, &fault, fitting->steps)
                          : row_schema_fits(schema->row, out, from, &fault, &converted, fitting->steps);
    if (good) /* nodes do not convert empty tables in answers, and clients tell them apart */
        return !converted || schema->use != RESULT_OF_CALL ||
               say(why, "has an empty table of the wrong kind; {} is a list, and ctx.map() a map");
    buffer_append_text(why, row_fault_dot(&fault));
    buffer_append_text(why, fault.path);
    return say(why, fault.what);
}

static bool fits(const struct fitting *fitting, size_t layer, struct slice value)
{
    const struct result_schema *const schema = fitting->schema;
    struct buffer *const why = fitting->why;
    if (layer == schema->layers_count)
        return fits_row(fitting, value);
    if (schema->layers[layer] == LAYER_OPTIONAL && value.data[0] != PACKED_NIL)
        return fits(fitting, layer + 1, value);
    if (schema->layers[layer] == LAYER_OPTIONAL) {
        pack_nil(fitting->out);
        return true;
    }
    const bool list = schema->layers[layer] == LAYER_LIST;
    const size_t path_size = why->size;
    struct pack_reader reader = pack_reader_make(value);
    struct pack_item item;
    const bool is_table =
        pack_read(&reader, &item) == STATUS_OK && (item.type == PACK_ARRAY || item.type == PACK_MAP);
    if (!is_table || (list != (item.type == PACK_ARRAY) && (item.count > 0 || schema->use == RESULT_OF_CALL)))
        return say(why, list ? "must be a list"
                        : schema->use != RESULT_OF_CALL
                            ? "must be a map"
                            : "must be a map; begin it with ctx.map(), because {} is a list");
    list ? pack_array(fitting->out, item.count) : pack_map(fitting->out, item.count);
    *fitting->steps += item.count;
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
        if (!list)
            pack_text(fitting->out, name);
        if (!fits(fitting, layer + 1, inside))
            return false;
        why->size = path_size;
    }
    return true;
}

bool result_schema_complete(const struct result_schema *schema, struct slice value, size_t bytes_max,
                            struct buffer *out, uint64_t *steps, struct buffer *why)
{
    const size_t size = why->size;
    buffer_append_text(why, schema->use == RESULT_AS_INPUT ? "input" : "result");
    if (!fits(&(struct fitting){schema, bytes_max, out, steps, why}, 0, value))
        return false;
    why->size = size;
    return true;
}

bool result_schema_fits(const struct result_schema *schema, struct slice answer, struct buffer *why)
{
    struct buffer copy = {0};
    const bool good = result_schema_complete(schema, answer, SIZE_MAX, &copy, &(uint64_t){0}, why);
    buffer_close(&copy);
    return good;
}

/* --- for clients -------------------------------------------------------------------------------------------------------- */

void result_schema_describe(const struct result_schema *schema, struct buffer *out)
{
    static const char *const names[] = {[LAYER_OPTIONAL] = "optional", [LAYER_LIST] = "list", [LAYER_MAP] = "map"};
    struct pack_fields layers[RESULT_LAYERS_MAX];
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
