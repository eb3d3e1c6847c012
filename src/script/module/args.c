/* script/module/args.c - see script/module/args.h. */
#include "script/module/args.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/memory.h"
#include "script/language/runtime.h"
#include "script/module/args_private.h"
#include "script/module/row_schema_private.h"
#include "wire/json_read.h"
#include "wire/scalar.h"

enum { WHY_BYTES = 256 };

void args_free(struct args *args)
{
    if (args == NULL)
        return;
    for (size_t i = 0; i < args->count; i++) {
        buffer_close(&args->list[i].standard);
        row_schema_free(args->list[i].fields);
    }
    buffer_close(&args->declaration);
    mem_free(args);
}

/* --- parsing ------------------------------------------------------------------------------------------------------------ */

static bool say(struct buffer *why, struct slice word, const char *what)
{
    char line[WHY_BYTES];
    int size = snprintf(line, sizeof line, "args: \"%.*s\": %s", (int)(word.size < 64 ? word.size : 64),
                        (const char *)word.data, what);
    buffer_append(why, line, (size_t)size < sizeof line ? (size_t)size : sizeof line - 1);
    return false;
}

static bool is_name(struct slice name)
{
    for (size_t i = 0; i < name.size; i++) {
        uint8_t c = name.data[i];
        if (!((c >= 'a' && c <= 'z') || c == '_' || (i > 0 && c >= '0' && c <= '9')))
            return false;
    }
    return name.size > 0 && name.size < ARG_NAME_BYTES;
}

/* The default must be what the type says. `why` has room for what bounds say. */
static const char *check_default(const struct arg *arg, char why[TYPE_WHY_BYTES])
{
    struct pack_item item;
    struct pack_reader reader = pack_reader_make(buffer_slice(&arg->standard));
    double number = 0;
    bool boolean = false;
    const char *wrong = NULL;
    struct buffer value = {0};
    CHECK(pack_read(&reader, &item) == STATUS_OK);
    if (arg->type.list || arg->type.kind == TYPE_MAP)
        return "has no place here; write [name:type]";
    switch (type_base(&arg->type)) {
    case TYPE_INT:
    case TYPE_NUMBER:
    case TYPE_MS:
        wrong = type_convert_number(&arg->type, &item, NUMBER_SHORT, &number);
        break;
    case TYPE_BOOL:
        return convert_boolean(&item, arg->type.kind == TYPE_FLAG ? arg->name : NULL, &boolean);
    case TYPE_JSON:
        wrong = json_to_pack(item.bytes, JSON_NULL_ABSENT, NUMBER_SHORT, &value);
        buffer_close(&value);
        return wrong;
    case TYPE_TEXT:
        return type_holds_text(&arg->type, item.bytes, why) ? NULL : why;
    default:
        return NULL;
    }
    return wrong != NULL ? wrong : type_holds_number(&arg->type, number, why) ? NULL : why;
}

/* Converts a good default once, so that no call has to. A long number stays as it is: each call is charged for it. */
static struct pack_item convert_default(const struct arg *arg)
{
    struct pack_item item;
    struct pack_reader reader = pack_reader_make(buffer_slice(&arg->standard));
    const enum type_kind kind = arg->type.kind;
    double number = 0;
    CHECK(pack_read(&reader, &item) == STATUS_OK);
    if (kind == TYPE_TEXT || kind == TYPE_ANY)
        return item;
    if (item.bytes.size < ARG_LONG_NUMBER && (kind == TYPE_INT || kind == TYPE_MS) &&
        type_convert_number(&arg->type, &item, NUMBER_SHORT, &number) == NULL)
        return (struct pack_item){.type = PACK_INT, .integer = (int64_t)number};
    return (struct pack_item){.type = PACK_NIL};
}

/* Where a word stands among the others. */
static const char *check_place(const struct args *args, const struct arg *arg)
{
    for (const struct arg *other = args->list; other < arg; other++) {
        if (strcmp(other->name, arg->name) == 0)
            return "there is an argument of that name already";
        if (other->rest)
            return "nothing can follow NAME...";
        if (other->optional && !arg->optional && !arg->rest)
            return "a required argument cannot follow an optional one";
    }
    return NULL;
}

/* Takes the name and the type, by the words that version 0.1.0 knows. */
static const char *take_plain(struct arg *arg, struct slice *rest)
{
    const uint8_t *colon = memchr(rest->data, ':', rest->size);
    if (colon == NULL)
        return NULL;
    if (!type_find_kind(slice_make(colon + 1, rest->size - (size_t)(colon + 1 - rest->data)), 1, &arg->type.kind))
        return "the types are any text int number bool ms flag json";
    rest->size = (size_t)(colon - rest->data);
    return NULL;
}

