/* tools/test/module_tables.c - see tools/test/module_tables.h. */
#include "tools/test/module_tables.h"

#include <string.h>

#include "script/host/index.h"
#include "script/host/vm_private.h"

/* Places on the stack: the set of functions and tables that were met; the same as a list; the tables and the
 * functions of C among them. */
enum { MET = 1, QUEUE = 2, WATCHED = 3 };

static void append(lua_State *L, int list)
{
    lua_rawseti(L, list, (int)lua_objlen(L, list) + 1);
}

/* Queues the value at the top, if it is a table or a function that was not met yet [-1, +0]. */
static void meet(lua_State *L)
{
    lua_pushvalue(L, -1);
    lua_rawget(L, MET);
    const bool met = lua_toboolean(L, -1);
    lua_pop(L, 1);
    if (met || !(lua_istable(L, -1) || lua_isfunction(L, -1))) {
        lua_pop(L, 1);
        return;
    }
    lua_pushvalue(L, -1);
    lua_pushboolean(L, true);
    lua_rawset(L, MET);
    append(L, QUEUE);
}

static void meet_ref(lua_State *L, int ref)
{
    lua_rawgeti(L, LUA_REGISTRYINDEX, ref);
    meet(L);
}

static void meet_mount(lua_State *L, const struct vm_mount *mount)
{
    const int refs[] = {mount->apply_ref, mount->query_ref, mount->invariant_ref, mount->on_expire_ref,
                        mount->on_session_end_ref};
    for (size_t i = 0; i < sizeof refs / sizeof *refs; i++)
        meet_ref(L, refs[i]);
    for (size_t i = 0; i < mount->timers_count; i++)
        meet_ref(L, mount->timers[i].ref);
    for (size_t i = 0; i < mount->maps_count; i++)
        for (size_t at = 0; at < mount->maps[i].indexes_count; at++)
            meet_ref(L, mount->maps[i].indexes[at].ref);
}

/* Meets all that the function or table at the top holds [-1, +0]. */
static void look_into(lua_State *L)
{
    const int at = lua_gettop(L);
    if (lua_iscfunction(L, at)) {
        append(L, WATCHED);
        return;
    }
    if (lua_isfunction(L, at)) {
        for (int i = 1; lua_getupvalue(L, at, i) != NULL; i++)
            meet(L);
        lua_pop(L, 1);
        return;
    }
    if (lua_getmetatable(L, at))
        meet(L);
    for (lua_pushnil(L); lua_next(L, at) != 0;) {
        meet(L);
        lua_pushvalue(L, -1);
        meet(L);
    }
    append(L, WATCHED);
}

int vm_list_module_tables(struct vm *vm)
{
    lua_State *L = vm->L;
    const size_t bound = vm_bound_memory(vm, SIZE_MAX); /* no pcall is around this */
    lua_settop(L, 0);
    for (int i = MET; i <= WATCHED; i++)
        lua_newtable(L);
    for (size_t i = 0; i < vm->functions_capacity; i++)
        if (vm->functions[i] != NULL)
            meet_ref(L, vm->functions[i]->ref);
    for (const struct vm_mount *mount = vm->mounts; mount != NULL; mount = mount->next)
        meet_mount(L, mount);
    for (int i = 1; i <= (int)lua_objlen(L, QUEUE); i++) {
        lua_rawgeti(L, QUEUE, i);
        look_into(L);
    }
    const int list = luaL_ref(L, LUA_REGISTRYINDEX);
    lua_settop(L, 0);
    (void)vm_bound_memory(vm, bound);
    return list;
}

static uint64_t hash_value(lua_State *L, int at)
{
    const int type = lua_type(L, at);
    uint64_t parts[2] = {(uint64_t)type, 0};
    if (type == LUA_TSTRING) {
        size_t size = 0;
        const char *text = lua_tolstring(L, at, &size);
        parts[1] = hash64(text, size);
    } else if (type == LUA_TNUMBER) {
        const double number = lua_tonumber(L, at);
        memcpy(&parts[1], &number, sizeof number);
    } else {
        parts[1] =
            type == LUA_TBOOLEAN ? (uint64_t)lua_toboolean(L, at) : (uint64_t)(uintptr_t)lua_topointer(L, at);
    }
    return hash64(parts, sizeof parts);
}

/* Of the table at the top, which is at this place of the list. */
static uint64_t hash_table(lua_State *L, int place)
{
    uint64_t sum = 0;
    if (lua_getmetatable(L, -1)) {
        const uint64_t parts[2] = {(uint64_t)place, hash_value(L, -1)};
        sum = hash64(parts, sizeof parts);
        lua_pop(L, 1);
    }
    for (lua_pushnil(L); lua_next(L, -2) != 0; lua_pop(L, 1)) {
        const uint64_t parts[3] = {(uint64_t)place, hash_value(L, -2), hash_value(L, -1)};
        sum += hash64(parts, sizeof parts);
    }
    return sum;
}

/* Likewise of a function of C. An iterator has an upvalue that says how far it has come. */
static uint64_t hash_upvalues(lua_State *L, int place)
{
    uint64_t sum = 0;
    for (int i = 1; lua_getupvalue(L, -1, i) != NULL; i++) {
        const uint64_t parts[3] = {(uint64_t)place, (uint64_t)i, hash_value(L, -1)};
        sum += hash64(parts, sizeof parts);
        lua_pop(L, 1);
    }
    return sum;
}

uint64_t vm_hash_module_tables(struct vm *vm, int list)
{
    lua_State *L = vm->L;
    uint64_t sum = 0;
    lua_rawgeti(L, LUA_REGISTRYINDEX, list);
    for (int i = (int)lua_objlen(L, -1); i > 0; i--) {
        lua_rawgeti(L, -1, i);
        sum += lua_istable(L, -1) ? hash_table(L, i) : hash_upvalues(L, i);
        lua_pop(L, 1);
    }
    lua_pop(L, 1);
    return sum;
}
