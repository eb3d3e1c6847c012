/* replica/state/replace.c - a state that was built from a leader's snapshot replaces this node's.
 *
 * The gate to the machine is shut first (replica/shared/gate.h). The core is asked once nothing of the old state is in
 * use. If it takes the snapshot, the log is written, and then the machines are exchanged.
 */
#include "replica/state/state.h"

#include "base/check.h"
#include "base/memory.h"
#include "base/trace.h"
#include "replica/log/log.h"
#include "replica/replica_private.h"
#include "replica/shared/gate.h"
#include "replica/shared/request_table.h"
#include "replica/snapshot/policy.h"
#include "replica/snapshot/receive.h"
#include "replica/snapshot/writer.h"
#include "replica/state/events.h"

/* The core is asked once nothing of the old state is out, and nothing can come (replica/shared/gate.h). */
static void offer_to_core(struct replica *replica)
{
    const struct snapshot_receiver *receive = &replica->snapshots.receive;
    const struct snapshot_writer *writer = &replica->snapshots.writer;
    if (writer->state != WRITER_IDLE && writer->state != WRITER_PUBLISHING)
        snapshot_writer_cancel(replica);
    gate_shut(replica);
    long_query_recall(replica);
    diverge_recall(replica);
    long_query_flush(replica);
    if (!gate_is_empty(replica))
        return;
    struct members *members = mem_zalloc(1, sizeof *members);
    struct raft_configuration configuration;
    CHECK(members_unpack(buffer_slice(&receive->configuration), members) == STATUS_OK);
    members->id = receive->head.configuration_index;
    members_to_raft(members, &configuration);
    mem_free(members);
    const struct snapshot_head *head = &receive->head;
    uint64_t own = 0;
    const bool differs = log_find_chain(replica, head->index, head->term, &own) && own != head->chain;
    struct raft_event event = {
        .type = RAFT_EVENT_SNAPSHOT_READY,
        .snapshot_ready = {
            .index = head->index, .term = head->term, .configuration = &configuration, .differs = differs}};
    snapshot_receive_begin_install(replica);
    replica_step(replica, &event);
    if (replica->core.effects.snapshot_taken)
        return;
    if (rebuild_fits(replica, &receive->head) && lost_state_take_members(replica, &configuration)) {
        snapshot_receive_swap(replica, true);
        return;
    }
    snapshot_receive_discard(replica);
    gate_open(replica, false);
}

/* The file counts and the log fits it, durably: now the state. */
void replace_written(struct replica *replica)
{
    snapshot_receive_swap(replica, false);
}

/* Requests whose entries the snapshot stands for: they were applied, elsewhere. */
static void end_covered(struct replica *replica, raft_index index)
{
    for (uint32_t i = 0; i < replica->requests.capacity && replica->requests.proposed_count > 0; i++) {
        struct pending *request = &replica->requests.slots[i];
        if (request->state == REQUEST_PROPOSED && request->index > 0 && request->index <= index)
            request_fail(replica, request, ERROR_LOST,
                         "this node installed a snapshot that covers the entry; the outcome is unknown");
    }
}

void replace_swapped(struct replica *replica, struct machine_job *job)
{
    const struct snapshot_receiver *receive = &replica->snapshots.receive;
    const bool diverged = replica->agreement.differs;
    snapshot_receive_swapped(replica, job->built);
    job->built = NULL;
    replica->applier.applied = receive->head.index;
    replica->applier.next = replica->applier.applied + 1;
    events_reset(replica->applier.events, replica->applier.applied);
    end_covered(replica, receive->head.index);
    apply_catalog(replica, job);
    digest_swapped(replica);
    snapshot_receive_end_install(replica, diverged);
    /* Otherwise the next start would replay the same entries. */
    if (replica->divergence.state != DIVERGE_NONE || replica->rebuild.on)
        snapshot_policy_request(replica, replica->applier.applied);
    if (replica->applier.applied >= replica->sealing.awaited.index)
        replica->sealing.awaited.index = 0;
    diverge_reset(replica);
    rebuild_swapped(replica);
    LOG(LOG_INFO, "snapshot", "this node installed the snapshot at entry %llu",
        (unsigned long long)receive->head.index);
    (void)replica_campaign_again(replica);
    requests_retry_waiting(replica);
    gate_open(replica, true);
}

void replace_turn(struct replica *replica)
{
    if (replica->snapshots.receive.state == RECEIVE_READY)
        offer_to_core(replica);
}
