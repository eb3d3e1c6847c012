/* replica/reads/lease.c - reads by lease at a node (thesis §6.4.1): when its core may promise, and the promise that
 * a restart must keep.
 *
 * The limit lease_drift_ms of the state switches leases on: 0 is off. Each core promises by the limit of the entries
 * that its node has applied. Nodes apply them at different times. That does no harm: a leader counts only promises made
 * to it, and a promise holds until it runs out.
 *
 * A process that ends forgets its promises. So before the first one, the identity on disk notes for how long this node
 * may promise: its election time-out and the drift. A node that starts with such an identity gives no vote for that
 * long (raft_options.start_wait_ms). When the limit is 0 again, the next restart still waits, and then the identity
 * forgets it.
 *
 * If the election time-out is not longer than the drift, nothing of a lease is left: such a node does not promise.
 */
#include "replica/reads/reads.h"

#include "base/trace.h"
#include "replica/log/log.h"
#include "replica/replica_private.h"

static void feed(struct replica *replica, uint64_t drift_ms)
{
    replica->lease.fed_ms = drift_ms;
    replica->lease.used = replica->lease.used || drift_ms > 0;
    struct raft_event event = {.type = RAFT_EVENT_LEASES, .leases = {.drift_ms = (uint32_t)drift_ms}};
    replica_step(replica, &event);
}

static void note(struct replica *replica, uint64_t lease_ms)
{
    if (replica->log.identity_saving > 0)
        return;
    replica->lease.asked_ms = lease_ms;
    /* The disk may forget the longer one at any time from now on. */
    if (lease_ms < replica->lease.noted_ms)
        replica->lease.noted_ms = lease_ms;
    replica->lease.saving = true;
    log_save_lease(replica, lease_ms);
}

void lease_turn(struct replica *replica)
{
    struct lease_state *lease = &replica->lease;
    const uint64_t timeout = replica->core.options.election_timeout_ms;
    const uint64_t limit = replica->machine.lease_drift_ms;
    const uint64_t drift = limit < timeout ? limit : 0;
    if (limit > 0 && drift == 0 && lease->warned_ms != limit)
        LOG(LOG_WARN, "replica",
            "the limit lease_drift_ms (%llu) is not below this node's election time-out (%llu ms): this node "
            "grants no read leases until it is",
            (unsigned long long)limit, (unsigned long long)timeout);
    lease->warned_ms = limit;
    if (lease->quiet_at == UINT64_MAX)
        lease->quiet_at = replica->now.boot_ms + lease->noted_ms;
    if (lease->saving && replica->log.identity_saving == 0) {
        lease->saving = false;
        lease->noted_ms = lease->asked_ms;
    }
    if (drift > 0 && lease->noted_ms < timeout + drift)
        note(replica, timeout + drift);
    else if (drift != lease->fed_ms)
        feed(replica, drift);
    else if (drift == 0 && !lease->used && lease->noted_ms > 0 && replica->now.boot_ms >= lease->quiet_at)
        note(replica, 0);
}
