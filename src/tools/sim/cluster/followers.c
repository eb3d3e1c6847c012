/* tools/sim/cluster/followers.c - see tools/sim/cluster/followers.h. */
#include "tools/sim/cluster/followers.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/checksum.h"
#include "base/memory.h"
#include "machine/reader.h"
#include "tools/sim/cluster/world_private.h"
#include "wire/pack.h"

/* Someone who follows a live query. */
struct world_follower {
    struct world_follower *next;
    struct world_node *node;
    uint32_t life;
    uint32_t request;
    uint32_t answers;
    bool reads;
    bool left;
    bool ended;
    bool ok;
    raft_index index;
    char id[REPLICA_LIVE_ID_BYTES];
    struct world_goal goal;
    uint64_t right_at; /* when it was last told an answer, had the right one, or had an excuse */
    struct buffer value;
    struct buffer told; /* as clients get it */
    struct buffer call; /* name and arguments, packed */
};

/* An answer that somebody was told. */
struct world_answer {
    const struct world_follower *follower;
    raft_index index;
    bool ok;
    uint64_t hash;
};

struct world_followers {
    struct world_follower *list;
    struct world_answer *answers;
    size_t count, capacity;
    char wrong[400];
    char late[400];
};

static struct world_followers *all(struct replica_world *world)
{
    if (world->followers == NULL)
        world->followers = mem_zalloc(1, sizeof *world->followers);
    return world->followers;
}

static struct world_follower *find(const struct replica_world *world, uint32_t request)
{
    struct world_follower *follower = world->followers != NULL ? world->followers->list : NULL;
    while (follower != NULL && follower->request != request)
        follower = follower->next;
    return follower;
}

static void say(char text[400], const struct world_follower *follower, const char *what)
{
    struct pack_reader reader = pack_reader_make(buffer_slice(&follower->call));
    struct slice name;
    CHECK(pack_read_text(&reader, &name) == STATUS_OK);
    snprintf(text, 400, "a follower of %.*s at node %u, with the answer at index %llu, %s", (int)name.size,
             (const char *)name.data, follower->node->number + 1, (unsigned long long)follower->index, what);
}

static void wrong(struct replica_world *world, const struct world_follower *follower, const char *what)
{
    if (all(world)->wrong[0] == 0)
        say(all(world)->wrong, follower, what);
}

/* --- what a node calls -------------------------------------------------------------------------------------------------- */

static void take(struct world_follower *follower, const struct replica_live *answer)
{
    struct replica_world *world = follower->node->world;
    buffer_clear(&follower->told);
    replica_live_pack(answer, &follower->told);
    struct world_followers *followers = all(world);
    if (answer->index < follower->index)
        wrong(world, follower, "is told an older one");
    follower->ok = answer->ok;
    follower->index = answer->index;
    follower->answers++;
    follower->right_at = world->now;
    memcpy(follower->id, answer->id, sizeof follower->id);
    buffer_clear(&follower->value);
    buffer_append(&follower->value, answer->value.data, answer->value.size);
    if (answer->known)
        return;
    MEM_RESERVE(followers->answers, followers->capacity, followers->count + 1);
    followers->answers[followers->count++] =
        (struct world_answer){.follower = follower,
                              .index = answer->index,
                              .ok = answer->ok,
                              .hash = hash64(answer->value.data, answer->value.size)};
}

void *world_followers_begin(struct world_node *node, uint32_t at, const struct replica_live *answer,
                            struct buffer *value)
{
    struct world_follower *follower = find(node->world, at);
    CHECK(follower != NULL);
    replica_live_pack(answer, value);
    take(follower, answer);
    return follower->left ? NULL : follower;
}

static bool takes(void *context, void *follower, const struct replica_live *answer)
{
    (void)answer;
    (void)context;
    return ((const struct world_follower *)follower)->reads;
}

static void tell(void *context, void *to, const struct replica_live *answer)
{
    struct world_node *node = context;
    struct world_follower *follower = to;
    if (node->life != follower->life || answer->request != follower->request || follower->ended || follower->left)
        wrong(node->world, follower, "is told one of somebody else, or after the end");
    node->live_answers++;
    if (answer->ended) {
        follower->ended = true;
        buffer_clear(&follower->told);
        replica_live_pack(answer, &follower->told);
        buffer_clear(&follower->value);
        buffer_append(&follower->value, answer->value.data, answer->value.size);
        return;
    }
    if (!follower->reads || strcmp(strchr(answer->id, '-'), strchr(follower->id, '-')) == 0)
        wrong(node->world, follower, "is told the same again, or reads nothing");
    take(follower, answer);
}

