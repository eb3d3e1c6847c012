/* tools/sim/swarm/swarm_streams.c - clients with live queries and watches, in every tenth seed of the simulator's own service, or
 * with options.streams. See tools/sim/swarm/swarm.h.
 *
 * In every phase they start at any node, often at the one that is furthest behind, and resume elsewhere when they are ended.
 * At each step, every open stream must be current within a bound (tools/sim/cluster/followers.h, tools/sim/cluster/watchers.h).
 */
#include <string.h>

#include "replica/watch.h"
#include "tools/sim/cluster/followers.h"
#include "tools/sim/cluster/watchers.h"
#include "tools/sim/swarm/swarm_private.h"
#include "wire/pack.h"

enum {
    TIMEOUT_MS_LEAST = 500,
    TIMEOUT_MS_MOST = 6000,
    KEYS = 8,             /* of the service, that are followed */
    PAUSES_PARTS = 10000, /* at each step: a follower stops reading, */
    READS_PARTS = 200000, /* reads again, */
    LEAVES_PARTS = 8000,  /* a client leaves, to come again at another node */
    MOVES_PARTS = 40000,  /* the same while a node is made to lag, */
    LAGS_PARTS = 15000,   /* which begins so often */
    CURRENT_MS = 8000     /* until each has the present answer when all is at rest */
};

bool swarm_has_streams(const struct swarm *swarm)
{
    return swarm->options.workload.deploy != NULL && (swarm->options.streams || swarm->options.seed % 10 == 4);
}

static bool is_running(const struct swarm *swarm, uint32_t node)
{
    const struct replica_world_look look = replica_world_look(swarm->world, node);
    return look.up && !look.paused;
}

static bool is_lagging(const struct swarm *swarm)
{
    return replica_world_now(swarm->world) < swarm->streams.lag_until;
}

static bool leaves(struct swarm *swarm)
{
    return prng_chance(&swarm->streams.prng, is_lagging(swarm) ? MOVES_PARTS : LEAVES_PARTS);
}

/* The node that is made to lag. Else any node; or, half of the time, the one that has applied least. */
static uint32_t draw_node(struct swarm *swarm)
{
    uint32_t node = (uint32_t)prng_below(&swarm->streams.prng, swarm->field.nodes);
    uint64_t least = UINT64_MAX;
    if (is_lagging(swarm))
        return swarm->streams.laggard;
    if (prng_below(&swarm->streams.prng, 2) == 0)
        return node;
    for (uint32_t i = 0; i < swarm->field.nodes; i++) {
        struct replica_world_status status;
        replica_world_status(swarm->world, i, &status);
        if (is_running(swarm, i) && status.applied < least) {
            least = status.applied;
            node = i;
        }
    }
    return node;
}

static uint32_t draw_timeout(struct swarm *swarm)
{
    return (uint32_t)prng_between(&swarm->streams.prng, TIMEOUT_MS_LEAST, TIMEOUT_MS_MOST);
}

static bool has_code(struct slice error, enum error_code wanted)
{
    struct slice code, message, data;
    return error_unpack(error, &code, &message, &data) == STATUS_OK &&
           slice_equal(code, slice_text(error_row(wanted)->name));
}

/* --- live queries ------------------------------------------------------------------------------------------------------ */

/* Follower `number` always follows the same query. */
static void pack_query(struct buffer *args, uint32_t number)
{
    static const char *const names[] = {"books.done", "books.armed", "books.version", "books.long"};
    const bool one = number < KEYS;
    char key[] = "k0";
    key[1] = (char)('0' + number % 10);
    pack_text(args, slice_text(one ? "books.get" : names[number % 4]));
    pack_array(args, one ? 1 : 0);
    if (one)
        pack_text(args, slice_text(key));
}

static void follow(struct swarm *swarm, uint32_t number, const struct replica_world_follower *before)
{
    struct buffer args = {0};
    const uint32_t node = draw_node(swarm);
    if (!is_running(swarm, node))
        return;
    pack_array(&args, before->answers > 0 ? 3 : 2);
    pack_query(&args, number);
    if (before->answers > 0)
        pack_text(&args, before->id);
    struct request request = {.name = slice_text("tidelock.live"), .args = buffer_slice(&args), .forward = true};
    request.timeout_ms = draw_timeout(swarm);
    request.read = prng_below(&swarm->streams.prng, 4) == 0 ? READ_STALE : READ_LINEARIZABLE;
    swarm->report->streams_ended += before->ended && has_code(before->value, ERROR_NO_LEADER);
    swarm->streams.follows[number] = replica_world_ask(swarm->world, node, &request) + 1;
    buffer_close(&args);
}

static void step_follower(struct swarm *swarm, uint32_t number)
{
    struct swarm_streams *streams = &swarm->streams;
    const bool asked = streams->follows[number] != 0;
    const uint32_t request = streams->follows[number] - 1;
    struct replica_world_follower now = {0};
    if (asked && !replica_world_settled(swarm->world, request))
        return;
    if (!asked || !replica_world_follower(swarm->world, request, &now) || now.gone || now.ended)
        follow(swarm, number, &now);
    else if (streams->resting)
        replica_world_follower_reads(swarm->world, request, true);
    else if (leaves(swarm))
        replica_world_follower_leaves(swarm->world, request);
    else if (prng_chance(&streams->prng, now.reads ? PAUSES_PARTS : READS_PARTS))
        replica_world_follower_reads(swarm->world, request, !now.reads);
}

/* --- watches ----------------------------------------------------------------------------------------------------------- */

