/* replica/shared/shared.h - small services that all other folders use.
 *
 * Each file explains its subject at its top, and data.h describes the state. Private to replica/.
 */
#ifndef REPLICA_SHARED_SHARED_H
#define REPLICA_SHARED_SHARED_H

#include "replica/replica.h"

struct peer;
struct pending;

/* --- answers.c --- */

/* Sends the answer to request->origin. Without a link it is kept for as long as the client waits. */
void answers_send(struct replica *replica, const struct pending *request, bool ok, bool definite, uint64_t index,
                  struct slice value);
/* Once a turn: sends what was kept. */
void answers_turn(struct replica *replica);
/* Whether this node has ended, and the node that made this link has got all its answers. */
bool answers_all_sent(struct replica *replica, const struct link *link);
void answers_free(struct replica *replica);

/* Whether a refusal at entry `index` also says what became of earlier attempts (index 0: it is of no entry). */
bool answers_settle(const struct pending *request, uint64_t index, struct slice error);
/* Packs the error that is answered if it does not: the outcome is unknown. */
void answers_pack_lost(struct slice error, struct buffer *out);

void answers_check_invariants(const struct replica *replica);

/* --- clock.c --- */

enum { CLOCK_DAY_MS = 24 * 60 * 60 * 1000 };

/* A cluster that was down for up to two months catches up by itself. */
#define CLOCK_JUMP_MAX_MS ((uint64_t)62 * CLOCK_DAY_MS)

/* The time of a new entry. It falls only by clock_set. */
uint64_t clock_stamp(struct replica *replica);
/* The time that a query sees. */
uint64_t clock_tell(struct replica *replica);
/* Returns what clock_stamp would return now. */
uint64_t clock_look(const struct replica *replica);

/* For a leader: the time that the voters' wall clocks show, and how far cluster time is ahead of that. */
uint64_t clock_of_voters(const struct replica *replica);
int64_t clock_offset(const struct replica *replica);

/* This node begins to lead. */
void clock_lead(struct replica *replica);
/* Call this once the leader has applied an entry of its term, because an earlier entry may confirm the jump. */
void clock_warn_of_held_jump(struct replica *replica);
/* Cluster time continues from this stamp, even if that is earlier: it is of an entry TIME, or of a snapshot that may include one. */
void clock_set(struct replica *replica, uint64_t stamp_ms);
/* Any other entry that came has this time. */
void clock_seen(struct replica *replica, uint64_t stamp_ms);
/* A peer has said what its wall clock shows. */
void clock_heard(struct replica *replica, node_id peer, uint64_t wall_ms);

/* Notes the present time. Every entry point of the replica calls it, or one of the next two, first. */
void clock_advance(struct replica *replica, struct replica_time now);
void clock_begin_turn(struct replica *replica, struct replica_time now);
void clock_start(struct replica *replica, struct replica_time now);
/* Asks for another turn no later than `boot_ms`. The request holds until the next turn begins. */
void clock_wake_by(struct replica *replica, uint64_t boot_ms);
void clock_check_invariants(const struct replica *replica);

/* --- digests.c --- */

/* The machine's digest after the entry `index`. NULL: the machine no longer has it. */
void digest_at(struct replica *replica, raft_index index, const struct hash128 *digest);
/* A snapshot at `index` waits until a majority has this digest. Index 0: none waits any more. */
void digest_want(struct replica *replica, raft_index index, struct hash128 digest);
/* Adds digests to an AppendEntries, or to its answer, that goes to this peer. */
void digest_attach(struct replica *replica, struct peer *peer, struct message *message);

/* Whether the peer waits for this leader's snapshot, which cannot be sent until it is replaced. */
bool digest_is_stranded(const struct replica *replica, const struct peer *peer);

/* This leader asks all voters for their digests at `index`. */
void digest_name(struct replica *replica, raft_index index);
/* The leader asks this follower for its digest at `index`. */
void digest_asked(struct replica *replica, raft_index index);
/* Forgets both questions, because the leader or the state has changed. */
void digest_forget_questions(struct replica *replica);

/* --- job_memory.c: the jobs that every command needs: writes of the log; entries, queries and looks
 * at a digest for the machine.
 *
 * Such a job is used again, with its lists and buffers (base/spares.h). All other jobs are allocated and freed.
 */

/* Return an empty job, which the caller owns. `type` is one of those above. */
struct log_job *job_memory_log(struct replica *replica, enum log_job_type type);
struct machine_job *job_memory_machine(struct replica *replica, enum machine_job_type type);

/* Take over a job of any type that is done, release what it pinned, and keep or free it. */
void job_memory_log_done(struct replica *replica, struct log_job *job);
void job_memory_machine_done(struct replica *replica, struct machine_job *job);

/* Frees the jobs that wait for their next use. */
void job_memory_free_spares(struct replica *replica);

/* Frees all of struct spare_memory. */
void job_memory_close(struct replica *replica);

/* --- peers.c --- */

/* NULL: this node knows no node with that id. */
struct peer *replica_peer(struct replica *replica, node_id id);
/* Whether the peer votes in the configuration in force. */
bool members_votes(const struct peer *peer);
/* Whether the peers that count, by their place in replica->peers.list, are a majority of each set that votes. */
bool members_majority(const struct replica *replica, const bool *counts);

/* The configuration in force. NULL: this node joins, and knows of none yet. */
const struct members *members_now(const struct replica *replica);
/* The newest configuration that this node knows committed; NULL: none. */
const struct members *members_committed(const struct replica *replica);
/* The bytes that are there of a struct that one of these two returns: it holds no more members than it counts. */
size_t members_bytes(const struct members *members);
/* Whether the configuration in force, or this one, has this very directory, and not another one with its id. */
bool members_has_self(const struct replica *replica);
bool members_list_self(const struct replica *replica, const struct members *members);

/* Whether this leader's log ends with a configuration without it. It leads until that is committed, and would never
 * hear what became of later entries. So commands are for the next leader. */
bool members_exclude_self(const struct replica *replica);

/* --- random.c --- */

void random_init(struct replica *replica, uint64_t seed);
uint64_t random_next(struct replica *replica);
uint64_t random_below(struct replica *replica, uint64_t bound);

/* --- say_hello.c --- */

/* Sends HELLO on a link. */
void link_say_hello(struct replica *replica, struct link *link);
/* Sends HELLO to all linked nodes, because its contents have changed. */
void link_hello_all(struct replica *replica);

/* --- sending.c --- */

/* Sends a message to a member, on the link that this node has made to it. False also without a link. */
bool link_send_message(struct replica *replica, node_id peer, const struct message *message,
                       const struct slice *records, size_t records_count);
/* Sends a message, with these records behind it, on this link. `mark`: after the byte that begins a connection. */
bool link_send_frame(struct replica *replica, struct link *link, const struct message *message,
                     const struct slice *records, size_t records_count, bool mark);
/* Sends a piece of a snapshot on a bulk link. */
bool link_send_piece(struct replica *replica, struct link *link, const struct message *message);

/* Sends the last message on a link. The caller makes link_receive report that the link is to be closed. */
void link_send_goodbye(struct replica *replica, struct link *link, const struct message *message);
/* Closes a link once its queue is sent. link_closed follows. */
void link_close(struct replica *replica, struct link *link);
/* Like link_close, but does not wait until the queued messages have left. */
void link_drop(struct replica *replica, struct link *link);

#endif
