/* base/quantity.h - counts, durations and sizes as people write them in options: 20, 1.5s, 64MiB.
 *
 * The arguments of services have their own, frozen rules (wire/scalar.h).
 */
#ifndef BASE_QUANTITY_H
#define BASE_QUANTITY_H

#include "base/slice.h"

/* A duration's value is in milliseconds, and a size's in bytes. The kinds differ in what a bare number means. */
enum quantity { QUANTITY_COUNT, QUANTITY_SIZE, QUANTITY_MS, QUANTITY_SECONDS, QUANTITY_DAYS };

/* Reads a value from `low` to `high`, which is at most 2^53. A fraction of a unit is rounded up to a whole millisecond or byte.
 * Returns false after appending "expects ...", with the range and the units, to `why`. The locale must be "C". */
bool quantity_parse(enum quantity kind, const char *text, uint64_t low, uint64_t high, uint64_t *value,
                    struct buffer *why);

/* Appends a value in the largest unit that divides it. */
void quantity_format(enum quantity kind, uint64_t value, struct buffer *out);

#endif
