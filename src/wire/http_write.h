/* wire/http_write.h - writes answers of HTTP/1.1: JSON, text, and streams of events (SSE). */
#ifndef WIRE_HTTP_WRITE_H
#define WIRE_HTTP_WRITE_H

#include "base/slice.h"

struct http_head {
    int status;
    const char *type;    /* "application/json" */
    const char *field;   /* more header lines, without the last line end: "Allow: POST"; NULL: none */
    bool closes;         /* this answer is the connection's last */
    bool stream;         /* the answer ends with the connection, and has no length */
    bool shared;         /* a page of another site may read the answer */
    struct slice origin; /* with `shared`: the origin of a page that may also send cookies; empty: none may */
    const char *policy;  /* what a browser lets the page do (Content-Security-Policy); NULL: no such field */
    const char *tag;     /* the entity tag of a file, which caches may keep if they revalidate it; NULL: none */
    uint64_t index;      /* of the entry, or of the state that was read; 0: none */
};

/* Appends the head of an answer. Append the body then, and call http_write_end with the returned place. */
size_t http_write_head(struct buffer *out, const struct http_head *head);

/* Writes the length of the body, which is all that was appended since. `bodiless`: drops the body, for HEAD. */
void http_write_end(struct buffer *out, size_t place, bool bodiless);

/* Appends {"error": {code, message, data, definite, index}}. `error`: the map of wire/error.h. */
void http_write_error(struct buffer *out, struct slice error, bool definite, uint64_t index);

/* Returns the status for an error map. */
int http_status_of(struct slice error);

/* Appends one event of a stream. `id` and `name` may be empty; `data`, a MessagePack value, becomes JSON, which has no line
 * ends.
 * Returns false, and appends nothing, if the data has more than `bytes_max` as JSON. */
bool http_write_event(struct buffer *out, struct slice id, const char *name, struct slice data, size_t bytes_max);

#endif
