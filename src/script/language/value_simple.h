/* script/language/value_simple.h - value_pack_within, inline for values without parts: for the row and the answer of every
 * command. Private to script/. */
#ifndef SCRIPT_LANGUAGE_VALUE_SIMPLE_H
#define SCRIPT_LANGUAGE_VALUE_SIMPLE_H

#include <math.h>

#include "script/language/lua_state.h"
#include "wire/pack.h"

enum { VALUE_SIMPLE_HEAD = 9 }; /* bytes of a number, or before a text, at most */

/* Appends what has no parts, as value_pack does: most values are so, and small. False: it has, or may be too large, or is
 * no value. */
__attribute__((always_inline)) static inline bool value_pack_simple(lua_State *L, int at, struct buffer *out,
                                                                    size_t most)
{
    struct slice text;
    double number = 0;
    if (most < VALUE_SIMPLE_HEAD)
        return false;
    switch (lua_type(L, at)) {
    case LUA_TNIL:
        pack_nil(out);
        return true;
    case LUA_TBOOLEAN:
        pack_boolean(out, lua_toboolean(L, at) != 0);
        return true;
    case LUA_TNUMBER:
        number = lua_tonumber(L, at);
        if (!isfinite(number))
            return false;
        pack_number(out, number);
        return true;
    case LUA_TSTRING:
        text.data = (const uint8_t *)lua_tolstring(L, at, &text.size);
        if (text.size > most - VALUE_SIMPLE_HEAD)
            return false;
        pack_text(out, text);
        return true;
    default:
        return false;
    }
}

static inline bool value_is_charged(const struct vm *vm)
{
    return vm->runtime >= 2;
}

struct value_options {
    /* If this is not NULL, and the value is refused after a mark of `next` at which runtime 6 stopped, it receives the units for the
     * items, which are then not charged. */
    uint64_t *unpaid;
    bool finds_repeats;   /* a table that occurs again is left out, and sets: */
    bool has_repeats;     /* the bytes are incomplete, so the caller must discard them */
    bool allows_infinite; /* for a schema to refuse: NaN and infinities are all packed as one infinity */
};

/* The part of value_pack_within for all other values. `options` may be NULL. */
const char *value_pack_charged(lua_State *L, struct vm *vm, int at, struct buffer *out, size_t most, size_t *size,
                               struct value_options *options);

/* Works like value_pack_within. */
__attribute__((always_inline)) static inline const char *
value_pack_quickly(lua_State *L, struct vm *vm, int at, struct buffer *out, size_t most, size_t *size)
{
    const size_t start = out->size;
    if (!value_pack_simple(L, at, out, most))
        return value_pack_charged(L, vm, at, out, most, size, NULL);
    *size = out->size - start;
    vm->work.steps++;
    if (value_is_charged(vm))
        vm_charge(L, vm, 1);
    return NULL;
}

#endif
