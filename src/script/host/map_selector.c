/* script/host/map_selector.c - ctx.all, and the rules for selectors: neither something absent nor a wrong type widens one.
 *
 * Lua cannot tell a missing field or last element from a nil, so edition 2 wants each open end written as ctx.all. The checks
 * only raise, and charge nothing (script/module/edition.h). See script/host/map.h.
 */
#include "script/host/ctx.h"
#include "script/host/index.h"
#include "script/module/row_schema.h"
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

/* Returns the type of the n-th element of the bound at `at`, or LUA_TNIL if it has none. */
static int type_of_element(lua_State *L, int at, int n)
{
    if (!lua_istable(L, at))
        return n == 1 && !map_is_all(L, at) ? lua_type(L, at) : LUA_TNIL;
    lua_rawgeti(L, at, n);
    const int type = lua_type(L, -1);
    lua_pop(L, 1);
    return type;
}

/* Whether both bounds are lists with the same n-th element. After a difference, the later elements of the two are unrelated. */
static bool share_element(lua_State *L, int lower, int n)
{
    if (!lua_istable(L, lower) || !lua_istable(L, lower + 1))
        return false;
    lua_rawgeti(L, lower, n);
    lua_rawgeti(L, lower + 1, n);
    const bool is_same = lua_rawequal(L, -1, -2);
    lua_pop(L, 2);
    return is_same;
}

/* Returns the type that the schema gives the n-th field of the index, or LUA_TNIL. In migrate, rows may have an earlier schema. */
static int type_of_field(const struct use *use, const struct vm_index *index, int n)
{
    if (index == NULL || n > (int)index->declared.fields_count || index->declared.parts[n - 1] != 0 ||
        use->map->row == NULL || frame_is_in(&use->vm->frame, IN_MIGRATE))
        return LUA_TNIL;
    switch (row_schema_base(use->map->row, index->declared.fields[n - 1])) {
    case TYPE_TEXT:
        return LUA_TSTRING;
    case TYPE_BOOL:
        return LUA_TBOOLEAN;
    case TYPE_INT:
    case TYPE_NUMBER:
    case TYPE_MS:
        return LUA_TNUMBER;
    default:
        return LUA_TNIL;
    }
}

__attribute__((flatten)) void map_check_bounds(lua_State *L, const struct use *use, const struct vm_index *index,
                                               int lower)
{
    static const char advice[] = "declare the type of the argument, as in 'n:int', or convert the bound";
    if (!map_has_rule(use->vm, use->map, RULE_BOUNDS_OF_ONE_TYPE))
        return;
    const int elements_max = lua_istable(L, lower) || lua_istable(L, lower + 1) ? KEY_ELEMENTS_MAX : 1;
    bool are_related = true;
    for (int n = 1; n <= elements_max; n++) {
        const int low = type_of_element(L, lower, n), high = type_of_element(L, lower + 1, n);
        if (low == LUA_TNIL && high == LUA_TNIL)
            return;
        if (are_related && low != LUA_TNIL && high != LUA_TNIL && low != high)
            map_refuse(L, use, "the lower bound has a %s where the upper bound has a %s; %s", lua_typename(L, low),
                       lua_typename(L, high), advice);
        const int declared = type_of_field(use, index, n);
        const int given = low != LUA_TNIL && (low != declared || high == LUA_TNIL) ? low : high;
        if (declared != LUA_TNIL && declared != given)
            map_refuse(L, use, "a bound has a %s where the field %s is a %s; %s", lua_typename(L, given),
                       index->declared.fields[n - 1], lua_typename(L, declared), advice);
        are_related = are_related && share_element(L, lower, n);
    }
}
