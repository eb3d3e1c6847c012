/* node/live.h - clients that follow live queries: tidelock.live and its notifications. Private to node/.
 *
 *     [0, live, "tidelock.live", [name, args?, from?]] -> [1, live, nil, {live, id, index, value}]
 *     then, whenever the answer has changed           -> [2, "tidelock.live", [{live, id, index, value}]]
 *     if it must end                                  -> [2, "tidelock.live_end", [{live, error}]]
 *
 * The replica has all that is kept of a live query (replica/requests/live.c); here is only the way to the clients. A live
 * query ends with its connection, or by tidelock.unwatch [live].
 */
#ifndef NODE_LIVE_H
#define NODE_LIVE_H

#include "replica/replica.h"

struct client;
struct node;

/* Sets the functions by which the replica tells clients. */
void live_env(struct replica_env *env);

/* Ends the live query that this request of the client began; REPLICA_LIVE_ALL: all of it. Returns false if there is none. */
bool live_stop(struct node *node, const struct client *client, uint64_t request);

#endif
