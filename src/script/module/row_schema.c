/* script/module/row_schema.c - see script/module/row_schema.h. */
#include "script/module/row_schema.h"

#include <math.h>
#include <stdio.h>
#include <string.h>

#include <lua.h>

#include "base/check.h"
#include "base/memory.h"
#include "script/language/runtime.h"
#include "script/module/nearest.h"
#include "script/module/row_schema_private.h"
#include "wire/pack.h"
#include "wire/scalar.h"

enum { PASSED_BYTES = 16, CELLS_A_STEP = 8, EMPTY_MAP = 0x80, EMPTY_LIST = 0x90 /* as they are packed */ };
enum { REFERENCE_DEPTH_MAX = 4, REFERRED_FIELDS_MAX = 1024 };

static void free_fields(struct row_fields *fields)
{
    for (size_t i = 0; i < fields->count; i++) {
        free_fields(&fields->list[i].inside);
        buffer_close(&fields->list[i].standard);
    }
    mem_free(fields->list);
}

void row_schema_free(struct row_schema *schema)
{
    if (schema == NULL)
        return;
    free_fields(&schema->row.inside);
    row_schema_free(schema->referred);
    row_schema_free(schema->next);
    buffer_close(&schema->declaration);
    mem_free(schema);
}

/* --- parsing ------------------------------------------------------------------------------------------------------------ */

static bool begins(struct slice text, const char *with)
{
    return text.size >= strlen(with) && memcmp(text.data, with, strlen(with)) == 0;
}

/* The place of a name, or where it belongs. */
static size_t find_place(const struct row_fields *fields, struct slice name, bool *found)
{
    size_t at = 0;
    while (at < fields->count && slice_compare(slice_text(fields->list[at].name), name) < 0)
        at++;
    *found = at < fields->count && slice_equal(slice_text(fields->list[at].name), name);
    return at;
}

/* The field of this name, which is added if it is new; NULL: there are too many. */
static struct row_field *find_or_add(struct row_schema *schema, struct row_fields *fields, struct slice name)
{
    bool found = false;
    const size_t at = find_place(fields, name, &found);
    if (found)
        return &fields->list[at];
    if (++schema->count > ROW_FIELDS_MAX || fields->count == ROW_FIELDS_MAX)
        return NULL;
    fields->list = mem_realloc(fields->list, (fields->count + 1) * sizeof *fields->list);
    memmove(&fields->list[at + 1], &fields->list[at], (fields->count - at) * sizeof *fields->list);
    struct row_field *field = &fields->list[at];
    *field = (struct row_field){
        .name_size = (uint8_t)name.size, .place = (uint8_t)fields->count, .type = type_of_kind(TYPE_ANY)};
    memcpy(field->name, name.data, name.size);
    fields->count++;
    return field;
}

/* Something is inside a field: so that is a map, or a list of maps. */
static bool take_map(struct row_field *field, bool list)
{
    if (field->type.kind == TYPE_ANY && !field->declared) {
        field->type = type_of_kind(TYPE_MAP);
        field->type.list = list;
    }
    return field->type.kind == TYPE_MAP && field->type.list == list;
}

static const char bad_name[] = "a name is made of letters, digits and _";

/* Converts the text after "=" to the field's type. */
static const char *take_default(struct row_field *field, struct slice text)
{
    const struct pack_item word = {.type = PACK_STR, .bytes = text};
    const struct type *type = &field->type;
    const enum type_kind base = type_base(type);
    char why[TYPE_WHY_BYTES];
    double number = 0;
    bool boolean = false;
    bool good = false;
    if (type->list || type->kind == TYPE_MAP)
        return "a list or map has no default; write [name:type]";
    if (base == TYPE_BOOL) {
        good = convert_boolean(&word, NULL, &boolean) == NULL;
        pack_boolean(&field->standard, boolean);
    } else if (base == TYPE_INT || base == TYPE_MS || base == TYPE_NUMBER) {
        good =
            type_convert_number(type, &word, NUMBER_SHORT, &number) == NULL && type_holds_number(type, number, why);
        pack_number(&field->standard, good ? number : 0);
    } else {
        good = type_holds_text(type, text, why);
        pack_text(&field->standard, text);
    }
    return good ? NULL : "the default is not a value of this type";
}

