/* script/module/args_push.c - converts the arguments of a call as they are declared. See script/module/args.h. */
#include "script/module/args.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <lauxlib.h>
#include <lua.h>

#include "base/check.h"
#include "script/language/budget.h"
#include "script/language/entry.h"
#include "script/language/heavy.h"
#include "script/language/runtime.h"
#include "script/language/scratch.h"
#include "script/language/stack.h"
#include "script/language/value.h"
#include "script/module/args_private.h"
#include "script/module/row_schema.h"
#include "wire/json_read.h"
#include "wire/scalar.h"

enum { WHY_BYTES = 256, DIGITS_A_UNIT = 16, TEXT_BYTES_A_UNIT = 16 };

static bool wrong(char *why, const struct arg *arg, const char *what)
{
    snprintf(why, WHY_BYTES, "argument '%s': %s", arg->name, what);
    return false;
}

static bool push_text(lua_State *L, const struct arg *arg, const struct pack_item *item, char *why)
{
    char text[64];
    switch (item->type) {
    case PACK_STR:
    case PACK_BIN:
        heavy_push(L, item->bytes);
        return true;
    case PACK_BOOLEAN:
        lua_pushstring(L, item->boolean ? "true" : "false");
        return true;
    case PACK_INT:
        snprintf(text, sizeof text, "%lld", (long long)item->integer);
        break;
    case PACK_FLOAT:
        snprintf(text, sizeof text, "%.15g", item->number);
        if (strtod(text, NULL) != item->number)
            snprintf(text, sizeof text, "%.17g", item->number);
        break;
    default:
        return wrong(why, arg, "must be text");
    }
    lua_pushstring(L, text);
    return true;
}

/* Whether maps lose the names whose value is null, as in version 0.1.0. Newer rules refuse such maps, because a
 * document must come out as it came in, unless the field is optional (value_push_whole). */
static bool drops_null(lua_State *L)
{
    return runtime_version(L) < 2;
}

static bool push_value(lua_State *L, struct slice value, const char **why)
{
    return drops_null(L) ? value_push(L, value, why) : value_push_whole(L, value, why);
}

static enum number_length longest_number(lua_State *L)
{
    return runtime_version(L) >= 3 ? NUMBER_LONG : NUMBER_SHORT;
}

/* Parses a text as JSON: `value` gets its bytes, which lie in a text at the top of the stack [-0, +0 | +1]. */
static bool read_json(lua_State *L, const struct arg *arg, struct slice text, struct slice *value, char *why)
{
    budget_charge(L, text.size / 4);
    struct buffer packed = {0};
    const enum json_null null = drops_null(L)             ? JSON_NULL_ABSENT
                                : runtime_version(L) >= 3 ? JSON_NULL_KEPT
                                                          : JSON_NULL_REFUSED;
    const char *reason = json_to_pack(text, null, longest_number(L), &packed);
    if (reason == NULL)
        lua_pushlstring(L, (const char *)packed.data, packed.size); /* kept by Lua, whatever is raised below */
    buffer_close(&packed);
    if (reason != NULL && runtime_version(L) >= 2) {
        char said[JSON_WHY_BYTES];
        json_say(text, null, longest_number(L), said);
        snprintf(why, WHY_BYTES, "argument '%s': %.*s", arg->name, WHY_BYTES - ARG_NAME_BYTES - 16, said);
        return false;
    }
    if (reason != NULL)
        return wrong(why, arg, reason);
    value->data = (const uint8_t *)lua_tolstring(L, -1, &value->size);
    return true;
}

/* Text is parsed as JSON. */
static bool push_json(lua_State *L, const struct arg *arg, struct slice text, char *why)
{
    struct slice bytes;
    const char *reason = NULL;
    if (!read_json(L, arg, text, &bytes, why))
        return false;
    if (!push_value(L, bytes, &reason)) {
        lua_pop(L, 1);
        return wrong(why, arg, reason);
    }
    lua_remove(L, -2);
    return true;
}

/* A long text is read to its end, whatever a number needs. */
static void charge_digits(lua_State *L, const struct pack_item *item)
{
    const bool text = item->type == PACK_STR || item->type == PACK_BIN;
    if (text && item->bytes.size >= ARG_LONG_NUMBER)
        budget_charge_more(L, item->bytes.size / DIGITS_A_UNIT);
}

/* Pushes one number that was converted; `reason`: why it is none. */
static bool push_number(lua_State *L, const struct arg *arg, double number, const char *reason, char *why)
{
    char said[TYPE_WHY_BYTES];
    if (reason == NULL && type_holds_number(&arg->type, number, said)) {
        lua_pushnumber(L, number);
        return true;
    }
    return wrong(why, arg, reason != NULL ? reason : said);
}

