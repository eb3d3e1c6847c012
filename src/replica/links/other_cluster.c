/* replica/links/other_cluster.c - notices that members of another cluster take this node for one of theirs.
 *
 * Either this node has lost that cluster's directory and founded a second cluster, or the caller is a stray. The node cannot tell in
 * general, so it reports a problem. A node that still waits for tidelock.init refuses to found a cluster from then on.
 * One that has founded it stops only where the first reading is by far the likelier, and nobody else depends on it.
 */
#include "base/trace.h"
#include "replica/links/links.h"
#include "replica/log/log.h"
#include "replica/replica_private.h"
#include "replica/shared/shared.h"
#include "replica/shared/formation.h"

enum { REMEMBERED_MS = 30000 }; /* a member dials again within a second */

uint64_t other_cluster_recent(const struct replica *replica)
{
    return replica->now.boot_ms < replica->links.other.until_ms ? replica->links.other.cluster : 0;
}

void other_cluster_note(struct replica *replica, const struct link *link, const struct message_hello *hello)
{
    const struct identity *identity = &replica->identity;
    if (link->outgoing || hello->formation != FORMATION_FORMED || hello->cluster_id == 0)
        return;
    if (replica->formation.awaits_init) { /* no founder has formed a cluster before this node has pinned the set */
        if (other_cluster_recent(replica) == 0)
            LOG(LOG_ERROR, "link",
                "node %llu of cluster %016llx takes this node for a member, but its directory is empty: mount its "
                "volume, or replace the node (tidelock help members)",
                (unsigned long long)hello->from, (unsigned long long)hello->cluster_id);
        replica->links.other = (struct other_cluster){hello->cluster_id, UINT64_MAX};
        return;
    }
    if (hello->to != identity->id || identity->cluster_id == 0 || hello->cluster_id == identity->cluster_id)
        return;
    if (other_cluster_recent(replica) == 0)
        LOG(LOG_ERROR, "link",
            "node %llu of cluster %016llx takes this node for a member, but this is cluster %016llx (tidelock "
            "doctor)",
            (unsigned long long)hello->from, (unsigned long long)hello->cluster_id,
            (unsigned long long)identity->cluster_id);
    replica->links.other.cluster = hello->cluster_id;
    replica->links.other.until_ms = replica->now.boot_ms + REMEMBERED_MS;
    if (replica->config.may_be_displaced && identity->is_alone && identity->displaced_by == 0)
        log_save_displaced(replica, hello->cluster_id); /* or a supervisor's restart would serve again */
}

void other_cluster_turn(struct replica *replica)
{
    char why[FORMATION_WHY_BYTES];
    if (replica->identity.is_alone && members_now(replica) != NULL && members_now(replica)->count > 1)
        log_save_has_peers(replica);
    if (replica->identity.displaced_by == 0 || replica->log.identity_saving > 0)
        return;
    formation_say_displaced(&replica->identity, why);
    replica->env.fatal(replica->env.context, REPLICA_EXIT_CONFIG, why);
}
