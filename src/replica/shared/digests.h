/* replica/shared/digests.h - digests of this node's state, and their fields beside the core's messages. Private to
 * replica/. */
#ifndef REPLICA_SHARED_DIGESTS_H
#define REPLICA_SHARED_DIGESTS_H

#include "replica/replica.h"

struct peer;

/* The machine's digest after the entry `index`. NULL: the machine no longer has it. */
void digest_at(struct replica *replica, raft_index index, const struct hash128 *digest);
/* A snapshot at `index` waits until a majority has this digest. Index 0: none waits any more. */
void digest_want(struct replica *replica, raft_index index, struct hash128 digest);
/* Adds digests to an AppendEntries, or to its answer, that goes to this peer. */
void digest_attach(struct replica *replica, struct peer *peer, struct message *message);

/* Whether the peer waits for this leader's snapshot, which cannot be sent until it is replaced. */
bool digest_is_stranded(const struct replica *replica, const struct peer *peer);

/* This leader asks all voters for their digests at `index`. */
void digest_name(struct replica *replica, raft_index index);
/* The leader asks this follower for its digest at `index`. */
void digest_asked(struct replica *replica, raft_index index);
/* Forgets both questions, because the leader or the state has changed. */
void digest_forget_questions(struct replica *replica);

#endif
