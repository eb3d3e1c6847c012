/* tools/replay/debugging.h - a machine whose services stop at lines of their Lua: for `tidelock at`, never on a node. */
#ifndef TOOLS_REPLAY_DEBUGGING_H
#define TOOLS_REPLAY_DEBUGGING_H

#include "machine/machine.h"

struct debugger;

/* From now on entries, queries and dry runs stop where this debugger says (tools/replay/debugger.h). It is borrowed as
 * long as the machine runs any. Call it between entries. */
void machine_set_debugger(struct machine *machine, struct debugger *debugger);

/* Answers the request `name`, which is tidelock.code or else tidelock.rows, as machine_query does; but it may be called
 * while the debugger has stopped a call. True: `out` has the answer appended; false: the error map. */
bool machine_look(const struct machine *machine, struct slice name, struct slice args, struct buffer *out);

#endif
