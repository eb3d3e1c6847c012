/* node/watch.c - see node/watch.h. */
#include "node/watch.h"

#include "base/check.h"
#include "base/memory.h"
#include "base/planted_bug.h"
#include "node/live.h"
#include "node/node_private.h"
#include "wire/error.h"
#include "wire/pack.h"

enum {
    WATCHES_MAX = 10000,
    EVENTS_A_TURN = 256,            /* for one watch; then the others get their turn */
    PENDING_BYTES_MAX = 1024 * 1024 /* unread bytes of a client; with more, its events stay in the ring */
};

static uint64_t cluster_of(const struct node *node)
{
    return replica_identity(node->replica)->cluster_id;
}

/* --- starting a watch --------------------------------------------------------------------------------------------- */

static void refuse(struct node *node, uint64_t call, enum error_code code, const char *why)
{
    struct buffer error = {0};
    error_pack(&error, code, why);
    clients_refuse(node->clients, call, buffer_slice(&error));
    buffer_close(&error);
}

static void refuse_compacted(struct node *node, uint64_t call, const char *why, struct event_id first)
{
    struct buffer error = {0};
    events_pack_compacted(why, first, cluster_of(node), &error);
    clients_refuse(node->clients, call, buffer_slice(&error));
    buffer_close(&error);
}

static void answer(struct node *node, uint64_t call, struct event_id from)
{
    struct buffer value = {0};
    char id[EVENTS_ID_BYTES];
    events_print_id(from, cluster_of(node), id);
    pack_map(&value, 1);
    pack_field_text(&value, "from", slice_text(id));
    clients_reply(node->clients, call, &(struct client_answer){.ok = true, .value = buffer_slice(&value)});
    buffer_close(&value);
}

static void add(struct watches *watches, struct watch *watch, struct client *client)
{
    owners_add(&watches->clients, &watch->owned, client);
    watch->next = watches->list;
    if (watch->next != NULL)
        watch->next->before = watch;
    watches->list = watch;
    watches->count++;
    watches->more = true;
}

static void drop(struct watches *watches, struct watch *watch)
{
    if (watch->before != NULL)
        watch->before->next = watch->next;
    else
        watches->list = watch->next;
    if (watch->next != NULL)
        watch->next->before = watch->before;
    owners_remove(&watch->owned);
    watches->count--;
    mem_free(watch);
}

void watch_begin(struct node *node, uint64_t call, const struct request *request)
{
    struct watch *watch = mem_zalloc(1, sizeof *watch);
    struct client *client = NULL;
    const struct events *events = replica_events(node->replica);
    struct event_id from = {0};
    struct event_id first = {0};
    bool from_now = false;
    bool compacted = false;
    const char *why =
        events_read_watch(request->args, cluster_of(node), &watch->filter, &from, &from_now, &compacted);
    if (from_now)
        from = (struct event_id){.index = replica_applied(node->replica) + 1};
    if (why != NULL && !compacted) {
        refuse(node, call, ERROR_BAD_ARGS, why);
    } else if (replica_raft(node->replica) == NULL) {
        refuse(node, call, ERROR_NO_LEADER, "the cluster has not formed yet");
    } else if (replica_parked_at(node->replica) != 0) {
        refuse(node, call, ERROR_PARKED, "this node is parked (see tidelock status); watch another");
    } else if (node->watches.count >= WATCHES_MAX) {
        refuse(node, call, ERROR_BUSY, "this node has too many watches; try another node");
    } else if (compacted || !events_seek(events, from, &watch->cursor, &first)) {
        (void)events_seek(events, (struct event_id){0}, &watch->cursor, &first);
        refuse_compacted(node, call, compacted ? why : "events after this id are no longer here", first);
    } else {
        client = clients_listen(node->clients, call, &watch->id);
        answer(node, call, from);
    }
    if (client != NULL)
        add(&node->watches, watch, client);
    else
        mem_free(watch);
}

/* --- sending events ----------------------------------------------------------------------------------------------- */

static void notify(struct watch *watch, const char *method, struct slice params)
{
    client_tell(watch->owned.owner, &(struct client_notice){.id = watch->id, .method = method, .params = params});
}

