/* net/resp/resp.h - RESP2 and RESP3, as a protocol of clients: any Redis client can call a service (lua/help/redis.md).
 *
 *     MOUNT.NAME words...    a command or query of a service; its declared arguments convert the words
 *     GET, SET, ...          the same for the one mount that client_settings names (net/resp/alias.c)
 *     MULTI ... EXEC         one tidelock.batch (net/resp/multi.c)
 *     SUBSCRIBE MOUNT.TOPIC  events (net/resp/channel.c)
 *     HELLO, CLIENT, ...     what clients ask for when they connect (net/resp/courtesy.c)
 *     INFO, CONFIG GET       what they ask about the server (net/resp/server.c)
 */
#ifndef NET_RESP_RESP_H
#define NET_RESP_RESP_H

#include "net/client/client.h"

enum {
    RESP_CALLS_MAX = 8192 /* requests in progress for one client, or answers that wait for an earlier one */
};

extern const struct client_protocol resp_protocol;

/* Tells the subscribers of Sentinel's channels of a new leader. `status` is the answer to tidelock.status; old_id may be 0. */
void resp_announce_leader(const struct resp *clients, struct slice status, uint64_t old_id, uint64_t new_id);

#endif
