/* tools/sim/swarm/ill_node.c - a cluster that limps: one node is ill for a while, and the others must serve on. See
 * tools/sim/swarm/swarm.h.
 *
 * The cluster is whole and at rest when this begins. Then one node dies, stands still, is cut off, hears nothing, is
 * not heard, is slow, or parks. Meanwhile an operator has leadership handed over, or ends the leader's process. The
 * leader must answer again within some election timeouts after the illness began. From then on it must always answer,
 * also while leadership is handed over: that takes no election. If a node is parked, all others end at last, and must
 * serve again as soon after they came back.
 */
#include <stdio.h>

#include "tools/sim/swarm/faults.h"
#include "tools/sim/disk/sim_disk.h"
#include "tools/sim/swarm/swarm_private.h"
#include "wire/pack.h"

enum {
    ELECTIONS = 12,  /* time-outs: until a leader serves after the illness began */
    SLACK_MS = 1500, /* and what writes and ways take */
    CALM_ELECTIONS = 3,
    HAND_OVERS = 2,
    OTHERS_ELECTIONS = 12, /* at most, for which the others are down */
    HAND_OVER_MS = 100,    /* one takes half an election time-out at most, so much, and some ways and writes: */
    HAND_OVER_WAYS = 20,
    HAND_OVER_WRITES = 20,
    SLOW_WRITES =
        5, /* for a slow disk that may take over: its vote, its first entry, and entries that it reads again */
    PROBE_MS = 20,
    SLOW_SCRIPT_MS = 400
};

enum illness { DEAD, STILL, CUT_OFF, DEAF, DUMB, SLOW_DISK, STUCK_DISK, SLOW_SCRIPT, PARKED, SET_BACK, ILLNESSES };
static const char *const names[ILLNESSES] = {
    "dead",          "standing still", "cut off",       "deaf",   "dumb",
    "slow to write", "not writing",    "slow to apply", "parked", "set back to an older copy"};

struct limp {
    struct swarm *swarm;
    enum illness illness;
    uint32_t node;
    bool asked;         /* a client waits for an answer, */
    uint32_t request;   /* to this, */
    uint32_t leader;    /* of the leader then */
    uint64_t served_at; /* last */
    uint64_t bound_ms;  /* from then on */
    struct disk *copy;  /* of the node's, from before; NULL: none */
};

/* The longest that a slow disk takes for one write, or one read. */
static uint32_t slow_write_ms(const struct limp *limp)
{
    return limp->swarm->election_ms / 4;
}

static void cut(struct limp *limp, bool on)
{
    struct replica_world *world = limp->swarm->world;
    for (uint32_t i = 0; i < limp->swarm->field.nodes; i++) {
        if (i != limp->node && limp->illness != DEAF)
            replica_world_cut(world, limp->node, i, on);
        if (i != limp->node && limp->illness != DUMB)
            replica_world_cut(world, i, limp->node, on);
    }
}

static void fall_ill(struct limp *limp, uint64_t ms)
{
    struct fault_field *field = &limp->swarm->field;
    struct replica_world *world = limp->swarm->world;
    switch (limp->illness) {
    case DEAD:
        replica_world_crash(world, limp->node);
        break;
    case STILL:
        replica_world_pause(world, limp->node, ms);
        break;
    case SLOW_DISK:
        /* one that takes an election time-out for a write gives way to the others */
        replica_world_slow(world, limp->node, slow_write_ms(limp), field->apply_ms_max);
        break;
    case STUCK_DISK:
        replica_world_hang(world, limp->node, ms);
        break;
    case SLOW_SCRIPT:
        replica_world_slow(world, limp->node, field->write_ms_max, SLOW_SCRIPT_MS);
        break;
    case PARKED:
        field->starved[limp->node] = replica_world_starve(world, limp->node);
        break;
    case SET_BACK:
        replica_world_crash(world, limp->node);
        sim_disk_copy(replica_world_disk(world, limp->node), limp->copy);
        replica_world_damaged(world, limp->node);
        field->destroyed[limp->node] = true;
        (void)replica_world_start(world, limp->node);
        break;
    default:
        cut(limp, true);
        break;
    }
}

/* Reports the node if it runs on an older copy of its directory, though it had acknowledged more. */
static void hold_set_back(struct limp *limp)
{
    struct replica_world_status status;
    char what[200];
    replica_world_status(limp->swarm->world, limp->node, &status);
    if (!status.up)
        return;
    snprintf(what, sizeof what, "node %u was set back to an older copy of its directory, and goes on",
             limp->node + 1);
    swarm_broke(limp->swarm, what);
}

