/* wire/http_field.h - parses the values of HTTP header fields (RFC 9110, sections 5.6, 7.2, 11.4 and 12.5.1).
 *
 * All results are borrowed from the input.
 */
#ifndef WIRE_HTTP_FIELD_H
#define WIRE_HTTP_FIELD_H

#include "base/slice.h"

/* True if `text` equals the lowercase `word`, ignoring the case of ASCII letters. */
bool http_same_word(struct slice text, const char *word);

/* Removes the next element from the front of a list, skipping empty ones. A separator inside a quoted string does not
 * count. Returns false at the end. */
bool http_next_element(struct slice *list, char separator, struct slice *element);

/* True if a comma-separated list contains the lowercase `word`. */
bool http_list_has(struct slice list, const char *word);

/* True if a Content-Type value is the lowercase media type `type`, with any parameters. */
bool http_is_media_type(struct slice value, const char *type);

/* True if an Accept value names text/html, and rates it at least as high as text/plain. */
bool http_prefers_html(struct slice accept);

/* Validates HOST[:PORT]. `name` gets the host without the port, and without the brackets of an IPv6 address. */
bool http_host_name(struct slice authority, struct slice *name);

/* Counts the fields with this name in a valid head, which may begin inside its first line. `value` gets that of the last. */
size_t http_find_field(struct slice head, struct slice name, struct slice *value);

/* Returns the token of an Authorization value; empty if the scheme is not Bearer. */
struct slice http_bearer_token(struct slice authorization);

/* Returns the value of the first cookie with this name; empty if there is none. */
struct slice http_cookie(struct slice cookies, const char *name);

#endif
