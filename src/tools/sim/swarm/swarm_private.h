/* tools/sim/swarm/swarm_private.h - what swarm.c and swarm_clients.c share. Private to sim/. */
#ifndef TOOLS_SIM_SWARM_SWARM_PRIVATE_H
#define TOOLS_SIM_SWARM_SWARM_PRIVATE_H

#include "tools/sim/swarm/faults.h"
#include "tools/sim/swarm/swarm.h"
#include "wire/members.h"

struct client {
    uint64_t next_at; /* when it is looked at again; UINT64_MAX: never */
    bool busy;
    uint32_t request;
    uint32_t node; /* that has it */
    uint64_t began;
    bool query;
    bool unknown;    /* how its last request ended */
    size_t last;     /* its last request that was kept, plus 1 */
    size_t scripted; /* its next one of options.requests */
    /* With sessions: */
    char session[REQUEST_SESSION_MAX]; /* the text of its session */
    size_t session_size;               /* 0: it has none */
    uint64_t ttl_ms;
    uint64_t seq;                     /* of its last command there */
    bool opening;                     /* it waits for a session, */
    bool limiting;                    /* or that a limit is changed */
    bool ticketed;                    /* its request has a session */
    bool again;                       /* repeats its request as soon as a node is up */
    bool maybe_executed;              /* an earlier attempt may have had an effect */
    uint32_t attempts;                /* so far */
    uint32_t timeout_ms;              /* of its request */
    struct buffer name, args, caller; /* of its request */
    struct buffer owner;              /* the end user who opened its session; empty: none did */
};

/* A request that was made: name, args and caller lie in swarm.made. */
struct made {
    struct swarm_request request; /* except for these three */
    size_t name_offset, args_offset, caller_offset;
};

/* A node of the world, in a seed with churn. */
struct churn_slot {
    node_id id;
    bool in;          /* it was let in once, or formed the cluster: it may be started */
    uint32_t request; /* its join */
};

/* Members that come and go (churn.c). */
struct churn {
    struct prng prng;
    uint64_t next_at;
    uint32_t request;      /* the operator's */
    uint64_t unsure_until; /* it may have had an effect yet to be seen */
    uint64_t unsure_index; /* the commit index when its outcome became unknown */
    node_id last_id;
    uint32_t absent;       /* with spares: a bit for each node that is kept down, */
    uint64_t absent_until; /* until then */
    struct churn_slot slots[REPLICA_WORLD_NODES_MAX];
    struct members members; /* as the leader has them, when it was looked at last */
    struct members known;   /* as another node has them */
    uint32_t asked, granted, joined, removed, lost;
};

enum { SWARM_FOLLOWERS = 12, SWARM_WATCHERS = 6, SWARM_STREAMS_STEP_MS = 100, SWARM_BROKEN_BYTES = 3000 };

/* The faults that never heal (lasting_faults.c). */
struct lasting_faults {
    uint64_t bound_ms; /* within which a healthy majority commits a write */
    uint64_t term;     /* of the leader that was asked for the last write */
    uint32_t out;      /* a bit for each node that they have taken out */
};

/* Clients with live queries and watches (swarm_streams.c). */
struct swarm_streams {
    struct prng prng;
    uint64_t step_at;                  /* UINT64_MAX: never */
    uint32_t laggard;                  /* the node whose machine is made to stand still, */
    uint64_t lag_until;                /* until then */
    bool resting;                      /* all followers read, and none leaves */
    uint32_t follows[SWARM_FOLLOWERS]; /* the last request of each, plus 1; 0: none yet */
    struct swarm_watcher {
        uint32_t watch; /* its last one */
        bool open;
        bool resumes; /* its next one starts at the position of `watch` */
    } watchers[SWARM_WATCHERS];
};

