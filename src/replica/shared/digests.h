/* replica/shared/digests.h - digests of this node's state, and their fields beside the core's messages. Private to
 * replica/. */
#ifndef REPLICA_SHARED_DIGESTS_H
#define REPLICA_SHARED_DIGESTS_H

#include "replica/replica.h"

struct peer;
struct digest_slot;

/* The machine's digest after the entry `index`. NULL: the machine no longer has it. */
void digest_at(struct replica *replica, raft_index index, const struct hash128 *digest);
/* Writes the digest into one slot, if the slot is for that index. */
void digest_fill(struct digest_slot *slot, raft_index index, const struct hash128 *digest);
/* A snapshot at `index` waits until a majority has this digest. Index 0: none waits any more. */
void digest_want(struct replica *replica, raft_index index, struct hash128 digest);
/* Adds digests to an AppendEntries, or to its answer, that goes to this peer. */
void digest_attach(struct replica *replica, struct peer *peer, struct message *message);

/* Whether the peer waits for this leader's snapshot, which cannot be sent until it is replaced. */
bool digest_is_stranded(const struct replica *replica, const struct peer *peer);

#endif