/* Returns the declaration of the rows of a map, which the module keeps; no data: there is none. It reads raw, so no code runs. */
static struct slice find_row(struct type_scope scope, struct slice map)
{
    const struct slice path[] = {slice_text("state"), map, slice_text("row")};
    lua_State *L = scope.L;
    struct slice text = {0};
    size_t steps = 0;
    lua_pushvalue(L, scope.module);
    for (; steps < 3 && lua_istable(L, -1); steps++) {
        lua_pushlstring(L, (const char *)path[steps].data, path[steps].size);
        lua_rawget(L, -2);
        lua_remove(L, -2);
    }
    if (steps == 3 && lua_type(L, -1) == LUA_TSTRING)
        text.data = (const uint8_t *)lua_tolstring(L, -1, &text.size);
    lua_pop(L, 1);
    return text;
}

/* Gives `field` the type and the fields of a map's rows. `word`: "jobs" or "jobs[](1..)". */
static const char *take_reference(struct row_schema *schema, struct row_field *field, struct slice word,
                                  struct type_scope scope)
{
    const bool is_whole = field == &schema->row;
    const struct slice map = slice_make(word.data, is_whole ? word.size : type_name_size(word));
    const struct slice text = scope.L != NULL ? find_row(scope, map) : slice_text("...");
    struct row_schema *row = NULL;
    struct buffer unsaid = {0}; /* that map's own check says it */
    if (text.data == NULL)
        return "state has no such map that declares its row";
    if (field->inside.count > 0)
        return "write the reference before the fields inside it";
    const bool good =
        ++scope.depth <= REFERENCE_DEPTH_MAX && row_schema_parse(text, "row", scope, &row, &unsaid) == STATUS_OK;
    buffer_close(&unsaid);
    if (!good)
        return "that map's row is invalid, or rows refer to each other in a circle or more than 4 deep";
    row->next = schema->referred;
    schema->referred = row;
    schema->has_defaults |= row->has_defaults;
    schema->referred_count += row->count + row->referred_count;
    schema->plain = row->plain;
    field->type = row->row.type;
    field->inside = row->row.inside;
    row->row.inside = (struct row_fields){0};
    if (schema->referred_count > REFERRED_FIELDS_MAX)
        return "its references add more than 1,024 fields";
    if (is_whole)
        return NULL;
    if (row->plain)
        return "that map's rows have no fields; write their type instead";
    return type_parse(slice_make(word.data + map.size, word.size - map.size), TYPE_MAP, true, scope.rules,
                      &field->type) != NULL ||
                   field->type.kind != TYPE_MAP
               ? "a reference is like job:@jobs or jobs:@jobs[](1..20)"
               : NULL;
}

/* Takes what a word declares: "lines[].sku:text(1..)=none". */
static const char *take_word(struct row_schema *schema, struct slice word, bool optional, struct type_scope scope)
{
    struct row_fields *fields = &schema->row.inside;
    const uint8_t *const equals = memchr(word.data, '=', word.size);
    const uint8_t *const end = word.data + word.size;
    if (equals != NULL)
        word.size = (size_t)(equals - word.data);
    for (;;) {
        const struct slice name = slice_make(word.data, type_name_size(word));
        if (name.size == 0 || name.size >= ROW_NAME_BYTES)
            return bad_name;
        struct row_field *const field = find_or_add(schema, fields, name);
        if (field == NULL)
            return "there are too many fields";
        word = slice_make(word.data + name.size, word.size - name.size);
        if (word.size > 0 && strchr(":([.", word.data[0]) == NULL)
            return bad_name;
        const bool list = begins(word, "[].");
        if (list || begins(word, ".")) {
            if (!take_map(field, list))
                return list ? "the field before [] is not a list of maps" : "the field before the dot is not a map";
            fields = &field->inside;
            word = slice_make(word.data + (list ? 3 : 1), word.size - (list ? 3 : 1));
            continue;
        }
        const struct row_field before = *field;
        if (field->declared)
            return "there is a field of that name already";
        const char *const why = begins(word, ":@") && runtime_has(scope.rules, RULE_ONE_TYPE_SYNTAX)
                                    ? take_reference(schema, field, slice_make(word.data + 2, word.size - 2), scope)
                                    : type_parse(word, TYPE_TEXT, true, scope.rules, &field->type);
        if (why == NULL && before.inside.count > 0 &&
            (field->type.kind != TYPE_MAP || field->type.list != before.type.list))
            return "there are fields inside it, so its type is map or map[]";
        field->declared = true;
        field->optional = optional && equals == NULL;
        if (why != NULL || equals == NULL)
            return why;
        schema->has_defaults = true;
        return take_default(field, slice_make(equals + 1, (size_t)(end - equals) - 1));
    }
}

