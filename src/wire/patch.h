/* wire/patch.h - describes bytes as pieces of an earlier version and new pieces.
 *
 * A patch is a MessagePack list. Two numbers copy a piece of the base: its offset and its size. A string is a new piece; it is
 * bin if a copy begins or ends inside a character. The pieces, in order, are the target.
 */
#ifndef WIRE_PATCH_H
#define WIRE_PATCH_H

#include "base/slice.h"

enum { PATCH_BYTES_MAX = 64 * 1024 };

/* Appends the patch from `base` to `target`, which are smaller than 4 GiB. Returns false, and appends nothing, if it would be
 * larger than half of the target or than PATCH_BYTES_MAX. The time is linear in the sizes, whatever the contents. */
bool patch_write(struct buffer *out, struct slice base, struct slice target);

#endif
