/* script/module/result_schema.h - what a command or query returns, and a task's input and result: 'list of name age:int'.
 *
 *   :int   name age:int     a schema, as for rows (script/module/row_schema.h); only an input has defaults
 *   @users                  a row of the service's map `users`
 *   list of X   map of X    a list, or a map with any names, whose values are X
 *   X or nil    nil         an optional result; no result
 *
 * Nodes check only inputs. The tools also check answers and results.
 */
#ifndef SCRIPT_MODULE_RESULT_SCHEMA_H
#define SCRIPT_MODULE_RESULT_SCHEMA_H

#include "script/module/row_schema.h"

enum { RESULT_LAYERS_MAX = 4, RESULT_MAP_NAME_MAX = 48 };

enum result_use { RESULT_OF_CALL, RESULT_OF_TASK, RESULT_AS_INPUT };
enum result_layer { LAYER_OPTIONAL, LAYER_LIST, LAYER_MAP };

struct result_schema {
    enum result_use use;
    enum result_layer layers[RESULT_LAYERS_MAX]; /* around the row, from the outside */
    size_t layers_count;
    const struct row_schema *row; /* NULL: nil */
    struct row_schema *owned;
    char map[RESULT_MAP_NAME_MAX +
             1]; /* the name after a lone "@", or "". The host then sets `row` to that map's. */
};

/* Returns the field that declares it: "returns", "result" or "input". */
const char *result_use_name(enum result_use use);

/* Parses a declaration. OK; INVALID with a sentence in `why`. The caller owns the result. */
enum status result_schema_parse(struct slice text, enum result_use use, struct type_scope scope,
                                struct result_schema **schema, struct buffer *why) MUST_USE;
void result_schema_free(struct result_schema *schema);

/* Whether a MessagePack answer is as declared. If not, `why` gets a sentence: "result[2].age is missing". */
bool result_schema_fits(const struct result_schema *schema, struct slice answer, struct buffer *why);

/* Likewise, and appends the value to `out`, as it was declared: an input gets its defaults, up to `bytes_max`. *steps grows by the work. */
bool result_schema_complete(const struct result_schema *schema, struct slice value, size_t bytes_max,
                            struct buffer *out, uint64_t *steps, struct buffer *why);

/* Appends {type = "nil"}, a row as row_schema_describe does, or {of, type = "list", "map" or "optional"} around one. */
void result_schema_describe(const struct result_schema *schema, struct buffer *out);

#endif
