/* net/client/client.c - see net/client/client.h. */
#include "net/client/client.h"

#include <string.h>

#include "base/check.h"
#include "base/memory.h"
#include "base/memory_budget.h"
#include "base/sha256.h"
#include "base/trace.h"
#include "net/client/client_private.h"
#include "wire/error.h"

enum { WAITING_ANSWER_BYTES = 128 };

static bool on_finished(void *owner, struct connection *connection);
static bool on_late(void *owner, struct connection *connection);
static void on_closed(void *owner, struct connection *connection, const char *why);
static void on_quiet(void *owner);

static const struct connection_owner client_ops = {
    .received = flow_received, .finished = on_finished, .late = on_late, .closed = on_closed};

struct clients *clients_new(struct net *net, const struct clients_owner *owner)
{
    struct clients *clients = mem_zalloc(1, sizeof *clients);
    clients->net = net;
    clients->owner = *owner;
    clients->free_first = UINT32_MAX;
    clients->held_end = &clients->held;
    /* A leader also holds the requests that two followers forward to it. */
    window_init(&clients->window, memory_share(MEMORY_REQUESTS) / 3);
    clients->quiet = quiet_new(net_loop(net), on_quiet);
    return clients;
}

static void free_client(struct client *client)
{
    struct clients *clients = client->clients;
    if (client->previous != NULL)
        client->previous->next = client->next;
    else
        clients->list = client->next;
    if (client->next != NULL)
        client->next->previous = client->previous;
    mem_free(client);
}

void clients_free(struct clients *clients)
{
    while (clients->list != NULL) {
        CHECK(clients->list->connection == NULL);
        free_client(clients->list);
    }
    mem_free(clients->calls);
    quiet_free(clients->quiet);
    buffer_close(&clients->scratch);
    buffer_close(&clients->joined);
    mem_free(clients);
}

void clients_adopt(struct clients *clients, struct connection *connection, const struct client_protocol *protocol,
                   enum client_admission admission)
{
    struct client *client = mem_zalloc(1, sizeof *client + protocol->state_bytes);
    client->number = ++clients->adopted;
    client->clients = clients;
    client->protocol = protocol;
    client->connection = connection;
    client->admission = admission;
    client->newest = NO_CALL;
    clients->visitors += admission == CLIENT_VISITOR;
    client->why = "closed by the other side";
    client->next = clients->list;
    if (client->next != NULL)
        client->next->previous = client;
    clients->list = client;
    connection_set_owner(connection, &client_ops, client, 0);
    if (protocol->begin != NULL)
        protocol->begin(client);
}

static bool on_finished(void *owner, struct connection *connection)
{
    struct client *client = owner;
    (void)connection;
    client->finished = true;
    return client->calls > 0; /* a client that only listens may end at once */
}

static bool on_late(void *owner, struct connection *connection)
{
    struct client *client = owner;
    (void)connection;
    if (client->protocol->late == NULL || client->stopped)
        return false;
    client->protocol->late(client);
    return true;
}

static void on_closed(void *owner, struct connection *connection, const char *why)
{
    struct client *client = owner;
    LOG(LOG_DEBUG, "net", "client %s (%s): %s", connection_name(connection), client->protocol->name, why);
    client->connection = NULL;
    flow_release(client);
    client->clients->visitors -= client->admission == CLIENT_VISITOR;
    quiet_end(client->clients->quiet, &client->stream);
    if (client->protocol->end != NULL)
        client->protocol->end(client);
    if (client->listened)
        (void)client->clients->owner.gone(client->clients->owner.context, client);
    if (client->calls == 0)
        free_client(client);
}

void *client_state(struct client *client)
{
    return client->state;
}

struct connection *client_connection(const struct client *client)
{
    return client->connection;
}

struct buffer *client_scratch(struct client *client)
{
    struct buffer *scratch = &client->clients->scratch;
    if (scratch->capacity > CLIENT_SCRATCH_KEEP_BYTES)
        buffer_close(scratch);
    buffer_clear(scratch);
    return scratch;
}

bool client_knows_host(const struct client *client, struct slice name)
{
    const struct clients_owner *owner = &client->clients->owner;
    return owner->knows_host(owner->context, name);
}

bool client_is_refused(const struct client *client)
{
    return client->admission != CLIENT_ADMITTED;
}

bool client_node_is_starting(const struct client *client)
{
    const struct clients_owner *owner = &client->clients->owner;
    return owner->is_starting(owner->context);
}

bool client_is_query(const struct client *client, struct slice name, struct slice *optional)
{
    const struct clients_owner *owner = &client->clients->owner;
    return owner->is_query(owner->context, name, optional);
}

uint64_t client_number(const struct client *client)
{
    return client->number;
}

const struct client_settings *client_settings(const struct client *client)
{
    return &client->clients->owner.settings;
}

