/* replica/log/skip.h - the way past an entry that parks nodes: an operator's entry SKIP. Private to replica/. */
#ifndef REPLICA_LOG_SKIP_H
#define REPLICA_LOG_SKIP_H

#include "replica/replica.h"

struct pending;

/* Once a turn, before entries are applied: tells the machine of each SKIP that is committed. */
void skip_turn(struct replica *replica);
/* The machine has heard of one. If the machine resumes because of it, this node may campaign again. */
void skip_told(struct replica *replica);
/* Whether nothing may be applied, because the machine has yet to hear of one. */
bool skip_waits(const struct replica *replica);
/* Returns the last entry that may be applied while a SKIP in the log is not known to be committed; UINT64_MAX: any. */
raft_index skip_limit(const struct replica *replica);

/* Reads the arguments of tidelock.skip: [index]. False: they are wrong. */
bool skip_read_request(struct slice args, raft_index *index);
/* Whether the request asks to skip the very entry at which this node has parked. */
bool skip_names_parked(const struct replica *replica, const struct pending *request);
/* Whether some member that has a link has yet to say if it is parked. It is waited for during an election time-out. */
bool skip_is_too_early(const struct replica *replica);
/* Serves tidelock.skip at the leader: refuses the request, or proposes the entry. */
void skip_serve(struct replica *replica, struct pending *request);

/* Takes the end of a peer's log from its first HELLO. A node may apply an entry before its own disk has it, so after a
 * crash only the logs of the others tell of that entry. */
void skip_heard_peer_log(struct replica *replica, raft_index last_index);

#endif