static void get_well(struct limp *limp)
{
    struct fault_field *field = &limp->swarm->field;
    struct replica_world *world = limp->swarm->world;
    cut(limp, false);
    replica_world_resume(world, limp->node);
    replica_world_hang(world, limp->node, 0);
    replica_world_slow(world, limp->node, field->write_ms_max, field->apply_ms_max);
    faults_feed(field, limp->node);
}

uint32_t swarm_ask_rest(struct swarm *swarm, uint32_t node, uint32_t timeout_ms)
{
    struct buffer args = {0};
    pack_array(&args, 2);
    pack_u64(&args, 0);
    pack_name(&args, "k0");
    const struct request request = {
        .name = slice_text("books.rest"), .args = buffer_slice(&args), .timeout_ms = timeout_ms};
    const uint32_t number = replica_world_ask(swarm->world, node, &request);
    buffer_close(&args);
    return number;
}

/* Sends the leader commands, one at a time; an answer counts. */
static void probe(struct limp *limp)
{
    struct replica_world *world = limp->swarm->world;
    const struct replica_world_reply reply =
        limp->asked ? replica_world_reply(world, limp->request) : (struct replica_world_reply){0};
    const uint32_t leader = replica_world_leader(world);
    if (limp->illness == SLOW_SCRIPT && leader == limp->node)
        limp->served_at = swarm_now(limp->swarm); /* it leads well, and answers as slowly as it applies */
    if (limp->asked && reply.replies == 0 && !reply.node_died && leader == limp->leader)
        return;
    if (reply.ok)
        limp->served_at = reply.at;
    limp->asked = false;
    if (leader == REPLICA_WORLD_NOBODY || !swarm_is_up(limp->swarm, leader))
        return;
    limp->request = swarm_ask_rest(limp->swarm, leader, limp->swarm->election_ms + SLACK_MS / 3);
    limp->asked = true;
    limp->leader = leader;
}

/* Whether a majority is left without the one that is ill and another. A node that was told to end before may still
 * write a snapshot, or be down: it is not left either. */
static bool may_stop_one(const struct limp *limp)
{
    const uint32_t nodes = limp->swarm->field.nodes;
    const bool writes = limp->illness == SLOW_SCRIPT || limp->illness == PARKED;
    uint32_t left = 0;
    for (uint32_t i = 0; i < nodes; i++) {
        struct replica_world_status status;
        replica_world_status(limp->swarm->world, i, &status);
        left += status.up && !status.stopping && (writes || i != limp->node);
    }
    return left > 0 && (left - 1) * 2 > nodes;
}

/* Ends the leader by SIGTERM; or hands leadership to any node, also to the ill one. It leaves that one out if it would
 * serve slowly, or if it seems well but does not take over: then commands would wait for an election time-out. */
static void hand_over(struct limp *limp)
{
    struct swarm *swarm = limp->swarm;
    const uint32_t leader = replica_world_leader(swarm->world);
    const bool slow = limp->illness == SLOW_SCRIPT || limp->illness == SLOW_DISK || limp->illness == STUCK_DISK;
    struct strike strike = {.node = leader,
                            .amount = (uint32_t)prng_below(&swarm->own_prng, swarm->field.nodes + 1u)};
    const bool stops = prng_below(&swarm->own_prng, 2) == 0 && may_stop_one(limp);
    if (leader == REPLICA_WORLD_NOBODY || !swarm_is_up(swarm, leader))
        return;
    if (stops)
        replica_world_stop(swarm->world, leader);
    else if (!slow || strike.amount != limp->node + 1)
        operator_hand_over(&swarm->field, &strike);
}

static void run(struct limp *limp, uint64_t ms)
{
    struct swarm *swarm = limp->swarm;
    char what[200];
    const uint64_t until = swarm_now(swarm) + ms;
    while (swarm->report->broken == NULL && swarm_now(swarm) < until) {
        swarm_run_to(swarm, swarm_now(swarm) + PROBE_MS);
        swarm_step_clients(swarm, true);
        probe(limp);
        if (swarm_now(swarm) - limp->served_at <= limp->bound_ms)
            continue;
        snprintf(what, sizeof what, "no answer for %llu ms, with node %u %s, and all others well",
                 (unsigned long long)(swarm_now(swarm) - limp->served_at), limp->node + 1, names[limp->illness]);
        swarm_broke(swarm, what);
    }
}

