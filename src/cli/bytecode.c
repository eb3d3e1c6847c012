/* cli/bytecode.c - a program for the build: compiles the Lua file that it is given, and writes the bytecode, with line
 * numbers, to standard output.
 *
 * Parsing the Lua of the command line would take a third of the time of a short command. This program links the same
 * LuaJIT as tidelock, because bytecode is specific to a version. */
#include <stdio.h>

#include <lauxlib.h>
#include <lua.h>

static int write_bytes(lua_State *L, const void *bytes, size_t size, void *file)
{
    (void)L;
    return fwrite(bytes, 1, size, file) != size;
}

int main(int count, char **words)
{
    lua_State *L = luaL_newstate();
    if (count != 2 || L == NULL)
        return 2;
    lua_gc(L, LUA_GCSTOP, 0); /* script/module/parse.h says why */
    if (luaL_loadfile(L, words[1]) != 0) {
        fprintf(stderr, "%s\n", lua_tostring(L, -1));
        return 1;
    }
    return lua_dump(L, write_bytes, stdout) != 0 || fflush(stdout) != 0;
}
