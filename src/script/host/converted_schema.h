/* script/host/converted_schema.h - applies a schema to a converted row (script/host/graph.h), under RULE_CONVERTED_LIKE_PLAIN.
 *
 * The row is revived, completed as Lua data, and converted again, so no code here knows the stored form. Only that private copy changes,
 * and no constant in it. Except for the last, these functions charge nothing. Most callers pay for reading or packing the row, and the work
 * is proportional to that. index_check_defaults (script/host/index.c) is not charged, and revives the row twice for each field index.
 * Private to script/.
 */
#ifndef SCRIPT_HOST_CONVERTED_SCHEMA_H
#define SCRIPT_HOST_CONVERTED_SCHEMA_H

#include "script/host/vm_private.h"
#include "script/module/row_schema.h"

/* A row that is only read gets its defaults. In one that is written, each empty table also becomes the declared list or map. */
enum completion { COMPLETES_READ, COMPLETES_WRITE };

/* Completes the converted row in `packed` from the byte `from` on, and returns whether that has changed it. The result may exceed
 * ROW_BYTES_MAX, or be smaller than before. A row that cannot be revived stays as it is, so that reading it says why.
 * Call row_schema_add_converted_defaults first: it gives the results of runtime 5, and keeps the stored names of constants. */
bool converted_complete(struct vm *vm, struct vm_mount *mount, const struct row_schema *schema,
                        enum completion completion, struct buffer *packed, size_t from);

/* Whether COMPLETES_WRITE would change the value at `at`. This spares most writes the revival [-0, +0]. */
bool converted_is_incomplete(lua_State *L, const struct vm_mount *mount, const struct row_schema *schema, int at);

/* Whether a stored row fits the schema. One that cannot be revived does. */
bool converted_fits(struct vm *vm, struct vm_mount *mount, const struct row_schema *schema, struct slice row,
                    struct row_fault *fault);

/* Calls `run` with `job` as light userdata, inside a call or between calls. An error ends the job, and is not reported. */
void converted_run_uncharged(struct vm *vm, lua_CFunction run, void *job);

/* Whether the revived row at the top fits. Under any runtime, it charges for the work. With `allows_infinite`, RULE_FINITE_FIELDS does not
 * apply; otherwise vm.rows_of decides [-0, +0]. */
bool converted_fits_revived(lua_State *L, const struct row_schema *schema, bool allows_infinite,
                            struct row_fault *fault);

#endif
