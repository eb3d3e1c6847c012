/* spec/support/sim/core_world.c - see spec/support/sim/core_world.h. */
#include "spec/support/sim/core_world.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/checksum.h"
#include "base/memory.h"
#include "base/prng.h"

enum { MILLION = 1000000, STALL_TIMEOUTS = 4 };

/* When each element of a queue of the stepper is due, in the order of that queue. */
struct dues {
    uint64_t *list;
    size_t count, capacity;
};

struct node {
    uint64_t rate;                     /* of its clock, in parts in a million of the world's */
    uint64_t clock;                    /* as the stepper has it */
    struct dues writes;                /* in order */
    uint64_t fetched;                  /* when the snapshot that was offered last is here; 0: none is on its way */
    bool unlinked[CORE_NODES_MAX + 1]; /* its core was told that the link is gone */
    bool starved;
};

struct core_world {
    struct core_world_options options;
    struct prng prng;
    struct stepper *stepper;
    uint64_t now;
    struct node nodes[CORE_NODES_MAX + 1]; /* by id */
    struct dues ways[CORE_NODES_MAX + 1][CORE_NODES_MAX + 1];
    bool cut[CORE_NODES_MAX + 1][CORE_NODES_MAX + 1];
    uint64_t snapshots_taken;
    uint64_t hash;
    char broken[256];
};

static bool is_up(const struct core_world *world, node_id id)
{
    return stepper_node(world->stepper, id)->raft != NULL;
}

static void add_due(struct dues *dues, uint64_t at)
{
    MEM_RESERVE(dues->list, dues->capacity, dues->count + 1);
    dues->list[dues->count++] = at;
}

static void remove_due(struct dues *dues, size_t place)
{
    dues->count--;
    memmove(&dues->list[place], &dues->list[place + 1], (dues->count - place) * sizeof *dues->list);
}

/* --- drawing when things happen ----------------------------------------------------------------------------------- */

/* Draws when the new messages on a way arrive, if they do. */
static void draw_messages(struct core_world *world, node_id from, node_id to)
{
    struct dues *way = &world->ways[from][to];
    while (way->count < stepper_count(world->stepper, from, to)) {
        const struct raft_message *message = &stepper_message(world->stepper, from, to, way->count)->message;
        const bool starves = world->nodes[to].starved && message->type == RAFT_APPEND_ENTRIES;
        if (world->cut[from][to] || starves || prng_chance(&world->prng, world->options.loss)) {
            stepper_drop(world->stepper, from, to, way->count);
            continue;
        }
        if (prng_chance(&world->prng, world->options.duplication))
            stepper_duplicate(world->stepper, from, to, way->count);
        const bool stalls = world->options.stalls > 0 && prng_chance(&world->prng, world->options.stalls);
        const uint32_t longest = stalls ? STALL_TIMEOUTS * world->options.election_ms : world->options.delay_ms_max;
        add_due(way, world->now + prng_between(&world->prng, 1, longest));
    }
}

/* Draws the times of all that is new at a node since this was called last. */
static void draw(struct core_world *world, node_id id)
{
    struct dues *writes = &world->nodes[id].writes;
    for (node_id to = 1; to <= world->options.nodes; to++)
        if (to != id)
            draw_messages(world, id, to);
    if (writes->count > stepper_waiting(world->stepper, id))
        writes->count = 0; /* it crashed */
    while (writes->count < stepper_waiting(world->stepper, id)) {
        uint64_t done = world->now + prng_between(&world->prng, 1, world->options.write_ms_max);
        uint64_t before = writes->count > 0 ? writes->list[writes->count - 1] : 0;
        add_due(writes, done > before ? done : before);
    }
}

/* --- running ------------------------------------------------------------------------------------------------------ */

/* Moves a node's clock to the world's time. Its core is woken if its deadline has come. */
static void pass(struct core_world *world, node_id id)
{
    struct node *node = &world->nodes[id];
    uint64_t clock = world->now * node->rate / MILLION;
    stepper_pass(world->stepper, id, clock - node->clock);
    node->clock = clock;
    draw(world, id);
}

/* Returns the world's time at the next deadline of a node's core. */
static uint64_t wakes_at(const struct core_world *world, node_id id)
{
    const struct node *node = &world->nodes[id];
    uint64_t in = stepper_wake_in(world->stepper, id);
    if (in == UINT64_MAX)
        return UINT64_MAX;
    uint64_t at = ((node->clock + in) * MILLION + node->rate - 1) / node->rate;
    return at > world->now ? at : world->now + 1;
}