/* Watchers want all events, those of some keys, or a topic that is never emitted. */
static void watch(struct swarm *swarm, uint32_t number)
{
    struct swarm_watcher *watcher = &swarm->streams.watchers[number];
    struct buffer args = {0};
    struct buffer error = {0};
    const uint32_t node = draw_node(swarm);
    if (!is_running(swarm, node))
        return;
    pack_array(&args, 5);
    pack_name(&args, "books");
    pack_name(&args, number % 3 == 2 ? "never" : "come");
    pack_name(&args, number % 3 == 1 ? "1" : "");
    if (watcher->resumes)
        replica_world_watch_position(swarm->world, watcher->watch, &args);
    else
        pack_nil(&args);
    pack_boolean(&args, true);
    const uint32_t begun =
        replica_world_watch(swarm->world, node, buffer_slice(&args), draw_timeout(swarm), &error);
    if (begun != UINT32_MAX)
        *watcher = (struct swarm_watcher){.watch = begun, .open = true, .resumes = true};
    else if (has_code(buffer_slice(&error), ERROR_COMPACTED))
        watcher->resumes = false;
    buffer_close(&args);
    buffer_close(&error);
}

static void step_watcher(struct swarm *swarm, uint32_t number)
{
    struct swarm_watcher *watcher = &swarm->streams.watchers[number];
    struct buffer out = {0};
    if (!watcher->open)
        watch(swarm, number);
    for (enum replica_world_told told = REPLICA_WORLD_EVENT; watcher->open && told != REPLICA_WORLD_NOTHING;) {
        buffer_clear(&out);
        told = replica_world_next(swarm->world, watcher->watch, &out);
        swarm->report->events_watched += told == REPLICA_WORLD_EVENT;
        watcher->open = told != REPLICA_WORLD_ENDED && told != REPLICA_WORLD_GONE;
    }
    buffer_close(&out);
    if (watcher->open && leaves(swarm)) {
        replica_world_unwatch(swarm->world, watcher->watch);
        watcher->open = false;
        watcher->resumes = prng_below(&swarm->streams.prng, 2) == 0;
    }
}

/* --- all of them ------------------------------------------------------------------------------------------------------- */

/* The usual faults seldom let a node lag for longer than an election timeout, yet recover before it ends its streams. So
 * now and then a machine stands still for two timeouts, and some clients come to its node meanwhile. */
static void lag(struct swarm *swarm)
{
    struct swarm_streams *streams = &swarm->streams;
    const uint64_t now = replica_world_now(swarm->world);
    if (!swarm->options.streams || strcmp(swarm->report->phase, "faults") != 0 || swarm->gentle)
        return;
    if (now >= streams->lag_until && prng_chance(&streams->prng, LAGS_PARTS)) {
        streams->laggard = (uint32_t)prng_below(&streams->prng, swarm->field.nodes);
        streams->lag_until = now + 2 * (uint64_t)swarm->election_ms;
        if (is_running(swarm, streams->laggard))
            replica_world_hang_machine(swarm->world, streams->laggard, 2 * (uint64_t)swarm->election_ms);
    }
}

/* The bound that the manual states, and the delay of a position; on a clock that runs a fifth too slowly. */
static uint64_t stale_ms(const struct swarm *swarm)
{
    const uint64_t bound = 4 * (uint64_t)swarm->election_ms + 1000;
    return (bound + WATCH_POSITION_MS + swarm->election_ms) * 5 / 4 + 2 * (uint64_t)SWARM_STREAMS_STEP_MS;
}

static const char *step(struct swarm *swarm)
{
    swarm->streams.step_at = replica_world_now(swarm->world) + SWARM_STREAMS_STEP_MS;
    lag(swarm);
    for (uint32_t number = 0; number < SWARM_FOLLOWERS; number++)
        step_follower(swarm, number);
    for (uint32_t number = 0; number < SWARM_WATCHERS; number++)
        step_watcher(swarm, number);
    const char *wrong = replica_world_stale_follower(swarm->world, stale_ms(swarm));
    return wrong != NULL ? wrong : replica_world_check_watches(swarm->world, stale_ms(swarm));
}

const char *swarm_run_with_streams(struct swarm *swarm, uint64_t at)
{
    const char *wrong = NULL;
    if (!swarm_has_streams(swarm))
        swarm->streams.step_at = UINT64_MAX;
    while (wrong == NULL && replica_world_now(swarm->world) < at) {
        const uint64_t until = swarm->streams.step_at < at ? swarm->streams.step_at : at;
        wrong = until > replica_world_now(swarm->world)
                    ? replica_world_run(swarm->world, until - replica_world_now(swarm->world))
                    : step(swarm);
    }
    return wrong;
}

const char *swarm_settle_streams(struct swarm *swarm)
{
    const char *wrong = NULL;
    if (!swarm_has_streams(swarm))
        return NULL;
    swarm->streams.resting = true;
    for (uint32_t ms = 0; ms < CURRENT_MS && wrong == NULL; ms += SWARM_STREAMS_STEP_MS) {
        wrong = step(swarm);
        if (wrong != NULL || replica_world_late_follower(swarm->world) == NULL)
            break;
        wrong = replica_world_run(swarm->world, SWARM_STREAMS_STEP_MS);
    }
    swarm->streams.step_at = UINT64_MAX;
    wrong = wrong != NULL ? wrong : replica_world_late_follower(swarm->world);
    return wrong != NULL ? wrong : replica_world_hold_followers(swarm->world);
}
