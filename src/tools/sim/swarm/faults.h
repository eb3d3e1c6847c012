/* tools/sim/swarm/faults.h - the table of faults: the effect of each on a world, how it is undone, how often it strikes.
 * Later features add rows. */
#ifndef TOOLS_SIM_SWARM_FAULTS_H
#define TOOLS_SIM_SWARM_FAULTS_H

#include "tools/sim/swarm/swarm.h"

/* The data that strikes need and keep. */
struct fault_field {
    struct replica_world *world;
    const struct workload *workload;
    struct prng prng; /* for what a strike finds only when it comes */
    uint32_t nodes;
    uint32_t delay_ms_max; /* as drawn, without faults */
    uint32_t write_ms_max, apply_ms_max, snapshot_ms_max;
    uint32_t cuts[REPLICA_WORLD_NODES_MAX][REPLICA_WORLD_NODES_MAX]; /* how many partitions cut this way now */
    bool destroyed[REPLICA_WORLD_NODES_MAX]; /* its disk lost what it promised; a minority of nodes, at most */
    /* the index of its last snapshot file that was damaged (snapshot_fault_strike); 0: none */
    uint64_t spoiled[REPLICA_WORLD_NODES_MAX];
    bool joining[REPLICA_WORLD_NODES_MAX]; /* it was not let in yet: a fault that ends does not start it */
    bool starved[REPLICA_WORLD_NODES_MAX]; /* its machine's memory ran out, so it is parked, or about to be */
    /* 1 more than the request by which an operator last wanted it rebuilt; 0: none */
    uint32_t rebuilds[REPLICA_WORLD_NODES_MAX];
};

struct fault {
    const char *name;  /* "crash" */
    const char *help;  /* one line */
    uint32_t every_ms; /* mean time between two strikes, where it is on; a seed draws a third to three times that */
    uint32_t lasts_ms; /* at most */
    uint32_t amount_max; /* drawn from 0 to this */
    void (*strike)(struct fault_field *field, const struct strike *strike);
    void (*mend)(struct fault_field *field, const struct strike *strike); /* NULL: nothing to undo */
    enum { FAULT_ANY, FAULT_OWN, FAULT_DESTROYS, FAULT_ENDS } sort; /* fault_is_own, fault_destroys, fault_ends */
};

/* True while an operator waits for the answer to a `rebuild` of this node. */
bool faults_rebuilds(const struct fault_field *field, uint32_t node);

/* A node that is parked because its memory ran out is started again. */
void faults_feed(struct fault_field *field, uint32_t node);

enum { FAULTS_MAX = 64 };

size_t faults_count(void);
const struct fault *fault_at(size_t place);
/* Whether the fault needs the simulator's own service. Other services have no versions to deploy, and there a node
 * that parks is a failure. */
bool fault_is_own(size_t place);
/* Whether the fault is about nodes that end well. Such faults need the simulator's own service, and have seeds of
 * their own. */
bool fault_ends(size_t place);
/* Whether the fault destroys data that a disk had reported as durable. */
bool fault_destroys(size_t place);
/* Returns the place of the fault of this name; faults_count(): there is none. */
size_t fault_named(const char *name);

/* Another leader: amount % (nodes + 1) is its id, 0: the voter that lacks least. It may be dead, cut off or parked. */
void operator_hand_over(struct fault_field *field, const struct strike *strike);
/* Sends SIGTERM, as in a rolling restart, if all other nodes are up, and know who leads. The node is started again once
 * it has ended. */
void operator_restart(struct fault_field *field, const struct strike *strike);

enum { TIGHT_MEMORY_MS_MAX = 5000 };

/* Begins a snapshot that keeps its view for as long as the strike lasts. With the amount 0, all nodes begin one. */
void tight_memory_strike(struct fault_field *field, const struct strike *strike);

enum { SNAPSHOT_FAULT_AMOUNTS = 8 };

/* Spoils the newest snapshot of a node that runs: a byte, a stretch, its head, or its end. In half of the strikes the node
 * crashes then, and so finds it at its start. */
void snapshot_fault_strike(struct fault_field *field, const struct strike *strike);

/* Whether the node runs with a state, and its newest snapshot is whole, if it has one. */
bool snapshot_fault_healed(struct fault_field *field, uint32_t node);

#endif
