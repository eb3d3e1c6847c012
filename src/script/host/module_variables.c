/* script/host/module_variables.c - see script/host/module_variables.h. */
#include "script/host/module_variables.h"

#include "script/language/environment.h"
#include "script/language/identity.h"
#include "script/language/key_order.h"
#include "script/language/paths.h"
#include "script/module/pristine.h"

enum { KEPT_DECLARATIONS = 1, KEPT_ENVIRONMENT };
enum { CHARGE_OBJECT = 2 }; /* half the price of runtime 5, which pays for the globals and for longer messages */

static void push_raw_field(lua_State *L, int table, const char *field)
{
    lua_pushstring(L, field);
    lua_rawget(L, table);
}

/* Pushes a table with the module's `constants`, its `was`, and those of its `vars` that begin as a declared constant. Other initial
 * values may be large, and every collection would have to mark them [-0, +1]. */
static void push_declarations(lua_State *L, int module)
{
    const int kept = lua_gettop(L) + 1, declared = kept + 1, kept_vars = kept + 2, vars = kept + 3, name = kept + 4;
    luaL_checkstack(L, 16, "too deep");
    lua_newtable(L);
    push_raw_field(L, module, "constants");
    lua_newtable(L);
    push_raw_field(L, module, "vars");
    if (lua_istable(L, declared) && lua_istable(L, vars))
        for (lua_pushnil(L); lua_next(L, vars) != 0; lua_settop(L, name))
            if (lua_type(L, name) == LUA_TSTRING && lua_istable(L, name + 1) &&
                module_push_key_of(L, declared, name + 1)) {
                lua_pushvalue(L, name);
                lua_pushvalue(L, name + 1);
                lua_rawset(L, kept_vars);
            }
    lua_settop(L, kept_vars);
    lua_setfield(L, kept, "vars");
    lua_setfield(L, kept, "constants");
    push_raw_field(L, module, "was");
    lua_setfield(L, kept, "was");
}

void module_keep(lua_State *L, struct vm_mount *mount, int module)
{
    lua_createtable(L, 2, 0);
    push_declarations(L, module);
    lua_rawseti(L, -2, KEPT_DECLARATIONS);
    lua_pushvalue(L, module - 1);
    lua_rawseti(L, -2, KEPT_ENVIRONMENT);
    mount->module_ref = luaL_ref(L, LUA_REGISTRYINDEX);
}

static void push_kept(lua_State *L, const struct vm_mount *mount, int which)
{
    vm_push_ref(L, vm_of(L), mount->module_ref);
    lua_rawgeti(L, -1, which);
    lua_remove(L, -2);
}

void module_push_field(lua_State *L, const struct vm_mount *mount, const char *field)
{
    push_kept(L, mount, KEPT_DECLARATIONS);
    lua_pushstring(L, field);
    lua_rawget(L, -2);
    lua_remove(L, -2);
}

/* Returns the line at which one of these files defines the value at `at`, or 0 if that is no function of theirs. */
static int find_line(lua_State *L, int env, int at, enum module_files files)
{
    if (!lua_isfunction(L, at) || lua_iscfunction(L, at))
        return 0;
    lua_Debug debug;
    lua_pushvalue(L, at);
    lua_getinfo(L, ">S", &debug);
    lua_getfenv(L, at);
    environment_get(L, env, ENVIRONMENT_MAIN);
    const bool is_theirs =
        lua_rawequal(L, -2, env) && (files == ALL_FILES || strcmp(debug.source, lua_tostring(L, -1)) == 0);
    lua_pop(L, 2);
    return is_theirs ? debug.linedefined : 0;
}

/* Adds the value at the top to the table at `variables` [-1, +0]. */
static void add_variable(lua_State *L, int variables, const char *name)
{
    const int value = lua_gettop(L);
    const bool is_object = lua_istable(L, value) || lua_isfunction(L, value);
    if (is_object && identity_is_of_module(lua_topointer(L, value))) {
        lua_getfield(L, variables, name);
        if (lua_isnil(L, -1))
            lua_pushvalue(L, value);
        else if (!lua_rawequal(L, -1, value))
            lua_pushboolean(L, 0);
        lua_setfield(L, variables, name);
    }
    lua_settop(L, value - 1);
}

/* Whether the global whose name is at `name`, with its value above it, is a library such as `string`. */
static bool is_library(lua_State *L, int env, int name)
{
    environment_get(L, env, ENVIRONMENT_LOADED);
    lua_pushvalue(L, name);
    lua_rawget(L, -2);
    const bool is_one = lua_rawequal(L, -1, name + 1);
    lua_pop(L, 2);
    return is_one;
}

