/* replica/log/admission.c - whether a command may enter the log. */
#include "replica/log/log.h"

#include <stdio.h>

#include "replica/disk_space/disk_space.h"
#include "replica/replica_private.h"
#include "replica/shared/request_table.h"

/* Entries that wait to be written or applied may take as many bytes as the cache, and at least this many. */
enum { BACKLOG_BYTES_LEAST = 1024 * 1024 };

static const char copy_fails[] =
    "the leader holds a removed file that it cannot put back, and takes no entries: do not stop it; "
    "tidelock status says why, and what to do";

/* Entries that wait to be applied are counted from an earlier end of the log. Once the entry there is applied, they are
 * counted from the present end. */
static const struct log_position *unapplied_since(struct replica *replica)
{
    struct log_position *since = &replica->log.unapplied_since;
    if (replica->applier.applied >= since->index || replica->applier.applied == replica->log.last_index)
        *since = (struct log_position){
            .index = replica->log.last_index, .appended = replica->log.cache.appended, .at = replica->now.boot_ms};
    return since;
}

/* Too much waits to be applied: `bytes_max`, or as many entries as requests may be in progress. No more than twice that
 * ever waits, and nothing is refused while less does. */
static bool machine_is_behind(const struct replica *replica, const struct log_position *since, size_t bytes_max)
{
    return replica->log.cache.appended - since->appended + replica->proposals.bytes.size >= bytes_max ||
           replica->log.last_index + replica->proposals.count >= since->index + REPLICA_REQUESTS_MAX;
}

/* The entries before this request have waited longer than the request can wait. It would run after its client has given
 * up, and delay others. */
static bool comes_too_late(const struct replica *replica, const struct log_position *since,
                           const struct pending *request)
{
    const uint64_t now = replica->now.boot_ms;
    return now > since->at && request->deadline <= now + (now - since->at);
}

/* The entries that wait are durable here, and have not been committed for an election time-out. */
static bool majority_lags(const struct replica *replica, const struct log_position *since)
{
    return replica->core.effects.commit_index < since->index && since->index <= replica->log.persisted_index &&
           replica->now.boot_ms >= since->at + replica->core.options.election_timeout_ms;
}

static const char *why_refused(struct replica *replica, const struct pending *request)
{
    const size_t cached = replica->log.cache.bytes_max;
    const size_t bytes_max = cached > BACKLOG_BYTES_LEAST ? cached : BACKLOG_BYTES_LEAST;
    const size_t batch = replica->proposals.bytes.size;
    const struct log_position *since = unapplied_since(replica);
    const bool is_full = disk_space_is_full(replica, batch);
    if (replica->log.backlog_bytes + batch >= bytes_max ||
        replica->log.last_index - replica->log.persisted_index >= UNCOMMITTED_MAX)
        return "the leader's disk is behind: too much waits to be written; try again";
    if (is_full && disk_space_copy_fails(replica))
        return copy_fails;
    if (is_full && disk_space_volume_needed(replica) != 0)
        return "the leader's disk is nearly full, because the state has outgrown its volume: make the volumes "
               "larger (tidelock status says how large); then try again";
    if (is_full)
        return "the leader's disk is nearly full: free some space there, or make its volume larger; then try again";
    const bool is_behind = machine_is_behind(replica, since, bytes_max);
    const bool is_late = comes_too_late(replica, since, request);
    if ((is_behind || is_late) && majority_lags(replica, since))
        return "no majority has stored the commands before this one: the other nodes' disks are nearly full or "
               "slow, "
               "or those nodes are down; tidelock status says which, and what to do";
    if (is_behind)
        return "too much waits to be replicated and applied; try again";
    if (is_late)
        return "the commands before this one take longer than it can wait; try again";
    return NULL;
}

bool log_takes(struct replica *replica, struct pending *request)
{
    char text[200];
    const node_id full = disk_space_is_full(replica, 0) ? 0 : disk_space_blocking_voter(replica);
    if (full != 0)
        snprintf(text, sizeof text,
                 "the disk of node %llu is nearly full, and no majority can store a command: free space there "
                 "(tidelock status says how); then try again",
                 (unsigned long long)full);
    const char *why = full != 0 ? text : why_refused(replica, request);
    if (why == NULL)
        return true;
    request_fail(replica, request, ERROR_BUSY, why);
    return false;
}

bool log_takes_urgent(struct replica *replica, struct pending *request)
{
    if (disk_space_log_can_grow(replica, request_args(request).size))
        return true;
    request_fail(
        replica, request, ERROR_BUSY,
        disk_space_copy_fails(replica)
            ? copy_fails
            : "the leader's disk is full: free some space there, or make its volume larger; then try again");
    return false;
}
