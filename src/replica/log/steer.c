/* replica/log/steer.c - see replica/steer.h. */
#include "replica/steer.h"

#include "replica/log/log.h"
#include "replica/replica_private.h"
#include "replica/shared/questions.h"
#include "replica/shared/shared.h"

void replica_delay_timeouts(struct replica *replica, uint32_t ms)
{
    replica->steering.timeouts_late_ms = ms;
}

void replica_hold_timeouts(struct replica *replica, bool held)
{
    struct raft_effects *effects = &replica->core.effects;
    const uint32_t late_ms = held ? TIMEOUTS_HELD : 0;
    if (replica->core.raft != NULL && effects->role != RAFT_LEADER && !effects->wakes_to_count &&
        effects->wake_at != UINT64_MAX)
        effects->wake_at = effects->wake_at - replica->steering.timeouts_late_ms + late_ms;
    replica_delay_timeouts(replica, late_ms);
}

bool replica_time_out(struct replica *replica, bool lost, struct replica_time now)
{
    const size_t before = replica->core.outbox.count;
    const enum raft_role role = replica->core.effects.role;
    struct raft_event event = {.type = RAFT_EVENT_CAMPAIGN};
    clock_advance(replica, now);
    replica_step(replica, &event);
    const bool began = replica->core.outbox.count > before || replica->core.effects.role != role;
    if (lost)
        replica->core.outbox.count = before;
    return began;
}

void replica_step_down(struct replica *replica, struct replica_time now)
{
    struct raft_event event = {.type = RAFT_EVENT_STEP_DOWN, .step_down = {.why = "as recorded"}};
    clock_advance(replica, now);
    if (replica_leads(replica))
        replica_step(replica, &event);
}

void replica_pace_migration(struct replica *replica, bool paced, uint64_t steps)
{
    replica->steering.paced = paced;
    replica->steering.steps = steps;
}

bool replica_has_steps_to_go(const struct replica *replica)
{
    const struct steering *steering = &replica->steering;
    if (!replica_leads(replica))
        return false;
    if (replica->requests.applied_term != replica->core.effects.term ||
        (replica->proposals.last[ENTRY_MIGRATE].term == replica->core.effects.term &&
         replica->applier.applied < replica->proposals.last[ENTRY_MIGRATE].index))
        return true;
    return (replica->machine.migrating || replica->machine.sweeping) && (!steering->paced || steering->steps > 0);
}

bool steering_take_step(struct replica *replica)
{
    if (replica->steering.paced && replica->steering.steps == 0)
        return false;
    replica->steering.steps -= replica->steering.paced;
    return true;
}
