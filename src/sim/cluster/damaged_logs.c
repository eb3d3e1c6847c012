/* sim/cluster/damaged_logs.c - says whether the nodes of a world could mend their logs. See sim/cluster/world.h. */
#include <string.h>

#include "sim/cluster/world_private.h"
#include "sim/disk/worn_log.h"

void replica_world_scrub_logs(struct replica_world *world, uint64_t rate)
{
    world->log_scrub_rate = rate;
}

static bool is_before(struct identity_owed left, struct identity_owed right)
{
    return left.term != right.term ? left.term < right.term : left.index < right.index;
}

/* Where the log of a node ends that has a core; term 0: it has none. */
static struct identity_owed end_of(const struct world_node *node)
{
    struct raft_status raft = {0};
    if (node->replica != NULL && replica_raft(node->replica) != NULL)
        raft_get_status(replica_raft(node->replica), &raft);
    return (struct identity_owed){.term = raft.last_log_term, .index = raft.last_log_index};
}

/* Looks at the bytes of the disks, and not at what the nodes believe. */
static bool is_within_reach(struct replica_world *world, uint32_t number, const struct mend_state *state)
{
    const raft_term term = checker_term_at(world->checker, number, state->wanted);
    const struct identity_owed most = state->end_known ? (struct identity_owed){state->end.term, state->end.index}
                                                       : (struct identity_owed){.term = state->term + 1};
    if (state->wanted == 0 && state->end_known)
        return true;
    for (uint32_t i = 0; i < world->options.nodes; i++) {
        const struct world_node *other = &world->nodes[i];
        if (other->replica == NULL || i == number)
            continue;
        const struct raft *raft = replica_raft(other->replica);
        if (raft != NULL && !is_before(end_of(other), most))
            return true;
        if (term != 0 && (raft == NULL || raft_term_at(raft, state->wanted - 1) != 0) &&
            worn_log_holds(other->disk, state->wanted, term) &&
            (raft == NULL || raft_term_at(raft, state->wanted) == term))
            return true;
    }
    return false;
}

static bool may_be_elected(const struct replica_world *world, const struct world_node *candidate)
{
    const struct identity_owed end = end_of(candidate);
    struct raft_configuration members;
    size_t votes = 0;
    size_t old_votes = 0;
    if (end.term == 0 || raft_owes(replica_raft(candidate->replica)))
        return false;
    raft_get_configuration(replica_raft(candidate->replica), &members);
    for (uint32_t i = 0; i < world->options.nodes; i++) {
        const struct world_node *voter = &world->nodes[i];
        if (voter->replica == NULL || replica_raft(voter->replica) == NULL || is_before(end, end_of(voter)) ||
            is_before(end, replica_identity(voter->replica)->owed))
            continue;
        for (size_t k = 0; k < members.voters_count; k++)
            votes += members.voters[k] == voter->id;
        for (size_t k = 0; k < members.old_voters_count; k++)
            old_votes += members.old_voters[k] == voter->id;
    }
    return votes * 2 > members.voters_count &&
           (members.old_voters_count == 0 || old_votes * 2 > members.old_voters_count);
}

bool replica_world_is_beyond_repair(struct replica_world *world)
{
    bool damaged = false;
    for (uint32_t i = 0; i < world->options.nodes; i++) {
        const struct replica *replica = world->nodes[i].replica;
        damaged |= replica == NULL && strstr(world->nodes[i].fatal, REPLICA_WORLD_NO_COPY) != NULL;
        if (replica == NULL)
            continue;
        const struct mend_state *state = replica_mends(replica);
        if (state != NULL ? is_within_reach(world, i, state) : may_be_elected(world, &world->nodes[i]))
            return false;
        damaged |= state != NULL || replica_identity(replica)->owed.term != 0;
    }
    return damaged;
}
