/* net/client.c - see net/client.h. */
#include "net/client.h"

#include <string.h>

#include "base/check.h"
#include "base/memory.h"
#include "base/planted_bug.h"
#include "base/sha256.h"
#include "base/trace.h"
#include "net/quiet.h"

struct client {
    uint64_t number;
    struct clients *clients;
    const struct client_protocol *protocol;
    struct connection *connection; /* NULL: the connection has ended; the client is freed with its last call */
    size_t calls;
    size_t waiting; /* answers that client_waits told of; some have no call */
    bool held;      /* in the list of held clients: nothing is read from it until half of its calls have ended */
    bool drains;    /* held until all of them have ended */
    bool finished;  /* it sends no more: close it after its last answer */
    bool stopped;   /* client_stop was called: nothing more is read */
    bool listened;  /* clients_listen was called for it */
    bool refused;   /* its first request is refused */
    bool has_token;
    bool token_was_known;              /* so if this node lacks it later, it has applied its end */
    uint8_t token[CLIENT_TOKEN_BYTES]; /* its SHA-256 */
    uint32_t changes;                  /* how often its rights may have changed */
    const char *why;                   /* why it is closed after its last answer */
    struct client *next;
    struct client *previous;
    struct client *next_held;
    struct quiet_stream stream; /* see client_streams */
    max_align_t state[];        /* the protocol's */
};

/* A request in progress. Free ones are chained by `next_free`. */
struct call {
    struct client *client;
    struct client_call own;
    struct client_mark mark;
    uint32_t generation; /* detects outdated call numbers */
    uint32_t changes;    /* client->changes, when the request came */
    uint32_t next_free;
};

struct clients {
    struct net *net;
    struct clients_owner owner;
    struct call *calls;
    uint32_t calls_capacity;
    uint32_t free_first; /* UINT32_MAX: none */
    struct client *list;
    struct client *held;
    struct quiet_list *quiet;
    struct buffer scratch;
    uint64_t adopted;  /* clients so far */
    uint64_t arrivals; /* of bytes, so far */
    uint64_t arrival;  /* clients_arrival */
};

enum {
    SCRATCH_KEEP_BYTES = 64 * 1024,
    REFUSED_BYTES_MAX =
        4096 /* of a request from a client that is refused; a longer one is closed without an answer */
};

static size_t on_received(void *owner, struct connection *connection, struct slice bytes, size_t *need,
                          bool *alive);
static bool on_finished(void *owner, struct connection *connection);
static bool on_late(void *owner, struct connection *connection);
static void on_closed(void *owner, struct connection *connection, const char *why);
static void on_quiet(void *owner);

static const struct connection_owner client_ops = {
    .received = on_received, .finished = on_finished, .late = on_late, .closed = on_closed};

struct clients *clients_new(struct net *net, const struct clients_owner *owner)
{
    struct clients *clients = mem_zalloc(1, sizeof *clients);
    clients->net = net;
    clients->owner = *owner;
    clients->free_first = UINT32_MAX;
    clients->quiet = quiet_new(net_loop(net), on_quiet);
    return clients;
}

/* Takes the client out of the list of those that are held. */
static void let_go(struct client *client)
{
    struct client **at = &client->clients->held;
    while (client->held && *at != client)
        at = &(*at)->next_held;
    if (client->held)
        *at = client->next_held;
    client->held = false;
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
    mem_free(clients);
}

void clients_adopt(struct clients *clients, struct connection *connection, const struct client_protocol *protocol,
                   bool refused)
{
    struct client *client = mem_zalloc(1, sizeof *client + protocol->state_bytes);
    client->number = ++clients->adopted;
    client->clients = clients;
    client->protocol = protocol;
    client->connection = connection;
    client->refused = refused;
    client->why = "closed by the other side";
    client->next = clients->list;
    if (client->next != NULL)
        client->next->previous = client;
    clients->list = client;
    connection_set_owner(connection, &client_ops, client, CLIENT_OUTPUT_BYTES_MAX);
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
    let_go(client);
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
    if (scratch->capacity > SCRATCH_KEEP_BYTES)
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
    return client->refused;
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
    connection_waits(client->connection, bytes);
}

static size_t load(const struct client *client)
{
    return client->calls > client->waiting ? client->calls : client->waiting;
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
    if (client->refused)
        clients->owner.refuse(clients->owner.context, number, client->connection);
    else
        clients->owner.request(clients->owner.context, number, request);
}

static struct call *find_call(struct clients *clients, uint64_t number)
{
    uint32_t slot = (uint32_t)number;
    CHECK(slot < clients->calls_capacity);
    struct call *call = &clients->calls[slot];
    CHECK_EQ(call->generation, number >> 32);
    CHECK(call->client != NULL);
    return call;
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
    if (client->listened && owner->gone(owner->context, client) && !PLANTED_BUG(followers_keep_an_earlier_token))
        client_stop(client, "shows another token than the one by which it follows something");
    return true;
}

