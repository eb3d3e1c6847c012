/* script/host/row_check.h - holds the rows of a map to its schema (script/module/row_schema.h). Private to script/. */
#ifndef SCRIPT_HOST_ROW_CHECK_H
#define SCRIPT_HOST_ROW_CHECK_H

#include "script/host/map.h"
#include "script/module/row_schema.h"

/* Raises BAD_ARGS if the row that is packed in the vm's scratch is not as the map's schema says; its `data` names the map,
 * the key and the field. SCRIPT_ERROR, if the row that is stored has the same fault: the caller did not bring it. Charges
 * for the work. `at`: the row on the stack. Where an empty table in it becomes a map or a
 * list by the schema, or a default is added, it is replaced by a copy that says so. Returns whether it was replaced free of charge
 * (RULE_FREE_EMPTY_TABLES). */
bool row_check(lua_State *L, const struct use *use, int at);

/* Like row_check, for a row that upgrade_row has made. The row is at the top of the stack, above a text that is its
 * key. A fault is not the caller's, so it raises SCRIPT_ERROR. `was_converted`: the stored row may hold an infinity, which must stay
 * readable [-0, +0]. */
void row_check_upgraded(lua_State *L, const struct vm_map *map, bool was_converted);

/* Like args_push, for a call to `receiver`: a null field of an argument is absent if `args` or one of the receiver's schemas
 * declares an optional field of that name. Many JSON encoders send a missing field as null. */
int row_check_push_args(lua_State *L, const struct vm_mount *receiver, const struct args *args, struct slice list,
                        char *why);

/* Likewise for a command or query of tasks and flows: all null fields of maps are omitted. */
int row_check_push_work_args(lua_State *L, const struct args *args, struct slice list, char *why);

#endif
