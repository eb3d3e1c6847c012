/* replica/requests/streams.c - keeps streams (live queries and watches) from going stale.
 *
 * While a node has streams, it probes itself twice per election timeout. A probe is a linearizable read without a query:
 * it succeeds once this node has applied everything that was committed when the probe began. If no probe has succeeded
 * for replica_stream_stale_ms, the node ends all its streams, and their clients resume elsewhere. So the cause does not
 * matter: a partition, a lost majority, a full or hanging disk, a slow machine and a paused process all look the same.
 *
 * A watch without a position also waits for a probe, whose read index is "the present".
 */
#include "replica/requests/requests.h"

#include "replica/replica_private.h"
#include "replica/shared/health.h"
#include "replica/shared/questions.h"
#include "replica/shared/request_table.h"

node_id replica_leader(const struct replica *replica)
{
    return replica->leadership.leader;
}

bool replica_is_current(const struct replica *replica)
{
    return replica->core.raft != NULL && replica->repair.log == NULL && !replica->shutdown.stopping &&
           !replica_is_parked(replica) && !health_is_cut_off(replica);
}

void streams_begin(struct replica *replica)
{
    if (!replica_has_streams(replica))
        replica->streams.stale_at = replica->now.boot_ms + replica_stream_stale_ms(replica);
}

/* A probe does not wait for earlier ones, whose messages may be lost. It times out when its success would no longer keep
 * the streams open. */
static void probe(struct replica *replica)
{
    replica->streams.probe_at = replica->now.boot_ms + replica->core.options.election_timeout_ms / 2;
    struct pending *request =
        request_add_own(replica, REPLICA_NOBODY, "tidelock.probe", replica_stream_stale_ms(replica));
    if (request == NULL)
        return;
    request->is_query = request->probe = true;
    request_route(replica, request_token(replica, request));
}

void streams_confirmed(struct replica *replica, struct pending *probe, raft_index index)
{
    struct streams *streams = &replica->streams;
    if (probe->deadline > streams->stale_at)
        streams->stale_at = probe->deadline;
    if (probe->number > streams->confirmed) {
        streams->confirmed = probe->number;
        streams->confirmed_index = index;
        streams->version++;
    }
    request_end(replica, probe, true, true, index, slice_make(NULL, 0));
}

bool streams_turn(struct replica *replica)
{
    struct streams *streams = &replica->streams;
    const uint64_t now = replica->now.boot_ms;
    if (!replica_has_streams(replica))
        return false;
    const bool ends = replica_is_parked(replica) || now >= streams->stale_at;
    if (ends) {
        streams->ends++;
        streams->ended_parked = replica_is_parked(replica);
        streams->stale_at = now + replica_stream_stale_ms(replica);
    }
    if (ends || replica->shutdown.stopping || now >= streams->timeout_at) {
        streams->timeout_at = UINT64_MAX;
        streams->version++;
    }
    if (now >= streams->probe_at)
        probe(replica);
    return ends;
}

void streams_pack_end(const struct replica *replica, struct buffer *error)
{
    if (replica->streams.ended_parked)
        error_pack(error, ERROR_PARKED, "this node is parked (see tidelock status); resume at another node");
    else
        error_pack(error, ERROR_NO_LEADER,
                   "this node is cut off from a leader, or too far behind it (see tidelock status); resume at "
                   "another node");
}

uint64_t streams_wake_at(const struct replica *replica)
{
    const struct streams *streams = &replica->streams;
    if (!replica_has_streams(replica))
        return UINT64_MAX;
    const uint64_t at = streams->probe_at < streams->stale_at ? streams->probe_at : streams->stale_at;
    return streams->timeout_at < at ? streams->timeout_at : at;
}
