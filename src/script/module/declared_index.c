/* script/module/declared_index.c - see script/module/declared_index.h. */
#include "script/module/declared_index.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <lauxlib.h>
#include <lua.h>

#include "script/language/stack.h"
#include "state/key.h"

struct reading {
    lua_State *L;
    const char *map;
    struct declared_indexes *indexes;
    struct buffer *why;
};

/* Says a fault; always false. */
static bool __attribute__((format(printf, 2, 3))) say(const struct reading *reading, const char *format, ...)
{
    char text[400];
    va_list list;
    va_start(list, format);
    const int size = vsnprintf(text, sizeof text, format, list);
    va_end(list);
    buffer_append(reading->why, text, (size_t)size < sizeof text ? (size_t)size : sizeof text - 1);
    return false;
}

/* The text at `at`; no data: it is none, or has a zero byte, which no name has. */
static struct slice text_at(lua_State *L, int at)
{
    struct slice text = {0};
    if (lua_type(L, at) == LUA_TSTRING)
        text.data = (const uint8_t *)lua_tolstring(L, at, &text.size);
    return text.size > 0 && memchr(text.data, 0, text.size) == NULL ? text : (struct slice){0};
}

/* --- fields ----------------------------------------------------------------------------------------------------------- */

/* Returns n of "key[n]", the n-th element of a row's key; 0: this is no such text. */
static uint8_t part_of_key(struct slice text)
{
    char digits[4] = {0};
    if (text.size < 6 || text.size > 7 || memcmp(text.data, "key[", 4) != 0 || text.data[text.size - 1] != ']' ||
        text.data[4] == '0')
        return 0;
    memcpy(digits, text.data + 4, text.size - 5);
    const int n = strspn(digits, "0123456789") == text.size - 5 ? atoi(digits) : 0;
    return n <= KEY_ELEMENTS_MAX ? (uint8_t)n : 0;
}

/* Takes a field like "price", "address.city", "tags[]", or a part of the key like "key[2]". */
static bool take_field(struct declared_index *index, struct slice text)
{
    const uint8_t part = part_of_key(text);
    const bool each = text.size > 2 && memcmp(text.data + text.size - 2, "[]", 2) == 0;
    text.size -= each ? 2 : 0;
    if (text.size == 0 || text.size >= INDEX_FIELD_BYTES || index->fields_count == INDEX_FIELDS_MAX ||
        (each && index->each > 0))
        return false;
    for (size_t i = 0; i < text.size && part == 0; i++) {
        const bool dot = text.data[i] == '.';
        if (text.data[i] == '[' || text.data[i] == ']' ||
            (dot && (i == 0 || i + 1 == text.size || text.data[i - 1] == '.')))
            return false;
    }
    index->parts[index->fields_count] = part;
    char *field = index->fields[index->fields_count++];
    memcpy(field, text.data, text.size);
    field[text.size] = 0;
    if (each)
        index->each = index->fields_count;
    return true;
}

/* Takes the list of fields at the top, or { each = function }. */
static bool take_fields(lua_State *L, struct declared_index *index)
{
    const int list = lua_gettop(L);
    size_t count = 0;
    bool good = true;
    lua_pushliteral(L, "each");
    lua_rawget(L, list);
    index->listed = lua_isfunction(L, -1);
    lua_pop(L, 1);
    for (lua_pushnil(L); lua_next(L, list) != 0; lua_pop(L, 1))
        count++;
    if (index->listed)
        return count == 1;
    for (size_t i = 1; i <= count && good; i++) {
        lua_rawgeti(L, list, (int)i);
        const struct slice text = text_at(L, -1);
        good = text.data != NULL && take_field(index, text);
        lua_pop(L, 1);
    }
    return good && count > 0;
}

/* --- indexes ---------------------------------------------------------------------------------------------------------- */

static bool is_too_long(const struct reading *reading, struct slice name)
{
    return name.size >= INDEX_NAME_BYTES || name.size + strlen(reading->map) > INDEX_NAMES_MAX;
}

static bool say_too_long(const struct reading *reading, struct slice name)
{
    return say(reading, "the names of the map and of the index %.20s... have more than %d bytes together",
               name.data, INDEX_NAMES_MAX);
}

/* A new index of this name, in its place; NULL: there is no room, or the name is too long, which `why` says. */
static struct declared_index *add(const struct reading *reading, struct slice name)
{
    struct declared_indexes *indexes = reading->indexes;
    size_t at = indexes->count;
    if (is_too_long(reading, name)) {
        say_too_long(reading, name);
        return NULL;
    }
    if (at == INDEXES_MAX) {
        say(reading, "more than %d indexes", INDEXES_MAX);
        return NULL;
    }
    for (; at > 0 && slice_compare(slice_text(indexes->list[at - 1].name), name) > 0; at--)
        indexes->list[at] = indexes->list[at - 1];
    indexes->count++;
    indexes->list[at] = (struct declared_index){0};
    memcpy(indexes->list[at].name, name.data, name.size);
    return &indexes->list[at];
}

