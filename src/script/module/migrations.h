/* script/module/migrations.h - `migrate` as a table of functions, whose keys are the versions that they lead to. */
#ifndef SCRIPT_MODULE_MIGRATIONS_H
#define SCRIPT_MODULE_MIGRATIONS_H

#include <lua.h>

#include "base/slice.h"

enum { MIGRATIONS_MAX = 1000 };

struct migrations {
    uint32_t versions[MIGRATIONS_MAX]; /* ascending */
    size_t count;
};

/* Lists the keys of the table at the top. Returns false unless it holds only functions that a deploy of `version` can
 * run [-0, +0]. */
bool migrations_list(lua_State *L, double version, struct migrations *migrations);

#endif
