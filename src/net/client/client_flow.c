/* net/client/client_flow.c - backpressure: when a client is read, and when it has room for answers. See net/client/client.h. */
#include "base/check.h"
#include "net/client/client_private.h"

enum {
    /* With more unread output, a client gets no notification, and its queries begin only while memory is plentiful. */
    UNREAD_BYTES = 1024 * 1024,
    ANSWER_UNREAD_BYTES = 4 * 1024 * 1024, /* the same for accepting the answer of a query that has run */
    LARGE_ANSWER_BYTES = 16 * 1024,        /* a command that is expected to answer more needs memory set aside */
    SHARED_BYTES = 2048,                   /* a smaller tail is copied for each client */
    REFUSED_BYTES_MAX =
        4096 /* of a request from a client that is refused; a longer one is closed without an answer */
};

/* --- requests in progress -------------------------------------------------------------------------------------------- */

struct call *clients_find_call(struct clients *clients, uint64_t number)
{
    uint32_t slot = (uint32_t)number;
    CHECK(slot < clients->calls_capacity);
    struct call *call = &clients->calls[slot];
    CHECK_EQ(call->generation, number >> 32);
    CHECK(call->client != NULL);
    return call;
}

/* The answer of a command cannot wait for memory, so the command must not begin without it. */
static bool can_reserve(const struct clients *clients, size_t bytes)
{
    return net_has_output_room(clients->net, clients->reserved + bytes,
                               clients->reserved == 0 ? NET_URGENT : NET_ORDINARY);
}

bool flow_begin(struct client *client, uint32_t slot, const struct request *request)
{
    struct clients *clients = client->clients;
    struct call *call = &clients->calls[slot];
    struct slice optional;
    call->charge = window_begin(&clients->window, &client->charged, call->mark.what, request->args.size);
    call->older = client->newest;
    call->newer = NO_CALL;
    if (client->newest != NO_CALL)
        clients->calls[client->newest].newer = slot;
    client->newest = slot;
    const size_t expected = window_expected(&clients->window, call->mark.what);
    const bool reserves = expected > LARGE_ANSWER_BYTES && !request->query_only &&
                          !clients->owner.is_query(clients->owner.context, request->name, &optional);
    client->reserves = reserves ? expected : 0;
    const bool admitted = !reserves || can_reserve(clients, expected);
    call->reserved = admitted ? (uint32_t)client->reserves : 0;
    clients->reserved += call->reserved;
    return admitted;
}

void flow_end(struct client *client, const struct call *call, const struct client_answer *answer)
{
    struct clients *clients = client->clients;
    window_end(&clients->window, &client->charged, call->charge);
    /* A refusal by the node says nothing about the service's answers. */
    if (answer->ok || answer->index > 0 || window_expected(&clients->window, call->mark.what) == 0)
        window_learn(&clients->window, call->mark.what, answer->value.size);
    clients->reserved -= call->reserved;
    if (call->older != NO_CALL)
        clients->calls[call->older].newer = call->newer;
    *(call->newer != NO_CALL ? &clients->calls[call->newer].older : &client->newest) = call->older;
}

/* --- reading --------------------------------------------------------------------------------------------------------- */

static size_t load(const struct client *client)
{
    return client->calls > client->waiting ? client->calls : client->waiting;
}

/* True if the client uses at most 1/`part` of the memory that it may use. Many clients write a whole pipeline before they read an
 * answer, and would wait for ever if the node stopped reading. So unread answers do not count while memory is plentiful. */
static bool is_within(const struct client *client, size_t part)
{
    const struct clients *clients = client->clients;
    /* Without a call, what the protocol keeps is no answer but an open transaction, and only more requests can end that. */
    const size_t unread =
        client->calls > 0 ? connection_unread(client->connection) : connection_pending(client->connection);
    if (client->reserves > 0 && !can_reserve(clients, client->reserves))
        return false;
    if (unread <= NET_SMALL_BYTES || net_has_output_room(clients->net, 0, NET_SURPLUS))
        return client->charged <= window_allowance(&clients->window) / part;
    return client->charged + unread <= window_allowance(&clients->window) / part &&
           net_has_output_room(clients->net, 0, NET_REQUEST);
}

static void hold(struct client *client)
{
    struct clients *clients = client->clients;
    if (client->held)
        return;
    client->held = true;
    client->next_held = NULL;
    client->held_at = clients->held_end;
    *clients->held_end = client;
    clients->held_end = &client->next_held;
    connection_pause(client->connection, true);
}

void flow_release(struct client *client)
{
    if (!client->held)
        return;
    client->held = client->drains = false;
    *client->held_at = client->next_held;
    *(client->next_held != NULL ? &client->next_held->held_at : &client->clients->held_end) = client->held_at;
}

void client_stop(struct client *client, const char *why)
{
    const struct clients_owner *owner = &client->clients->owner;
    if (client->listened)
        (void)owner->gone(owner->context, client);
    client->finished = client->stopped = true;
    client->why = why;
    connection_pause(client->connection, true);
    if (client->calls == 0)
        connection_close(client->connection, why);
}

void client_hold(struct client *client)
{
    client->drains = true;
    hold(client);
}

