/* tools/sim/cluster/clients.c - clients that send requests to a world's nodes. See tools/sim/cluster/world.h. */
#include <string.h>

#include "base/check.h"
#include "base/memory.h"
#include "replica/watch.h"
#include "tools/sim/cluster/world_private.h"

/* --- requests --------------------------------------------------------------------------------------------------------------- */

/* The number of a new request to a node, which may be down. */
static uint32_t new_request(struct replica_world *world, const struct world_node *node)
{
    MEM_RESERVE(world->requests, world->requests_capacity, world->requests_count + 1);
    uint32_t at = (uint32_t)world->requests_count++;
    world->requests[at] = (struct world_request){.node = node->number, .life = node->life};
    world->requests[at].reply.node_died = node->replica == NULL;
    world->ended_requests += node->replica == NULL;
    return at;
}

const struct replica *replica_world_replica(const struct replica_world *world, uint32_t node)
{
    return world->nodes[node].replica;
}

uint32_t replica_world_ask(struct replica_world *world, uint32_t number, const struct request *request)
{
    struct world_node *node = &world->nodes[number];
    uint32_t at = new_request(world, node);
    if (node->replica == NULL)
        return at;
    world_trace_request(node, at, request);
    world_replies_asked(world, &world->requests[at], request);
    if (slice_equal(request->name, slice_text("tidelock.live")))
        world_follow(node, at, request);
    if (slice_equal(request->name, slice_text("tidelock.snapshot")))
        replica_request_snapshot(node->replica, at, request->timeout_ms, world_time(node));
    else if (slice_equal(request->name, slice_text("tidelock.init")))
        replica_request_init(node->replica, at, request, world_time(node));
    else if (slice_equal(request->name, slice_text("tidelock.rebuild")))
        replica_request_rebuild(node->replica, at, request->timeout_ms, world_time(node));
    else if (slice_equal(request->name, slice_text("tidelock.live")))
        replica_live(node->replica, at, request, world_time(node));
    else
        replica_request(node->replica, at, request, world_time(node));
    world_after(node);
    return at;
}

uint32_t replica_world_request(struct replica_world *world, uint32_t number, struct slice name, struct slice args,
                               uint32_t timeout_ms, bool stale, bool forward, bool query_only)
{
    const struct request request = {.name = name,
                                    .args = args,
                                    .timeout_ms = timeout_ms,
                                    .read = stale ? READ_STALE : READ_LINEARIZABLE,
                                    .forward = forward,
                                    .query_only = query_only};
    return replica_world_ask(world, number, &request);
}

static uint32_t ask_bare(struct replica_world *world, uint32_t node, const char *name, uint32_t timeout_ms)
{
    static const uint8_t no_arguments = 0x90;
    return replica_world_ask(world, node,
                             &(struct request){.name = slice_text(name),
                                               .args = slice_make(&no_arguments, 1),
                                               .timeout_ms = timeout_ms});
}

uint32_t replica_world_snapshot(struct replica_world *world, uint32_t node, uint32_t timeout_ms)
{
    return ask_bare(world, node, "tidelock.snapshot", timeout_ms);
}

uint32_t replica_world_rebuild(struct replica_world *world, uint32_t node, uint32_t timeout_ms)
{
    return ask_bare(world, node, "tidelock.rebuild", timeout_ms);
}

/* --- scripts ---------------------------------------------------------------------------------------------------------------- */

static bool has_news(struct replica_world *world)
{
    struct world_news now = {.ended_requests = world->ended_requests};
    for (uint32_t i = 0; i < world->options.nodes; i++) {
        const struct replica_world_look look = replica_world_look(world, i);
        now.nodes[i].up = look.up;
        now.nodes[i].paused = look.paused;
        now.nodes[i].role = look.role;
        now.nodes[i].term = look.term;
        now.nodes[i].watches =
            look.up && world->watches_count > 0 ? replica_watch_version(world->nodes[i].replica) : 0;
        now.nodes[i].answers = world->nodes[i].live_answers;
    }
    const bool news = memcmp(&now, &world->news, sizeof now) != 0;
    world->news = now;
    return news;
}

bool replica_world_stopped_for_news(const struct replica_world *world)
{
    return world->stopped_for_news;
}

const char *replica_world_run_to_news(struct replica_world *world, uint64_t ms)
{
    const uint64_t until = world->now + ms;
    const char *broken = NULL;
    world->stopped_for_news = false;
    while (world->now < until && broken == NULL && !world->stopped_for_news) {
        const uint64_t events = world->events;
        broken = replica_world_run(world, 1);
        world->stopped_for_news = broken == NULL && world->events != events && has_news(world);
        if (world->now % 25 == 0)
            world_log_events(world, world->now);
        if (world->frame_due) {
            replica_world_record_frame(world);
            if (world->records_messages)
                break;
        }
    }
    return broken;
}
