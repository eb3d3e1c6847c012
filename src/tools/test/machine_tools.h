/* tools/test/machine_tools.h - connects a machine to the tools, and shows them what is inside it. */
#ifndef TOOLS_TEST_MACHINE_TOOLS_H
#define TOOLS_TEST_MACHINE_TOOLS_H

#include "machine/machine.h"

/* Returns the value for machine_options.hooks. */
const struct tool_hooks *machine_tool_hooks(void);

/* Each of these calls the function of tools/test/instrument.h with the same ending, on the machine's Lua host. */
void machine_pack_rows(const struct machine *machine, struct buffer *out);
void machine_pack_indexes(const struct machine *machine, struct buffer *out);
const char *machine_take_warning(struct machine *machine);

/* While `on`, what calls write into modules stays, unlike on a node. Turning it off restores the modules. */
void machine_keep_modules(struct machine *machine, bool on);

/* Replaces the value of a row of MOUNT.MAP, if it exists, and keeps its deadline. `key` and `value` are packed. No schema, index or
 * limit is involved. */
void machine_replace_value(struct machine *machine, struct slice map, struct slice key, struct slice value);

/* Calls vm_check_answer of tools/test/sim_hooks.h; with a `task` of the mount `name`, vm_check_result. */
bool machine_check_answer(struct machine *machine, struct slice name, const char *task, struct slice answer,
                          struct buffer *why);

#endif
