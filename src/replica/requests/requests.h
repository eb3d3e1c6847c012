/* replica/requests/requests.h - routing requests, and answering them.
 *
 * Each file explains its subject at its top, and data.h describes the state. Private to replica/.
 */
#ifndef REPLICA_REQUESTS_REQUESTS_H
#define REPLICA_REQUESTS_REQUESTS_H

#include "replica/replica.h"
#include "replica/requests/data.h"

struct machine_job;
struct pending;

/* --- requests.c --- */

/* Once a turn: routes what waits, and proposes what has gathered. */
void requests_turn(struct replica *replica);
/* Gives the core the proposals that have gathered. There must be some. */
void requests_submit(struct replica *replica);
/* Ends requests whose time is over. */
void requests_scan(struct replica *replica);

/* --- queries.c --- */

/* Once a turn: asks the core, or the leader, for an index, and gives the machine what it may answer now. */
void queries_turn(struct replica *replica);
/* Answers the queries that the machine has run, and repeats those that it did not reach. */
void queries_answered(struct replica *replica, const struct machine_job *job);

/* --- route.c --- */

/* Sends the request on its way: into the log, to the machine, to the leader. Or it waits, or is refused. */
void request_route(struct replica *replica, uint64_t token);

/* --- order.c --- */

/* Routes a new request, or lets it wait behind older ones until this turn's order_turn. */
void order_begin(struct replica *replica, uint64_t token);
/* Once a turn: routes the requests that wait, if something has changed for them. */
void order_turn(struct replica *replica);
/* Does the same while a deploy goes on in steps. Call it before the leader proposes the next step: else requests that have
 * waited for the last one would wait for that one, too (requests/access.h). */
void order_before_step(struct replica *replica);

/* --- forward.c --- */

/* Sends the request to the leader. Without a link it waits. */
void forward_request(struct replica *replica, struct pending *request, node_id leader);
/* Ends a request that may not be forwarded: its client hears who leads. */
void forward_refuse(struct replica *replica, struct pending *request, node_id leader);
/* Once a turn: sends queries to the leader whose entries this node will not apply soon. */
void read_pass_on(struct replica *replica);
/* The leader has answered. */
void request_forwarded(struct replica *replica, struct pending *request, const struct message_forwarded *answer);
/* The answer to a forwarded request may still come, within an election time-out. */
void forward_doubt(const struct replica *replica, struct pending *request);
/* Whether the request was forwarded, and no answer can come any more. Then it has been dealt with. */
bool forward_gives_up(struct replica *replica, struct pending *request);

/* A link from this peer, or to it, broke. `answers_come`: answers that it has sent may still be read. */
void request_link_lost(struct replica *replica, node_id peer, bool answers_come);
/* The peer has made a new link to this node. */
void request_link_new(struct replica *replica, node_id peer);
/* Another node leads. */
void request_leader_new(struct replica *replica);
/* The peer has answered all that it had taken, and takes nothing more. */
void request_peer_ended(struct replica *replica, node_id peer);

/* --- names.c --- */

/* Call it where the request is to be run, by the code that is in force there. For a query, that is once the node has
 * applied its read index. Returns false if the request was refused, and has ended. */
bool names_place(struct replica *replica, struct pending *request);

/* --- ready.c --- */

#define REQUEST_AWAITS_INIT                                                                                        \
    "this node's directory is empty, so it waits for tidelock init; if it has been a member, mount its volume "    \
    "instead"

/* Begins tidelock.ready, or the wait of tidelock.init. */
void ready_begin(struct replica *replica, uint64_t client, const struct request *request, bool is_init);

/* Answers that this node is ready, once it has applied what was acknowledged when it was asked. */
void ready_answer(struct replica *replica, struct pending *request);

/* If the node cannot be ready, answers at once, or lets tidelock.init wait. Returns false if the read has to show it. */
bool ready_refuse(struct replica *replica, struct pending *request);

/* Answers that the read did not end in time. */
void ready_late(struct replica *replica, struct pending *request);

/* --- live.c --- */

void live_start(struct replica *replica, size_t followers_max);
void live_free_all(struct replica *replica);

/* The machine has named the queries that were hit. */
void live_hits(struct replica *replica, const struct machine_job *job);

/* Once a turn, before the reads: takes the turn of the streams, and lets hit queries run. */
void live_turn(struct replica *replica);

/* The boot_ms at which live_turn has something to do; UINT64_MAX: never. */
uint64_t live_wake_at(const struct replica *replica);

void live_check_invariants(const struct replica *replica);

/* --- streams.c --- */

/* Call it before a stream is counted. The first stream gives the probes their full time. */
void streams_begin(struct replica *replica);

/* Once a turn, before the reads: starts probes, and decides whether the streams end. Returns true if they do. */
bool streams_turn(struct replica *replica);

/* Ends a probe: this node has applied its read index. */
void streams_confirmed(struct replica *replica, struct pending *probe, raft_index index);

/* Appends the error with which streams_turn last ended the streams. */
void streams_pack_end(const struct replica *replica, struct buffer *error);

/* The boot_ms at which streams_turn has something to do; UINT64_MAX: never. */
uint64_t streams_wake_at(const struct replica *replica);

/* --- session_owner.c --- */

/* Reads the only argument of a session request, given by position or by this name. False: it is missing, or there are others. */
bool session_read_argument(struct slice args, const char *name, struct pack_reader *at);

/* False if the request uses, keeps or ends a session that its credential did not open. */
bool session_owner_matches(const struct replica *replica, const struct request *request, bool has_anonymous_row);

/* Adds the owner to the payload of the entry SESSION that the leader makes of this request. `number` differs for each call. */
void session_owner_add(const struct replica *replica, const struct request *request, uint64_t number,
                       struct buffer *payload);

#endif
