/* replica/snapshot/take.h - when snapshots are taken, and when they count. Private to replica/. */
#ifndef REPLICA_SNAPSHOT_TAKE_H
#define REPLICA_SNAPSHOT_TAKE_H

#include "replica/replica.h"

struct pending;

/* Once a turn: begins a snapshot that is due, and publishes one that may count. */
void snapshot_take_turn(struct replica *replica);
/* When snapshot_take_turn is to be called again at the latest (boot_ms). */
uint64_t snapshot_take_wake_at(const struct replica *replica);
/* Before entries up to `commit` are applied: freezes the state here if a snapshot is wanted. True: apply, up to *last
 * at most. */
bool snapshot_take_before_apply(struct replica *replica, raft_index commit, raft_index *last);
/* A request waits for a snapshot of what is applied now. */
void snapshot_take_asked(struct replica *replica, struct pending *request);
/* Makes a snapshot due until one includes the entry `index`, or an attempt fails. */
void snapshot_take_want(struct replica *replica, raft_index index);
/* Call this when the disk was looked at. Forgets why the last snapshot failed, if it lacked room that is there again, or was
 * the leader's and is needed no more. */
void snapshot_take_review_failure(struct replica *replica);
/* This node ends. Allows one more attempt, for a bounded time, if files of the log turn out to be gone. */
void snapshot_take_allow_last(struct replica *replica);
/* Whether that attempt is under way, or to come. */
bool snapshot_take_owes_last(const struct replica *replica);
/* Gives up the snapshot that is being taken. */
void snapshot_take_drop(struct replica *replica);
/* Whether a full disk waits in vain for a majority to say the digest of its snapshot, which would make room. */
bool snapshot_take_is_late(const struct replica *replica);

/* Each step has come back: the state is frozen; the file is written; a majority has this digest; the file is
 * published. */
void snapshot_take_frozen(struct replica *replica, struct machine_job *job);
void snapshot_take_written(struct replica *replica, const struct snapshot_job *job);
void snapshot_take_agreed(struct replica *replica, struct hash128 digest);
void snapshot_take_published(struct replica *replica, const struct snapshot_job *job);

/* This file is the newest that counts from now on. */
void snapshot_take_counts(struct replica *replica, const struct message_snapshot *file, uint64_t stamp_ms);
/* A leader's snapshot is in place: the log is counted from here. */
void snapshot_take_installed(struct replica *replica);

#endif
