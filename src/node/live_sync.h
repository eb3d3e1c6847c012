/* node/live_sync.h - tidelock.live_sync [index], which lets a client wait until its live queries show a write.
 *
 * The answer follows, on the same connection, a result of each of the client's live queries that is at least as new as `index`.
 * An unchanged result is not sent again, so the client could not tell this from the notifications alone.
 *
 * A request with the option live_sync saves that round trip: its own answer waits, and then follows tidelock.synced [index].
 * The wait is short and may be skipped. The answer then comes without the notification, and the client asks as above.
 *
 * Private to node/.
 */
#ifndef NODE_LIVE_SYNC_H
#define NODE_LIVE_SYNC_H

#include "wire/request.h"

struct client_answer;
struct node;
struct live_sync;

/* The requests that wait. Zero it before first use. */
struct live_syncs {
    struct live_sync *list; /* ordered by client, so that a turn examines each client's live queries once */
    size_t count, capacity;
    uint64_t wake_at; /* with `count` > 0: boot_ms of the earliest deadline */
};

void live_sync_begin(struct node *node, uint64_t call, const struct request *request);

/* Keeps a copy of the answer if its request has the option live_sync. False: the caller must send it now. */
bool live_sync_hold(struct node *node, uint64_t call, const struct client_answer *answer);

/* Answers the requests that need wait no longer. Call it before replica_turn, which runs the queries that they need. */
void live_sync_turn(struct node *node);

void live_sync_free(struct live_syncs *syncs);

#endif
