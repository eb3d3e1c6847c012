/* replica/state/divergence.h - a node whose state is not the majority's parks, and says which row differs. Private to
 * replica/. */
#ifndef REPLICA_STATE_DIVERGENCE_H
#define REPLICA_STATE_DIVERGENCE_H

#include "replica/replica.h"

/* A majority has another digest at `index`: this node parks, and looks for the row. */
void diverge_found(struct replica *replica, raft_index index);
/* This state is not to be trusted, for `why`: this node parks at once. */
void diverge_park(struct replica *replica, raft_index index, const char *why);

/* Once a turn, and when it is to be called again at the latest (boot_ms). */
void diverge_turn(struct replica *replica);
uint64_t diverge_wake_at(const struct replica *replica);
/* The last entry that may be applied. */
raft_index diverge_limit(const struct replica *replica);
/* Another state is to take the place of this one: gives its views back. */
void diverge_recall(struct replica *replica);
/* Another state is in place: this node no longer differs. */
void diverge_reset(struct replica *replica);

/* Another node asks this one to compare; or answers this one. */
void diverge_asked(struct replica *replica, node_id from, const struct message_compare *asked);
void diverge_told(struct replica *replica, node_id from, const struct message_compared *told);
/* Jobs have come back: a state was frozen; rows were summed or compared; a row was made to rot (tidelock.tamper). */
void diverge_shared(struct replica *replica, struct machine_job *job);
void diverge_looked(struct replica *replica, struct view_job *job);
void diverge_rotted(struct replica *replica, const struct machine_job *job);

void diverge_free(struct replica *replica);

#endif
