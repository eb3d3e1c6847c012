/* replica/shared/random.c - the replica's random numbers. They derive from one seed, so a simulation is repeatable. */
#include "replica/shared/shared.h"

#include "replica/replica_private.h"

void random_init(struct replica *replica, uint64_t seed)
{
    prng_seed(&replica->prng, seed);
}

uint64_t random_next(struct replica *replica)
{
    return prng_next(&replica->prng);
}

uint64_t random_below(struct replica *replica, uint64_t bound)
{
    return prng_below(&replica->prng, bound);
}
