/* script/module/webhook.h - the field `webhook` of a command: the headers that follow the body in its arguments. */
#ifndef SCRIPT_MODULE_WEBHOOK_H
#define SCRIPT_MODULE_WEBHOOK_H

#include "script/module/args.h"

/* Reads the field of the declaration at the absolute index `table`, without running Lua [-0, +0]. If it is there, `headers` gets a
 * packed list of lowercase names. `args` may be NULL. Returns NULL, or a static sentence that says what is wrong. */
const char *webhook_read(struct lua_State *L, int table, const struct args *args, struct buffer *headers);

#endif
