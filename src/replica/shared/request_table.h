/* replica/shared/request_table.h - the requests in progress at this node, each from request_add to its one end.
 *
 * A request is found by a token: its slot, and a generation that tells a stale token. Exactly one call of request_end
 * ends it.
 *
 * A definite refusal (wire/error.h) says that nothing was done and nothing will be. There are three reasons to say so,
 * and no other:
 *   - the request is in no log, and was sent to no node: request_fail, which sees to it for every code;
 *   - it was applied, and that is the answer of its entry: requests_applied;
 *   - another entry is committed in its place, or before it one of a newer term, so it never will be: requests_applied, too.
 * An entry that was cut from this log, or that a snapshot stands for, may be committed all the same: then the outcome
 * is unknown.
 *
 * Private to replica/.
 */
#ifndef REPLICA_SHARED_REQUEST_TABLE_H
#define REPLICA_SHARED_REQUEST_TABLE_H

#include "base/check.h"
#include "replica/replica_private.h"

/* Begins a request; copies what `request` borrows. `origin`: the member that forwarded it, 0: none.
 * Returns its token; 0: it was refused, and has ended. */
uint64_t request_add(struct replica *replica, uint64_t client, node_id origin, const struct request *request,
                     bool batch);
/* Begins a request without arguments that this node serves by itself. Returns NULL if it was refused, and has ended. */
struct pending *request_add_own(struct replica *replica, uint64_t client, const char *name, uint32_t timeout_ms);
/* Begins a request of this node's own: requests_turn routes it as it would a client's. The answer is dropped. At most
 * OWN_REQUESTS_MAX a turn. */
void requests_ask(struct replica *replica, const char *name, struct slice args, uint32_t timeout_ms);

/* NULL: it has ended. */
inline struct pending *request_of(struct replica *replica, uint64_t token)
{
    uint32_t slot = (uint32_t)token;
    if (slot >= replica->requests.capacity)
        return NULL;
    struct pending *request = &replica->requests.slots[slot];
    return request->state != REQUEST_FREE && request->generation == token >> 32 ? request : NULL;
}

inline uint64_t request_token(const struct replica *replica, const struct pending *request)
{
    return (uint64_t)request->generation << 32 | (uint64_t)(request - replica->requests.slots);
}

/* The request whose entry has this index; NULL: none has. */
struct pending *request_by_index(struct replica *replica, raft_index index);

/* The parts of what it asks. A ticket is empty, or a list (wire/entry.h). */
inline struct slice request_name(const struct pending *request)
{
    return slice_make(request->bytes.data, request->name_size);
}

inline struct slice request_args(const struct pending *request)
{
    return slice_make(request->bytes.data + request->name_size, request->args_size);
}

inline struct slice request_ticket(const struct pending *request)
{
    size_t before = (size_t)request->name_size + request->args_size;
    CHECK(request->bytes.size >= before); /* a request that has an entry has no ticket any more */
    return slice_make(request->bytes.data + before, request->bytes.size - before);
}

/* Whether it is a request to the host that only reads. */
bool admin_request_reads(const struct pending *request);

/* Lets it wait for a leader, a link, or the service's code: requests_turn routes it again. */
void request_wait(struct replica *replica, struct pending *request);
/* True if the client of a query has room for the answer. While it has none, the query waits and does not time out. */
bool request_has_room(struct replica *replica, struct pending *request);
/* Notes the index and term of a request's entry. */
void request_has_entry(struct replica *replica, struct pending *request, raft_index index, raft_term term);

/* Ends it with an answer, or with an error in `value`. */
void request_end(struct replica *replica, struct pending *request, bool ok, bool definite, uint64_t index,
                 struct slice value);
/* Ends it with this error, or with LOST where it may have been done. */
void request_fail(struct replica *replica, struct pending *request, enum error_code code, const char *message);
/* This node ends: refuses requests that wait, and all that come. Those in progress continue. */
void replica_take_no_more(struct replica *replica);

/* A request that waits to be routed again. */
struct waiting {
    uint64_t number;
    uint64_t token;
};

/* Entries first..last were applied, or the machine parked before them: ends their requests. */
void requests_applied(struct replica *replica, raft_index first, raft_index last, const struct machine_job *job);
/* Ends with LOST the requests whose entries are in the log, because this node will not apply them soon. */
void requests_fail_proposed(struct replica *replica, const char *why);
/* Takes all requests that wait, the oldest first. The caller frees the list. */
struct waiting *requests_take_waiting(struct replica *replica, size_t *count);
/* Something has changed that may let a waiting request proceed: the next turn routes them all again. */
void requests_retry_waiting(struct replica *replica);
/* The waiting requests, and this node's own, have been routed. */
void requests_routed(struct replica *replica);
/* Returns true once in SCAN_MS while there are requests: the caller then checks their deadlines. */
bool requests_begin_scan(struct replica *replica);
/* Gives a request other arguments. It takes over `bytes`, which has its name, those arguments and its ticket. */
void request_rewrite(struct replica *replica, struct pending *request, struct buffer bytes, uint32_t args_size);
void request_table_init(struct replica *replica);
void request_table_free(struct replica *replica);
void request_table_check_invariants(const struct replica *replica);

#endif
