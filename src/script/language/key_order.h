/* script/language/key_order.h - the keys of a table in order: false, true, numbers, strings by their bytes, then tables
 * and functions in the order of their creation (script/language/identity.h). Private to script/. */
#ifndef SCRIPT_LANGUAGE_KEY_ORDER_H
#define SCRIPT_LANGUAGE_KEY_ORDER_H

struct lua_State;

/* Compares the keys at two places of the stack: less than 0, 0, or more. */
int order_compare(struct lua_State *L, int a, int b);

/* Sorts the list of `count` keys at `at`, which must suit stack_elements [-0, +0]. Charges for long strings. */
void order_keys(struct lua_State *L, int at, int count);

/* Like order_keys, but charges nothing: for keys whose order the caller has already paid for. */
void order_keys_free(struct lua_State *L, int at, int count);

#endif
