/* script/host/map_options.c - the options of a map's methods, in a table at the end: which there are, and when a row
 * runs out. See script/host/map.h. */
#include <math.h>
#include <string.h>

#include <lauxlib.h>
#include <lua.h>

#include "script/language/contents.h"
#include "rows/deadlines.h"
#include "script/host/map.h"
#include "script/language/runtime.h"
#include "script/host/vm_private.h"

static bool is_unknown(lua_State *L, int key, const void *names)
{
    for (const char *const *name = names; *name != NULL; name++)
        if (lua_type(L, key) == LUA_TSTRING && strcmp(lua_tostring(L, key), *name) == 0)
            return false;
    return true;
}

void map_check_options(lua_State *L, const struct use *use, int at, const char *const *names, const char *all)
{
    if (contents_push_least(L, at, is_unknown, names))
        map_refuse(L, use,
                   strchr(all, ' ') == NULL ? "there is no option '%s'; there is %s"
                                            : "there is no option '%s'; there are %s",
                   lua_type(L, -1) == LUA_TSTRING ? lua_tostring(L, -1) : luaL_typename(L, -1), all);
}

double map_only_option(lua_State *L, const struct use *use, int at, const char *name)
{
    if (!lua_istable(L, at))
        map_refuse(L, use, "the options must be a table like { %s = 5000 }, got %s", name, luaL_typename(L, at));
    const char *const names[] = {name, NULL};
    map_check_options(L, use, at, names, name);
    lua_pushstring(L, name);
    lua_rawget(L, at);
    if (lua_type(L, -1) != LUA_TNUMBER)
        map_refuse(L, use, "the option %s must be a number of milliseconds, got %s", name, luaL_typename(L, -1));
    return lua_tonumber(L, -1);
}

static bool has_option(lua_State *L, int at, const char *name)
{
    lua_pushstring(L, name);
    lua_rawget(L, at);
    const bool has = !lua_isnil(L, -1);
    lua_pop(L, 1);
    return has;
}

uint64_t map_deadline_of_options(lua_State *L, const struct use *use, int at)
{
    if (use->vm->policy)
        map_refuse(L, use, "the memory of a policy keeps its rows until they are deleted: there is no ttl");
    /* A loop gave `expires`. */
    if (runtime_version(L) >= 2 && lua_istable(L, at) && has_option(L, at, "expires")) {
        if (has_option(L, at, "ttl"))
            map_refuse(L, use, "a row has one of the options ttl and expires, not both");
        double time_ms = map_only_option(L, use, at, "expires");
        if (!(time_ms > (double)use->vm->entry.now_ms && time_ms == floor(time_ms) &&
              time_ms < (double)DEADLINE_TIME_MAX))
            map_refuse(L, use, "the option expires must be a time after ctx.now, in whole milliseconds, got %s",
                       lua_tostring(L, -1));
        lua_pop(L, 1);
        map_charge(L, use->vm, 32 * MAP_CHARGE_ROW);
        return (uint64_t)time_ms;
    }
    double ms = map_only_option(L, use, at, "ttl");
    double deadline_ms = (double)use->vm->entry.now_ms + ms;
    if (!(ms >= 1 && ms == floor(ms) && deadline_ms < (double)DEADLINE_TIME_MAX))
        map_refuse(L, use, "the option ttl must be a whole number of milliseconds from 1, got %s",
                   lua_tostring(L, -1));
    if (vm_is_date(use->vm, ms))
        map_refuse(L, use, "a ttl of %s ms is over 31 years; for a date, write { expires = time }",
                   lua_tostring(L, -1));
    lua_pop(L, 1);
    map_charge(L, use->vm, 16 * MAP_CHARGE_ROW); /* the rows that wait for it */
    budget_charge_more(L, 16 * MAP_CHARGE_ROW);
    return (uint64_t)deadline_ms;
}

int map_push_expires(lua_State *L, const struct vm *vm, uint64_t deadline_ms)
{
    if (vm->format == NULL || deadline_ms == DEADLINE_NEVER)
        return 0;
    lua_pushnumber(L, (double)deadline_ms);
    return 1;
}
