/* script/language/value_marks.c - metatables that mark tables: empty maps, tables of a module, errors. See
 * script/language/value.h. */
#include <stdint.h>
#include <string.h>

#include <lauxlib.h>
#include <lua.h>

#include "script/language/heavy.h"
#include "script/language/identity.h"
#include "script/language/lib_string.h"
#include "script/language/lua_state.h"
#include "script/language/value.h"

/* The address of each mark is a registry key. This one has the metatable that marks an empty map. */
static const char map_mark = 'm';
/* The registry key of the metatable of tables that live as long as their module. */
static const char frozen_mark = 'f';
/* The registry key of the metatable of errors that a client is given. Replicated code has none. */
static const char error_mark = 'e';
/* The registry key of the metatable of errors that pcall has caught in replicated code. */
static const char caught_mark = 'c';

static void setup_caught(lua_State *L);

static int write_frozen(lua_State *L)
{
    return luaL_error(L, "'%s' cannot be added: this table lives as long as the module; keep what changes in a map",
                      lua_isstring(L, 2) ? lua_tostring(L, 2) : lua_typename(L, lua_type(L, 2)));
}

void value_setup(lua_State *L)
{
    setup_caught(L);
    lua_pushlightuserdata(L, (void *)(uintptr_t)&map_mark);
    lua_newtable(L);
    lua_pushboolean(L, 0);
    lua_setfield(L, -2, "__metatable");
    lua_rawset(L, LUA_REGISTRYINDEX);
    lua_pushlightuserdata(L, (void *)(uintptr_t)&frozen_mark);
    lua_createtable(L, 0, 2);
    lua_pushboolean(L, 0);
    lua_setfield(L, -2, "__metatable");
    lua_pushcfunction(L, write_frozen);
    lua_setfield(L, -2, "__newindex");
    lua_rawset(L, LUA_REGISTRYINDEX);
}

void value_freeze(lua_State *L, int at)
{
    lua_pushlightuserdata(L, (void *)(uintptr_t)&frozen_mark);
    lua_rawget(L, LUA_REGISTRYINDEX);
    lua_setmetatable(L, at);
}

void value_push_map(lua_State *L)
{
    lua_newtable(L);
    lua_pushlightuserdata(L, (void *)(uintptr_t)&map_mark);
    lua_rawget(L, LUA_REGISTRYINDEX);
    lua_setmetatable(L, -2);
}

static bool is_marked(lua_State *L, int at, const char *mark)
{
    if (!lua_getmetatable(L, at))
        return false;
    lua_pushlightuserdata(L, (void *)(uintptr_t)mark);
    lua_rawget(L, LUA_REGISTRYINDEX);
    bool marked = lua_rawequal(L, -1, -2) != 0;
    lua_pop(L, 2);
    return marked;
}

/* "CODE: message" */
static int error_text(lua_State *L)
{
    lua_getfield(L, 1, "code");
    lua_getfield(L, 1, "message");
    if (!lua_isstring(L, -2) || !lua_isstring(L, -1)) {
        lua_settop(L, 2);
        lua_pushstring(L, lua_isstring(L, 2) ? lua_tostring(L, 2) : "an error without a code");
        return 1;
    }
    lua_pushliteral(L, ": ");
    lua_insert(L, -2);
    lua_concat(L, 3);
    return 1;
}

void value_mark_error(lua_State *L, int at)
{
    lua_pushlightuserdata(L, (void *)(uintptr_t)&error_mark);
    lua_rawget(L, LUA_REGISTRYINDEX);
    if (lua_isnil(L, -1)) {
        lua_pop(L, 1);
        lua_newtable(L);
        lua_pushcfunction(L, error_text);
        lua_setfield(L, -2, "__tostring");
        lua_pushlightuserdata(L, (void *)(uintptr_t)&error_mark);
        lua_pushvalue(L, -2);
        lua_rawset(L, LUA_REGISTRYINDEX);
    }
    lua_setmetatable(L, at);
}

bool value_is_map(lua_State *L, int at)
{
    return is_marked(L, at, &map_mark);
}

