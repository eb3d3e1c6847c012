/* replica/state/apply.h - committed entries go to the machine. Private to replica/. */
#ifndef REPLICA_STATE_APPLY_H
#define REPLICA_STATE_APPLY_H

#include "replica/replica.h"

/* Gives the machine the entries that are committed, as many as it may have. */
void apply_committed(struct replica *replica);
/* Entries that the cache lacked have come from the disk. */
void apply_read_back(struct replica *replica, struct log_job *done);
/* Whether the machine may be given one more job of entries or of queries. */
bool apply_has_room(const struct replica *replica);
/* Takes from a job what the services are now, if that has changed. */
void apply_catalog(struct replica *replica, const struct machine_job *job);

/* Call it first for every job that comes back from the machine: copies its status, and its tokens if they have changed. */
void apply_job_returned(struct replica *replica, const struct machine_job *job);
/* An APPLY job is back: publishes its events and answers its requests. */
void apply_done(struct replica *replica, const struct machine_job *job);
/* A token has expired, so requests that were admitted before must be checked again. */
void apply_token_expired(struct replica *replica);
/* A node with a damaged log serves nothing, so it begins as if it had no snapshot. */
void applier_init(struct replica *replica, const struct replica_options *options, bool log_is_damaged);
void applier_free(struct replica *replica);
void applier_check_invariants(const struct replica *replica);

#endif
