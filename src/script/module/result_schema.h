/* script/module/result_schema.h - what a command or query returns: `returns = 'list of name age:int'`.
 *
 *   :int   name age:int     a schema, as for rows (script/module/row_schema.h), without defaults
 *   @users                  a row of the service's map `users`
 *   list of X   map of X    a list, or a map with any names, whose values are X
 *   X or nil    nil         an optional result; no result
 *
 * Nodes only describe these to clients. The tools check answers against them.
 */
#ifndef SCRIPT_MODULE_RESULT_SCHEMA_H
#define SCRIPT_MODULE_RESULT_SCHEMA_H

#include "script/module/row_schema.h"

struct result_schema;

/* Parses a declaration. OK; INVALID with a sentence in `why`. The caller owns the result. */
enum status result_schema_parse(struct slice text, uint64_t rules, struct result_schema **schema,
                                struct buffer *why) MUST_USE;
void result_schema_free(struct result_schema *schema);

/* Returns the name after "@", or "". result_schema_bind then supplies the schema of that map, which stays borrowed. */
const char *result_schema_map(const struct result_schema *schema);
void result_schema_bind(struct result_schema *schema, const struct row_schema *row);

/* Whether a MessagePack answer is as declared. If not, `why` gets a sentence: "result[2].age is missing". */
bool result_schema_fits(const struct result_schema *schema, struct slice answer, struct buffer *why);

/* Appends {type = "nil"}, a row as row_schema_describe does, or {of, type = "list", "map" or "optional"} around one. */
void result_schema_describe(const struct result_schema *schema, struct buffer *out);

#endif
