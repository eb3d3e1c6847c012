/* node/watch.c - see node/watch.h. */
#include "node/watch.h"

#include "base/memory.h"
#include "base/memory_budget.h"
#include "node/metrics.h"
#include "node/node_private.h"
#include "replica/live_steps.h"
#include "replica/watch.h"
#include "wire/error.h"
#include "wire/pack.h"

enum {
    WATCHES_MAX = 10000, /* or one for each client, if that is more */
    EVENTS_A_TURN = 256  /* for one watch; then the others get their turn */
};

/* --- live queries --------------------------------------------------------------------------------------------- */

/* Clients that follow live queries: tidelock.live and its notifications.
 *
 *     [0, live, "tidelock.live", [name, args?, ...]]   -> [1, live, nil, {live, id, index, value}]
 *     then, whenever the answer has changed           -> [2, "tidelock.live", [{live, id, index, value}]]
 *     with the option `steps`, when all results agree -> [2, "tidelock.step", [index]]
 *     if it must end                                  -> [2, "tidelock.live_end", [{live, error}]]
 *
 * The replica has all that is kept of a live query (replica/requests/live.c); here is only the way to the clients. A live
 * query ends with its connection, or by tidelock.unwatch [live]. */

enum {
    PENDING_BYTES_MAX = 256 * 1024
}; /* unread bytes of a client; with more, it misses answers until it has read them */

static void *begin(void *context, uint64_t call, struct replica_live *answer)
{
    struct node *node = context;
    struct buffer value = {0};
    struct client *client = clients_listen(node->clients, call, &answer->request);
    replica_live_pack(answer, &value);
    clients_reply(
        node->clients, call,
        &(struct client_answer){
            .ok = true, .live = true, .index = answer->index, .cost = answer->cost, .value = buffer_slice(&value)});
    buffer_close(&value);
    return client;
}

/* No event has the index 0, so these keys differ from those of events. */
static struct output_key key_of(const struct replica_live *answer)
{
    return (struct output_key){.high = 0, .low = answer->serial};
}

static bool takes(void *context, void *client, const struct replica_live *answer)
{
    const struct node *node = context;
    /* A large result must not keep out the rest of its step, or a slow reader would never complete one. */
    if (client_pending(client) > PENDING_BYTES_MAX &&
        (answer == NULL || !replica_live_in_step(node->replica, client, answer->index)))
        return false;
    if (answer == NULL)
        return client_has_room(client, NET_SMALL_BYTES + 1, NULL);
    const struct output_key key = key_of(answer);
    return client_has_room(client, answer->value.size, &key);
}

/* A value is the last thing in the parameters, so it is their tail, which all followers share. */
static void tell_live(void *context, void *client, const struct replica_live *answer)
{
    (void)context;
    STACK_BUFFER(params);
    struct replica_live head = *answer;
    const struct slice tail = answer->ok ? answer->value : (struct slice){0};
    head.value.size -= tail.size;
    pack_array(&params, 1);
    replica_live_pack(&head, &params);
    client_tell(client, &(struct client_notice){.id = answer->request,
                                                .method = answer->ended ? "tidelock.live_end" : "tidelock.live",
                                                .params = buffer_slice(&params),
                                                .tail = tail,
                                                .key = key_of(answer)});
    buffer_close(&params);
}

static void tell_step(void *client, uint64_t index)
{
    uint8_t bytes[16];
    struct buffer params = {.data = bytes, .capacity = sizeof bytes}; /* never grows */
    pack_array(&params, 1);
    pack_u64(&params, index);
    client_tell(client, &(struct client_notice){.method = "tidelock.step", .params = buffer_slice(&params)});
}

void live_steps_turn(struct node *node)
{
    replica_live_steps(node->replica, tell_step);
}

static void note_failure(void *context, struct slice name, struct slice error)
{
    metrics_note_live_failure(((struct node *)context)->metrics, name, error);
}

