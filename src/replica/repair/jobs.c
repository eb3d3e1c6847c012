/* replica/repair/jobs.c - the jobs of a repair, which run on the log thread. */
#include "replica/repair/repair.h"

#include <stdio.h>

#include "replica/log/startup.h"

/* Removes the snapshots that end after the entry `last`, oldest first, so that none is taken for the newest. */
static enum status drop_snapshots(struct disk *disk, raft_index last)
{
    raft_index indexes[RECOVERED_FILES_MAX];
    char name[DISK_NAME_MAX];
    size_t count = 0;
    enum status status = snapshot_list(disk, indexes, RECOVERED_FILES_MAX, &count);
    while (status == STATUS_OK && count-- > 0) {
        snapshot_name(name, indexes[count]);
        if (indexes[count] > last)
            status = disk->remove(disk, name);
    }
    return status == STATUS_OK ? disk->sync_directory(disk) : status;
}

/* job->first: the new log must reach this entry. job->last: the index of a damaged snapshot, or 0.
 * The identity says what is owed before any entry goes. */
static enum status rewrite(struct log_job *job, struct disk *disk)
{
    enum status status = mend_shorten(job->mend);
    if (status == STATUS_OK && mend_state(job->mend).last < job->first)
        return STATUS_REFUSED;
    if (status == STATUS_OK && job->identity.owed.term != 0)
        status = identity_save(disk, &job->identity);
    if (status == STATUS_OK && mend_state(job->mend).last < job->last)
        status = drop_snapshots(disk, mend_state(job->mend).last);
    if (status == STATUS_OK)
        status = mend_write(job->mend);
    job->identity.mended++;
    return status == STATUS_OK ? identity_save(disk, &job->identity) : status;
}

/* job->last: the index of a damaged snapshot, or 0. A start would take that file for the newest, so it goes last. */
static enum status adopt(const struct log_job *job, struct disk *disk)
{
    char name[DISK_NAME_MAX];
    enum status status = mend_raise_term(job->mend, job->fetch.term);
    if (status == STATUS_OK)
        status = snapshot_publish(disk, SNAPSHOT_IN, job->publish);
    if (status != STATUS_OK || job->last <= job->publish)
        return status;
    snapshot_name(name, job->last);
    status = disk->remove(disk, name);
    return status == STATUS_OK || status == STATUS_NOT_FOUND ? disk->sync_directory(disk) : status;
}

void repair_job_run(struct log_job *job, struct storage *storage, struct disk *disk)
{
    if (job->mend == NULL) {
        job->status = storage_read_back(storage, job->first, job->last, job->bytes_max, &job->records, &job->range);
        if (job->status != STATUS_OK)
            snprintf(job->why, sizeof job->why, "%s", storage_why(storage));
        return;
    }
    if (job->type == LOG_JOB_READ_BACK)
        job->status = mend_lend(job->mend, job->first, job->last, &job->records);
    else if (job->type == LOG_JOB_OFFER)
        job->status = mend_offer(job->mend, buffer_slice(&job->records));
    else if (job->type == LOG_JOB_ADOPT)
        job->status = adopt(job, disk);
    else
        job->status = rewrite(job, disk);
    job->mended = mend_state(job->mend);
    if (job->status != STATUS_OK)
        snprintf(job->why, sizeof job->why, "%s%s", disk->error(disk),
                 job->status == STATUS_NO_SPACE && job->type != LOG_JOB_ADOPT
                     ? "; the repair needs space for a copy of the entries after the snapshot"
                     : "");
}
