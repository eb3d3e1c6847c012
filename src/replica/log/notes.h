/* replica/log/notes.h - entries that this node must know before it applies them: configurations of members, SKIPs,
 * and the last changes of tokens and of code. Private to replica/. */
#ifndef REPLICA_LOG_NOTES_H
#define REPLICA_LOG_NOTES_H

#include "replica/replica.h"

struct entry;

/* Notes an entry that has entered the log, if it is one of those. */
void log_note(struct replica *replica, const struct entry *entry);
/* Notes those that the log has after `applied`, before the replica starts. */
void log_restore_notes(struct replica *replica, struct storage *storage);
/* Forgets the SKIPs from `from` on: the log was cut there. For configurations see members_cut. */
void skip_cut(struct replica *replica, raft_index from);

/* Reads the payload of an entry SKIP: [index], or [index, part] where several things were due in one entry. False: it
 * is invalid. */
bool skip_read(struct slice payload, raft_index *index, uint64_t *part);

/* Call it when the log is cut, so that it ends with the entry `last`. */
void log_cut_notes(struct replica *replica, raft_index last);

void log_notes_free(struct replica *replica);
void log_notes_check_invariants(const struct replica *replica);

#endif
