/* replica/links/formation_steps.c - the steps by which a cluster forms (replica/shared/formation.h).
 *
 * A step follows when a HELLO has come (hello.c), or when the identity or the first entry is on the disk
 * (replica/dispatch.c).
 */
#include "replica/links/links.h"

#include "base/check.h"
#include "base/trace.h"
#include "replica/log/log.h"
#include "replica/log/startup.h"
#include "replica/members/members.h"
#include "replica/replica_private.h"
#include "replica/shared/configurations.h"
#include "replica/shared/formation.h"
#include "replica/shared/shared.h"
#include "replica/snapshot/policy.h"

/* A member dials a node that is down every 1.25 s at most. A node that founded a cluster sooner would not have heard of it. */
constexpr uint64_t DIALLED_WITHIN_MS = 1500;

/* Returns the id that the cluster gets if this node pins the set now; 0: a founder is not linked. */
static uint64_t future_id(const struct replica *replica)
{
    struct identity_member members[RAFT_MEMBERS_MAX];
    struct buffer set = {0};
    const size_t count = replica->identity.members_count;
    for (size_t i = 0; i < count; i++) {
        members[i] = replica->identity.members[i];
        members[i].incarnation = replica->peers.list[i].member.incarnation;
        if (members[i].incarnation == 0)
            return 0;
    }
    formation_pack_set(members, count, &set);
    const uint64_t id = formation_cluster_id(buffer_slice(&set));
    buffer_close(&set);
    return id;
}

/* The id covers this directory's incarnation. So a founder that has pinned it was asked for a cluster with this very directory,
 * and the order needs no message of its own. */
static bool may_pin(const struct replica *replica)
{
    const struct cluster_formation *formation = &replica->formation;
    if (!formation->awaits_init)
        return true;
    const uint64_t id = future_id(replica), now = replica->now.boot_ms;
    bool is_asked = now < formation->init_until;
    for (size_t i = 0; i < replica->identity.members_count; i++) {
        const uint64_t pinned = replica->peers.list[i].hello.set_hash;
        if (pinned != 0 && pinned != id)
            return false;
        is_asked |= pinned != 0;
    }
    return is_asked && now >= formation->init_from && id != 0 && other_cluster_recent(replica) == 0;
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
        if (!may_pin(replica))
            return;
        replica->formation.awaits_init = false;
        log_pin_founders(replica, &replica->formation.set);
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

void formation_allow(struct replica *replica, uint64_t until)
{
    if (until > replica->formation.init_until)
        replica->formation.init_until = until;
}

bool replica_awaits_init(const struct replica *replica)
{
    return replica->formation.awaits_init;
}

void formation_turn(struct replica *replica)
{
    if (replica->formation.awaits_init)
        formation_progress(replica);
}

uint64_t formation_wake_at(const struct replica *replica)
{
    const struct cluster_formation *formation = &replica->formation;
    return formation->awaits_init && replica->now.boot_ms < formation->init_from ? formation->init_from
                                                                                 : UINT64_MAX;
}

/* Raft starts: the formation entry is durable, here and now or since long. */
void replica_begin_raft(struct replica *replica)
{
    /* A log that was mended may lack that entry, like that of a node that joins. */
    const raft_index formed_at = replica->identity.joined || replica->log.last_index < replica->formation.formed_at
                                     ? 0
                                     : replica->formation.formed_at;
    snapshot_policy_core_started(replica);
    members_heard_leader(replica);
    core_start(replica, formed_at);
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

/* False if the log's first entry is of another cluster. An entry that cannot be read stops the start with the disk's error
 * instead, because the operator must not be told to discard the directory. */
static bool has_own_formation(struct replica *replica, struct storage *storage)
{
    const raft_index index = replica->formation.formed_at;
    struct buffer bytes = {0};
    struct entry entry;
    raft_index got = 0;
    const bool unreadable = storage_read(storage, index, index, 1, &bytes, &got) != STATUS_OK;
    if (unreadable)
        configurations_read_failed(replica, storage_why(storage));
    const bool own =
        unreadable || (entry_peek(buffer_slice(&bytes), &entry) == STATUS_OK && entry.kind == ENTRY_CONFIGURATION &&
                       formation_cluster_id(entry.payload) == replica->identity.cluster_id);
    buffer_close(&bytes);
    return own;
}

/* Whether the files on disk are this node's. Compares the formation entry (if the log still has it), the snapshot's
 * cluster, and, before the cluster has formed, the snapshot that was restored. */
static bool is_own_state(struct replica *replica, struct storage *storage,
                         const struct replica_recovered *recovered)
{
    const struct message_snapshot *file = &recovered->file;
    const bool in_cluster = recovered->configuration.size > 0;
    if (in_cluster && recovered->cluster_id != replica->identity.cluster_id)
        return false;
    if (replica->identity.formation != FORMATION_FORMED && !in_cluster &&
        replica->identity.restored != (file->index != 0 ? formation_restored(file->hash) : 0))
        return false;
    return replica->formation.formed_at == 0 || replica->formation.formed_at <= storage_base(storage).index ||
           replica->formation.formed_at > replica->log.last_index || has_own_formation(replica, storage);
}

void formation_init(struct replica *replica, const struct replica_options *options, struct storage *storage)
{
    const struct replica_recovered *recovered = options->recovered;
    struct cluster_formation *formation = &replica->formation;
    const struct identity *identity = &replica->identity;
    const bool in_cluster = recovered->configuration.size > 0;
    formation->awaits_init =
        options->awaits_init && identity->formation == FORMATION_NEW && identity->restored == 0;
    if (identity->cluster_id != 0 && !identity->joined)
        formation_pack_set(identity->members, identity->members_count, &formation->set);
    if (storage == NULL) {
        formation->set_differs = in_cluster && recovered->cluster_id != identity->cluster_id;
        return;
    }
    const bool before = !in_cluster && !recovered->headless; /* the snapshot, if any, is older than the cluster */
    formation->formed_at = before ? recovered->file.index + 1 : storage_base(storage).index == 0 ? 1 : 0;
    formation->restored_at = before ? recovered->file.index : 0;
    formation->formed_in = storage_last_term(storage) + 1;
    formation->set_differs = !is_own_state(replica, storage, recovered);
}

void formation_start(struct replica *replica)
{
    replica->formation.init_from = replica->now.boot_ms + DIALLED_WITHIN_MS;
    if (replica->formation.awaits_init)
        LOG(LOG_WARN, "formation",
            "this node's directory is empty, so it waits for tidelock init. If the cluster is new, run that "
            "command "
            "once. If this node has been a member, do not: check that the volume of --data is mounted");
    formation_progress(replica);
}

void formation_skip(struct replica *replica)
{
    replica->formation.told_pinned = replica->formation.told_formed = true;
}

void formation_free(struct replica *replica)
{
    buffer_close(&replica->formation.set);
}

void formation_check_invariants(const struct replica *replica)
{
    CHECK(!replica->formation.awaits_init || replica->identity.formation == FORMATION_NEW);
    CHECK(replica->formation.told_pinned || !replica->formation.told_formed);
}