/* Ends a watch with an error; `error` holds its map. */
static void end(struct watch *watch, const struct buffer *error)
{
    struct buffer params = {0};
    pack_array(&params, 1);
    buffer_append(&params, error->data, error->size);
    notify(watch, "tidelock.watch_end", buffer_slice(&params));
    client_end(watch->owned.owner, "its watch cannot go on");
    buffer_close(&params);
}

static void end_lost(struct node *node, struct watch *watch, struct event_id first)
{
    struct buffer error = {0};
    events_pack_compacted("this client was too slow, or the state came from a snapshot: events are no longer here",
                          first, cluster_of(node), &error);
    end(watch, &error);
    buffer_close(&error);
}

/* Sends a client the events that it has not received. Returns false if the watch had to end. */
static bool tell(struct node *node, struct watch *watch)
{
    struct buffer params = {0};
    struct event event;
    struct event_id first;
    enum event_next next = EVENT_NONE;
    uint32_t count = 0;
    while (count < EVENTS_A_TURN && client_pending(watch->owned.owner) <= PENDING_BYTES_MAX) {
        next = events_next(replica_events(node->replica), &watch->cursor, &event, &first);
        if (next != EVENT_FOUND)
            break;
        count++;
        if (!events_wanted(&watch->filter, &event))
            continue;
        buffer_clear(&params);
        events_pack(&event, cluster_of(node), &params);
        notify(watch, "tidelock.event", buffer_slice(&params));
    }
    buffer_close(&params);
    if (next == EVENT_LOST)
        end_lost(node, watch, first);
    else if (client_pending(watch->owned.owner) > PENDING_BYTES_MAX)
        node->watches.blocked = true;
    else if (next == EVENT_FOUND)
        node->watches.more = true;
    return next != EVENT_LOST;
}

/* A client's watches, one after the other, from NULL to NULL. */
static struct watch *next_of(const struct node *node, const struct client *client, const struct watch *after)
{
    return (struct watch *)owners_next(&node->watches.clients, client, after != NULL ? &after->owned : NULL);
}

void watch_end(struct node *node, uint64_t call, const struct request *request)
{
    struct pack_reader reader = pack_reader_make(request->args);
    struct buffer value = {0};
    uint32_t count = 0;
    uint64_t id = 0;
    uint64_t own = 0;
    if (pack_read_array(&reader, &count) != STATUS_OK || count != 1 || pack_read_u64(&reader, &id) != STATUS_OK) {
        refuse(node, call, ERROR_BAD_ARGS, "tidelock.unwatch takes the id of the request that began the watch");
        return;
    }
    const struct client *client = clients_listen(node->clients, call, &own);
    struct watch *watch = next_of(node, client, NULL);
    while (watch != NULL && watch->id != id)
        watch = next_of(node, client, watch);
    pack_boolean(&value, watch != NULL || live_stop(node, client, id));
    if (watch != NULL && !PLANTED_BUG(ended_watch_goes_on)) {
        (void)tell(node, watch); /* the events of what the client was told before */
        drop(&node->watches, watch);
    }
    clients_reply(node->clients, call, &(struct client_answer){.ok = true, .value = buffer_slice(&value)});
    buffer_close(&value);
}

static void end_all_parked(struct node *node)
{
    struct buffer error = {0};
    error_pack(&error, ERROR_PARKED, "this node is parked (see tidelock status); watch another");
    while (node->watches.list != NULL) {
        end(node->watches.list, &error);
        drop(&node->watches, node->watches.list);
    }
    buffer_close(&error);
}

void watch_turn(struct node *node)
{
    struct watches *watches = &node->watches;
    if (watches->list == NULL)
        return;
    const uint64_t version = events_version(replica_events(node->replica));
    if (replica_parked_at(node->replica) != 0) {
        end_all_parked(node);
        return;
    }
    if (version == watches->version && !watches->more && !watches->blocked)
        return;
    watches->version = version;
    watches->more = watches->blocked = false;
    for (struct watch *watch = watches->list, *next = NULL; watch != NULL; watch = next) {
        next = watch->next;
        if (!tell(node, watch))
            drop(watches, watch);
    }
}

bool watch_gone(struct node *node, struct client *client)
{
    bool found = live_stop(node, client, REPLICA_LIVE_ALL);
    for (struct watch *watch = next_of(node, client, NULL), *next = NULL; watch != NULL; watch = next) {
        next = next_of(node, client, watch);
        drop(&node->watches, watch);
        found = true;
    }
    return found;
}
