/* wire/resp_write.h - answers for Redis clients (RESP2 and RESP3).
 *
 *     value          RESP2                RESP3
 *     nil            null bulk string     null
 *     true, false    1, 0                 boolean
 *     whole number   integer              integer
 *     other number   bulk string          double
 *     text           bulk string          bulk string
 *     list           array                array
 *     map            array: key, value    map
 */
#ifndef WIRE_RESP_WRITE_H
#define WIRE_RESP_WRITE_H

#include "base/slice.h"
#include "base/status.h"

enum resp_version { RESP2 = 2, RESP3 = 3 };

/* Each appends one item. Elements follow resp_array and resp_push; keys and values follow resp_map. */
void resp_null(struct buffer *out, enum resp_version version);
void resp_integer(struct buffer *out, int64_t number);
void resp_text(struct buffer *out, struct slice text);
void resp_array(struct buffer *out, uint32_t count);
void resp_map(struct buffer *out, uint32_t pairs, enum resp_version version);
/* Begins a set: in RESP2 an array. */
void resp_set(struct buffer *out, uint32_t count, enum resp_version version);
/* Appends plain text that clients show without quotes: in RESP2 a bulk string. */
void resp_verbatim(struct buffer *out, struct slice text, enum resp_version version);
/* Begins a message that answers nothing: in RESP2 an array. */
void resp_push(struct buffer *out, uint32_t count, enum resp_version version);
/* `word` is static: "OK". */
void resp_simple(struct buffer *out, const char *word);

/* Appends an error line: -PREFIX message. Control characters of the message become spaces. */
void resp_error(struct buffer *out, struct slice prefix, struct slice message);

/* Appends the error map of an answer, with the prefix of its code (wire/error.h). A service's own code is its own prefix,
 * unless clients would take it for one of the server's: that becomes -REFUSED CODE. */
void resp_refusal(struct buffer *out, struct slice error, bool definite);

/* Appends one MessagePack value. */
enum status resp_value(struct buffer *out, struct slice packed, enum resp_version version) MUST_USE;

/* Appends a value as Redis keeps it: as text. Numbers have the fewest digits; lists and maps become JSON. nil is null. */
enum status resp_value_text(struct buffer *out, struct slice packed, enum resp_version version) MUST_USE;

#endif
