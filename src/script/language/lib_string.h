/* script/language/lib_string.h - the string library of the sandbox, and a bounded text being built.
 *
 * Own code, so that neither the locale, the platform's conversion of numbers, nor LuaJIT's version shows. Everything
 * charges the budget by the bytes it touches.
 */
#ifndef SCRIPT_LANGUAGE_LIB_STRING_H
#define SCRIPT_LANGUAGE_LIB_STRING_H

#include <stddef.h>
#include <stdint.h>

struct lua_State;

enum { TEXT_BYTES_MAX = 8 * 1024 * 1024, TEXT_REPEAT_MAX = 1024 * 1024 };

/* A text that grows: in place while it is short, then in a userdata in its slot of the Lua stack. */
struct text {
    struct lua_State *L;
    const char *what; /* "string.gsub", for errors */
    uint8_t *data;
    size_t size;
    size_t room;
    int slot;
    uint8_t small[256];
};

/* Begins one; takes a slot at the top of the stack [-0, +1]. */
void text_begin(struct lua_State *L, struct text *text, const char *what);

/* Appends, and charges. Beyond TEXT_BYTES_MAX it raises TOO_LARGE. */
void text_add(struct text *text, const void *bytes, size_t size);

/* Pushes what was built [-0, +1]. */
void text_push(struct text *text);

/* Charges the time of converting the value at `at`: a string to a number, or a number to a string. */
void text_charge_conversion(struct lua_State *L, int at);

/* Charges for taking the text at `at`, if it is one, for a number. */
void text_charge_digits(struct lua_State *L, int at);

/* Returns the argument at `at` as a string, like luaL_checklstring. Charges for converting a number. */
const char *text_string(struct lua_State *L, int at, size_t *size);

/* The argument at `at` as a number; raises if it is not one. Charges for a long text. */
double text_number(struct lua_State *L, int at);

/* The argument at `at` as a whole number (cut toward zero, as Lua does), held in +-2^53; `standard` if it is
 * missing. */
int64_t text_whole(struct lua_State *L, int at, int64_t standard);

/* Adds byte char len lower upper rep reverse sub to the table at the top [-0, +0]. */
void text_open(struct lua_State *L);

#endif
