/* script/host/state_limit.h - keeps the rows that services write within the nodes' memory. Private to script/.
 *
 * From runtime 4 on, open tasks and flows reserve a part of the limit state_bytes, so that they can finish. Each use of space
 * therefore stops at another level. No check covers what a task needs to fail and wait, which its reserve pays for.
 */
#ifndef SCRIPT_HOST_STATE_LIMIT_H
#define SCRIPT_HOST_STATE_LIMIT_H

#include "script/language/lua_state.h"

/* The uses of space, in the order in which a growing state refuses them. */
enum state_use {
    STATE_NEW_WORK,  /* a command orders a task or starts a flow */
    STATE_ROWS,      /* any other write of a service */
    STATE_RESULTS,   /* what workers report, and their leases */
    STATE_OPEN_WORK, /* what `done` and steps write */
};

/* Returns by how many bytes the state may still grow for this use. It is negative beyond the level, and inexact below it.
 * INT64_MAX: there is no limit, or this is a long query, whose tree is not the state. */
int64_t state_limit_room(const struct vm *vm, enum state_use use);

/* Call it after a service has written rows. It raises QUOTA if the state is beyond the level of this use and larger than before
 * the command, and TOO_LARGE if the entry has written too much. Inside `done` or a step, the use is always STATE_OPEN_WORK. If the
 * limit does not protect this node, because the runtime is older or the node has less memory than the limit assumes, the node parks
 * before its memory runs out. */
void state_limit_check(lua_State *L, struct vm *vm, enum state_use use);

/* If true, state_limit_check would raise nothing for STATE_ROWS. */
bool state_limit_is_kept(const struct vm *vm);

#endif
