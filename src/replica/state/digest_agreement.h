/* replica/state/digest_agreement.h - do all voters have the same state? Private to replica/. */
#ifndef REPLICA_STATE_DIGEST_AGREEMENT_H
#define REPLICA_STATE_DIGEST_AGREEMENT_H

#include "replica/replica.h"

struct peer;

/* Once a turn: the leader names an index, and counts the digests there. */
void digest_turn(struct replica *replica);
/* Another term or leader: earlier reports do not count. */
void digest_begin_term(struct replica *replica);
/* Takes the digests that came beside a message of the core. */
void digest_heard(struct replica *replica, struct peer *peer, const struct message *message);
/* Another state is in place: forgets the digests of the old one. */
void digest_swapped(struct replica *replica);

/* The machine has looked up a digest. */
void digest_looked(struct replica *replica, const struct machine_job *job);
/* There is a new link to the peer. It may have restarted, so it is unknown whether it is parked. */
void digest_peer_linked(const struct replica *replica, struct peer *peer);

#endif
