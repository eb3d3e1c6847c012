/* net/websocket/websocket.h - the messages of MessagePack-RPC (net/rpc/rpc.h) as JSON in the text messages of a WebSocket.
 *
 * A client starts as an HTTP client. net/http checks its request for /v1/socket, and then switches it to this protocol.
 */
#ifndef NET_WEBSOCKET_WEBSOCKET_H
#define NET_WEBSOCKET_WEBSOCKET_H

#include "net/client/client.h"

extern const struct client_protocol websocket_protocol;

/* Switches an HTTP client to this protocol. `query` is that of its request. */
void websocket_begin(struct client *client, struct slice query);

/* True if the value of Sec-WebSocket-Key is 16 bytes in base64. */
bool websocket_key_is_valid(struct slice key);

/* Appends the HTTP response that completes the opening handshake (RFC 6455, 4.2.2). */
void websocket_write_accept(struct buffer *out, struct slice key);

#endif
