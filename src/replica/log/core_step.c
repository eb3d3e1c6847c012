/* replica/log/core_step.c - see replica/log/core_step.h. */
#include "replica/log/core_step.h"

#include "base/check.h"
#include "base/memory.h"
#include "replica/log/log_writes.h"
#include "replica/replica_private.h"
#include "replica/shared/questions.h"
#include "replica/shared/recorder.h"

void outbox_add(struct outbox *to, const struct raft_message *message)
{
    MEM_RESERVE(to->list, to->capacity, to->count + 1);
    to->list[to->count++] = *message;
}

void replica_step(struct replica *replica, struct raft_event *event)
{
    if (replica->core.raft == NULL || replica->core.effects.wake_at == 0)
        return;
    event->now = replica->now.boot_ms;
    struct raft_effects *effects = &replica->core.effects;
#ifdef DEBUG_INVARIANTS
    struct raft_digest before;
    raft_get_digest(replica->core.raft, &before);
#endif
    recorder_before_step(replica, event);
    raft_step(replica->core.raft, event, effects);
    if (effects->role != RAFT_LEADER && effects->wake_at != UINT64_MAX)
        effects->wake_at += replica->steering.timeouts_late_ms;
#ifdef DEBUG_INVARIANTS
    const char *broken = raft_invariants(replica->core.raft, &before);
    if (broken != NULL)
        check_failed(__FILE__, __LINE__, broken);
#endif
    log_take_effects(replica, &effects->write, replica->core.incoming);
    recorder_after_step(replica);
    for (size_t i = 0; i < effects->messages_count; i++)
        outbox_add(&replica->core.outbox, &effects->messages[i]);
    replica->core.on_effects(replica);
}

bool replica_campaign_again(struct replica *replica)
{
    if (!replica->core.delay_campaign || replica_is_parked(replica))
        return false;
    replica->core.delay_campaign = false;
    struct raft_event event = {.type = RAFT_EVENT_DELAY_CAMPAIGN, .delay_campaign = {.on = false}};
    replica_step(replica, &event);
    return true;
}
