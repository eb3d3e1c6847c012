/* script/host/state_limit.h - keeps the rows that services write within the nodes' memory. Private to script/. */
#ifndef SCRIPT_HOST_STATE_LIMIT_H
#define SCRIPT_HOST_STATE_LIMIT_H

#include "script/language/lua_state.h"

/* Call it after a service has written rows. It raises QUOTA if the state is beyond the replicated limit state_bytes and
 * larger than before the command, and TOO_LARGE if the entry has written too much. If that limit does not protect this node,
 * because the runtime is older or the node has less memory than the limit assumes, the node parks before its memory runs out. */
void state_limit_check(lua_State *L, struct vm *vm);

#endif
