/* machine/snapshot/default_format.h - the format that is there without a module: canonical MessagePack rows. A row that
 * expires has its deadline, a whole number, before its key.
 *
 * A sequence of MessagePack values: for each map that has rows, in the order of mounts and maps, the list [mount, map,
 * count], then count times the key (bin: the bytes of state/key.h, in their order) and the value. In plain C and
 * without an allocation a row. The same shape as a module's two functions (script/extension/format.h).
 */
#ifndef MACHINE_SNAPSHOT_DEFAULT_FORMAT_H
#define MACHINE_SNAPSHOT_DEFAULT_FORMAT_H

#include "script/extension/format.h"

#define FORMAT_ROWS_NAME "rows"

enum { FORMAT_ROWS_VERSION = 1 };

/* OK, or what append or row said. */
enum status format_rows_write(const struct format_writing *writing) MUST_USE;

/* OK; INVALID with `why`: the bytes are invalid, or a row has no place; else the result of next or put. */
enum status format_rows_read(const struct format_reading *reading, struct buffer *why) MUST_USE;

/* The bundle that stands for this format in the file of a state that has another one deployed. Versions up to 0.4.0 would
 * give such a file to the deployed format unless it brings a module, so the bundle has a reader in Lua for them. */
void format_rows_pack_bundle(struct buffer *out);
bool format_rows_is_bundle(struct slice bundle);

#endif