static bool may_be_omitted(const struct row_field *field)
{
    return field->optional || field->standard.size > 0;
}

/* A map that is there for its fields must be there if one of them must. */
static void settle(struct row_fields *fields)
{
    for (size_t i = 0; i < fields->count; i++) {
        struct row_field *field = &fields->list[i];
        settle(&field->inside);
        if (field->declared)
            continue;
        field->optional = true;
        for (size_t k = 0; k < field->inside.count; k++)
            field->optional = field->optional && may_be_omitted(&field->inside.list[k]);
    }
}

static const char *parse_word(struct row_schema *schema, struct slice word, size_t words, struct type_scope scope)
{
    const bool optional = word.data[0] == '[';
    if (schema->plain || (words > 0 && word.data[0] == ':'))
        return "a type without a name stands alone";
    if (word.data[0] == ':') {
        schema->plain = true;
        return type_parse(word, TYPE_TEXT, true, scope.rules, &schema->row.type);
    }
    if (word.data[0] == '@' && runtime_has(scope.rules, RULE_ONE_TYPE_SYNTAX))
        return words > 0
                   ? "a reference without a name stands first; in a field it is like job:@jobs or jobs:@jobs[]"
                   : take_reference(schema, &schema->row, slice_make(word.data + 1, word.size - 1), scope);
    if (schema->row.inside.open)
        return "nothing can follow ...";
    if (slice_equal(word, slice_text("..."))) {
        schema->row.inside.open = true;
        return NULL;
    }
    if (memchr(word.data, ',', word.size) != NULL)
        return "fields are separated by spaces, not by commas, as in 'name age:int'";
    if (scope.rules < 3 && memchr(word.data, '=', word.size) != NULL)
        return "a field has no default; write [name:type]";
    if (optional && word.data[word.size - 1] != ']')
        return "a bracket is not closed";
    return take_word(schema, optional ? slice_make(word.data + 1, word.size - 2) : word, optional, scope);
}

static enum status parse(struct slice text, const char *what, struct type_scope scope, bool spaces_only,
                         struct row_schema **parsed, struct buffer *why)
{
    struct row_schema *schema = mem_zalloc(1, sizeof *schema);
    const char *wrong = NULL;
    struct slice word = {0};
    size_t words = 0;
    schema->row.type = type_of_kind(TYPE_MAP);
    buffer_append(&schema->declaration, text.data, text.size);
    text = buffer_slice(&schema->declaration);
    schema->spaces_only = spaces_only;
    while (wrong == NULL && (word = type_take_word(&text, spaces_only)).size > 0)
        wrong = parse_word(schema, word, words++, scope);
    if (wrong == NULL && words == 0)
        wrong = "it names no field; it is like 'name age:int [email] tags[]'";
    if (wrong != NULL) {
        char line[ROW_SAYS_BYTES];
        snprintf(line, sizeof line, "%s: \"%.*s\": %s", what, (int)(word.size < 64 ? word.size : 64),
                 (const char *)word.data, wrong);
        buffer_append_text(why, line);
        row_schema_free(schema);
        return STATUS_INVALID;
    }
    settle(&schema->row.inside);
    *parsed = schema;
    return STATUS_OK;
}

enum status row_schema_parse(struct slice text, const char *what, struct type_scope scope,
                             struct row_schema **parsed, struct buffer *why)
{
    const size_t said = why->size;
    const enum status status = parse(text, what, scope, true, parsed, why);
    if (status == STATUS_OK || !runtime_has(scope.rules, RULE_DECLARED_FORMS))
        return status;
    why->size = said;
    return parse(text, what, scope, false, parsed, why);
}

/* --- checking ----------------------------------------------------------------------------------------------------------- */

struct checking {
    struct pack_reader reader;
    struct buffer *packed;
    struct row_fault *fault;
    bool mended;
    uint64_t steps;
};

