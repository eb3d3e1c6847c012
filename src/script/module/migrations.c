/* script/module/migrations.c - see script/module/migrations.h. */
#include "script/module/migrations.h"

#include <math.h>

bool migrations_list(lua_State *L, double version, struct migrations *migrations)
{
    migrations->count = 0;
    for (lua_pushnil(L); lua_next(L, -2) != 0; lua_pop(L, 1)) {
        const double key = lua_type(L, -2) == LUA_TNUMBER ? lua_tonumber(L, -2) : 0;
        if (!(key >= 2 && key <= version && key <= INT32_MAX && key == floor(key)) || !lua_isfunction(L, -1) ||
            migrations->count == MIGRATIONS_MAX) {
            lua_pop(L, 2);
            return false;
        }
        size_t at = migrations->count++;
        for (; at > 0 && migrations->versions[at - 1] > key; at--)
            migrations->versions[at] = migrations->versions[at - 1];
        migrations->versions[at] = (uint32_t)key;
    }
    return true;
}
