/* script/host/false_result.c - see script/host/false_result.h. */
#include "script/host/false_result.h"

#include <limits.h>

#include "script/host/vm_private.h"
#include "script/language/place.h"

void false_result_check(lua_State *L, int first)
{
    const struct vm *vm = vm_of(L);
    if (lua_isnoneornil(L, first + 1) || !lua_isboolean(L, first) || lua_toboolean(L, first))
        return;
    /* A query has nothing to commit, and an invariant reports in this form. */
    if (frame_is_in(&vm->frame, IN_QUERY) || !vm_code_has_rule(vm, RULE_FALSE_WITH_REASON))
        return;
    lua_settop(L, first);
    place_push(L, INT_MAX); /* the function has returned, so the open frames are those of its caller */
    lua_pushliteral(L, "the function returned false and a second value; to refuse and undo its changes, write "
                       "`return nil, reason`; to keep them, return one value, such as false or a table");
    lua_concat(L, 2);
    lua_error(L);
}
