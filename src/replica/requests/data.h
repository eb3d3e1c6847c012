/* replica/requests/data.h - the parts of struct replica that replica/requests/ owns. */
#ifndef REPLICA_REQUESTS_DATA_H
#define REPLICA_REQUESTS_DATA_H

#include "base/owned_by.h"
#include "base/owners.h"
#include "replica/replica.h"

struct pending;

/* How the leader serves an admin request (wire/admin.h, admin_requests.c). */
struct admin_request {
    uint8_t kind; /* the kind of the entry that it becomes; 0: it is a read */
    /* Called before it becomes an entry. True: it was refused, and has ended. NULL: nothing is refused */
    bool (*refuse)(struct replica *replica, struct pending *request);
    void (*act)(struct replica *replica, struct pending *request); /* the leader does it; no entry, and no read */
    const char *(*encode)(
        struct slice args,
        struct buffer *payload); /* makes the payload of the entry; returns why it cannot, or NULL */
};

/* When the next token expires (requests/access.c). UINT64_MAX: none does. */
struct token_expiry {
    uint64_t access_version; /* of the rows from which these were computed */
    uint64_t here_ms;        /* the first that is still valid by this node's clock */
    uint64_t in_log_ms;      /* the first that is still valid at the last applied entry */
};

/* The route by which commands reach the leader. A new leader or a reconnect starts a new route (forward.c).
 *
 * Commands on one route stay in order, but a command on a new route could overtake them. So order.c holds a client's
 * commands back while it has unanswered ones on an older route.
 */
struct leader_route {
    uint32_t now;   /* The number of the present route. */
    uint64_t since; /* The boot_ms when it began. */
    bool differ;    /* Commands on an older route may still be unanswered. */
};

/* A client that follows a live query: it hears of the answers (live.c). */
struct live_follower {
    struct owned owned; /* by the client: the context of env.live_begin */
    uint32_t query;     /* the number of its query */
    uint32_t home;      /* the number of its user's own query; `query` differs while it follows a shared one */
    struct live_follower *next, *before; /* of the same query; NULL: none */
    uint64_t request;                    /* as env.live_begin set it */
    uint64_t told;                       /* the hash of the answer that it has */
    raft_index index;                    /* the latest at which that answer was computed */
    struct live_base *base;              /* that answer, if a patch can start from it */
    uint64_t awaited;                    /* the live_step.attempt_turn of the attempt that waits for its result */
    bool patches, steps;                 /* the options of its request */
    bool behind;                         /* it did not take the last one */
};

/* A client that has new results, and waits to hear that all of its results show one state (replica/live_steps.h).
 *
 * Under constant writes, queries that run at their own pace may never agree. So the queries of a client that has waited are
 * run together, in one job. Until the next such attempt, the client gets no other results of them.
 */
struct live_step {
    struct owned owned; /* by the client */
    struct live_step *next;
    raft_index index; /* The index of the last result that the client got. */
    uint32_t attempts;
    uint64_t attempt_at;   /* The boot_ms from which the next attempt may begin. */
    uint64_t attempt_turn; /* live_queries.turns at the last attempt. */
    raft_index pinned;     /* The index at which that attempt runs; 0 until its first result. */
};

/* Whose query it is. Each has its own queue and its own part of the node. */
enum live_kind { LIVE_OF_TOKEN, LIVE_OF_USER, LIVE_OF_GUEST, LIVE_KINDS };

enum live_state {
    LIVE_QUIET,   /* nothing that it has read was changed */
    LIVE_WAITING, /* to run, in the queue `waiting` */
    LIVE_RUNNING,
    LIVE_PAUSING /* it has just run, and will not run again at once: in the queue `pausing` */
};

/* A query that clients follow. Those who ask the same share it. */
struct live_query {
    enum live_state state;
    bool hit;            /* what it reads was changed after its last run began */
    bool tracked;        /* its last run has answered, and the machine has reported every change since */
    uint32_t asking;     /* new followers who wait for their first answer */
    struct buffer bytes; /* its name, its arguments, the ticket of the user for whom it runs */
    uint32_t name_size;
    uint32_t ticket_size;
    enum live_kind kind;
    bool shared;         /* end users of one kind follow it together; in place of a ticket it has the kind */
    uint32_t residents;  /* followers whose `home` it is */
    uint64_t queued;     /* live_queries.visitor_turns when it began to wait. */
    uint32_t cost;       /* The cost of its last run. */
    uint16_t visitor;    /* The slot of its user's account in live_queries.accounts. */
    uint16_t payer;      /* The slot of the account that pays for its current run. */
    uint16_t user_slot;  /* in live_queries.accounts */
    bool by_name;        /* its last argument is a map of arguments by name (requests/names.c) */
    bool of_tasks;       /* at its last answer, it was a query that the host adds to a service with tasks */
    bool costly;         /* Its current run counts in live_lane.costly. */
    bool migrating;      /* its last run found the mount busy */
    uint64_t begun_turn; /* live_queries.turns when its last run began */
    struct live_follower *followers;
    uint64_t late_at;     /* boot_ms by which it must have run, since it was hit; 0: it has run */
    uint64_t pause_until; /* boot_ms */
    uint64_t failure;     /* the hash of the error of its last run; 0: none */
    uint32_t next;        /* the number of the next one in its queue, or among the free ones; 0: none */
    uint32_t next_alike;  /* the same among those in its bucket */
};

