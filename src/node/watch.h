/* node/watch.h - clients that watch events: tidelock.watch and its notifications. Private to node/.
 *
 *     [0, id, "tidelock.watch", [mount, topic?, prefix?, from?, positions?, tagged?]] -> [1, id, nil, {from: ID}]
 *     then, in order, each once                       -> [2, "tidelock.event", [ID, topic, key, data]]
 *     with `positions`, as the log grows              -> [2, "tidelock.position", [ID]]
 *     if it must end, before the connection is closed -> [2, "tidelock.watch_end", [{code, message, data}]]
 *
 * With `tagged`, each notification has the request's id as its last element, and the end of the watch leaves the connection open.
 *
 *     [0, id, "tidelock.unwatch", [ID OF THE REQUEST]] -> [1, id, nil, true]; false: there was no such watch
 *
 * The replica decides what a watch is told (replica/watch.h). This file passes that on as fast as the client reads. Watches
 * are served in the order of their requests. A watch ends with its connection at the latest.
 */
#ifndef NODE_WATCH_H
#define NODE_WATCH_H

#include "base/owners.h"
#include "net/client/client.h"
#include "replica/replica.h"

struct node;
struct watch;

/* All watches of a node. Zero it before first use. */
struct watches {
    struct watch *first, *last;
    struct watch *next; /* the one that watch_turn serves next; an answer to a client may drop any watch */
    struct owners clients;
    size_t count;
    uint64_t version; /* replica_watch_version when all watches were last served */
    bool more;        /* a watch has more to send at once */
    bool blocked;     /* a watch waits until its client has read more */
};

void watch_begin(struct node *node, uint64_t call, const struct request *request);

/* Ends a watch of the same client, after the events so far. */
void watch_end(struct node *node, uint64_t call, const struct request *request);

/* Sends new events to all watches. Call it once a turn, before writing the sockets. */
void watch_turn(struct node *node);

/* Ends all watches and live queries of a client. Returns false if it has none. */
bool watch_gone(struct node *node, struct client *client);

/* Sets the functions by which the replica sends the answers of live queries (tidelock.live) to clients. */
void live_env(struct replica_env *env);

/* Sends the steps of live queries that are due. Call it before replica_turn, which runs the queries that the others need. */
void live_steps_turn(struct node *node);

#endif
