/* raft/latency.c - measures how long this server's disk, and a majority's disks, take to store a write.
 *
 * An election needs several syncs in a row (Figure 2: votes are stored before they are answered), so these times say what an optional election would cost.
 */
#include "raft/state.h"

enum { SYNCS_PER_ELECTION = 5 }; /* two for the candidate's vote, two for a voter's, one for the first entry */

/* Times one operation at a time. Operations are numbered, and end in that order. */
static void measure(struct latency *latency, raft_time now, uint64_t begun, uint64_t ended)
{
    if (latency->awaited != 0 && ended >= latency->awaited) {
        latency->previous_ms = latency->last_ms;
        latency->last_ms = now - latency->since;
        latency->awaited = 0;
    }
    if (latency->awaited == 0 && ended < begun) {
        latency->awaited = begun;
        latency->since = now;
    }
}

/* The shorter of two measurements, because one stall says nothing about the next write. */
static raft_time usual_ms(const struct latency *latency)
{
    return latency->last_ms < latency->previous_ms ? latency->last_ms : latency->previous_ms;
}

void latency_measure(struct raft *raft)
{
    measure(&raft->sync_latency, raft->now, raft->last_write, raft->persisted_write);
    if (raft->effects->leadership_changed)
        raft->commit_latency.awaited = 0; /* that entry waits for an election, or is cut */
    if (raft->leader != 0)
        measure(&raft->commit_latency, raft->now, raft->trail.last, raft->commit_index);
}

raft_time raft_election_cost_ms(const struct raft *raft)
{
    return SYNCS_PER_ELECTION * usual_ms(&raft->sync_latency);
}

bool raft_majority_is_slow(const struct raft *raft)
{
    return usual_ms(&raft->commit_latency) > raft->options.election_timeout_ms / 2;
}
