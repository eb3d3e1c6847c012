-- spec/support/vm_internals.lua: declares struct vm, which a machine `m` has at m.m.vm, and enough of Lua's C API to read its state.
local core = require 'spec.support.core'

core.ffi.cdef [[
typedef struct lua_State lua_State;
typedef struct luaL_Reg luaL_Reg;
typedef void *lua_Alloc, *lua_CFunction;
typedef double lua_Number;
int lua_type(lua_State *, int), lua_gettop(lua_State *), lua_toboolean(lua_State *, int), lua_checkstack(lua_State *, int);
int lua_getmetatable(lua_State *, int), lua_next(lua_State *, int);
void lua_getfenv(lua_State *, int), lua_pushnil(lua_State *), lua_pushvalue(lua_State *, int), lua_settop(lua_State *, int);
double lua_tonumber(lua_State *, int);
size_t lua_objlen(lua_State *, int);
const char *lua_tolstring(lua_State *, int, size_t *), *lua_getupvalue(lua_State *, int, int);
void *lua_topointer(lua_State *, int);
]]

return core.load('machine/machine_private.h', 'script/host/vm_private.h', 'script/host/index.h')
