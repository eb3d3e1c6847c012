/* script/language/entry.h - what an entry, or a query, runs under: the replicated limits, and its own facts. And what
 * is counted of it.
 */
#ifndef SCRIPT_LANGUAGE_ENTRY_H
#define SCRIPT_LANGUAGE_ENTRY_H

#include "base/slice.h"
#include "state/tree.h"

enum { ROW_BYTES_MAX = 1024 * 1024 }; /* the most that row_bytes can be: any row that is stored fits */

/* The replicated limits. */
struct vm_limits {
    uint64_t budget;
    uint64_t depth;
    uint64_t key_bytes;
    uint64_t row_bytes;
    uint64_t args_bytes;
    uint64_t answer_bytes;
    uint64_t batch;           /* commands of one */
    uint64_t migrate_budget;  /* of one step of a migration */
    uint64_t quota;           /* bytes of the services' rows; 0: as many as there are */
    uint64_t state_bytes;     /* of memory for all rows (tree_footprint); the leader sets it; 0: no limit */
    uint64_t call_bytes;      /* of memory that a call holds (held.h); the leader sets it; 0: no limit */
    uint64_t timers;          /* that wait */
    uint64_t timer_bytes;     /* of one's arguments */
    uint64_t events;          /* of one entry, or of one timer */
    uint64_t event_bytes;     /* of all those */
    uint64_t sessions;        /* machine/apply/session.h */
    uint64_t session_answers; /* kept for one */
    uint64_t session_bytes;   /* of those */
    uint64_t lease_drift_ms;  /* reads by lease: how far clocks may drift apart in an election time-out; 0: none */
    uint64_t user_budget;     /* the budget of an end user's call, if it is below `budget` */
    uint64_t user_rate;       /* what an end user may spend in a second at one node: net/client/fair.h */
    uint64_t runtime;         /* by which rules it computes: script/language/runtime.h */
};

/* Each purpose has random numbers of its own (script/language/random_stream.h). Results depend on these values. */
enum vm_purpose { PURPOSE_ENTRY, PURPOSE_POLICY, PURPOSE_QUERY, PURPOSE_DRY_RUN };

struct vm_request {
    struct slice name;
    struct slice args;
};

/* The facts under which an entry or a query runs. */
struct vm_entry {
    uint64_t index;
    uint64_t term;
    uint64_t now_ms;
    uint64_t part; /* the number of a timer or hook within its entry; 0: the whole entry */
    uint64_t seed; /* a hash of the cluster's id, the index and the part, which any client can compute */
    /* The SHA256_BYTES of the cluster's secret, borrowed until vm_end. NULL for formats and workloads: their random numbers
     * follow from the seed alone, as all did before RULE_SECRET_RANDOM. */
    const uint8_t *secret;
    const struct vm_request *request; /* of a query or a dry run, borrowed likewise; NULL for others */
    enum vm_purpose purpose;
    uint32_t client;          /* not 0: a workload is asked what this client does next (tools/test/sim_hooks.h) */
    struct slice session;     /* of the client, borrowed until vm_end; no data: none */
    struct slice user;        /* the name of the client's token or of an end user, borrowed likewise; empty: none */
    struct slice claims;      /* of an end user, a MessagePack map, borrowed likewise; empty: none */
    struct slice traceparent; /* of a sampled command, borrowed likewise; tasks and flows keep it */
    struct slice results; /* for a workload, the MessagePack list of ctx.results, borrowed likewise; empty: none */
};

/* What the node needs to know of an end user's call. All zero for other callers. */
struct vm_usage {
    uint32_t cost;  /* the part of the budget that it spent */
    bool shareable; /* it read neither ctx.user nor ctx.claims, so any caller would get this answer */
};

/* A place to go back to, in the rows and in the events. */
struct vm_mark {
    tree_mark rows;
    size_t events_bytes;
    uint32_t events;
};

/* The work that calls caused in the host. Specs compare it with the calls' charges. */
struct vm_work {
    /* Rows and changes that loops and undo passed, slots of tables that were walked, items that were packed. */
    uint64_t steps;
    uint64_t bytes;    /* that Lua was given */
    uint64_t refusals; /* allocations that exceeded the bound of Lua's memory */
};

#endif
