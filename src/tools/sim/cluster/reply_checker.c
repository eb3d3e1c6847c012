/* tools/sim/cluster/reply_checker.c - compares every answer to a command with the log's result. See tools/sim/cluster/world.h.
 *
 * A definite refusal that comes without an index says that no entry was or will be made of the request. Any other
 * definite answer names the entry that it is of. Requests are known by the payload that their entry has; equal ones are
 * counted, so of three equal requests two may be entries when one was refused. A request of a session may become
 * several entries, which is its point: of those there may be none only when all were refused.
 */
#include <string.h>

#include "base/check.h"
#include "base/memory.h"
#include "machine/catalog.h"
#include "tools/sim/cluster/world_private.h"
#include "wire/pack.h"

/* Of one payload, or with `index` the entry there. */
struct told_entry {
    uint64_t key; /* the payload's hash, or the index; 0: the place is free */
    bool index;
    bool ticket;
    uint32_t asked, refused, applied;
    uint64_t last;    /* index of the entry that had this payload last */
    uint64_t payload; /* of the entry at this index */
};

struct world_replies {
    struct told_entry *list;
    size_t count, capacity;
};

static struct told_entry *place_of(const struct world_replies *replies, bool index, uint64_t key)
{
    const uint64_t both[2] = {key, index};
    size_t at = (size_t)hash64(both, sizeof both) & (replies->capacity - 1);
    while (replies->list[at].key != 0 && (replies->list[at].key != key || replies->list[at].index != index))
        at = (at + 1) & (replies->capacity - 1);
    return &replies->list[at];
}

static void grow(struct world_replies *replies)
{
    const struct world_replies old = *replies;
    replies->capacity = old.capacity == 0 ? 1024 : old.capacity * 2;
    replies->list = mem_zalloc(replies->capacity, sizeof *replies->list);
    for (size_t i = 0; i < old.capacity; i++)
        if (old.list[i].key != 0)
            *place_of(replies, old.list[i].index, old.list[i].key) = old.list[i];
    mem_free(old.list);
}

static struct told_entry *find(struct replica_world *world, bool index, uint64_t key)
{
    if (world->replies == NULL)
        world->replies = mem_zalloc(1, sizeof *world->replies);
    struct world_replies *replies = world->replies;
    if (replies->count * 2 >= replies->capacity)
        grow(replies);
    struct told_entry *entry = place_of(replies, index, key);
    if (entry->key == 0) {
        *entry = (struct told_entry){.key = key, .index = index};
        replies->count++;
    }
    return entry;
}

void world_replies_free(struct replica_world *world)
{
    if (world->replies != NULL)
        mem_free(world->replies->list);
    mem_free(world->replies);
}

static uint64_t payload_hash(uint8_t kind, struct slice payload)
{
    const uint64_t parts[2] = {kind, hash64(payload.data, payload.size)};
    const uint64_t hash = hash64(parts, sizeof parts);
    return hash != 0 ? hash : 1;
}

/* More entries of this payload than requests that may have become one. */
static void hold_count(struct replica_world *world, const struct told_entry *of)
{
    const uint32_t open = of->asked - of->refused;
    if (of->asked > 0 && of->applied > of->asked && !of->ticket)
        world_break(world, "a command was done more often than it was asked for: entry, such entries", of->last,
                    of->applied);
    else if (of->asked > 0 && of->applied > (of->ticket && open > 0 ? UINT32_MAX : open))
        world_break(world, "a command was refused as certainly not done, and is in the log: entry, such entries",
                    of->last, of->applied);
}

void world_replies_asked(struct replica_world *world, struct world_request *asked, const struct request *request)
{
    const bool batch = slice_equal(request->name, slice_text("tidelock.batch"));
    const bool host = request->name.size > 9 && memcmp(request->name.data, "tidelock.", 9) == 0;
    struct buffer payload = {0};
    if ((host && !batch) || request->query_only || request->dry_run || (request->read == READ_STALE && !batch))
        return;
    if (request->by_name)
        return; /* its payload depends on the code that places the arguments */
    if (!batch)
        pack_text(&payload, request->name);
    buffer_append(&payload, request->args.data, request->args.size);
    request_pack_ticket(request, &payload);
    asked->payload = payload_hash(batch ? ENTRY_BATCH : ENTRY_COMMAND, buffer_slice(&payload));
    if (!batch)
        buffer_append(&asked->name, request->name.data, request->name.size);
    struct told_entry *of = find(world, false, asked->payload);
    of->asked++;
    of->ticket = request->session.size > 0;
    buffer_close(&payload);
}

/* Whether the name is a command at that node now: the answer to a query names the state, and not an entry. */
static bool is_command(const struct world_node *node, struct slice name)
{
    struct buffer packed = {0};
    machine_catalog(node->machine, &packed);
    struct catalog *catalog = catalog_new(buffer_slice(&packed));
    const enum catalog_kind kind = catalog_find(catalog, name);
    catalog_free(catalog);
    buffer_close(&packed);
    return kind == CATALOG_COMMAND || kind == CATALOG_RAW || name.size == 0;
}

void world_replies_told(struct world_node *node, const struct world_request *asked,
                        const struct replica_reply *reply)
{
    struct replica_world *world = node->world;
    if (asked->payload == 0 || !reply->definite)
        return;
    if (!reply->ok && reply->index == 0) {
        struct told_entry *of = find(world, false, asked->payload);
        of->refused++;
        hold_count(world, of);
        return;
    }
    if (find(world, true, reply->index)->payload != asked->payload && is_command(node, buffer_slice(&asked->name)))
        world_break(world, "an answer is not of the entry that it names: entry, node", reply->index,
                    node->number + 1);
}

void world_replies_applied(struct replica_world *world, const struct machine_job *job)
{
    struct slice rest = job->records;
    struct entry entry;
    for (; rest.size > 0; rest.data += entry.size, rest.size -= entry.size) {
        CHECK(entry_peek(rest, &entry) == STATUS_OK);
        if (entry.index > job->applied || (entry.kind != ENTRY_COMMAND && entry.kind != ENTRY_BATCH))
            continue;
        const uint64_t payload = payload_hash(entry.kind, entry.payload);
        struct told_entry *at = find(world, true, entry.index);
        if (at->payload == payload)
            continue; /* another node was first */
        at->payload = payload;
        struct told_entry *of = find(world, false, payload);
        of->applied++;
        of->last = entry.index;
        hold_count(world, of);
    }
}
