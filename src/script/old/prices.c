/* script/old/prices.c - see script/old/prices.h. Any change of a result here changes released runtimes. */
#include "script/old/prices.h"

#include <lauxlib.h>

#include "base/check.h"
#include "base/checksum.h"
#include "base/memory.h"
#include "script/language/dump.h"
#include "script/language/layout.h"
#include "script/module/parse.h"
#include "script/language/stack.h"
#include "script/module/lexer.h"

enum { TRIALS = 31, STRING_ID = 3 /* in stack_text.other: what tables hash a string by */ };

enum value { VALUE_NIL, VALUE_CONSTANT, VALUE_COMPUTED };

struct scan {
    lua_State *L; /* a private state, because the ids of its strings are overwritten */
    enum dialect dialect;
    struct slice token;
    struct slice rest;
    struct buffer *finished; /* the sizes in functions that have ended */
};

struct constructor {
    struct buffer values; /* an enum value for each field of the constant table; the keys are a list on the stack */
    uint32_t list_size;   /* the slots that positional fields need, with slot 0 */
    uint32_t first_list_size; /* when the parser creates the table */
    int first_pairs;
};

/* Pushes the constant table, with true for a constant and false for a computed value. */
static void push_table(lua_State *L, const struct constructor *constructor, uint64_t trial)
{
    for (size_t i = 0; i < constructor->values.size; i++, lua_pop(L, 1)) {
        const uint64_t random = hash64_of_two(trial, i);
        lua_rawgeti(L, -1, (int)i + 1);
        /* LuaJIT numbers new strings consecutively. Those that it knew before have unrelated ids. */
        if (lua_type(L, -1) == LUA_TSTRING)
            ((struct stack_text *)stack_object(stack_value(L, -1)))->other[STRING_ID] =
                (uint32_t)(random % 4 == 0 ? random >> 32 : trial + i);
    }
    const uint32_t size = constructor->first_list_size;
    lua_createtable(L, (int)(size > 1 ? size - 1 : size), constructor->first_pairs);
    ((struct stack_table *)stack_object(stack_value(L, -1)))->list_size = size; /* the API cannot ask for 1 */
    for (size_t i = 0; i < constructor->values.size; i++) {
        const enum value value = constructor->values.data[i];
        lua_rawgeti(L, -2, (int)i + 1);
        value == VALUE_NIL ? lua_pushnil(L) : lua_pushboolean(L, value == VALUE_CONSTANT);
        lua_rawset(L, -3);
    }
}

static uint32_t dumped_size(const struct stack_table *table, uint32_t list_size, enum dialect dialect)
{
    const bool resized = table->list_size < list_size; /* the parser's last step, which drops nil values */
    uint32_t items = table->list_size;
    uint32_t pairs = 0;
    while (items > 0 && stack_tag(table->list[items - 1]) == STACK_NIL)
        items--;
    for (uint32_t i = 0; i <= table->pairs_mask; i++) {
        const uint32_t tag = stack_tag(table->pairs[i].value);
        const double key = stack_number(table->pairs[i].key);
        if (stack_tag(table->pairs[i].key) == STACK_NIL || (resized && tag == STACK_NIL))
            continue;
        if (key >= 0 && key < list_size && key == (uint32_t)key)
            items = key < items ? items : (uint32_t)key + 1;
        else
            pairs += tag > STACK_FALSE || dialect == DIALECT_DEBIAN_13;
    }
    return DUMP_ITEM_BYTES * items + DUMP_PAIR_BYTES * pairs;
}

/* Whether a later key reuses the slot of a nil depended on the process. Fixed trials estimate the most frequent size. */
static uint32_t likely_size(const struct scan *scan, const struct constructor *constructor)
{
    const int trials = memchr(constructor->values.data, VALUE_NIL, constructor->values.size) != NULL ? TRIALS : 1;
    uint32_t sizes[TRIALS];
    uint32_t likely = 0;
    for (int trial = 0, most = 0; trial < trials; trial++, lua_pop(scan->L, 1)) {
        int votes = 0;
        push_table(scan->L, constructor, (uint64_t)trial);
        sizes[trial] = dumped_size(lua_topointer(scan->L, -1), constructor->list_size, scan->dialect);
        for (int i = 0; i <= trial; i++)
            votes += sizes[i] == sizes[trial];
        likely = votes > most ? sizes[trial] : likely;
        most = votes > most ? votes : most;
    }
    return likely;
}

static void advance(struct scan *scan)
{
    scan->token = lexer_next(&scan->rest);
    CHECK(scan->token.size > 0);
}

/* Whether the token is one of the words, each of which is followed by a space. */
static bool is_among(const struct scan *scan, const char *words)
{
    const struct slice token = scan->token;
    for (; *words != 0; words = strchr(words, ' ') + 1)
        if (*words == (char)*token.data && strncmp(words, (const char *)token.data, token.size) == 0 &&
            words[token.size] == ' ')
            return true;
    return false;
}

static void read_constructor(struct scan *scan, struct buffer *sizes);

/* If the token opens a bracket or a block, moves to the token that closes it. */
static void read_group(struct scan *scan, struct buffer *sizes)
{
    if (is_among(scan, "{ ")) {
        read_constructor(scan, sizes);
    } else if (is_among(scan, "( [ do if repeat function ")) {
        struct buffer own = {0};
        sizes = is_among(scan, "function ") ? &own : sizes;
        for (advance(scan); !is_among(scan, ") ] end until "); advance(scan))
            read_group(scan, sizes);
        buffer_append(scan->finished, own.data, own.size);
        buffer_close(&own);
    }
}

