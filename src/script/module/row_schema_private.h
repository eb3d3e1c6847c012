/* script/module/row_schema_private.h - what a schema has become: row_schema.c, args.c, script/host/converted_schema.c,
 * tools/test/random_args.c. Private to script/. */
#ifndef SCRIPT_MODULE_ROW_SCHEMA_PRIVATE_H
#define SCRIPT_MODULE_ROW_SCHEMA_PRIVATE_H

#include "script/module/row_schema.h"
#include "script/module/type.h"

enum { ROW_NAME_BYTES = 48 };

struct row_fields {
    struct row_field *list; /* by the bytes of their names */
    size_t count;
    bool open; /* the map may have other fields */
};

struct row_field {
    char name[ROW_NAME_BYTES];
    uint8_t name_size;
    uint8_t place; /* how many fields of the same map the declaration names before it */
    bool declared; /* else it is there for the fields inside it */
    bool optional;
    struct type type;
    struct buffer standard;   /* the default, in MessagePack; empty: none */
    struct row_fields inside; /* none: a map may have any */
};

struct row_schema {
    bool plain;            /* rows are no maps, but this: */
    struct row_field row;  /* or maps with the fields inside this */
    size_t count;          /* of the fields that the declaration names */
    size_t referred_count; /* of those that its references add */
    struct row_schema *referred,
        *next; /* a list of the schemas whose fields it has taken; their enums point into them */
    bool has_defaults;
    bool spaces_only;          /* type_take_word */
    struct buffer declaration; /* enums point into it */
};

#endif
