/* tools/replay/peek.h - describes any Lua value of a service, and leaves no trace: no Lua runs, no object is made.
 *
 * A description is a MessagePack list:
 *
 *     ["nil"]    ["boolean", true]    ["number", 12]    ["string", its first bytes, how many it has]
 *     ["table", how many fields it has, [key, value, key, value, ...]]      as many as the limits allow, in no order
 *     ["ctx", ...]                                                          as a table, with what it says of the entry
 *     ["other", "function kv.lua:12"]                                       also a map, NaN, a table within itself
 *
 * Tables have their own fields alone, without those of a metatable. Private to script/.
 */
#ifndef TOOLS_REPLAY_PEEK_H
#define TOOLS_REPLAY_PEEK_H

#include "base/slice.h"

struct lua_State;

enum {
    PEEK_DEPTH_MAX = 6,     /* tables within each other: they take less of the stack than a hook may use */
    PEEK_FIELDS_MAX = 1000, /* of all tables in a value */
    PEEK_TEXT_BYTES = 4096
};

/* Appends the description of the value at the top, with the fields of `depth` tables within each other [-0, +0]. */
void peek_pack(struct lua_State *L, unsigned depth, struct buffer *out);

/* Appends the description of what `keys`, MessagePack values one after another, lead to from the value at the top; nil, if
 * they lead nowhere. Another value may be at the top afterwards [-1, +1]. */
void peek_pack_at(struct lua_State *L, struct slice keys, struct buffer *out);

#endif
