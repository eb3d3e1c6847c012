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
/* Sizes the next jobs so that their answers and events take about ANSWERS_BYTES_MAX. Call it before `applied` advances. */
void apply_adapt(struct replica *replica, const struct machine_job *job);

#endif
