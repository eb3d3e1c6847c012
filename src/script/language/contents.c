/* script/language/contents.c - see script/language/contents.h. */
#include "script/language/contents.h"

#include <lauxlib.h>
#include <lua.h>

#include "base/slice.h"
#include "script/language/budget.h"
#include "script/language/runtime.h"
#include "script/language/slots.h"

enum { PLACE_BITS = 28, PLACE_MAX = 1 << PLACE_BITS, FEW_KEYS = 16, WANTED_COST = 3 };

int contents_compare(lua_State *L, int a, int b)
{
    const int type_a = lua_type(L, a);
    const int type_b = lua_type(L, b);
    const bool ordered = type_a == LUA_TSTRING || type_a == LUA_TNUMBER || type_a == LUA_TBOOLEAN;
    const bool both = ordered == (type_b == LUA_TSTRING || type_b == LUA_TNUMBER || type_b == LUA_TBOOLEAN);
    if (!both)
        return ordered ? -1 : 1;
    if (type_a != type_b || !ordered)
        return type_a - type_b; /* boolean < number < string in Lua's own numbering */
    if (type_a == LUA_TNUMBER) {
        const double x = lua_tonumber(L, a);
        const double y = lua_tonumber(L, b);
        return (x > y) - (x < y);
    }
    if (type_a == LUA_TBOOLEAN)
        return lua_toboolean(L, a) - lua_toboolean(L, b);
    struct slice x;
    struct slice y;
    x.data = (const uint8_t *)lua_tolstring(L, a, &x.size);
    y.data = (const uint8_t *)lua_tolstring(L, b, &y.size);
    return slice_compare(x, y);
}

bool contents_push_least(lua_State *L, int at, bool (*wanted)(lua_State *L, int key, const void *context),
                         const void *context)
{
    const bool any = !runtime_by_contents(L);
    slots_fit(L, at);
    lua_pushnil(L); /* the least so far */
    const int least = lua_gettop(L);
    uint64_t keys = 0;
    for (lua_pushnil(L); lua_next(L, at) != 0; lua_pop(L, 1)) {
        const int key = least + 1;
        keys++;
        if (!wanted(L, key, context) || (!lua_isnil(L, least) && (any || contents_compare(L, key, least) >= 0)))
            continue;
        lua_pushvalue(L, key);
        lua_replace(L, least);
    }
    if (keys > FEW_KEYS)
        budget_charge_more(L, WANTED_COST * keys);
    if (!lua_isnil(L, least))
        return true;
    lua_pop(L, 1);
    return false;
}

/* Whether the list at `at` has something at a place [-0, +1]: a caller that asks often clears the stack once in a
 * while. */
static inline bool is_there(lua_State *L, int at, int *top, int place)
{
    lua_rawgeti(L, at, place);
    return lua_type(L, ++*top) != LUA_TNIL;
}

int contents_length(lua_State *L, int at)
{
    if (!runtime_by_contents(L))
        return (int)lua_objlen(L, at);
    const int before = lua_gettop(L);
    int top = before;
    int there = 0;
    int step = 1;
    luaL_checkstack(L, 2 * PLACE_BITS, "#");
    for (; step < PLACE_MAX && is_there(L, at, &top, step); step *= 2)
        there = step;
    for (step /= 4; step > 0; step /= 2)
        there += is_there(L, at, &top, there + step) ? step : 0;
    lua_settop(L, before);
    return there;
}
