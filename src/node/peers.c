/* node/peers.c - links to the other members: dialling with back-off, and the links that they dial.
 *
 * A link carries messages one way, from the node that dialled it. So every node dials every other. The replica supplies
 * the list of peers, and updates it when the members change.
 *
 * When a working link breaks, a few probes find out at once whether the peer's process has ended (raft/failover.c). One
 * is not enough: while a process exits, its port may still accept a connection, or drop the SYN without an answer.
 */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/memory.h"
#include "base/memory_budget.h"
#include "node/node_private.h"
#include "node/thread.h"

static const double RETRY_SECONDS_MIN = 0.02;
static const double RETRY_SECONDS_MAX = 1.0;
static const double RETURN_SECONDS = 0.002; /* after a member has dialled this node */

enum { HUNG_UP_MAX = 8 }; /* takes some 2 seconds: most nodes that just start answer by then */
enum { PROBES = 4 };
enum { QUIET_MS = 10000 }; /* between two log lines about broken links with one peer */

/* The kernel closes a link whose output stays unacknowledged for so many waits (wait_ms). */
enum { ACKNOWLEDGE_WAITS = 3, ACKNOWLEDGE_WAITS_WITH_ECHOES = 120 };

static void dial_peer(struct node_peer *peer);
static struct node_peer *find(struct node *node, node_id id);

static struct node_link *new_link(struct node *node, struct node_peer *peer)
{
    struct node_link *link = mem_zalloc(1, sizeof *link);
    link->node = node;
    link->peer = peer;
    node->door.links++;
    return link;
}

/* The wait for one address to accept a connection. A longer election timeout indicates a slower network. */
static unsigned wait_ms(const struct node *node)
{
    return node->options->election_ms > NODE_ELECTION_MS ? node->options->election_ms : NODE_ELECTION_MS;
}

static void give(struct node_link *link, struct connection *connection)
{
    link->connection = connection;
    connection_expect(connection, ACKNOWLEDGE_WAITS * wait_ms(link->node));
}

/* On a congested link, the kernel's timeout can expire although the link makes progress. With echoes, it only has to
 * clear away an incoming link whose dialler never returns. A link now outlasts a short partition, so the kernel must
 * resend as often as this node would dial. */
static void rely_on_deadline(struct node_link *link)
{
    link->has_echoes = true;
    connection_expect(link->connection, ACKNOWLEDGE_WAITS_WITH_ECHOES * wait_ms(link->node));
    connection_bound_resend_pause(link->connection, wait_ms(link->node));
}

/* Reports the end of a working link. Only the link that this node keeps to a peer is not expected to be closed. */
static void say_broken(const struct node_link *link, const char *why)
{
    const node_id id = link_member(link->link);
    const bool is_expected = link->node->ending || (link->peer == NULL && connection_is_closing(link->connection));
    struct node_peer *peer = id != 0 ? find(link->node, id) : NULL;
    if (peer == NULL || is_expected)
        return;
    const uint64_t now = node_time().boot_ms;
    if (now < peer->quiet_until) {
        peer->unlogged++;
        return;
    }
    char others[64] = "";
    if (peer->unlogged > 0)
        snprintf(others, sizeof others, " (and %u more since the last report)", peer->unlogged);
    LOG(LOG_INFO, "link", "a link with node %llu at %s broke: %s%s", (unsigned long long)id, peer->address, why,
        others);
    peer->quiet_until = now + QUIET_MS;
    peer->unlogged = 0;
}

static void say_back(struct node_peer *peer)
{
    if (peer->silent)
        LOG(LOG_INFO, "net", "node %llu answers at %s", (unsigned long long)peer->id, peer->address);
    peer->silent = peer->said_tls_error = false;
}

/* A connection has ended before the peer accepted it. `problem`: why TLS failed; "" if it did not. */
static void say_refused(struct node_peer *peer, const char *problem)
{
    if (!peer->plain)
        snprintf(peer->tls_error, sizeof peer->tls_error, "%s", problem);
    secure_dial_failed(peer->node, peer);
    if (++peer->hung_up == HUNG_UP_MAX && !secure_members(peer->node->options) && !peer->silent) {
        LOG(LOG_WARN, "net",
            "node %llu at %s ends all connections of this node: it is still starting, it is down behind a proxy, "
            "or it takes only members that have the cluster's key (--key), and this node has none (tidelock help "
            "security)",
            (unsigned long long)peer->id, peer->address);
        peer->silent = true;
    }
    if (problem[0] == 0 || peer->said_tls_error || peer->plain)
        return;
    LOG(LOG_WARN, "net", "node %llu at %s: %s; this node keeps trying", (unsigned long long)peer->id, peer->address,
        problem);
    peer->silent = peer->said_tls_error = true;
}

