/* script/module/type.h - parses and checks the types of arguments and of fields of rows. wire/types.h lists their names.
 *
 *   int(1..100) number(0.5..) ms(1s..1h)    bounds, which belong to them
 *   text(1..80) chars(1..80)                a text of so many bytes; one that is UTF-8, of so many characters
 *   text(1..80)[](..20)                     a list, and how many elements it may have
 *   enum(held|sold)                         one of these words; from runtime 3
 */
#ifndef SCRIPT_MODULE_TYPE_H
#define SCRIPT_MODULE_TYPE_H

#include "wire/scalar.h"
#include "wire/types.h"

struct lua_State;

enum { TYPE_WHY_BYTES = 160, TYPE_CHOICES_BYTES = 1024 };

/* Both ends belong to it. */
struct type_range {
    double least; /* -HUGE_VAL: it has no least one */
    double most;  /* HUGE_VAL */
};

struct type {
    enum type_kind kind; /* of a list: of its elements */
    bool list;
    struct type_range range; /* of a number, of the milliseconds, of the bytes or characters of a text */
    struct type_range count; /* of the elements of a list */
    struct slice choices;    /* "held|sold" of an enum, whose kind is TYPE_CHARS; borrowed from the declaration */
};

/* Where a declaration stands. */
struct type_scope {
    uint64_t rules;      /* runtime_declares */
    struct lua_State *L; /* NULL: the service's maps are not known, so a reference means any map */
    int module;          /* its place on the stack */
    int depth;           /* of the references that are being followed */
};

struct type_scope type_scope_of(struct lua_State *L, int module);

/* A type without bounds. */
struct type type_of_kind(enum type_kind kind);

static inline enum type_kind type_base(const struct type *type)
{
    return type_rows[type->kind].base;
}

/* Reads what follows the name of a field: "", ":int(1..)", "[]", ":text(1..80)[]"; without a kind it is `standard`. `of_row`:
 * of a field of a row. `rules`: runtime_declares. `text` must outlive the type. NULL, or what is wrong, which
 * lasts until the next call. */
const char *type_parse(struct slice text, enum type_kind standard, bool of_row, uint64_t rules, struct type *type);

/* Removes the first word from a declaration, and returns it; it is empty at the end. Any white space separates words, unless
 * `spaces_only`. Before runtime 5 only spaces did, so a default could hold a line break. To keep the meaning of deployed modules,
 * the parsers try that reading first. */
struct slice type_take_word(struct slice *text, bool spaces_only);

/* Returns how many letters, digits and _ the text begins with. */
size_t type_name_size(struct slice text);

/* Removes the first word from "held|sold", and returns it. */
struct slice type_take_choice(struct slice *choices);

static inline bool type_range_has(const struct type_range *range, double value)
{
    return value >= range->least && value <= range->most;
}

/* Converts an item to a type whose base is int, number or ms. Returns NULL, or what is wrong. */
const char *type_convert_number(const struct type *type, const struct pack_item *item, enum number_length longest,
                                double *number);

/* Whether a number is within the bounds of the type; whether a text is one of the type `text` or `chars`; and the elements of
 * a list. If not, `why` gets a part of a sentence: "must be from 1 to 100, got 0". */
bool type_holds_number(const struct type *type, double value, char why[TYPE_WHY_BYTES]);
bool type_holds_text(const struct type *type, struct slice text, char why[TYPE_WHY_BYTES]);
bool type_holds_count(const struct type *type, size_t count, char why[TYPE_WHY_BYTES]);

/* An argument or a field, for clients that want to know what a service takes. */
struct type_field {
    struct slice name; /* empty: it has none */
    const struct type *type;
    bool optional;
    bool rest;             /* all that follows */
    bool open;             /* a map may have other fields than these: */
    struct slice fields;   /* a MessagePack list; empty: of any kind */
    struct slice standard; /* the default as it is declared, MessagePack; empty: none */
};

/* Appends {default, enum, fields, least, least_count, list, most, most_count, name, open, optional, rest, type}, without those that say
 * nothing. */
void type_pack_field(const struct type_field *field, struct buffer *out);

#endif