/* With a parked node: the others all end, and come back when it has tried to lead. If it leads first, it hands over. */
static void end_others(struct limp *limp)
{
    struct swarm *swarm = limp->swarm;
    if (limp->illness != PARKED || swarm->report->broken != NULL)
        return;
    for (uint32_t i = 0; i < swarm->field.nodes; i++)
        if (i != limp->node)
            replica_world_crash(swarm->world, i);
    swarm_run_to(swarm, swarm_now(swarm) + prng_below(&swarm->own_prng, OTHERS_ELECTIONS * swarm->election_ms));
    swarm_start_all(swarm, REPLICA_WORLD_NOBODY);
    const uint64_t began = swarm_now(swarm);
    limp->served_at = began;
    limp->bound_ms = ELECTIONS * swarm->election_ms + SLACK_MS;
    while (swarm->report->broken == NULL && limp->served_at == began)
        run(limp, PROBE_MS);
}

void swarm_start_all(struct swarm *swarm, uint32_t but)
{
    for (uint32_t i = 0; i < swarm->field.nodes; i++) {
        struct replica_world_status status;
        replica_world_status(swarm->world, i, &status);
        if (!status.up && i != but)
            (void)replica_world_start(swarm->world, i);
    }
}

/* A node whose disk was destroyed is down, or will not start again; one may be ending still, or wait for a write that
 * hangs: the cluster limps already. */
bool swarm_is_whole(const struct swarm *swarm)
{
    for (uint32_t i = 0; i < swarm->field.nodes; i++) {
        struct replica_world_status status;
        replica_world_status(swarm->world, i, &status);
        if (!status.raft || swarm->field.destroyed[i] || status.parked || status.stopping ||
            status.writes_ms > swarm->election_ms / 4)
            return false;
    }
    return true;
}

void swarm_limp(struct swarm *swarm)
{
    if (!swarm_is_whole(swarm))
        return;
    struct prng *prng = &swarm->own_prng;
    const uint64_t election_ms = swarm->election_ms;
    struct limp limp = {.swarm = swarm,
                        .illness = (enum illness)prng_below(prng, ILLNESSES),
                        .node = (uint32_t)prng_below(prng, swarm->field.nodes),
                        .served_at = swarm_now(swarm),
                        .bound_ms = ELECTIONS * election_ms + SLACK_MS};
    const uint32_t leader = replica_world_leader(swarm->world);
    if (prng_below(prng, 2) == 0 && leader != REPLICA_WORLD_NOBODY)
        limp.node = leader;
    if (swarm->priorities && (limp.illness == SLOW_SCRIPT || limp.illness == SLOW_DISK))
        limp.illness = PARKED;      /* a slow node may lead, by its priority, and then all are as slow */
    if (limp.illness == SET_BACK) { /* by the writes of a while; a leader acknowledges to no other node */
        limp.node = limp.node == leader ? (leader + 1) % swarm->field.nodes : limp.node;
        limp.copy = sim_disk_new(1);
        sim_disk_copy(limp.copy, replica_world_disk(swarm->world, limp.node));
        /* A copy that only lacks entries is like a log with an erased end, and catches up. This one lacks a start, too. */
        replica_world_crash(swarm->world, limp.node);
        (void)replica_world_start(swarm->world, limp.node);
        run(&limp, 2 * election_ms);
    }
    fall_ill(&limp, 4 * CALM_ELECTIONS * election_ms);
    run(&limp, CALM_ELECTIONS * election_ms);
    while (swarm->report->broken == NULL && swarm_now(swarm) - limp.served_at > election_ms / 2)
        run(&limp, PROBE_MS);
    limp.bound_ms = election_ms / 2 + HAND_OVER_MS + (uint64_t)HAND_OVER_WAYS * swarm->field.delay_ms_max +
                    (uint64_t)HAND_OVER_WRITES * swarm->field.write_ms_max +
                    (limp.illness == SLOW_DISK ? (uint64_t)SLOW_WRITES * slow_write_ms(&limp) : 0);
    /* The successor may have no room for the entries that it lacks: then handing over takes an election. */
    if (swarm->small_disks)
        limp.bound_ms = ELECTIONS * election_ms + SLACK_MS;
    for (int i = 0; i < HAND_OVERS; i++) {
        hand_over(&limp);
        run(&limp, CALM_ELECTIONS * election_ms / 2);
        swarm_start_all(swarm, limp.illness == DEAD || limp.illness == SET_BACK ? limp.node : REPLICA_WORLD_NOBODY);
        run(&limp, 2 * election_ms); /* who was started may have promised not to vote for so long */
    }
    if (limp.illness == SET_BACK) {
        hold_set_back(&limp);
        limp.copy->free(limp.copy);
    }
    end_others(&limp);
    get_well(&limp);
}
