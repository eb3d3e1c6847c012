/* replica/repair/borrow.c - see replica/repair/borrow.h. */
#include "replica/repair/borrow.h"

#include "base/memory.h"
#include "base/trace.h"
#include "replica/log/log_writes.h"
#include "replica/repair/watch.h"
#include "replica/replica_private.h"
#include "replica/snapshot/receive.h"

/* In election time-outs. The node asks all peers once in each. */
enum {
    WAIT_ELECTIONS = 2 /* before it takes an offer */,
    SILENT_ELECTIONS = 4 /* before it takes another peer's */
};

static uint64_t after_elections(const struct replica *replica, uint64_t count)
{
    return replica->now.boot_ms + count * replica->raft_options.election_timeout_ms;
}

void borrow_put_off(struct replica *replica)
{
    replica->mending.borrow_at = after_elections(replica, WAIT_ELECTIONS);
}

node_id borrow_lender(const struct replica *replica)
{
    const struct receiving *receive = &replica->snapshots.receive;
    const bool heard = replica->now.boot_ms < replica->mending.lent_until;
    return receive->state >= RECEIVE_BUILDING || (receive->state != RECEIVE_IDLE && heard) ? receive->from : 0;
}

/* One absurd message must not use up the terms. */
static bool is_sane(const struct mending *mending, const struct message *message)
{
    const raft_term term = message->fetch.term;
    return message->snapshot.term <= term && (term <= RAFT_NUMBER_MAX / 2 || term <= mending->state.term);
}

void borrow_offered(struct replica *replica, node_id from, const struct message *message)
{
    struct mending *mending = &replica->mending;
    const struct mend_state *state = &mending->state;
    const node_id lender = borrow_lender(replica);
    if (!state->end_known || state->wanted == 0 || message->snapshot.index < state->wanted ||
        replica->now.boot_ms < mending->borrow_at || !is_sane(mending, message))
        return;
    if (lender != 0 && lender != from)
        return;
    if (message->fetch.term > mending->lent_in)
        mending->lent_in = message->fetch.term;
    mending->lent_until = after_elections(replica, SILENT_ELECTIONS);
    snapshot_receive_offered(replica, from, &message->snapshot);
}

bool borrow_adopt(struct replica *replica)
{
    struct mending *mending = &replica->mending;
    if (replica->snapshots.receive.state != RECEIVE_READY)
        return false;
    struct log_job *job = mem_zalloc(1, sizeof *job);
    job->type = LOG_JOB_ADOPT;
    job->mend = mending->log;
    job->publish = replica->snapshots.receive.file.index;
    job->last = mending->spoiled;
    job->fetch.term = mending->lent_in;
    mending->writing = true;
    log_submit(replica, job);
    return true;
}

void borrow_adopted(struct replica *replica, const struct log_job *job)
{
    LOG(LOG_INFO, "snapshot", "this node has the snapshot of node %llu at entry %llu, and starts again",
        (unsigned long long)replica->snapshots.receive.from, (unsigned long long)job->publish);
    mend_start_again(replica);
}
