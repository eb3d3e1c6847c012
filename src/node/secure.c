/* node/secure.c - see node/secure.h. */
#include "node/secure.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netinet/in.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/escape.h"
#include "net/tls/tls.h"
#include "node/node_private.h"

enum {
    /* A node's own certificate gets the addresses that the machine has by then. It is valid for much longer. */
    RENEW_SECONDS = 24 * 60 * 60,
    SET_BACK_SECONDS = 60 * 60 /* a clock that is so much behind itself was wrong when the certificate was made */
};

static void add_name(struct buffer *names, const char *name)
{
    if (names->size > 0)
        buffer_append_byte(names, ',');
    buffer_append_text(names, name);
}

static void add_host(struct buffer *names, const char *address)
{
    char host[NET_HOST_MAX];
    unsigned port = 0;
    if (address != NULL && address_split(address, host, &port) == STATUS_OK)
        add_name(names, host);
}

static void add_interfaces(struct buffer *names)
{
    struct ifaddrs *list = NULL;
    if (getifaddrs(&list) != 0)
        return;
    for (const struct ifaddrs *at = list; at != NULL; at = at->ifa_next) {
        char text[INET6_ADDRSTRLEN];
        if (at->ifa_addr == NULL || (at->ifa_flags & IFF_UP) == 0)
            continue;
        const int family = at->ifa_addr->sa_family;
        const void *address =
            family == AF_INET ? (const void *)&((const struct sockaddr_in *)(const void *)at->ifa_addr)->sin_addr
            : family == AF_INET6
                ? (const void *)&((const struct sockaddr_in6 *)(const void *)at->ifa_addr)->sin6_addr
                : NULL;
        if (address != NULL && inet_ntop(family, address, text, sizeof text) != NULL)
            add_name(names, text);
    }
    freeifaddrs(list);
}

/* By all names and addresses that clients may use for this node. */
static void find_names(const struct node *node, struct buffer *names)
{
    const struct node_options *options = node->options;
    char host[NET_HOST_MAX] = "";
    add_name(names, "localhost");
    add_host(names, node->address);
    add_host(names, options->advertise);
    add_host(names, options->listen);
    if (options->http_hosts != NULL)
        add_name(names, options->http_hosts);
    if (gethostname(host, sizeof host - 1) == 0 && host[0] != 0)
        add_name(names, host);
    add_interfaces(names);
    buffer_append_byte(names, 0);
}

static bool is_exposed(const char *path)
{
    struct stat file;
    char quoted[512];
    if (path == NULL || stat(path, &file) != 0 || (file.st_mode & S_IROTH) == 0)
        return false;
    LOG(LOG_WARN, "net", "the mode of %s lets every user read the private key in it: chmod o= %s", path,
        escape_shell(quoted, sizeof quoted, path));
    return true;
}

static void warn_of_end(const struct node *node)
{
    char date[32] = "";
    struct tm parts;
    const time_t ends = (time_t)secure_certificate_ends(node);
    if (ends > time(NULL) || gmtime_r(&ends, &parts) == NULL)
        return;
    (void)strftime(date, sizeof date, "%Y-%m-%d %H:%M", &parts);
    LOG(LOG_WARN, "net",
        "the certificate in %s has ended on %s UTC, so others refuse it: put a new one there, and send this node "
        "SIGHUP (never an embedded node: reopen that)",
        node->options->keys.certificate, date);
}

/* Takes the result of an attempt to read the keys, whose files are in use from here on if it went well. */
static void note(struct node *node, bool loaded)
{
    const struct node_keys *keys = &node->options->keys;
    node->keys.read_s = (int64_t)time(NULL);
    node->keys.failed = !loaded;
    if (!loaded)
        return;
    const bool cluster = is_exposed(keys->cluster_key);
    node->keys.exposed = is_exposed(keys->private_key) || cluster;
    warn_of_end(node);
}

