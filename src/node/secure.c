/* node/secure.c - see node/secure.h. */
#include "node/secure.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/check.h"
#include "base/escape.h"
#include "base/memory.h"
#include "net/tls/tls.h"
#include "node/node_private.h"
#include "wire/pack.h"

enum {
    /* A node's own certificate gets the addresses that the machine has by then. It is valid for much longer. */
    RENEW_SECONDS = 24 * 60 * 60,
    RENEW_ENDING_SECONDS = 60, /* instead, on the last day of a certificate that was given */
    SET_BACK_SECONDS = 60 * 60 /* a clock that is so much behind itself was wrong when the certificate was made */
};

/* The contents of the files of struct node_keys. They outlast a restart within the process, because the files may be gone by then. */
struct key_files {
    size_t count;
    struct pem_file list[4];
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

static bool is_exposed(const struct node_keys *keys, const struct pem_file *file)
{
    char quoted[512];
    const bool is_secret = (keys->cluster_key != NULL && strcmp(file->path, keys->cluster_key) == 0) ||
                           (keys->private_key != NULL && strcmp(file->path, keys->private_key) == 0);
    if (!is_secret || !file->is_exposed)
        return false;
    LOG(LOG_WARN, "net", "the mode of %s lets every user read the private key in it: chmod o= %s", file->path,
        escape_shell(quoted, sizeof quoted, file->path));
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
        "the certificate in %s has ended on %s UTC, so others refuse it: renew %s, and send this node "
        "SIGHUP (never an embedded node: reopen that)",
        node->options->keys.certificate, date, tls_context_first_to_end(node->tls));
}

static void warn_of_files(struct node *node)
{
    node->keys.exposed = false;
    for (size_t i = 0; i < node->key_files->count; i++)
        node->keys.exposed |= is_exposed(&node->options->keys, &node->key_files->list[i]);
    warn_of_end(node);
}

static bool has_host_of(const struct tls *tls, const char *address)
{
    char host[NET_HOST_MAX];
    unsigned port = 0;
    return address_split(address, host, &port) == STATUS_OK && tls_has_name(tls, host);
}

/* An authority may sign for other servers too, so a certificate must name this node, a peer or an invited node. */
static bool names_member(void *owner, const struct tls *tls)
{
    const struct node *node = owner;
    bool found = has_host_of(tls, node->address);
    for (size_t i = 0; i < REPLICA_PEERS_MAX && !found; i++)
        found = node->peers[i].id != 0 && has_host_of(tls, node->peers[i].address);
    if (found || node->replica == NULL || replica_invited(node->replica).size == 0)
        return found;
    struct pack_reader invited = pack_reader_make(replica_invited(node->replica));
    uint32_t count = 0;
    CHECK(pack_read_array(&invited, &count) == STATUS_OK);
    while (count-- > 0 && !found) {
        char address[MEMBER_ADDRESS_BYTES];
        const struct slice text = pack_field_text(pack_own_next(&invited), "address");
        snprintf(address, sizeof address, "%.*s", (int)text.size, (const char *)text.data);
        found = has_host_of(tls, address);
    }
    return found;
}

/* Makes the keys of new connections, with a new certificate of the node's own. It opens no file. */
static enum status use(struct node *node, const struct key_files *loaded, struct buffer *why)
{
    const struct node_keys *keys = &node->options->keys;
    struct tls_context *context = NULL;
    struct buffer names = {0};
    char host[NET_HOST_MAX];
    unsigned port = 0;
    /* At a start there is no better certificate to keep, and the clock or the address may yet change. */
    const bool replaces = loaded != node->key_files && address_split(node->address, host, &port) == STATUS_OK;
    find_names(node, &names);
    const struct tls_files files = {.cluster_key = keys->cluster_key,
                                    .certificate = keys->certificate,
                                    .private_key = keys->private_key,
                                    .trusted = keys->trusted,
                                    .names = (const char *)names.data,
                                    .loaded = loaded->list,
                                    .loaded_count = loaded->count,
                                    .names_member = keys->trusted != NULL ? names_member : NULL,
                                    .owner = node,
                                    .host = replaces ? host : NULL};
    const enum status status = tls_context_new(&files, &context, why);
    buffer_close(&names);
    node->keys.renewed_s = (int64_t)time(NULL);
    if (status == STATUS_OK) {
        if (node->tls != NULL && tls_context_retires(context, node->tls))
            net_break_tls(node->net, "a key was retired");
        tls_context_free(node->tls);
        node->tls = context;
    }
    return status;
}

