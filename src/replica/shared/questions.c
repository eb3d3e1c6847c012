/* replica/shared/questions.c - see replica/shared/questions.h. */
#include "replica/shared/questions.h"

#include <stdio.h>

#include "replica/replica_private.h"

extern inline bool replica_leads(const struct replica *replica);
extern inline bool replica_awaits_runtime(const struct replica *replica);
extern inline const char *runtime_differs(const struct replica *replica);
extern inline bool replica_is_parked(const struct replica *replica);
extern inline bool replica_is_unverified(const struct replica *replica);

const char *replica_parked(const struct replica *replica, raft_index *index)
{
    const bool machine = replica->machine.parked_at != 0;
    const bool diverges = replica->divergence.state != DIVERGE_NONE;
    *index = machine    ? replica->machine.parked_at
             : diverges ? replica->divergence.index
                        : replica->applier.applied + 1;
    return machine ? replica->machine.parked_why : diverges ? replica->divergence.why : runtime_differs(replica);
}

bool replica_has_code(const struct replica *replica)
{
    size_t mounts = catalog_mounts(replica->applier.catalog);
    return mounts > 0 && mounts >= replica->initial_code.count;
}

bool replica_term_is_uncommitted(const struct replica *replica)
{
    const struct raft_effects *effects = &replica->core.effects;
    return replica->core.raft != NULL && effects->leader != 0 &&
           (replica_leads(replica) || replica->membership.leader_commit <= effects->commit_index) &&
           raft_term_at(replica->core.raft, effects->commit_index) < effects->term;
}

const struct raft *replica_raft(const struct replica *replica)
{
    return replica->core.raft;
}

struct slice replica_counted_name(const struct replica *replica, struct slice name,
                                  char text[REPLICA_COUNTED_BYTES])
{
    const enum catalog_kind kind = catalog_find(replica->applier.catalog, name);
    if (kind == CATALOG_COMMAND || kind == CATALOG_QUERY)
        return name;
    if (kind != CATALOG_RAW)
        return (struct slice){0};
    const uint8_t *dot = memchr(name.data, '.', name.size); /* there is one, or it were unknown */
    snprintf(text, REPLICA_COUNTED_BYTES, "%.*s.*", (int)(dot - name.data), (const char *)name.data);
    return slice_text(text);
}
