/* replica/state/long_query.h - long queries, and the views that readers look at. Private to replica/. */
#ifndef REPLICA_STATE_LONG_QUERY_H
#define REPLICA_STATE_LONG_QUERY_H

#include "replica/replica.h"

struct machine_frozen;

/* True if no query waits for a reader, or runs on one. */
bool long_query_is_idle(const struct replica *replica);
/* True if one more query may wait for a reader. */
bool long_query_has_room(const struct replica *replica);
/* A query took longer than its slice: it waits for a reader. */
void long_query_add(struct replica *replica, const struct machine_query_item *item);
/* Once a turn: gives readers the waiting queries, and the machine the views that are not needed any more. */
void long_query_turn(struct replica *replica);
/* A reader has run a long query: answers it. */
void long_query_answered(struct replica *replica, struct view_job *job);
/* Another state is to take the place of this one: gives back the views of queries that wait, and asks those again
 * later. */
void long_query_recall(struct replica *replica);

/* Gives a job to a reader. */
void long_query_submit(struct replica *replica, struct view_job *job);
/* Gives a view back to the machine, with the others of this turn. Once for each view. */
void long_query_give_back(struct replica *replica, struct machine_frozen *frozen);
/* Gives them back at once. */
void long_query_flush(struct replica *replica);

/* Call it first for every job that comes back from a reader. */
void long_query_job_returned(struct replica *replica, const struct view_job *job);
void long_query_free(struct replica *replica);
void long_query_check_invariants(const struct replica *replica);

#endif