/* Like `use`, for a node that has keys to fall back on. */
static bool try_to_use(struct node *node, const struct key_files *files)
{
    struct buffer why = {0};
    const bool is_used = use(node, files, &why) == STATUS_OK;
    if (!is_used) {
        snprintf(node->keys.error, sizeof node->keys.error, "%.*s", (int)why.size, (const char *)why.data);
        LOG(LOG_WARN, "net", "the keys were not read again, and stay as they were: %s", node->keys.error);
    }
    buffer_close(&why);
    return is_used;
}

static void read_files(void *job)
{
    struct key_files *files = job;
    for (size_t i = 0; i < files->count; i++)
        pem_file_read(&files->list[i]);
}

static void free_files(void *job)
{
    secure_free_files(job);
}

static void *copy_files(struct node *node)
{
    struct key_files *copy = mem_alloc(sizeof *copy);
    *copy = *node->key_files;
    for (size_t i = 0; i < copy->count; i++) {
        const struct slice text = buffer_slice(&copy->list[i].text);
        copy->list[i].text = (struct buffer){0};
        buffer_append(&copy->list[i].text, text.data, text.size);
    }
    return copy;
}

static void take_files(struct node *node, void *job, const char *cause)
{
    struct key_files *files = job;
    if (node->tls == NULL) /* the next secure_open asks again */
        return;
    node->keys.error[0] = 0;
    if (!try_to_use(node, files))
        return;
    const struct key_files old = *node->key_files;
    *node->key_files = *files;
    *files = old;
    warn_of_files(node);
    if (cause[0] == 0)
        return;
    for (size_t i = 0; i < files->count; i++)
        if (node->key_files->list[i].is_drained)
            LOG(LOG_INFO, "net", "%s: nothing was written to the pipe %s, so its earlier content stays in use",
                cause, files->list[i].path);
    LOG(LOG_INFO, "net", "%s: the keys were read again; new connections use them", cause);
}

static void report_late(struct node *node)
{
    snprintf(node->keys.error, sizeof node->keys.error, "reading the files takes too long");
    for (size_t i = 0; i < node->key_files->count; i++)
        LOG(LOG_WARN, "net", "the keys stay as they were until their files can be read: check whether %s hangs",
            node->key_files->list[i].path);
}

const struct reread_ops *secure_reread_ops(void)
{
    static const struct reread_ops ops = {copy_files, read_files, take_files, free_files, report_late};
    return &ops;
}

static const struct key_files *read_once(struct node *node)
{
    const struct node_keys *keys = &node->options->keys;
    const char *const paths[] = {keys->cluster_key, keys->certificate, keys->private_key, keys->trusted};
    if (node->key_files != NULL)
        return node->key_files;
    struct key_files *files = mem_zalloc(1, sizeof *files);
    for (size_t i = 0; i < sizeof paths / sizeof paths[0]; i++)
        if (paths[i] != NULL)
            snprintf(files->list[files->count++].path, sizeof files->list[0].path, "%s", paths[i]);
    read_files(files);
    node->key_files = files;
    return files;
}

void secure_lend_files(struct node *node, struct tls_files *files)
{
    const struct key_files *loaded = read_once(node);
    files->loaded = loaded->list;
    files->loaded_count = loaded->count;
}

void secure_free_files(struct key_files *files)
{
    for (size_t i = 0; files != NULL && i < files->count; i++)
        pem_file_close(&files->list[i]);
    mem_free(files);
}

void secure_reload(struct node *node, const char *cause)
{
    (void)try_to_use(node, node->key_files);
    reread_request(&node->keys_reread, cause);
}

void secure_renew_if_due(struct node *node)
{
    const int64_t age = (int64_t)time(NULL) - node->keys.renewed_s;
    const bool is_ending = secure_certificate_ends(node) < time(NULL) + RENEW_SECONDS;
    if (node->tls != NULL &&
        (age >= (is_ending ? RENEW_ENDING_SECONDS : RENEW_SECONDS) || age <= -SET_BACK_SECONDS))
        secure_reload(node, "");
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
    const bool was_read = node->key_files != NULL;
    if (read_once(node)->count == 0)
        return NODE_EXIT_OK;
    if (use(node, node->key_files, node->why) != STATUS_OK)
        return NODE_EXIT_CONFIG;
    if (was_read) /* the files may have changed while the node joined, or before it restarted */
        reread_request(&node->keys_reread, "");
    else
        warn_of_files(node);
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
    /* A node that is behind must hear a leader that has joined since, whose name it cannot know. */
    const bool is_behind = node->replica == NULL || !replica_knows_members(node->replica);
    return !secure_members(node->options) || connection_is_proven(connection) ||
           (is_behind && connection_could_be_member(connection)) ||
           (node->options->keys.allow_plain && !connection_is_encrypted(connection));
}

bool secure_admits_client(const struct node *node, const struct connection *connection)
{
    return node->tls == NULL || connection_is_encrypted(connection) || node->options->keys.allow_plain;
}
