/* script/host/row_upgrade.h - rows that older versions of a module wrote, converted when they are read (upgrade_row).
 *
 * From the deploy of the first version with upgrade_row on, each row that a command writes is marked with the version
 * that wrote it:
 *
 *     93 A2 01 76  version  value          MessagePack, the list ["\1v", version, value]
 *
 * A row without the mark is of the version before that deploy, the mount's base, which the state keeps. A row of an
 * older version than the module's is converted each time it is read, and stays as it is stored until a command puts it.
 * So no entry has to touch all rows, and every node has the same bytes. Formats see marked values as the lists that
 * they are. Private to script/.
 */
#ifndef SCRIPT_HOST_ROW_UPGRADE_H
#define SCRIPT_HOST_ROW_UPGRADE_H

#include "script/host/graph.h"
#include "script/language/value.h"

/* Whether the mount of the call in progress has rows of several versions. */
static inline bool upgrade_is_on(const struct vm *vm)
{
    return vm->rows_of != NULL && vm->rows_of->upgrade_base > 0;
}

/* The part of upgrade_push_value for a marked row, a mount with rows of several versions, or one that is filling. */
void upgrade_push_marked(lua_State *L, struct vm *vm, struct slice key, struct slice value);

enum { LARGE_ROW_ITEMS = 4000 }; /* keys and values */

/* A row is charged after it is decoded, which is too late for a run that is meant to be short. If the row has LARGE_ROW_ITEMS, this
 * ends such a run (budget_leave_slice), or else postpones the collector. */
void upgrade_expect_large(lua_State *L, struct slice value);

/* Whether the module in force may see another value than the stored one. */
static inline bool upgrade_may_change(const struct vm *vm, struct slice value)
{
    return vm->rows_of != NULL && (vm->rows_of->upgrade_base > 0 || vm->rows_of->filling || row_is_marked(value));
}

/* Pushes a row's value as the module in force sees it: as value_push_row, but for converted rows and those of older
 * versions [-0, +1]. */
static inline void upgrade_push_value(lua_State *L, struct slice key, struct slice value)
{
    struct vm *vm = vm_of(L);
    if (value.size >= LARGE_ROW_ITEMS)
        upgrade_expect_large(L, value);
    if (upgrade_may_change(vm, value))
        upgrade_push_marked(L, vm, key, value);
    else
        value_push_row(L, value);
}

/* Returns a row, which has no deadline and no mark, with the defaults of its map. If it lacks any, the result is in the vm's scratch
 * `filled`. *steps grows by the work. Only a converted row needs `mount`; outside a call, vm_end_call must then follow. */
struct slice upgrade_add_defaults(struct vm *vm, struct vm_mount *mount, const struct vm_map *map, struct slice row,
                                  uint64_t *steps);

/* Appends the mark for what is written now. Call it if upgrade_is_on. */
void upgrade_append_mark(const struct vm *vm, struct buffer *value);

/* Takes the mark off a value of a row in this mount. True: the row is of an older version than the module's. */
bool upgrade_take_mark(const struct vm_mount *mount, struct slice *value);

/* Packs the value at the top, which upgrade_push_value has given, as value_pack_within does. It converts it if necessary. */
const char *upgrade_pack_value(lua_State *L, struct buffer *out, size_t *size);

/* The mount's map that a row with this key is of; NULL: it is of none of them. */
const struct vm_map *vm_map_of_row(const struct vm_mount *mount, struct slice key);

#endif
