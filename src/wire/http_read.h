/* wire/http_read.h - reads requests of HTTP/1.1, which may come in pieces. llhttp, Node's parser, does the work.
 *
 * Each byte is parsed once, however many pieces there are. The parts of a request are borrowed from the bytes; only a
 * body of several chunks is copied together.
 */
#ifndef WIRE_HTTP_READ_H
#define WIRE_HTTP_READ_H

#include "base/slice.h"
#include "wire/http_field.h"

enum { HTTP_HEAD_BYTES_MAX = 16 * 1024, HTTP_BODY_BYTES_MAX = 2 * 1024 * 1024 };

enum http_method { METHOD_GET, METHOD_HEAD, METHOD_POST, METHOD_OPTIONS, METHOD_OTHER };

/* Fields of the head that the node looks at. */
enum http_field {
    FIELD_ACCEPT,
    FIELD_CONNECTION,
    FIELD_CONTENT_ENCODING,
    FIELD_COOKIE,
    FIELD_EXPECT,
    FIELD_IF_MATCH,
    FIELD_IF_NONE_MATCH,
    FIELD_TRACEPARENT, /* not a list, but joining two makes the value invalid, and so it is ignored */
    FIELD_TRANSFER_ENCODING,
    FIELD_UPGRADE,
    FIELD_FORWARDED_FOR,
    FIELD_FORWARDED,
    FIELD_REAL_IP,    /* not a list, but only its presence counts */
    HTTP_LIST_FIELDS, /* the fields above are lists, and may come in several lines */
    FIELD_AUTHORIZATION = HTTP_LIST_FIELDS,
    FIELD_HOST,
    FIELD_CONTENT_TYPE,
    FIELD_LAST_EVENT_ID,
    FIELD_ORIGIN,
    FIELD_WEBSOCKET_KEY,
    FIELD_WEBSOCKET_VERSION,
    FIELD_SESSION, /* Tidelock-Session; so are those below */
    FIELD_SEQ,
    FIELD_DONE_BELOW,
    FIELD_TIMEOUT,
    FIELD_READ,
    HTTP_FIELDS
};

/* Part of the bytes, as places in them: the bytes may lie elsewhere when the next piece is there. */
struct http_span {
    uint32_t at;
    uint32_t size;
};

enum http_state {
    HTTP_AT_HEAD, /* the head is incomplete */
    HTTP_AT_BODY, /* the head is there, the body is incomplete */
    HTTP_AT_END,
    HTTP_AT_FAULT /* `status` and `why` say what to answer; the rest of the connection cannot be read */
};

/* Progress of one request. Private to http_read.c, but for `state`, `status` and `why`. */
struct http_reader {
    enum http_state state;
    int status;      /* of a wrong request: 400, 413, 414, 431, 501, 505 */
    const char *why; /* static */
    uint64_t parser[14];
    const uint8_t *base; /* of the bytes that are being read */
    size_t passed;       /* bytes of the request that were parsed */
    struct http_span target;
    struct http_span name;
    struct http_span value;
    struct http_span fields[HTTP_FIELDS];
    struct buffer joined[HTTP_LIST_FIELDS]; /* the lines of a field that has several */
    struct http_span body;
    struct buffer chunks; /* the body, if its parts lie apart */
};

/* A request, borrowed from the bytes and the reader until http_read_begin. */
struct http_request {
    enum http_method method;
    struct slice path;                /* "/v1/kv/get" */
    struct slice query;               /* "key=a" */
    struct slice host;                /* the name in FIELD_HOST, without the port */
    struct slice fields[HTTP_FIELDS]; /* the authority of an absolute target replaces FIELD_HOST */
    struct slice from_target;         /* the bytes from the target on, for http_find_field */
    struct slice body;
    bool keep_alive; /* the client may send more on this connection */
    bool version_1_0;
};

/* Call it before each request. A zeroed reader is taken, too. */
void http_read_begin(struct http_reader *reader);

/* Frees what the reader holds. */
void http_read_close(struct http_reader *reader);

/* Continues. `bytes` begin with the request, and include all bytes of earlier calls. Returns reader->state. `used` gets the
 * size of a whole request; otherwise the size it will have, or 0 if that is unknown. After
 * HTTP_AT_END, only http_read_begin leads on. */
enum http_state http_read(struct http_reader *reader, struct slice bytes, size_t *used);

/* Gives the request whose head is complete; after a fault, only its method and fields so far. `bytes`: as in the last call of http_read. */
void http_read_request(const struct http_reader *reader, struct slice bytes, struct http_request *request);

/* The method of the request that is being read; METHOD_OTHER until it is known. */
enum http_method http_read_method(const struct http_reader *reader);

/* Counts the CR and LF bytes at the front, which may precede a request (RFC 9112, 2.2). */
size_t http_empty_lines(struct slice bytes);

#endif
