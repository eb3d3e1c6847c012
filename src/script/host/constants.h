/* script/host/constants.h - the tables and functions of a module that rows may refer to: `constants = { ITEMS = ITEMS }`.
 *
 * Each has a name, and those inside a table are named by their path, as `ITEMS.sword`. A row stores the name (script/host/graph.h).
 * From runtime 6 on, `was = { Cell = Formula }` gives stored names a meaning, which prevails over that of the same path.
 * The host undoes writes to a module, so a call that changes a constant fails. Private to script/.
 */
#ifndef SCRIPT_HOST_CONSTANTS_H
#define SCRIPT_HOST_CONSTANTS_H

#include "script/host/vm_private.h"

/* Takes `constants` of the module, and sets names_ref: a table from each name to its value, and from each value to its shortest name.
 * Raises if the declaration is wrong [-0, +0]. */
void constants_take(lua_State *L, struct vm_mount *mount, int module);

/* Releases what constants_take has kept. */
void constants_drop(lua_State *L, const struct vm_mount *mount);

/* Returns the name of the value at `at`, or NULL. */
const char *constants_name_of(lua_State *L, const struct vm_mount *mount, int at);

static inline bool constants_include(lua_State *L, const struct vm_mount *mount, int at)
{
    return mount != NULL && mount->names_hash != 0 && constants_name_of(L, mount, at) != NULL;
}

/* Whether the table at `at` is the constant `whole`, or lies inside it and inside no other declared one. */
bool constants_is_part(lua_State *L, const struct vm_mount *mount, int at, const char *whole);

/* Replaces the name at the top with its value, or nil [-1, +1]. */
void constants_resolve(lua_State *L, const struct vm_mount *mount);

/* Pushes a sorted list of the names in the MessagePack list `listed`, or of all names of the mount if that has no bytes. Returns their
 * number [-0, +1]. */
int constants_push_names(lua_State *L, const struct vm_mount *mount, struct slice listed);

/* Whether the module's `was` has the name, or says as in `Role = Role` that all paths in its constant mean what they lead to. Renaming a
 * constant says no such thing. The mount must have module_ref. */
bool constants_is_stated(lua_State *L, const struct vm_mount *mount, const char *name);

/* Raises if the call has changed a constant of a mount that it has entered. */
void constants_check(lua_State *L);

/* Says how to declare the value at `at`. The mount must have module_ref [-0, +1]. */
const char *constants_push_advice(lua_State *L, const struct vm_mount *mount, int at, bool is_metatable);

/* For the advice of runtime 5: returns a variable through which the value at `at` is reached, or NULL [-0, +1]. */
const char *constants_push_variable(lua_State *L, const struct vm_mount *mount, int at);

#endif
