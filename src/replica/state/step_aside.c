/* replica/state/step_aside.c - a node that parks keeps storing and voting, but leads no more. */
#include "replica/state/state.h"

#include "replica/log/log.h"
#include "replica/reads/reads.h"
#include "replica/replica_private.h"
#include "replica/shared/request_table.h"

/* The machine cannot continue, or its state is not to be trusted. Consensus continues without it. */
void step_aside(struct replica *replica)
{
    if (!core_delay_campaign(replica))
        return;
    struct raft_event down = {.type = RAFT_EVENT_STEP_DOWN, .step_down = {.why = "parked"}};
    replica_step(replica, &down);
    requests_retry_waiting(replica);
    requests_fail_proposed(replica, "this node parked before it could answer; the outcome is unknown");
    for (uint32_t i = 0; i < replica->requests.capacity && replica->requests.count > 0; i++)
        if (replica->requests.slots[i].state == REQUEST_SNAPSHOT)
            request_fail(replica, &replica->requests.slots[i], ERROR_PARKED, "this node has parked; ask another");
    reads_fail_parked(replica);
}
