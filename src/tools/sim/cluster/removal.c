/* tools/sim/cluster/removal.c - a node of a world ends because it was told to, because the cluster removed it, or to start
 * again. Private to sim/cluster. */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "tools/sim/cluster/world_private.h"

void world_env_leave(void *context, int exit_code, const char *sentence)
{
    struct world_node *node = context;
    CHECK_EQ(exit_code, 78);
    snprintf(node->leaving, sizeof node->leaving, "%s", sentence);
    node->stopping = true;
    node->again = false;
}

void world_env_again(void *context)
{
    struct world_node *node = context;
    node->stopping = node->again = true;
}

static bool owes_answers(const struct world_node *node)
{
    const struct replica_world *world = node->world;
    for (uint32_t i = 0; i < world->requests_count; i++)
        if (world->requests[i].node == node->number && world->requests[i].life == node->life &&
            world->requests[i].reply.replies == 0)
            return true;
    return false;
}

void world_hold_answers(const struct world_node *node)
{
    const bool removed = strstr(node->fatal, "this node was removed") != NULL;
    if ((removed || node->ends_well) && owes_answers(node))
        checker_break(node->world->checker, "a node that was told to end ended before it had answered",
                      node->number, 0);
}

void world_say_end(struct world_node *node, struct replica_time now)
{
    if (node->dying || !node->stopping || !replica_stopped(node->replica))
        return;
    replica_end(node->replica, now);
    node->ends_well = true;
}
