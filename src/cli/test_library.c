/* cli/test_library.c - the entry of libtidelock-test.so, which gives tidelock.test to a plain LuaJIT. The binary does not use it. */
#include <string.h>

#include <lauxlib.h>
#include <lua.h>

#include "base/embed.h"
#include "cli/bind.h"
#include "script/host/vm.h"

/* Pushes the function of an embedded Lua file [-0, +0 or 1], and returns the number of values pushed. The library embeds source,
 * because the program's LuaJIT may have another bytecode. */
static int load_embedded(lua_State *L, const char *path)
{
    for (unsigned long i = 0; i < embed_files_count; i++) {
        const struct embed_file *file = &embed_files[i];
        if (strcmp(file->path, path) != 0)
            continue;
        if (luaL_loadbuffer(L, (const char *)file->data, file->size, lua_pushfstring(L, "@%s", path)) != 0)
            return lua_error(L);
        lua_remove(L, -2);
        return 1;
    }
    return 0;
}

/* find(name) -> the loader of a module; or nothing */
static int find_module(lua_State *L)
{
    const char *name = luaL_checkstring(L, 1);
    if (strcmp(name, "tidelock.node") == 0)
        lua_pushcfunction(L, bind_node);
    else if (strcmp(name, "tidelock.wire") == 0)
        lua_pushcfunction(L, bind_wire);
    else if (!bind_library(L, name))
        return load_embedded(L, lua_pushfstring(L, "lua/%s.lua", luaL_gsub(L, name, ".", "/")));
    return 1;
}

int tidelock_test_open(lua_State *L)
{
    const char *unusable = vm_layout_error();
    if (unusable != NULL)
        return luaL_error(L, "%s", unusable);
    (void)load_embedded(L, "src/package/test_library.lua");
    lua_pushvalue(L, 1);
    lua_pushcfunction(L, find_module);
    lua_call(L, 2, 1);
    return 1;
}
