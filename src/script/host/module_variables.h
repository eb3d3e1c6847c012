/* script/host/module_variables.h - the file-level variables of a module, as far as the host can know them.
 *
 * The locals of a file are gone once it has run. What remains are the globals, and the upvalues of the functions that calls can reach.
 * The mount must have module_ref. Private to script/.
 */
#ifndef SCRIPT_HOST_MODULE_VARIABLES_H
#define SCRIPT_HOST_MODULE_VARIABLES_H

#include "script/host/vm_private.h"

/* Sets module_ref. The module is at `module`, and its environment below it [-0, +0]. */
void module_keep(lua_State *L, struct vm_mount *mount, int module);

/* Pushes the module's `constants` or `was`, or those of its `vars` that begin as a declared constant [-0, +1]. */
void module_push_field(lua_State *L, const struct vm_mount *mount, const char *field);

enum module_files { MAIN_FILE, ALL_FILES };

/* Pushes the variables that hold the module's tables and functions, by name. A name that stands for several values has false
 * [-0, +1]. */
void module_push_variables(lua_State *L, const struct vm_mount *mount, enum module_files files);

/* Pushes the least name under which the table at `variables` has the value at `at`. Returns false if there is none [-0, +1]. */
bool module_push_key_of(lua_State *L, int variables, int at);

/* Returns the variable of the main file that holds the value at `at`, or else one whose table contains it, or NULL [-0, +1]. */
const char *module_push_variable_of(lua_State *L, const struct vm_mount *mount, int at, bool is_metatable);

#endif
