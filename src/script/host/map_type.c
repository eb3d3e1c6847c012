/* script/host/map_type.c - the types of maps: which methods each has, and what is said of others. See
 * script/host/map.h. */
#include <stdio.h>

#include "base/check.h"
#include "script/host/map.h"
#include "script/language/runtime.h"

static int map_new_field(lua_State *L)
{
    return luaL_error(L, "a map has no fields; use map:put(key, value)");
}

enum method_kind { METHOD_FUNCTION, METHOD_INDEXED };

#define ROW(name, kind, runtime, ...) {#name, METHOD_##kind, runtime, map_##name},
static const struct method {
    const char *name;
    enum method_kind kind;
    unsigned runtime;
    lua_CFunction function;
} methods[] = {MAP_METHODS(ROW){0}};

enum { RUNTIME_OF_INDEXES = 2, NAMES_BYTES = 1024 };

static bool exists(const struct method *method, bool indexed, uint64_t runtime)
{
    const uint64_t least = indexed ? RUNTIME_OF_INDEXES : RUNTIME_FIRST;
    return (indexed || method->kind != METHOD_INDEXED) && method->runtime <= (runtime > least ? runtime : least);
}

static int refuse_method(lua_State *L, bool indexed)
{
    const uint64_t runtime = runtime_version(L);
    const char *name = lua_type(L, 2) == LUA_TSTRING ? lua_tostring(L, 2) : luaL_typename(L, 2);
    char list[NAMES_BYTES] = "";
    size_t size = 0;
    if (lua_type(L, 2) != LUA_TSTRING && runtime >= 2)
        return luaL_error(L, "a row of a map is not its field; write map:get(%s)",
                          lua_type(L, 2) == LUA_TNUMBER ? lua_tostring(L, 2) : "key");
    for (const struct method *method = methods; method->name != NULL && size < sizeof list; method++)
        if (exists(method, indexed, runtime))
            size += (size_t)snprintf(list + size, sizeof list - size, " %s", method->name);
        else if (method->runtime <= runtime && strcmp(method->name, name) == 0)
            return luaL_error(
                L, "this map has no index for '%s'; declare one: state = { NAME = { index = { ... } } }", name);
    return luaL_error(L, "a map has no method '%s'; there are%s", name, list);
}

static int map_no_method(lua_State *L)
{
    return refuse_method(L, false);
}

static int indexed_no_method(lua_State *L)
{
    return refuse_method(L, true);
}

/* Adds a method to the table at the top, which has the metatable of its maps below it. */
static void add_method(lua_State *L, const char *name, lua_CFunction function)
{
    lua_pushvalue(L, -2);
    lua_pushcclosure(L, function, 1); /* each knows a map by its metatable */
    lua_setfield(L, -2, name);
}

/* Makes a type of maps, and sets offers[runtime][its metatable] to the methods of each runtime. `offers` is at the top. */
static void make_offers(lua_State *L, bool indexed)
{
    const char *type = indexed ? INDEXED_TYPE : MAP_TYPE;
    const int offers = lua_gettop(L), metatable = offers + 1, all = offers + 2;
    map_make_type(L, type, (const luaL_Reg[]){{NULL, NULL}}, indexed ? indexed_no_method : map_no_method);
    luaL_getmetatable(L, type);
    lua_getfield(L, metatable, "__index");
    for (const struct method *method = methods; method->name != NULL; method++) {
        /* `pairs` visits functions by age, and released versions create add just before pairs. */
        if (method->function == map_pairs)
            add_method(L, "add", map_add);
        add_method(L, method->name, method->function);
    }
    for (unsigned runtime = RUNTIME_FIRST; runtime <= RUNTIME_NEWEST; runtime++) {
        lua_rawgeti(L, offers, (int)runtime);
        lua_pushvalue(L, metatable);
        lua_newtable(L);
        for (const struct method *method = methods; method->name != NULL; method++)
            if (exists(method, indexed, runtime)) {
                lua_getfield(L, all, method->name);
                lua_setfield(L, -2, method->name);
            }
        lua_getmetatable(L, all);
        lua_setmetatable(L, -2);
        lua_rawset(L, -3);
        lua_pop(L, 1);
    }
    lua_settop(L, offers);
}

/* Nothing is allocated: the metatables have the name, and LuaJIT keeps it. */
void map_offer_methods(struct vm *vm)
{
    const uint64_t runtime = vm->runtime < RUNTIME_NEWEST ? vm->runtime : RUNTIME_NEWEST;
    vm->map_runtime = vm->runtime;
    lua_rawgeti(vm->L, LUA_REGISTRYINDEX, vm->map_offers_ref);
    lua_rawgeti(vm->L, -1, runtime > RUNTIME_FIRST ? (int)runtime : RUNTIME_FIRST);
    for (lua_pushnil(vm->L); lua_next(vm->L, -2) != 0;)
        lua_setfield(vm->L, -2, "__index");
    lua_pop(vm->L, 2);
}

void map_setup(lua_State *L)
{
    lua_newtable(L);
    for (int runtime = RUNTIME_FIRST; runtime <= RUNTIME_NEWEST; runtime++) {
        lua_newtable(L);
        lua_rawseti(L, -2, runtime);
    }
    make_offers(L, false);
    make_offers(L, true);
    vm_of(L)->map_offers_ref = luaL_ref(L, LUA_REGISTRYINDEX);
    map_offer_methods(vm_of(L));
    map_iterator_setup(L);
}

void map_make_type(lua_State *L, const char *type, const luaL_Reg *functions, lua_CFunction missing)
{
    luaL_newmetatable(L, type);
    lua_newtable(L);
    for (; functions->name != NULL; functions++)
        add_method(L, functions->name, functions->func);
    lua_createtable(L, 0, 1);
    lua_pushcfunction(L, missing);
    lua_setfield(L, -2, "__index");
    lua_setmetatable(L, -2);
    lua_setfield(L, -2, "__index");
    lua_pushcfunction(L, map_new_field);
    lua_setfield(L, -2, "__newindex");
    lua_pushboolean(L, 0);
    lua_setfield(L, -2, "__metatable");
    lua_pop(L, 1);
}

void map_push(lua_State *L, uint32_t number, const char *name)
{
    map_push_typed(L, MAP_TYPE, number, name);
}

void map_push_declared(lua_State *L, const struct vm_mount *mount, const struct vm_map *map)
{
    map_push_typed(L, map->indexes_count > 0 ? INDEXED_TYPE : MAP_TYPE, map->number, map->name);
    struct map *pushed = lua_touserdata(L, -1);
    pushed->mount = mount->number;
    pushed->indexed = map->indexes_count > 0 ? map : NULL;
    pushed->row = map->row;
}

void map_push_typed(lua_State *L, const char *type, uint32_t number, const char *name)
{
    uint8_t head[ROW_NUMBER_BYTES];
    row_number_write(head, number);
    map_push_headed(L, type, slice_make(head, sizeof head), name);
}

void map_push_headed(lua_State *L, const char *type, struct slice head, const char *name)
{
    struct map *map = lua_newuserdata(L, sizeof *map);
    CHECK(head.size <= MAP_HEAD_BYTES);
    memset(map, 0, sizeof *map);
    map->head_size = (uint8_t)head.size;
    memcpy(map->head, head.data, head.size);
    strncpy(map->name, name, sizeof map->name - 1);
    luaL_getmetatable(L, type);
    lua_setmetatable(L, -2);
}
