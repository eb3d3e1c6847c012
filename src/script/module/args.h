/* script/module/args.h - declared arguments: parsed once, checked and converted the same way at every door.
 *
 *   words separated by white space, no type means text: name[:type][=default]  [optional]  name...
 *   types: script/module/type.h
 *   from runtime 10, the words of an argument with fields or a reference are read by script/module/row_schema.h
 */
#ifndef SCRIPT_MODULE_ARGS_H
#define SCRIPT_MODULE_ARGS_H

#include "base/slice.h"
#include "base/status.h"
#include "script/module/type.h"

struct args;

enum { ARGS_MAX = 32 };

/* Parses a declaration. Runtime 1 has no bounds, lists and maps. OK; INVALID with a
 * sentence in `why`. The caller owns the result. */
enum status args_parse(struct slice text, struct type_scope scope, struct args **args, struct buffer *why) MUST_USE;
void args_free(struct args *args);

/* Returns a bit for each place in the list of a call's arguments where a map is a value, not the arguments by name. The highest
 * bit also stands for all later places. `args` NULL: 0. */
uint64_t args_map_places(const struct args *args);

/* Appends the names of the arguments that may be left out, for protocols that have words alone: "2 nx! ttl#" says that the third
 * argument is nx, a flag, and the fourth ttl, a number. The mark ? means a bool, and * another type that takes no word in capitals.
 * Appends nothing if there are none, or if the call takes any number of arguments. */
void args_list_optional(const struct args *args, struct buffer *out);

/* As row_schema_has_optional, for the fields of all arguments. */
bool args_have_optional(const struct args *args, struct slice name, uint64_t *steps);

/* Appends a list of what each argument is: type_pack_field. */
void args_describe(const struct args *args, struct buffer *out);

/* Pushes the arguments of a call, from a MessagePack list, converted; `args` NULL: as they are. Returns how many were
 * pushed, or -1, nothing pushed, with a sentence in `why` (256 bytes) that names the argument. `runtime` is the one under which the
 * called code was deployed. */
int args_push(struct lua_State *L, const struct args *args, uint64_t runtime, struct slice list, char *why);

#endif
