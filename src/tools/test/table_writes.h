/* tools/test/table_writes.h - tells which tables of a growing set were written, without reading the others. For row_copies.c.
 *
 * It builds on script/module/watch.h. The collector skips a watched table, so a list of its contents keeps them alive.
 */
#ifndef TOOLS_TEST_TABLE_WRITES_H
#define TOOLS_TEST_TABLE_WRITES_H

#include "script/module/watch.h"

/* All zeros watches nothing. */
struct table_writes {
    struct watch watch;
    size_t painted; /* tables 1 to this are watched */
    int kept_ref;   /* if there is a marker: each table's list of contents by the table, and the marker at 0 */
};

/* The table at the top maps 1 to `count` to distinct tables, and those back to their numbers. Calls `written` for each that is new, or
 * may have been written since the last time. Returns false if it cannot tell, and the caller must compare all [-0, +0]. */
bool table_writes_find(struct lua_State *L, struct table_writes *writes, size_t count,
                       void (*written)(struct lua_State *, size_t number));

/* Returns the tables to the collector, and empties the set. */
void table_writes_clear(struct lua_State *L, struct table_writes *writes);

#endif
