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

/* Once all founding members are known, fixes them and the cluster's id in the identity. `set` gets the packed members. */
void log_pin_founders(struct replica *replica, struct buffer *set);
/* Notes in the identity that the cluster's first entry is durable. */
void log_save_formed(struct replica *replica);
/* Takes over a founding member's hash of the same modules. The next write of the identity saves it. */
void log_adopt_code_hash(struct replica *replica, uint64_t code_hash);
/* Notes in the identity for how long a read lease of this node may last. */
void log_save_lease(struct replica *replica, uint64_t lease_ms);
/* Notes that a repair drops entries up to `tail`, unless a longer tail is lost already. The caller saves the identity. */
void log_note_lost_tail(struct replica *replica, struct identity_owed tail);
/* A leader has sent all that the log may have lost. */
void log_tail_recovered(struct replica *replica);
/* Call it first for every job that comes back from the log thread. */
void log_job_returned(struct replica *replica, const struct log_job *job);
/* `storage` is NULL if the log is damaged. */
void log_writer_init(struct replica *replica, const struct replica_options *options, struct storage *storage);
void log_writer_free(struct replica *replica);
void log_writer_check_invariants(const struct replica *replica);

#endif
