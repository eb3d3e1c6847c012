/* wire/http_args.h - the arguments of a call as HTTP has them: in the address, or in the body.
 *
 * Arguments by name become a map at the end of the list, as in wire/request.h.
 */
#ifndef WIRE_HTTP_ARGS_H
#define WIRE_HTTP_ARGS_H

#include "base/slice.h"
#include "wire/request.h"

#define HTTP_TOKEN_NAME "tidelock_token" /* of the cookie, and of the parameter in the address of a stream */

enum { HTTP_NAMES_MAX = 64, HTTP_WHY_BYTES = 400 };

/* Parts of an address that are no arguments, and how the arguments are given. */
struct http_options {
    bool by_name;  /* the only argument is a map that has all of them by name */
    bool live;     /* a bare `live` */
    bool has_read; /* read=linearizable, lease or stale */
    enum request_read read;
};

/* Appends a part of an address with its %XX replaced, and in a query + by a space. Returns false if a % is not followed by
 * two hex digits. */
bool http_decode(struct slice text, bool query, struct buffer *out);

/* Takes the next `name=value` from the front of `query`, not decoded. `value` has no data if there is no =. Returns false at
 * the end. */
bool http_next_pair(struct slice *query, struct slice *name, struct slice *value);

/* Finds the first pair with this name. Neither name nor `value` is decoded. */
bool http_find_pair(struct slice query, const char *name, struct slice *value);

/* True if the query has `live` without a value. */
bool http_query_is_live(struct slice query);

/* Appends a word of an address as a value: a plain decimal number that prints back as it is written, true and false as what
 * they mean, all else as text. So an argument that is declared as text gets what was written. */
void http_pack_word(struct slice word, struct buffer *out);

/* Appends the list of arguments of `query`: by name, or args=[...] with a list in JSON. Returns false with a sentence in
 * `why`. */
bool http_args_of_query(struct slice query, struct http_options *options, struct buffer *args,
                        char why[HTTP_WHY_BYTES]);

/* Appends the list of arguments of a body: a list, an object with their names (`by_name`), or nothing. Returns false with a sentence in `why`. */
bool http_args_of_body(struct slice body, bool *by_name, struct buffer *args, char why[HTTP_WHY_BYTES]);

#endif