static bool is_nil(struct slice value)
{
    return value.size == 1 && value.data[0] == 0xC0;
}

static bool push_bounded_text(lua_State *L, const struct arg *arg, const struct pack_item *item, char *why)
{
    char said[TYPE_WHY_BYTES];
    struct slice text;
    if (!push_text(L, arg, item, why))
        return false;
    text.data = (const uint8_t *)lua_tolstring(L, -1, &text.size);
    if (arg->type.kind == TYPE_CHARS)
        budget_charge(L, (text.size + arg->type.choices.size) / TEXT_BYTES_A_UNIT);
    if (type_holds_text(&arg->type, text, said))
        return true;
    lua_pop(L, 1);
    return wrong(why, arg, said);
}

/* To Lua an empty map is an empty list, too, so that one is taken for the other. */
static bool push_map(lua_State *L, const struct arg *arg, const struct pack_item *item, struct slice value,
                     char *why)
{
    const char *reason = NULL;
    if ((item->type != PACK_MAP && item->type != PACK_ARRAY) || (item->type == PACK_ARRAY && item->count > 0))
        return wrong(why, arg, "must be a map, like {\"city\":\"Rome\"}");
    if (item->count == 0)
        value_push_map(L);
    return item->count == 0 || push_value(L, value, &reason) || wrong(why, arg, reason);
}

/* Pushes one value of the type's kind, converted. */
static bool push_one(lua_State *L, const struct arg *arg, struct slice value, char *why)
{
    struct pack_item item;
    struct pack_reader reader = pack_reader_make(value);
    double number = 0;
    bool boolean = false;
    const char *reason = NULL;
    const enum type_kind base = type_base(&arg->type);
    if (pack_read(&reader, &item) != STATUS_OK)
        return wrong(why, arg, "is no value");
    switch (base) {
    case TYPE_TEXT:
        return push_bounded_text(L, arg, &item, why);
    case TYPE_MAP:
        return push_map(L, arg, &item, value, why);
    case TYPE_INT:
    case TYPE_NUMBER:
    case TYPE_MS:
        charge_digits(L, &item);
        reason = type_convert_number(&arg->type, &item, longest_number(L), &number);
        if (reason != NULL && base == TYPE_NUMBER && runtime_version(L) >= 2)
            reason = "must be a number, like 2 or 2.5; a whole one is at most 2^53";
        return push_number(L, arg, number, reason, why);
    case TYPE_BOOL:
        reason = convert_boolean(&item, arg->type.kind == TYPE_FLAG ? arg->name : NULL, &boolean);
        if (reason == NULL)
            lua_pushboolean(L, boolean);
        return reason == NULL || wrong(why, arg, reason);
    case TYPE_JSON:
        if (item.type == PACK_STR || item.type == PACK_BIN)
            return push_json(L, arg, item.bytes, why);
        return push_value(L, value, &reason) || wrong(why, arg, reason);
    default:
        return push_value(L, value, &reason) || wrong(why, arg, reason);
    }
}

/* Pushes the elements of a list, each converted, as a list. */
static bool push_list(lua_State *L, const struct arg *arg, struct slice value, char *why)
{
    struct pack_reader reader = pack_reader_make(value);
    struct pack_item item;
    char said[WHY_BYTES];
    char count[TYPE_WHY_BYTES];
    if (pack_read(&reader, &item) != STATUS_OK ||
        (item.type != PACK_ARRAY && (item.type != PACK_MAP || item.count > 0)))
        return wrong(why, arg,
                     type_base(&arg->type) == TYPE_TEXT ? "must be a list, like [\"a\",\"b\"]"
                                                        : "must be a list, like [1,2]");
    if (!type_holds_count(&arg->type, item.count, count))
        return wrong(why, arg, count);
    budget_charge(L, item.count);
    lua_createtable(L, (int)item.count, 0);
    for (uint32_t i = 1; i <= item.count; i++) {
        struct slice element;
        const bool there = pack_skip(&reader, PACK_DEPTH_MAX - 2, &element) == STATUS_OK && !is_nil(element);
        if (!there || !push_one(L, arg, element, said)) {
            lua_pop(L, 1);
            snprintf(why, WHY_BYTES, "argument '%s': element %u %.150s", arg->name, i,
                     there ? said + strlen(arg->name) + sizeof "argument '': " - 1 : "is missing");
            return false;
        }
        lua_rawseti(L, -2, (int)i);
    }
    return true;
}

