/* tools/sim/cluster/steering.h - what `tidelock incident` needs of a world of replicas (tools/sim/cluster/world.h): their recorders,
 * the functions of replica/steer.h, and a summary of rows. Each function does nothing for a node that is down.
 */
#ifndef TOOLS_SIM_CLUSTER_STEERING_H
#define TOOLS_SIM_CLUSTER_STEERING_H

#include "tools/sim/cluster/world.h"

/* Holds until the node ends. */
void replica_world_delay_timeouts(struct replica_world *world, uint32_t node, uint32_t ms);
/* These two do nothing for a paused node. True: the node has begun an election. */
bool replica_world_time_out(struct replica_world *world, uint32_t node, bool lost);
void replica_world_step_down(struct replica_world *world, uint32_t node);
/* Holds until the node ends. */
void replica_world_pace_migration(struct replica_world *world, uint32_t node, bool paced, uint64_t steps);
bool replica_world_has_steps_to_go(const struct replica_world *world, uint32_t node);

/* Appends the node's answer to tidelock.recorded. */
void replica_world_pack_recorded(const struct replica_world *world, uint32_t node, struct buffer *out);

/* Appends a MessagePack list of [mount, map, rows, hash] for each map of a service that has rows. The hash is text, and
 * covers keys and values, but not when rows run out. Needs memory for a copy of all rows meanwhile. */
void rows_summary_pack(const struct machine *machine, struct buffer *out);
void replica_world_pack_rows_summary(const struct replica_world *world, uint32_t node, struct buffer *out);

#endif
