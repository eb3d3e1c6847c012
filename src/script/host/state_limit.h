/* script/host/state_limit.h - keeps the rows that services write within the nodes' memory. Private to script/. */
#ifndef SCRIPT_HOST_STATE_LIMIT_H
#define SCRIPT_HOST_STATE_LIMIT_H

#include "script/language/lua_state.h"

/* Call it after a service has written rows; `before` is tree_footprint from before the write. It raises QUOTA or TOO_LARGE
 * beyond the replicated limit state_bytes. If that limit does not protect this node, because the runtime is older or the
 * node has less memory than the limit assumes, the node parks before its memory runs out. */
void state_limit_check(lua_State *L, struct vm *vm, uint64_t before);

#endif
