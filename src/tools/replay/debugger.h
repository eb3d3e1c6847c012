/* tools/replay/debugger.h - stops a service at a line of its Lua, and shows its stack and variables: for `tidelock at`.
 *
 * A node has none. The debugger hears of lines through script/language/test_hooks.h, and calls its owner from within the
 * line. It runs no Lua of the service, not even a metamethod, makes no Lua object and charges nothing. So answers, rows,
 * digests and budgets are those of a node, whatever the owner looks at.
 */
#ifndef TOOLS_REPLAY_DEBUGGER_H
#define TOOLS_REPLAY_DEBUGGER_H

#include "base/slice.h"

struct debugger;
struct lua_State;

/* Where the debugger stops next. A loop within one line is one stop. */
enum debugger_pace {
    DEBUGGER_NOWHERE,
    DEBUGGER_BREAKPOINTS,
    DEBUGGER_STEP, /* at the next line that runs */
    DEBUGGER_NEXT, /* ... of the function that is stopped, or of one that called it; and at breakpoints */
    DEBUGGER_OUT   /* ... of a function that called it; and at breakpoints */
};

/* Makes a debugger that stops nowhere. It calls stopped() before a line runs, and the line runs when that returns.
 * Meanwhile the owner must not enter the vm. It lasts as long as the process. */
struct debugger *debugger_new(void (*stopped)(void));

/* NEXT and OUT are STEP, unless the debugger is stopped. */
void debugger_set_pace(struct debugger *debugger, enum debugger_pace pace);

/* Adds a breakpoint. `file` is a name as errors have it, "kv.lua", and is copied. */
void debugger_add_breakpoint(struct debugger *debugger, const char *file, int line);
void debugger_clear_breakpoints(struct debugger *debugger);

/* --- while it is stopped (checked) ------------------------------------------------------------------------------------ */

/* Appends a MessagePack map {frames, mount}. The frames are those of Lua functions, the innermost first, each {begins,
 * file, level, line, name}; `begins` is the function's first line. */
void debugger_pack_stack(const struct debugger *debugger, struct buffer *out);

/* Appends a list of [name, value]: the locals of the frame at `level`, in the order of their declaration, or its
 * upvalues. Values are as tools/replay/peek.h has them, `depth` tables deep. */
void debugger_pack_variables(const struct debugger *debugger, int level, bool upvalues, unsigned depth,
                             struct buffer *out);

/* Appends the value at a path in the frame at `level`. The path is a MessagePack list: the name of a variable, then keys.
 * False, and nothing is appended: the frame has no such variable. */
bool debugger_pack_value(const struct debugger *debugger, int level, struct slice path, struct buffer *out);

/* --- for tools/test/instrument.c ---------------------------------------------------------------------------------- */

/* A call of a service begins, or ends: the debugger stops in no module that is being loaded. */
void debugger_note_call(struct debugger *debugger, bool begins);

/* A line begins. `event` is the hook's lua_Debug. */
void debugger_note_line(struct debugger *debugger, struct lua_State *L, void *event);

#endif
