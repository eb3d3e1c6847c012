/* wire/plain_text.h - the one form of text files: UTF-8 without a byte-order mark, where every line, the last one too,
 * ends with \n.
 *
 * A file may begin with a byte-order mark, and its lines may end with \r\n or \r. Other encodings are refused, because
 * they cannot be detected reliably. So are zero bytes, because UTF-16 without a mark can be valid UTF-8.
 */
#ifndef WIRE_PLAIN_TEXT_H
#define WIRE_PLAIN_TEXT_H

#include "base/slice.h"

struct plain_fault {
    uint32_t line;   /* from 1 */
    uint32_t column; /* in characters, from 1 */
    char what[200];  /* the error, and what to do */
};

/* Converts `text`, the bytes of a file, in place. It grows by at most one byte. False: `fault` has the reason, and
 * `text` must not be used. */
[[nodiscard]] bool plain_text(struct buffer *text, struct plain_fault *fault);

/* Returns the size of the longest prefix that is UTF-8 without a zero byte. If that is not all of `text`, fills `fault`
 * with a refusal that ends with `remedy`. */
size_t plain_check(struct slice text, const char *remedy, struct plain_fault *fault);

/* Appends "PATH:LINE:COLUMN: what". */
void plain_explain(struct buffer *out, const char *path, const struct plain_fault *fault);

/* Appends the character with the Unicode number `code`, as UTF-8. */
void plain_append(struct buffer *out, uint32_t code);

/* Gives the line of byte `at`, and its column in characters. */
void plain_place(struct slice text, size_t at, uint32_t *line, uint32_t *column);

#endif
