/* cli/bind.c - helpers that several bindings share. See cli/bind.h. */
#include "cli/bind.h"

#include <time.h>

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

double bind_seconds(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}