/* Takes the type, which begins where the name ends. */
static const char *take_type(struct arg *arg, struct slice *rest, uint64_t rules)
{
    size_t size = 0;
    while (size < rest->size && memchr(":([", rest->data[size], 3) == NULL)
        size++;
    const char *why =
        type_parse(slice_make(rest->data + size, rest->size - size), arg->type.kind, false, rules, &arg->type);
    rest->size = size;
    return why;
}

/* One word: name[:type][=default], in brackets or with dots. */
static bool parse_word(struct arg *arg, struct slice word, uint64_t rules, struct buffer *why)
{
    struct slice rest = word;
    if (rest.data[0] == '[') {
        if (rest.data[rest.size - 1] != ']')
            return say(why, word, "a bracket is not closed");
        arg->optional = true;
        rest = slice_make(rest.data + 1, rest.size - 2);
    }
    if (rest.size > 3 && memcmp(rest.data + rest.size - 3, "...", 3) == 0) {
        if (memchr(rest.data, '=', rest.size) != NULL)
            return say(why, word, "NAME... has no default");
        arg->rest = true;
        rest.size -= 3;
    }
    arg->type = type_of_kind(arg->rest ? TYPE_ANY : TYPE_TEXT);
    const uint8_t *equals = memchr(rest.data, '=', rest.size);
    if (equals != NULL) {
        arg->has_default = true;
        pack_text(&arg->standard, slice_make(equals + 1, rest.size - (size_t)(equals + 1 - rest.data)));
        rest.size = (size_t)(equals - rest.data);
    }
    const char *wrong = rules < 2 ? take_plain(arg, &rest) : take_type(arg, &rest, rules);
    if (wrong != NULL)
        return say(why, word, wrong);
    if (word.data[0] == '@' && runtime_has(rules, RULE_ONE_TYPE_SYNTAX))
        return say(why, word, "give it a name, as in job:@jobs");
    if (!is_name(rest))
        return say(why, word, "a name is made of a-z, 0-9 and _");
    memcpy(arg->name, rest.data, rest.size);
    arg->optional = arg->optional || arg->has_default || arg->type.kind == TYPE_FLAG;
    char said[TYPE_WHY_BYTES];
    wrong = arg->has_default ? check_default(arg, said) : NULL;
    if (wrong != NULL) {
        char what[TYPE_WHY_BYTES + 16];
        snprintf(what, sizeof what, "the default %s", wrong);
        return say(why, word, what);
    }
    if (arg->has_default)
        arg->converted = convert_default(arg);
    return true;
}

/* Returns the name of the argument that a word belongs to. */
static struct slice name_in(struct slice word)
{
    const size_t bracket = word.data[0] == '[';
    return slice_make(word.data + bracket, type_name_size(slice_make(word.data + bracket, word.size - bracket)));
}

/* Appends the words of the argument `name`. Returns whether one of them has a field or a reference. */
static bool gather(struct slice text, bool spaces_only, struct slice name, struct buffer *words)
{
    bool has_fields = false;
    for (struct slice word; (word = type_take_word(&text, spaces_only)).size > 0;) {
        if (!slice_equal(name_in(word), name))
            continue;
        const uint8_t *const after = name_in(word).data + name.size;
        char next[5] = "";
        snprintf(next, sizeof next, "%.*s", (int)(word.data + word.size - after), (const char *)after);
        const char *const step = strncmp(next, "[]", 2) == 0 ? next + 2 : next;
        has_fields |= strncmp(next, ":@", 2) == 0 || (step[0] == '.' && step[1] != '.');
        buffer_append(words, word.data, word.size);
        buffer_append_byte(words, ' ');
    }
    return has_fields;
}

/* Parses an argument's words as a row with one field, and makes that field the row. */
static bool parse_fields(struct arg *arg, struct slice words, struct type_scope scope, struct buffer *why)
{
    if (row_schema_parse(words, "args", scope, &arg->fields, why) != STATUS_OK || !arg->fields->spaces_only)
        return false; /* args_parse tries the other separators itself */
    struct row_field *const only = arg->fields->row.inside.list;
    CHECK(arg->fields->row.inside.count == 1);
    arg->fields->row = *only;
    arg->type = only->type;
    arg->optional = only->optional;
    memcpy(arg->name, only->name, only->name_size);
    mem_free(only);
    return true;
}