/* A member that dials this node has started. So the pause before the next attempt to reach it ends. */
static void dial_back(struct node_link *link)
{
    const node_id id = link_member(link->link);
    struct node_peer *peer = id != 0 ? find(link->node, id) : NULL;
    link->answered = id != 0;
    if (peer == NULL || peer->dial != NULL || !ev_is_active(&peer->retry))
        return;
    peer->retry.repeat = RETURN_SECONDS;
    ev_timer_again(link->node->loop, &peer->retry);
}

static size_t on_received(void *owner, struct connection *connection, struct slice bytes, size_t *need, bool *alive)
{
    struct node_link *link = owner;
    size_t used = link_receive(link->node->replica, link->link, bytes, node_time(), need, alive);
    if (!link->has_echoes && link_has_echoes(link->link))
        rely_on_deadline(link);
    struct node_peer *peer = link->peer;
    if (peer != NULL)
        peer->hung_up = 0; /* it says something, be it a refusal */
    else if (*alive && !link->answered)
        dial_back(link);
    if (peer == NULL || used == 0 || !*alive)
        return used;
    /* This peer accepts the link, so after a break it is dialled again soon. */
    peer->wait_seconds = RETRY_SECONDS_MIN;
    if (!link->answered) {
        struct node_joining *joining = link->node->joining;
        snprintf(peer->known, sizeof peer->known, "%s", connection_name(connection));
        if (joining != NULL && strcmp(joining->stray.address, peer->address) == 0)
            joining->stray = (struct node_stray){0}; /* a member is there now */
    }
    link->answered = true;
    peer->tls_error[0] = 0;
    say_back(peer);
    return used;
}

static void start_retry_timer(struct node_peer *peer)
{
    double jitter = peer->wait_seconds * 0.25 * (double)(thread_clock_us() % 1000) / 1000.0;
    peer->retry.repeat = peer->wait_seconds + jitter;
    ev_timer_again(peer->node->loop, &peer->retry);
    peer->wait_seconds = peer->wait_seconds * 2 < RETRY_SECONDS_MAX ? peer->wait_seconds * 2 : RETRY_SECONDS_MAX;
}

static void retry(struct node_peer *peer)
{
    if (peer->node->ending)
        return;
    if (peer->probes > 0)
        dial_peer(peer);
    else
        start_retry_timer(peer);
}

static void on_closed(void *owner, struct connection *connection, const char *why)
{
    struct node_link *link = owner;
    LOG(LOG_DEBUG, "net", "link %s %s: %s", link->peer != NULL ? "to" : "from", connection_name(connection), why);
    const bool was_silent = link_has_timed_out(link->link);
    const bool was_refused = !link->answered && !was_silent;
    if (!was_silent) /* the replica reports silence */
        say_broken(link, why);
    /* The kernel keeps sending the output of a closed socket. That output must not arrive minutes later. */
    connection_expect(connection, ACKNOWLEDGE_WAITS * wait_ms(link->node));
    link_closed(link->node->replica, link->link, node_time());
    if (link->peer != NULL) {
        if (was_refused)
            say_refused(link->peer, connection_tls_problem(connection));
        link->peer->connection = NULL;
        link->peer->node_link = NULL;
        /* A peer that closes each link right after the handshake must not cause a busy loop. */
        if (link->answered)
            link->peer->probes = ev_now(link->node->loop) - link->opened_at >= RETRY_SECONDS_MIN ? PROBES : 0;
        else if (was_silent)
            link->peer->probes = 0; /* probes skip the lookup, and the name may have moved */
        retry(link->peer);
    }
    link->node->door.links--;
    mem_free(link);
}

static const struct connection_owner link_ops = {.received = on_received, .closed = on_closed};

static void on_dialled(void *context, int fd, const char *why)
{
    struct node_peer *peer = context;
    struct node *node = peer->node;
    peer->dial = NULL;
    ev_timer_stop(node->loop, &peer->retry);
    if (fd == DIAL_REFUSED) {
        peer->probes = 0;
        link_refused(node->replica, peer->id, node_time());
    }
    if (fd < 0) {
        peer->tls_error[0] = 0;
        if (!peer->silent)
            LOG(LOG_INFO, "net", "node %llu does not answer at %s%s%s; this node keeps trying",
                (unsigned long long)peer->id, peer->address, why != NULL ? ": " : "", why != NULL ? why : "");
        peer->silent = true;
        retry(peer);
        return;
    }
    struct node_link *link = new_link(node, peer);
    give(link,
         connection_new(node->net, secure_dialled(node, peer, fd), &link_ops, link, memory_share(MEMORY_LINK)));
    link->opened_at = ev_now(node->loop);
    peer->connection = link->connection;
    link->link = link_opened(node->replica, peer->id, false, link->connection, node_time());
    peer->node_link = link;
}

struct dial *peers_dial(struct node_peer *peer, bool probe, void (*done)(void *context, int fd, const char *why),
                        void *context)
{
    const struct node_options *options = peer->node->options;
    if (options->dial != NULL)
        return dial_adopt(peer->node->net, options->dial(options->dial_context, peer->id, peer->address), done,
                          context);
    return dial_start(peer->node->net, probe ? peer->known : peer->address, peer->known, wait_ms(peer->node), done,
                      context);
}

