/* script/module/nearest.h - which name was probably meant by one that does not exist. */
#ifndef SCRIPT_MODULE_NEAREST_H
#define SCRIPT_MODULE_NEAREST_H

#include "base/slice.h"

enum { NEAREST_BYTES = 48 }; /* longer names are near to none */

/* Counts the letters that are added, removed, changed or swapped: the distance of Damerau and Levenshtein. */
size_t name_distance(struct slice a, const char *b);

/* The name among `known`, which end with NULL, that differs from `name` by a letter or two; NULL: none does. */
const char *nearest_name(struct slice name, const char *const *known);

#endif
