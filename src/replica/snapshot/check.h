/* replica/snapshot/check.h - reads the newest snapshot file again, so that damage is found before the file is needed.
 *
 * The file thread checks a slice at a time, at the policy's rate. A damaged file is neither offered nor backed up, and
 * writer.c writes a new one from the state in memory. That needs other nodes, and a read may have failed just once. So the
 * file is read again until it is replaced, or is whole after all. Private to replica/.
 */
#ifndef REPLICA_SNAPSHOT_CHECK_H
#define REPLICA_SNAPSHOT_CHECK_H

#include "replica/replica.h"

/* Another file is the newest, or the node starts: drops the pass in progress, and plans the first one. */
void snapshot_check_restart(struct replica *replica);
/* Somebody could not read the file of this index, or may not. If it is the newest, checks all of it at once. */
void snapshot_check_suspect(struct replica *replica, raft_index index);
/* True if the newest file was whole a moment ago, so that a peer may drop entries which it includes. */
bool snapshot_check_is_recent(const struct replica *replica);
/* A peer is about to rely on the newest file: checks it at once. A recent check stays recent for a moment more. */
void snapshot_check_for_peer(struct replica *replica);
/* Once a turn: begins the next step, if it is due. */
void snapshot_check_turn(struct replica *replica);
/* When snapshot_check_turn is to be called again at the latest (boot_ms). */
uint64_t snapshot_check_wake_at(const struct replica *replica);
/* A CHECK job has come back. Takes its pass. */
void snapshot_check_done(struct replica *replica, struct snapshot_job *job);

#endif
