/* net/http/http.h - HTTP/1.1, as a protocol of clients: curl, browsers, and clients made from /v1/openapi.json.
 *
 * Answers have the order of the requests. lua/help/http.md describes addresses, fields and answers.
 */
#ifndef NET_HTTP_HTTP_H
#define NET_HTTP_HTTP_H

#include "net/client/client.h"

enum {
    HTTP_CALLS_MAX = 1024 /* requests of one connection without an answer; with more, nothing is read from it */
};

extern const struct client_protocol http_protocol;

#endif