void world_followers_env(struct replica_env *env)
{
    env->live_takes = takes;
    env->live_tell = tell;
}

void world_follow(struct world_node *node, uint32_t at, const struct request *request)
{
    struct world_followers *followers = all(node->world);
    struct world_follower *follower = mem_zalloc(1, sizeof *follower);
    struct pack_reader reader = pack_reader_make(request->args);
    struct slice name = slice_text("?");
    uint32_t count = 0;
    *follower = (struct world_follower){
        .next = followers->list, .node = node, .life = node->life, .request = at, .reads = true};
    followers->list = follower;
    if (pack_read_array(&reader, &count) == STATUS_OK && count > 0 && pack_read_text(&reader, &name) != STATUS_OK)
        name = slice_text("?");
    pack_text(&follower->call, name);
    struct slice args = {0};
    if (count > 1 && pack_skip(&reader, PACK_DEPTH_MAX, &args) == STATUS_OK)
        buffer_append(&follower->call, args.data, args.size);
    else
        pack_array(&follower->call, 0);
}

void world_followers_free(struct replica_world *world)
{
    struct world_followers *followers = world->followers;
    if (followers == NULL)
        return;
    while (followers->list != NULL) {
        struct world_follower *next = followers->list->next;
        buffer_close(&followers->list->value);
        buffer_close(&followers->list->told);
        buffer_close(&followers->list->call);
        mem_free(followers->list);
        followers->list = next;
    }
    mem_free(followers->answers);
    mem_free(followers);
}

/* --- what callers ask --------------------------------------------------------------------------------------------------- */

static bool is_gone(const struct world_follower *follower)
{
    return follower->node->replica == NULL || follower->node->life != follower->life || follower->left;
}

bool replica_world_follower(const struct replica_world *world, uint32_t request, struct replica_world_follower *out)
{
    const struct world_follower *follower = find(world, request);
    if (follower == NULL || follower->answers == 0)
        return false;
    *out = (struct replica_world_follower){.answers = follower->answers,
                                           .gone = is_gone(follower),
                                           .ended = follower->ended,
                                           .reads = follower->reads,
                                           .ok = follower->ok,
                                           .index = follower->index,
                                           .id = slice_text(follower->id),
                                           .value = buffer_slice(&follower->value),
                                           .told = buffer_slice(&follower->told)};
    return true;
}

void replica_world_follower_reads(struct replica_world *world, uint32_t request, bool reads)
{
    struct world_follower *follower = find(world, request);
    CHECK(follower != NULL);
    follower->reads = reads; /* the node asks whether it does, from time to time */
}

void replica_world_follower_leaves(struct replica_world *world, uint32_t request)
{
    struct world_follower *follower = find(world, request);
    CHECK(follower != NULL);
    if (follower->answers > 0 && !is_gone(follower) && !follower->ended)
        CHECK(replica_live_stop(follower->node->replica, follower, REPLICA_LIVE_ALL));
    follower->left = true;
}

/* Asks the machine as it is; false: the answer depends on the time of the question. */
static bool query(struct machine *machine, const struct world_follower *follower, bool *ok, uint64_t *hash)
{
    struct machine_results results = {0};
    struct pack_reader reader = pack_reader_make(buffer_slice(&follower->call));
    struct slice name;
    CHECK(pack_read_text(&reader, &name) == STATUS_OK);
    machine_query(machine, name, pack_rest(&reader), 0, &results);
    *ok = results.list[0].ok;
    *hash = hash64(results.bytes.data + results.list[0].offset, results.list[0].size);
    buffer_close(&results.bytes);
    mem_free(results.list);
    return !machine_query_timed(machine);
}

static int by_index(const void *left, const void *right)
{
    const struct world_answer *a = left;
    const struct world_answer *b = right;
    return (a->index > b->index) - (a->index < b->index);
}