/* The next event: a message on a way, at `place`; or at `to` a write, a snapshot, or only a deadline. */
struct next {
    enum { NEXT_WAKE, NEXT_WRITE, NEXT_SNAPSHOT, NEXT_MESSAGE } kind;
    uint64_t at;
    node_id from, to;
    size_t place;
};

static void consider(struct next *next, struct next other)
{
    if (other.at < next->at)
        *next = other;
}

static struct next find_next(const struct core_world *world)
{
    struct next next = {.at = UINT64_MAX};
    for (node_id id = 1; id <= world->options.nodes; id++) {
        const struct node *node = &world->nodes[id];
        consider(&next, (struct next){NEXT_WAKE, .at = wakes_at(world, id), .to = id});
        if (node->writes.count > 0)
            consider(&next, (struct next){NEXT_WRITE, .at = node->writes.list[0], .to = id});
        if (node->fetched > 0)
            consider(&next, (struct next){NEXT_SNAPSHOT, .at = node->fetched, .to = id});
        for (node_id from = 1; from <= world->options.nodes; from++)
            for (size_t i = 0; i < world->ways[from][id].count; i++)
                consider(&next, (struct next){NEXT_MESSAGE, world->ways[from][id].list[i], from, id, i});
    }
    return next;
}

static void deliver(struct core_world *world, const struct next *next)
{
    struct node *node = &world->nodes[next->to];
    remove_due(&world->ways[next->from][next->to], next->place);
    if (!stepper_deliver(world->stepper, next->from, next->to, next->place))
        return;
    if (stepper_node(world->stepper, next->to)->effects.snapshot_offered && node->fetched == 0 &&
        !prng_chance(&world->prng, world->options.fetch_loss))
        node->fetched = world->now + prng_between(&world->prng, 1, world->options.fetch_ms_max);
}

/* The snapshot is here: the offered one, or a newer one that the leader had. */
static void install(struct core_world *world, node_id id)
{
    raft_index first = 0;
    raft_index last = 0;
    world->nodes[id].fetched = 0;
    if (is_up(world, id) && stepper_offered(world->stepper, id, &first, &last))
        world->snapshots_taken += stepper_install(world->stepper, id, prng_between(&world->prng, first, last));
}

static void run_next(struct core_world *world, const struct next *next)
{
    pass(world, next->to);
    if (next->kind == NEXT_MESSAGE)
        deliver(world, next);
    else if (next->kind == NEXT_SNAPSHOT)
        install(world, next->to);
    else if (next->kind == NEXT_WRITE && world->nodes[next->to].writes.count > 0) {
        remove_due(&world->nodes[next->to].writes, 0);
        (void)stepper_persist(world->stepper, next->to, 1);
    }
    draw(world, next->to);
    const struct core_node *core = stepper_node(world->stepper, next->to);
    const uint64_t parts[] = {world->hash, world->now, next->to,
                              next->kind,  core->last, core->effects.commit_index};
    world->hash = hash64(parts, sizeof parts);
}

const char *core_world_run(struct core_world *world, uint64_t ms)
{
    const uint64_t until = world->now + ms;
    for (node_id id = 1; id <= world->options.nodes; id++)
        draw(world, id);
    while (stepper_broken(world->stepper) == NULL) {
        const struct next next = find_next(world);
        if (next.at > until)
            break;
        world->now = next.at > world->now ? next.at : world->now;
        run_next(world, &next);
    }
    world->now = until;
    for (node_id id = 1; id <= world->options.nodes; id++)
        pass(world, id);
    if (stepper_broken(world->stepper) == NULL)
        return NULL;
    snprintf(world->broken, sizeof world->broken, "seed %llu, %llu ms, %s", (unsigned long long)world->options.seed,
             (unsigned long long)world->now, stepper_broken(world->stepper));
    return world->broken;
}

/* --- what the caller orders --------------------------------------------------------------------------------------- */

static void renew_link(struct core_world *world, node_id from, node_id to)
{
    world->nodes[from].unlinked[to] = world->cut[from][to];
    if (is_up(world, from))
        stepper_link(world->stepper, from, to, !world->cut[from][to]);
}

