/* tools/sim/swarm/older_disks.c - older copies of directories are put back while the whole cluster is down. See
 * tools/sim/swarm/swarm.h.
 *
 * The cluster is at rest when the copies are made. Then leaders come and go, and the log grows by entries that change
 * nothing, so the checks of the built-in service hold even if those are lost. If a majority keeps its disks, and these
 * have all committed entries, nothing may be lost, and the world keeps checking that. Otherwise entries after the
 * copies may be lost, and terms are led twice. Then no two nodes may continue with different logs: a node that has
 * committed entries which the others lack ends, and says why.
 */
#include <stdio.h>
#include <string.h>

#include "tools/sim/disk/sim_disk.h"
#include "tools/sim/swarm/swarm_private.h"

enum { ROUNDS = 4, WRITES = 12, WRITE_MS = 20, ASK_SLACK_MS = 500, ELECTIONS = 12, SLACK_MS = 2000 };

struct put_back {
    struct swarm *swarm;
    struct disk *copies[REPLICA_WORLD_NODES_MAX]; /* NULL: this node keeps its disk */
    uint32_t keeper;                              /* never set back */
    uint32_t sleeper;                             /* down since the copies were made; REPLICA_WORLD_NOBODY: none */
    uint64_t term; /* the highest on a disk then: a vote in a later one is forgotten, and it may be led twice */
    bool elected;  /* there was a later one */
};

static void run(struct put_back *all, uint64_t ms)
{
    swarm_run_to(all->swarm, swarm_now(all->swarm) + ms);
}

static uint64_t highest_term(const struct swarm *swarm)
{
    uint64_t highest = 0;
    for (uint32_t i = 0; i < swarm->field.nodes; i++) {
        const uint64_t term = replica_world_disk_term(swarm->world, i);
        highest = term > highest ? term : highest;
    }
    return highest;
}

static void copy_disks(struct put_back *all)
{
    struct swarm *swarm = all->swarm;
    all->term = highest_term(swarm);
    struct prng *prng = &swarm->own_prng;
    const uint32_t nodes = swarm->field.nodes;
    all->keeper = (uint32_t)prng_below(prng, nodes);
    all->sleeper = REPLICA_WORLD_NOBODY;
    for (uint32_t i = 1; i < nodes; i++) {
        const uint32_t node = (all->keeper + i) % nodes;
        if (i > 1 && prng_below(prng, 2) == 0)
            continue;
        all->copies[node] = sim_disk_new(1);
        sim_disk_copy(all->copies[node], replica_world_disk(swarm->world, node));
    }
    if (prng_below(prng, 2) == 0) {
        all->sleeper = (all->keeper + 1) % nodes;
        replica_world_crash(swarm->world, all->sleeper);
    }
}

static void write_some(struct put_back *all)
{
    struct swarm *swarm = all->swarm;
    for (uint64_t left = prng_below(&swarm->own_prng, WRITES); left > 0; left--) {
        const uint32_t leader = replica_world_leader(swarm->world);
        if (leader != REPLICA_WORLD_NOBODY && swarm_is_up(swarm, leader))
            (void)swarm_ask_rest(swarm, leader, swarm->election_ms + ASK_SLACK_MS);
        run(all, WRITE_MS);
    }
}

/* Each round another may lead, in a later term. */
static void go_on(struct put_back *all)
{
    struct swarm *swarm = all->swarm;
    for (uint64_t left = prng_below(&swarm->own_prng, ROUNDS); left > 0; left--) {
        const uint32_t node = (uint32_t)prng_below(&swarm->own_prng, swarm->field.nodes);
        write_some(all);
        if (swarm_is_up(swarm, node))
            replica_world_crash(swarm->world, node);
        run(all, 2 * (uint64_t)swarm->election_ms);
        swarm_start_all(swarm, all->sleeper);
        run(all, 2 * (uint64_t)swarm->election_ms);
    }
    write_some(all);
}

/* Whether a majority keeps disks with all that was ever committed, and with the latest term. A node that missed that term can
 * elect a leader of an earlier one together with a node that was set back. */
static bool is_kept(const struct put_back *all)
{
    const uint64_t term = all->elected ? highest_term(all->swarm) : 0;
    uint32_t holders = 0;
    for (uint32_t i = 0; i < all->swarm->field.nodes; i++)
        holders += all->copies[i] == NULL && replica_world_disk_term(all->swarm->world, i) >= term &&
                   replica_world_is_whole(all->swarm->world, i);
    return holders * 2 > all->swarm->field.nodes;
}

static void end_all(struct put_back *all)
{
    struct swarm *swarm = all->swarm;
    for (uint32_t i = 0; i < swarm->field.nodes; i++)
        if (swarm_is_up(swarm, i) && prng_below(&swarm->own_prng, 2) == 0)
            replica_world_stop(swarm->world, i);
    run(all, prng_below(&swarm->own_prng, SLACK_MS));
    for (uint32_t i = 0; i < swarm->field.nodes; i++)
        if (swarm_is_up(swarm, i))
            replica_world_crash(swarm->world, i);
    all->elected = highest_term(swarm) > all->term;
}

static void put_back(struct put_back *all, bool kept)
{
    struct swarm *swarm = all->swarm;
    if (!kept)
        replica_world_history_lost(swarm->world);
    for (uint32_t i = 0; i < swarm->field.nodes; i++) {
        swarm->field.destroyed[i] |= !kept || all->copies[i] != NULL;
        if (all->copies[i] == NULL)
            continue;
        sim_disk_copy(replica_world_disk(swarm->world, i), all->copies[i]);
        replica_world_damaged(swarm->world, i);
        all->copies[i]->free(all->copies[i]);
    }
}

/* Returns whether a majority continues. */
static bool judge(struct swarm *swarm, bool kept)
{
    char what[900];
    uint32_t up = 0;
    for (uint32_t i = 0; i < swarm->field.nodes; i++) {
        const char *why = replica_world_fatal(swarm->world, i);
        up += swarm_is_up(swarm, i);
        if (swarm_is_up(swarm, i) || strstr(why, "older copy") != NULL)
            continue;
        snprintf(what, sizeof what, "older copies were put back, and node %u ended without saying so: %s", i + 1,
                 why);
        swarm_broke(swarm, what);
    }
    if (kept && up * 2 <= swarm->field.nodes)
        swarm_broke(swarm, "a majority had kept its disks, and does not go on");
    return up * 2 > swarm->field.nodes;
}

bool swarm_put_back(struct swarm *swarm)
{
    struct put_back all = {.swarm = swarm};
    const uint64_t while_ms = (uint64_t)ELECTIONS * swarm->election_ms + SLACK_MS;
    for (uint32_t i = 0; i < swarm->field.nodes; i++)
        if (swarm->field.destroyed[i])
            return false; /* who ends may have other causes */
    if (!swarm_is_whole(swarm))
        return false;
    copy_disks(&all);
    go_on(&all);
    end_all(&all);
    const bool kept = is_kept(&all);
    if (all.elected)
        replica_world_history_lost(swarm->world);
    put_back(&all, kept);
    if (prng_below(&swarm->own_prng, 2) == 0) { /* who knows better comes late */
        swarm_start_all(swarm, all.keeper);
        run(&all, while_ms);
        write_some(&all);
    }
    swarm_start_all(swarm, REPLICA_WORLD_NOBODY);
    run(&all, while_ms);
    return judge(swarm, kept) && swarm->report->broken == NULL;
}