bool value_is_frozen(lua_State *L, int at)
{
    if (is_marked(L, at, &frozen_mark))
        return true;
    const struct stack_table *table = lua_topointer(L, at);
    return runtime_ordinary(L) && table->metatable == 0 && identity_is_of_module(table);
}

bool value_is_error(lua_State *L, int at)
{
    return is_marked(L, at, &error_mark) || is_marked(L, at, &caught_mark);
}

/* --- caught errors ---------------------------------------------------------------------------------------------------- */

/* Replaces a caught error at `at` with its string. That of a Lua error is the message alone, as in plain Lua. */
static void to_string(lua_State *L, int at)
{
    if (!lua_istable(L, at) || !value_is_caught(L, at))
        return;
    const int top = lua_gettop(L);
    size_t sizes[2] = {0, 0};
    struct text text;
    lua_pushliteral(L, "code");
    lua_rawget(L, at);
    lua_pushliteral(L, "message");
    lua_rawget(L, at);
    const char *code = lua_tolstring(L, top + 1, &sizes[0]);
    const char *message = lua_tolstring(L, top + 2, &sizes[1]);
    text_begin(L, &text, "tostring");
    if (code != NULL && (message == NULL || strcmp(code, "SCRIPT_ERROR") != 0)) {
        text_add(&text, code, sizes[0]);
        text_add(&text, ": ", message != NULL ? 2 : 0);
    }
    text_add(&text, message != NULL ? message : "", sizes[1]);
    text_push(&text);
    lua_replace(L, at);
    lua_settop(L, top);
}

static int caught_tostring(lua_State *L)
{
    lua_settop(L, 1);
    to_string(L, 1);
    return 1;
}

static int caught_concat(lua_State *L)
{
    to_string(L, 1);
    to_string(L, 2);
    lua_concat(L, 2);
    if (lua_type(L, -1) == LUA_TSTRING) {
        budget_charge(L, 4 + lua_objlen(L, -1) / 64);
        heavy_note(L, lua_objlen(L, -1));
    }
    return 1;
}

/* Calls the string method in the upvalue. */
static int caught_method(lua_State *L)
{
    to_string(L, 1);
    lua_pushvalue(L, lua_upvalueindex(1));
    lua_insert(L, 1);
    lua_call(L, lua_gettop(L) - 1, LUA_MULTRET);
    return lua_gettop(L);
}

/* Plain Lua code expects a string, and writes err:match(...). */
static int caught_index(lua_State *L)
{
    lua_pushliteral(L, "code");
    lua_rawget(L, 1);
    if (lua_type(L, 3) != LUA_TSTRING || strcmp(lua_tostring(L, 3), "SCRIPT_ERROR") != 0)
        return 0;
    luaL_getmetafield(L, 3, "__index");
    lua_pushvalue(L, 2);
    lua_rawget(L, -2);
    if (!lua_isnil(L, -1))
        lua_pushcclosure(L, caught_method, 1);
    return 1;
}

static void setup_caught(lua_State *L)
{
    static const luaL_Reg events[] = {
        {"__tostring", caught_tostring}, {"__concat", caught_concat}, {"__index", caught_index}, {NULL, NULL}};
    lua_pushlightuserdata(L, (void *)(uintptr_t)&caught_mark);
    lua_newtable(L);
    luaL_register(L, NULL, events);
    lua_rawset(L, LUA_REGISTRYINDEX);
}

void value_mark_caught(lua_State *L, int at)
{
    if (((const struct stack_table *)lua_topointer(L, at))->metatable != 0)
        return;
    lua_pushliteral(L, "code");
    lua_rawget(L, at);
    if (lua_type(L, -1) == LUA_TSTRING) {
        lua_pushlightuserdata(L, (void *)(uintptr_t)&caught_mark);
        lua_rawget(L, LUA_REGISTRYINDEX);
        lua_setmetatable(L, at);
    }
    lua_pop(L, 1);
}

bool value_is_caught(lua_State *L, int at)
{
    return is_marked(L, at, &caught_mark);
}
