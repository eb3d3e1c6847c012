/* script/host/false_result.h - refuses `return false, reason` from a function that can write. Private to script/.
 *
 * The form has two readings. A transfer without funds must be undone, but a count of failed logins must commit.
 */
#ifndef SCRIPT_HOST_FALSE_RESULT_H
#define SCRIPT_HOST_FALSE_RESULT_H

struct lua_State;

/* Raises SCRIPT_ERROR if the results that begin at `first` are false and another value than nil. Call it before the function's frame
 * ends [-0, +0]. */
void false_result_check(struct lua_State *L, int first);

#endif
