/* script/host/row_merge.h - gives an open row of ctx.state a new value, and keeps the tables that were not replaced. From runtime 5 on.
 *
 * ctx.db changes a row through a copy. A table of that copy stands for the open table that it was copied from, wherever it has moved,
 * and any other table is new. So locals see what they would if the row itself had been changed. Private to script/.
 */
#ifndef SCRIPT_HOST_ROW_MERGE_H
#define SCRIPT_HOST_ROW_MERGE_H

#include "script/host/vm_private.h"

/* Pushes a table from each table inside the copy at `copy` to the one in the same place of `original` [-0, +1]. */
void row_merge_push_origins(lua_State *L, const struct vm_mount *mount, int copy, int original);

/* Gives the table at `row` the contents of the one at `stored`, which was just read. `written` is the value that this was stored from.
 * If that is not the row itself, `origins` has the origins of its tables, or nil [-0, +0]. */
void row_merge(lua_State *L, const struct vm_mount *mount, int row, int stored, int written, int origins);

#endif
