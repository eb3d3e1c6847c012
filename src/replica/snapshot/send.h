/* replica/snapshot/send.h - snapshots to followers whose next entry the log no longer has. Private to replica/. */
#ifndef REPLICA_SNAPSHOT_SEND_H
#define REPLICA_SNAPSHOT_SEND_H

#include "replica/replica.h"

struct peer;

/* Adds to the core's offer which file it is. False: there is no file to offer. */
bool snapshot_send_offer(struct replica *replica, struct message *message);
/* Returns the file to offer to a peer that repairs its log, and lacks the entry `index`; index 0: there is none. */
struct message_snapshot snapshot_send_file_for_repair(const struct replica *replica, const struct peer *peer,
                                                      raft_index index);
/* A follower says how far it is. */
void snapshot_send_pulled(struct replica *replica, struct peer *peer, const struct message_pull *pull);
/* A piece was read, or could not be: sends it. */
void snapshot_send_piece(struct replica *replica, struct snapshot_job *job);
/* A peer that rebuilds its state (replica/state/rebuild.c) waits until `until` for a snapshot that includes `need`. */
void snapshot_send_state_needed(struct peer *peer, raft_index need, uint64_t until);
/* Returns the file to offer to that peer. The newest must be intact, and include that entry. */
struct message_snapshot snapshot_send_begin_rebuild(const struct replica *replica, struct peer *peer);
/* That peer has the state now. */
void snapshot_send_rebuilt(struct replica *replica, struct peer *peer);
/* The link for pieces is there, or gone. */
void snapshot_send_bulk_opened(struct replica *replica, struct link *link);
void snapshot_send_bulk_closed(struct replica *replica, const struct link *link);

/* Once a turn: looks after each follower that fetches a file, and lets go of those that have stopped. */
void snapshot_send_turn(struct replica *replica);
/* When the next piece may go (boot_ms). */
uint64_t snapshot_send_wake_at(const struct replica *replica);

#endif
