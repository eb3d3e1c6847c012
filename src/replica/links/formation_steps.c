/* replica/links/formation_steps.c - the steps by which a cluster forms (replica/shared/formation.h).
 *
 * A step follows when a HELLO has come (hello.c), or when the identity or the first entry is on the disk
 * (replica/dispatch.c).
 */
#include "replica/links/formation_steps.h"

#include "base/trace.h"
#include "replica/log/log_writes.h"
#include "replica/members/members.h"
#include "replica/replica_private.h"
#include "replica/shared/configurations.h"
#include "replica/shared/formation.h"
#include "replica/shared/peers.h"
#include "replica/shared/say_hello.h"
#include "replica/snapshot/policy.h"

static void pin(struct replica *replica)
{
    for (size_t i = 0; i < replica->identity.members_count; i++) {
        if (replica->peers.list[i].member.incarnation == 0)
            return;
        replica->identity.members[i].incarnation = replica->peers.list[i].member.incarnation;
    }
    buffer_clear(&replica->formation.set);
    formation_pack_set(replica->identity.members, replica->identity.members_count, &replica->formation.set);
    replica->identity.cluster_id = formation_cluster_id(buffer_slice(&replica->formation.set));
    replica->identity.formation = FORMATION_PINNED;
    LOG(LOG_INFO, "formation", "all %zu members are known: they form cluster %016llx",
        replica->identity.members_count, (unsigned long long)replica->identity.cluster_id);
    log_submit_identity(replica, false);
}

static bool all_pinned(const struct replica *replica)
{
    for (size_t i = 0; i < replica->identity.members_count; i++) {
        const struct peer *peer = &replica->peers.list[i];
        bool same = peer->hello.set_hash == replica->identity.cluster_id;
        if (peer->member.id != replica->identity.id && same && peer->hello.formation == FORMATION_FORMED)
            return true; /* it knew that all had pinned */
    }
    for (size_t i = 0; i < replica->identity.members_count; i++) {
        const struct peer *peer = &replica->peers.list[i];
        if (peer->member.id == replica->identity.id)
            continue;
        bool pinned =
            peer->hello.formation >= FORMATION_PINNED && peer->hello.set_hash == replica->identity.cluster_id;
        if (!pinned)
            return false;
    }
    return true;
}

void formation_progress(struct replica *replica)
{
    if (replica->log.identity_saving || replica->log.formation_writing)
        return;
    if (replica->identity.formation == FORMATION_NEW) {
        pin(replica);
        return; /* continues when the identity is durable */
    }
    if (!replica->formation.told_pinned) {
        replica->formation.told_pinned = true;
        link_hello_all(replica);
    }
    if (replica->identity.formation == FORMATION_PINNED && all_pinned(replica))
        log_write_formation(replica);
    else if (replica->identity.formation == FORMATION_FORMED && !replica->formation.told_formed) {
        replica->formation.told_formed = true;
        link_hello_all(replica);
    }
}

/* Raft starts: the formation entry is durable, here and now or since long. */
void replica_begin_raft(struct replica *replica)
{
    /* A log that was mended may lack that entry, like that of a node that joins. */
    const raft_index formed_at = replica->identity.joined || replica->log.last_index < replica->formation.formed_at
                                     ? 0
                                     : replica->formation.formed_at;
    raft_index committed = replica->log.committed_at;
    if (replica->core.raft == NULL) {
        replica->core.raft = raft_new(&replica->core.options);
        raft_restore_vote(replica->core.raft, replica->formation.formed_in, 0);
        if (formed_at > 1)
            raft_restore_base(replica->core.raft, formed_at - 1, replica->formation.formed_in - 1);
        raft_restore_entries(replica->core.raft, formed_at, formed_at, replica->formation.formed_in);
        replica->log.persisted_index = formed_at;
    }
    members_restore_raft(replica);
    snapshot_policy_core_started(replica);
    committed = committed > replica->applier.applied ? committed : replica->applier.applied;
    raft_start(replica->core.raft, replica->now.boot_ms, committed > formed_at ? committed : formed_at,
               &replica->core.effects);
    members_heard_leader(replica);
    log_take_effects(replica, &replica->core.effects.write, NULL);
    if (members_now(replica) != NULL)
        members_sync(replica);
    /* Links that agreed while the cluster formed count from now on. */
    for (struct link *link = replica->links.first; link != NULL; link = link->next) {
        struct peer *peer = link->peer != 0 ? replica_peer(replica, link->peer) : NULL;
        if (peer != NULL && link->outgoing && !link->bulk && link->agreed &&
            peer->hello.formation >= FORMATION_PINNED)
            peer->contact.out = link;
    }
}
