/* script/module/require.h - require in a private environment (script/language/environment.h).
 *
 * It looks for a name in package.loaded, among tidelock's libraries, in package.preload, and then among the sources of
 * the bundle as NAME, NAME.init, lua_modules/NAME and lua_modules/NAME.init. It also works during a call. The file then
 * runs in each call that requires it, because package.loaded is restored like all other tables of the module.
 */
#ifndef SCRIPT_MODULE_REQUIRE_H
#define SCRIPT_MODULE_REQUIRE_H

#include "base/slice.h"

struct lua_State;

/* Adds require to the environment at `env` [-0, +0]. */
void require_open(struct lua_State *L, int env);

/* Makes a source of the bundle available [-0, +0]. */
void require_add_source(struct lua_State *L, int env, struct slice name, struct slice source);

/* Compiles a source, and pushes its function with the environment at `env`. `shown` is its name in errors. Raises
 * [-0, +1]. */
void require_compile(struct lua_State *L, int env, struct slice source, const char *shown);

#endif
