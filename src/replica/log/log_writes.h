/* replica/log/log_writes.h - writes of the log, and the other jobs of its thread. Private to replica/. */
#ifndef REPLICA_LOG_LOG_WRITES_H
#define REPLICA_LOG_LOG_WRITES_H

#include "replica/replica.h"

/* Puts what the core wants written into the next write: a vote, a cut, entries, a snapshot's place. `message` is the
 * one whose entries the core took; NULL: none. */
void log_take_effects(struct replica *replica, const struct raft_write *write, const struct message *message);
/* Writes the formation entry, the first of the log. */
void log_write_formation(struct replica *replica);
/* Writes the identity. `drop_bundles`: the log has the founding services now, so their file is removed. */
void log_submit_identity(struct replica *replica, bool drop_bundles);
/* Saves the identity, and removes the file of replica/members/moved.c. */
void log_drop_moved_file(struct replica *replica);
/* Gives a job to the thread of the log, which owns it until it comes back. */
void log_submit(struct replica *replica, struct log_job *job);
/* A write has come back: counts what is on the disk. */
void log_written(struct replica *replica, const struct log_job *job);
/* Gives the next write to the thread, unless one is out. */
void log_submit_write(struct replica *replica);

/* Finds the chain of this log's entry with that index and term. False: it is not known. */
bool log_find_chain(const struct replica *replica, raft_index index, raft_term term, uint64_t *chain);

/* Takes back a write whose cut has met a damaged entry, and owns it. It stays out and at the head of the queue, so no
 * other begins: to the core it is a write that hangs, until the node starts again. Then log_is_stuck is true. */
void log_write_refused(struct replica *replica, struct log_job *job);
bool log_is_stuck(const struct replica *replica);

#endif
