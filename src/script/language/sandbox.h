/* script/language/sandbox.h - the language that replicated code sees: an allow list, without what can diverge.
 *
 * Modules of runtimes 1 and 2 share it, frozen. Later ones each get a copy with more names (script/language/environment.h).
 *
 * Interpreter only. Everything here charges the budget by the work it does (script/language/budget.h), for no
 * instruction hook fires inside a C function.
 */
#ifndef SCRIPT_LANGUAGE_SANDBOX_H
#define SCRIPT_LANGUAGE_SANDBOX_H

#include "base/slice.h"
#include "base/status.h"

struct lua_State;

/* Prepares a fresh state, opened with no libraries: switches the JIT off, opens base table string math bit, takes out
 * what is not allowed, puts our own in place, freezes. Leaves the environment for module chunks (its unknown names
 * raise, its new names raise) on the stack [-0, +1]. `pcall` and ctx come from script/host (savepoints); the rest is
 * here. */
void sandbox_open(struct lua_State *L);

/* Makes `type` follow the vm's load_rules. Under RULE_MAPS_ARE_TABLES it answers 'table' for a full userdata, and the only ones that
 * a service can get are ctx.state and maps. A library then walks a map or raises, and does not take it for a simple value [-0, +0]. */
void sandbox_set_rules(struct lua_State *L);

/* Pushes what tostring gives for the value at `at`, which never contains an address [-0, +1]. */
void sandbox_push_text(struct lua_State *L, int at);

/* Adds a name to the shared environment, which scripts cannot change. Its value is at the top [-1, +0]. */
void sandbox_add(struct lua_State *L, const char *name);

/* Puts an empty, read-only table in front of the one at the top [-1, +1]. */
void sandbox_freeze(struct lua_State *L);

/* Whether the table at the top is such a one [-0, +0]. Scripts cannot make any. */
bool sandbox_is_frozen(struct lua_State *L);

/* True when the environment has `name`, by the rules that the module is loaded by (runtime_declares), and, if `field` is
 * not empty, its library has that. */
bool sandbox_has(struct lua_State *L, struct slice name, struct slice field);

/* The stack holds the format and the arguments of ctx.log. Makes the arguments safe for LuaJIT's string.format, and
 * charges for them. Unlike the sandbox's string.format it refuses nothing, because a log line must not fail a command
 * that runtime 2 accepted [-0, +0]. */
void sandbox_check_log_arguments(struct lua_State *L);

#endif
