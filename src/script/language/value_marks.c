/* script/language/value_marks.c - metatables that mark tables: empty maps, tables of a module, errors. See
 * script/language/value.h. */
#include <stdint.h>

#include <lauxlib.h>
#include <lua.h>

#include "script/language/identity.h"
#include "script/language/least_key.h"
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

static int write_frozen(lua_State *L)
{
    return luaL_error(L, "'%s' cannot be added: this table lives as long as the module; keep what changes in a map",
                      lua_isstring(L, 2) ? lua_tostring(L, 2) : lua_typename(L, lua_type(L, 2)));
}

void value_setup(lua_State *L)
{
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

void value_mark_map(lua_State *L, int at, bool is_map)
{
    lua_pushnil(L);
    if (is_map) {
        lua_pushlightuserdata(L, (void *)(uintptr_t)&map_mark);
        lua_rawget(L, LUA_REGISTRYINDEX);
        lua_replace(L, -2);
    }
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

void value_set_class(lua_State *L, int at, enum value_class class)
{
    lua_pushvalue(L, at);
    class != VALUE_NO_CLASS ? lua_pushboolean(L, class == VALUE_CLASS) : lua_pushnil(L);
    lua_rawset(L, LUA_REGISTRYINDEX);
}

enum value_class value_class_of(lua_State *L, int at)
{
    lua_pushvalue(L, at);
    lua_rawget(L, LUA_REGISTRYINDEX);
    const enum value_class class = !lua_isboolean(L, -1)  ? VALUE_NO_CLASS
                                   : lua_toboolean(L, -1) ? VALUE_CLASS
                                                          : VALUE_CONSTANT;
    lua_pop(L, 1);
    return class;
}

bool value_has_class(lua_State *L, int at)
{
    if (!lua_getmetatable(L, at))
        return false;
    lua_pushliteral(L, "__index");
    lua_rawget(L, -2);
    const bool has = value_class_of(L, -2) != VALUE_NO_CLASS || value_class_of(L, -1) == VALUE_CONSTANT;
    lua_pop(L, 2);
    return has;
}

bool value_push_metatable(lua_State *L, int at)
{
    return stack_metatable(lua_topointer(L, at)) != 0 && !value_is_map(L, at) && !value_is_error(L, at) &&
           !least_key_is_watched(L, at) && lua_getmetatable(L, at);
}

bool value_has_ignored_mark(lua_State *L, int at)
{
    return (least_key_is_watched(L, at) || value_is_caught(L, at)) && vm_has_rule(vm_of(L), RULE_MARKS_IGNORED);
}

void value_restore_metatable(lua_State *L, int at)
{
    /* The mark of `next` must go, because it lists the old keys. */
    if (lua_isnil(L, -1) && value_is_caught(L, at) && value_has_ignored_mark(L, at))
        lua_pop(L, 1);
    else
        lua_setmetatable(L, at);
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
    return runtime_ordinary(L) && identity_is_of_module(table) &&
           (stack_metatable(table) == 0 || least_key_is_watched(L, at));
}

bool value_is_error(lua_State *L, int at)
{
    return is_marked(L, at, &error_mark) || is_marked(L, at, &caught_mark);
}

void value_set_caught_metatable(lua_State *L)
{
    lua_pushlightuserdata(L, (void *)(uintptr_t)&caught_mark);
    lua_insert(L, -2);
    lua_rawset(L, LUA_REGISTRYINDEX);
}

void value_mark_caught(lua_State *L, int at)
{
    least_key_forget(L, at);
    if (stack_metatable(lua_topointer(L, at)) != 0)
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
