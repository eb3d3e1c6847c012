/* node/clock.c - the clocks of the machine that a node runs on. */
#include "base/clock.h"
#include "base/platform.h"
#include "node/node_private.h"

struct replica_time node_time(void)
{
    return (struct replica_time){.boot_ms = clock_ms(platform_boot_clock), .wall_ms = clock_ms(CLOCK_REALTIME)};
}