struct swarm {
    struct swarm_options options;
    struct prng prng;       /* of clients */
    struct prng watch_prng; /* of the watchman; the world has its own */
    struct prng own_prng;   /* of what only the simulator's own service is tried with */
    struct replica_world *world;
    struct fault_field field;
    uint32_t election_ms;
    uint64_t snapshot_ms; /* that fetching and reading one may take */
    bool sessions;        /* clients have some */
    bool leases;          /* and some read by lease, */
    bool leases_on;       /* now */
    uint32_t founders;    /* of the nodes */
    uint32_t voters;      /* a bit for each node; with churn, as of the last look at a leader */
    bool has_dead_member; /* it has lost its directory, and is not removed yet */
    bool early;           /* faults strike while the cluster forms, too */
    bool small_disks;     /* nodes have some */
    bool priorities;      /* nodes have some */
    bool upgrades;        /* nodes begin as a released version (rolling_upgrade.c) */
    bool upgraded;        /* all run the newest */
    bool limps;           /* in the end one node is ill for a while */
    bool puts_back;       /* and older copies of disks are put back */
    bool gentle;          /* operators restart nodes, and nothing else happens: no request may be lost */
    struct prng wear_prng;
    uint32_t wear_rarity; /* a log is damaged at one in so many looks of the watchman; 0: never */
    bool wear_blindly;    /* also while the cluster has no leader, or a node mends */
    bool wear_ends;       /* files are cut and removed, too */
    uint32_t failed_installs[REPLICA_WORLD_NODES_MAX]; /* of each node, at the last look */
    struct kept_files {                                /* of each node, from before some were removed */
        struct directory *files;
        uint32_t sound_starts; /* of the node until then; after another one the files are out of date */
    } kept[REPLICA_WORLD_NODES_MAX];
    struct strike *script;
    size_t script_count;
    size_t next_strike;
    struct strike *active; /* struck, to be mended */
    size_t active_count;
    uint32_t struck[FAULTS_MAX];
    uint64_t began;
    uint64_t script_began;
    uint64_t watch_at;
    uint64_t work_at; /* when workers act next */
    struct client clients[SWARM_CLIENTS_MAX];
    struct buffer name, args;
    uint64_t answers; /* of the service: ok, or what counts as such */
    struct made *list;
    size_t list_count, list_capacity;
    struct buffer made;
    struct swarm_request *requests; /* swarm_requests */
    struct churn churn;
    struct lasting_faults lasting;
    struct swarm_streams streams;
    struct swarm_report *report;
    char broken[SWARM_BROKEN_BYTES];
};

/* swarm.c */
void swarm_broke(struct swarm *swarm, const char *what);
void swarm_say_nodes(const struct swarm *swarm, const char *what, char text[SWARM_BROKEN_BYTES]);
/* Until then, in virtual ms. */
void swarm_run_to(struct swarm *swarm, uint64_t at);
/* Runs for `ms`; clients keep asking meanwhile. */
void swarm_run_load(struct swarm *swarm, uint64_t ms);
/* Clients that are due. */
void swarm_step_clients(struct swarm *swarm, bool may_begin);

/* ill_node.c: the phase of that name. */
void swarm_limp(struct swarm *swarm);
/* All nodes are up, and none is parked. */
bool swarm_is_whole(const struct swarm *swarm);
/* Starts the nodes that are down, but for that one. */
void swarm_start_all(struct swarm *swarm, uint32_t but);
/* Asks the node for a command that changes nothing; -> its number. */
uint32_t swarm_ask_rest(struct swarm *swarm, uint32_t node, uint32_t timeout_ms);

/* faults.c: whether snapshot files are damaged in this seed; if so, has nodes take some, and read them again. */
bool swarm_spoils(const struct swarm *swarm);
void swarm_spoils_begin(struct swarm *swarm, struct replica_world_options *how);
/* Whether worn_logs.c damages snapshots in this seed. */
bool swarm_wears_snapshots(const struct swarm *swarm);

/* faults.c: whether views have a tiny room in this seed: in every nineteenth, and whenever the fault is asked for. */
bool swarm_has_tight_memory(const struct swarm *swarm);

/* tight_memory.c, for those seeds: draws the rooms. Call it before the first start. */
void swarm_tight_memory_begin(struct swarm *swarm);
/* Returns true, and describes it in `what`, if a node is parked and no other fault explains that. */
bool swarm_find_needless_parking(const struct swarm *swarm, char *what, size_t what_size);