/* Puts a step before the path: called on the way out of a failure. */
static void add_step(struct row_fault *fault, const char *step, size_t size)
{
    const size_t old = strlen(fault->path);
    const bool dot = old > 0 && fault->path[0] != '[';
    size = size < ROW_NAME_BYTES ? size : ROW_NAME_BYTES;
    if (old + size + 2 > ROW_PATH_BYTES)
        return; /* deep enough to find it */
    memmove(fault->path + size + dot, fault->path, old + 1);
    memcpy(fault->path, step, size);
    if (dot)
        fault->path[size] = '.';
}

static bool refuse(const struct checking *checking, const char *what)
{
    snprintf(checking->fault->what, sizeof checking->fault->what, "%s", what);
    return false;
}

static const char *word_for(const struct pack_item *item)
{
    static const char *const words[] = {
        [PACK_NIL] = "nothing",   [PACK_BOOLEAN] = "a boolean", [PACK_INT] = "a number",
        [PACK_UINT] = "a number", [PACK_FLOAT] = "a number",    [PACK_STR] = "a text",
        [PACK_BIN] = "a text",    [PACK_ARRAY] = "a list",      [PACK_MAP] = "a map"};
    return words[item->type];
}

static bool refuse_kind(const struct checking *checking, const char *wanted, const struct pack_item *item)
{
    snprintf(checking->fault->what, sizeof checking->fault->what, "must be %s, got %s", wanted, word_for(item));
    return false;
}

/* Passes a value of any kind. */
static bool pass(struct checking *checking)
{
    const uint8_t *const from = checking->reader.at;
    const bool good = pack_skip(&checking->reader, PACK_DEPTH_MAX, NULL) == STATUS_OK;
    checking->steps += (size_t)(checking->reader.at - from) / PASSED_BYTES;
    return good || refuse(checking, "is no value");
}

/* Refuses the field `name`, which the schema lacks. */
static bool refuse_unknown(struct checking *checking, const struct row_fields *fields, struct slice name)
{
    const char *known[ROW_FIELDS_MAX + 1] = {NULL};
    char all[ROW_SAYS_BYTES - 64] = "";
    for (size_t i = 0; i < fields->count; i++) {
        known[i] = fields->list[i].name;
        checking->steps +=
            (uint64_t)fields->list[i].name_size * (name.size < ROW_NAME_BYTES ? name.size : 0) / CELLS_A_STEP;
        snprintf(all + strlen(all), sizeof all - strlen(all), " %s", known[i]);
    }
    const char *const nearest = nearest_name(name, known);
    snprintf(checking->fault->what, sizeof checking->fault->what,
             nearest != NULL ? "is not in the schema; did you mean %s?" : "is not in the schema; there are%s",
             nearest != NULL ? nearest : all);
    add_step(checking->fault, (const char *)name.data, name.size);
    return false;
}

static bool fits_field(struct checking *checking, const struct row_field *field);

/* Checks a map of so many fields. Their names are sorted, as those of the schema are. */
static bool fits_fields(struct checking *checking, const struct row_fields *fields, uint32_t count)
{
    const struct row_field *missing = NULL;
    size_t at = 0;
    for (uint32_t i = 0; i <= count; i++) {
        struct slice name = {0};
        if (i < count && pack_read_text(&checking->reader, &name) != STATUS_OK)
            return refuse(checking, "is no map");
        int order = 1;
        for (; at < fields->count; at++) {
            const struct row_field *field = &fields->list[at];
            order = i < count ? slice_compare(slice_make(field->name, field->name_size), name) : -1;
            if (order >= 0)
                break;
            if (!field->optional && missing == NULL)
                missing = field;
        }
        checking->steps++;
        if (i == count)
            break;
        if (order != 0 && !fields->open)
            return refuse_unknown(checking, fields, name);
        if (order == 0 ? !fits_field(checking, &fields->list[at++]) : !pass(checking)) {
            add_step(checking->fault, (const char *)name.data, name.size);
            return false;
        }
    }
    if (missing == NULL)
        return true;
    add_step(checking->fault, missing->name, missing->name_size);
    return refuse(checking, "is missing");
}

static bool fits_number(const struct checking *checking, const struct type *type, const struct pack_item *item)
{
    const double number = item->type == PACK_INT ? (double)item->integer : item->number;
    char why[TYPE_WHY_BYTES];
    if (item->type != PACK_INT && item->type != PACK_FLOAT)
        return refuse_kind(checking, type_base(type) == TYPE_NUMBER ? "a number" : "a whole number", item);
    if (type_base(type) != TYPE_NUMBER && number != floor(number))
        return refuse(checking, "must be a whole number");
    if (type_base(type) == TYPE_MS && number < 0)
        return refuse(checking, "must be a time in ms, from 0");
    return type_holds_number(type, number, why) || refuse(checking, why);
}

