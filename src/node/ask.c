/* node/ask.c - see node/ask.h. */
#include "node/ask.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/escape.h"
#include "net/tls/tls.h"
#include "wire/error.h"
#include "wire/pack.h"
#include "wire/plain_text.h"

enum {
    ATTEMPT_MS = 2000,
    DIAL_MS = 30000, /* for a slow name server; a dial has a timeout of its own for each address */
    RESPONSE_BYTES_MAX = 1024 * 1024,
    TOKEN_BYTES_MAX = 16384
};

/* An embedded node takes no options from the environment. */
static const char *variable(const struct node *node, const char *name)
{
    const char *value = node->options->owns_process ? getenv(name) : NULL;
    return value != NULL ? value : "";
}

static size_t take_token(struct ask *ask, const char *text)
{
    text += strspn(text, " \t\r\n");
    const size_t size = strcspn(text, " \t\r\n");
    if (size > 0)
        pack_text(&ask->token, slice_make(text, size));
    return size;
}

/* False: `why` names the file, and what is wrong with it. */
static bool read_token(struct ask *ask, const char *path, struct buffer *why)
{
    enum { READ_BYTES = 2 * TOKEN_BYTES_MAX };
    struct buffer text = {};
    struct plain_fault fault;
    FILE *file = fopen(path, "re");
    if (file != nullptr)
        text.size = fread(buffer_reserve(&text, READ_BYTES), 1, READ_BYTES, file);
    const int error = file == nullptr || ferror(file) != 0 ? errno : 0;
    if (file != nullptr)
        (void)fclose(file);
    if (!plain_text(&text, &fault)) {
        plain_explain(why, path, &fault);
        buffer_close(&text);
        return false;
    }
    buffer_append_byte(&text, 0);
    const size_t size = take_token(ask, (const char *)text.data);
    const char *wrong = error != 0 ? strerror(error)
                        : strstr((const char *)text.data, "-----BEGIN") != nullptr
                            ? "it has a key or certificates, and no token: use --key or --tls-ca"
                        : size > TOKEN_BYTES_MAX ? "a token has at most 16 KiB"
                        : size == 0              ? "it is empty"
                                                 : nullptr;
    buffer_close(&text);
    if (wrong == nullptr)
        return true;
    buffer_append_text(why, path);
    buffer_append_text(why, ": ");
    buffer_append_text(why, wrong);
    return false;
}

int ask_open(struct ask *ask, struct node *node)
{
    const struct node_keys *keys = &node->options->keys;
    const char *path = node->options->token_file, *authority = variable(node, "TIDELOCK_TLS_CA");
    *ask = (struct ask){.node = node, .member.node = node};
    struct buffer why = {};
    if (path != NULL && !read_token(ask, path, &why)) {
        ask_fail(ask, ASK_REFUSED, NODE_EXIT_CONFIG, "--token-file %.*s", (int)why.size, (const char *)why.data);
        buffer_close(&why);
        return node_refuse(node, NODE_EXIT_CONFIG, ask->failure.why);
    }
    if (path == NULL && keys->trusted == NULL)
        (void)take_token(ask, variable(node, "TIDELOCK_TOKEN"));
    if (keys->cluster_key != NULL) /* a token would override the key */
        buffer_close(&ask->token);
    /* The nodes of dev and of scripts inherit a variable that is meant for another cluster. */
    if (keys->cluster_key == NULL && keys->certificate == NULL && (authority[0] == 0 || node->options->dev_logins))
        return NODE_EXIT_OK;
    struct tls_files files = {keys->cluster_key, keys->certificate, keys->private_key, .trusted = keys->trusted};
    secure_lend_files(node, &files);
    if (!secure_members(node->options)) { /* links between members are plain, but this node asks as a client */
        files.trusts_system = authority[0] == 0 || strcmp(authority, "system") == 0;
        files.trusted = files.trusts_system ? NULL : authority;
    }
    return tls_context_new(&files, &ask->tls, node->why) == STATUS_OK ? NODE_EXIT_OK : NODE_EXIT_USAGE;
}

void ask_close(struct ask *ask)
{
    buffer_close(&ask->response);
    buffer_close(&ask->token);
    tls_context_free(ask->tls);
}

