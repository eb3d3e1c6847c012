/* tools/sim/swarm/lasting_faults.c - the last phase of a seed: a fault that never heals. A majority stays connected and
 * its disks answer, so it must commit each of several writes within a bound. spec/sim/README.md states the bound.
 * More nodes may then be taken out one by one, to compare what they report with what a client gets. */
#include <stdio.h>

#include "base/check.h"
#include "tools/sim/swarm/swarm_private.h"

enum {
    WRITES = 4,
    BOUND_ELECTIONS = 30,
    BOUND_SLOW_WRITES = 60,
    BOUND_MS = 4000,
    SLOW_ELECTIONS_MAX = 8, /* for one write of a slow disk */
    /* With BOUND_MS, until idle nodes know why a lost majority commits nothing: a slow write ends, and the next hangs. */
    STALL_ELECTIONS = SLOW_ELECTIONS_MAX + 10,
    STEP_MS = 20,
    FOREVER_MS = 1000000000
};

/* Those after SLOW_MAJORITY take one node out. */
enum lasting { SLOW_DISKS, SLOW_MAJORITY, HUNG_DISK, HUNG_START, CLOSED_PORT, NO_DIALLING, FROZEN, KINDS };
static const char *const names[KINDS] = {
    "slow disks",    "slow disks on a majority", "a hung disk",  "a hung start",
    "a closed port", "no outgoing links",        "a frozen node"};

/* If the victim leads, it ends with the longest log, so the others have a reason to wait for it. */
static void crash_all(struct swarm *swarm, uint32_t victim)
{
    for (uint32_t i = 0; i < swarm->field.nodes; i++)
        if (i != victim)
            replica_world_crash(swarm->world, i);
    (void)swarm_ask_rest(swarm, victim, swarm->election_ms);
    swarm_run_to(swarm, swarm_now(swarm) + swarm->election_ms);
    replica_world_crash(swarm->world, victim);
}

/* Returns the time that the fault adds to the bound. */
static uint64_t inject(struct swarm *swarm, enum lasting kind, uint32_t victim)
{
    struct replica_world *world = swarm->world;
    const uint32_t nodes = swarm->field.nodes;
    if (kind <= SLOW_MAJORITY) {
        const uint64_t ms = prng_between(&swarm->own_prng, 1, 2 * SLOW_ELECTIONS_MAX) * swarm->election_ms / 2;
        for (uint32_t i = 0; i < (kind == SLOW_DISKS ? nodes : nodes / 2 + 1); i++)
            replica_world_throttle(world, (victim + i) % nodes, (uint32_t)ms);
        return BOUND_SLOW_WRITES * ms;
    }
    if (kind == HUNG_DISK)
        replica_world_hang(world, victim, FOREVER_MS);
    if (kind == HUNG_START)
        replica_world_hang_start(world, victim);
    if (kind == FROZEN)
        replica_world_pause(world, victim, FOREVER_MS);
    replica_world_reject(world, kind == CLOSED_PORT);
    for (uint32_t i = 0; i < nodes; i++) {
        replica_world_cut(world, i, victim, kind == CLOSED_PORT);
        replica_world_cut(world, victim, i, kind == NO_DIALLING);
    }
    return kind == CLOSED_PORT ? RAFT_UNREACHABLE_MS : kind == HUNG_DISK || kind == HUNG_START ? RAFT_STALL_MS : 0;
}

/* Asks whichever node leads, until a write succeeds. */
static bool commits_within(struct swarm *swarm, uint64_t bound_ms)
{
    const uint64_t until = swarm_now(swarm) + bound_ms;
    uint32_t asked = REPLICA_WORLD_NOBODY;
    uint32_t request = 0;
    while (swarm->report->broken == NULL && swarm_now(swarm) < until) {
        const uint32_t leader = replica_world_leader(swarm->world);
        if (asked != REPLICA_WORLD_NOBODY && replica_world_reply(swarm->world, request).ok)
            return true;
        if (leader != REPLICA_WORLD_NOBODY && swarm_is_up(swarm, leader) &&
            (leader != asked || replica_world_settled(swarm->world, request))) {
            request = swarm_ask_rest(swarm, leader, (uint32_t)bound_ms);
            asked = leader;
            swarm->lasting.term = replica_world_look(swarm->world, leader).term;
        }
        swarm_run_to(swarm, swarm_now(swarm) + STEP_MS);
    }
    return false;
}

