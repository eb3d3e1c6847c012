/* replica/repair/mend_jobs.h - what the log thread does for replica/repair/ (replica/jobs.h). */
#ifndef REPLICA_REPAIR_MEND_JOBS_H
#define REPLICA_REPAIR_MEND_JOBS_H

#include "replica/jobs.h"

/* Runs a job LEND, OFFER or REWRITE. `storage` is NULL if the job has a damaged log. */
void mend_job_run(struct log_job *job, struct storage *storage, struct disk *disk);

#endif
