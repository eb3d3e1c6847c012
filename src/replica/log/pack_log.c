/* replica/log/pack_log.c - see replica/log/pack_log.h. */
#include "replica/log/pack_log.h"

#include <stdio.h>

#include "base/memory.h"
#include "base/trace.h"
#include "replica/disk_space/disk_space.h"
#include "replica/log/log.h"
#include "replica/replica_private.h"
#include "storage/log/packing.h"

void pack_log_run(struct log_job *job, struct storage *storage, struct disk *disk)
{
    if (!job->identity.packs) {
        job->status = storage_packing_step(storage, job->budget.reserve, &job->more);
        if (job->status != STATUS_OK)
            snprintf(job->why, sizeof job->why, "%s", storage_why(storage));
        return;
    }
    const enum status status = identity_save(disk, &job->identity);
    job->more = status == STATUS_OK;
    job->status = status == STATUS_OK || status == STATUS_NO_SPACE ? status : STATUS_IO;
    if (status != STATUS_OK)
        snprintf(job->why, sizeof job->why, "%s", disk->error(disk));
}

void pack_log_turn(struct replica *replica)
{
    const struct space_budget *budget = &replica->disk_space.budget;
    struct log_packing *packing = &replica->packing;
    if (!replica->snapshots.options.packs || !(budget->wants_packing || packing->goes_on) || packing->out ||
        replica->shutdown.stopping || replica->core.effects.leader == 0)
        return;
    struct log_job *job = mem_zalloc(1, sizeof *job);
    job->type = LOG_JOB_PACK;
    job->budget.reserve = budget->reserve;
    packing->unnoted |= !replica->identity.packs;
    replica->identity.packs |= packing->unnoted; /* each later save has it, too */
    if (packing->unnoted)
        job->identity = replica->identity;
    packing->out = true;
    log_submit(replica, job);
}

void pack_log_done(struct replica *replica, const struct log_job *job)
{
    struct log_packing *packing = &replica->packing;
    packing->out = false;
    packing->goes_on = job->more;
    packing->unnoted &= job->status != STATUS_OK;
    if (job->more)
        return;
    disk_space_packing_ended(replica, job->status == STATUS_OK);
    if (job->status == STATUS_IO && !packing->failed)
        LOG(LOG_WARN, "log", "a file of the log could not be packed: %s; this node keeps it as it is", job->why);
    packing->failed = job->status == STATUS_IO;
}
