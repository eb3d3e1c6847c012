/* replica/shared/clock.h - the cluster's time, in milliseconds. Private to replica/. */
#ifndef REPLICA_SHARED_CLOCK_H
#define REPLICA_SHARED_CLOCK_H

#include "replica/replica.h"

enum { CLOCK_DAY_MS = 24 * 60 * 60 * 1000, CLOCK_SYNC_RUNTIME = 3 /* the first runtime that has entries TIME */ };

/* A cluster that was down for up to two months catches up by itself. */
#define CLOCK_JUMP_MAX_MS ((uint64_t)62 * CLOCK_DAY_MS)

/* The time of a new entry. It falls only by clock_set. */
uint64_t clock_stamp(struct replica *replica);
/* The time that a query sees. */
uint64_t clock_tell(struct replica *replica);
/* Returns what clock_stamp would return now. */
uint64_t clock_look(const struct replica *replica);

/* For a leader: the time that the voters' wall clocks show, and how far cluster time is ahead of that. */
uint64_t clock_of_voters(const struct replica *replica);
int64_t clock_offset(const struct replica *replica);

/* This node begins to lead. */
void clock_lead(struct replica *replica);
/* Call this once the leader has applied an entry of its term, and so knows the runtime. An older runtime has no way to
 * confirm a jump, so the leader makes the jump now. */
void clock_decide_held_jump(struct replica *replica);
/* Cluster time continues from this stamp, even if that is earlier: it is of an entry TIME, or of a snapshot that may include one. */
void clock_set(struct replica *replica, uint64_t stamp_ms);
/* Any other entry that came has this time. */
void clock_seen(struct replica *replica, uint64_t stamp_ms);
/* A peer has said what its wall clock shows. */
void clock_heard(struct replica *replica, node_id peer, uint64_t wall_ms);

/* Notes the present time. Every entry point of the replica calls it, or one of the next two, first. */
void clock_advance(struct replica *replica, struct replica_time now);
void clock_begin_turn(struct replica *replica, struct replica_time now);
void clock_start(struct replica *replica, struct replica_time now);
/* Asks for another turn no later than `boot_ms`. The request holds until the next turn begins. */
void clock_wake_by(struct replica *replica, uint64_t boot_ms);
void clock_check_invariants(const struct replica *replica);

#endif
