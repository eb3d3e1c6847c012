/* replica/log/peer_disks.h - what followers tell their leader about their disks. Private to replica/.
 *
 * A follower says with each answer whether it is full. While no majority has room, the leader refuses commands as
 * definite. It has accepted some before it heard that, so it says with its entries that these are the last. A full
 * follower takes those as far as they fit into the files that its log has already. So it is full before its files are.
 */
#ifndef REPLICA_LOG_PEER_DISKS_H
#define REPLICA_LOG_PEER_DISKS_H

#include "replica/replica.h"

struct peer;

/* Adds this node's word to an AppendEntries, or to its answer. */
void peer_disks_attach(const struct replica *replica, struct message *message);

/* Notes the word of a follower in a message of its core. */
void peer_disks_heard(const struct replica *replica, struct peer *peer, const struct message *message);

/* True if the peer has said in this term that it is full. */
bool peer_disks_is_full(const struct peer *peer);

/* Returns a voter that is full, if this leader and the linked voters with room are no majority; else 0. */
node_id peer_disks_block_writes(const struct replica *replica);

#endif
