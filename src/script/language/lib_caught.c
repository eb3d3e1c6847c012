/* script/language/lib_caught.c - the metatable of errors that pcall has caught. They are tables with a code and a
 * message, and it lets code use them like the strings of plain Lua. */
#include "script/language/libraries.h"

#include <string.h>

#include "script/language/heavy.h"
#include "script/language/lib_string.h"
#include "script/language/lua_state.h"
#include "script/language/value.h"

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

int library_concat_caught(lua_State *L)
{
    to_string(L, 1);
    to_string(L, 2);
    /* After a metamethod, lua_concat of Debian 12's LuaJIT goes on with a slot too many, and crashes or raises. */
    if (luaL_getmetafield(L, 1, "__concat") || luaL_getmetafield(L, 2, "__concat")) {
        lua_insert(L, 1);
        lua_call(L, 2, 1);
        if (runtime_dialect(L) == DIALECT_DEBIAN_12 && !lua_isstring(L, -1)) {
            lua_pushfstring(L, "attempt to concatenate a %s value", luaL_typename(L, -1));
            return lua_error(L);
        }
    } else {
        lua_concat(L, 2);
    }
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
    origin_push_field(L);
    if (!lua_isnil(L, -1))
        return 1;
    lua_pop(L, 1);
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

void library_setup_caught(lua_State *L)
{
    static const luaL_Reg events[] = {{"__tostring", caught_tostring},
                                      {"__concat", library_concat_caught},
                                      {"__index", caught_index},
                                      {NULL, NULL}};
    lua_newtable(L);
    luaL_register(L, NULL, events);
    value_set_caught_metatable(L);
}
