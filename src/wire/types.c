/* wire/types.c - see wire/types.h. */
#include "wire/types.h"

#define TYPE_ROW(kind, ...) {__VA_ARGS__},
const struct type_row type_rows[TYPE_KINDS] = {TYPES(TYPE_ROW)};

bool type_find_kind(struct slice name, uint64_t runtime, enum type_kind *kind)
{
    for (int i = 0; i < TYPE_KINDS; i++) {
        if (type_rows[i].runtime <= runtime && slice_equal(name, slice_text(type_rows[i].name))) {
            *kind = (enum type_kind)i;
            return true;
        }
    }
    return false;
}
