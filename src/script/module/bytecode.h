/* script/module/bytecode.h - what a compiled chunk does to names that outlive a call, read from LuaJIT's dump of it.
 *
 * The dump (lua_dump, format 2, with debug names) is the one place where it is plain which name is a global and which
 * function stores into whose local. Only a dump that this process made itself is read: bytecode is never accepted from
 * outside.
 */
#ifndef SCRIPT_MODULE_BYTECODE_H
#define SCRIPT_MODULE_BYTECODE_H

#include "base/slice.h"
#include "base/status.h"

enum bytecode_kind {
    BYTECODE_READ,       /* of the global `name` */
    BYTECODE_WRITE,      /* to the global `name` */
    BYTECODE_READ_FIELD, /* of `name`.`field`, where `name` is a global */
    BYTECODE_STORE,      /* from a function inside another into a local `name` of an outer one */
    BYTECODE_STORE_FIELD /* into a table that was reached through the local `name` of an outer function */
};

/* Whose local a store reaches, seen from the function that was dumped. */
enum bytecode_owner {
    BYTECODE_INNER,  /* of a function inside it: ends with the call */
    BYTECODE_TOP,    /* its own: when a whole file was dumped, a local of the file */
    BYTECODE_OUTSIDE /* of one around it: `upvalue` says which, counted from 0 */
};

struct bytecode_use {
    enum bytecode_kind kind;
    enum bytecode_owner owner;
    unsigned upvalue;
    unsigned line;
    struct slice name;
    struct slice field;
};

/* Calls `each` for all such uses in the dumped function and those inside it, inner ones first. INVALID: not a dump that
 * is understood. */
enum status bytecode_walk(struct slice dump, void (*each)(void *context, const struct bytecode_use *use),
                          void *context) MUST_USE;

/* A global, or a local from outside the dumped function, that its code uses. */
struct bytecode_mention {
    struct slice name;  /* in the dump */
    unsigned upvalue;   /* of the dumped function, counted from 1; 0: a global */
    bool assigned;      /* the code assigns to it; otherwise it reads it */
    bool only_indexed;  /* the code reads one field of the value, and drops the value itself */
    struct slice field; /* that field, if it is a constant string */
};

/* Appends a struct bytecode_mention for each use in the dumped function and those inside it. INVALID: not a dump that is
 * understood. */
enum status bytecode_mentions(struct slice dump, struct buffer *mentions) MUST_USE;

/* A field that is read or written by its name. */
struct bytecode_field {
    struct slice name; /* in the dump */
    unsigned table;    /* the register that holds its table */
    bool write;
};

/* Lists the fields that a line of the dumped function itself reads and writes, in the order of its code, at most `max`.
 * Returns how many. */
uint32_t bytecode_fields(struct slice dump, unsigned line, struct bytecode_field *fields, uint32_t max);

/* Whether the dumped function returns a value anywhere. */
bool bytecode_gives(struct slice dump);

/* How many parameters the dumped function names; `more`: it has `...`, too. */
uint32_t bytecode_parameters(struct slice dump, bool *more);

#endif
