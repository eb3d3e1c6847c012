/* script/language/libraries.c - see script/language/libraries.h. */
#include "script/language/libraries.h"

#include <string.h>

#include <lua.h>

#include "script/language/errors.h"
#include "script/language/lua_state.h"
#include "script/language/sandbox.h"

struct library {
    const char *name;
    const luaL_Reg *functions;
    uint64_t since; /* the first runtime number that has it */
};

/* Of two rows with one name, the newer comes first. The first two functions of tidelock.hash came with runtime 4, and the
 * first of tidelock.json with RULE_JSON_PARSE. tidelock.cron came with RULE_CRON_MODULE. */
static const struct library libraries[] = {
    {"tidelock.json", json_functions, 1},     {"tidelock.json", json_functions + 1, 1},
    {"tidelock.csv", csv_functions, 1},       {"tidelock.hash", hash_functions, 4},
    {"tidelock.hash", hash_functions + 2, 2}, {"tidelock.base64", base64_functions, 2},
    {"tidelock.cron", cron_functions, 1}};

static const struct library *find(struct slice module)
{
    for (size_t i = 0; i < sizeof libraries / sizeof libraries[0]; i++)
        if (slice_equal(module, slice_text(libraries[i].name)))
            return &libraries[i];
    return NULL;
}

bool library_is_name(struct slice module)
{
    return find(module) != NULL;
}

const luaL_Reg *library_functions(struct slice module)
{
    const struct library *library = find(module);
    return library != NULL ? library->functions : NULL;
}

/* Pushes the functions, for which sandbox_freeze is still to be called [-0, +1]. */
static void push_functions(lua_State *L, const luaL_Reg *functions)
{
    lua_newtable(L);
    for (; functions->name != NULL; functions++) {
        lua_pushcfunction(L, functions->func);
        fail_name_function(L, functions->name);
        lua_setfield(L, -2, strchr(functions->name, '.') + 1);
    }
}

void library_push_utf8(lua_State *L)
{
    push_functions(L, utf8_functions);
    lua_pushliteral(L, UTF8_CHARPATTERN);
    lua_setfield(L, -2, "charpattern");
    sandbox_freeze(L);
}

bool library_push(lua_State *L, struct slice module)
{
    const struct library *library = find(module);
    if (library != NULL && library->since == 4 && vm_of(L)->load_rules < 4)
        library++;
    if (library != NULL && library->functions == json_functions && !vm_has_rule(vm_of(L), RULE_JSON_PARSE))
        library++;
    if (library == NULL || library->since > runtime_declares(L) ||
        (library->functions == cron_functions && !vm_has_rule(vm_of(L), RULE_CRON_MODULE)))
        return false;
    lua_pushlightuserdata(L, (void *)(uintptr_t)library);
    lua_rawget(L, LUA_REGISTRYINDEX);
    return true;
}

void library_setup(lua_State *L)
{
    for (size_t i = 0; i < sizeof libraries / sizeof libraries[0]; i++) {
        lua_pushlightuserdata(L, (void *)(uintptr_t)&libraries[i]);
        push_functions(L, libraries[i].functions);
        sandbox_freeze(L);
        lua_rawset(L, LUA_REGISTRYINDEX);
    }
}