/* Whether a text can be JSON of a list or a map. */
static bool begins_json(const struct pack_item *item)
{
    size_t at = 0;
    while (item->type == PACK_STR && at < item->bytes.size && memchr(" \t\r\n", item->bytes.data[at], 4) != NULL)
        at++;
    return item->type == PACK_STR && at < item->bytes.size && memchr("[{", item->bytes.data[at], 2) != NULL;
}

/* Replaces the argument at the top with one that has its defaults. It is packed anew, because a client need not sort a map's names. */
static bool complete(lua_State *L, const struct arg *arg, char *why)
{
    struct buffer *const packed = &scratch_of(L)->packed;
    struct row_fault fault;
    uint64_t steps = 0;
    const char *const reason = value_pack(L, lua_gettop(L), packed);
    if (reason != NULL)
        return wrong(why, arg, reason);
    const bool good = row_schema_complete(arg->fields, packed, 0, ROW_BYTES_MAX, &fault, &steps);
    budget_charge(L, steps + packed->size / TEXT_BYTES_A_UNIT);
    if (!good) {
        const int size = snprintf(why, WHY_BYTES, "argument '%s': %s%s%s %s", arg->name, arg->name,
                                  row_fault_dot(&fault), fault.path, fault.what);
        if (size >= WHY_BYTES)
            memcpy(why + WHY_BYTES - sizeof "...", "...", sizeof "...");
        return false;
    }
    lua_pop(L, 1);
    value_push_row(L, buffer_slice(packed));
    return true;
}

/* Pushes one argument, converted. A list or a map may come as JSON. */
static bool push_argument(lua_State *L, const struct arg *arg, struct slice value, char *why)
{
    struct pack_item item;
    struct pack_reader reader = pack_reader_make(value);
    if (!arg->type.list && arg->type.kind != TYPE_MAP)
        return push_one(L, arg, value, why);
    const int top = lua_gettop(L);
    if (pack_read(&reader, &item) == STATUS_OK && begins_json(&item) && !read_json(L, arg, item.bytes, &value, why))
        return false;
    if (!(arg->type.list ? push_list(L, arg, value, why) : push_one(L, arg, value, why)) ||
        (arg->fields != NULL && !complete(L, arg, why))) {
        lua_settop(L, top);
        return false;
    }
    if (lua_gettop(L) > top + 1)
        lua_remove(L, top + 1); /* what the JSON was read into */
    return true;
}

/* Finds the value of `name` in the trailing map of options. */
static bool find_option(struct slice options, const char *name, struct slice *value)
{
    struct pack_reader reader = pack_reader_make(options);
    uint32_t pairs = 0;
    struct slice key;
    if (options.size == 0 || pack_read_map(&reader, &pairs) != STATUS_OK)
        return false;
    for (uint32_t i = 0; i < pairs; i++) {
        if (pack_read_text(&reader, &key) != STATUS_OK ||
            pack_skip(&reader, PACK_DEPTH_MAX - 2, value) != STATUS_OK)
            return false;
        if (slice_equal(key, slice_text(name)))
            return true;
    }
    return false;
}

/* Every option must be one of the declared names. */
static bool options_known(const struct args *args, struct slice options, char *why)
{
    struct pack_reader reader = pack_reader_make(options);
    uint32_t pairs = 0;
    struct slice key;
    if (options.size == 0)
        return true;
    CHECK(pack_read_map(&reader, &pairs) == STATUS_OK);
    for (uint32_t i = 0; i < pairs; i++) {
        bool known = false;
        if (pack_read_text(&reader, &key) != STATUS_OK ||
            pack_skip(&reader, PACK_DEPTH_MAX - 2, NULL) != STATUS_OK) {
            snprintf(why, WHY_BYTES, "the names of options must be text");
            return false;
        }
        for (size_t at = 0; at < args->count; at++)
            known = known || slice_equal(key, slice_text(args->list[at].name));
        if (!known) {
            snprintf(why, WHY_BYTES, "there is no argument '%.*s'", (int)(key.size < 64 ? key.size : 64),
                     (const char *)key.data);
            return false;
        }
    }
    return true;
}

static bool is_map(struct slice value)
{
    return value.size > 0 && ((value.data[0] & 0xF0) == 0x80 || value.data[0] == 0xDE || value.data[0] == 0xDF);
}

static bool is_empty_list(struct slice value)
{
    struct pack_reader reader = pack_reader_make(value);
    uint32_t count = 0;
    return pack_read_array(&reader, &count) == STATUS_OK && count == 0;
}

/* A map at the end, where no map can be meant, holds arguments by name. Lua packs an empty table as a list, so an empty list counts
 * too, where no list can be meant either. */
