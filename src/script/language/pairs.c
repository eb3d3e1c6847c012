/* script/language/pairs.c - the sandbox's pairs: keys in a fixed order, over a copy of them. */
#include "script/language/libraries.h"

#include <lauxlib.h>
#include <lua.h>

#include "script/language/budget.h"
#include "script/language/contents.h"
#include "script/language/key_order.h"
#include "script/language/slots.h"

static bool has_no_order(lua_State *L, int key, const void *context)
{
    const int type = lua_type(L, key);
    (void)context;
    return type != LUA_TSTRING && type != LUA_TNUMBER && type != LUA_TBOOLEAN;
}

static int pairs_next(lua_State *L)
{
    int at = (int)lua_tointeger(L, lua_upvalueindex(3));
    for (;;) {
        lua_rawgeti(L, lua_upvalueindex(2), ++at);
        if (lua_isnil(L, -1))
            return 1;
        lua_pushvalue(L, -1);
        lua_rawget(L, lua_upvalueindex(1));
        if (!lua_isnil(L, -1))
            break;
        lua_pop(L, 2); /* taken out meanwhile */
    }
    lua_pushinteger(L, at);
    lua_replace(L, lua_upvalueindex(3));
    return 2;
}

/* Walks a sorted copy of the keys, so changes during the loop do not matter. */
int pairs_sorted(lua_State *L)
{
    if (lua_isuserdata(L, 1))
        return luaL_error(L, "pairs: for the rows of a map write map:pairs()");
    luaL_checktype(L, 1, LUA_TTABLE);
    lua_settop(L, 1);
    slots_fit(L, 1);
    lua_newtable(L);
    int count = 0;
    for (lua_pushnil(L); lua_next(L, 1) != 0;) {
        lua_pop(L, 1);
        if (has_no_order(L, lua_gettop(L), NULL)) {
            (void)contents_push_least(L, 1, has_no_order, NULL);
            return luaL_error(L, "pairs: a %s as key has no order that is the same everywhere",
                              luaL_typename(L, -1));
        }
        lua_pushvalue(L, -1);
        lua_rawseti(L, 2, ++count);
    }
    budget_charge(L, (uint64_t)count * 4);
    order_keys(L, 2, count);
    lua_pushinteger(L, 0);
    lua_pushcclosure(L, pairs_next, 3);
    return 1;
}