static bool survives_fault(struct swarm *swarm, char *what, size_t what_size)
{
    struct prng *prng = &swarm->own_prng;
    const uint32_t nodes = swarm->field.nodes;
    const enum lasting kind = nodes < 3 ? SLOW_DISKS : (enum lasting)prng_below(prng, KINDS);
    const bool crashes = prng_below(prng, 2) == 0;
    uint32_t victim = replica_world_leader(swarm->world);
    if (victim == REPLICA_WORLD_NOBODY || prng_below(prng, 4) == 0)
        victim = (uint32_t)prng_below(prng, nodes);
    if (crashes) {
        crash_all(swarm, victim);
        swarm_start_all(swarm, REPLICA_WORLD_NOBODY);
    }
    const uint64_t bound_ms =
        BOUND_MS + (uint64_t)BOUND_ELECTIONS * swarm->election_ms + inject(swarm, kind, victim);
    swarm->lasting = (struct lasting_faults){.bound_ms = bound_ms, .out = kind > SLOW_MAJORITY ? 1u << victim : 0};
    snprintf(what, what_size, "a healthy majority commits nothing for %llu ms, with %s (node %u)%s",
             (unsigned long long)bound_ms, names[kind], victim + 1, crashes ? " after a crash of all nodes" : "");
    for (int i = 0; i < WRITES; i++) {
        if (!commits_within(swarm, bound_ms))
            return false;
        swarm_run_to(swarm, swarm_now(swarm) + prng_below(prng, swarm->election_ms));
    }
    return true;
}

void swarm_run_lasting_fault(struct swarm *swarm)
{
    char what[200];
    char text[SWARM_BROKEN_BYTES];
    /* The phase needs all nodes as voters, and a history that no older disk has cut. */
    if (swarm->report->broken != NULL || swarm->puts_back || swarm->options.churn != 0 || !swarm_is_whole(swarm))
        return;
    swarm->report->phase = "lasting fault";
    if (survives_fault(swarm, what, sizeof what) || swarm->report->broken != NULL)
        return;
    swarm_say_nodes(swarm, what, text);
    swarm_broke(swarm, text);
}

/* Returns how long the nodes that are left need for the log jobs that they have now. A hang spares those jobs, and a slow
 * disk may have several. */
static uint64_t backlog_ms(const struct swarm *swarm)
{
    uint64_t until = swarm_now(swarm);
    for (uint32_t i = 0; i < swarm->field.nodes; i++) {
        const uint64_t own = replica_world_look(swarm->world, i).log_until;
        if (!(swarm->lasting.out & 1u << i) && own > until)
            until = own;
    }
    return until - swarm_now(swarm);
}

bool swarm_lose_another_node(struct swarm *swarm)
{
    struct lasting_faults *lasting = &swarm->lasting;
    const uint32_t nodes = swarm->field.nodes;
    const uint32_t left = nodes - (uint32_t)__builtin_popcount(lasting->out);
    const uint64_t stall_ms = backlog_ms(swarm) + BOUND_MS + (uint64_t)STALL_ELECTIONS * swarm->election_ms;
    uint32_t victim = (uint32_t)prng_below(&swarm->own_prng, nodes);
    CHECK(left > 0);
    while (lasting->out & 1u << victim)
        victim = (victim + 1) % nodes;
    lasting->out |= 1u << victim;
    if (prng_below(&swarm->own_prng, 3) == 0)
        replica_world_crash(swarm->world, victim);
    else
        replica_world_hang(swarm->world, victim, FOREVER_MS);
    return commits_within(swarm, (left - 1) * 2 > nodes ? lasting->bound_ms + RAFT_STALL_MS : stall_ms);
}

bool swarm_write_after_election(struct swarm *swarm)
{
    for (uint32_t i = 0; i < swarm->field.nodes; i++)
        if (!(swarm->lasting.out & 1u << i) && replica_world_look(swarm->world, i).term > swarm->lasting.term)
            return commits_within(swarm, swarm->lasting.bound_ms + RAFT_STALL_MS);
    return false;
}
