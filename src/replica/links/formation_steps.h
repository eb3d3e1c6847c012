/* replica/links/formation_steps.h - the steps by which a cluster forms (replica/shared/formation.h). Private to
 * replica/. */
#ifndef REPLICA_LINKS_FORMATION_STEPS_H
#define REPLICA_LINKS_FORMATION_STEPS_H

#include "replica/replica.h"

/* Takes the next step of the formation, if this node can. Call it after each HELLO, and after each write of the
 * identity. */
void formation_progress(struct replica *replica);
/* Starts the core: the formation entry is on the disk. */
void replica_begin_raft(struct replica *replica);

/* Call it after log_writer_init. `storage` is NULL if the log is damaged. */
void formation_init(struct replica *replica, struct storage *storage, const struct replica_recovered *recovered);
/* The cluster formed in an earlier boot, so there is no step to announce. */
void formation_skip(struct replica *replica);
void formation_free(struct replica *replica);
void formation_check_invariants(const struct replica *replica);

#endif
