/* net/sniff.h - detects the protocol of a connection by its first bytes, so that all protocols share one port. */
#ifndef NET_SNIFF_H
#define NET_SNIFF_H

#include "net/socket/connection.h"

enum sniff_protocol {
    SNIFF_MORE, /* more bytes are needed */
    SNIFF_PEER, /* C1 and a whole first frame: a peer link */
    SNIFF_RPC,  /* 93 94 95 DC DD: MessagePack-RPC */
    SNIFF_HTTP, /* a line that ends in HTTP/1.1, or another version */
    SNIFF_RESP, /* *, or any other line that begins with a letter: a Redis client */
    SNIFF_UNKNOWN
};

/* Detects the protocol from the first bytes of a connection. */
enum sniff_protocol sniff(struct slice bytes);

/* The functions of a node that takes connections. */
struct sniff_owner {
    /* True if this connection may be a member's; else it is closed. Called once, before anything of a member's frame is
     * read. */
    bool (*admits_member)(void *context, const struct connection *connection);
    /* Gives the connection its owner (connection_set_owner), once the protocol is known. The owner gets the bytes at once.
     * Returns false to refuse it. */
    bool (*adopt)(void *context, struct connection *connection, enum sniff_protocol protocol);
};

/* Takes the stream of a new socket. Closes it if it sends nothing for `silence_seconds`. `owner` is static. */
void sniff_accept(struct net *net, struct stream stream, double silence_seconds, const struct sniff_owner *owner,
                  void *context);

#endif