/* Has the empty list or map that was read last be what the schema says. */
static void settle_empty(struct checking *checking, uint8_t wanted)
{
    uint8_t *const at = checking->packed->data + (checking->reader.at - checking->packed->data) - 1;
    if (*at == wanted)
        return;
    *at = wanted;
    checking->mended = true;
}

/* Checks one value that is no list. */
static bool fits_one(struct checking *checking, const struct type *type, const struct row_fields *inside)
{
    struct pack_item item;
    char why[TYPE_WHY_BYTES];
    const struct pack_reader before = checking->reader;
    checking->steps++;
    if (type->kind == TYPE_ANY)
        return pass(checking);
    if (pack_read(&checking->reader, &item) != STATUS_OK)
        return refuse(checking, "is no value");
    if (item.type == PACK_FLOAT && !isfinite(item.number)) /* only the view of a converted row has these */
        return refuse(checking,
                      "must not be infinite or NaN; check for a division by zero, or store a finite limit");
    switch (type_base(type)) {
    case TYPE_TEXT:
        if (item.type != PACK_STR && item.type != PACK_BIN)
            return refuse_kind(checking, "a text", &item);
        checking->steps += type->kind == TYPE_CHARS ? (item.bytes.size + type->choices.size) / PASSED_BYTES : 0;
        return type_holds_text(type, item.bytes, why) || refuse(checking, why);
    case TYPE_BOOL:
        return item.type == PACK_BOOLEAN || refuse_kind(checking, "true or false", &item);
    case TYPE_MAP:
        if (item.type != PACK_MAP && (item.type != PACK_ARRAY || item.count > 0)) /* to Lua {} is both */
            return refuse_kind(checking, "a map", &item);
        if (item.count == 0)
            settle_empty(checking, EMPTY_MAP);
        if (inside->count > 0)
            return fits_fields(checking, inside, item.count);
        checking->reader = before;
        return pass(checking);
    default:
        return fits_number(checking, type, &item);
    }
}

static bool fits_field(struct checking *checking, const struct row_field *field)
{
    const struct type *const type = &field->type;
    struct pack_item item;
    char why[TYPE_WHY_BYTES];
    if (!type->list)
        return fits_one(checking, type, &field->inside);
    checking->steps++;
    if (pack_read(&checking->reader, &item) != STATUS_OK ||
        (item.type != PACK_ARRAY && (item.type != PACK_MAP || item.count > 0)))
        return refuse_kind(checking, "a list", &item);
    if (!type_holds_count(type, item.count, why))
        return refuse(checking, why);
    if (item.count == 0)
        settle_empty(checking, EMPTY_LIST);
    for (uint32_t i = 1; i <= item.count; i++) {
        char step[16];
        if (fits_one(checking, type, &field->inside))
            continue;
        const int size = snprintf(step, sizeof step, "[%u]", i);
        add_step(checking->fault, step, (size_t)size);
        return false;
    }
    return true;
}

bool row_schema_fits(const struct row_schema *schema, struct buffer *packed, size_t from, struct row_fault *fault,
                     bool *mended, uint64_t *steps)
{
    const struct slice value = slice_make(packed->data + from, packed->size - from);
    struct checking checking = {.reader = pack_reader_make(value), .packed = packed, .fault = fault};
    fault->path[0] = fault->what[0] = 0;
    const bool good = fits_field(&checking, &schema->row);
    *steps += checking.steps;
    *mended = checking.mended;
    return good;
}

/* --- defaults ----------------------------------------------------------------------------------------------------------- */

struct filling {
    struct pack_reader reader;
    size_t room; /* bytes that defaults may still add */
    bool added;
    uint64_t steps;
    struct shared_field *shared; /* in a converted row, by the number of a shared table; otherwise NULL */
    uint32_t shared_count;
};

struct shared_field {
    const struct row_field *field; /* one that refers to the table */
    bool list;
};

