/* cli/fields.c - functions with which bindings set fields of the Lua table on top of the stack. */
#include "cli/bind.h"

void bind_set_number(lua_State *L, const char *name, uint64_t number)
{
    lua_pushnumber(L, (double)number);
    lua_setfield(L, -2, name);
}

void bind_set_slice(lua_State *L, const char *name, struct slice text)
{
    lua_pushlstring(L, (const char *)text.data, text.size);
    lua_setfield(L, -2, name);
}
