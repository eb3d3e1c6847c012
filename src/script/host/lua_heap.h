/* script/host/lua_heap.h - the allocator of a host's Lua state. Private to script/. */
#ifndef SCRIPT_HOST_LUA_HEAP_H
#define SCRIPT_HOST_LUA_HEAP_H

#include <stddef.h>

/* A lua_Alloc whose context is a struct vm. It fails beyond the vm's lua_bytes_max. */
void *lua_heap_allocate(void *context, void *old, size_t old_size, size_t size);

/* Returns `wanted`, or less if an operator has allowed Lua more memory than the node has. */
size_t lua_heap_bound(size_t wanted);

#endif