/* Whether the next value of a converted row stands for another. If that is a shared table, notes its field. */
static bool is_reference(const struct filling *filling, const struct row_field *field, bool list)
{
    struct pack_reader reader = filling->reader;
    struct pack_item item;
    struct slice tag;
    uint64_t number = 0;
    if (filling->shared == NULL || pack_read(&reader, &item) != STATUS_OK || item.type != PACK_MAP ||
        item.count != 1 || pack_read_text(&reader, &tag) != STATUS_OK)
        return false;
    const bool is_shared = slice_equal(tag, slice_text("%ref"));
    if (is_shared && pack_read_u64(&reader, &number) == STATUS_OK && number <= filling->shared_count)
        filling->shared[number] = (struct shared_field){field, list};
    return is_shared || slice_equal(tag, slice_text("%const")) || slice_equal(tag, slice_text("%number"));
}

static void fill_value(struct filling *filling, const struct row_field *field, bool list, struct buffer *out);

/* Appends the field with its default, if it has one. Returns the number of fields that it appended. */
static uint32_t add_default(struct filling *filling, const struct row_field *field, struct buffer *out)
{
    const size_t before = out->size;
    filling->steps++;
    if (field->standard.size == 0 || filling->room == 0)
        return 0;
    pack_name(out, field->name);
    buffer_append(out, field->standard.data, field->standard.size);
    filling->room -= out->size - before < filling->room ? out->size - before : filling->room;
    filling->added = true;
    return 1;
}

/* Merges the `count` fields of a map with the defaults. Both are sorted by name. */
static void fill_fields(struct filling *filling, const struct row_fields *fields, uint32_t count,
                        struct buffer *out)
{
    struct buffer pairs = {0};
    uint32_t total = count;
    size_t at = 0;
    for (uint32_t i = 0; i < count; i++) {
        struct slice name;
        CHECK(pack_read_text(&filling->reader, &name) == STATUS_OK);
        while (at < fields->count && slice_compare(slice_text(fields->list[at].name), name) < 0)
            total += add_default(filling, &fields->list[at++], &pairs);
        const bool declared = at < fields->count && slice_equal(slice_text(fields->list[at].name), name);
        const struct row_field *field = declared ? &fields->list[at++] : NULL;
        pack_text(&pairs, name);
        fill_value(filling, field, declared && field->type.list, &pairs);
    }
    while (at < fields->count)
        total += add_default(filling, &fields->list[at++], &pairs);
    pack_map(out, total);
    buffer_append(out, pairs.data, pairs.size);
    buffer_close(&pairs);
}

/* Copies the next value with its defaults. A value of the wrong kind is copied as it is, for row_schema_fits to refuse. */
static void fill_value(struct filling *filling, const struct row_field *field, bool list, struct buffer *out)
{
    const struct pack_reader before = filling->reader;
    struct pack_item item;
    struct slice value;
    const bool has_fields = field != NULL && field->inside.count > 0 && !is_reference(filling, field, list) &&
                            pack_read(&filling->reader, &item) == STATUS_OK;
    filling->steps++;
    if (has_fields && list && item.type == PACK_ARRAY) {
        pack_array(out, item.count);
        for (uint32_t i = 0; i < item.count; i++)
            fill_value(filling, field, false, out);
    } else if (has_fields && !list && (item.type == PACK_MAP || (item.type == PACK_ARRAY && item.count == 0))) {
        fill_fields(filling, &field->inside, item.count, out);
    } else {
        filling->reader = before;
        CHECK(pack_skip(&filling->reader, PACK_DEPTH_MAX, &value) == STATUS_OK);
        buffer_append(out, value.data, value.size);
    }
}

bool row_schema_add_defaults(const struct row_schema *schema, struct buffer *packed, size_t from, size_t bytes_max,
                             uint64_t *steps)
{
    if (!schema->has_defaults)
        return false;
    struct buffer out = {0};
    struct filling filling = {.reader = pack_reader_make(slice_make(packed->data + from, packed->size - from)),
                              .room = bytes_max};
    fill_value(&filling, &schema->row, schema->row.type.list, &out);
    if (filling.added) {
        packed->size = from;
        buffer_append(packed, out.data, out.size);
    }
    *steps += filling.steps + out.size / PASSED_BYTES;
    buffer_close(&out);
    return filling.added;
}

bool row_schema_complete(const struct row_schema *schema, struct buffer *packed, size_t from, size_t bytes_max,
                         struct row_fault *fault, uint64_t *steps)
{
    bool mended = false;
    if (!row_schema_add_defaults(schema, packed, from, bytes_max, steps) || packed->size <= bytes_max)
        return row_schema_fits(schema, packed, from, fault, &mended, steps);
    *fault = (struct row_fault){.what = "is too large with its defaults"};
    return false;
}

