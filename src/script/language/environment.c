/* script/language/environment.c - see script/language/environment.h. */
#include "script/language/environment.h"

#include <lauxlib.h>

#include "script/language/concat.h"
#include "script/language/dump.h"
#include "script/language/heavy.h"
#include "script/language/identity.h"
#include "script/language/length.h"
#include "script/language/lua_state.h"
#include "script/language/power.h"

static const char *const template_keys[] = {"tidelock.template", "tidelock.template4"};
static const char names_key[] = "tidelock.names";

enum { CHARGE_VIEW_READ = 4 };
enum { OWN_METATABLE = 1 }; /* the key, in the host's metatable of _G, of the one that the module has set */

/* --- the template ----------------------------------------------------------------------------------------------------- */

/* Copies the fields of the table at the top into the table at `to` [-1, +0]. */
static void copy_into(lua_State *L, int to)
{
    for (lua_pushnil(L); lua_next(L, -2) != 0;) {
        lua_pushvalue(L, -2);
        lua_insert(L, -2);
        lua_rawset(L, to);
    }
    lua_pop(L, 1);
}

/* Replaces the table at the top with a copy [-1, +1]. */
static void copy(lua_State *L)
{
    lua_newtable(L);
    lua_insert(L, -2);
    copy_into(L, lua_gettop(L) - 1);
}

void environment_setup(lua_State *L)
{
    const int template = lua_gettop(L);
    lua_getfield(L, LUA_REGISTRYINDEX, names_key);
    for (lua_pushnil(L); lua_next(L, template + 1) != 0;) {
        if (lua_istable(L, -1) && luaL_getmetafield(L, -1, "__index")) { /* a frozen library */
            lua_remove(L, -2);
            copy(L);
        }
        lua_pushvalue(L, -2);
        lua_insert(L, -2);
        lua_rawset(L, template);
    }
    lua_pop(L, 1);
    lua_pushvalue(L, template);
    lua_setfield(L, LUA_REGISTRYINDEX, template_keys[0]);
}

void environment_setup_runtime4(lua_State *L)
{
    copy(L);
    for (lua_pushnil(L); lua_next(L, -2) != 0;) {
        if (lua_istable(L, -1))
            copy(L);
        lua_setfield(L, -3, lua_tostring(L, -2));
    }
    lua_pushvalue(L, -1);
    lua_setfield(L, LUA_REGISTRYINDEX, template_keys[1]);
}

static void push_template(lua_State *L)
{
    lua_getfield(L, LUA_REGISTRYINDEX, template_keys[vm_of(L)->load_rules >= 4]);
}

/* --- the metatable of _G ---------------------------------------------------------------------------------------------- */

/* Pushes the handler of the module's own metatable for the table at 1. Returns its type. */
static int push_handler(lua_State *L, const char *event)
{
    if (!environment_get_metatable(L, 1) || !lua_istable(L, -1))
        return LUA_TNIL;
    lua_pushstring(L, event);
    lua_rawget(L, -2);
    lua_remove(L, -2);
    if (!lua_isnil(L, -1))
        budget_check_depth(L); /* a handler that is _G recurses through C alone */
    return lua_type(L, -1);
}

bool environment_answer(lua_State *L)
{
    /* The answers read registers, so `string["\1#05"]` must get none. Source code cannot name a mark as a global. */
    const uint8_t *code = stack_metamethod_code(L);
    if (code == NULL || code[0] != OP_GGET)
        return false;
    return length_answer(L) || concat_answer(L) || power_answer(L) || heavy_answer(L);
}

static int read_global(lua_State *L)
{
    if (environment_answer(L))
        return 1;
    const int type = push_handler(L, "__index");
    if (type == LUA_TNIL)
        return 0;
    lua_insert(L, 1);
    if (type == LUA_TFUNCTION)
        lua_call(L, 2, 1);
    else
        lua_gettable(L, 1);
    return 1;
}

static int write_global(lua_State *L)
{
    const int type = push_handler(L, "__newindex");
    if (type == LUA_TNIL) {
        lua_settop(L, 3);
        environment_check_key(L);
        lua_rawset(L, 1);
        return 0;
    }
    lua_insert(L, 1);
    if (type == LUA_TFUNCTION)
        lua_call(L, 3, 0);
    else
        lua_settable(L, 1);
    return 0;
}

/* Pushes the host's metatable if the table at `at` is a _G [-0, +0 | +1]. */
static bool push_host_metatable(lua_State *L, int at)
{
    if (!luaL_getmetafield(L, at, "__index"))
        return false;
    const bool is_globals = lua_tocfunction(L, -1) == read_global;
    lua_pop(L, 1);
    return is_globals && lua_getmetatable(L, at);
}

