/* replica/requests/live.h - live queries: clients hear of a query's answer again whenever it has changed.
 *
 * A client's request tidelock.live runs the query once as any client's query, so the first answer has all that was
 * acknowledged before. The machine notes what the query reads (machine/apply/live.h), and says which queries an entry has hit.
 * Those run again over this node's state, each at most once at a time, a few at once, and not again within
 * LIVE_PAUSE_MS. Those who follow are told if the answer is another. A change of the services' code or limits, and a
 * state that was replaced, hit all queries. A client that reads slowly misses answers in between, and costs no memory.
 *
 * An answer's index never decreases for a follower. A refusal by the service is an answer, too. If the query is gone, or
 * this node is no longer current (replica/requests/streams.h), the followers hear an error, and are forgotten.
 *
 * Private to replica/.
 */
#ifndef REPLICA_REQUESTS_LIVE_H
#define REPLICA_REQUESTS_LIVE_H

#include "replica/replica.h"

struct machine_job;

void live_start(struct replica *replica);
void live_free_all(struct replica *replica);

/* The machine has named the queries that were hit. */
void live_hits(struct replica *replica, const struct machine_job *job);

/* Once a turn, before the reads: takes the turn of the streams, and lets hit queries run. */
void live_turn(struct replica *replica);

/* The boot_ms at which live_turn has something to do; UINT64_MAX: never. */
uint64_t live_wake_at(const struct replica *replica);

void live_check_invariants(const struct replica *replica);

#endif
