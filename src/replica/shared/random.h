/* replica/shared/random.h - the replica's random numbers. They derive from one seed, so a simulation is repeatable. */
#ifndef REPLICA_SHARED_RANDOM_H
#define REPLICA_SHARED_RANDOM_H

#include "replica/replica.h"

void random_init(struct replica *replica, uint64_t seed);
uint64_t random_next(struct replica *replica);
uint64_t random_below(struct replica *replica, uint64_t bound);

#endif
