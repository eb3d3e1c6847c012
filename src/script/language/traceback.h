/* script/language/traceback.h - the stack of a service at a script error, for its author.
 *
 * A traceback lists frames of the service and its libraries, and none of tidelock's. It is local diagnostics: it is kept outside
 * Lua's heap, costs no budget, and is never part of an error. A thread records tracebacks only while traceback_keep is on, or
 * while it logs at the level debug.
 */
#ifndef SCRIPT_LANGUAGE_TRACEBACK_H
#define SCRIPT_LANGUAGE_TRACEBACK_H

#include "base/slice.h"

struct lua_State;
struct vm;

enum { TRACEBACK_BYTES = 1200 };

/* Why a thread runs a service's code. The debug log says so, because only entries run on every node. */
enum traceback_run {
    RUN_ENTRY,
    RUN_QUERY,
    RUN_QUERY_SLICE, /* with part of its budget; it runs again if that is too little */
    RUN_DRY,
    RUN_LOAD
};

/* Sets this for the calling thread. `code`: with RUN_LOAD, the hash of the bundle. */
void traceback_set_run(enum traceback_run run, uint64_t code);

/* Writes a line that the service has printed to the debug log, with its place. lua/cli/dev_log.lua reads that line. */
void traceback_print(struct lua_State *L, const char *text);

/* Writes the error at the top to the debug log, if the service that catches it gets only its public form [-0, +0]. */
void traceback_caught(struct lua_State *L);

/* Keeps the beginning of the message of the error at the top, which is about to be concealed. Needs two free slots [-0, +0]. */
void traceback_note_concealed(struct lua_State *L);

/* Returns the last message that the latest call has concealed, if `text` quotes the fixed sentence; otherwise NULL. Borrowed until
 * the next call of a service. */
const char *traceback_find_concealed(const struct vm *vm, struct slice text);

/* Sets whether to record tracebacks, and to keep those of the last errors. Returns the previous setting. For tools; only one thread
 * of a process may call it. */
bool traceback_keep(bool on);

/* Whether this thread records tracebacks, as in specs and under dev. */
bool traceback_is_on(void);

/* Records the stack for the error at 1. Message handlers call it [-0, +0]. */
void traceback_note(struct lua_State *L);

/* A call has ended with the packed `error`. If that is SCRIPT_ERROR, BUDGET or DEPTH, traceback_find knows it from now on, and
 * the debug log gets it, unless `name` is empty. The log also gets any other error that an end user may not see.
 * lua/cli/dev_log.lua reads that line. */
void traceback_report(const struct vm *vm, struct slice error, const char *kind, struct slice name);

/* Returns the traceback of the latest error of entry `index` (0: of any) whose message `text` quotes, to be appended to the
 * message. It is "" if none is known, or if the message names the only frame. Borrowed until the next call of a service. */
const char *traceback_find(uint64_t index, struct slice text);

#endif
