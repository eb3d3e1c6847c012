/* tools/sim/swarm/tight_memory.c - the fault `tight-memory`: views have almost no room for old rows, so nodes pause
 * (replica/state/pause.c). A node keeps its room for the whole seed, and must also recover with it. The strikes make
 * pauses long. The world checks each pause. */
#include <stdio.h>

#include "tools/sim/swarm/swarm_private.h"

enum {
    FEW_ROWS_BYTES = 8 * 1024,
    STATE_BYTES_MIN = 16 * 1024, /* the state of the simulator's own service grows through this range, */
    STATE_BYTES_MAX = 128 * 1024,
    POOL_BYTES_MAX = 4 * 1024 * 1024, /* and the memory that its tree has taken through this one */
    SNAPSHOT_TIMEOUT_MS = 5000
};

static struct tree_room draw_room(struct prng *prng)
{
    struct tree_room room = {0};
    if (prng_below(prng, 8) == 0)
        return room; /* this node never pauses, so a paused leader has a successor */
    room.views = prng_below(prng, 2) == 0 ? 1 : prng_between(prng, 2, FEW_ROWS_BYTES);
    if (prng_below(prng, 2) == 0)
        room.copy_max = prng_between(prng, STATE_BYTES_MIN, STATE_BYTES_MAX);
    if (prng_below(prng, 8) == 0)
        room.all = prng_below(prng, POOL_BYTES_MAX);
    return room;
}

void swarm_tight_memory_begin(struct swarm *swarm)
{
    for (uint32_t i = 0; i < swarm->field.nodes; i++)
        replica_world_view_room(swarm->world, i, draw_room(&swarm->own_prng));
    swarm->snapshot_ms += TIGHT_MEMORY_MS_MAX;
    swarm->limps = false; /* that phase allows the healthy nodes no pause */
}

void tight_memory_strike(struct fault_field *field, const struct strike *strike)
{
    for (uint32_t i = 0; i < field->nodes; i++) {
        if (i != strike->node && strike->amount != 0)
            continue;
        replica_world_hang_snapshots(field->world, i, strike->lasts);
        (void)replica_world_snapshot(field->world, i, SNAPSHOT_TIMEOUT_MS);
    }
}

/* True if another fault of this seed can park the node. */
static bool may_park(const struct swarm *swarm, uint32_t node)
{
    const struct fault_field *field = &swarm->field;
    const bool is_damaged = field->destroyed[node] || field->spoiled[node] != 0 || swarm->options.wear != 0;
    return is_damaged || field->starved[node] || field->rebuilds[node] != 0 || swarm->upgrades;
}

bool swarm_find_needless_parking(const struct swarm *swarm, char *what, size_t what_size)
{
    for (uint32_t i = 0; i < swarm->field.nodes; i++) {
        const struct replica *replica = replica_world_replica(swarm->world, i);
        raft_index index = 0;
        const char *why = replica != NULL ? replica_parked(replica, &index) : NULL;
        if (why == NULL || may_park(swarm, i))
            continue;
        snprintf(what, what_size, "node %u has parked, though it only had to pause: %s", i + 1, why);
        return true;
    }
    return false;
}
