/* net/http/access.c - see net/http/access.h. */
#include "net/http/access.h"

#include <arpa/inet.h>
#include <stdio.h>

/* A starting node has not read its list of members yet, so it knows neither their names nor their pages. */
static void refuse_while_starting(struct http_route *route)
{
    http_route_refuse(route, 503, ERROR_NO_LEADER, NULL, "this node is starting: try again, or try another node");
}

/* True for an IP address and for localhost, which no other site can point at this node. */
static bool is_literal(struct slice name)
{
    static const char local[] = "localhost";
    char text[64];
    uint8_t address[sizeof(struct in6_addr)];
    if (http_same_word(name, local))
        return true;
    if (name.size > sizeof local && name.data[name.size - sizeof local] == '.' &&
        http_same_word(slice_make(name.data + name.size - (sizeof local - 1), sizeof local - 1), local))
        return true; /* browsers never ask a name server for names below localhost */
    if (name.size == 0 || name.size >= sizeof text)
        return false;
    memcpy(text, name.data, name.size);
    text[name.size] = 0;
    return inet_pton(AF_INET, text, address) == 1 || inet_pton(AF_INET6, text, address) == 1;
}

/* By default nginx sends the name of its upstream block as the host, over HTTP/1.0. No browser speaks HTTP/1.0, and
 * the name of a public site has a dot. */
static bool is_upstream_name(const struct http_request *http, struct slice name)
{
    return http->version_1_0 && name.size > 0 && memchr(name.data, '.', name.size) == NULL;
}

/* Another site can point its own name at this node (DNS rebinding). The browser then treats the node as part of that
 * site, but still sends the site's name as the host. */
void http_check_host(struct client *client, const struct http_request *http, struct http_route *route)
{
    char why[HTTP_WHY_BYTES];
    const struct slice name = http->host;
    if (http->fields[FIELD_HOST].data == NULL || is_literal(name) || is_upstream_name(http, name) ||
        client_knows_host(client, name))
        return;
    if (client_node_is_starting(client)) {
        refuse_while_starting(route);
        return;
    }
    snprintf(why, sizeof why,
             "this node is not known as %.*s: use an IP address or localhost, or start nodes with --http-host; "
             "for a tunnel to tidelock dev, use its --webhooks PORT instead",
             (int)(name.size < 100 ? name.size : 100), name.size > 0 ? (const char *)name.data : "");
    client_log_denial(client, why);
    http_route_refuse(route, 421, ERROR_DENIED, NULL, why);
}

/* True for a page from the host that the request names. A page that came without TLS may have been altered on its way, so it
 * does not count as the origin of an encrypted connection. */
static bool is_same_origin(struct client *client, const struct http_request *http)
{
    char origin[HTTP_WHY_BYTES];
    const struct slice host = http->fields[FIELD_HOST];
    const int size = snprintf(origin, sizeof origin, "https://%.*s", (int)host.size, (const char *)host.data);
    if (size >= (int)sizeof origin)
        return false;
    if (slice_equal(http->fields[FIELD_ORIGIN], slice_text(origin)))
        return true;
    snprintf(origin, sizeof origin, "http://%.*s", (int)host.size, (const char *)host.data);
    return !connection_is_encrypted(client_connection(client)) &&
           slice_equal(http->fields[FIELD_ORIGIN], slice_text(origin));
}

/* Browsers apply no CORS to WebSockets or to the forms that a webhook would accept, so the node refuses other origins itself. As in CORS, "*" does not let every site use
 * its visitor's client certificate. */
static void require_allowed_origin(struct client *client, const struct http_request *http, struct http_route *route)
{
    if (route->status != 0 || is_same_origin(client, http))
        return;
    if (client_allows_origin(client, slice_text("*")) ? !connection_is_proven(client_connection(client))
                                                      : client_allows_origin(client, http->fields[FIELD_ORIGIN]))
        return;
    if (client_node_is_starting(client)) {
        refuse_while_starting(route);
        return;
    }
    /* A browser hides the response from the page, so only the log can tell the reason. */
    char why[400];
    const struct slice origin = http->fields[FIELD_ORIGIN];
    const struct slice host = http->fields[FIELD_HOST].size > 0 ? http->fields[FIELD_HOST] : slice_text("");
    snprintf(why, sizeof why,
             "Origin %.*s does not match Host %.*s: have your proxy pass Host on, or use --http-origin",
             (int)(origin.size < 100 ? origin.size : 100), (const char *)origin.data,
             (int)(host.size < 100 ? host.size : 100), (const char *)host.data);
    client_log_denial(client, why);
    http_route_refuse(route, 403, ERROR_DENIED, NULL,
                      "pages of this origin may not call this node: start it with --http-origin");
}

enum http_sharing http_check_origin(struct client *client, const struct http_request *http,
                                    struct http_route *route)
{
    const struct slice origin = http->fields[FIELD_ORIGIN];
    const bool stream = http_route_is_stream(route);
    if (origin.data == NULL)
        return SHARING_NONE;
    if (route->kind == KIND_SOCKET || route->request.webhook)
        require_allowed_origin(client, http, route);
    if (client_allows_origin(client, slice_text("*")))
        return SHARING_WITHOUT_COOKIES; /* otherwise every site could read with its visitor's token */
    if (client_allows_origin(client, origin))
        return stream ? SHARING_WITH_COOKIES : SHARING_WITHOUT_COOKIES;
    if (!stream || http->method != METHOD_GET || !client_node_is_starting(client))
        return SHARING_NONE;
    /* An EventSource gives up on a response that it may not read, and this one reveals nothing. */
    refuse_while_starting(route);
    return SHARING_WITH_COOKIES;
}

bool http_check_token(struct client *client, const struct http_request *http, struct http_route *route)
{
    struct buffer decoded = {0};
    struct slice in_query;
    struct slice token = http_bearer_token(http->fields[FIELD_AUTHORIZATION]); /* other schemes are for a proxy */
    if (token.size == 0 && http_route_is_stream(route) && http_find_pair(http->query, HTTP_TOKEN_NAME, &in_query))
        token = http_decode(in_query, true, &decoded) ? buffer_slice(&decoded) : in_query;
    /* A browser adds cookies to the sockets and forms of any site. */
    if (token.size == 0 && route->kind != KIND_SOCKET && !route->request.webhook)
        token = http_cookie(http->fields[FIELD_COOKIE], HTTP_TOKEN_NAME);
    const char *why = client_authenticate(client, token);
    if (why != NULL && route->status == 0)
        http_route_refuse(route, 401, ERROR_DENIED,
                          "WWW-Authenticate: Bearer realm=\"tidelock\", error=\"invalid_token\"", why);
    buffer_close(&decoded);
    return why == NULL;
}
