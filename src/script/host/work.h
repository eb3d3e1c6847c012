/* script/host/work.h - the host's side of tasks and flows, whose logic is the Lua in script/work/.
 *
 * That library adds internal maps, timers, commands and queries to a mount. The names of its maps and timers begin with
 * INTERNAL_MARK (rows/host_rows.h), which no name of a service does. Private to script/.
 */
#ifndef SCRIPT_HOST_WORK_H
#define SCRIPT_HOST_WORK_H

#include "script/host/vm_private.h"

enum { WORK_MAPS_MAX = 12, WORK_PAYLOAD_BYTES = 256 * 1024 };

/* Applies the library to the module at `module`, if that declares tasks or flows. Raises if it refuses the module [-0, +0]. */
void work_load(lua_State *L, struct vm_mount *mount, int module,
               uint32_t (*map_number)(void *context, struct slice mount, struct slice map), void *context);

/* mounted.c: finds a function that the library has registered with host.on, such as "_task". NULL: there is none. */
const struct vm_timer *work_find(const struct vm_mount *mount, struct slice name);

/* vm.c: whether a client has made the call in progress, and not a timer, a step or a hook. ctx.call does not change the answer. */
bool vm_runs_command(const struct vm *vm);

/* Returns the argument at `at`. Raises unless it is a string. */
static inline struct slice work_string(lua_State *L, int at)
{
    size_t size = 0;
    const char *text = lua_tolstring(L, at, &size);
    return slice_make(text != NULL ? text : luaL_checkstring(L, at), size);
}

/* task_rows.c and history_rows.c: further functions of the library's table `host`. */
extern const luaL_Reg task_row_functions[];
extern const luaL_Reg history_functions[];

/* task_types.c: likewise, with the mount as their upvalue. */
extern const luaL_Reg task_type_functions[];

#endif
