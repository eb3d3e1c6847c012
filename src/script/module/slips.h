/* script/module/slips.h - finds the declarations that edition 2 refuses. Each function returns true for a slip, and puts a
 * message with the working form into `says`. */
#ifndef SCRIPT_MODULE_SLIPS_H
#define SCRIPT_MODULE_SLIPS_H

#include <lua.h>

#include "base/slice.h"

enum { SLIP_SAYS_BYTES = 320 };

/* Finds a default without a type, in quotes, or with a line break, in one word of `row` or `args`. */
bool slip_in_default(struct slice word, char says[SLIP_SAYS_BYTES]);

/* Finds a duration without a unit in a field of the table at the top. Zero needs none [-0, +0]. */
bool slip_in_duration(lua_State *L, const char *field, char says[SLIP_SAYS_BYTES]);

#endif