void module_push_variables(lua_State *L, const struct vm_mount *mount, enum module_files files)
{
    const int variables = lua_gettop(L) + 1, env = variables + 1, table = variables + 2, key = variables + 3;
    uint64_t objects = 0;
    luaL_checkstack(L, 16, "too deep");
    lua_newtable(L);
    push_kept(L, mount, KEPT_ENVIRONMENT);
    environment_get(L, env, ENVIRONMENT_GLOBALS);
    for (lua_pushnil(L); lua_next(L, table) != 0; lua_settop(L, key))
        if (lua_type(L, key) == LUA_TSTRING && paths_is_identifier(L, key) && !is_library(L, env, key))
            add_variable(L, variables, lua_tostring(L, key));
    lua_settop(L, env);
    pristine_push_reached(L, mount->pristine);
    for (lua_pushnil(L); lua_next(L, table) != 0; lua_settop(L, key)) {
        objects += lua_isfunction(L, key) || lua_istable(L, key);
        if (find_line(L, env, key, files) == 0)
            continue;
        const char *name;
        for (int i = 1; (name = lua_getupvalue(L, key, i)) != NULL; i++)
            add_variable(L, variables, name);
    }
    budget_charge_more(L, CHARGE_OBJECT * objects);
    lua_settop(L, variables);
}

/* --- the variable of a value --- */

bool module_push_key_of(lua_State *L, int variables, int at)
{
    const int found = lua_gettop(L) + 1, name = found + 1;
    lua_pushnil(L);
    for (lua_pushnil(L); lua_next(L, variables) != 0; lua_settop(L, name))
        if (lua_rawequal(L, -1, at) && lua_type(L, name) == LUA_TSTRING &&
            (lua_isnil(L, found) || order_compare(L, name, found) < 0)) {
            lua_pushvalue(L, name);
            lua_replace(L, found);
        }
    return !lua_isnil(L, found);
}

/* Returns a line of the main file, with all that follows it. */
static const char *find_source_line(lua_State *L, int env, int line)
{
    environment_get(L, env, ENVIRONMENT_SOURCES);
    environment_get(L, env, ENVIRONMENT_MAIN);
    lua_pushlstring(L, lua_tostring(L, -1) + 1, lua_objlen(L, -1) - strlen("=.lua"));
    lua_rawget(L, -3);
    const char *text = lua_tostring(L, -1); /* the environment keeps it */
    lua_pop(L, 3);
    for (int passed = 1; text != NULL && passed < line; passed++) {
        text = strchr(text, '\n');
        text = text != NULL ? text + 1 : NULL;
    }
    return text != NULL ? text : "";
}

static bool skip_prefix(const char **text, const char *prefix)
{
    const bool has_prefix = strncmp(*text, prefix, strlen(prefix)) == 0;
    *text += has_prefix ? strlen(prefix) : 0;
    return has_prefix;
}

/* A class that only an initial value uses is no upvalue, but a line such as `function Cell:show()` names it. Pushes that name for a
 * function, or for the last method of a metatable. Returns false if there is none [-0, +1]. */
static bool push_defined_name(lua_State *L, int env, int at, bool is_metatable)
{
    int line = find_line(L, env, at, MAIN_FILE);
    if (is_metatable)
        for (lua_pushnil(L); lua_next(L, at) != 0; lua_pop(L, 1)) {
            const int of_method = find_line(L, env, lua_gettop(L), MAIN_FILE);
            line = of_method > line ? of_method : line;
        }
    const char *name = line > 0 ? find_source_line(L, env, line) : "";
    (void)skip_prefix(&name, "local ");
    const bool is_statement = skip_prefix(&name, "function ");
    const char *rest = name + strspn(name, PATHS_IDENTIFIER_BYTES);
    lua_pushlstring(L, name, (size_t)(rest - name));
    if (rest == name)
        return false;
    if (is_statement)
        return *rest == '.' || *rest == ':' || !is_metatable;
    const bool is_field = skip_prefix(&rest, ".");
    rest += strspn(rest, PATHS_IDENTIFIER_BYTES);
    return skip_prefix(&rest, " = function") && (is_field || !is_metatable);
}

/* A walk is charged for each variable, and only a table can contain a value. */
static void keep_only_tables(lua_State *L, int variables)
{
    const int name = lua_gettop(L) + 1;
    for (lua_pushnil(L); lua_next(L, variables) != 0; lua_settop(L, name))
        if (!lua_istable(L, -1)) {
            lua_pushvalue(L, name);
            lua_pushnil(L);
            lua_rawset(L, variables);
        }
}

const char *module_push_variable_of(lua_State *L, const struct vm_mount *mount, int at, bool is_metatable)
{
    const int variables = lua_gettop(L) + 1, env = variables + 1;
    module_push_variables(L, mount, MAIN_FILE);
    push_kept(L, mount, KEPT_ENVIRONMENT);
    if (!module_push_key_of(L, variables, at) && !push_defined_name(L, env, at, is_metatable)) {
        keep_only_tables(L, variables);
        paths_push_root(L, variables, at);
    }
    lua_replace(L, variables);
    lua_settop(L, variables);
    return lua_tostring(L, variables);
}
