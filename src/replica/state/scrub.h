/* replica/state/scrub.h - does memory still hold what was put there? Private to replica/. */
#ifndef REPLICA_STATE_SCRUB_H
#define REPLICA_STATE_SCRUB_H

#include "replica/replica.h"

/* Once a turn, and when it is to be called again at the latest (boot_ms). */
void scrub_turn(struct replica *replica);
uint64_t scrub_wake_at(const struct replica *replica);
/* Jobs have come back: a state was frozen; some of its rows were checked. */
void scrub_shared(struct replica *replica, struct machine_job *job);
void scrub_looked(struct replica *replica, struct view_job *job);

void scrub_init(struct replica *replica, uint64_t rate);
void scrub_free(struct replica *replica);

#endif