static void dial_peer(struct node_peer *peer)
{
    CHECK(peer->connection == NULL);
    CHECK(peer->dial == NULL);
    const bool probe = peer->probes > 0;
    peer->dial = peers_dial(peer, probe, on_dialled, peer);
    if (probe) {
        peer->probes--;
        start_retry_timer(peer); /* the kernel would repeat a dropped SYN only after a second */
    }
}

static void on_bulk_dialled(void *context, int fd, const char *why)
{
    (void)why;
    struct node_peer *peer = context;
    struct node *node = peer->node;
    peer->bulk_dial = NULL;
    if (fd < 0) {
        link_not_opened(node->replica, peer->id, node_time());
        return;
    }
    struct node_link *link = new_link(node, NULL); /* without a peer, a broken link is not dialled again */
    give(link, connection_new(node->net, secure_dialled(node, peer, fd), &link_ops, link, REPLICA_LINK_QUEUE_MAX));
    link->link = link_opened(node->replica, peer->id, true, link->connection, node_time());
}

static void on_retry(struct ev_loop *loop, ev_timer *watcher, int events)
{
    (void)events;
    struct node_peer *peer = watcher->data;
    ev_timer_stop(loop, watcher);
    if (peer->dial != NULL)
        dial_cancel(peer->dial);
    peer->dial = NULL;
    dial_peer(peer);
}

bool peers_adopt(struct node *node, struct connection *connection)
{
    /* Its HELLO may have waited in the accept queue while the peer restarted, and would then seem to come from a copy. */
    if (connection_peer_has_closed(connection))
        return false;
    struct node_link *link = new_link(node, NULL);
    give(link, connection);
    connection_set_owner(connection, &link_ops, link, REPLICA_LINK_QUEUE_MAX);
    link->link = link_opened(node->replica, 0, false, connection, node_time());
    return true;
}

/* Stops dialling a peer. If it has a link, the link ends after its queued output was sent. */
static void let_go(struct node_peer *peer)
{
    ev_timer_stop(peer->node->loop, &peer->retry);
    if (peer->dial != NULL)
        dial_cancel(peer->dial);
    if (peer->bulk_dial != NULL) {
        dial_cancel(peer->bulk_dial);
        link_not_opened(peer->node->replica, peer->id, node_time());
    }
    if (peer->connection != NULL) {
        peer->node_link->peer = NULL;
        connection_close(peer->connection, "this node is no longer a peer");
    }
    *peer = (struct node_peer){.node = peer->node};
}

static struct node_peer *find(struct node *node, node_id id)
{
    for (size_t i = 0; i < REPLICA_PEERS_MAX; i++)
        if (node->peers[i].id == id)
            return &node->peers[i];
    return NULL;
}

void peers_dial_bulk(struct node *node, node_id id)
{
    struct node_peer *peer = find(node, id);
    if (peer == NULL)
        link_not_opened(node->replica, id, node_time()); /* no longer a peer, or not yet */
    else if (peer->bulk_dial == NULL)
        peer->bulk_dial = peers_dial(peer, false, on_bulk_dialled, peer);
}

static void add(struct node *node, const struct identity_member *member)
{
    struct node_peer *peer = find(node, 0);
    CHECK(peer != NULL);
    peer->node = node;
    peer->id = member->id;
    snprintf(peer->address, sizeof peer->address, "%s", member->address);
    peer->wait_seconds = RETRY_SECONDS_MIN;
    ev_init(&peer->retry, on_retry);
    peer->retry.data = peer;
    dial_peer(peer);
}

void peers_follow(struct node *node)
{
    const uint64_t version = replica_peers_version(node->replica) + 1;
    if (version == node->peers_version || node->ending)
        return;
    node->peers_version = version;
    struct identity_member *members = mem_zalloc(REPLICA_PEERS_MAX, sizeof *members);
    size_t count = replica_peers(node->replica, members);
    for (size_t i = 0; i < REPLICA_PEERS_MAX; i++) {
        struct node_peer *peer = &node->peers[i];
        bool kept = false;
        for (size_t m = 0; m < count && !kept; m++)
            kept = members[m].id == peer->id && strcmp(members[m].address, peer->address) == 0;
        if (peer->id != 0 && !kept)
            let_go(peer);
    }
    for (size_t m = 0; m < count; m++)
        if (find(node, members[m].id) == NULL)
            add(node, &members[m]);
    mem_free(members);
}

void peers_stop(struct node *node)
{
    for (size_t i = 0; i < REPLICA_PEERS_MAX; i++) {
        if (node->peers[i].id == 0)
            continue;
        ev_timer_stop(node->loop, &node->peers[i].retry);
        if (node->peers[i].dial != NULL)
            dial_cancel(node->peers[i].dial);
        if (node->peers[i].bulk_dial != NULL)
            dial_cancel(node->peers[i].bulk_dial);
        node->peers[i].dial = node->peers[i].bulk_dial = NULL;
    }
}
