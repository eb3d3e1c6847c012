/* replica/members/give_way.h - a leader gives leadership up by itself, because of its disk: that is nearly full, or has
 * no snapshot for a peer that needs one. Private to replica/.
 */
#ifndef REPLICA_MEMBERS_GIVE_WAY_H
#define REPLICA_MEMBERS_GIVE_WAY_H

#include "replica/replica.h"

struct peer;

/* Once a turn, after the core has heard who can lead. */
void give_way_turn(struct replica *replica);

/* Whether this node lacks room, and gave up leadership for that lately. Then it does not lead again when it is told
 * to. */
bool give_way_has_yielded(const struct replica *replica);

/* Whether the peer would have to give way in turn: it is full, or lacks the snapshot that a parked member waits for. */
bool give_way_would_follow(const struct replica *replica, const struct peer *peer);

#endif
