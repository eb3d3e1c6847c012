/* replica/state/lost_state.c - a node that starts without a state, because its snapshot is damaged.
 *
 * Raft's promises are about the log and the vote. The entries before the log's first are committed, so a node that cannot
 * show them is like any node that is parked: it stores, acknowledges and votes, and leads only to hand over. It asks the
 * leader for a state by itself (rebuild.c), and then takes a snapshot of its own. The damaged file stays until that one
 * counts, so a crash at any step leads back to this start.
 *
 * The snapshot's head has the members. If it is damaged too, the node knows only configurations in its log. Without any,
 * it is like a node that has just joined: it never campaigns.
 */
#include "replica/state/state.h"

#include <stdio.h>

#include "replica/log/log.h"
#include "replica/log/startup.h"
#include "replica/replica_private.h"
#include "replica/shared/configurations.h"
#include "replica/shared/questions.h"
#include "replica/shared/shared.h"

void lost_state_begin(struct replica *replica, const struct replica_recovered *recovered)
{
    if (!recovered->lost)
        return;
    replica->rebuild.lost = true;
    replica->rebuild.on = true;
}

/* Only a voter can lead, and only a leader sends its state. */
static bool has_other_voter(const struct replica *replica)
{
    const struct members *now = members_now(replica);
    if (now == NULL)
        return replica->identity.joined || replica->identity.members_count > 1;
    for (size_t i = 0; i < now->count; i++)
        if (now->list[i].id != replica->identity.id &&
            (now->list[i].roles & (MEMBER_VOTER | MEMBER_OLD_VOTER)) != 0)
            return true;
    return false;
}

bool lost_state_may_start(struct replica *replica)
{
    char why[SNAPSHOT_WHY_BYTES + 300];
    const char *ambiguity = replica->runtime.evidence == DIALECT_AMBIGUOUS        ? REPLICA_AMBIGUOUS_LOG
                            : replica->machine.parked_for == PARKED_FOR_AMBIGUITY ? replica->machine.parked_why
                                                                                  : NULL;
    if ((!replica->rebuild.lost && ambiguity == NULL) ||
        (replica->core.raft != NULL && replica->identity.formation == FORMATION_FORMED && has_other_voter(replica)))
        return true;
    if (ambiguity != NULL)
        snprintf(why, sizeof why, "this node does not start: %s", ambiguity);
    else
        snprintf(why, sizeof why, "%s; this node knows no other voter that could send it the state%s",
                 replica->snapshots.why, REPLICA_SNAPSHOT_ADVICE);
    replica->env.fatal(replica->env.context, REPLICA_EXIT_CONFIG, why);
    return false;
}

bool lost_state_take_members(struct replica *replica, const struct raft_configuration *configuration)
{
    const struct snapshot_receiver *receive = &replica->snapshots.receive;
    const struct members *first = members_committed(replica);
    if (first != NULL && first->id <= replica->core.effects.commit_index)
        return true;
    if (replica_leads(replica))
        return false;
    members_installed(replica, receive->head.index, receive->head.configuration_index,
                      buffer_slice(&receive->configuration), false);
    struct raft_event event = {
        .type = RAFT_EVENT_SNAPSHOT_READY,
        .snapshot_ready = {.index = receive->head.index, .configuration = configuration, .members_only = true}};
    replica_step(replica, &event);
    return true;
}
