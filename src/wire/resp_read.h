/* wire/resp_read.h - requests of Redis clients (RESP2 and RESP3): a list of words.
 *
 *     *3\r\n $3\r\nSET\r\n $6\r\ncolour\r\n $4\r\nteal\r\n        (without the spaces)
 *
 * Nothing is copied or allocated for those. A request that does not begin with * is an inline command: one line.
 *
 *     SET colour "light blue"\r\n
 */
#ifndef WIRE_RESP_READ_H
#define WIRE_RESP_READ_H

#include "base/slice.h"
#include "base/status.h"

enum {
    RESP_INLINE_BYTES_MAX = 32 * 1024,       /* of an inline command */
    RESP_WORDS_MAX = 4096,                   /* of one request */
    RESP_REQUEST_BYTES_MAX = 2 * 1024 * 1024 /* the limit on arguments, and room for names and lengths */
};

/* How far a request was read. It may come in pieces: each byte is read once. Zero it before each request. */
struct resp_walk {
    size_t passed;  /* bytes; in the end the request's size */
    uint32_t words; /* of the request */
    uint32_t left;  /* words that have not come yet */
    bool begun;     /* `words` is known */
};

/* Continues with a request. `bytes` begin with the request, and include all bytes of earlier calls.
 *
 * OK: walk->passed and walk->words are the request's; it may have no word. INCOMPLETE: call again with more bytes; *need
 * gets the size that the request has at least, or 0. After TOO_LARGE and INVALID, `why` is a static sentence, and the rest
 * of the connection cannot be read. */
enum status resp_read(struct slice bytes, struct resp_walk *walk, size_t *need, const char **why) MUST_USE;

/* The words of a request that resp_read has passed. */
struct resp_words {
    const uint8_t *at;
    uint32_t left;
};

struct resp_words resp_words_make(struct slice bytes, const struct resp_walk *walk);

/* Like resp_read, for an inline command. OK: the empty buffer `encoded` has received the words, for
 * (struct resp_words){encoded->data, walk->words}. The caller closes the buffer in any case. */
enum status resp_read_inline(struct slice bytes, struct resp_walk *walk, struct buffer *encoded,
                             const char **why) MUST_USE;

/* Parses a 64-bit integer as Redis does: only in the form in which it is printed, so not 007, +1 or -0. */
bool resp_parse_integer(struct slice word, int64_t *number);

/* Returns the next word, borrowed. Call it at most `left` times. */
struct slice resp_next(struct resp_words *words);

#endif