bool client_allows_origin(const struct client *client, struct slice origin)
{
    const struct clients_owner *owner = &client->clients->owner;
    return owner->allows_origin(owner->context, origin, connection_is_encrypted(client->connection));
}

size_t client_calls(const struct client *client)
{
    return client->calls;
}

void client_waits(struct client *client, size_t answers, size_t bytes)
{
    client->waiting = answers;
    /* Each waiting answer has a place and a buffer, however short it is. The first answer never waits. */
    const size_t buffers = answers > client->calls + 1 ? answers - client->calls - 1 : 0;
    connection_waits(client->connection, bytes + buffers * WAITING_ANSWER_BYTES, answers == 0 && bytes > 0);
}

/* --- calls --------------------------------------------------------------------------------------------------------- */

static void grow_calls(struct clients *clients)
{
    uint32_t old = clients->calls_capacity;
    uint32_t grown = old == 0 ? 256 : old * 2;
    clients->calls = mem_realloc(clients->calls, (size_t)grown * sizeof *clients->calls);
    memset(clients->calls + old, 0, (size_t)(grown - old) * sizeof *clients->calls);
    for (uint32_t i = grown; i > old; i--) {
        clients->calls[i - 1].next_free = clients->free_first;
        clients->free_first = i - 1;
    }
    clients->calls_capacity = grown;
}

/* A visitor may make requests to tidelock itself, except those by which applications use services. */
static bool is_administrative(struct slice name)
{
    static const char host[] = "tidelock.";
    static const char *const others[] = {"batch", "live", "watch", "session"};
    if (name.size < sizeof host || memcmp(name.data, host, sizeof host - 1) != 0)
        return false;
    name = slice_make(name.data + sizeof host - 1, name.size - (sizeof host - 1));
    for (size_t i = 0; i < sizeof others / sizeof *others; i++)
        if (name.size >= strlen(others[i]) && memcmp(name.data, others[i], strlen(others[i])) == 0)
            return false;
    return true;
}

static void refuse_for_memory(struct clients *clients, uint64_t number)
{
    struct buffer error = {0};
    error_pack(&error, ERROR_BUSY, "this node has no memory for another large answer now; try again");
    clients_refuse(clients, number, buffer_slice(&error));
    buffer_close(&error);
}

void client_request(struct client *client, const struct client_call *own, struct request *request)
{
    struct clients *clients = client->clients;
    if (clients->free_first == UINT32_MAX)
        grow_calls(clients);
    uint32_t slot = clients->free_first;
    struct call *call = &clients->calls[slot];
    clients->free_first = call->next_free;
    call->client = client;
    call->own = *own;
    call->generation++;
    call->changes = client->changes;
    client->calls++;
    const uint64_t number = (uint64_t)call->generation << 32 | slot;
    clients->owner.begins(clients->owner.context, request, &call->mark);
    request->sender = client->number;
    request->proven = connection_is_proven(client->connection);
    request->encrypted = connection_is_encrypted(client->connection);
    request->token = client->has_token ? client->token : NULL;
    const bool has_memory = flow_begin(client, slot, request);
    client->visits = client->admission == CLIENT_VISITOR && is_administrative(request->name);
    if (client->admission != CLIENT_ADMITTED && !client->visits)
        clients->owner.refuse(clients->owner.context, number, client->connection);
    else if (!has_memory)
        refuse_for_memory(clients, number);
    else
        clients->owner.request(clients->owner.context, number, request);
}

bool client_authenticate(struct client *client, struct slice token)
{
    _Static_assert((int)CLIENT_TOKEN_BYTES == (int)SHA256_BYTES, "the token's SHA-256");
    const struct clients_owner *owner = &client->clients->owner;
    uint8_t hash[CLIENT_TOKEN_BYTES] = {0};
    const bool shows = token.size > 0;
    if (shows)
        sha256(token.data, token.size, hash);
    const enum client_token known = shows ? owner->knows_token(owner->context, hash, true) : CLIENT_TOKEN_UNKNOWN;
    if (shows && known == CLIENT_TOKEN_UNKNOWN) {
        client->has_token = false;
        client_stop(client, "showed an unknown token");
        return false;
    }
    if (shows == client->has_token && (!shows || memcmp(hash, client->token, sizeof hash) == 0))
        return true;
    client->has_token = shows;
    client->token_was_known = known == CLIENT_TOKEN_KNOWN;
    memcpy(client->token, hash, sizeof hash);
    client->changes++;
    /* It may follow something by the token that it showed before. With another one it begins anew, on a new connection. */
    if (client->listened && owner->gone(owner->context, client))
        client_stop(client, "shows another token than the one by which it follows something");
    return true;
}

