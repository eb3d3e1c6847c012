/* base/escape.h - makes untrusted text safe inside one line of a log or terminal.
 *
 * Control characters (line ends too) and bytes that are not UTF-8 become \xNN. lua/internal/escape.lua does the same
 * for the command line.
 */
#ifndef BASE_ESCAPE_H
#define BASE_ESCAPE_H

#include <stddef.h>

/* Writes `text` and a zero to `to`, which has room for `room` > 0 bytes. Writes as many whole characters as fit.
 * Returns the bytes before the zero. */
size_t escape_line(char *to, size_t room, const char *text, size_t size);

/* Works like escape_line, for the inside of a JSON string: control characters become \u00NN. */
size_t escape_json(char *to, size_t room, const char *text, size_t size);

/* Writes `text` as one word for a POSIX shell, quoted if it needs that. A text that does not fit is truncated; `room`
 * is at least 3. Returns `to`. */
const char *escape_shell(char *to, size_t room, const char *text);

#endif
