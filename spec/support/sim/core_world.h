/* spec/support/sim/core_world.h - a stepper (tools/sim/cores/stepper.h) whose steps a seed orders, on virtual time.
 *
 * A seed draws how long messages, writes and snapshots take, which messages are lost or doubled, and how fast each
 * node's clock runs. Between two calls of core_world_run, the caller may order anything of the stepper: proposals,
 * crashes, changes of members. Whole replicas have a world of their own, tools/sim/cluster/world.h.
 */
#ifndef SPEC_SUPPORT_SIM_CORE_WORLD_H
#define SPEC_SUPPORT_SIM_CORE_WORLD_H

#include "tools/sim/cores/stepper.h"

struct core_world;

struct core_world_options {
    uint64_t seed;
    uint32_t nodes; /* 1..7 */
    /* how many nodes form the cluster, 0: all. The others wait with empty disks to become members */
    uint32_t voters;
    uint32_t loss; /* parts in a million, of messages */
    uint32_t duplication;
    uint32_t delay_ms_max; /* of a message, from 1: more than one gives reorder */
    uint32_t write_ms_max; /* of a write, from 1 */
    uint32_t fetch_ms_max; /* of a snapshot that was offered, from 1 */
    uint32_t fetch_loss;   /* parts in a million, of snapshots that were offered */
    uint32_t election_ms;  /* 10 or more */
    uint32_t heartbeat_ms;
    uint32_t drift; /* parts in a million, below 500000: each clock runs slower or faster by up to so much */
    uint32_t lease_drift_ms; /* 0: reads ask a majority */
    uint32_t stalls;         /* parts in a million, of messages that take up to four election timeouts */
    bool follow_priority;
    bool no_pre_vote;
    bool lossy_logs; /* as in struct stepper_options; a start then renews the node's links */
};

/* All nodes are up at first. */
struct core_world *core_world_new(const struct core_world_options *options);
void core_world_free(struct core_world *world);

/* Returns the stepper of the world, which owns it. */
struct stepper *core_world_stepper(struct core_world *world);

/* Runs for `ms` of virtual time. NULL, or what was found broken (static until the world is freed). */
const char *core_world_run(struct core_world *world, uint64_t ms);

/* Starts a node that is down. */
void core_world_start(struct core_world *world, node_id id);

/* Cuts or mends the way from one node to another; the sender's core may hear of it, as of a link that
 * breaks, and then of the new one. */
void core_world_cut(struct core_world *world, node_id from, node_id to, bool cut);

/* While a node is starved, each AppendEntries that is sent to it is lost. Elections still reach it. */
void core_world_starve(struct core_world *world, node_id id, bool starved);

/* The options, whose rates of faults and whose delays the caller may change between two runs. */
struct core_world_options *core_world_options(struct core_world *world);

/* Faults off, all ways mended, all nodes started; messages and writes take no longer than an election can bear: a tenth
 * of it. */
void core_world_heal(struct core_world *world);

/* The snapshots that cores took from a leader. */
uint64_t core_world_snapshots_taken(const struct core_world *world);

/* A hash over all that happened: the same seed gives the same. */
uint64_t core_world_hash(const struct core_world *world);

#endif