bool clients_authenticate(struct clients *clients, uint64_t number, struct slice token)
{
    struct client *client = clients_find_call(clients, number)->client;
    return client->connection != NULL && client_authenticate(client, token);
}

/* Requests that were taken from the client before are still answered. */
static void dismiss(struct client *client, const char *why)
{
    client_stop(client, why);
}

void clients_check_tokens(struct clients *clients)
{
    for (struct client *client = clients->list; client != NULL; client = client->next) {
        if (!client->has_token || client->connection == NULL || client->stopped)
            continue;
        const enum client_token known = clients->owner.knows_token(clients->owner.context, client->token, false);
        if (known == CLIENT_TOKEN_KNOWN) {
            client->token_was_known = true;
        } else if (known == CLIENT_TOKEN_UNKNOWN || client->token_was_known) {
            if (client->protocol->revoked != NULL)
                client->protocol->revoked(client);
            dismiss(client, "its token was revoked, or has ended");
        }
    }
}

void clients_end_anonymous(struct clients *clients)
{
    for (struct client *client = clients->list; client != NULL; client = client->next) {
        if (client->has_token || client->connection == NULL || connection_is_proven(client->connection))
            continue;
        client->changes++; /* it may wait for the first answer of a live query */
        if (client->listened)
            dismiss(client, "clients without a token may do something else now");
    }
}

void clients_reply(struct clients *clients, uint64_t number, const struct client_answer *answer)
{
    struct call *call = clients_find_call(clients, number);
    struct client *client = call->client;
    const struct client_call own = call->own;
    clients->owner.ends(clients->owner.context, &call->mark, answer);
    flow_end(client, call, answer);
    call->client = NULL;
    call->next_free = clients->free_first;
    clients->free_first = (uint32_t)number;
    client->calls--;
    if (client->connection == NULL) {
        if (client->calls == 0)
            free_client(client);
        return;
    }
    if (!connection_is_broken(client->connection))
        client->protocol->answer(client, &own, answer);
    if (client->finished && client->calls == 0)
        connection_close(client->connection, client->why);
}

void clients_refuse(struct clients *clients, uint64_t call, struct slice error)
{
    clients_reply(clients, call, &(struct client_answer){.ok = false, .definite = true, .value = error});
}

/* --- notifications ------------------------------------------------------------------------------------------------- */

struct client *clients_listen(struct clients *clients, uint64_t number, uint64_t *id)
{
    const struct call *call = clients_find_call(clients, number);
    struct client *client = call->client;
    *id = call->own.id;
    if (client->connection == NULL || client->stopped)
        return NULL;
    if (call->changes != client->changes) {
        client_stop(client, "its rights have changed since it asked to follow something");
        return NULL;
    }
    client->listened = true;
    return client;
}

/* Once the kernel waits for an acknowledgement, it no longer asks by itself whether the other machine is alive. */
void client_streams(struct client *client)
{
    connection_expect(client->connection, CLIENT_STREAM_LOST_MS);
    quiet_begin(client->clients->quiet, &client->stream, client);
}

/* Output that is still unread says as much as a sign of life, and a client that reads nothing must not get more. */
static void on_quiet(void *owner)
{
    struct client *client = owner;
    if (connection_unread(client->connection) == 0)
        client->protocol->quiet(client);
}

size_t client_pending(const struct client *client)
{
    CHECK(client->connection != NULL);
    return connection_unread(client->connection);
}

void client_end(struct client *client, const char *why)
{
    CHECK(client->connection != NULL);
    connection_close(client->connection, why);
}

/* --- requests ------------------------------------------------------------------------------------------------------ */

uint64_t clients_arrival(const struct clients *clients)
{
    return clients->arrival;
}

size_t clients_visitors(const struct clients *clients)
{
    return clients->visitors;
}

bool clients_drop_visitor(struct clients *clients)
{
    struct client *oldest = NULL;
    size_t left = clients->visitors;
    for (struct client *client = clients->list; left > 0; client = client->next) {
        if (client->admission != CLIENT_VISITOR || client->connection == NULL)
            continue;
        left--;
        if (client->calls == 0 && connection_pending(client->connection) == 0)
            oldest = client;
    }
    if (oldest != NULL)
        connection_abort(oldest->connection, "makes way for another connection to a full node");
    return oldest != NULL;
}

size_t clients_count(const struct clients *clients, const struct client_protocol *protocol)
{
    size_t count = 0;
    for (const struct client *client = clients->list; client != NULL; client = client->next)
        count += client->connection != NULL && client->protocol == protocol;
    return count;
}

void clients_close_all(struct clients *clients)
{
    for (struct client *client = clients->list; client != NULL; client = client->next) {
        if (client->connection == NULL)
            continue;
        if (client->calls == 0 && client->protocol->goodbye != NULL)
            client->protocol->goodbye(client);
        connection_close(client->connection, "this node ends");
    }
}
