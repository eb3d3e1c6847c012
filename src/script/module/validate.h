/* script/module/validate.h - whether a table is a service module, a snapshot format or a membership policy (§2), and
 * the reason if not. */
#ifndef SCRIPT_MODULE_VALIDATE_H
#define SCRIPT_MODULE_VALIDATE_H

#include "base/slice.h"
#include "base/status.h"

struct lua_State;

enum { SHAPE_EVERY_MIN_MS = 100, SHAPE_EVERY_MAX_MS = 24 * 3600 * 1000 }; /* of a policy's reviews */

/* True for [a-z][a-z0-9_]*, at most 48 bytes: a name of a module, a mount, a map, a command. */
bool module_is_word(struct slice name);

/* Looks at the value at `module`, which `file` returned. INVALID with a line for each thing that is wrong in `why`,
 * sorted by field and name [-0, +0]. */
enum status validate_service(struct lua_State *L, int module, const char *file, struct buffer *why) MUST_USE;

/* Like validate_service, for a snapshot format: name, version, write, read. */
enum status validate_format(struct lua_State *L, int module, const char *file, struct buffer *why) MUST_USE;

/* Like validate_service, for a membership policy: name, version (may be missing), every, state, observe, review,
 * admit. */
enum status validate_policy(struct lua_State *L, int module, const char *file, struct buffer *why) MUST_USE;

/* Converts a policy's `every`, which is at the top. Returns 0 if it is no duration [-0, +0]. */
double module_every_ms(struct lua_State *L);

/* True for a table that means to be one: it has a function that policies alone have [-0, +0]. */
bool module_is_policy(struct lua_State *L, int module);

/* True for a table that means to be a format: it has write or read, and nothing that services alone have [-0, +0]. */
bool module_is_format(struct lua_State *L, int module);

/* True for a function or a table that was not written for tidelock. No validation accepts such a value [-0, +0]. */
bool module_is_plain(struct lua_State *L, int module);

#endif
