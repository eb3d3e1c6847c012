/* tools/sim/cluster/followers.h - clients of a world that follow live queries: what they were told, and whether it was true.
 *
 * A request tidelock.live of replica_world_ask makes one, by its number. Its reply is what
 * replica_live_pack writes. A node's followers are gone with its life.
 */
#ifndef TOOLS_SIM_CLUSTER_FOLLOWERS_H
#define TOOLS_SIM_CLUSTER_FOLLOWERS_H

#include "tools/sim/cluster/world.h"

struct replica_world_follower {
    uint32_t answers; /* with the first one */
    bool gone;        /* its node's life has ended, or it has left */
    bool ended;       /* the node ended the live query: `value` is the error map */
    bool reads;
    bool ok;
    uint64_t index;
    struct slice id;    /* as text; this and `value` are valid until the world runs on */
    struct slice value; /* of the latest answer, or its error map */
    struct slice told;  /* the same as replica_live_pack writes it */
};

/* The follower of that request, which has a reply. False: it never became one. */
bool replica_world_follower(const struct replica_world *world, uint32_t request,
                            struct replica_world_follower *follower);

/* From now on, or no longer, it reads nothing. */
void replica_world_follower_reads(struct replica_world *world, uint32_t request, bool reads);

/* Ends the connection of a follower. */
void replica_world_follower_leaves(struct replica_world *world, uint32_t request);

/* Describes a follower that reads and does not have the answer that its query gives at its node now; NULL: there is none.
 * When all is at rest, there is none soon. Valid until the next call. */
const char *replica_world_late_follower(struct replica_world *world);

/* Call it regularly. Describes a follower that was not ended, although for `limit_ms` its node has lacked a committed entry,
 * or its query is short and it has had an answer other than that of the node that is furthest ahead. NULL: there is none.
 * Valid until the next call. */
const char *replica_world_stale_follower(struct replica_world *world, uint64_t limit_ms);

/* Returns NULL, or what is wrong with the answers that followers were told: one is older than the one before, the same, or
 * for nobody. With options.keep_log, each must be the query's answer over the state at its index. Valid until the world is
 * freed. */
const char *replica_world_hold_followers(struct replica_world *world);

#endif
