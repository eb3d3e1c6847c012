/* replica/repair/serve.c - answers a peer that repairs its log, with entries or the offer of a snapshot. */
#include "replica/repair/repair.h"

#include "base/memory.h"
#include "replica/log/log.h"
#include "replica/replica_private.h"
#include "replica/shared/shared.h"
#include "replica/snapshot/check.h"
#include "replica/snapshot/send.h"

enum { SERVE_BYTES = 256 * 1024 /* of the disk for one answer: writes wait behind the read */ };

/* True if the question is about entries for which this node's snapshot is to stand. */
static bool asks_for_snapshot(const struct replica *replica, const struct message_fetch *question)
{
    struct raft_status raft;
    if (!question->check || replica->core.raft == NULL)
        return false;
    raft_get_status(replica->core.raft, &raft);
    return question->first <= raft.base_index;
}

void repair_serve(struct replica *replica, node_id from, const struct message_fetch *question)
{
    const struct log_repair *repair = &replica->repair;
    if (replica->repair_server.jobs == REPAIR_SERVE_JOBS_MAX || replica->shutdown.stopping || repair->writing ||
        (replica->core.raft == NULL && repair->log == NULL))
        return;
    if (asks_for_snapshot(replica, question))
        snapshot_check_for_peer(replica);
    struct log_job *job = mem_zalloc(1, sizeof *job);
    job->type = LOG_JOB_READ_BACK;
    job->mend = repair->log;
    job->for_peer = from;
    job->fetch = *question;
    job->first = question->first;
    job->last = question->last;
    job->bytes_max = SERVE_BYTES;
    replica->repair_server.jobs++;
    log_submit(replica, job);
}

/* The snapshot stands for the compacted entries only if it was found intact a moment ago. */
static bool has_snapshot(const struct replica *replica)
{
    return snapshots_have_intact(&replica->snapshots) && snapshot_check_is_recent(replica);
}

/* Describes this log as it is now, and not as it was at the question. The link for the answer leads to the peer's
 * current run, so everything that the peer received in earlier runs was sent before. A learner does not describe its
 * log: it cannot be elected, so it could never send the entries that a voter drops on its word. */
static void describe(struct replica *replica, struct message_fetch *answer)
{
    struct raft_status raft;
    const struct peer *self = replica_peer(replica, replica->identity.id);
    if (replica->core.raft == NULL || self == NULL || !members_votes(self))
        return;
    raft_get_status(replica->core.raft, &raft);
    answer->base = has_snapshot(replica) ? raft.base_index : 0;
    answer->durable = raft.durable_index;
    answer->durable_term = raft_term_at(replica->core.raft, raft.durable_index);
}

/* The term is at least the one in which the snapshot's entries were committed. */
static void offer_snapshot(const struct replica *replica, const struct peer *peer, struct message *answer)
{
    const raft_term term = replica->core.raft != NULL ? replica->core.effects.term : replica->repair.state.term;
    answer->snapshot = snapshot_send_file_for_repair(replica, peer, answer->fetch.last);
    answer->fetch.term = term > answer->snapshot.term ? term : answer->snapshot.term;
}

void repair_serve_done(struct replica *replica, const struct log_job *job)
{
    struct message message = {
        .type = MESSAGE_FETCH,
        .fetch = {.answer = true, .check = job->fetch.check, .first = job->range.first, .last = job->last}};
    const struct slice records = buffer_slice(&job->records);
    const struct peer *peer = replica_peer(replica, job->for_peer);
    replica->repair_server.jobs--;
    if (peer == NULL)
        return;
    if (job->status != STATUS_OK || replica->log_scrub.found)
        return; /* this log is damaged, too: the node answers when it has started again */
    describe(replica, &message.fetch);
    if (!job->fetch.check)
        offer_snapshot(replica, peer, &message);
    (void)link_send_message(replica, job->for_peer, &message, &records,
                            job->fetch.check || records.size == 0 ? 0 : 1);
}