void core_world_start(struct core_world *world, node_id id)
{
    if (is_up(world, id))
        return;
    stepper_start(world->stepper, id, stepper_node(world->stepper, id)->disk_last > 0 ? 1 : 0, true);
    for (node_id peer = 1; world->options.lossy_logs && peer <= world->options.nodes; peer++) {
        if (peer == id)
            continue;
        world->ways[peer][id].count = 0; /* the stepper has dropped them */
        renew_link(world, peer, id);
        renew_link(world, id, peer);
    }
}

void core_world_cut(struct core_world *world, node_id from, node_id to, bool cut)
{
    struct node *node = &world->nodes[from];
    draw(world, from); /* a way loses what is sent from now on */
    const bool news = from != to && node->unlinked[to] != cut && (!cut || prng_chance(&world->prng, MILLION / 2));
    world->cut[from][to] = cut;
    if (!news || !is_up(world, from))
        return;
    node->unlinked[to] = cut;
    stepper_link(world->stepper, from, to, !cut);
    if (cut && is_up(world, from) && prng_chance(&world->prng, MILLION / 2))
        stepper_gone(world->stepper, from, to); /* false evidence, unless that node happens to be down */
}

void core_world_starve(struct core_world *world, node_id id, bool starved)
{
    world->nodes[id].starved = starved;
}

void core_world_heal(struct core_world *world)
{
    const uint32_t bearable = world->options.election_ms / 10;
    world->options.loss = world->options.duplication = world->options.fetch_loss = world->options.stalls = 0;
    if (world->options.delay_ms_max > bearable)
        world->options.delay_ms_max = bearable;
    if (world->options.write_ms_max > bearable)
        world->options.write_ms_max = bearable;
    for (node_id from = 1; from <= world->options.nodes; from++) {
        for (node_id to = 1; to <= world->options.nodes; to++)
            core_world_cut(world, from, to, false);
        core_world_starve(world, from, false);
        core_world_start(world, from);
    }
}

struct core_world_options *core_world_options(struct core_world *world)
{
    return &world->options;
}

struct stepper *core_world_stepper(struct core_world *world)
{
    return world->stepper;
}

uint64_t core_world_snapshots_taken(const struct core_world *world)
{
    return world->snapshots_taken;
}

uint64_t core_world_hash(const struct core_world *world)
{
    return world->hash;
}

struct core_world *core_world_new(const struct core_world_options *options)
{
    CHECK(options->election_ms >= 10);
    CHECK(options->drift < MILLION / 2);
    struct core_world *world = mem_zalloc(1, sizeof *world);
    const uint32_t voters = options->voters > 0 ? options->voters : options->nodes;
    const struct stepper_options how = {
        .nodes = options->nodes,
        .entry_bytes = 100,
        .start_wait_ms = options->lease_drift_ms > 0 ? options->election_ms + options->lease_drift_ms : 0,
        .formed = core_members_all(voters),
        .unattended = true,
        .lossy_logs = options->lossy_logs,
        .cores = {.seed = options->seed,
                  .election_timeout_ms = options->election_ms,
                  .heartbeat_ms = options->heartbeat_ms,
                  .window_messages = 8,
                  .window_bytes = 100000,
                  .message_bytes_max = 10000,
                  .uncommitted_entries_max = 1000,
                  .lease_drift_ms = options->lease_drift_ms,
                  .no_pre_vote = options->no_pre_vote,
                  .follow_priority = options->follow_priority}};
    const raft_term formed = 1; /* of the first entry, the set that the cluster was formed with */
    world->options = *options;
    world->stepper = stepper_new(&how);
    prng_seed(&world->prng, options->seed);
    for (node_id id = 1; id <= options->nodes; id++) {
        const bool member = id <= voters;
        world->nodes[id].rate =
            MILLION - options->drift + prng_below(&world->prng, 2 * (uint64_t)options->drift + 1);
        stepper_set_disk(world->stepper, id, member, 0, &formed, member, 0);
        stepper_hold_disk(world->stepper, id, true);
    }
    for (node_id id = 1; id <= options->nodes; id++)
        stepper_start(world->stepper, id, id <= voters, false);
    return world;
}

void core_world_free(struct core_world *world)
{
    for (node_id from = 1; from <= world->options.nodes; from++) {
        mem_free(world->nodes[from].writes.list);
        for (node_id to = 1; to <= world->options.nodes; to++)
            mem_free(world->ways[from][to].list);
    }
    stepper_free(world->stepper);
    mem_free(world);
}
