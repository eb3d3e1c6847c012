/* script/host/map_selector.c - ctx.all, and the rule of edition 2 for selectors: nothing that is absent widens one.
 *
 * Lua cannot tell a missing field or last element from a nil, so edition 2 wants each open end written as ctx.all. The checks
 * only raise, and charge nothing (script/module/edition.h). See script/host/map.h.
 */
#include "script/host/ctx.h"
#include "script/host/index.h"
#include "state/key.h"

/* ctx.all is a light userdata: no service can make, change or store one. Sorting a table's keys reads its identity. */
static const uint8_t all[16];

int ctx_all(lua_State *L)
{
    lua_pushlightuserdata(L, (void *)(uintptr_t)all);
    return 1;
}

bool map_is_all(lua_State *L, int at)
{
    return lua_islightuserdata(L, at) && lua_touserdata(L, at) == all;
}

bool map_is_open(lua_State *L, int at)
{
    return lua_isnil(L, at) || map_is_all(L, at);
}

void map_default_to_all(lua_State *L, int at)
{
    if (lua_gettop(L) == at - 1)
        (void)ctx_all(L);
}

bool map_is_strict(const struct use *use)
{
    return vm_runs_edition_2(use->vm) && use->map->name[0] != INTERNAL_MARK;
}

void map_check_present(lua_State *L, const struct use *use, const char *what, int at)
{
    if (lua_isnil(L, at) && map_is_strict(use))
        map_refuse(L, use, "%s is nil or missing; give a value, or ctx.all for no restriction", what);
}

static void check_list(lua_State *L, const struct use *use, const struct vm_index *index, int at)
{
    int count = 0;
    int last = 0;
    bool open = false;
    for (int i = 1; i <= KEY_ELEMENTS_MAX && i <= count + 2 && !open; i++, lua_pop(L, 1)) {
        lua_rawgeti(L, at, i);
        open = map_is_all(L, -1);
        count += !lua_isnil(L, -1);
        last = lua_isnil(L, -1) ? last : i;
    }
    const int fields = index != NULL ? (int)index->declared.fields_count : 0; /* 0: a key may have any length */
    if (last > count)
        map_refuse(L, use, "an element of the selector is nil");
    if (count == 0 || open || (fields > 0 && count >= fields))
        return;
    if (fields > 0)
        map_refuse(L, use,
                   "the selector has %d of the %d fields of the index %s; give all, or end the list with ctx.all",
                   count, fields, index->declared.name);
    map_refuse(L, use, "a list that selects keys must end with ctx.all, as in { first, ctx.all }");
}

void map_check_selector(lua_State *L, const struct use *use, const struct vm_index *index, int at, bool is_prefix)
{
    if (!map_is_strict(use))
        return;
    map_check_present(L, use, "the selector", at);
    if (lua_istable(L, at))
        check_list(L, use, index, at);
    if (is_prefix && lua_type(L, at) == LUA_TSTRING)
        map_refuse(L, use,
                   "a bare string is ambiguous; write { key, ctx.all } for this key and those below it, or "
                   "{ prefix = text } for all keys that begin with the text");
}