static bool holds_options(const struct args *args, uint64_t runtime, uint32_t count, struct slice last)
{
    if (!is_map(last) && !(runtime_has(runtime, RULE_EMPTY_NAMES) && is_empty_list(last)))
        return false;
    const struct arg *place = count <= args->count ? &args->list[count - 1] : NULL;
    if (place == NULL && (args->count == 0 || !args->list[args->count - 1].rest))
        return true;
    place = place != NULL ? place : &args->list[args->count - 1];
    if (place->type.list)
        return is_map(last);
    return place->type.kind != TYPE_ANY && place->type.kind != TYPE_JSON && place->type.kind != TYPE_MAP;
}

static int push_raw(lua_State *L, struct pack_reader *reader, uint32_t count, char *why)
{
    int top = lua_gettop(L);
    uint32_t meant = 0;
    for (uint32_t i = 0; i < count; i++) {
        struct slice value;
        const char *reason = NULL;
        if (pack_skip(reader, PACK_DEPTH_MAX - 1, &value) != STATUS_OK || !push_value(L, value, &reason)) {
            snprintf(why, WHY_BYTES, "argument %u: %s", i + 1, reason != NULL ? reason : "is no value");
            lua_settop(L, top);
            return -1;
        }
        if (!lua_isnil(L, -1))
            meant = i + 1;
    }
    lua_settop(L, top + (int)meant); /* null at the end is nothing */
    return (int)meant;
}

/* Arguments of a call whose declaration ends with "...": from runtime 3 on, and before. */
enum { GIVEN_MAX = 1000, GIVEN_MAX_BEFORE = 256 };

/* The values of a call by place, and the options. */
struct given {
    struct slice values[GIVEN_MAX];
    uint32_t count;
    struct slice options;
};

static bool none_given_twice(const struct args *args, const struct given *given, char *why)
{
    struct slice value;
    for (size_t i = 0; i < args->count && i < given->count && given->options.size > 0; i++)
        if (!is_nil(given->values[i]) && find_option(given->options, args->list[i].name, &value) && !is_nil(value))
            return wrong(why, &args->list[i], "is given twice, by place and by name");
    return true;
}

static bool read_given(lua_State *L, const struct args *args, uint64_t runtime, struct pack_reader *reader,
                       uint32_t count, struct given *given, char *why)
{
    given->count = 0;
    given->options = (struct slice){0};
    const bool open_end = args->count > 0 && args->list[args->count - 1].rest;
    if (count > GIVEN_MAX_BEFORE && runtime_version(L) < 3) {
        snprintf(why, WHY_BYTES, "too many arguments: %u", count);
        return false;
    }
    if (count > GIVEN_MAX) {
        snprintf(why, WHY_BYTES, "too many arguments: at most %zu", open_end ? (size_t)GIVEN_MAX : args->count);
        return false;
    }
    if (count > GIVEN_MAX_BEFORE)
        luaL_checkstack(L, GIVEN_MAX + 2 * ARGS_MAX, "too many arguments");
    for (uint32_t i = 0; i < count; i++)
        if (pack_skip(reader, PACK_DEPTH_MAX - 1, &given->values[i]) != STATUS_OK) {
            snprintf(why, WHY_BYTES, "argument %u: is no value", i + 1);
            return false;
        }
    while (count > 0 && is_nil(given->values[count - 1]))
        count--;
    if (count > 0 && holds_options(args, runtime, count, given->values[count - 1])) {
        count--;
        if (is_map(given->values[count]))
            given->options = given->values[count];
    }
    given->count = count;
    if (count > args->count && !open_end) {
        snprintf(why, WHY_BYTES, "too many arguments: at most %zu", args->count);
        return false;
    }
    return options_known(args, given->options, why) && none_given_twice(args, given, why);
}

/* The rest by name is a list. */
static bool push_rest(lua_State *L, const struct arg *arg, struct slice list, char *why)
{
    struct pack_reader reader = pack_reader_make(list);
    uint32_t count = 0;
    if (pack_read_array(&reader, &count) != STATUS_OK)
        return wrong(why, arg, "must be a list");
    if (count > GIVEN_MAX_BEFORE && runtime_version(L) < 3)
        return wrong(why, arg, "has too many elements");
    if (count > GIVEN_MAX)
        return wrong(why, arg, "has too many elements: at most 1000");
    if (count > GIVEN_MAX_BEFORE)
        luaL_checkstack(L, GIVEN_MAX + ARGS_MAX, "too many arguments");
    for (uint32_t i = 0; i < count; i++) {
        struct slice value;
        if (pack_skip(&reader, PACK_DEPTH_MAX - 2, &value) != STATUS_OK)
            return wrong(why, arg, "is no value");
        if (!push_argument(L, arg, value, why))
            return false;
    }
    return true;
}

