/* replica/log/peer_disks.c - see replica/log/peer_disks.h. */
#include "replica/log/peer_disks.h"

#include "replica/log/compact.h"
#include "replica/replica_private.h"
#include "replica/shared/peers.h"

void peer_disks_attach(const struct replica *replica, struct message *message)
{
    const struct snapshots *snapshots = &replica->snapshots;
    if (message->raft.type == RAFT_APPEND_ENTRIES)
        message->closing = peer_disks_block_writes(replica) != 0;
    if (message->raft.type != RAFT_APPEND_RESPONSE)
        return;
    message->disk.full = compact_is_full(replica, snapshots->keeping.lacked);
    if (snapshots->files_count > 0 && snapshots->files[0].index != snapshots->damaged)
        message->disk.snapshot = snapshots->files[0].index;
}

void peer_disks_heard(const struct replica *replica, struct peer *peer, const struct message *message)
{
    if (message->raft.type == RAFT_APPEND_RESPONSE && message->raft.term == replica->effects.term)
        peer->disk = message->disk;
}

bool peer_disks_is_full(const struct peer *peer)
{
    return peer->disk.full && peer->unsaid_since == 0;
}

node_id peer_disks_block_writes(const struct replica *replica)
{
    node_id full = 0;
    for (size_t i = 0; i < replica->peers_count && full == 0; i++)
        if (peer_disks_is_full(&replica->peers[i]) && members_votes(&replica->peers[i]))
            full = replica->peers[i].member.id;
    if (full == 0)
        return 0;
    bool takes[REPLICA_PEERS_MAX] = {false};
    for (size_t i = 0; i < replica->peers_count; i++) {
        const struct peer *peer = &replica->peers[i];
        takes[i] = peer->member.id == replica->identity.id || (peer->out != NULL && !peer_disks_is_full(peer));
    }
    return members_majority(replica, takes) ? 0 : full;
}