/* Asks the parser whether an expression is a constant, as even `x and nil or 5` is. If so, it replaces the value at the top. */
static enum value fold(lua_State *L, struct slice expression)
{
    const int top = lua_gettop(L);
    enum value value = VALUE_COMPUTED;
    struct buffer bytes = {0};
    struct dump dump = {0};
    buffer_append_text(&bytes, "return {");
    buffer_append(&bytes, expression.data, expression.size);
    buffer_append_text(&bytes, "}");
    const int status = parse_source(L, buffer_slice(&bytes), "", PARSE_UNTIL_NEXT);
    CHECK(status != LUA_ERRMEM);
    buffer_clear(&bytes);
    if (status == 0 && lua_dump(L, dump_append, &bytes) == 0 &&
        dump_open(buffer_slice(&bytes), &dump) == STATUS_OK && dump.functions[dump.count - 1].code[0] == OP_TDUP) {
        /* Returns the table at once, so that none of the service's code runs. */
        memcpy(bytes.data + (dump.functions[dump.count - 1].code + 4 - bytes.data), (uint8_t[]){OP_RET1, 0, 2, 0},
               4);
        CHECK(luaL_loadbuffer(L, (const char *)bytes.data, bytes.size, "") == 0);
        lua_call(L, 0, 1);
        lua_rawgeti(L, -1, 1);
        value = lua_isnil(L, -1) ? VALUE_NIL : VALUE_CONSTANT;
        lua_replace(L, top);
    }
    dump_close(&dump);
    buffer_close(&bytes);
    lua_settop(L, top);
    return value;
}

/* Reads a key or a value. Pushes a key if it is constant, and nil if it is not. For a value it pushes anything. */
static enum value read_expression(struct scan *scan, struct buffer *sizes, bool is_key)
{
    const uint8_t *from = scan->token.data;
    struct scan last = *scan;
    for (; !is_among(scan, ", ; ] } "); advance(scan)) {
        read_group(scan, sizes);
        last = *scan;
    }
    lua_pushnil(scan->L);
    if (lexer_is_name(last.token) ? !is_among(&last, "nil true false ") : is_among(&last, "] } ... "))
        return VALUE_COMPUTED;
    if (last.token.data == from && !is_key)
        return is_among(&last, "nil ") ? VALUE_NIL : VALUE_CONSTANT;
    return fold(scan->L, slice_make(from, (size_t)(scan->token.data - from)));
}

/* Reads `name =` or `[key] =`, and pushes the key, or nil if it is computed. Returns false for a positional field. */
static bool read_key(struct scan *scan, struct buffer *sizes)
{
    struct scan look = *scan;
    advance(&look);
    if (is_among(scan, "[ ")) {
        advance(scan);
        (void)read_expression(scan, sizes, true);
    } else if (is_among(&look, "= ") && look.rest.data[0] != '=') {
        lua_pushlstring(scan->L, (const char *)scan->token.data, scan->token.size);
    } else {
        return false;
    }
    advance(scan);
    advance(scan);
    return true;
}

/* Follows expr_table in LuaJIT's lj_parse.c. */
static void read_constructor(struct scan *scan, struct buffer *sizes)
{
    lua_State *L = scan->L;
    struct constructor constructor = {0};
    const size_t place = sizes->size;
    uint32_t size = 0;
    uint32_t positions = 0;
    int pairs = 0;
    buffer_append(sizes, &size, sizeof size); /* its instruction precedes those of inner constructors */
    lua_newtable(L);
    const int keys = lua_gettop(L);
    for (advance(scan); !is_among(scan, "} "); lua_settop(L, keys)) {
        const bool keyed = read_key(scan, sizes);
        if (!keyed)
            lua_pushnumber(L, ++positions);
        const int type = lua_type(L, -1);
        if (!keyed || (type == LUA_TNUMBER && lua_tonumber(L, -1) == 0))
            constructor.list_size = positions + 1;
        else
            pairs++;
        const enum value value = read_expression(scan, sizes, false);
        if (constructor.values.size == 0) {
            constructor.first_list_size = constructor.list_size;
            constructor.first_pairs = pairs;
        }
        if (type == LUA_TSTRING || (type != LUA_TNIL && value != VALUE_COMPUTED)) {
            buffer_append_byte(&constructor.values, (uint8_t)value);
            lua_pop(L, 1);
            lua_rawseti(L, keys, (int)constructor.values.size);
        }
        if (is_among(scan, ", ; "))
            advance(scan);
    }
    size = constructor.values.size > 0 ? likely_size(scan, &constructor) : 0;
    memcpy(sizes->data + place, &size, sizeof size);
    buffer_close(&constructor.values);
    lua_pop(L, 1);
}

void old_prices_find(struct slice source, enum dialect dialect, struct buffer *sizes)
{
    struct buffer body = {0};
    lexer_guard_powers(source, &body);
    buffer_append_text(&body, "\nend");
    struct scan scan = {luaL_newstate(), dialect, slice_text("function"), lexer_body(buffer_slice(&body)), sizes};
    mem_require(scan.L != NULL);
    /* A 64-bit literal can pass the lexer of runtime 2. It loads the FFI, which only this table keeps from the collector. */
    (void)luaL_findtable(scan.L, LUA_REGISTRYINDEX, "_LOADED", 1);
    read_group(&scan, sizes);
    lua_close(scan.L);
    buffer_close(&body);
}
