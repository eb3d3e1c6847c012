/* script/host/map_type.c - the types of maps: which methods each has, and what is said of others. See
 * script/host/map.h. */
#include "base/check.h"
#include "script/host/map.h"
#include "script/language/runtime.h"

static int map_new_field(lua_State *L)
{
    return luaL_error(L, "a map has no fields; use map:put(key, value)");
}

static int refuse_method(lua_State *L, const char *more)
{
    if (lua_type(L, 2) != LUA_TSTRING && runtime_version(L) >= 2)
        return luaL_error(L, "a row of a map is not its field; write map:get(%s)",
                          lua_type(L, 2) == LUA_TNUMBER ? lua_tostring(L, 2) : "key");
    return luaL_error(
        L, "a map has no method '%s'; there are get has put del take add update clear len first last pairs range%s",
        lua_type(L, 2) == LUA_TSTRING ? lua_tostring(L, 2) : luaL_typename(L, 2), more);
}

/* Refuses a name that a map without indexes does not have. */
static int map_no_method(lua_State *L)
{
    static const char *const of_indexes[] = {"by", "count", "one"};
    for (size_t i = 0; i < 3 && runtime_version(L) >= 2; i++)
        if (lua_type(L, 2) == LUA_TSTRING && strcmp(lua_tostring(L, 2), of_indexes[i]) == 0)
            return luaL_error(L,
                              "this map has no index for '%s'; declare one: state = { NAME = { index = { ... } } }",
                              of_indexes[i]);
    return refuse_method(L, runtime_version(L) >= 2 ? " page list sum need insert patch" : "");
}

static int indexed_no_method(lua_State *L)
{
    return refuse_method(L, " page list sum need insert patch by count one");
}

/* Adds the methods to the table at the top, each with the metatable below it. */
static void add_methods(lua_State *L, const luaL_Reg *methods)
{
    for (const luaL_Reg *method = methods; method->name != NULL; method++) {
        lua_pushvalue(L, -2);
        lua_pushcclosure(L, method->func, 1); /* each knows a map by its metatable */
        lua_setfield(L, -2, method->name);
    }
}

/* Adds methods to those of a type. */
static void extend(lua_State *L, const char *type, const luaL_Reg *methods)
{
    luaL_getmetatable(L, type);
    lua_getfield(L, -1, "__index");
    add_methods(L, methods);
    lua_pop(L, 2);
}

/* Keeps the methods that maps without indexes have so far for the rules of 0.1.0, and gives them a copy to be extended. */
static void keep_first_methods(lua_State *L)
{
    struct vm *vm = vm_of(L);
    luaL_getmetatable(L, MAP_TYPE);
    lua_newtable(L);
    lua_getfield(L, -2, "__index");
    const int first = lua_gettop(L);
    const int copy = first - 1;
    for (lua_pushnil(L); lua_next(L, first) != 0; lua_rawset(L, copy)) {
        lua_pushvalue(L, -2); /* lua_next needs the key, too */
        lua_insert(L, -2);
    }
    lua_getmetatable(L, first);
    lua_setmetatable(L, copy);
    vm->map_methods_refs[false] = luaL_ref(L, LUA_REGISTRYINDEX);
    lua_pushvalue(L, -1);
    vm->map_methods_refs[true] = luaL_ref(L, LUA_REGISTRYINDEX);
    lua_setfield(L, -2, "__index");
    vm->map_type_ref = luaL_ref(L, LUA_REGISTRYINDEX);
    vm->maps_have_later = true;
}

/* Nothing is allocated: the metatable has the name, and LuaJIT keeps it. */
void map_offer_methods(struct vm *vm, bool later)
{
    vm->maps_have_later = later;
    lua_rawgeti(vm->L, LUA_REGISTRYINDEX, vm->map_type_ref);
    lua_rawgeti(vm->L, LUA_REGISTRYINDEX, vm->map_methods_refs[later]);
    lua_setfield(vm->L, -2, "__index");
    lua_pop(vm->L, 1);
}

void map_setup(lua_State *L)
{
    static const luaL_Reg first[] = {{"add", map_add}, {"pairs", map_pairs}, {"range", map_range}, {NULL, NULL}};
    static const luaL_Reg later[] = {{"page", map_page}, {"list", map_list},     {"sum", map_sum},
                                     {"need", map_need}, {"insert", map_insert}, {"patch", map_patch},
                                     {NULL, NULL}};
    static const luaL_Reg of_indexes[] = {{"by", map_by}, {"count", map_count}, {"one", map_one}, {NULL, NULL}};
    map_make_type(L, MAP_TYPE, map_methods, map_no_method);
    extend(L, MAP_TYPE, first);
    keep_first_methods(L);
    extend(L, MAP_TYPE, later);
    map_make_type(L, INDEXED_TYPE, map_methods, indexed_no_method);
    extend(L, INDEXED_TYPE, first);
    extend(L, INDEXED_TYPE, later);
    extend(L, INDEXED_TYPE, of_indexes);
    map_iterator_setup(L);
}

void map_make_type(lua_State *L, const char *type, const luaL_Reg *methods, lua_CFunction missing)
{
    luaL_newmetatable(L, type);
    lua_newtable(L);
    add_methods(L, methods);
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
