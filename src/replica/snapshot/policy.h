/* replica/snapshot/policy.h - decides when a snapshot is taken. Private to replica/. */
#ifndef REPLICA_SNAPSHOT_POLICY_H
#define REPLICA_SNAPSHOT_POLICY_H

#include "replica/replica.h"

enum { SNAPSHOT_FINAL_MS = 60 * 1000 /* a stopping node has this long for its final snapshot */ };

/* Why a snapshot is due. policy.c has the exact condition of each. */
enum snapshot_reason {
    SNAPSHOT_NOT_DUE,
    SNAPSHOT_DUE_REQUESTED, /* A client, a peer or the repair of the log has asked for one. */
    SNAPSHOT_DUE_DAMAGED,   /* The newest snapshot is damaged. */
    SNAPSHOT_DUE_DISK_FULL, /* Disk space is tight, and a snapshot would free a segment of the log. */
    SNAPSHOT_DUE_DISK_USE,  /* The entries since the last snapshot have used up their part of the volume. */
    SNAPSHOT_DUE_ARCHIVE,   /* A replay from the last snapshot would be long, and a new one is cheap. */
    SNAPSHOT_DUE_BYTES,     /* The log has grown by --snapshot-bytes. */
    SNAPSHOT_DUE_WORK,      /* A restart would spend too long on applying the entries again. */
    SNAPSHOT_DUE_ENTRIES,   /* The log has grown by --snapshot-entries. */
    SNAPSHOT_DUE_IDLE,      /* The node is idle, and the log has grown by a part of --snapshot-bytes. */
    SNAPSHOT_DUE_INTERVAL   /* --snapshot-every has passed. */
};

/* Returns why a snapshot should begin now. The writer still waits for its backoff after a failure. */
enum snapshot_reason snapshot_policy_reason(const struct replica *replica);
/* Returns the boot_ms at which one is due if nothing else happens: 0 for now, UINT64_MAX for never. */
uint64_t snapshot_policy_due_at(const struct replica *replica);
/* True if the snapshot that is being taken should be cancelled: it can wait, and a deploy is rewriting a state that does not fit into
 * memory twice. */
bool snapshot_policy_yields_to_deploy(const struct replica *replica);
/* True if a snapshot at `index` is newer than the newest one, or replaces it because it is damaged. */
bool snapshot_policy_is_newer(const struct replica *replica, raft_index index);
/* True while a stopping node takes its final snapshot, or still has to. */
bool snapshot_policy_needs_final(const struct replica *replica);

/* Makes a snapshot due until one includes the entry `index`, or an attempt fails. */
void snapshot_policy_request(struct replica *replica, raft_index index);
/* The node is stopping. Allows one more attempt, in case files of the log turn out to be removed. */
void snapshot_policy_allow_final(struct replica *replica);

/* At a start, the log has `log_bytes` after the snapshot. */
void snapshot_policy_init(struct replica *replica, uint64_t log_bytes);
void snapshot_policy_core_started(struct replica *replica);
void snapshot_policy_turn(struct replica *replica);
/* Entries were applied, with these fields of their machine_job (replica/jobs.h). */
void snapshot_policy_applied(struct replica *replica, uint64_t work, uint64_t rewritten);
/* A snapshot was published. Its state was frozen when cache.appended and policy.work had these values. */
void snapshot_policy_published(struct replica *replica, uint64_t appended, uint64_t work);
void snapshot_policy_attempt_failed(struct replica *replica);

#endif