/* Notes the names of the table at `table`, so that faults are found in their order. */
static bool read_names(const struct reading *reading, int table)
{
    lua_State *L = reading->L;
    size_t count = 0;
    bool good = true;
    struct slice too_long = {0}; /* the first by its bytes: what is said is part of the state */
    for (lua_pushnil(L); lua_next(L, table) != 0; lua_pop(L, 1)) {
        const struct slice name = text_at(L, -2);
        count++;
        good = good && name.data != NULL;
        if (name.data != NULL && is_too_long(reading, name) &&
            (too_long.data == NULL || slice_compare(name, too_long) < 0))
            too_long = name;
    }
    if (!good)
        return say(reading, "the names of indexes must be text");
    if (count > INDEXES_MAX)
        return say(reading, "more than %d indexes", INDEXES_MAX);
    if (too_long.data != NULL)
        return say_too_long(reading, too_long);
    for (lua_pushnil(L); lua_next(L, table) != 0; lua_pop(L, 1))
        (void)add(reading, text_at(L, -2));
    return true;
}

static bool read_indexes(const struct reading *reading, int table)
{
    lua_State *L = reading->L;
    if (lua_isnil(L, table))
        return true;
    if (!lua_istable(L, table))
        return say(reading, "index must be a table like { price = 'price', tag = 'tags[]' }");
    if (!read_names(reading, table))
        return false;
    for (size_t i = 0; i < reading->indexes->count; i++) {
        struct declared_index *index = &reading->indexes->list[i];
        lua_pushstring(L, index->name);
        lua_rawget(L, table);
        const struct slice text = text_at(L, -1);
        const bool good = lua_isfunction(L, -1) || (text.data != NULL && take_field(index, text)) ||
                          (lua_istable(L, -1) && take_fields(L, index));
        lua_pop(L, 1);
        if (!good)
            return say(
                reading,
                "index.%s must be a field like 'price', 'address.city' or 'tags[]', a part of the key like "
                "'key[2]', a "
                "list of up to %d of these with at most one [], a function(key, row), or { each = function }",
                index->name, INDEX_FIELDS_MAX);
    }
    return true;
}

/* Marks the index of this name; or adds one of the field. */
static bool take_unique(const struct reading *reading, struct slice name)
{
    struct declared_indexes *indexes = reading->indexes;
    for (size_t i = 0; i < indexes->count; i++) {
        if (slice_equal(slice_text(indexes->list[i].name), name)) {
            indexes->list[i].unique = true;
            return true;
        }
    }
    struct declared_index *index = add(reading, name);
    if (index == NULL)
        return false;
    index->unique = true;
    return (memchr(name.data, '.', name.size) == NULL && take_field(index, name) && index->each == 0 &&
            index->parts[0] == 0) ||
           say(reading, "unique: '%.*s' is no plain field; give it an index, and name that here", (int)name.size,
               (const char *)name.data);
}

static bool read_unique(const struct reading *reading, int list)
{
    lua_State *L = reading->L;
    size_t count = 0;
    bool good = true;
    if (lua_isnil(L, list))
        return true;
    if (lua_istable(L, list)) {
        for (lua_pushnil(L); lua_next(L, list) != 0; lua_pop(L, 1))
            count++;
        if (count == 0)
            return true;
    }
    for (size_t i = 1; i <= count && good; i++) {
        lua_rawgeti(L, list, (int)i);
        const struct slice name = text_at(L, -1);
        lua_pop(L, 1);
        if (name.data == NULL)
            break;
        good = take_unique(reading, name);
        if (i == count)
            return good;
    }
    return good && say(reading, "unique must be a list of fields or indexes, like { 'email' }");
}

bool declared_indexes_read(lua_State *L, int at, const char *map, struct declared_indexes *indexes,
                           struct buffer *why)
{
    const struct reading reading = {.L = L, .map = map, .indexes = indexes, .why = why};
    indexes->count = 0;
    luaL_checkstack(L, 8, "too deep");
    lua_pushliteral(L, "index");
    lua_rawget(L, at);
    lua_pushliteral(L, "unique");
    lua_rawget(L, at);
    const int unique = lua_gettop(L);
    const bool good = read_indexes(&reading, unique - 1) && read_unique(&reading, unique);
    lua_settop(L, unique - 2);
    return good;
}

/* A field with a blank could be taken for two, and "unique" for what the index is: such a one stands in brackets. */
static bool is_clear(const char *field)
{
    return strchr(field, ' ') == NULL && strcmp(field, "unique") != 0;
}

void declared_index_text(const struct declared_index *index, struct buffer *out)
{
    if (index->unique)
        buffer_append(out, "unique", 6);
    if (index->listed)
        buffer_append_text(out, index->unique ? " []" : "[]");
    for (uint32_t i = 0; i < index->fields_count; i++) {
        if (i > 0 || index->unique)
            buffer_append_byte(out, ' ');
        const char *const marks = is_clear(index->fields[i]) ? "" : "[]";
        buffer_append(out, marks, strlen(marks) / 2);
        buffer_append_text(out, index->fields[i]);
        buffer_append_text(out, marks + strlen(marks) / 2);
        if (index->each == i + 1)
            buffer_append(out, "[]", 2);
    }
}

void declared_index_push_function(lua_State *L, int at, const struct declared_index *index)
{
    lua_pushliteral(L, "index");
    lua_rawget(L, at);
    lua_pushstring(L, index->name);
    lua_rawget(L, -2);
    lua_remove(L, -2);
    if (!index->listed)
        return;
    lua_pushliteral(L, "each");
    lua_rawget(L, -2);
    lua_remove(L, -2);
}
