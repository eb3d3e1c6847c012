/* replica/snapshot/writer.h - takes a snapshot when policy.h says so, and publishes it. Private to replica/. */
#ifndef REPLICA_SNAPSHOT_WRITER_H
#define REPLICA_SNAPSHOT_WRITER_H

#include "replica/replica.h"

struct pending;

/* Once a turn: begins a snapshot that is due, and publishes one that is confirmed. */
void snapshot_writer_turn(struct replica *replica);
/* Returns the boot_ms by which snapshot_writer_turn must be called again. */
uint64_t snapshot_writer_wake_at(const struct replica *replica);
/* Call it before entries up to `commit` are applied: it may freeze the state here. Returns true if entries may be
 * applied, up to *last at most. */
bool snapshot_writer_before_apply(struct replica *replica, raft_index commit, raft_index *last);
/* Serves tidelock.snapshot: the request waits for a snapshot of everything that is applied now. */
void snapshot_writer_serve(struct replica *replica, struct pending *request);
/* Abandons the snapshot that is being taken. */
void snapshot_writer_cancel(struct replica *replica);
/* Allows the next attempt at once, because a request waits for it, or the cause of the last failure may be gone. */
void snapshot_writer_skip_backoff(struct replica *replica);
/* Call it when the disk was measured or looked at. Clears the last failure from the status if its cause is gone. */
void snapshot_writer_review_failure(struct replica *replica);
/* Returns why the deployed format failed in the last snapshot that this run wrote; "" if it did not, or was replaced. */
const char *snapshot_writer_format_error(const struct replica *replica);
/* True if the disk is full, and the snapshot that would free space has waited too long for a majority's digest. */
bool snapshot_writer_is_late(const struct replica *replica);

/* Returns the memory that views may hold now. */
struct tree_room snapshot_view_room(const struct replica *replica);

/* The steps of an attempt return here: the state is frozen; the file is written; a majority has agreed on `digest`; the
 * file is published. */
void snapshot_writer_frozen(struct replica *replica, struct machine_job *job);
void snapshot_writer_written(struct replica *replica, const struct snapshot_job *job);
void snapshot_writer_agreed(struct replica *replica, struct hash128 digest);
void snapshot_writer_published(struct replica *replica, const struct snapshot_job *job);

/* A received snapshot was published and installed. It counts like a local one. */
void snapshot_writer_installed(struct replica *replica, const struct message_snapshot *file, uint64_t stamp_ms);

#endif