static enum status load(const struct node *node, struct tls_context **context, struct buffer *why)
{
    const struct node_keys *keys = &node->options->keys;
    struct buffer names = {0};
    *context = NULL;
    if (keys->cluster_key == NULL && keys->certificate == NULL)
        return STATUS_OK;
    find_names(node, &names);
    const struct tls_files files = {.cluster_key = keys->cluster_key,
                                    .certificate = keys->certificate,
                                    .private_key = keys->private_key,
                                    .trusted = keys->trusted,
                                    .names = (const char *)names.data};
    enum status status = tls_context_new(&files, context, why);
    buffer_close(&names);
    return status;
}

bool secure_reload(struct node *node)
{
    struct tls_context *context = NULL;
    struct buffer why = {0};
    const bool loaded = load(node, &context, &why) == STATUS_OK;
    if (loaded) {
        tls_context_free(node->tls);
        node->tls = context;
    } else {
        LOG(LOG_WARN, "net", "the keys were not read again, and stay as they were: %.*s", (int)why.size,
            (const char *)why.data);
    }
    note(node, loaded);
    buffer_close(&why);
    return loaded;
}

/* Each new connection gets a certificate that is valid by this machine's clock, also if that was wrong when the node
 * started. */
static void renew(struct node *node)
{
    const int64_t age = (int64_t)time(NULL) - node->keys.read_s;
    if (node->tls != NULL && (age >= RENEW_SECONDS || age <= -SET_BACK_SECONDS))
        (void)secure_reload(node);
}

const char *secure_objection(const struct node_keys *keys)
{
    if ((keys->certificate == NULL) != (keys->private_key == NULL))
        return "--tls-cert and --tls-key go together";
    if (keys->trusted != NULL && keys->cluster_key != NULL)
        return "--tls-ca goes without --key: the key says who is a member";
    if (keys->trusted != NULL && keys->certificate == NULL)
        return "--tls-ca needs --tls-cert and --tls-key: members show a certificate";
    if (keys->allow_plain && keys->cluster_key == NULL && keys->certificate == NULL)
        return "--allow-plain goes with --key or --tls-cert";
    return NULL;
}

int secure_open(struct node *node)
{
    if (load(node, &node->tls, node->why) != STATUS_OK)
        return NODE_EXIT_CONFIG;
    note(node, true);
    return NODE_EXIT_OK;
}

void secure_close(struct node *node)
{
    tls_context_free(node->tls);
    node->tls = NULL;
}

int64_t secure_certificate_ends(const struct node *node)
{
    return node->tls != NULL ? tls_context_ends(node->tls) : INT64_MAX;
}

bool secure_members(const struct node_options *options)
{
    return options->keys.cluster_key != NULL || options->keys.trusted != NULL;
}

bool secure_is_closed(const struct node_options *options)
{
    return secure_members(options) && !options->keys.allow_plain;
}

void secure_requested(struct node *node, bool encrypted)
{
    if (node->tls != NULL && !encrypted)
        node->keys.plain_s = (int64_t)time(NULL);
}

/* --- connections ------------------------------------------------------------------------------------------------------------- */

struct stream secure_accepted(struct node *node, int fd)
{
    renew(node);
    return (struct stream){.fd = fd, .offers = node->tls != NULL ? tls_context_keep(node->tls) : NULL};
}

struct stream secure_dialled(struct node *node, struct node_peer *peer, int fd)
{
    char host[NET_HOST_MAX] = "";
    unsigned port = 0;
    const bool encrypts = address_split(peer->address, host, &port) == STATUS_OK && node->tls != NULL &&
                          secure_members(node->options) && !peer->plain;
    return (struct stream){.fd = fd, .tls = encrypts ? tls_dial(node->tls, fd, host) : NULL};
}

void secure_dial_failed(struct node *node, struct node_peer *peer)
{
    peer->plain = node->options->keys.allow_plain && !peer->plain;
}

bool secure_admits_member(const struct node *node, const struct connection *connection)
{
    return !secure_members(node->options) || connection_is_proven(connection) ||
           (node->options->keys.allow_plain && !connection_is_encrypted(connection));
}

bool secure_admits_client(const struct node *node, const struct connection *connection)
{
    return node->tls == NULL || connection_is_encrypted(connection) || node->options->keys.allow_plain;
}