void environment_check_key(lua_State *L)
{
    if (lua_type(L, 2) == LUA_TSTRING && lua_tostring(L, 2)[0] == '\1' && push_host_metatable(L, 1))
        luaL_error(L, "names of globals that begin with '\\1' are reserved; choose another name");
}

bool environment_get_metatable(lua_State *L, int at)
{
    if (!push_host_metatable(L, at))
        return false;
    lua_rawgeti(L, -1, OWN_METATABLE);
    lua_remove(L, -2);
    return true;
}

bool environment_set_metatable(lua_State *L, int at)
{
    if (!push_host_metatable(L, at))
        return false;
    lua_insert(L, -2);
    lua_rawseti(L, -2, OWN_METATABLE);
    lua_pop(L, 1);
    return true;
}

/* --- environments ----------------------------------------------------------------------------------------------------- */

void environment_get(lua_State *L, int env, enum environment_fact fact)
{
    if (!lua_getmetatable(L, env)) {
        lua_pushnil(L);
        return;
    }
    lua_rawgeti(L, -1, ENVIRONMENT_MODULE);
    if (fact != ENVIRONMENT_MODULE && lua_istable(L, -1) && lua_getmetatable(L, -1))
        lua_replace(L, -3);
    lua_pop(L, 1);
    lua_rawgeti(L, -1, (int)fact);
    lua_remove(L, -2);
}

void environment_set(lua_State *L, int env, enum environment_fact fact)
{
    lua_getmetatable(L, env);
    lua_insert(L, -2);
    lua_rawseti(L, -2, (int)fact);
    lua_pop(L, 1);
}

/* Replaces the function at the top with a fact of its environment [-1, +1]. */
static void replace_with_fact(lua_State *L, enum environment_fact fact)
{
    lua_getfenv(L, -1);
    environment_get(L, -1, fact);
    lua_replace(L, -3);
    lua_pop(L, 1);
}

void environment_get_of_caller(lua_State *L, enum environment_fact fact, lua_Debug *frame)
{
    for (int level = 1; lua_getstack(L, level, frame) != 0; level++) {
        lua_getinfo(L, "Sf", frame);
        const bool is_lua = !lua_iscfunction(L, -1) && frame->what[0] != 'C';
        replace_with_fact(L, fact);
        if (is_lua)
            return;
        lua_pop(L, 1);
    }
    const struct vm *vm = vm_of(L);
    if (vm->frame.depth == 0) {
        lua_pushnil(L);
        return;
    }
    lua_rawgeti(L, LUA_REGISTRYINDEX, vm->frame.function_ref); /* a tail call has replaced its frame */
    lua_getinfo(L, ">Sf", frame);
    replace_with_fact(L, fact);
}

/* Pushes a new _G; `loaded` receives its libraries [-0, +1]. */
static void push_globals(lua_State *L, int loaded)
{
    lua_newtable(L);
    const int globals = lua_gettop(L);
    push_template(L);
    for (lua_pushnil(L); lua_next(L, globals + 1) != 0; lua_pop(L, 1)) {
        const char *name = lua_tostring(L, -2);
        if (lua_istable(L, -1)) {
            copy(L);
            identity_set((void *)(uintptr_t)lua_topointer(L, -1),
                         IDENTITY_LOAD); /* they are created in no fixed order */
            lua_pushvalue(L, -1);
            lua_setfield(L, loaded, name);
        }
        lua_pushvalue(L, -1);
        lua_setfield(L, globals, name);
    }
    lua_pop(L, 1);
    lua_pushvalue(L, globals);
    lua_setfield(L, globals, "_G");
    lua_pushvalue(L, globals);
    lua_setfield(L, loaded, "_G");
    lua_createtable(L, 1, 2);
    lua_pushcfunction(L, read_global);
    lua_setfield(L, -2, "__index");
    lua_pushcfunction(L, write_global);
    lua_setfield(L, -2, "__newindex");
    lua_setmetatable(L, globals);
}