bool row_schema_add_converted_defaults(const struct row_schema *schema, struct buffer *packed, size_t from,
                                       size_t bytes_max, uint64_t *steps)
{
    if (!schema->has_defaults)
        return false;
    struct buffer out = {0};
    struct filling filling = {.reader = pack_reader_make(slice_make(packed->data + from, packed->size - from)),
                              .room = bytes_max};
    CHECK(pack_read_array(&filling.reader, &filling.shared_count) == STATUS_OK);
    filling.shared = mem_zalloc((size_t)filling.shared_count + 1, sizeof *filling.shared);
    /* Each pass finds the fields of the shared tables of one more level. */
    for (int passes = filling.shared_count > 0 ? row_schema_levels(schema) + 1 : 1; passes > 0; passes--) {
        filling.reader = pack_reader_make(slice_make(packed->data + from, packed->size - from));
        CHECK(pack_read_array(&filling.reader, &filling.shared_count) == STATUS_OK);
        buffer_clear(&out);
        pack_array(&out, filling.shared_count);
        for (uint32_t i = 1; i <= filling.shared_count; i++)
            fill_value(&filling, filling.shared[i].field, filling.shared[i].list, &out);
        fill_value(&filling, &schema->row, false, &out);
        packed->size = from;
        buffer_append(packed, out.data, out.size);
        *steps += out.size / PASSED_BYTES;
    }
    *steps += filling.steps;
    mem_free(filling.shared);
    buffer_close(&out);
    return filling.added;
}

/* --- fields of rows ------------------------------------------------------------------------------------------------------------ */

/* Says that there is no such field. */
static void lacks(const struct row_fields *fields, struct slice name, const char *field, char why[ROW_SAYS_BYTES])
{
    const char *known[ROW_FIELDS_MAX + 1] = {NULL};
    char all[ROW_SAYS_BYTES - 96] = "";
    for (size_t i = 0; i < fields->count; i++) {
        known[i] = fields->list[i].name;
        snprintf(all + strlen(all), sizeof all - strlen(all), " %s", known[i]);
    }
    const char *const nearest = nearest_name(name, known);
    snprintf(why, ROW_SAYS_BYTES,
             nearest != NULL ? "row has no field '%s'; did you mean %s?" : "row has no field '%s'; there are%s",
             field, nearest != NULL ? nearest : all);
}

static const struct type undeclared = {.kind = TYPE_ANY};

/* Gives the type of a field, "address.city"; one of any kind: it may be there. NULL: it cannot, and `why` gets a sentence. */
static const struct type *find_type(const struct row_schema *schema, const char *field, char why[ROW_SAYS_BYTES])
{
    const struct row_fields *fields = &schema->row.inside;
    const struct type *type = &schema->row.type;
    struct slice rest = slice_text(field);
    while (rest.size > 0) {
        const uint8_t *const dot = memchr(rest.data, '.', rest.size);
        const struct slice name = slice_make(rest.data, dot != NULL ? (size_t)(dot - rest.data) : rest.size);
        bool found = false;
        const size_t at = find_place(fields, name, &found);
        if (type->kind == TYPE_ANY ||
            (type->kind == TYPE_MAP && !type->list && !found && (fields->open || fields->count == 0)))
            return &undeclared;
        if (type->kind != TYPE_MAP || type->list) {
            snprintf(why, ROW_SAYS_BYTES, "row has no field '%s': what it would be in is %s", field,
                     type->list ? "a list" : "no map");
            return NULL;
        }
        if (!found) {
            lacks(fields, name, field, why);
            return NULL;
        }
        type = &fields->list[at].type;
        fields = &fields->list[at].inside;
        rest = slice_make(name.data + name.size, dot != NULL ? rest.size - name.size : 0);
        rest = dot != NULL ? slice_make(dot + 1, rest.size - 1) : rest;
    }
    return type;
}

bool row_schema_knows(const struct row_schema *schema, const char *field, char why[ROW_SAYS_BYTES])
{
    return find_type(schema, field, why) != NULL;
}

bool row_schema_declares(const struct row_schema *schema, const char *field)
{
    char why[ROW_SAYS_BYTES];
    const struct type *const type = find_type(schema, field, why);
    return type != NULL && type != &undeclared;
}

