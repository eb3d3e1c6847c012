/* replica/shared/peers.h - the nodes that this one knows, and the members as its log says them. Nothing here changes
 * anything.
 *
 * Private to replica/.
 */
#ifndef REPLICA_SHARED_PEERS_H
#define REPLICA_SHARED_PEERS_H

#include "replica/replica.h"

struct peer;

/* NULL: this node knows no node with that id. */
struct peer *replica_peer(struct replica *replica, node_id id);
/* Whether the peer votes in the configuration in force. */
bool members_votes(const struct peer *peer);
/* Whether the peers that count, by their place in replica->peers.list, are a majority of each set that votes. */
bool members_majority(const struct replica *replica, const bool *counts);

/* The configuration in force. NULL: this node joins, and knows of none yet. */
const struct members *members_now(const struct replica *replica);
/* The newest configuration that this node knows committed; NULL: none. */
const struct members *members_committed(const struct replica *replica);
/* The bytes that are there of a struct that one of these two returns: it holds no more members than it counts. */
size_t members_bytes(const struct members *members);
/* Whether the configuration in force, or this one, has this very directory, and not another one with its id. */
bool members_has_self(const struct replica *replica);
bool members_list_self(const struct replica *replica, const struct members *members);

/* Whether this leader's log ends with a configuration without it. It leads until that is committed, and would never
 * hear what became of later entries. So commands are for the next leader. */
bool members_exclude_self(const struct replica *replica);

#endif