size_t flow_received(void *owner, struct connection *connection, struct slice bytes, size_t *need, bool *alive)
{
    struct client *client = owner;
    struct clients *clients = client->clients;
    size_t used = 0;
    (void)alive;
    clients->arrival = ++clients->arrivals;
    while (used < bytes.size && !client->stopped && !connection_is_broken(connection)) {
        if (load(client) >= client->protocol->calls_max || !is_within(client, 1)) {
            hold(client);
            break;
        }
        client->visits = false;
        const size_t size = client->protocol->take(client, slice_make(bytes.data + used, bytes.size - used), need);
        used += size;
        if (client->admission != CLIENT_ADMITTED && !client->visits && !client->stopped && !client->held &&
            (size > 0 || bytes.size > REFUSED_BYTES_MAX))
            client_stop(client, "refused");
        if (size == 0)
            break;
    }
    clients->arrival = 0;
    return client->stopped ? bytes.size : used;
}

static bool can_resume(const struct client *client)
{
    /* A place for an answer may be taken already for the request that waits, so only calls count then. */
    return (client->drains ? client->calls == 0 : load(client) <= client->protocol->calls_max / 2) &&
           is_within(client, 2);
}

bool clients_can_resume(const struct clients *clients)
{
    if (clients->lacked_room && clients->lacked_room_at != net_progress(clients->net))
        return true;
    const struct client *client = clients->held;
    while (client != NULL && !can_resume(client))
        client = client->next_held;
    return client != NULL;
}

/* Those that have waited longest come first. A client that is held again goes to the end, and waits for the next turn. */
void clients_resume(struct clients *clients)
{
    size_t count = 0;
    clients->lacked_room = false;
    for (const struct client *client = clients->held; client != NULL; client = client->next_held)
        count++;
    for (struct client *client = clients->held, *next = NULL; count > 0; client = next, count--) {
        next = client->next_held;
        if (!can_resume(client))
            continue;
        flow_release(client);
        if (!client->stopped)
            connection_pause(client->connection, false);
    }
}

/* --- answers that can wait ------------------------------------------------------------------------------------------- */

/* Makes the loop turn again as soon as some client has taken output. Returns false. */
static bool lacks_room(struct clients *clients)
{
    if (!clients->lacked_room)
        clients->lacked_room_at = net_progress(clients->net);
    clients->lacked_room = true;
    return false;
}

/* Answers that wait for an earlier one must not keep that one from being made. So they do not count for the oldest call, which
 * also may use the memory that is kept for urgent output. */
bool clients_has_room(struct clients *clients, uint64_t number, size_t bytes)
{
    const struct call *call = clients_find_call(clients, number);
    const struct connection *connection = call->client->connection;
    if (connection == NULL || connection_is_broken(connection))
        return true;
    const bool oldest = call->older == NO_CALL;
    const size_t unread = oldest ? connection_pending(connection) : connection_unread(connection);
    return unread + bytes <= NET_SMALL_BYTES || net_has_output_room(clients->net, bytes, NET_SURPLUS) ||
           (unread <= (bytes == 0 ? UNREAD_BYTES : ANSWER_UNREAD_BYTES) &&
            net_has_output_room(clients->net, bytes, oldest ? NET_URGENT : NET_ORDINARY)) ||
           lacks_room(clients);
}

bool client_has_room(struct client *client, size_t bytes, const struct output_key *key)
{
    CHECK(client->connection != NULL);
    struct net *net = client->clients->net;
    const size_t unread = connection_unread(client->connection);
    return unread + bytes <= NET_SMALL_BYTES ||
           (unread <= UNREAD_BYTES &&
            ((key != NULL && net_has_block(net, *key)) || net_has_output_room(net, bytes, NET_URGENT))) ||
           lacks_room(client->clients);
}

/* --- notifications --------------------------------------------------------------------------------------------------- */

void client_append_tail(struct client *client, const struct client_notice *notice)
{
    struct buffer *out = connection_output(client->connection);
    const size_t start = out->size;
    const bool shared = notice->tail.size >= SHARED_BYTES;
    if (shared && connection_append_block(client->connection, notice->key, CLIENT_FORM_TAIL))
        return;
    buffer_append(out, notice->tail.data, notice->tail.size);
    if (shared)
        connection_make_block(client->connection, start, notice->key, CLIENT_FORM_TAIL);
}

static void tell_joined(struct client *client, const struct client_notice *notice)
{
    struct buffer *joined = &client->clients->joined;
    buffer_append(joined, notice->params.data, notice->params.size);
    buffer_append(joined, notice->tail.data, notice->tail.size);
    client->protocol->tell(client, &(struct client_notice){
                                       .id = notice->id, .method = notice->method, .params = buffer_slice(joined)});
    buffer_clear(joined);
    if (joined->capacity > CLIENT_SCRATCH_KEEP_BYTES)
        buffer_close(joined);
}

/* While a call is in progress, a protocol may have to put the notice behind its answer instead of into the output. */
static void tell_shared(struct client *client, const struct client_notice *notice)
{
    struct connection *connection = client->connection;
    const bool shared = notice->tail.size >= SHARED_BYTES && client->calls == 0 && client->protocol->form != NULL;
    const uint32_t form = shared ? client->protocol->form(client, notice) : CLIENT_FORM_NONE;
    if (form == CLIENT_FORM_NONE || !connection_append_block(connection, notice->key, form)) {
        const size_t start = connection_output(connection)->size;
        tell_joined(client, notice);
        if (form != CLIENT_FORM_NONE && !connection_is_broken(connection))
            connection_make_block(connection, start, notice->key, form);
    }
    connection_queued(connection);
}

void client_tell(struct client *client, const struct client_notice *notice)
{
    CHECK(client->connection != NULL);
    if (connection_is_broken(client->connection))
        return;
    if (notice->tail.size == 0 || client->protocol->tells_tail)
        client->protocol->tell(client, notice);
    else
        tell_shared(client, notice);
    quiet_sent(client->clients->quiet, &client->stream);
}
