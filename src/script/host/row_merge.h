/* script/host/row_merge.h - gives an open row of ctx.state a new value, and keeps the tables that were not replaced. From runtime 5 on.
 *
 * ctx.db writes a copy of the row, while locals may hold the tables inside it. Each of those either stays in the row and gets its new
 * contents, or leaves the row and keeps the old ones.
 *
 * From runtime 6 on, only work that may exceed the size of the new row is charged here. The rest is covered by the charges for packing,
 * reading and copying that row, which grow with its tables and fields. Private to script/.
 */
#ifndef SCRIPT_HOST_ROW_MERGE_H
#define SCRIPT_HOST_ROW_MERGE_H

#include "script/host/vm_private.h"

/* Pushes a table from each table inside the copy at `copy` to the one in the same place of `original` [-0, +1]. */
void row_merge_push_origins(lua_State *L, const struct vm_mount *mount, int copy, int original);

/* These give the table at `row` the contents of the one above it, which was just read [-0, +0]. */

/* Tables keep their places. With `replaces`, only those whose contents are unchanged do. */
void row_merge_by_place(lua_State *L, const struct vm_mount *mount, int row, bool replaces);

/* The row was stored from the value at `written`, an edited copy. A table goes where the copy of it has gone, by its `origins`. */
void row_merge_edited(lua_State *L, const struct vm_mount *mount, int row, int written, int origins);

#endif
