/* net/rpc/rpc.h - MessagePack-RPC (wire/request.h), as a protocol of clients. Answers may come in any order. */
#ifndef NET_RPC_RPC_H
#define NET_RPC_RPC_H

#include "net/client/client.h"

enum {
    RPC_CALLS_MAX = 8192 /* requests in progress for one client */
};

extern const struct client_protocol rpc_protocol;

#endif
