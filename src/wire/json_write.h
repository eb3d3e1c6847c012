/* wire/json_write.h - a MessagePack value as JSON text, for people and HTTP.
 *
 * The text is one line. Numbers have the fewest digits that read back as the same number. Bin, and text that is not
 * UTF-8, become {"$base64": "..."}. Keys of maps stay in the order of the bytes, which is sorted in canonical values.
 * Some maps become {"$map": [[key, value], ...]}: those with a key that is not UTF-8, and those that look like
 * {"$base64": x} or {"$map": x}. wire/json_read.h reads the text back.
 */
#ifndef WIRE_JSON_WRITE_H
#define WIRE_JSON_WRITE_H

#include "base/slice.h"
#include "base/status.h"

/* Appends the text of the value at the front of `packed`. OK; INVALID, TOO_DEEP: nothing is appended. */
enum status json_write(struct buffer *out, struct slice packed) MUST_USE;

/* Like json_write, but returns TOO_LARGE if the text would be longer than `bytes_max`. The text can be six times as long
 * as `packed`. */
enum status json_write_at_most(struct buffer *out, struct slice packed, size_t bytes_max) MUST_USE;

/* Like json_write_at_most. Very large and very small numbers are slow to write, so it adds an estimate of their time,
 * which depends on the value alone, to *slow_ns. */
enum status json_write_timed(struct buffer *out, struct slice packed, size_t bytes_max, uint64_t *slow_ns) MUST_USE;

/* Like json_write_at_most, for a message that the node has packed around valid values. It may be deeper than a value may. */
enum status json_write_message(struct buffer *out, struct slice packed, size_t bytes_max) MUST_USE;

void json_write_u64(struct buffer *out, uint64_t number);

#endif