void live_env(struct replica_env *env)
{
    env->live_begin = begin;
    env->live_takes = takes;
    env->live_tell = tell_live;
    env->live_failed = note_failure;
}

/* Ends the live query that this request of the client began; REPLICA_LIVE_ALL: all of it. Returns false if there is none. */
static bool live_stop(struct node *node, const struct client *client, uint64_t request)
{
    return replica_live_stop(node->replica, client, request);
}

/* --- watches -------------------------------------------------------------------------------------------------- */

struct watch {
    struct owned owned; /* by the client; no owner: the client went before its request was answered */
    uint64_t id;        /* of its request */
    uint64_t call;      /* of its request, which is answered when the watch starts */
    struct replica_watch state;
    struct watch *next, *before; /* NULL: none */
};

static void add(struct watches *watches, struct watch *watch, struct client *client)
{
    if (client != NULL)
        owners_add(&watches->clients, &watch->owned, client);
    watch->before = watches->last;
    *(watch->before != NULL ? &watch->before->next : &watches->first) = watch;
    watches->last = watch;
    watches->count++;
    watches->more = true;
}

static void drop(struct node *node, struct watch *watch)
{
    struct watches *watches = &node->watches;
    *(watch->before != NULL ? &watch->before->next : &watches->first) = watch->next;
    *(watch->next != NULL ? &watch->next->before : &watches->last) = watch->before;
    if (watches->next == watch)
        watches->next = watch->next;
    if (watch->owned.owner != NULL)
        owners_remove(&watch->owned);
    watches->count--;
    replica_watch_close(node->replica);
    mem_free(watch);
}

/* Answers the request once the watch has started or failed. The answer may end the client, and so free the watch.
 * `cancelled`: the client no longer wants the watch, so it is answered at once, and dropped. */
static void start(struct node *node, struct watch *watch, bool cancelled)
{
    const uint64_t call = watch->call;
    struct buffer value = {0};
    if (cancelled)
        replica_watch_start_here(node->replica, &watch->state);
    const enum watch_step step = replica_watch_next(node->replica, &watch->state, &value, NULL);
    if (step == WATCH_NOTHING)
        return;
    const bool ok = step == WATCH_STARTED;
    if (!ok || cancelled || watch->owned.owner == NULL)
        drop(node, watch);
    node->watches.more = true;
    clients_reply(node->clients, call,
                  &(struct client_answer){.ok = ok, .definite = true, .value = buffer_slice(&value)});
    buffer_close(&value);
}

void watch_begin(struct node *node, uint64_t call, const struct request *request)
{
    if ((node->watches.count >= WATCHES_MAX && node->watches.count >= node->door.clients_max) ||
        node->watches.count >= memory_share(MEMORY_STREAMS) / sizeof(struct watch)) {
        clients_fail(node->clients, call, ERROR_BUSY, "this node has too many watches; try another node");
        return;
    }
    struct watch *watch = mem_zalloc(1, sizeof *watch);
    struct buffer error = {0};
    if (replica_watch_open(node->replica, &watch->state, request, node_time(), &error)) {
        watch->call = call;
        add(&node->watches, watch, clients_listen(node->clients, call, &watch->id));
        start(node, watch, false);
    } else {
        mem_free(watch);
        clients_refuse(node->clients, call, buffer_slice(&error));
    }
    buffer_close(&error);
}

static struct output_key event_key(const struct watch *watch)
{
    return (struct output_key){.high = watch->state.told.index, .low = watch->state.told.n};
}

/* Sends a notification. `params` is a short list, whose last value may be missing and given as `tail`. */
static void notify(struct watch *watch, const char *method, struct buffer *params, struct slice tail)
{
    uint8_t bytes[16];
    struct buffer tag = {.data = bytes, .capacity = sizeof bytes}; /* never grows */
    if (watch->state.options.tagged) {
        params->data[0]++; /* the length of the list */
        pack_u64(&tag, watch->id);
    }
    client_tell(watch->owned.owner, &(struct client_notice){.id = watch->id,
                                                            .method = method,
                                                            .params = buffer_slice(params),
                                                            .tail = tail,
                                                            .tag = buffer_slice(&tag),
                                                            .key = event_key(watch)});
}

