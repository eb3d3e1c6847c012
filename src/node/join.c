/* node/join.c - makes the identity of a node that joins an existing cluster: first before it asks to join, and
 * completed once the cluster has accepted it. See node/node.h. An embedded node also asks the members here.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/ask.h"
#include "node/node_private.h"
#include "node/thread.h"
#include "replica/shared/formation.h"
#include "replica/restore/restore.h"
#include "wire/pack.h"

/* A node that is a member already starts after KNOWN_MS without an answer: the others may need it for a majority. */
enum { RETRY_MS = 100, PATIENCE_MS = 15000, KNOWN_MS = 3000 };

static int save(struct node *node, const struct identity *identity)
{
    return identity_save(node->disk, identity) == STATUS_OK
               ? NODE_EXIT_OK
               : node_refuse(node, NODE_EXIT_FAILED, node->disk->error(node->disk));
}

static int make_identity(struct node *node, const struct node_options *options, struct identity *identity)
{
    const char *address = options->advertise != NULL ? options->advertise : options->listen;
    enum status status = identity_load(node->disk, identity, node->why);
    /* A directory that only waited for a cluster to form has promised nothing, so it can join one instead. */
    const bool is_unused = status == STATUS_OK && identity->formation == FORMATION_NEW && identity->restored == 0 &&
                           identity->id == options->id;
    if (status == STATUS_OK && !is_unused)
        return formation_check(identity, options->id, NULL, 0, node->why) == STATUS_OK ? NODE_EXIT_OK
                                                                                       : NODE_EXIT_CONFIG;
    if (status != STATUS_NOT_FOUND && !is_unused)
        return NODE_EXIT_CONFIG;
    struct hash128 file = {0};
    if (restore_read_mark(node->disk, &file, node->why) != STATUS_NOT_FOUND)
        return node_refuse(node, NODE_EXIT_CONFIG,
                           "this directory was restored from a snapshot, so it can only begin a new cluster "
                           "(--cluster); to join a cluster, give --data an empty directory");
    const int exit_code = node_check_volume(node);
    if (exit_code != NODE_EXIT_OK)
        return exit_code;
    if (formation_joiner(options->id, address, node_random(), identity, node->why) != STATUS_OK)
        return NODE_EXIT_CONFIG;
    if (is_unused)
        (void)node->disk->remove(node->disk, REPLICA_BUNDLES_FILE);
    return save(node, identity);
}

int node_join_begin(const struct node_options *options, struct identity *identity, struct buffer *why)
{
    struct node node = {.options = options, .why = why};
    int exit_code = node_check_address(&node, options);
    if (exit_code == NODE_EXIT_OK)
        exit_code = node_open_disk(&node, true);
    if (exit_code != NODE_EXIT_OK)
        return exit_code;
    exit_code = make_identity(&node, options, identity);
    node.disk->free(node.disk);
    return exit_code;
}

int node_join_end(const struct node_options *options, uint64_t cluster_id, struct buffer *why)
{
    struct node node = {.options = options, .why = why};
    struct identity identity;
    int exit_code = node_open_disk(&node, true);
    if (exit_code != NODE_EXIT_OK)
        return exit_code;
    if (identity_load(node.disk, &identity, why) != STATUS_OK)
        exit_code = NODE_EXIT_CONFIG;
    if (exit_code == NODE_EXIT_OK && identity.joined && identity.cluster_id == 0) {
        identity.cluster_id = cluster_id;
        exit_code = save(&node, &identity);
    }
    node.disk->free(node.disk);
    return exit_code;
}

/* Moves `member` to the first address of the list. Returns the rest of the list, or NULL. */
static const char *next_member(const char *list, struct node_peer *member)
{
    char *end = NULL;
    list += strspn(list, " ");
    const uint64_t id = strtoull(list, &end, 10);
    member->id = *end == '=' ? id : 0;
    list = *end == '=' ? end + 1 : list;
    snprintf(member->address, sizeof member->address, "%.*s", (int)strcspn(list, ", "), list);
    return strchr(list, ',') != NULL ? strchr(list, ',') + 1 : NULL;
}

/* Returns the id of the member's cluster; 0 if it does not answer, or its cluster has not formed. */
static uint64_t cluster_of(struct ask *ask)
{
    char text[20];
    if (!ask_member(ask, "tidelock.ping", (struct slice){0}))
        return 0;
    const struct slice id = pack_field_text(ask->value, "cluster");
    snprintf(text, sizeof text, "%.*s", (int)id.size, id.size > 0 ? (const char *)id.data : "");
    return strtoull(text, NULL, 16);
}