/* Adds the argument that begins with `word`, unless an earlier word has added it with all its fields. */
static bool add_argument(struct args *args, struct slice word, struct type_scope scope, struct buffer *why)
{
    const struct slice name = name_in(word);
    for (size_t i = 0; i < args->count; i++)
        if (args->list[i].fields != NULL && slice_equal(slice_text(args->list[i].name), name))
            return true;
    if (args->count == ARGS_MAX)
        return say(why, word, "too many arguments");
    struct arg *const arg = &args->list[args->count++];
    struct buffer words = {0};
    const bool has_fields = runtime_has(scope.rules, RULE_ONE_TYPE_SYNTAX) && is_name(name) &&
                            gather(buffer_slice(&args->declaration), args->spaces_only, name, &words);
    const bool good =
        has_fields ? parse_fields(arg, buffer_slice(&words), scope, why) : parse_word(arg, word, scope.rules, why);
    buffer_close(&words);
    const char *const misplaced = good ? check_place(args, arg) : NULL;
    return good && (misplaced == NULL || say(why, word, misplaced));
}

static enum status parse(struct slice text, struct type_scope scope, bool spaces_only, struct args **parsed,
                         struct buffer *why)
{
    struct args *args = mem_zalloc(1, sizeof *args);
    bool good = true;
    struct slice word;
    args->spaces_only = spaces_only;
    buffer_append(&args->declaration, text.data, text.size);
    text = buffer_slice(&args->declaration);
    while (good && (word = type_take_word(&text, spaces_only)).size > 0)
        good = add_argument(args, word, scope, why);
    if (!good) {
        args_free(args);
        return STATUS_INVALID;
    }
    *parsed = args;
    return STATUS_OK;
}

enum status args_parse(struct slice text, struct type_scope scope, struct args **parsed, struct buffer *why)
{
    const size_t said = why->size;
    const enum status status = parse(text, scope, true, parsed, why);
    if (status == STATUS_OK || !runtime_has(scope.rules, RULE_DECLARED_FORMS))
        return status;
    why->size = said;
    return parse(text, scope, false, parsed, why);
}

/* See holds_options in args_push.c. */
uint64_t args_map_places(const struct args *args)
{
    uint64_t places = 0;
    for (size_t i = 0; args != NULL && i < args->count; i++) {
        const struct type *type = &args->list[i].type;
        if (!type->list && (type->kind == TYPE_ANY || type->kind == TYPE_JSON || type->kind == TYPE_MAP))
            places |= args->list[i].rest ? UINT64_MAX << i : UINT64_C(1) << i;
    }
    return places;
}

static const char *mark_of(const struct type *type)
{
    const enum type_kind base = type_base(type);
    bool takes_capitals = type->choices.size == 0;
    for (size_t i = 0; i < type->choices.size; i++)
        takes_capitals |= type->choices.data[i] >= 'A' && type->choices.data[i] <= 'Z';
    if (type->list || base == TYPE_JSON || base == TYPE_MAP || !takes_capitals)
        return "*";
    if (base == TYPE_BOOL)
        return type->kind == TYPE_FLAG ? "!" : "?";
    return base == TYPE_TEXT || base == TYPE_ANY ? "" : "#";
}

void args_list_optional(const struct args *args, struct buffer *out)
{
    char text[24];
    size_t first = 0;
    while (args != NULL && first < args->count && !args->list[first].optional && !args->list[first].has_default)
        first++;
    if (args == NULL || first == args->count || args->list[args->count - 1].rest)
        return;
    snprintf(text, sizeof text, "%zu", first);
    buffer_append_text(out, text);
    for (size_t i = first; i < args->count; i++) {
        buffer_append_byte(out, ' ');
        buffer_append_text(out, args->list[i].name);
        buffer_append_text(out, mark_of(&args->list[i].type));
    }
}

bool args_have_optional(const struct args *args, struct slice name, uint64_t *steps)
{
    for (size_t i = 0; args != NULL && i < args->count; i++)
        if (args->list[i].fields != NULL && row_schema_has_optional(args->list[i].fields, name, steps))
            return true;
    return false;
}

void args_describe(const struct args *args, struct buffer *out)
{
    pack_array(out, (uint32_t)args->count);
    for (size_t i = 0; i < args->count; i++) {
        const struct arg *arg = &args->list[i];
        const struct type_field field = {.name = slice_text(arg->name),
                                         .type = &arg->type,
                                         .optional = arg->optional,
                                         .rest = arg->rest,
                                         .standard = buffer_slice(&arg->standard)};
        arg->fields != NULL ? row_schema_describe(arg->fields, true, out) : type_pack_field(&field, out);
    }
}
