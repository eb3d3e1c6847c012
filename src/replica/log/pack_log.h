/* replica/log/pack_log.h - has the log thread pack segments that are mostly padding (storage/log/packing.h).
 *
 * Private to replica/. A measurement (replica/disk_space/budget.h) says that there is such a segment. One step is out at a
 * time, so a write waits for one at most. A node packs only while it knows a leader: elections need the disk.
 *
 * A node first notes in its identity that it packs. Version 0.1.0, which cannot read a packed segment, then refuses the
 * directory as a newer one's, and does not take it for damaged.
 */
#ifndef REPLICA_LOG_PACK_LOG_H
#define REPLICA_LOG_PACK_LOG_H

#include "replica/jobs.h"

struct replica;

struct log_packing {
    bool out;     /* a PACK job is running */
    bool goes_on; /* the last one has left more to do */
    bool unnoted; /* the identity on disk does not say yet that this node packs */
    bool failed;  /* the last attempt failed, and that was logged */
};

/* Runs a LOG_JOB_PACK, on the log thread. */
void pack_log_run(struct log_job *job, struct storage *storage, struct disk *disk);

/* Once a turn: hands out the next step. */
void pack_log_turn(struct replica *replica);

/* After a PACK job. The caller reacts to damage. */
void pack_log_done(struct replica *replica, const struct log_job *job);

#endif
