/* net/http/http_private.h - what net/http/http.c (requests and plain responses) shares with net/http/stream.c (server-sent events). */
#ifndef NET_HTTP_HTTP_PRIVATE_H
#define NET_HTTP_HTTP_PRIVATE_H

#include "net/client/client.h"
#include "net/client/ordered.h"
#include "wire/http_read.h"
#include "wire/http_write.h"

/* Data of one client. */
struct http_client {
    struct http_reader reader;
    struct ordered ordered;
    uint64_t place; /* of the answer to the request that is being received, if `placed`; else to the last one */
    bool placed;
    bool dismissed; /* its token is not valid, so the connection closes after the answer at `place` */
    bool writes;    /* its last request may have written */
    bool streams; /* the answer at `place` is a stream of events, or will be one: no request after it is answered */
    bool flows;   /* that stream has its head, and no last event yet */
    struct buffer origin;   /* of the call with CALL_WITH_COOKIES */
    struct buffer position; /* the Last-Event-ID of the request for the stream */
};

/* Flags of a call. The lowest bits are an enum http_kind. */
enum {
    CALL_KIND_BITS = 7,
    CALL_BODILESS = 8, /* HEAD */
    CALL_CLOSES = 16,
    CALL_ONLY_READS = 32,    /* GET */
    CALL_SHARED = 64,        /* a page of an allowed site asks */
    CALL_WITH_COOKIES = 128, /* and that page may send cookies */
    CALL_NOT_MODIFIED = 256  /* If-None-Match: *, so a success becomes status 304 */
};

enum { HTTP_RESULT_BYTES_MAX = 24 * 1024 * 1024 }; /* as JSON */

/* Returns that limit, or a lower one on a node with little memory. */
size_t http_result_bytes_max(void);

#define HTTP_RESULT_TOO_LARGE                                                                                      \
    "the result is larger than 24 MiB as JSON, or than this node's memory allows: ask for less at a time, or by "  \
    "MessagePack-RPC"

/* --- net/http/output.c ------------------------------------------------------------------------------------------------- */

/* Returns the buffer for the response at `place`. Call http_written after appending to it. */
struct buffer *http_output(struct client *client, uint64_t place);
void http_written(struct client *client, uint64_t place, bool complete);

/* Returns the parts of a response's head that depend only on the request and the connection. */
struct http_head http_head_of(struct client *client, const struct client_call *call, int status, const char *type);

/* --- net/http/stream.c ------------------------------------------------------------------------------------------------- */

/* Starts a stream with the first answer of tidelock.watch or tidelock.live. */
void http_stream_begin(struct client *client, const struct client_call *call, const struct client_answer *answer);

/* True if the same request may succeed later, or at another node, after an error with this status. */
bool http_is_temporary(int status);

/* Answers a request for a stream with one that only reports `error`, and tells the client to reconnect. An EventSource
 * never reconnects after an error status. */
void http_stream_postpone(struct client *client, const struct client_call *call, struct slice error);

/* See struct client_protocol. */
uint32_t http_stream_form(struct client *client, const struct client_notice *notice);
void http_stream_tell(struct client *client, const struct client_notice *notice);
void http_stream_quiet(struct client *client);
void http_stream_revoked(struct client *client);

#endif
