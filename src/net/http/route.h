/* net/http/route.h - finds what a request of HTTP wants: a request to the service or to the node (wire/request.h), a text,
 * or a refusal.
 */
#ifndef NET_HTTP_ROUTE_H
#define NET_HTTP_ROUTE_H

#include "net/client/page.h"
#include "wire/admin.h"
#include "wire/error.h"
#include "wire/http_args.h"
#include "wire/http_read.h"
#include "wire/request.h"

#define HTTP_TEXT_TYPE  "text/plain; charset=utf-8"
#define HTTP_ALLOW_POST "Allow: POST, OPTIONS"

/* Kind of the answer: the format of a route, a stream of a query's answers, or an upgrade. */
enum http_kind {
    KIND_JSON = FORMAT_JSON,
    KIND_DOCUMENT = FORMAT_DOCUMENT,
    KIND_TEXT = FORMAT_TEXT,
    KIND_EVENTS = FORMAT_EVENTS,
    KIND_LIVE,
    KIND_SOCKET
};

struct http_route {
    enum http_kind kind;
    struct page_file file; /* the whole answer; without a type: `request` is to be done, unless `status` is set */
    bool is_cached;        /* If-None-Match names `file`, so the answer is status 304 */
    int status;            /* not 0: the request is refused with this status, `code` and `why` */
    enum error_code code;
    const char *field; /* a header line that the status requires, such as Allow; NULL: none */
    char why[HTTP_WHY_BYTES];
    struct request request; /* borrows from `http_request`, and from the two buffers below */
    struct slice headers;   /* of a webhook: see client_find_webhook. Set it before http_route_args. */
    char name[REQUEST_NAME_MAX];
};

/* Checks the address and the fields of the head, and so also a request whose body is not there yet. `files`: the operator's
 * files. */
void http_route_find(const struct http_request *http, const struct operator_files *files, struct http_route *route);

/* Reads the arguments, after http_route_find. `args` and `options` are empty, and belong to the caller. */
void http_route_args(const struct http_request *http, struct http_route *route, struct buffer *args,
                     struct buffer *options);

/* Evaluates If-Match and If-None-Match, for a request that would otherwise be served. */
void http_route_check_conditions(const struct http_request *http, struct http_route *route);

/* Refuses the request, replacing an earlier refusal. `field` is static. */
void http_route_refuse(struct http_route *route, int status, enum error_code code, const char *field,
                       const char *why);

/* True if the address is that of a watch or a live query, also if the request is refused. */
bool http_route_is_stream(const struct http_route *route);

#endif
