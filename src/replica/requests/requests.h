/* replica/requests/requests.h - clients' requests, from where they come in to when they are applied or too late.
 * Private to replica/. */
#ifndef REPLICA_REQUESTS_REQUESTS_H
#define REPLICA_REQUESTS_REQUESTS_H

#include "replica/replica.h"

/* Once a turn: routes what waits, and proposes what has gathered. */
void requests_turn(struct replica *replica);
/* Ends requests whose time is over. */
void requests_scan(struct replica *replica);

/* --- queries.c --- */

/* Once a turn: asks the core, or the leader, for an index, and gives the machine what it may answer now. */
void queries_turn(struct replica *replica);
/* Answers the queries that the machine has run, and repeats those that it did not reach. */
void queries_answered(struct replica *replica, const struct machine_job *job);

#endif