enum type_kind row_schema_base(const struct row_schema *schema, const char *field)
{
    char why[ROW_SAYS_BYTES];
    const struct type *const type = find_type(schema, field, why);
    return type != NULL ? type_base(type) : TYPE_ANY;
}

static bool has_optional(const struct row_fields *fields, struct slice name, uint64_t *steps)
{
    *steps += fields->count;
    for (size_t i = 0; i < fields->count; i++) {
        const struct row_field *field = &fields->list[i];
        if ((may_be_omitted(field) && slice_equal(name, slice_text(field->name))) ||
            has_optional(&field->inside, name, steps))
            return true;
    }
    return false;
}

bool row_schema_has_optional(const struct row_schema *schema, struct slice name, uint64_t *steps)
{
    return has_optional(&schema->row.inside, name, steps);
}

bool row_schema_has_default(const struct row_schema *schema, const char *field)
{
    const struct row_fields *fields = &schema->row.inside;
    bool found = field != NULL;
    for (size_t size = 0; found; field += size + 1) {
        size = strcspn(field, ".");
        const size_t at = find_place(fields, slice_make(field, size), &found);
        if (found && fields->list[at].standard.size > 0)
            return true;
        if (!found || field[size] == 0)
            return false;
        fields = &fields->list[at].inside;
    }
    return schema->has_defaults;
}

static int count_levels(const struct row_field *field)
{
    int inside = 0;
    for (size_t i = 0; i < field->inside.count; i++) {
        const int levels = count_levels(&field->inside.list[i]);
        inside = levels > inside ? levels : inside;
    }
    return field->type.list + (field->type.kind == TYPE_MAP) + inside;
}

int row_schema_levels(const struct row_schema *schema)
{
    return count_levels(&schema->row);
}

struct hash128 row_schema_hash(const struct row_schema *schema)
{
    uint64_t seed = 0;
    for (const struct row_schema *row = schema->referred; row != NULL; row = row->next)
        seed = hash64_of_two(seed, row_schema_hash(row).lo);
    return hash128(schema->declaration.data, schema->declaration.size, seed);
}

bool row_schema_has(const struct row_schema *schema, const char *field, bool each, char why[ROW_SAYS_BYTES])
{
    const struct type *const type = find_type(schema, field, why);
    if (type == NULL)
        return false;
    const bool whole = type->kind == TYPE_MAP || (type->list && !each);
    if (type->kind == TYPE_ANY || (!whole && type->list == each))
        return true;
    snprintf(why, ROW_SAYS_BYTES,
             type->kind == TYPE_MAP ? "in a row '%s' is a map, which is no key; name a field inside it"
             : type->list           ? "in a row '%s' is a list; write '%s[]', and each element is a key"
                                    : "in a row '%s' is no list; write it without []",
             field, field);
    return false;
}

/* --- for clients -------------------------------------------------------------------------------------------------------- */

static void describe(const struct row_field *field, bool with_defaults, struct buffer *out)
{
    struct buffer inside = {0};
    if (field->inside.count > 0) {
        pack_array(&inside, (uint32_t)field->inside.count);
        for (size_t i = 0; i < field->inside.count; i++)
            describe(&field->inside.list[i], with_defaults, &inside);
    }
    const struct type_field one = {.name = slice_text(field->name),
                                   .type = &field->type,
                                   .optional = field->optional,
                                   .open = field->inside.open,
                                   .fields = buffer_slice(&inside),
                                   .standard = with_defaults ? buffer_slice(&field->standard) : (struct slice){0}};
    type_pack_field(&one, out);
    buffer_close(&inside);
}

void row_schema_describe(const struct row_schema *schema, bool with_defaults, struct buffer *out)
{
    describe(&schema->row, with_defaults, out);
}

bool row_schema_has_fields(const struct row_schema *schema)
{
    return schema->row.inside.count > 0;
}

void row_schema_describe_order(const struct row_schema *schema, struct buffer *out)
{
    const struct row_fields *fields = &schema->row.inside;
    const char *names[ROW_FIELDS_MAX] = {NULL};
    for (size_t i = 0; i < fields->count; i++)
        names[fields->list[i].place] = fields->list[i].name;
    pack_array(out, (uint32_t)fields->count);
    for (size_t i = 0; i < fields->count; i++)
        pack_name(out, names[i]);
}
