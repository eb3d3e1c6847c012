/* replica/log/proposals.h - what a leader proposes. It gathers during a turn, and becomes entries once the core has
 * taken it.
 *
 * Private to replica/.
 */
#ifndef REPLICA_LOG_PROPOSALS_H
#define REPLICA_LOG_PROPOSALS_H

#include "replica/replica.h"

struct pending;

/* Adds a command, or a batch of them, to this turn's proposals. */
void requests_propose(struct replica *replica, struct pending *request);
/* Adds a request to the host, with the payload of its entry. */
void requests_propose_host(struct replica *replica, struct pending *request, struct slice payload);
/* Adds an entry of the leader's own. */
void requests_propose_own(struct replica *replica, uint8_t kind, struct slice payload);

/* The core has given the proposals their place in the log: makes their records, once and for all. */
void requests_encode_batch(struct replica *replica, const struct raft_write *write);

/* Returns true if the leader may propose a step of a migration, and counts it. Only a simulation ever says no. */
bool steering_take_step(struct replica *replica);

/* Empties the batch, after the core has accepted or refused it. */
void proposals_clear(struct replica *replica);
void proposals_free(struct replica *replica);
void proposals_check_invariants(const struct replica *replica);

#endif
