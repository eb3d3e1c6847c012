/* tools/sim/swarm/snapshot_options.c - draws when the nodes of a seed take snapshots, and how they send them. */
#include "tools/sim/swarm/swarm_private.h"

/* Thresholds so small that a seed sees many snapshots, and logs that begin after them; in one seed of four none is
 * taken unless by hand. */
void swarm_draw_snapshots(struct replica_world_options *how, struct prng *prng)
{
    struct replica_snapshots *snapshots = &how->snapshots;
    how->snapshot_ms_max = (uint32_t)prng_below(prng, prng_below(prng, 4) == 0 ? 600 : 100);
    how->segment_bytes = DISK_BLOCK_BYTES * prng_between(prng, 12, 64);
    snapshots->keep = prng_below(prng, prng_below(prng, 2) == 0 ? 4 : 200);
    snapshots->keep_bytes = prng_below(prng, 4) == 0 ? prng_between(prng, 1000, 20000) : 0;
    snapshots->chunk_bytes = (uint32_t)prng_between(prng, 512, prng_below(prng, 2) == 0 ? 1024 : 65536);
    snapshots->rate = prng_below(prng, 4) == 0 ? prng_between(prng, 5000, 100000) : 0;
    snapshots->zstd = prng_below(prng, 4) == 0;
    switch (prng_below(prng, 4)) {
    case 0:
        snapshots->entries = prng_between(prng, 5, 300);
        break;
    case 1:
        snapshots->bytes = prng_between(prng, 1000, 50000);
        snapshots->rest_ms = snapshots->bytes % 3 == 0 ? snapshots->bytes % 1000 : 0;
        break;
    case 2:
        snapshots->every_ms = prng_between(prng, 200, 5000);
        break;
    default:
        break;
    }
}