/* Applies the log once more, and asks at each index what was told there. */
static void hold_against_log(struct replica_world *world)
{
    struct world_followers *followers = all(world);
    const struct machine_options how = {.lua_bytes_max = world->options.lua_bytes_max};
    struct machine *machine = machine_new(&how);
    struct machine_results results = {0};
    struct entry entry;
    size_t at = 0;
    if (followers->count > 0)
        qsort(followers->answers, followers->count, sizeof *followers->answers, by_index);
    for (struct slice rest = buffer_slice(&world->log); rest.size > 0;
         rest.data += entry.size, rest.size -= entry.size) {
        CHECK(entry_peek(rest, &entry) == STATUS_OK);
        if (machine_apply(machine, slice_make(rest.data, entry.size), false, &results) != entry.index)
            break; /* an entry that was skipped parked nodes before */
        buffer_clear(&results.events);
        for (; at < followers->count && followers->answers[at].index == entry.index; at++) {
            const struct world_answer *answer = &followers->answers[at];
            struct world_follower then = *answer->follower;
            bool ok = false;
            uint64_t hash = 0;
            then.index = answer->index;
            if (query(machine, &then, &ok, &hash) && (ok != answer->ok || hash != answer->hash))
                wrong(world, &then, "was told another than the state there gives");
        }
    }
    machine_free(machine);
    buffer_close(&results.bytes);
    buffer_close(&results.events);
    mem_free(results.list);
}

bool world_goal_is_overdue(const struct world_node *node, struct world_goal *goal, raft_index reached,
                           uint64_t limit_ms)
{
    const struct replica_world *world = node->world;
    raft_term term = 0;
    if (reached >= goal->index)
        *goal = (struct world_goal){.index = checker_committed(world->checker, &term), .since = world->now};
    if (node->paused_until >= world->now)
        goal->since = world->now;
    return world->now > goal->since + limit_ms;
}

/* Whether the machine gives an answer other than the one that the follower has. */
static bool differs(struct machine *machine, const struct world_follower *follower)
{
    uint64_t hash = 0;
    bool ok = false;
    return query(machine, follower, &ok, &hash) &&
           (hash ^ (ok ? 0 : 1)) != strtoull(strchr(follower->id, '-') + 1, NULL, 16);
}

static bool is_open(const struct world_follower *follower)
{
    return follower->answers > 0 && !follower->ended && !is_gone(follower);
}

/* The machine of the node that has applied most. NULL: none is up, or that one migrates, and so answers no query. */
static struct machine *newest_machine(const struct replica_world *world)
{
    struct machine *machine = NULL;
    raft_index most = 0;
    for (uint32_t i = 0; i < world->options.nodes; i++) {
        const struct world_node *node = &world->nodes[i];
        struct machine_status status;
        raft_index parked_at = 0;
        if (node->replica == NULL || replica_parked(node->replica, &parked_at) != NULL)
            continue;
        machine_get_status(node->machine, &status);
        if (status.parked_at == 0 && status.applied > most) {
            most = status.applied;
            machine = status.migrating ? NULL : node->machine;
        }
    }
    return machine;
}

/* Whether the query needs a reader, where it may wait behind many others. */
static bool is_long(struct machine *machine, const struct world_follower *follower)
{
    struct machine_results results = {0};
    struct pack_reader reader = pack_reader_make(buffer_slice(&follower->call));
    struct slice name;
    uint64_t used = 0;
    CHECK(pack_read_text(&reader, &name) == STATUS_OK);
    const bool answered = machine_query_briefly(machine, name, pack_rest(&reader), 0, &used, &results);
    buffer_close(&results.bytes);
    mem_free(results.list);
    return !answered;
}

const char *replica_world_stale_follower(struct replica_world *world, uint64_t limit_ms)
{
    struct world_followers *followers = all(world);
    struct machine *newest = newest_machine(world);
    for (struct world_follower *follower = followers->list; follower != NULL; follower = follower->next) {
        if (!is_open(follower))
            continue;
        const struct world_node *node = follower->node;
        if (!follower->reads || newest == NULL || node->paused_until >= world->now || !differs(newest, follower) ||
            is_long(newest, follower))
            follower->right_at = world->now;
        if (world_goal_is_overdue(node, &follower->goal, replica_applied(node->replica), limit_ms))
            say(followers->late, follower, "is stale: its node lacks committed entries, and has not ended it");
        else if (world->now > follower->right_at + limit_ms)
            say(followers->late, follower, "is stale: the query answers something else");
        else
            continue;
        return followers->late;
    }
    return NULL;
}

const char *replica_world_late_follower(struct replica_world *world)
{
    struct world_followers *followers = all(world);
    for (const struct world_follower *follower = followers->list; follower != NULL; follower = follower->next) {
        if (!is_open(follower) || !follower->reads || !differs(follower->node->machine, follower))
            continue;
        say(followers->late, follower, "was not told of a newer one");
        return followers->late;
    }
    return NULL;
}

const char *replica_world_hold_followers(struct replica_world *world)
{
    if (world->options.keep_log)
        hold_against_log(world);
    return all(world)->wrong[0] != 0 ? all(world)->wrong : NULL;
}