enum { LIVE_BUCKETS = 4096 };

struct live_queue {
    uint32_t first, last; /* numbers; 0: none */
};

/* What the users and visitors (net/client/fair.h) with one hash hold and owe. */
struct live_account {
    uint64_t paid_at_us; /* The boot time at which user_rate has paid for the visitor's runs. */
    uint64_t turn_ended; /* live_queries.visitor_turns when the visitor last used up a turn. */
    uint32_t turn_cost;  /* The expected cost of the runs that it has begun since. */
    uint32_t of_visitor; /* The visitor's subscriptions. */
    uint32_t of_user;    /* The user's subscriptions. */
};

/* The runs of one kind of query. */
struct live_lane {
    struct live_queue waiting; /* the queries in LIVE_WAITING */
    size_t running;
    size_t costly;       /* Those of the running ones whose last run cost a whole turn. */
    uint64_t free_at_us; /* the boot time until which its runs have used up its share of instructions */
};

/* The live queries of this node's clients (live.c).
 *
 * The machine knows a query by its number, and reports the numbers whose rows an entry has changed. A query that is hit
 * while it runs keeps its `hit` flag and runs again, so its followers always get the latest answer in the end. A number is
 * reused only after the job that makes the machine forget it is on its way.
 *
 * Invariant: every run, and every new follower's first answer, has a request in the request table.
 */
struct live_queries {
    OWNED_BY(requests) struct live_query *queries; /* Indexed by number. Number 0 is not used. */
    size_t count, capacity;
    uint32_t free;                        /* The first free number, or 0. */
    OWNED_BY(requests) uint32_t *buckets; /* A hash table of the queries by their `bytes`, or NULL. */
    struct live_lane lanes[LIVE_KINDS];
    struct live_queue pausing;                        /* The queries in LIVE_PAUSING. */
    OWNED_BY(requests) struct live_account *accounts; /* Indexed by a 16-bit hash, or NULL. */
    uint64_t visitor_turns;                           /* Counts the turns that visitors have used up. */
    uint32_t sampled;                                 /* The last query that make_room looked at. */
    raft_index code_index;                            /* The applied index when `all_hit` was last set. */
    size_t bytes;                                     /* The sum of all queries' `bytes.size`. */
    bool all_hit;                                     /* The code, a limit or the whole state has changed. */
    struct buffer ended; /* The numbers that the machine has yet to forget, as uint32_t. */
    uint64_t serial;     /* The serial of the last answer (struct replica_live). */

    struct owners bases; /* Finds a struct live_base by its hash. */
    size_t base_bytes;
    struct owners step_of; /* Finds the struct live_step of a client. */
    struct live_step *steps;
    uint64_t turns; /* Counts live_turn. Runs that begin in one turn go to the machine together. */
    size_t extra;   /* Runs in progress that are `live_extra`. */

    struct owners clients; /* Finds the followers of a client. */
    size_t followers;
    size_t followers_max; /* replica_options.live_max */
    size_t asking;        /* New followers that wait for their first answer. */
    size_t behind;        /* Followers that had no space for their last answer. */
    uint64_t ask_at;      /* The boot_ms at which those are tried again. */
    /* The request table calls this in place of env.reply when a request for a live query ends. */
    void (*answered)(struct replica *replica, const struct pending *request, bool ok, uint64_t index,
                     struct slice value, struct slice unredacted);
};

/* Whether this node is current enough for its live queries and watches (streams.c). Times are boot_ms.
 *
 * A node that is cut off applies no entries, which looks to its clients like a quiet cluster. So it proves with
 * linearizable reads, the probes, that it is current, and ends its streams when it cannot.
 */
struct streams {
    size_t watches;             /* The number of open watches. */
    uint64_t probe_at;          /* When the next probe begins. */
    uint64_t stale_at;          /* When the streams end, unless a probe succeeds first. */
    uint64_t timeout_at;        /* The earliest deadline of a watch that waits for a probe. */
    uint64_t confirmed;         /* The request number of the latest probe that succeeded. */
    raft_index confirmed_index; /* The read index of that probe. */
    uint64_t ends;              /* How often the streams were ended. A watch ends when this changes. */
    bool ended_parked;          /* They last ended because this node parked. */
    uint64_t version;           /* Grows when watches have to read these fields again. */
};

/* What this node knows about tokens beyond its applied state (access.c). */
struct access_control {
    struct token_expiry expiry;
    bool tokens_unseen; /* The node joined with an empty log, and has not caught up with a leader since. */
    uint64_t undecided; /* The oldest request that waits until the leader has applied a change of its rights. */
    uint64_t deferred;  /* The oldest change of tokens or code that waits behind such a request. */
};

#endif
