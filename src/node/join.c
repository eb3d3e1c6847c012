/* node/join.c - makes the identity of a node that joins an existing cluster: first before it asks to join, and
 * completed once the cluster has accepted it. See node/node.h.
 */
#include <string.h>

#include "node/node_private.h"
#include "replica/shared/formation.h"
#include "replica/restore/restore.h"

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
