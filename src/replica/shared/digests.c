/* replica/shared/digests.c - digests of this node's state, and their fields beside the core's messages. */
#include "replica/shared/shared.h"

#include "replica/replica_private.h"
#include "replica/shared/questions.h"

static void digest_fill(struct digest_slot *slot, raft_index index, const struct hash128 *digest)
{
    if (slot->index != index || slot->known)
        return;
    slot->known = digest != NULL;
    slot->lost = digest == NULL;
    if (digest != NULL)
        slot->digest = *digest;
}

/* The machine's digest at `index`; NULL: it has it no more. */
void digest_at(struct replica *replica, raft_index index, const struct hash128 *digest)
{
    digest_fill(&replica->digests.asked, index, digest);
    digest_fill(&replica->digests.named, index, digest);
}

void digest_want(struct replica *replica, raft_index index, struct hash128 digest)
{
    replica->digests.wanted = (struct digest_slot){.index = index, .known = index != 0, .digest = digest};
    if (index != 0)
        digest_at(replica, index, &digest);
}

void digest_attach(struct replica *replica, struct peer *peer, struct message *message)
{
    const struct digests *digests = &replica->digests;
    struct message_digests *said = &message->digests;
    if (message->raft.type == RAFT_APPEND_ENTRIES) {
        const struct digest_slot *told = &replica->agreement.agreed;
        said->asked = digests->named.index;
        said->index = peer->digests.request_known ? peer->digests.request : told->index;
        said->digest = peer->digests.request_known ? peer->digests.request_digest : told->digest;
        said->none = replica->agreement.none != 0;
        said->index = said->none ? replica->agreement.none : said->index;
    } else if (message->raft.type == RAFT_APPEND_RESPONSE) {
        said->asked = digests->wanted.index;
        said->none = replica_is_parked(replica);
        const bool counts = !replica_is_unverified(replica) && replica->machine.broken_seal == 0;
        said->index = digests->asked.known && counts ? digests->asked.index : 0;
        if (said->index != 0)
            said->digest = digests->asked.digest;
    }
}

bool digest_is_stranded(const struct replica *replica, const struct peer *peer)
{
    struct raft_status raft;
    if (!snapshots_newest_is_damaged(&replica->snapshots))
        return false;
    raft_get_status(replica->core.raft, &raft);
    for (size_t i = 0; i < raft.peers_count; i++)
        if (raft.peers[i].id == peer->member.id)
            return raft.peers[i].snapshot && raft.peers[i].active;
    return false;
}

static void select_index(struct replica *replica, struct digest_slot *slot, raft_index index)
{
    const struct digest_slot *wanted = &replica->digests.wanted;
    if (slot->index == index)
        return;
    *slot = (struct digest_slot){.index = index};
    if (index != 0 && wanted->index == index)
        digest_fill(slot, index, &wanted->digest);
    else if (index != 0 && replica->machine.applied == index)
        digest_fill(slot, index, &replica->machine.digest);
}

void digest_name(struct replica *replica, raft_index index)
{
    select_index(replica, &replica->digests.named, index);
}

void digest_asked(struct replica *replica, raft_index index)
{
    select_index(replica, &replica->digests.asked, index);
}

void digest_forget_questions(struct replica *replica)
{
    replica->digests.asked = replica->digests.named = (struct digest_slot){0};
}
