/* replica/steer.h - lets the simulator decide when a replica does what it would do by itself, so that a recorded
 * incident repeats, or a script stages a moment. Raft allows all of it: a time-out is late, a message is lost, a leader gives up, or waits before it
 * proposes. A real node calls none of these functions. Call replica_turn after each.
 */
#ifndef REPLICA_STEER_H
#define REPLICA_STEER_H

#include "replica/replica.h"

/* Makes each election time-out of this replica `ms` longer. */
void replica_delay_timeouts(struct replica *replica, uint32_t ms);

/* Delays election time-outs for weeks, or ends that. Unlike replica_delay_timeouts, it also moves the one that is running. */
void replica_hold_timeouts(struct replica *replica, bool held);

/* Fires the election time-out now, unless the replica leads or hears a leader. `lost`: no request for a vote leaves.
 * Returns whether an election has begun. */
bool replica_time_out(struct replica *replica, bool lost, struct replica_time now);

/* Has the replica give up what it leads. */
void replica_step_down(struct replica *replica, struct replica_time now);

/* Lets the replica propose only so many more steps of migrations. `paced` false: as many as there are. */
void replica_pace_migration(struct replica *replica, bool paced, uint64_t steps);

/* Whether the replica leads, and has yet to propose or to apply a step of a migration that it may propose. */
bool replica_has_steps_to_go(const struct replica *replica);

#endif
