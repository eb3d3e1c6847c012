/* cli/bind_library.c - the libraries of services (script/language/libraries.h), for scripts and specs. See cli/bind.h.
 *
 * They run in a state of their own, as services have it, so that they give what a service gets. Arguments and results
 * are copied between the two states.
 */
#include <stdio.h>
#include <string.h>

#include <lauxlib.h>
#include <lua.h>

#include "cli/bind.h"
#include "script/language/libraries.h"
#include "script/language/value.h"
#include "tools/test/sim_script.h"

#define STATE_TYPE "tidelock.library"

static const char *never_over(void *context)
{
    (void)context;
    return NULL;
}

static int state_gc(lua_State *L)
{
    struct sim_script **state = luaL_checkudata(L, 1, STATE_TYPE);
    if (*state != NULL)
        sim_script_free(*state);
    *state = NULL;
    return 0;
}

/* The state in which the libraries run: one for all, made at first use. */
static lua_State *library_state(lua_State *L)
{
    lua_getfield(L, LUA_REGISTRYINDEX, STATE_TYPE ".state");
    struct sim_script **state = lua_touserdata(L, -1);
    lua_pop(L, 1);
    if (state != NULL)
        return sim_script_lua(*state);
    const struct sim_script_options options = {.lua_bytes_max = (size_t)1 << 30, .over = never_over};
    state = lua_newuserdata(L, sizeof(struct sim_script *));
    *state = NULL;
    if (luaL_newmetatable(L, STATE_TYPE)) {
        lua_pushcfunction(L, state_gc);
        lua_setfield(L, -2, "__gc");
    }
    lua_setmetatable(L, -2);
    *state = sim_script_new(&options);
    lua_setfield(L, LUA_REGISTRYINDEX, STATE_TYPE ".state");
    return sim_script_lua(*state);
}

/* Copies a value to the top of the other state. NULL; or why it cannot be copied, in `why`. */
static const char *copy(lua_State *from, int at, lua_State *to, char why[200])
{
    struct buffer bytes = {0};
    const char *wrong = value_pack(from, at, &bytes);
    if (wrong != NULL || !value_push(to, buffer_slice(&bytes), &wrong))
        snprintf(why, 200, "%s", wrong);
    buffer_close(&bytes);
    return wrong != NULL ? why : NULL;
}

/* Copies a row of CSV field by field, because an empty field is a hole, which a packed list cannot have. */
static const char *copy_row(lua_State *from, int at, lua_State *to, char why[200])
{
    if (!lua_istable(from, at))
        return copy(from, at, to, why);
    lua_newtable(to);
    for (lua_pushnil(from); lua_next(from, at) != 0; lua_pop(from, 1)) {
        if (lua_type(from, -2) != LUA_TNUMBER)
            continue;
        lua_pushnumber(to, lua_tonumber(from, -2));
        if (copy(from, lua_gettop(from), to, why) != NULL)
            return why;
        lua_rawset(to, -3);
    }
    return NULL;
}

/* Scripts find utf8 by this name, because a file of theirs may be called utf8.lua. Services have it without require. */
static const char utf8_name[] = "tidelock.utf8";

static const luaL_Reg *functions_of(const char *library)
{
    return strcmp(library, utf8_name) == 0 ? utf8_functions : library_functions(slice_text(library));
}

/* Upvalues: the names of the library and of the function. */
static int call(lua_State *L)
{
    char why[200];
    lua_State *S = library_state(L);
    const int count = lua_gettop(L);
    const char *const library = lua_tostring(L, lua_upvalueindex(1));
    const char *const function = lua_tostring(L, lua_upvalueindex(2));
    const bool is_csv = strcmp(library, "tidelock.csv") == 0;
    lua_settop(S, 0);
    luaL_checkstack(S, count + 2, "too many arguments");
    if (strcmp(library, utf8_name) == 0)
        lua_getglobal(S, "utf8");
    else
        (void)library_push(S, slice_text(library));
    lua_getfield(S, 1, function);
    for (int i = 1; i <= count; i++)
        if ((is_csv ? copy_row : copy)(L, i, S, why) != NULL)
            return luaL_error(L, "%s.%s: argument %d: %s", strchr(library, '.') + 1, function, i, why);
    if (lua_pcall(S, count, LUA_MULTRET, 0) != 0)
        return luaL_error(L, "%s", lua_tostring(S, -1));
    lua_settop(L, 0);
    const int results = lua_gettop(S) - 1;
    for (int i = 1; i <= results; i++)
        if ((is_csv ? copy_row : copy)(S, i + 1, L, why) != NULL)
            return luaL_error(L, "%s.%s: %s", strchr(library, '.') + 1, function, why);
    return results;
}

/* require calls this with the library's name. */
static int open_library(lua_State *L)
{
    const char *const library = luaL_checkstring(L, 1);
    lua_newtable(L);
    for (const luaL_Reg *one = functions_of(library); one->name != NULL; one++) {
        const char *const function = strchr(one->name, '.') + 1;
        lua_pushstring(L, library);
        lua_pushstring(L, function);
        lua_pushcclosure(L, call, 2);
        lua_setfield(L, -2, function);
    }
    return 1;
}

bool bind_library(lua_State *L, const char *name)
{
    if (functions_of(name) == NULL)
        return false;
    lua_pushcfunction(L, open_library);
    return true;
}
