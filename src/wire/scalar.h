/* wire/scalar.h - converts one argument to its declared type, from a word or from a MessagePack value.
 *
 * All protocols and all nodes share these rules.
 */
#ifndef WIRE_SCALAR_H
#define WIRE_SCALAR_H

#include "wire/pack.h"

/* The most characters that convert_number reads. Runtimes 1 and 2 have the short limit. The long one
 * admits the exact decimal expansion of every double. */
enum number_length { NUMBER_SHORT = 63, NUMBER_LONG = 1100 };

/* Each returns NULL and sets the value, or returns a text that says what the argument must be. Nothing is rounded: a
 * whole number beyond 2^53 is refused, as a number and as text. */
const char *convert_int(const struct pack_item *item, double *number);
const char *convert_number(const struct pack_item *item, enum number_length longest, double *number);

/* Converts "500", "500ms", "5s", "2m", "1h" or "1d" to whole milliseconds. */
const char *convert_ms(const struct pack_item *item, double *ms);

/* Converts true or false. If `own_name` is not NULL, this word also means true (a flag's name). */
const char *convert_boolean(const struct pack_item *item, const char *own_name, bool *value);

#endif
