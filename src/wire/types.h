/* wire/types.h - the table of the types of arguments and of fields of rows. The parsers, generated calls, OpenAPI, the types for
 * editors and clients, `tidelock check` and CSV derive from it. src/README.md says how to add one.
 *
 *   runtime    the first runtime that has the type
 *   base       the type whose conversion it uses, for arguments, rows and CSV cells
 *   in_rows    whether rows and lists may hold it
 *   unit       of its bounds; NULL: it takes none
 *   samples    a JSON list for generated calls; NULL: values are generated within the bounds
 *   lua        the result of type(); NULL: it varies
 *   cell       the classes of values that a CSV export writes without a check (lua/internal/cell.lua)
 *
 * Errors list the rows in this order. They are replicated results, so do not reorder released rows.
 */
#ifndef WIRE_TYPES_H
#define WIRE_TYPES_H

#include "base/slice.h"

/* clang-format off */
/*    KIND, name, runtime, base, in_rows, unit, samples, lua, cell, LuaCATS, TypeScript, Python, OpenAPI */
#define TYPES(X) \
    X(ANY, "any", 1, TYPE_ANY, true, NULL, "[\"a\",1]", NULL, "wbif", "tidelock.value", "unknown", "T.Any", "\"title\":\"any value\"") \
    X(TEXT, "text", 1, TYPE_TEXT, true, " byte", NULL, "string", "wt", "string", "string", "str", "\"type\":\"string\"") \
    X(INT, "int", 1, TYPE_INT, true, "", NULL, "number", "i", "integer", "number", "int", "\"type\":\"integer\",\"format\":\"int64\"") \
    X(NUMBER, "number", 1, TYPE_NUMBER, true, "", NULL, "number", "if", "number", "number", "float", \
      "\"type\":\"number\",\"format\":\"double\"") \
    X(BOOL, "bool", 1, TYPE_BOOL, true, NULL, "[false,true]", "boolean", "b", "boolean", "boolean", "bool", "\"type\":\"boolean\"") \
    X(MS, "ms", 1, TYPE_MS, true, " ms", NULL, "number", "i", "integer", "number", "int", "\"type\":\"integer\",\"format\":\"int64\"") \
    X(FLAG, "flag", 1, TYPE_BOOL, false, NULL, "[true,false]", "boolean", "", "boolean", "boolean", "bool", "\"type\":\"boolean\"") \
    X(JSON, "json", 1, TYPE_JSON, false, NULL, "[1,2]", NULL, "", "tidelock.value", "unknown", "T.Any", \
      "\"description\":\"any value; a string is parsed as JSON, so it must contain JSON\",\"anyOf\":[" \
      "{\"type\":\"object\",\"additionalProperties\":true},{\"type\":\"array\",\"items\":{}},{\"type\":\"number\"}," \
      "{\"type\":\"boolean\"},{\"type\":\"string\",\"contentMediaType\":\"application/json\"}]") \
    X(MAP, "map", 2, TYPE_MAP, true, NULL, "[{\"n\":1}]", "table", "", "table<string, tidelock.value>", "Record<string, unknown>", \
      "T.Dict[str, T.Any]", "\"type\":\"object\",\"additionalProperties\":true") \
    X(CHARS, "chars", 2, TYPE_TEXT, true, " character", NULL, "string", "wt", "string", "string", "str", "\"type\":\"string\"")
/* clang-format on */

#define TYPE_KIND(kind, ...) TYPE_##kind,
enum type_kind { TYPES(TYPE_KIND) TYPE_KINDS };

extern const struct type_row {
    const char *name;
    unsigned runtime;
    enum type_kind base;
    bool in_rows;
    const char *unit, *samples, *lua, *cell, *luacats, *typescript, *python, *openapi;
} type_rows[TYPE_KINDS];

/* Finds a type among those of a runtime. If there is none of this name, `kind` stays as it is. */
bool type_find_kind(struct slice name, uint64_t runtime, enum type_kind *kind);

#endif
