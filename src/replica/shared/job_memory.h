/* replica/shared/job_memory.h - the jobs that every command needs: writes and marks of the log; entries, queries and looks
 * at a digest for the machine.
 *
 * Such a job is used again, with its lists and buffers (base/spares.h). All other jobs are allocated and freed. Private to
 * replica/.
 */
#ifndef REPLICA_SHARED_JOB_MEMORY_H
#define REPLICA_SHARED_JOB_MEMORY_H

#include "replica/replica.h"

/* Return an empty job, which the caller owns. `type` is one of those above. */
struct log_job *job_memory_log(struct replica *replica, enum log_job_type type);
struct machine_job *job_memory_machine(struct replica *replica, enum machine_job_type type);

/* Take over a job of any type that is done, release what it pinned, and keep or free it. */
void job_memory_log_done(struct replica *replica, struct log_job *job);
void job_memory_machine_done(struct replica *replica, struct machine_job *job);

/* Frees the jobs that wait for their next use. */
void job_memory_free_spares(struct replica *replica);

/* Frees all of struct spare_memory. */
void job_memory_close(struct replica *replica);

#endif
