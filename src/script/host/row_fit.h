/* script/host/row_fit.h - stored rows under a schema that is newer than they are: which do not fit it, and the defaults that they lack.
 * machine/code/fitting.h describes the steps of such a deploy. Private to script/.
 */
#ifndef SCRIPT_HOST_ROW_FIT_H
#define SCRIPT_HOST_ROW_FIT_H

#include "script/host/vm_private.h"

/* Adds a stored row of vm->rows_of to `fit`. If `sign` is -1, it takes the row out again. */
void row_fit_count(lua_State *L, const struct vm_map *map, struct slice key, struct slice stored, int sign,
                   struct vm_fit *fit);

#endif
