/* replica/shared/questions.c - see replica/shared/questions.h. */
#include "replica/shared/questions.h"

#include "base/checksum.h"
#include "replica/replica_private.h"
#include "replica/shared/peers.h"
#include "script/language/runtime.h"

extern inline bool replica_leads(const struct replica *replica);
extern inline const char *runtime_differs(const struct replica *replica);
extern inline bool replica_is_parked(const struct replica *replica);

const char *replica_parked(const struct replica *replica, raft_index *index)
{
    const bool machine = replica->machine.parked_at != 0;
    const bool diverges = replica->divergence.state != DIVERGE_NONE;
    *index = machine    ? replica->machine.parked_at
             : diverges ? replica->divergence.index
                        : replica->applier.applied + 1;
    return machine ? replica->machine.parked_why : diverges ? replica->divergence.why : runtime_differs(replica);
}

uint64_t runtime_told(const struct replica *replica)
{
    return replica->machine.runtime <= RUNTIME_FIRST
               ? replica->config.fingerprint
               : hash64_of_two(replica->config.fingerprint, replica->machine.runtime);
}

bool apply_code_ready(const struct replica *replica)
{
    size_t mounts = catalog_mounts(replica->applier.catalog);
    return mounts > 0 && mounts >= replica->initial_code.count;
}

node_id leadership_transfer_goal(const struct replica *replica)
{
    struct raft_status status;
    raft_get_status(replica->core.raft, &status);
    return status.transfer_to;
}

bool leadership_transfer_goes_on(const struct replica *replica)
{
    return replica_leads(replica) && leadership_transfer_goal(replica) != 0;
}

bool replica_term_is_uncommitted(const struct replica *replica)
{
    const struct raft_effects *effects = &replica->core.effects;
    return replica->core.raft != NULL && effects->leader != 0 &&
           (replica_leads(replica) || replica->membership.leader_commit <= effects->commit_index) &&
           raft_term_at(replica->core.raft, effects->commit_index) < effects->term;
}

bool route_leads_no_more(const struct replica *replica)
{
    return members_now(replica) != NULL && !members_has_self(replica);
}

const struct raft *replica_raft(const struct replica *replica)
{
    return replica->core.raft;
}
