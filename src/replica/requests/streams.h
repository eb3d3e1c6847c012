/* replica/requests/streams.h - keeps streams (live queries and watches) from going stale.
 *
 * While a node has streams, it probes itself twice per election timeout. A probe is a linearizable read without a query:
 * it succeeds once this node has applied everything that was committed when the probe began. If no probe has succeeded
 * for replica_stream_stale_ms, the node ends all its streams, and their clients resume elsewhere. So the cause does not
 * matter: a partition, a lost majority, a full or hanging disk, a slow machine and a paused process all look the same.
 *
 * A watch without a position also waits for a probe, whose read index is "the present".
 *
 * Private to replica/.
 */
#ifndef REPLICA_REQUESTS_STREAMS_H
#define REPLICA_REQUESTS_STREAMS_H

#include "replica/replica.h"

struct pending;

/* Call it before a stream is counted. The first stream gives the probes their full time. */
void streams_begin(struct replica *replica);

/* Once a turn, before the reads: starts probes, and decides whether the streams end. Returns true if they do. */
bool streams_turn(struct replica *replica);

/* Ends a probe: this node has applied its read index. */
void streams_confirmed(struct replica *replica, struct pending *probe, raft_index index);

/* Appends the error with which streams_turn last ended the streams. */
void streams_pack_end(const struct replica *replica, struct buffer *error);

/* The boot_ms at which streams_turn has something to do; UINT64_MAX: never. */
uint64_t streams_wake_at(const struct replica *replica);

#endif