bool clients_authenticate(struct clients *clients, uint64_t number, struct slice token)
{
    struct client *client = find_call(clients, number)->client;
    return client->connection != NULL && client_authenticate(client, token);
}

/* Requests that were taken from the client before are still answered. */
static void dismiss(struct client *client, const char *why)
{
    if (PLANTED_BUG(requests_end_with_their_token))
        connection_close(client->connection, why);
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
        } else if (known == CLIENT_TOKEN_UNKNOWN ||
                   (client->token_was_known && !PLANTED_BUG(revoked_token_follows_a_node_that_is_behind))) {
            if (client->protocol->revoked != NULL && !PLANTED_BUG(revoked_stream_ends_without_a_word))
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
        if (!PLANTED_BUG(live_query_begins_after_its_right_has_ended))
            client->changes++; /* it may wait for the first answer of a live query */
        if (client->listened)
            dismiss(client, "clients without a token may do something else now");
    }
}

void clients_reply(struct clients *clients, uint64_t number, const struct client_answer *answer)
{
    struct call *call = find_call(clients, number);
    struct client *client = call->client;
    const struct client_call own = call->own;
    clients->owner.ends(clients->owner.context, &call->mark, answer);
    call->client = NULL;
    call->next_free = clients->free_first;
    clients->free_first = (uint32_t)number;
    client->calls--;
    if (client->connection == NULL) {
        if (client->calls == 0)
            free_client(client);
        return;
    }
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
    const struct call *call = find_call(clients, number);
    struct client *client = call->client;
    *id = call->own.id;
    if (client->connection == NULL || client->stopped)
        return NULL;
    if (call->changes != client->changes && !PLANTED_BUG(followers_keep_an_earlier_token)) {
        client_stop(client, "its rights have changed since it asked to follow something");
        return NULL;
    }
    client->listened = true;
    return client;
}

void client_tell(struct client *client, const struct client_notice *notice)
{
    CHECK(client->connection != NULL);
    client->protocol->tell(client, notice);
    quiet_sent(client->clients->quiet, &client->stream);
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

void client_stop(struct client *client, const char *why)
{
    const struct clients_owner *owner = &client->clients->owner;
    if (client->listened && !PLANTED_BUG(stopped_client_follows_on))
        (void)owner->gone(owner->context, client);
    client->finished = client->stopped = true;
    client->why = why;
    connection_pause(client->connection, true);
    if (client->calls == 0)
        connection_close(client->connection, why);
}

static void hold(struct client *client)
{
    if (client->held)
        return;
    client->held = true;
    client->next_held = client->clients->held;
    client->clients->held = client;
    connection_pause(client->connection, true);
}

void client_hold(struct client *client)
{
    client->drains = true;
    hold(client);
}

static size_t on_received(void *owner, struct connection *connection, struct slice bytes, size_t *need, bool *alive)
{
    struct client *client = owner;
    struct clients *clients = client->clients;
    size_t used = 0;
    (void)alive;
    clients->arrival = ++clients->arrivals;
    while (used < bytes.size && !client->stopped) {
        if (load(client) >= client->protocol->calls_max ||
            connection_unread(connection) > CLIENT_OUTPUT_BYTES_MAX / 2) {
            hold(client);
            break;
        }
        size_t size = client->protocol->take(client, slice_make(bytes.data + used, bytes.size - used), need);
        used += size;
        if (client->refused && !client->stopped && (size > 0 || bytes.size > REFUSED_BYTES_MAX))
            client_stop(client, "refused");
        if (size == 0)
            break;
    }
    clients->arrival = 0;
    return client->stopped ? bytes.size : used;
}

uint64_t clients_arrival(const struct clients *clients)
{
    return clients->arrival;
}

static bool can_resume(const struct client *client)
{
    /* A place for an answer may be taken already for the request that waits, so only calls count then. */
    return (client->drains
                ? (PLANTED_BUG(held_request_waits_for_its_own_answer) ? load(client) : client->calls) == 0
                : load(client) <= client->protocol->calls_max / 2) &&
           connection_unread(client->connection) <= CLIENT_OUTPUT_BYTES_MAX / 4;
}

bool clients_can_resume(const struct clients *clients)
{
    const struct client *client = clients->held;
    while (client != NULL && !can_resume(client))
        client = client->next_held;
    return client != NULL;
}

void clients_resume(struct clients *clients)
{
    struct client *list = clients->held;
    clients->held = NULL; /* resuming may hold a client again */
    while (list != NULL) {
        struct client *client = list;
        list = client->next_held;
        if (can_resume(client)) {
            client->held = client->drains = false;
            connection_pause(client->connection, false);
        } else {
            client->next_held = clients->held;
            clients->held = client;
        }
    }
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
        if (client->calls == 0 && client->protocol->goodbye != NULL && !PLANTED_BUG(end_without_a_goodbye))
            client->protocol->goodbye(client);
        connection_close(client->connection, "this node ends");
    }
}
