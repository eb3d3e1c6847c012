/* tools/sim/cluster/joining_nodes.c - nodes of a world that join a cluster which others formed. See tools/sim/cluster/world.h. */
#include <stdio.h>

#include "base/check.h"
#include "tools/sim/cluster/world_private.h"
#include "tools/sim/disk/sim_disk.h"

void replica_world_address(uint32_t node, char address[REPLICA_WORLD_ADDRESS_BYTES])
{
    snprintf(address, REPLICA_WORLD_ADDRESS_BYTES, "h:730%u", node);
}

void world_place(struct world_node *node)
{
    char address[REPLICA_WORLD_ADDRESS_BYTES];
    replica_world_address(node->number, address);
    (void)replica_moved(node->replica, node->disk, address, node->line);
}

bool replica_world_members(const struct replica_world *world, uint32_t node, struct members *members, bool *pending)
{
    const struct replica *replica = world->nodes[node].replica;
    return replica != NULL && replica_raft(replica) != NULL && replica_members(replica, members, pending);
}

uint64_t replica_world_joiner(struct replica_world *world, uint32_t number, uint64_t cluster_id)
{
    struct world_node *node = &world->nodes[number];
    struct identity identity;
    struct buffer why = {0};
    char address[REPLICA_WORLD_ADDRESS_BYTES];
    CHECK(node->replica == NULL);
    replica_world_address(number, address);
    enum status status = identity_load(node->disk, &identity, &why);
    buffer_close(&why);
    if (status == STATUS_NOT_FOUND)
        status = formation_joiner(node->id, address, prng_next(&world->prng), &identity, &why);
    if (status == STATUS_OK && cluster_id != 0 && identity.joined)
        identity.cluster_id = cluster_id;
    if (status == STATUS_OK)
        status = identity_save(node->disk, &identity);
    if (status != STATUS_OK)
        sim_disk_restart(node->disk, prng_next(&world->prng));
    buffer_close(&why);
    return status == STATUS_OK ? identity.incarnation : 0;
}