/* Pushes what is given for one argument, by place or by name, or its default, or nil. */
static bool push_given(lua_State *L, const struct args *args, size_t at, const struct given *given, char *why)
{
    const struct arg *arg = &args->list[at];
    struct slice value = {0};
    if (arg->rest) {
        for (size_t i = at; i < given->count; i++)
            if (!push_argument(L, arg, given->values[i], why))
                return false;
        return !find_option(given->options, arg->name, &value) || is_nil(value) || push_rest(L, arg, value, why);
    }
    bool has = at < given->count && !is_nil(given->values[at]);
    if (has)
        value = given->values[at];
    else
        has = find_option(given->options, arg->name, &value) && !is_nil(value);
    if (has || arg->has_default)
        return push_argument(L, arg, has ? value : buffer_slice(&arg->standard), why);
    if (!arg->optional)
        return wrong(why, arg, "is missing");
    lua_pushnil(L);
    return true;
}

/* Pushes a value that goes to Lua as it is, for nothing: a short text or a whole number, where its type wants that. False:
 * it is no such value. */
static inline bool push_as_it_is(lua_State *L, const struct type *type, const struct pack_item *item)
{
    const enum type_kind kind = type->kind;
    if (item->type == PACK_STR || item->type == PACK_BIN) {
        const struct slice text = item->bytes;
        if (text.size >= HEAVY_TEXT ||
            (kind != TYPE_ANY && (kind != TYPE_TEXT || !type_range_has(&type->range, (double)text.size))))
            return false;
        lua_pushlstring(L, (const char *)text.data, text.size);
        return true;
    }
    if (item->type != PACK_INT || item->integer < INT32_MIN || item->integer > INT32_MAX)
        return false;
    const double number = (double)item->integer;
    const bool counts = kind == TYPE_INT || kind == TYPE_NUMBER || (kind == TYPE_MS && number >= 0);
    if (kind != TYPE_ANY && !(counts && type_range_has(&type->range, number)))
        return false;
    lua_pushnumber(L, number);
    return true;
}

/* The short way, for most calls: plain values by place, and for the others their plain default, or nil. False: the call is
 * not so, and nothing is left on the stack. */
static inline bool push_plain(lua_State *L, const struct args *args, struct slice values, size_t count)
{
    struct pack_reader reader = pack_reader_make(values);
    if (count > args->count)
        return false;
    for (size_t i = 0; i < args->count; i++) {
        const struct arg *arg = &args->list[i];
        struct pack_item item;
        bool plain = !arg->rest;
        if (i < count)
            plain = plain && !arg->type.list && pack_read(&reader, &item) == STATUS_OK &&
                    push_as_it_is(L, &arg->type, &item);
        else if (arg->has_default)
            plain = push_as_it_is(L, &arg->type, &arg->converted);
        else if (plain && arg->optional)
            lua_pushnil(L);
        else
            plain = false;
        if (!plain) {
            lua_pop(L, (int)i);
            return false;
        }
    }
    return true;
}

/* The long way, for any call. Returns as args_push. */
static __attribute__((noinline)) int push_converted(lua_State *L, const struct args *args, uint64_t runtime,
                                                    struct pack_reader *reader, uint32_t count, char *why)
{
    struct given given;
    if (!read_given(L, args, runtime, reader, count, &given, why))
        return -1;
    int top = lua_gettop(L);
    for (size_t i = 0; i < args->count; i++) {
        if (!push_given(L, args, i, &given, why)) {
            lua_settop(L, top);
            return -1;
        }
    }
    return lua_gettop(L) - top;
}

int args_push(lua_State *L, const struct args *args, uint64_t runtime, struct slice list, char *why)
{
    struct pack_reader reader = pack_reader_make(list);
    uint32_t count = 0;
    if (pack_read_array(&reader, &count) != STATUS_OK) {
        snprintf(why, WHY_BYTES, "the arguments must be a list");
        return -1;
    }
    if (!stack_has_room(L, ARGS_MAX * 9 + 8))
        luaL_checkstack(L, ARGS_MAX * 9 + 8, "too many arguments");
    if (args == NULL) {
        if (count > 250) {
            snprintf(why, WHY_BYTES, "too many arguments: at most 250");
            return -1;
        }
        return push_raw(L, &reader, count, why);
    }
    return push_plain(L, args, pack_rest(&reader), count) ? (int)args->count
                                                          : push_converted(L, args, runtime, &reader, count, why);
}
