/* net/http/access.h - checks the host, the origin and the token of an HTTP request. */
#ifndef NET_HTTP_ACCESS_H
#define NET_HTTP_ACCESS_H

#include "net/client/client.h"
#include "net/http/route.h"

/* Which pages of other origins may read a response (CORS). */
enum http_sharing {
    SHARING_NONE,
    SHARING_WITHOUT_COOKIES,
    SHARING_WITH_COOKIES /* streams only, because an EventSource cannot send an Authorization header */
};

/* Refuses the route if the request was not addressed to this node. */
void http_check_host(struct client *client, const struct http_request *http, struct http_route *route);

/* Returns what the request's origin may do. Refuses the route for now if a starting node cannot tell yet, and
 * refuses a WebSocket or a webhook from an origin that is not allowed. */
enum http_sharing http_check_origin(struct client *client, const struct http_request *http,
                                    struct http_route *route);

/* Authenticates the client with the request's token. If the token is unknown, refuses the route and returns false; the
 * connection then closes after the response. */
bool http_check_token(struct client *client, const struct http_request *http, struct http_route *route);

#endif
