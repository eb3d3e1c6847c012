/* replica/requests/data.h - what struct replica keeps of requests: data alone.
 *
 * A part of replica/replica_private.h, which includes it.
 */
#ifndef REPLICA_REQUESTS_DATA_H
#define REPLICA_REQUESTS_DATA_H

#include "base/owners.h"
#include "replica/replica.h"

#define READ_UNASKED UINT64_MAX /* as a read_id: a lease will do, and the core has not been asked yet */

enum { READ_FAR_ENTRIES = 10000 }; /* a follower that is so far behind the leader has it answer queries */

struct pending;

enum request_state {
    REQUEST_FREE,
    REQUEST_WAITING,  /* for a leader, a link, or the service's code */
    REQUEST_PROPOSED, /* in the batch of this turn, or in the log at `index` */
    REQUEST_READING,  /* for a read index, then until the entry there is applied */
    REQUEST_QUERYING, /* at the machine */
    REQUEST_SNAPSHOT, /* until a snapshot counts that includes the entry `read_id` */
    REQUEST_REBUILD,  /* until another state is in place */
    REQUEST_ROT,      /* at the machine */
    REQUEST_TRANSFER, /* until `peer` leads */
    REQUEST_PIECE,    /* at the transfer thread */
    REQUEST_FORWARDED /* at the leader `peer` */
};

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

#define ACCESS_UNSEEN UINT64_MAX

/* A request in progress (shared/request_table.h). */
struct pending {
    enum request_state state;
    uint32_t generation; /* the upper half of its token */
    uint64_t client;     /* for env.reply; with an origin: that member's own number */
    node_id origin;      /* the member that forwarded it to this node; 0: a client asked here */
    uint64_t deadline;   /* boot_ms */
    uint64_t number;     /* requests that came later have greater ones */
    uint64_t sender;     /* the client whose commands keep their order (order.h); 0: none does */
    uint32_t way;        /* REQUEST_FORWARDED: the number of the way that it went */
    uint32_t timeout_ms; /* as its client gave it */
    raft_index index;    /* of its entry; 0: it has none */
    raft_term term;      /* of that entry */
    uint64_t read_id;    /* REQUEST_SNAPSHOT: the entry that the snapshot must include */
    node_id peer;        /* REQUEST_FORWARDED, REQUEST_TRANSFER: the other node */
    bool batch;
    bool query_only;     /* a command is refused */
    bool stale;          /* a read: this node's present state is enough */
    bool lease;          /* a read: a lease will do */
    bool forward;        /* its client allows that another node answers */
    bool is_query;       /* it is known to be a query */
    bool looks_query;    /* forwarded: by the code that this node knows, it is a query */
    bool once;           /* it has a session: it runs once, however often it is sent */
    bool dry_run;        /* a command whose changes are undone: the leader reads */
    bool snapshot;       /* tidelock.snapshot: it reads first, so that the snapshot has what was acknowledged */
    bool by_name;        /* its argument is a map of all arguments by name, and not placed yet (requests/names.h) */
    bool ready;          /* tidelock.ready: a read that this node alone answers */
    bool probe;          /* the same read on behalf of this node's streams (streams.h) */
    bool maybe_executed; /* an earlier attempt of it may have had an effect */
    bool is_long;        /* a query that has exceeded its slice before */
    bool crossed;        /* forwarded: `peer` has made a new link since, and may have answered on the old one */
    /* Forwarded, and the link to `peer` broke: its answer may still come until then (boot_ms); 0: it did not break */
    uint64_t doubtful_until;
    /* Its row in the table of requests to the host; NULL: the service has to know it */
    const struct admin_request *host;
    uint32_t live;         /* it is for the live query of this number; 0: for none */
    uint64_t known;        /* the hash of the answer that the new follower of a live query has; 0: none */
    raft_index live_since; /* the index of that answer */
    /* replica->access_version, when this node admitted it; ACCESS_UNSEEN: only the node that forwarded it has */
    uint64_t access_version;
    uint64_t user_mark; /* as in struct request */
    enum request_anonymous anonymous;
    struct buffer bytes; /* its name, arguments and ticket; empty once it has an entry */
    uint32_t name_size;
    uint32_t args_size;
    uint32_t ticket_size;
    uint32_t answer_size; /* of an answer that was dropped because the client had no room for it; 0: none */
    uint32_t next_free;
};

/* How commands reach the leader (shared/ways.h). */
struct ways {
    uint32_t now;   /* the number of the present way */
    uint64_t since; /* boot_ms */
    bool differ;    /* commands that went an older one may have no answer yet */
};

/* An answer to the node that forwarded the request, until there is a link to it (shared/answers.c). */
struct kept_answer {
    node_id to;
    uint64_t until; /* boot_ms at which its client gives up */
    struct message_forwarded answer;
    struct buffer value;
};

struct answers {
    struct kept_answer *list;
    size_t count, capacity;
    size_t bytes;        /* bytes of the list and the values */
    uint64_t lost_until; /* boot_ms until which a client may wait for an answer that was dropped */
};

/* A proposal of this turn (log/proposals.c). */
struct proposal {
    uint64_t token; /* of its request; UINT64_MAX: this leader's own */
    uint8_t kind;
    size_t offset; /* where its payload begins in replica->batch_bytes */
    size_t size;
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
    bool by_name; /* its only argument is a map of all by name (requests/names.h) */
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

struct living {
    struct live_query *queries; /* by number; that at 0 is not used */
    size_t count, capacity;
    uint32_t free;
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

/* A query that waits until it may go to the machine (reads.c). */
struct read_wait {
    uint64_t token;
    uint64_t read_id; /* the number of the question: to the core, or to `leader` */
    raft_index index; /* the entry that must be applied first; 0: not known yet */
    node_id leader;   /* the node that was asked for the index (follower_read.c); 0: the own core */
    uint64_t told_at; /* boot_ms when that node answered */
    uint64_t now_ms;  /* the cluster time that the query shall see; 0: the time when it runs */
};

/* A follower asks for a read index (follower_read.c). */
struct read_ask {
    node_id peer;
    uint64_t id;      /* the follower's number of its question: the answer is for all questions up to it */
    uint64_t read_id; /* the number of the question to the core */
};

/* Reads by lease (lease.c). */
struct leasing {
    uint64_t fed_ms;    /* the drift that the core knows of */
    uint64_t noted_ms;  /* for how long this node may promise, by the identity on disk */
    uint64_t asked_ms;  /* the same in the identity that is being saved */
    uint64_t warned_ms; /* the limit when it was last looked at */
    bool saving;        /* that identity is being written */
    bool used;          /* the core may have promised in this life */
    uint64_t quiet_at;  /* boot_ms at which the last promise of an earlier life has run out */
};

#endif
