/* node/join.c - the option `join`. The node makes its identity durable, asks the members for admission, and then adds the
 * cluster's id to the identity. A node that is a member already tells its address in the same way.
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
enum { RETRY_MS = 250, PATIENCE_MS = 15000, KNOWN_MS = 3000 };

static const struct ask_failure no_answer = {ASK_SILENT, NODE_EXIT_UNAVAILABLE, "no member answers"};

static int save(struct node *node, const struct identity *identity)
{
    return identity_save(node->disk, identity) == STATUS_OK
               ? NODE_EXIT_OK
               : node_refuse(node, NODE_EXIT_FAILED, node->disk->error(node->disk));
}

static const char *address_of(const struct node_options *options)
{
    return options->advertise != NULL ? options->advertise : options->listen;
}

/* Loads the identity, or makes one without saving it; `is_new` tells which. */
static int find_identity(struct node *node, const struct node_options *options, struct identity *identity,
                         bool *is_new)
{
    enum status status = identity_load(node->disk, identity, node->why);
    /* A directory that only waited for a cluster to form has promised nothing, so it can join one instead. */
    const bool is_unused = status == STATUS_OK && identity->formation == FORMATION_NEW && identity->restored == 0 &&
                           identity->id == options->id;
    *is_new = status != STATUS_OK || is_unused;
    if (!*is_new)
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
    if (formation_joiner(options->id, address_of(options), node_random(), identity, node->why) != STATUS_OK)
        return NODE_EXIT_CONFIG;
    return NODE_EXIT_OK;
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

/* Returns the id of the member's cluster; 0 if it does not answer, or its cluster has not formed. A member that still reads
 * its log refuses, but has its cluster and id in the error's data. */
static uint64_t cluster_of(struct ask *ask)
{
    char text[20];
    const bool answers = ask_member(ask, "tidelock.status", (struct slice){0});
    const struct slice id = pack_field_text(ask->value, "cluster");
    snprintf(text, sizeof text, "%.*s", (int)id.size, id.size > 0 ? (const char *)id.data : "");
    const uint64_t cluster = strtoull(text, NULL, 16);
    if (answers && cluster == 0)
        ask_fail(ask, ASK_LEADERLESS, NODE_EXIT_UNAVAILABLE, "the cluster of %s has not formed",
                 ask->member.address);
    return cluster;
}

/* Returns the entry of a node in a list of the result of tidelock.members; empty if it has none. */
static struct slice find_listed(struct slice result, const char *list, node_id id)
{
    const struct slice members = pack_field_of(result, list);
    struct pack_reader reader = pack_reader_make(members.size > 0 ? members : slice_text(""));
    struct slice one;
    uint32_t count = 0;
    if (pack_read_array(&reader, &count) == STATUS_OK)
        while (count-- > 0 && pack_skip(&reader, PACK_DEPTH_MAX, &one) == STATUS_OK)
            if (ask_number(one, "id") == id)
                return one;
    return (struct slice){0};
}

/* True if this node already runs at the address where the others look for it. Then this directory is a copy, because one
 * directory cannot be open twice. The leader cannot tell that while the original reads its log. A transport that finds nodes by
 * id may lead back to this node, which names no cluster until it has started. */
static bool runs_at(struct ask *ask, const struct identity *identity, struct slice address)
{
    if (identity->cluster_id == 0 || address.size == 0 ||
        slice_equal(address, slice_text(address_of(ask->node->options))))
        return false;
    struct ask there = *ask; /* its failure says nothing about the cluster */
    there.response = (struct buffer){0};
    there.member.id = identity->id;
    snprintf(there.member.address, sizeof there.member.address, "%.*s", (int)address.size,
             (const char *)address.data);
    const bool runs = cluster_of(&there) == identity->cluster_id && ask_number(there.value, "id") == identity->id;
    buffer_close(&there.response);
    if (runs)
        ask_fail(
            ask, ASK_REFUSED, NODE_EXIT_UNAVAILABLE,
            "node %llu still runs at %s: stop it there before you start it elsewhere; this directory is a copy of "
            "its directory, and must not run",
            (unsigned long long)identity->id, there.member.address);
    return runs;
}

/* Packs the argument of tidelock.join. Attributes that are not given keep their values in `known`. */
static void describe(const struct node_options *options, const struct identity *identity, struct slice known,
                     struct buffer *out)
{
    const struct replica_self *self = &options->self;
    struct slice value;
    const struct pack_fields map = pack_fields(out);
    pack_put_string(map, "address", address_of(options));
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

/* Keeps a stray for the node's status. One that objects is not replaced, because node_check_place needs it. */
static void note_stray(struct ask *ask, const char *why, bool objects)
{
    struct node_stray *stray = &ask->node->joining->stray;
    if (stray->objects || (stray->address[0] != 0 && !objects))
        return;
    stray->objects = objects;
    memcpy(stray->address, ask->member.address, sizeof stray->address);
    snprintf(stray->why, sizeof stray->why, "%s: %.200s", stray->address, why);
    LOG(LOG_WARN, "node", "an address of --join does not answer for this node's cluster: %s", stray->why);
}

/* Asks one address for its cluster. Returns the id if this node may belong there; otherwise 0. What another cluster says ends
 * no round, because the next address may be right. For a member, that also holds for an answer that names no cluster. */
static uint64_t identify(struct ask *ask, const struct identity *identity)
{
    const bool is_member = identity->cluster_id != 0;
    const uint64_t wanted = is_member ? identity->cluster_id : ask->node->options->cluster_id;
    const struct ask_failure earlier = ask->failure;
    ask->failure = no_answer;
    const uint64_t cluster = cluster_of(ask);
    struct ask_failure said = ask->failure;
    ask->failure = earlier;
    const bool is_other = cluster != 0 && wanted != 0 && cluster != wanted;
    const bool is_nameless = cluster == 0 && is_member && said.outcome != ASK_SILENT;
    if (cluster != 0 && !is_other)
        return cluster;
    if (!is_other && !is_nameless)
        return ask_fail(ask, said.outcome, said.exit_code, "%s", said.why);
    if (is_other)
        snprintf(said.why, sizeof said.why, "it is in cluster %016llx, and not in %016llx",
                 (unsigned long long)cluster, (unsigned long long)wanted);
    const bool objects = is_other || said.outcome == ASK_DENIED || said.outcome == ASK_REFUSED;
    /* A node that is starting or busy may yet name the right cluster. */
    if (objects || said.outcome == ASK_DISTRUSTED)
        note_stray(ask, said.why, objects);
    return ask_fail(ask, ASK_LEADERLESS, NODE_EXIT_UNAVAILABLE, "%s: %s", ask->member.address, said.why);
}

/* Asks one member. Returns the id of its cluster if that has admitted this node; otherwise 0. */
static uint64_t ask_admission(struct ask *ask, const struct identity *identity)
{
    const uint64_t cluster = identify(ask, identity);
    if (cluster == 0 || !ask_member(ask, "tidelock.members", (struct slice){0}))
        return 0;
    const struct slice known = find_listed(ask->value, "members", identity->id);
    if (runs_at(ask, identity, pack_field_text(known, "address")))
        return 0;
    struct buffer self = {0};
    describe(ask->node->options, identity, known, &self);
    const bool admitted = ask_member(ask, "tidelock.join", buffer_slice(&self));
    buffer_close(&self);
    return admitted ? cluster : 0;
}

/* Asks the members in rounds, until `ask_once` gives the id of a cluster. Returns that; or 0, and ask->failure says why. */
static uint64_t ask_all(struct ask *ask, const struct identity *identity,
                        uint64_t (*ask_once)(struct ask *ask, const struct identity *identity))
{
    const uint64_t began_us = thread_clock_us();
    const bool is_member = identity->cluster_id != 0;
    for (enum ask_outcome said = ASK_REFUSED; !ask->node->stopping; ask_pause(ask, RETRY_MS)) {
        ask->failure = no_answer;
        for (const char *rest = ask->node->options->join; rest != NULL;) {
            rest = next_member(rest, &ask->member);
            const uint64_t cluster = ask_once(ask, identity);
            if (cluster != 0 || ask->failure.outcome == ASK_REFUSED || ask->node->stopping)
                return cluster;
        }
        const enum ask_outcome outcome = ask->failure.outcome;
        if (outcome == ASK_DENIED || (outcome == ASK_DISTRUSTED && !is_member) ||
            (thread_clock_us() - began_us) / 1000 >= (is_member && outcome != ASK_BUSY ? KNOWN_MS : PATIENCE_MS))
            break;
        if (said != outcome)
            LOG(LOG_INFO, "node", "%s; asking again", ask->failure.why);
        said = outcome;
    }
    return 0;
}

/* The cluster's refusal of a wiped member advises a new id, which a container that derives it from its name cannot choose. That text is
 * replicated and cannot change, so the node adds the other procedure. */
static void advise_keeping_id(struct node *node, unsigned long long id)
{
    char text[400];
    snprintf(
        text, sizeof text,
        ". To keep the id instead: tidelock members remove %llu; tidelock members add %llu=%s; start this node "
        "again; tidelock members promote %llu",
        id, id, address_of(node->options), id);
    buffer_append_text(node->why, text);
}

/* Returns the exit code for a node that no member has admitted. */
static int give_up(struct ask *ask, const struct identity *identity)
{
    struct node *node = ask->node;
    const enum ask_outcome outcome = ask->failure.outcome;
    char text[80];
    if (node->stopping)
        return NODE_EXIT_OK;
    const bool is_heard = outcome == ASK_DENIED || outcome >= ASK_BUSY;
    if (!is_heard && identity->cluster_id != 0) {
        LOG(LOG_WARN, "node",
            "no leader was told through %s that node %llu starts (%s); it starts as a member, unless it has moved",
            node->options->join, (unsigned long long)identity->id, ask->failure.why);
        return NODE_EXIT_OK;
    }
    snprintf(text, sizeof text, " does not let node %llu in: ", (unsigned long long)identity->id);
    buffer_append_text(node->why, node->options->join);
    buffer_append_text(node->why, is_heard ? text : " could not be asked: ");
    buffer_append_text(node->why, ask->failure.why);
    if (strstr(ask->failure.why, "is a member with another data directory") != NULL)
        advise_keeping_id(node, identity->id);
    if (node->options->owns_process)
        return ask->failure.exit_code;
    /* enum tidelock_code only tells a program whether to try again. */
    return outcome == ASK_SILENT || outcome == ASK_LEADERLESS || outcome == ASK_BUSY ? NODE_EXIT_LATER
                                                                                     : NODE_EXIT_CONFIG;
}

/* Saves a new identity, after which the directory can only join. A pinned node first waits for a node of its cluster: if none
 * is left, the directory must remain fit for `restore`, and for founding a cluster. */
static int begin_to_join(struct ask *ask, const struct identity *identity)
{
    struct node *node = ask->node;
    const unsigned long long pin = node->options->cluster_id;
    if (pin != 0) {
        LOG(LOG_INFO, "node",
            "this directory holds no data of cluster %016llx, so this node asks to join it; to found a cluster, "
            "start without --cluster-id",
            pin);
        if (ask_all(ask, identity, identify) == 0)
            return give_up(ask, identity);
    }
    (void)node->disk->remove(node->disk, REPLICA_BUNDLES_FILE); /* of a start that waited for a cluster to form */
    return save(node, identity);
}

static int enter(struct ask *ask, struct identity *identity)
{
    const uint64_t cluster = ask_all(ask, identity, ask_admission);
    if (cluster == 0)
        return give_up(ask, identity);
    ask->node->joining->options.joins = true;
    if (!identity->joined || identity->cluster_id != 0)
        return NODE_EXIT_OK;
    identity->cluster_id = cluster;
    return save(ask->node, identity);
}

/* With `cluster` too, the same options fit every start. A node then joins only if it has begun to, or if it is new and the cluster
 * has formed without it. A directory stays new if its first start waited in vain for the cluster to form. */
static bool should_join(struct ask *ask)
{
    struct node *node = ask->node;
    struct identity identity;
    struct hash128 mark;
    struct buffer ignored = {0};
    const bool has_identity = identity_load(node->disk, &identity, &ignored) == STATUS_OK;
    const bool is_new = (!has_identity || identity.cluster_id == 0) &&
                        restore_read_mark(node->disk, &mark, &ignored) == STATUS_NOT_FOUND;
    bool joins = node->options->cluster == NULL || node->options->cluster_is_default ||
                 (is_new && has_identity && identity.joined) || (is_new && node->options->cluster_id != 0);
    buffer_close(&ignored);
    for (const char *rest = node->options->join; is_new && !joins && rest != NULL;) {
        rest = next_member(rest, &ask->member);
        joins = cluster_of(ask) != 0;
    }
    return joins;
}

/* Removes the options that form a cluster. `cluster` still gives this node's address. A program's services stay, for
 * tidelock_state.service_differs. */
static void drop_formation(struct node_joining *joining)
{
    struct node_options *options = &joining->options;
    node_address_in_cluster(options, joining->address);
    if (options->advertise == NULL && joining->address[0] != 0)
        options->advertise = joining->address;
    options->cluster = NULL;
    if (options->owns_process)
        options->bundles_count = 0;
}

/* Returns the id of the member's cluster if that lists an invitation for this node's id and address; otherwise 0. */
static uint64_t ask_invitation(struct ask *ask, const struct identity *identity)
{
    const uint64_t cluster = identify(ask, identity);
    if (cluster == 0 || !ask_member(ask, "tidelock.members", (struct slice){0}))
        return 0;
    const char *address = address_of(ask->node->options);
    const struct slice invitation = find_listed(ask->value, "invited", identity->id);
    if (address != NULL && slice_is(pack_field_text(invitation, "address"), address))
        return cluster;
    return ask_fail(ask, ASK_REFUSED, NODE_EXIT_CONFIG, "the cluster lists none for its id and address");
}

/* A removed node needs an invitation. Otherwise a restart would undo the removal under a policy that admits it. */
static int check_invitation(struct ask *ask, const struct identity *identity)
{
    if (ask_all(ask, identity, ask_invitation) != 0 || ask->node->stopping)
        return NODE_EXIT_OK;
    LOG(LOG_INFO, "node", "this node has found no invitation: %s", ask->failure.why);
    node_report(ask->node, ask->node->joining->removal);
    return NODE_EXIT_CONFIG;
}

int join_ask(struct node *node)
{
    struct ask ask = {0};
    struct identity identity;
    node->reading.id = node->options->id;
    /* A program's transport may pass connections to this node while it asks. */
    int exit_code = node_check_cluster(node, true);
    if (exit_code == NODE_EXIT_OK && !node->options->owns_process)
        exit_code = secure_open(node);
    if (exit_code == NODE_EXIT_OK)
        exit_code = ask_open(&ask, node);
    const bool was_removed = node->joining->removal[0] != 0;
    if (exit_code == NODE_EXIT_OK && (was_removed || should_join(&ask))) {
        bool is_new = false;
        drop_formation(node->joining);
        exit_code = find_identity(node, node->options, &identity, &is_new);
        if (exit_code == NODE_EXIT_OK && was_removed)
            exit_code = check_invitation(&ask, &identity);
        if (exit_code == NODE_EXIT_OK && is_new)
            exit_code = begin_to_join(&ask, &identity);
        if (exit_code == NODE_EXIT_OK && !node->stopping)
            exit_code = enter(&ask, &identity);
    }
    ask_close(&ask);
    secure_close(node);
    return exit_code == NODE_EXIT_OK && node->stopping ? NODE_EXIT_INTERRUPTED : exit_code;
}
