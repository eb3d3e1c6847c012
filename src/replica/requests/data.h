/* replica/requests/data.h - what struct replica keeps of requests: data alone.
 *
 * A part of replica/replica_private.h, which includes it.
 */
#ifndef REPLICA_REQUESTS_DATA_H
#define REPLICA_REQUESTS_DATA_H

#include "base/owners.h"
#include "replica/replica.h"
#include "replica/shared/owner.h"

struct pending;

/* A request to the host (admin_requests.c). */
struct admin_request {
    const char *name;
    uint8_t kind;    /* the kind of the entry that it becomes; 0: it is a read */
    bool reads_bare; /* without arguments it is a read, too */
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

/* How commands reach the leader (forward.c). */
struct leader_route {
    uint32_t now;   /* the number of the present way */
    uint64_t since; /* boot_ms */
    bool differ;    /* commands that went an older one may have no answer yet */
};

/* A client that follows a live query: it hears of the answers (live.c). */
struct live_follower {
    struct owned owned;                  /* by the client: the context of env.live_begin */
    uint32_t query;                      /* the number of its query */
    struct live_follower *next, *before; /* of the same query; NULL: none */
    uint64_t request;                    /* as env.live_begin set it */
    uint64_t told;                       /* the hash of the answer that it has */
    raft_index index;                    /* of that answer */
    bool behind;                         /* it did not take the last one */
};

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
    uint32_t asking;     /* new followers who wait for their first answer */
    struct buffer bytes; /* its name, its arguments, the user for whom it runs */
    uint32_t name_size;
    uint32_t user_size;
    bool by_name; /* its only argument is a map of all by name (requests/names.c) */
    struct live_follower *followers;
    uint64_t late_at;     /* boot_ms by which it must have run, since it was hit; 0: it has run */
    uint64_t pause_until; /* boot_ms */
    uint32_t next;        /* the number of the next one in its queue, or among the free ones; 0: none */
    uint32_t next_alike;  /* the same among those in its bucket */
};

enum { LIVE_BUCKETS = 4096 };

struct live_queue {
    uint32_t first, last; /* numbers; 0: none */
};

struct live_queries {
    OWNED_BY(requests) struct live_query *queries; /* by number; that at 0 is not used */
    size_t count, capacity;
    uint32_t free;
    OWNED_BY(requests)
    uint32_t *buckets; /* LIVE_BUCKETS of them, by the hash of `bytes`; NULL: there were no live queries yet */
    struct live_queue waiting, pausing;
    size_t running;
    size_t followers;
    size_t asking;         /* new followers of all queries that wait for their first answer */
    uint64_t serial;       /* of the last answer (struct replica_live) */
    struct owners clients; /* of the followers */
    size_t behind;         /* followers that are */
    size_t bytes;          /* of all queries */
    bool all_hit;          /* the services' code, a limit or the whole state is another */
    struct buffer ended;   /* numbers that the machine is yet to forget: uint32_t each */
    uint64_t ask_at;       /* boot_ms at which followers that are behind are asked again */
    /* Called in place of env.reply when a request for a live query ends */
    void (*answered)(struct replica *replica, const struct pending *request, bool ok, uint64_t index,
                     struct slice value);
};

/* Whether this node is current enough for its live queries and watches (streams.c). Times are boot_ms. */
struct streams {
    size_t watches;             /* that are open */
    uint64_t probe_at;          /* when the next probe begins */
    uint64_t stale_at;          /* when the streams end, unless a probe succeeds first */
    uint64_t timeout_at;        /* the earliest deadline of a watch that waits for a probe */
    uint64_t confirmed;         /* the request number of the latest probe that succeeded */
    raft_index confirmed_index; /* its read index */
    uint64_t ends;              /* how often the streams were ended */
    bool ended_parked;          /* the last time, it was because this node parked */
    uint64_t version;           /* grows when watches have to look at these fields again */
};

/* What this node knows about tokens beyond its applied state (access.c). */
struct access_control {
    struct token_expiry expiry;
    bool tokens_unseen; /* The node joined with an empty log, and has not caught up with a leader since. */
    uint64_t undecided; /* The oldest request that waits until the leader has applied a change of its rights. */
    uint64_t deferred;  /* The oldest change of tokens or code that waits behind such a request. */
};

#endif
