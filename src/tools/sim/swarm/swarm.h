/* tools/sim/swarm/swarm.h - one seed of the simulator: clients and faults on a world of replicas, then all is mended, and it
 * must come back.
 *
 * The seed draws the cluster, the faults that are on, and how often they strike. (Swarm testing: few faults at a time
 * find more than all of them always.) It also draws a script of strikes: when, which fault, on which node, how long.
 * The script is drawn before anything runs, so it can be shortened and run again. Three phases: faults; mending (nodes
 * that are down are started again, unless their disks lost promised data); liveness, with a bound: one leader, all
 * applied the same, a fresh write commits. Then the workload says whether the clients saw what they may see.
 */
#ifndef TOOLS_SIM_SWARM_SWARM_H
#define TOOLS_SIM_SWARM_SWARM_H

#include "base/prng.h"
#include "tools/sim/cluster/world.h"

enum { SWARM_CLIENTS_MAX = 64, SWARM_STRIKES_MAX = 4096, SWARM_LUA_BYTES_MAX = 64 * 1024 * 1024 };

/* One event of the fault script. Times are ms after the service first answered. */
struct strike {
    uint32_t at;
    uint32_t fault; /* its place in the table (tools/sim/swarm/faults.h) */
    uint32_t node, peer;
    bool leader;     /* strikes the leader then, in place of `node` */
    uint32_t amount; /* its meaning depends on the fault */
    uint32_t lasts;
};

/* How a client's request ended. */
enum swarm_outcome {
    SWARM_OK,
    SWARM_REFUSED, /* certainly without effect */
    SWARM_UNKNOWN
};

/* The clients' requests, and the checks of what they may see. */
struct workload {
    void *context;
    bool refusals_answer; /* a refusal that came through the log shows as well as an ok that the service answers */
    /* The next request of `client` (from 1): false: it pauses. `name` and `args` (one MessagePack list) come empty. */
    bool (*next)(void *context, uint32_t client, uint64_t now_ms, struct prng *prng, struct buffer *name,
                 struct buffer *args, bool *query);
    /* NULL; or returns the caller of the request that `next` returned last, until the next one. */
    struct slice (*caller)(void *context);
    /* It ended so, from `began` to reply->at. */
    void (*ended)(void *context, uint32_t client, uint64_t began, enum swarm_outcome outcome,
                  const struct replica_world_reply *reply);
    /* NULL; or called for each request that begins, from the workload or a script. Then requests are kept, and may be
     * scripted. `ticket`: its session and caller, as request_pack_ticket writes them. */
    void (*begun)(void *context, uint32_t client, struct slice name, struct slice args, struct slice ticket,
                  bool query);
    /* NULL; or whether this command takes a session: then its client opens one first, and asks again until it knows. */
    bool (*demands_session)(void *context, struct slice name);
    /* NULL; or asked after each request: NULL, or what is wrong already, valid as long as the context. */
    const char *(*wrong)(void *context);
    /* NULL: the service has one version; or an operator asks the node to deploy another, `amount` (any) says which. */
    void (*deploy)(void *context, struct replica_world *world, uint32_t node, uint32_t amount);
    /* NULL; or lets workers act, every few ms during the faults. Once the cluster has recovered, it is called with `healed` until
     * it returns false. */
    bool (*work)(void *context, struct replica_world *world, uint32_t nodes, bool healed);
    /* After the liveness phase. NULL, or what is wrong, valid as long as the context. */
    const char *(*verdict)(void *context, struct replica_world *world, uint32_t node);
};

/* A request by script. */
struct swarm_request {
    uint32_t at;     /* ms after the swarm began; later if its client is still busy then */
    uint32_t client; /* from 1 */
    uint32_t node;   /* passed over if that one is down then */
    uint32_t timeout_ms;
    bool forward;
    bool query;
    /* The client repeats its last request, for it does not know how that ended; passed over if it does know */
    bool again;
    struct slice name, args;
    struct slice caller; /* its user and claims, as a ticket without a session; empty: none */
};

struct swarm_options {
    uint64_t seed;
    uint32_t nodes;               /* 0: drawn */
    uint32_t clients;             /* at most SWARM_CLIENTS_MAX */
    uint32_t commands_per_second; /* of all clients together, as far as answers allow */
    uint32_t fault_ms;            /* length of the first phase */
    uint32_t churn; /* 0; or members come and go, of 7 nodes: 1: as operators want, 2: a policy decides, too */
    bool spares;    /* with churn, for a user's policy: `nodes` counts, and operators only invite those that join */
    bool format;    /* a user's format is tried, so every seed takes snapshots */
    uint32_t wear;  /* not 0: logs and snapshots of all nodes are damaged, again and again */
    bool streams;   /* clients have live queries and watches; else only in every tenth seed */
    uint64_t faults;      /* one bit a fault: those that may be on */
    struct slice bundles; /* the service: a MessagePack list; borrowed */
    bool invariants;      /* hold every machine against the modules' invariants */
    struct workload workload;
    /* Not NULL: in place of what the workload would think of, in order of time; borrowed. The first phase begins at
     * form_ms then, and nothing fresh is asked after mending. */
    const struct swarm_request *requests;
    size_t requests_count;
    uint32_t form_ms;
};

struct swarm_report {
    const char *broken; /* NULL; or what was found, valid until the swarm is freed */
    const char *phase;
    uint64_t events;
    uint64_t ms; /* simulated */
    uint64_t ok, refused, unknown;
    char refusal[200]; /* the first that an entry gave: code and message */
    uint64_t strikes;
    uint32_t nodes;            /* as drawn */
    uint32_t form_ms;          /* when the first phase began, after the swarm */
    uint64_t committed;        /* the last index */
    uint64_t taken, installed; /* snapshots */
    uint32_t asked, granted, joined, removed,
        lost;               /* with churn: changes asked for, granted; nodes that came, went, lost their disks */
    uint32_t worn;          /* with wear: strikes on logs */
    uint32_t erased;        /* those that may have left no evidence */
    uint32_t rotted;        /* and on snapshots */
    uint32_t refusals;      /* a node refused to start, and its files were put back */
    uint32_t rescues;       /* too much was destroyed, and the files of all nodes were put back */
    uint32_t streams_ended; /* live queries that a node ended because it was not current */
    uint32_t events_watched;
    uint64_t hash; /* of everything that happened */
};

struct swarm;

struct swarm *swarm_new(const struct swarm_options *options);
void swarm_free(struct swarm *swarm);

/* The script, in order of time; *count may be lowered and strikes changed before swarm_run. */
struct strike *swarm_script(struct swarm *swarm, size_t **count);

/* Runs all phases, once. */
void swarm_run(struct swarm *swarm, struct swarm_report *report);

/* After swarm_run of the simulator's own service: injects a fault that never heals, and requires that writes go on. It sets
 * `phase` and `broken` in that run's report. */
void swarm_run_lasting_fault(struct swarm *swarm);

/* After that phase, while writes are served: crashes one more node, or hangs its disk, for ever. Returns true as soon as a
 * write is served, and false if none is. */
bool swarm_lose_another_node(struct swarm *swarm);

/* Asks for another write if an election has begun since the last one. Returns true if one has, and the write is served. */
bool swarm_write_after_election(struct swarm *swarm);

/* How often a fault has struck, by its place. */
uint32_t swarm_struck(const struct swarm *swarm, size_t fault);

/* Returns the requests so far, in order of time; valid until the swarm runs or is freed. */
const struct swarm_request *swarm_requests(struct swarm *swarm, size_t *count);

struct replica_world *swarm_world(struct swarm *swarm);

#endif
