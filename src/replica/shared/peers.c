/* replica/shared/peers.c - the nodes that this one knows, and the members as its log says them. Nothing here changes
 * anything.
 */
#include "replica/shared/shared.h"

#include <stddef.h>

#include "replica/replica_private.h"

struct peer *replica_peer(struct replica *replica, node_id id)
{
    for (size_t i = 0; i < replica->peers.count && id != 0; i++)
        if (replica->peers.list[i].member.id == id)
            return &replica->peers.list[i];
    return NULL;
}

const struct members *members_now(const struct replica *replica)
{
    const struct configurations *all = &replica->configurations;
    return all->count > 0 ? all->list[all->count - 1] : NULL;
}

const struct members *members_committed(const struct replica *replica)
{
    return replica->configurations.count > 0 ? replica->configurations.list[0] : NULL;
}

bool members_list_self(const struct replica *replica, const struct members *members)
{
    const struct member *self = members != NULL ? members_find(members, replica->identity.id) : NULL;
    return self != NULL && self->incarnation == replica->identity.incarnation;
}

bool members_has_self(const struct replica *replica)
{
    return members_list_self(replica, members_now(replica));
}

size_t members_bytes(const struct members *members)
{
    return offsetof(struct members, list) + members->count * sizeof members->list[0];
}

bool members_votes(const struct peer *peer)
{
    return (peer->membership.roles & (MEMBER_VOTER | MEMBER_OLD_VOTER)) != 0;
}

static bool majority_of(const struct replica *replica, uint8_t role, const bool *counts)
{
    size_t voters = 0;
    size_t votes = 0;
    for (size_t i = 0; i < replica->peers.count; i++) {
        if ((replica->peers.list[i].membership.roles & role) == 0)
            continue;
        voters++;
        votes += counts[i];
    }
    return voters == 0 ? role == MEMBER_OLD_VOTER : votes * 2 > voters;
}

bool members_majority(const struct replica *replica, const bool *counts)
{
    return majority_of(replica, MEMBER_VOTER, counts) && majority_of(replica, MEMBER_OLD_VOTER, counts);
}

size_t replica_peers(const struct replica *replica, struct identity_member peers[REPLICA_PEERS_MAX])
{
    size_t count = 0;
    for (size_t i = 0; i < replica->peers.count; i++)
        if (replica->peers.list[i].member.id != replica->identity.id && replica->peers.list[i].membership.dialled)
            peers[count++] = replica->peers.list[i].member;
    return count;
}

bool members_exclude_self(const struct replica *replica)
{
    return members_now(replica) != NULL && !members_has_self(replica);
}