bool ask_fail(struct ask *ask, enum ask_outcome outcome, int exit_code, const char *format, ...)
{
    va_list arguments;
    if (outcome < ask->failure.outcome)
        return false;
    ask->failure = (struct ask_failure){outcome, exit_code, ""};
    va_start(arguments, format);
    vsnprintf(ask->failure.why, sizeof ask->failure.why, format, arguments);
    va_end(arguments);
    return false;
}

static bool fail_silent(struct ask *ask, const char *why)
{
    return ask_fail(ask, ASK_SILENT, NODE_EXIT_UNAVAILABLE, "%s: %s", ask->member.address, why);
}

static void on_timeout(struct ev_loop *loop, ev_timer *watcher, int events)
{
    (void)loop;
    (void)events;
    ((struct ask *)watcher->data)->done = true;
}

void ask_pause(struct ask *ask, unsigned ms)
{
    struct node *node = ask->node;
    ev_timer timer = {.data = ask};
    ev_now_update(node->loop);
    ev_timer_init(&timer, on_timeout, ms / 1000.0, 0.);
    ev_timer_start(node->loop, &timer);
    for (ask->done = false; !ask->done && !node->stopping;) {
        ev_run(node->loop, net_has_work(node->net) ? EVRUN_NOWAIT : EVRUN_ONCE);
        clients_resume(node->clients);
        net_flush(node->net);
    }
    ev_timer_stop(node->loop, &timer);
}

static size_t on_received(void *owner, struct connection *connection, struct slice bytes, size_t *need, bool *alive)
{
    struct ask *ask = owner;
    struct pack_reader reader = pack_reader_make(bytes);
    struct slice response;
    const enum status status = pack_skip(&reader, PACK_SKIP_DEPTH, &response);
    (void)connection;
    *need = 0;
    *alive = status == STATUS_OK || (status == STATUS_INCOMPLETE && bytes.size < RESPONSE_BYTES_MAX);
    if (status == STATUS_OK && ask->response.size == 0) {
        buffer_append(&ask->response, response.data, response.size);
        ask->done = true;
    }
    return status == STATUS_INCOMPLETE && *alive ? 0 : bytes.size;
}

static void on_closed(void *owner, struct connection *connection, const char *why)
{
    struct ask *ask = owner;
    const char *key = ask->node->options->keys.cluster_key, *problem = connection_tls_problem(connection);
    ask->member.connection = NULL;
    ask->done = true;
    if (ask->response.size > 0)
        return;
    if (ask->session != NULL && tls_distrusts(ask->session))
        ask_fail(ask, ASK_DISTRUSTED, NODE_EXIT_UNAVAILABLE, "%s: %s Compare %s with the %s", ask->member.address,
                 problem, key != NULL ? key : "--tls-ca",
                 key != NULL ? "key file of a member" : "certificates of the members");
    else
        fail_silent(ask, problem[0] != 0 ? problem : why);
    if (ask->token.size == 0) /* a failure of TLS must not reveal the token */
        secure_dial_failed(ask->node, &ask->member);
}

static void on_dialled(void *context, int fd, const char *why)
{
    static const struct connection_owner owner = {.received = on_received, .closed = on_closed};
    struct ask *ask = context;
    char host[NET_HOST_MAX] = "";
    unsigned port = 0;
    ask->member.dial = NULL;
    ask->done = true;
    if (fd < 0) {
        fail_silent(ask, why != NULL ? why : fd == DIAL_REFUSED ? strerror(ECONNREFUSED) : "no connection");
        return;
    }
    if (address_split(ask->member.address, host, &port) != STATUS_OK)
        host[0] = 0;
    ask->session = ask->tls != NULL && !ask->member.plain ? tls_dial(ask->tls, fd, host) : NULL;
    ask->member.connection =
        connection_new(ask->node->net, (struct stream){.fd = fd, .tls = ask->session}, &owner, ask, 0);
}