static void end(struct watch *watch, const struct buffer *error)
{
    struct buffer params = {0};
    pack_array(&params, 1);
    buffer_append(&params, error->data, error->size);
    notify(watch, "tidelock.watch_end", &params, (struct slice){0});
    if (!watch->state.options.tagged)
        client_end(watch->owned.owner, "its watch cannot go on");
    buffer_close(&params);
}

/* Sends the event that replica_watch_next has just returned. Returns false if the client has no room for it. */
static bool tell_event(struct watch *watch, struct buffer *head, struct slice data)
{
    const struct output_key key = event_key(watch);
    if (!client_has_room(watch->owned.owner, head->size + data.size, &key))
        return false;
    notify(watch, "tidelock.event", head, data);
    return true;
}

/* Sends a client what it has not received. Returns false if the watch had to end. */
static bool tell(struct node *node, struct watch *watch)
{
    struct buffer out = {0};
    enum watch_step step = WATCH_SKIPPED;
    for (uint32_t count = 0; step != WATCH_NOTHING && step != WATCH_ENDED; count++) {
        if (!client_has_room(watch->owned.owner, 0, NULL)) {
            node->watches.blocked = true;
            break;
        }
        if (count == EVENTS_A_TURN) {
            node->watches.more = true;
            break;
        }
        buffer_clear(&out);
        const struct event_cursor cursor = watch->state.cursor;
        const struct event_id told = watch->state.told;
        struct slice data = {0};
        step = replica_watch_next(node->replica, &watch->state, &out, &data);
        if (step == WATCH_EVENT && !tell_event(watch, &out, data)) {
            watch->state.cursor = cursor; /* the event stays in the ring */
            watch->state.told = told;
            node->watches.blocked = true;
            break;
        }
        if (step == WATCH_POSITION)
            notify(watch, "tidelock.position", &out, (struct slice){0});
        else if (step == WATCH_ENDED)
            end(watch, &out);
    }
    buffer_close(&out);
    return step != WATCH_ENDED;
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
        clients_fail(node->clients, call, ERROR_BAD_ARGS,
                     "tidelock.unwatch takes the id of the request that began the watch");
        return;
    }
    const struct client *client = clients_listen(node->clients, call, &own);
    struct watch *watch = next_of(node, client, NULL);
    while (watch != NULL && watch->id != id)
        watch = next_of(node, client, watch);
    pack_boolean(&value, watch != NULL || live_stop(node, client, id));
    if (watch != NULL && !watch->state.started) {
        start(node, watch, true);
    } else if (watch != NULL) {
        (void)tell(node, watch); /* the events of what the client was told before */
        drop(node, watch);
    }
    clients_reply(node->clients, call, &(struct client_answer){.ok = true, .value = buffer_slice(&value)});
    buffer_close(&value);
}

void watch_turn(struct node *node)
{
    struct watches *watches = &node->watches;
    const uint64_t version = replica_watch_version(node->replica);
    if (version == watches->version && !watches->more && !watches->blocked)
        return;
    watches->version = version;
    watches->more = watches->blocked = false;
    for (struct watch *watch = watches->first; watch != NULL; watch = watches->next) {
        watches->next = watch->next;
        if (!watch->state.started)
            start(node, watch, false);
        else if (!tell(node, watch))
            drop(node, watch);
    }
}

bool watch_gone(struct node *node, struct client *client)
{
    bool found = live_stop(node, client, REPLICA_LIVE_ALL);
    for (struct watch *watch = NULL; (watch = next_of(node, client, NULL)) != NULL; found = true) {
        if (watch->state.started) {
            drop(node, watch);
            continue;
        }
        owners_remove(&watch->owned); /* its request still gets an answer */
        watch->owned.owner = NULL;
    }
    return found;
}
