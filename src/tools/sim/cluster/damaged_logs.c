/* tools/sim/cluster/damaged_logs.c - says whether the nodes of a world could mend their files. See tools/sim/cluster/world.h. */
#include <string.h>

#include "base/memory.h"
#include "tools/sim/cluster/world_private.h"
#include "tools/sim/disk/worn_log.h"
#include "storage/snapshot/snapshot_file.h"

void replica_world_scrub_logs(struct replica_world *world, uint64_t rate)
{
    world->log_scrub_rate = rate;
}

uint32_t replica_world_sound_starts(const struct replica_world *world, uint32_t node)
{
    return world->nodes[node].sound_starts;
}

/* All zeros if the node has no core. */
static struct raft_status core_of(const struct world_node *node)
{
    struct raft_status raft = {0};
    if (node->replica != NULL && replica_raft(node->replica) != NULL)
        raft_get_status(replica_raft(node->replica), &raft);
    return raft;
}

/* Where the log of a node ends that has a core; term 0: it has none. */
static struct identity_owed end_of(const struct world_node *node)
{
    const struct raft_status raft = core_of(node);
    return (struct identity_owed){.term = raft.last_log_term, .index = raft.last_log_index};
}

/* True if the node runs without a state, because its snapshot is damaged. */
static bool is_stateless(const struct world_node *node)
{
    struct machine_status machine = {0};
    if (node->replica != NULL)
        machine_get_status(node->machine, &machine);
    return machine.parked_at != 0;
}

/* Returns the last entry of the node's newest snapshot; 0: it has none, or that file is damaged. */
static raft_index whole_snapshot(const struct world_node *node)
{
    char name[DISK_NAME_MAX];
    struct buffer why = {0};
    raft_index index = 0;
    size_t count = 0;
    if (snapshot_list(node->disk, &index, 1, &count) != STATUS_OK || count == 0)
        return 0;
    snapshot_name(name, index);
    const bool whole = snapshot_check(node->disk, name, NULL, &why) == STATUS_OK;
    buffer_close(&why);
    return whole ? index : 0;
}

/* True if the node has a core, and is a voter by its own log. */
static bool is_voter(const struct world_node *node)
{
    struct raft_configuration members;
    bool votes = false;
    if (node->replica == NULL || replica_raft(node->replica) == NULL)
        return false;
    raft_get_configuration(replica_raft(node->replica), &members);
    for (size_t k = 0; k < members.voters_count; k++)
        votes |= members.voters[k] == node->id;
    for (size_t k = 0; k < members.old_voters_count; k++)
        votes |= members.old_voters[k] == node->id;
    return votes;
}

/* True if the node knows members, and `id` is none of them: it takes no link from that one. */
static bool refuses(const struct world_node *node, node_id id)
{
    struct identity_member *peers = mem_zalloc(REPLICA_PEERS_MAX, sizeof *peers);
    const size_t count = replica_peers(node->replica, peers);
    bool known = false;
    for (size_t i = 0; i < count; i++)
        known |= peers[i].id == id;
    mem_free(peers);
    return count > 0 && !known;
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
        if (other->replica == NULL || i == number || refuses(other, world->nodes[number].id))
            continue;
        const struct raft *raft = replica_raft(other->replica);
        const raft_index base = core_of(other).base_index;
        const raft_index kept = state->wanted == 0 ? state->last : state->snapshot;
        if (is_voter(other) && !identity_owed_before(end_of(other), most) &&
            (base <= kept || whole_snapshot(other) != 0))
            return true;
        if (state->end_known && whole_snapshot(other) >= state->wanted)
            return true;
        if (term != 0 && state->wanted > base && worn_log_holds(other->disk, state->wanted, term) &&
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
    if (end.term == 0 || !is_voter(candidate) || raft_owes(replica_raft(candidate->replica)))
        return false;
    raft_get_configuration(replica_raft(candidate->replica), &members);
    for (uint32_t i = 0; i < world->options.nodes; i++) {
        const struct world_node *voter = &world->nodes[i];
        if (voter->replica == NULL || replica_raft(voter->replica) == NULL ||
            identity_owed_before(end, end_of(voter)) ||
            identity_owed_before(end, replica_identity(voter->replica)->owed))
            continue;
        for (size_t k = 0; k < members.voters_count; k++)
            votes += members.voters[k] == voter->id;
        for (size_t k = 0; k < members.old_voters_count; k++)
            old_votes += members.old_voters[k] == voter->id;
    }
    return votes * 2 > members.voters_count &&
           (members.old_voters_count == 0 || old_votes * 2 > members.old_voters_count);
}

/* True if the node has a state, and its own log or the candidate's brings that up to date. */
static bool can_catch_up(const struct world_node *node, const struct world_node *candidate)
{
    const raft_index base = core_of(candidate).base_index;
    return end_of(node).term != 0 && !is_stateless(node) &&
           (core_of(node).base_index >= base || raft_term_at(replica_raft(node->replica), base) ==
                                                    raft_term_at(replica_raft(candidate->replica), base));
}

/* True if this candidate can give a state to the nodes that lack one, or are behind its log. Its snapshot is new enough
 * for them, or it may take a new one. That needs the states of a majority, or an answer from every voter. */
static bool may_spread_state(const struct replica_world *world, const struct world_node *candidate)
{
    struct raft_configuration members;
    raft_index needed = 0;
    size_t states = 0;
    size_t answers = 0;
    raft_get_configuration(replica_raft(candidate->replica), &members);
    for (uint32_t i = 0; i < world->options.nodes; i++) {
        const struct world_node *other = &world->nodes[i];
        struct replica_world_status status;
        replica_world_status(world, i, &status);
        if (is_stateless(other) && status.applied >= needed)
            needed = status.applied > 0 ? status.applied : 1;
        const bool lags = status.raft && core_of(candidate).base_index > 0 && !can_catch_up(other, candidate);
        if (needed == 0 && is_voter(other) && lags)
            needed = 1;
        for (size_t k = 0; k < members.voters_count; k++) {
            if (needed == 0 && members.voters[k] == other->id && lags) /* its own log may name no members */
                needed = 1;
            states += members.voters[k] == other->id && can_catch_up(other, candidate);
            answers += members.voters[k] == other->id && status.raft;
        }
    }
    return whole_snapshot(candidate) >= needed || states * 2 > members.voters_count ||
           (states > 0 && answers == members.voters_count);
}

bool replica_world_is_beyond_repair(struct replica_world *world)
{
    bool damaged = false;
    for (uint32_t i = 0; i < world->options.nodes; i++) {
        const struct world_node *node = &world->nodes[i];
        const struct replica *replica = node->replica;
        damaged |= replica == NULL && strstr(node->fatal, REPLICA_WORLD_NO_COPY) != NULL;
        if (replica == NULL)
            continue;
        const struct mend_state *state = replica_repair_state(replica);
        if (state != NULL ? is_within_reach(world, i, state)
                          : may_be_elected(world, node) && may_spread_state(world, node))
            return false;
        damaged |= state != NULL || replica_identity(replica)->owed.term != 0 || is_stateless(node) ||
                   (core_of(node).base_index > 0 && whole_snapshot(node) == 0);
    }
    return damaged;
}