/* Packs the argument of tidelock.join. Attributes that are not given keep their values in `members`. */
static void describe(const struct node_options *options, const struct identity *identity, struct slice members,
                     struct buffer *out)
{
    const struct replica_self *self = &options->self;
    struct pack_reader reader = pack_reader_make(members);
    struct slice known = {0}, one, value;
    uint32_t count = 0;
    for (bool good = pack_read_array(&reader, &count) == STATUS_OK; good && count > 0; count--) {
        uint64_t id = 0;
        good = pack_skip(&reader, PACK_DEPTH_MAX, &one) == STATUS_OK;
        struct pack_reader field = pack_reader_make(good ? pack_field_of(one, "id") : members);
        known = pack_read_u64(&field, &id) == STATUS_OK && id == identity->id ? one : known;
    }
    const struct pack_fields map = pack_fields(out);
    pack_put_string(map, "address", options->advertise != NULL ? options->advertise : options->listen);
    pack_put_u64(map, "id", identity->id);
    pack_put_u64(map, "incarnation", identity->incarnation);
    if (identity->lives.count > 0)
        lives_pack(&identity->lives, pack_put(map, "lives"));
    if (self->priority_given)
        pack_put_u64(map, "priority", self->priority);
    else if ((value = pack_field_of(known, "priority")).size > 0)
        pack_put_packed(map, "priority", value);
    value = self->tags_given ? slice_make(self->tags, self->tags_bytes) : pack_field_of(known, "tags");
    if (value.size > 1) /* an empty one may be a list */
        pack_put_packed(map, "tags", value);
    pack_put_text(map, "zone", self->zone_given ? slice_text(self->zone) : pack_field_text(known, "zone"));
}

/* Asks one member. Returns the id of the cluster if that has admitted this node, or is not this node's; otherwise 0. */
static uint64_t ask_once(struct ask *ask, const struct identity *identity)
{
    struct buffer self = {0};
    const uint64_t cluster = cluster_of(ask);
    if (cluster == 0 || (identity->cluster_id != 0 && cluster != identity->cluster_id))
        return cluster;
    if (!ask_member(ask, "tidelock.members", (struct slice){0}))
        return 0;
    describe(ask->node->options, identity, pack_field_of(ask->value, "members"), &self);
    const bool admitted = ask_member(ask, "tidelock.join", buffer_slice(&self));
    buffer_close(&self);
    return admitted ? cluster : 0;
}

/* Asks the members in turn, until the cluster admits or refuses this node, or the time is over. */
static int enter(struct ask *ask, struct identity *identity)
{
    struct node *node = ask->node;
    const uint64_t began_us = thread_clock_us();
    const bool is_member = identity->cluster_id != 0;
    const char *rest = NULL;
    uint64_t cluster = 0;
    char text[1200];
    do {
        rest = next_member(rest != NULL ? rest : node->options->join, &ask->member);
        if ((cluster = ask_once(ask, identity)) == 0 && rest == NULL && ask->outcome != ASK_REFUSED)
            ask_pause(ask, RETRY_MS);
    } while (cluster == 0 && ask->outcome != ASK_REFUSED && !node->stopping &&
             (rest != NULL || (thread_clock_us() - began_us) / 1000 <
                                  (is_member && ask->outcome != ASK_BUSY ? KNOWN_MS : PATIENCE_MS)));
    if (node->stopping)
        return NODE_EXIT_INTERRUPTED;
    node->joining->joins = cluster != 0;
    if (cluster != 0 && !is_member) {
        identity->cluster_id = cluster;
        return save(node, identity);
    }
    if (is_member && cluster == 0 && ask->outcome == ASK_UNHEARD) {
        LOG(LOG_INFO, "node", "no member of `join` can be told of this start; the node starts as a member");
        return NODE_EXIT_OK;
    }
    if (is_member && cluster == identity->cluster_id)
        return NODE_EXIT_OK;
    snprintf(
        text, sizeof text, "%s does not admit node %llu: %s", ask->member.address, (unsigned long long)identity->id,
        cluster != 0 ? "its data belongs to another cluster; start with an empty directory or disk" : ask->why);
    return node_refuse(node, cluster != 0 || ask->outcome == ASK_REFUSED ? NODE_EXIT_CONFIG : NODE_EXIT_LATER,
                       text);
}

/* With `cluster` too, only a node that has joined before joins, or a new one whose cluster has formed without it. */
static bool should_join(struct ask *ask)
{
    struct node *node = ask->node;
    struct identity identity;
    struct hash128 mark;
    struct buffer ignored = {0};
    const bool has_identity = identity_load(node->disk, &identity, &ignored) == STATUS_OK;
    const bool is_new = (!has_identity || identity.formation == FORMATION_NEW) &&
                        restore_read_mark(node->disk, &mark, &ignored) == STATUS_NOT_FOUND;
    bool joins = node->options->cluster_is_default || (has_identity && identity.joined);
    buffer_close(&ignored);
    for (const char *rest = node->options->join; is_new && !joins && rest != NULL;) {
        rest = next_member(rest, &ask->member);
        joins = cluster_of(ask) != 0;
    }
    return joins;
}

int join_ask(struct node *node)
{
    struct ask ask = {.node = node};
    struct identity identity;
    node->reading.id = node->options->id;
    int exit_code = secure_open(node);
    if (exit_code == NODE_EXIT_OK && should_join(&ask)) {
        node->joining->cluster = NULL;
        exit_code = make_identity(node, node->options, &identity);
        if (exit_code == NODE_EXIT_OK)
            exit_code = enter(&ask, &identity);
    }
    buffer_close(&ask.message);
    secure_close(node);
    return exit_code == NODE_EXIT_OK && node->stopping ? NODE_EXIT_INTERRUPTED : exit_code;
}
