/* script/host/ctx_state.h - ctx.state: the variables and maps of a mount, as Lua values. script/host/open_rows.h has their rows.
 *
 * ctx.state and its maps are userdata, so a function that would look into a table without its metamethods raises an error, and does
 * not find it empty. Private to script/.
 */
#ifndef SCRIPT_HOST_CTX_STATE_H
#define SCRIPT_HOST_CTX_STATE_H

#include "script/host/vm_private.h"

/* The map that has a row for each variable. */
#define STATE_VARIABLES "vars"

/* Prepares a state. */
void ctx_state_setup(lua_State *L);

/* Whether the module at `module` declares variables, and so has their map [-0, +0]. */
bool ctx_state_has_variables(lua_State *L, int module);

/* Takes `vars` and `classes` of the module, and sets state_ref and variables_ref. The table of the mount's maps is at the top.
 * Raises if a declaration is wrong [-0, +0]. */
void ctx_state_take(lua_State *L, struct vm_mount *mount, int module);

/* From runtime 5 on, takes the initial values of the variables. Call it after vm_take_pristine [-0, +0]. */
void ctx_state_finish(lua_State *L, const struct vm_mount *mount, int module);

/* Releases what ctx_state_take has kept. */
void ctx_state_drop(lua_State *L, const struct vm_mount *mount);

#endif
