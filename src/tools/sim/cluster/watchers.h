/* tools/sim/cluster/watchers.h - clients of a world that watch events (replica/watch.h), and the checks of what they are told. */
#ifndef TOOLS_SIM_CLUSTER_WATCHERS_H
#define TOOLS_SIM_CLUSTER_WATCHERS_H

#include "tools/sim/cluster/world.h"

/* Sends tidelock.watch with these arguments to a node. Returns the watch's number; UINT32_MAX: it is refused, and `error`
 * gets the map. */
uint32_t replica_world_watch(struct replica_world *world, uint32_t node, struct slice args, uint32_t timeout_ms,
                             struct buffer *error);

enum replica_world_told {
    REPLICA_WORLD_NOTHING,  /* yet */
    REPLICA_WORLD_STARTED,  /* `out` got the answer {from} */
    REPLICA_WORLD_EVENT,    /* `out` got the list [id, topic, key, data] */
    REPLICA_WORLD_POSITION, /* `out` got the list [id] */
    REPLICA_WORLD_ENDED,    /* `out` got an error map */
    REPLICA_WORLD_GONE      /* the watch is over: it has ended, its client has left, or its node has stopped */
};
enum replica_world_told replica_world_next(struct replica_world *world, uint32_t watch, struct buffer *out);

/* The client closes its connection. */
void replica_world_unwatch(struct replica_world *world, uint32_t watch);

/* Appends the id, as MessagePack, from which the client of a watch would resume; nil if it has none. */
void replica_world_watch_position(const struct replica_world *world, uint32_t watch, struct buffer *out);

/* Call it regularly, after reading all watches. Returns NULL, or what is wrong with one:
 *   - it had no position, and started before the present, or after it;
 *   - with options.keep_log: it missed an event, got one twice, or got one that the log does not give;
 *   - it is still open, but for `limit_ms` its position has not reached an entry that was committed.
 * The string is valid until the world is freed. */
const char *replica_world_check_watches(struct replica_world *world, uint64_t limit_ms);

#endif
