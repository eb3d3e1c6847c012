/* script/host/ctx_random.c - ctx.random and ctx.uuid: what a service draws from the entry's random numbers. Private to
 * script/. */
#include <math.h>
#include <stdio.h>

#include "base/checksum.h"
#include "script/host/vm_private.h"

enum { CHARGE_UUID = 20 };

/* The number at `at`, which must be whole. */
static double whole(lua_State *L, int at, const char *name)
{
    double number = lua_type(L, at) == LUA_TNUMBER ? lua_tonumber(L, at) : 0.5;
    if (number != floor(number) || fabs(number) > 9007199254740992.0)
        luaL_error(L, "ctx.random: %s must be a whole number up to 2^53, got %s", name,
                   lua_type(L, at) == LUA_TNUMBER ? lua_tostring(L, at) : luaL_typename(L, at));
    return number;
}

int ctx_random(lua_State *L)
{
    ctx_begin(L, "random");
    double r = vm_random(L);
    int count = lua_gettop(L);
    if (count == 0) {
        lua_pushnumber(L, r);
        return 1;
    }
    if (count > 2)
        return luaL_error(L, "ctx.random: takes at most two numbers");
    double lo = count > 1 ? whole(L, 1, "m") : 1;
    double hi = whole(L, count, "n");
    if (lo > hi || hi - lo > 9007199254740991.0)
        return luaL_error(L, "ctx.random: from %s to %s there is nothing to draw from",
                          count > 1 ? lua_tostring(L, 1) : "1", lua_tostring(L, count));
    lua_pushnumber(L, lo + floor(r * (hi - lo + 1)));
    return 1;
}

/* A UUID of version 4 (RFC 9562). The entry's index goes into it, because two of very many entries may begin with the
 * same random numbers. */
int ctx_uuid(lua_State *L)
{
    struct vm *vm = ctx_begin(L, "uuid");
    if (lua_gettop(L) > 0)
        return luaL_error(L, "ctx.uuid: takes no arguments");
    if (vm->querying) /* they draw the numbers that the last entry has drawn */
        return luaL_error(L, "ctx.uuid: a query gives the same one twice; make it a command");
    uint64_t parts[3] = {0, 0, vm->entry.index};
    parts[0] = vm_random_bits(L); /* C leaves the order within an initializer open */
    parts[1] = vm_random_bits(L);
    const struct hash128 hash = hash128(parts, sizeof parts, 0);
    const uint64_t hi = (hash.hi & ~(uint64_t)0xF000) | 0x4000;
    const uint64_t lo = (hash.lo & ~((uint64_t)3 << 62)) | (uint64_t)1 << 63;
    char text[40];
    snprintf(text, sizeof text, "%08x-%04x-%04x-%04x-%012llx", (unsigned)(hi >> 32), (unsigned)(hi >> 16 & 0xFFFF),
             (unsigned)(hi & 0xFFFF), (unsigned)(lo >> 48), (unsigned long long)(lo & 0xFFFFFFFFFFFF));
    budget_charge(L, CHARGE_UUID);
    lua_pushstring(L, text);
    return 1;
}
