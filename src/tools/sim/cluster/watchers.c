/* tools/sim/cluster/watchers.c - see tools/sim/cluster/watchers.h. */
#include "tools/sim/cluster/watchers.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/memory.h"
#include "replica/watch.h"
#include "tools/sim/cluster/world_private.h"
#include "wire/pack.h"

struct world_watch {
    struct replica_watch state;
    struct world_node *node;
    uint32_t life;
    bool closed;
    bool idle; /* it had nothing at `version`; like a real node, the world asks again only when that changes */
    uint64_t version;
    raft_index present;       /* the commit index of the cluster when the client asked */
    char id[EVENTS_ID_BYTES]; /* the last one that the client was told; empty: none */
    struct event_id position; /* the same as numbers */
    size_t checked;           /* bytes of world->log_events that are not after `position` */
    struct world_goal goal;
};

static struct world_watch *watch_of(const struct replica_world *world, uint32_t number)
{
    CHECK(number < world->watches_count);
    return &world->watches[number];
}

static bool is_open(const struct world_watch *watch)
{
    return !watch->closed && watch->node->replica != NULL && watch->node->life == watch->life;
}

static void wrong(const struct world_watch *watch, const char *what, raft_index index)
{
    struct replica_world *world = watch->node->world;
    if (world->wrong_watch[0] == 0)
        snprintf(world->wrong_watch, sizeof world->wrong_watch, "a watch at node %u, at position %s, %s %llu",
                 watch->node->number + 1, watch->id, what, (unsigned long long)index);
}

uint32_t replica_world_watch(struct replica_world *world, uint32_t number, struct slice args, uint32_t timeout_ms,
                             struct buffer *error)
{
    struct world_node *node = &world->nodes[number];
    struct world_watch watch = {.node = node, .life = node->life, .present = replica_world_committed(world)};
    const struct request request = {.args = args, .timeout_ms = timeout_ms};
    if (node->replica == NULL) {
        error_pack(error, ERROR_NO_LEADER, "the node is down");
        return UINT32_MAX;
    }
    if (!replica_watch_open(node->replica, &watch.state, &request, world_time(node), error))
        return UINT32_MAX;
    MEM_RESERVE(world->watches, world->watches_capacity, world->watches_count + 1);
    world->watches[world->watches_count] = watch;
    if (node->paused_until <= world->now)
        world_after(node);
    return (uint32_t)world->watches_count++;
}

void replica_world_unwatch(struct replica_world *world, uint32_t number)
{
    struct world_watch *watch = watch_of(world, number);
    if (is_open(watch))
        replica_watch_close(watch->node->replica);
    watch->closed = true;
}

/* Reads the id from what the client was told. */
static void take_id(struct world_watch *watch, enum watch_step step, struct slice told)
{
    struct pack_reader reader = pack_reader_make(told);
    struct pack_item head;
    struct slice id;
    char *dot = NULL;
    CHECK(pack_read(&reader, &head) == STATUS_OK);
    CHECK(step != WATCH_STARTED || pack_read_text(&reader, &id) == STATUS_OK); /* the key "from" */
    CHECK(pack_read_text(&reader, &id) == STATUS_OK);
    snprintf(watch->id, sizeof watch->id, "%.*s", (int)id.size, (const char *)id.data);
    watch->position.index = strtoull(watch->id, &dot, 10);
    watch->position.n = strtoull(dot + 1, NULL, 10);
}

/* Goes through the events of the log up to the new position. The client must have wanted none but the one it was told. */
static void compare_with_log(struct world_watch *watch, enum watch_step step)
{
    const struct replica_world *world = watch->node->world;
    const struct event_id to = watch->position;
    bool found = false;
    while (watch->checked < world->log_events.size) {
        struct pack_reader reader = pack_reader_make(
            slice_make(world->log_events.data + watch->checked, world->log_events.size - watch->checked));
        const struct event event = events_read(&reader);
        if (event.id.index > to.index || (event.id.index == to.index && event.id.n > to.n))
            break;
        watch->checked = world->log_events.size - pack_rest(&reader).size;
        if (step == WATCH_STARTED || !events_wanted(&watch->state.filter, &event))
            continue;
        found = event.id.index == to.index && event.id.n == to.n;
        if (!found)
            wrong(watch, "has missed an event of entry", event.id.index);
    }
    if (step == WATCH_EVENT && !found && to.index <= world->log_last)
        wrong(watch, "got an event twice, or one that is not in entry", to.index);
}

static void check_start(struct world_watch *watch)
{
    const raft_index committed = replica_world_committed(watch->node->world);
    if (watch->state.from_now && watch->position.index <= watch->present)
        wrong(watch, "started in the past: before it was asked for, the commit index was", watch->present);
    if (watch->state.from_now && watch->position.index > committed + 1)
        wrong(watch, "started in the future: the commit index is", committed);
    watch->goal = (struct world_goal){.index = committed, .since = watch->node->world->now};
}

enum replica_world_told replica_world_next(struct replica_world *world, uint32_t number, struct buffer *out)
{
    struct world_watch *watch = watch_of(world, number);
    if (!is_open(watch))
        return REPLICA_WORLD_GONE;
    struct replica *replica = watch->node->replica;
    if (watch->node->paused_until > world->now || (watch->idle && watch->version == replica_watch_version(replica)))
        return REPLICA_WORLD_NOTHING;
    const size_t start = out->size;
    enum watch_step step = WATCH_SKIPPED;
    while (step == WATCH_SKIPPED)
        step = replica_watch_next(replica, &watch->state, out, NULL);
    watch->idle = step == WATCH_NOTHING;
    watch->version = replica_watch_version(replica);
    if (step == WATCH_NOTHING)
        return REPLICA_WORLD_NOTHING;
    if (step == WATCH_ENDED) {
        replica_world_unwatch(world, number);
        return REPLICA_WORLD_ENDED;
    }
    take_id(watch, step, slice_make(out->data + start, out->size - start));
    compare_with_log(watch, step);
    if (step == WATCH_STARTED)
        check_start(watch);
    return step == WATCH_STARTED ? REPLICA_WORLD_STARTED
           : step == WATCH_EVENT ? REPLICA_WORLD_EVENT
                                 : REPLICA_WORLD_POSITION;
}

void replica_world_watch_position(const struct replica_world *world, uint32_t number, struct buffer *out)
{
    const struct world_watch *watch = watch_of(world, number);
    if (watch->id[0] != 0)
        pack_text(out, slice_text(watch->id));
    else
        pack_nil(out);
}

const char *replica_world_check_watches(struct replica_world *world, uint64_t limit_ms)
{
    for (size_t i = 0; i < world->watches_count; i++) {
        struct world_watch *watch = &world->watches[i];
        if (is_open(watch) && watch->state.started && watch->state.options.positions &&
            world_goal_is_overdue(watch->node, &watch->goal, watch->position.index - 1, limit_ms))
            wrong(watch, "is stale: it was not ended, and has not reached entry", watch->goal.index);
    }
    return world->wrong_watch[0] != 0 ? world->wrong_watch : NULL;
}
