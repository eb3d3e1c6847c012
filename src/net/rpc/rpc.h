/* net/rpc/rpc.h - MessagePack-RPC (wire/request.h), as a protocol of clients. Answers may come in any order. */
#ifndef NET_RPC_RPC_H
#define NET_RPC_RPC_H

#include "net/client/client.h"

enum {
    RPC_CALLS_MAX = 8192 /* requests in progress for one client */
};

extern const struct client_protocol rpc_protocol;

/* --- for protocols that carry the same messages in another encoding ---------------------------------------------------- */

/* Writes the answer to a request to the client's connection. */
typedef void rpc_send(struct client *client, const struct request *request, const struct client_answer *answer);

/* Decodes the request at the front of `bytes`, and dispatches or refuses it. Returns its size; 0 if it is incomplete, or if
 * nothing more will be read. `walk` is that of request_decode. */
size_t rpc_take(struct client *client, struct slice bytes, struct pack_walk *walk, rpc_send *send);

/* Sends the answer to a call of rpc_take, unless that was a notification. */
void rpc_answer(struct client *client, const struct client_call *call, const struct client_answer *answer,
                rpc_send *send);

/* Appends a notification, with `tail` in place of the notice's own. */
void rpc_pack_notice(struct buffer *out, const struct client_notice *notice, struct slice tail);

#endif