static bool fail_with(struct ask *ask, struct slice error)
{
    const struct slice code = pack_field_text(error, "code"), text = pack_field_text(error, "message");
    const struct error_row *row = error_row_named((const char *)code.data, code.size);
    const int exit_code = row == NULL ? NODE_EXIT_FAILED : row->definite ? row->exit_code : NODE_EXIT_UNAVAILABLE;
    char message[1000];
    (void)escape_line(message, sizeof message, (const char *)text.data, text.size);
    ask->value = pack_field_of(error, "data");
    if (slice_is(code, "DENIED") && ask_number(error, "index") == 0) /* a refusal by the policy has an index */
        return ask_fail(
            ask, ASK_DENIED, exit_code,
            "%s; to join, a node needs the cluster's key (--key FILE), or in a cluster without a key an "
            "admin token (--token-file FILE)",
            message);
    const bool is_busy = slice_is(code, "BUSY") || slice_is(code, "CONFIG_PENDING");
    const bool is_leaderless = slice_is(code, "NO_LEADER") || (row != NULL && !row->definite);
    return ask_fail(ask,
                    is_busy         ? ASK_BUSY
                    : is_leaderless ? ASK_LEADERLESS
                                    : ASK_REFUSED,
                    exit_code, "%s", message);
}

/* Sends a request on the open connection, and waits for its response. */
static bool exchange(struct ask *ask, const char *name, struct slice argument)
{
    if (ask->member.connection == NULL)
        return false;
    struct buffer *out = connection_output(ask->member.connection);
    buffer_clear(&ask->response);
    pack_array(out, 4);
    pack_u64(out, 0);
    pack_u64(out, 1);
    pack_name(out, name);
    pack_array(out, argument.size > 0);
    buffer_append(out, argument.data, argument.size);
    connection_queued(ask->member.connection);
    ask_pause(ask, ATTEMPT_MS);
    if (ask->response.size == 0)
        return false; /* on_closed records why */
    struct pack_reader reader = pack_reader_make(buffer_slice(&ask->response));
    struct slice parts[4]; /* type, id, error, result */
    uint32_t count = 0;
    bool good = pack_read_array(&reader, &count) == STATUS_OK && count >= 4;
    for (size_t i = 0; good && i < 4; i++)
        good = pack_skip(&reader, PACK_SKIP_DEPTH, &parts[i]) == STATUS_OK;
    if (!good)
        return fail_silent(ask, "it is stopping, or is not a tidelock node");
    if (pack_field_text(parts[2], "code").size > 0)
        return fail_with(ask, parts[2]);
    ask->value = parts[3];
    return true;
}

/* True if the token would cross a network in clear text, and the operator has not allowed that. */
static bool exposes_token(const struct ask *ask)
{
    const struct node_options *options = ask->node->options;
    char host[NET_HOST_MAX];
    unsigned port = 0;
    return ask->token.size > 0 && ask->tls == nullptr && !options->insecure && options->dial == nullptr &&
           address_split(ask->member.address, host, &port) == STATUS_OK && !address_is_loopback(host);
}

bool ask_member(struct ask *ask, const char *name, struct slice argument)
{
    struct node_peer *member = &ask->member;
    if (!ask->node->options->owns_process)
        control_opened(ask->node); /* the program's transport may need the thread that is in node_start */
    buffer_clear(&ask->response);
    ask->value = (struct slice){0};
    if (exposes_token(ask))
        return ask_fail(ask, ASK_REFUSED, NODE_EXIT_CONFIG,
                        "the token would go to %s without TLS: give --key, or --insecure if you trust the network",
                        member->address);
    member->dial = peers_dial(member, false, on_dialled, ask);
    ask_pause(ask, DIAL_MS);
    if (member->dial != NULL) {
        dial_cancel(member->dial);
        return fail_silent(ask, "no connection");
    }
    const bool has_result = (ask->token.size == 0 || exchange(ask, "tidelock.auth", buffer_slice(&ask->token))) &&
                            exchange(ask, name, argument);
    if (member->connection != NULL)
        connection_abort(member->connection, "no answer in time");
    return has_result;
}

uint64_t ask_number(struct slice map, const char *name)
{
    const struct slice value = pack_field_of(map, name);
    struct pack_reader reader = pack_reader_make(value.size > 0 ? value : slice_text(""));
    uint64_t number = 0;
    return pack_read_u64(&reader, &number) == STATUS_OK ? number : 0;
}