/* worn_logs.c: before the first start; at each look of the watchman; restarts all nodes, so that they find what is left. */
void swarm_wear_begin(struct swarm *swarm);
void swarm_wear(struct swarm *swarm);
void swarm_find_wear(struct swarm *swarm);
void swarm_wear_free(struct swarm *swarm);
/* True if the files of a node are damaged, or it has yet to get back what it has lost. */
bool swarm_is_worn(const struct swarm *swarm, uint32_t node);
/* Erases the last writes of a node that is down, unless it is worn. */
void swarm_erase(struct swarm *swarm, uint32_t node);
/* If the nodes cannot heal by themselves, stops them, puts their files back, and returns true. */
bool swarm_rescue(struct swarm *swarm);
/* True if a node mends its log, or has mended it, though no fault has damaged it. */
bool swarm_mends_in_vain(const struct swarm *swarm);
/* True if wear excuses that a node has ended with this line. Does what the manual asks of an operator then. */
bool swarm_wear_ends(struct swarm *swarm, uint32_t node, const char *why);

/* outages.c: stalls the leader's links to some nodes, so that a bare majority may have the next entries. */
void swarm_outage_begin(struct swarm *swarm);
/* Crashes nodes, destroys the ends of their logs, and starts them. `recovered`: the cluster has settled since the last
 * outage. Returns true if the loss has left evidence, and a voter with an intact log was left down. */
bool swarm_outage_strike(struct swarm *swarm, bool recovered);

/* older_disks.c: the phase of that name. Returns whether a majority continues. */
bool swarm_put_back(struct swarm *swarm);

/* swarm_clients.c */
uint64_t swarm_now(const struct swarm *swarm);
bool swarm_is_up(const struct swarm *swarm, uint32_t node);
/* Each client's first request by script. */
void swarm_clients_begin(struct swarm *swarm);
/* Looks after the client, number from 0: it has an answer, or begins something. A script does not ask may_begin. */
void swarm_client_step(struct swarm *swarm, uint32_t number, bool may_begin);
/* One is waiting for an answer, or has yet to begin what the script says. */
bool swarm_clients_busy(const struct swarm *swarm);
void swarm_clients_free(struct swarm *swarm);

/* swarm_streams.c: whether this seed has clients with streams. Runs the world until `at`, while they act and are checked.
 * When all is at rest, waits until each has the present answer. Both return what is wrong; NULL: nothing. */
bool swarm_has_streams(const struct swarm *swarm);
const char *swarm_run_with_streams(struct swarm *swarm, uint64_t at);
const char *swarm_settle_streams(struct swarm *swarm);

/* churn.c */
void swarm_members_begin(struct swarm *swarm, uint32_t founders);
void swarm_members_step(struct swarm *swarm);
/* The phase "leaving": a member is removed while it stands still, and must end soon after it resumes. */
void swarm_leave(struct swarm *swarm);
/* Whether the node has something to be started with; whether it is a member, as the leader has it (without churn: all
 * are). */
bool swarm_may_start(const struct swarm *swarm, uint32_t node);
bool swarm_is_member(struct swarm *swarm, uint32_t node);
/* Whether it runs though it is no member any more, and another node could tell it so. */
bool swarm_is_left_over(struct swarm *swarm, uint32_t node);
/* Whether it ended because the cluster removed it, and is no member. */
bool swarm_has_left(struct swarm *swarm, uint32_t node);

/* rolling_upgrade.c: before the first start; before a later one; when all has been mended. */
void swarm_upgrade_begin(struct swarm *swarm);
void swarm_upgrade_start(struct swarm *swarm, uint32_t node);
void swarm_upgrade_all(struct swarm *swarm);
/* Why a node ended, or did not start: it was set back, and its snapshot is a newer version's. */
bool swarm_upgrade_ends(const struct swarm *swarm, const char *why);
/* Whether the state uses the newest rules, or a member that may not know them is gone for good. */
bool swarm_is_upgraded(const struct swarm *swarm);

#endif