void environment_push(lua_State *L)
{
    lua_newtable(L);
    const int env = lua_gettop(L);
    const int loaded = env + 1;
    const int globals = env + 2;
    lua_newtable(L);
    push_globals(L, loaded);
    lua_createtable(L, ENVIRONMENT_REACHED, 2);
    lua_pushvalue(L, globals);
    lua_setfield(L, -2, "__index");
    lua_pushvalue(L, globals);
    lua_setfield(L, -2, "__newindex");
    lua_setmetatable(L, env);
    lua_getfield(L, globals, "package");
    lua_pushvalue(L, loaded);
    lua_setfield(L, -2, "loaded");
    lua_newtable(L);
    lua_setfield(L, -2, "preload");
    lua_pop(L, 1);
    lua_getfield(L, globals, "table"); /* LuaJIT's programs require these two; they are nil before runtime 4 */
    lua_getfield(L, -1, "new");
    lua_setfield(L, loaded, "table.new");
    lua_getfield(L, -1, "clear");
    lua_setfield(L, loaded, "table.clear");
    lua_pop(L, 1);
    lua_getfield(L, globals, "string");
    environment_set(L, env, ENVIRONMENT_STRING);
    environment_set(L, env, ENVIRONMENT_GLOBALS);
    environment_set(L, env, ENVIRONMENT_LOADED);
}

/* --- views ------------------------------------------------------------------------------------------------------------ */

/* The host answers marks first, so the globals behind a view can neither see nor forge them. */
static int read_through_view(lua_State *L)
{
    if (environment_answer(L))
        return 1;
    luaL_getmetafield(L, 1, "__newindex");
    budget_check_depth(L);
    budget_charge(L, CHARGE_VIEW_READ);
    budget_charge_read(L, 3);
    lua_pushvalue(L, 2);
    lua_gettable(L, 3);
    return 1;
}

void environment_push_view(lua_State *L)
{
    const int globals = lua_gettop(L) - 1;
    lua_newtable(L);
    lua_createtable(L, 0, 3);
    lua_pushvalue(L, globals + 1);
    lua_rawseti(L, -2, ENVIRONMENT_MODULE);
    lua_pushvalue(L, globals);
    lua_setfield(L, -2, "__newindex");
    environment_get(L, globals + 1, ENVIRONMENT_GLOBALS);
    if (!lua_rawequal(L, -1, globals)) { /* the module's _G answers marks itself */
        lua_pop(L, 1);
        lua_pushcfunction(L, read_through_view);
    }
    lua_setfield(L, -2, "__index");
    lua_setmetatable(L, -2);
    lua_replace(L, globals);
    lua_settop(L, globals);
}

bool environment_push_viewed(lua_State *L, int function)
{
    lua_getfenv(L, function);
    environment_get(L, -1, ENVIRONMENT_MODULE);
    const bool is_view = lua_istable(L, -1) && luaL_getmetafield(L, -2, "__newindex");
    if (is_view)
        lua_insert(L, -3);
    lua_pop(L, 2);
    return is_view;
}

/* --- comparing with the standard -------------------------------------------------------------------------------------- */

/* Whether the table at `other` has all fields of the table at `one`, with the same values. */
static bool contains(lua_State *L, int other, int one)
{
    bool same = true;
    for (lua_pushnil(L); lua_next(L, one) != 0; lua_pop(L, 2)) {
        lua_pushvalue(L, -2);
        lua_rawget(L, other);
        same = same && lua_rawequal(L, -1, -2);
    }
    return same;
}

bool environment_is_standard(lua_State *L, int env)
{
    const int top = lua_gettop(L);
    const int standard = top + 6;
    const int own = top + 7;
    bool same = true;
    environment_get(L, env, ENVIRONMENT_GLOBALS);
    push_template(L);
    lua_getfield(L, LUA_REGISTRYINDEX, names_key);
    for (lua_pushnil(L); lua_istable(L, top + 1) && lua_next(L, top + 3) != 0; lua_settop(L, top + 4)) {
        lua_pushvalue(L, top + 4);
        lua_rawget(L, top + 2);
        lua_pushvalue(L, top + 4);
        lua_rawget(L, top + 1);
        if (lua_istable(L, standard) && lua_istable(L, own))
            same = same && contains(L, own, standard) && contains(L, standard, own) && !lua_getmetatable(L, own);
        else
            same = same && lua_rawequal(L, standard, own);
    }
    lua_settop(L, top);
    return same;
}

void environment_to_shared(lua_State *L, int env)
{
    const int top = lua_gettop(L);
    environment_get(L, env, ENVIRONMENT_GLOBALS);
    lua_getfield(L, LUA_REGISTRYINDEX, names_key);
    for (lua_pushnil(L); lua_istable(L, top + 1) && lua_next(L, top + 2) != 0; lua_settop(L, top + 3)) {
        lua_pushvalue(L, top + 3);
        lua_rawget(L, top + 1);
        if (lua_istable(L, -1) && lua_rawequal(L, -1, top)) {
            lua_pop(L, 1);
            lua_replace(L, top);
            break;
        }
    }
    lua_settop(L, top);
}
