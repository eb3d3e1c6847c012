/* node/clock.c - the clocks of the machine that a node runs on. */
#include <time.h>

#include "base/platform.h"
#include "node/node_private.h"

static uint64_t clock_ms(clockid_t clock)
{
    struct timespec now;
    clock_gettime(clock, &now);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

struct replica_time node_time(void)
{
    return (struct replica_time){.boot_ms = clock_ms(platform_boot_clock), .wall_ms = clock_ms(CLOCK_REALTIME)};
}
