/* tools/sim/swarm/rolling_upgrade.c - a rolling upgrade under faults: some nodes begin as a released version, which knows
 * only RUNTIME_OLDEST_LIVE (script/language/runtime.h). A node that starts again runs the newest version, or now and then
 * the old one once more. The newest version is sometimes held at the old runtime.
 * After the faults all nodes run the newest without a hold, and the cluster must move to its runtime.
 * See tools/sim/swarm/swarm.h. */
#include <string.h>

#include "script/language/runtime.h"
#include "tools/sim/swarm/swarm_private.h"

enum { SEEDS = 5 };
enum { START_OLD, START_HELD, START_NEW, STARTS };

void swarm_upgrade_begin(struct swarm *swarm)
{
    swarm->upgrades =
        swarm->options.workload.begun == NULL && swarm->options.churn == 0 && swarm->options.seed % SEEDS == 2;
    for (uint32_t i = 0; i < swarm->field.nodes && swarm->upgrades; i++)
        replica_world_rules(swarm->world, i,
                            i == 0 || prng_below(&swarm->own_prng, 4) == 0 ? RUNTIME_OLDEST_LIVE : RUNTIME_NEWEST);
}

void swarm_upgrade_start(struct swarm *swarm, uint32_t node)
{
    if (!swarm->upgrades)
        return;
    const uint64_t start = prng_below(&swarm->own_prng, STARTS);
    replica_world_rules(swarm->world, node, start == START_OLD ? RUNTIME_OLDEST_LIVE : RUNTIME_NEWEST);
    replica_world_hold_runtime(swarm->world, node, start == START_HELD ? RUNTIME_OLDEST_LIVE : 0);
}

void swarm_upgrade_all(struct swarm *swarm)
{
    for (uint32_t i = 0; i < swarm->field.nodes && swarm->upgrades; i++) {
        replica_world_rules(swarm->world, i, RUNTIME_NEWEST);
        replica_world_hold_runtime(swarm->world, i, 0);
        (void)replica_world_ended(swarm->world, i); /* as an older version perhaps */
        if (swarm_is_up(swarm, i))
            replica_world_crash(swarm->world, i);
        if (swarm_may_start(swarm, i))
            (void)replica_world_start(swarm->world, i);
    }
    swarm->upgrades = false; /* no node goes back any more */
    swarm->upgraded = true;
}

bool swarm_upgrade_ends(const struct swarm *swarm, const char *why)
{
    return (swarm->upgrades || swarm->upgraded) && strstr(why, "a newer version wrote it") != NULL;
}

bool swarm_is_upgraded(const struct swarm *swarm)
{
    struct replica_world_status status;
    bool newest = true;
    for (uint32_t i = 0; i < swarm->field.nodes; i++) {
        replica_world_status(swarm->world, i, &status);
        if (!status.up)
            return true;
        newest = newest && status.runtime == RUNTIME_NEWEST;
    }
    return newest || !swarm->upgraded;
}
