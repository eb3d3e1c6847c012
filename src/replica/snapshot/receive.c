/* replica/snapshot/receive.c - fetching a leader's snapshot, and building a state from it.
 *
 * The follower pulls: it says how far it is after each piece that it has written, and whenever the offer is repeated.
 * It fetches only the file of the offer, and reuses the part of it that an earlier start left. Nothing of this node
 * changes until the whole file has become a state with the right digest. replica/state/replace.c then replaces the
 * present state. A node that repairs its log fetches from any peer, and starts again (replica/repair/repair.h).
 */
#include "replica/snapshot/receive.h"

#include <stdio.h>

#include "base/check.h"
#include "base/checksum.h"
#include "base/memory.h"
#include "base/trace.h"
#include "replica/disk_space/disk_space.h"
#include "replica/log/compact.h"
#include "replica/replica_private.h"
#include "replica/shared/gate.h"
#include "replica/shared/shared.h"
#include "replica/snapshot/data.h"
#include "replica/snapshot/files.h"
#include "replica/snapshot/writer.h"

enum {
    WRITES_MAX = 32,                     /* pieces at the transfer thread */
    WRITES_BYTES_MAX = 32 * 1024 * 1024, /* and their bytes: twice a sender's largest window */
    RETRY_MS = 1000,
    RETRIES_DOUBLED = 9 /* then it stays at 512 seconds */
};

static struct snapshot_job *new_job(struct replica *replica, enum snapshot_job_type type)
{
    struct snapshot_job *job = mem_zalloc(1, sizeof *job);
    job->type = type;
    job->file = replica->snapshots.receive.file;
    job->number = replica->snapshots.receive.number;
    job->machine_options = replica->snapshots.machine;
    job->machine_options.held_rows = replica->machine.rows;
    job->machine_options.held_bytes = replica->machine.bytes;
    return job;
}

static bool same_file(const struct message_snapshot *left, const struct message_snapshot *right)
{
    return left->index == right->index && left->bytes == right->bytes && left->hash.lo == right->hash.lo &&
           left->hash.hi == right->hash.hi;
}

/* --- ends of an attempt --------------------------------------------------------------------------------------------------- */

static void remove_file(struct replica *replica)
{
    replica->snapshots.receive.removed = true;
    struct snapshot_job *job = new_job(replica, SNAPSHOT_JOB_REMOVE);
    snprintf(job->name, sizeof job->name, "%s", SNAPSHOT_IN);
    snapshot_submit(replica, job);
}

/* The next offer is not looked at for a while, which doubles. A node that repairs its log does not measure its space, so only
 * another attempt can show that the file fits. */
static void fail(struct replica *replica, const char *why)
{
    struct snapshots *snapshots = &replica->snapshots;
    struct snapshot_receiver *receive = &snapshots->receive;
    const uint64_t wait = (uint64_t)RETRY_MS << receive->doublings;
    const bool polls_for_space = receive->lacks_space && replica->repair.log != NULL;
    if (!polls_for_space && receive->doublings < RETRIES_DOUBLED)
        receive->doublings++;
    receive->failures++;
    receive->not_before = replica->now.boot_ms + wait + random_below(replica, wait / 4 + 1);
    receive->state = RECEIVE_IDLE;
    snapshots->failed++;
    snapshots->why_fetched = receive->file.index;
    snprintf(snapshots->why, sizeof snapshots->why, "%s", why);
    LOG(LOG_ERROR, "snapshot", "the snapshot at entry %llu was not installed: %s; nothing was changed",
        (unsigned long long)receive->file.index, why);
}

/* If the state does not fit into memory, the head of the file stays, so that a repeated offer is refused without a transfer.
 * Otherwise this disk fails to store the snapshot. The part that was fetched is then in the way, and so is an own snapshot that is not
 * published yet. */
static void give_up(struct replica *replica, const struct snapshot_job *job)
{
    replica->snapshots.receive.lacks_memory = job->lacks_memory;
    if (job->lacks_memory) {
        char why[SNAPSHOT_WHY_BYTES];
        snprintf(why, sizeof why, "this node stays behind, because the leader's state does not fit: %.300s",
                 job->why);
        fail(replica, why);
        return;
    }
    if (replica->snapshots.writer.state == WRITER_CONFIRMING)
        snapshot_writer_cancel(replica);
    remove_file(replica);
    fail(replica, job->why);
}

/* Removes a partly fetched snapshot, of this start or an earlier one, once the log has the entries that it covers. */
static void forget_useless(struct replica *replica)
{
    struct snapshot_receiver *receive = &replica->snapshots.receive;
    const raft_index commit = replica->core.effects.commit_index;
    if (receive->removed || replica->rebuild.on || replica->shutdown.stopping)
        return;
    if (receive->state == RECEIVE_IDLE && receive->commit_before == 0)
        receive->commit_before = commit;
    const bool follows = receive->state == RECEIVE_IDLE && commit > receive->commit_before;
    const bool has_it = receive->state == RECEIVE_PULLING && commit >= receive->file.index;
    if (!follows && !has_it)
        return;
    receive->number++;
    receive->state = RECEIVE_IDLE;
    remove_file(replica);
}

/* Freeing a large state takes long, so the snapshot thread does it. */
static void free_machine(struct replica *replica, struct machine *machine)
{
    struct snapshot_job *job = new_job(replica, SNAPSHOT_JOB_FREE);
    job->machine = machine;
    snapshot_submit(replica, job);
}

/* --- fetching ----------------------------------------------------------------------------------------------------------------- */

static void pull(struct replica *replica, bool again)
{
    struct snapshot_receiver *receive = &replica->snapshots.receive;
    struct message message = {.type = MESSAGE_SNAPSHOT_PULL};
    message.pull = (struct message_pull){.index = receive->file.index,
                                         .hash = receive->file.hash,
                                         .offset = receive->offset,
                                         .progress = receive->offset + atomic_load(&receive->progress.rows_done),
                                         .again = again,
                                         .borrows = replica->repair.log != NULL};
    (void)link_send_message(replica, receive->from, &message, NULL,
                            0); /* no link: the next offer has it said again */
}

/* Tells the sender that the fetched file is damaged, so that it checks its own copy. */
static void say_bad(struct replica *replica)
{
    const struct snapshot_receiver *receive = &replica->snapshots.receive;
    struct message message = {.type = MESSAGE_SNAPSHOT_PULL};
    message.pull = (struct message_pull){.index = receive->file.index,
                                         .hash = receive->file.hash,
                                         .bad = true,
                                         .borrows = replica->repair.log != NULL};
    (void)link_send_message(replica, receive->from, &message, NULL, 0);
}

static void resume(struct replica *replica)
{
    struct snapshot_receiver *receive = &replica->snapshots.receive;
    receive->state = RECEIVE_RESUMING;
    receive->number++; /* pieces that are still being written belong to what was before */
    receive->removed = false;
    receive->lacks_memory = false;
    atomic_store(&receive->progress.rows_done, 0);
    snapshot_submit(replica, new_job(replica, SNAPSHOT_JOB_RESUME));
}

void snapshot_receive_offered(struct replica *replica, node_id from, const struct message_snapshot *file)
{
    struct snapshot_receiver *receive = &replica->snapshots.receive;
    bool same = same_file(file, &receive->file);
    bool fetching = receive->state == RECEIVE_RESUMING || receive->state == RECEIVE_PULLING;
    if (file->index == 0 || replica->shutdown.stopping || (!fetching && receive->state > RECEIVE_BUILDING))
        return;
    if (receive->state == RECEIVE_BUILDING) {
        receive->from = same ? from : receive->from;
        if (same)
            pull(replica, false); /* the fetch progresses */
        return;
    }
    /* A newer state may be smaller, and finding out costs only one piece. */
    const bool may_be_smaller = receive->lacks_memory && file->index > receive->file.index;
    if (!fetching && !may_be_smaller && replica->now.boot_ms < receive->not_before)
        return;
    bool other = receive->from != from;
    receive->from = from;
    if (receive->state == RECEIVE_RESUMING)
        return; /* an offer is being looked at: the next one comes soon */
    if (fetching && same) {
        pull(replica, other);
        return;
    }
    receive->file = *file;
    LOG(LOG_INFO, "snapshot", "node %llu offers a snapshot at entry %llu: %llu bytes", (unsigned long long)from,
        (unsigned long long)file->index, (unsigned long long)file->bytes);
    resume(replica);
}

static void build(struct replica *replica)
{
    struct snapshot_receiver *receive = &replica->snapshots.receive;
    struct snapshot_job *job = new_job(replica, SNAPSHOT_JOB_BUILD);
    receive->state = RECEIVE_BUILDING;
    atomic_store(&receive->progress.cancel, false);
    atomic_store(&receive->progress.rows_done, 0);
    job->progress = &receive->progress;
    snapshot_submit(replica, job);
}

/* Takes a piece of the file. Ignores one that is not the next: the sender repeats it on request. False: the link is not
 * to be trusted. */
bool snapshot_receive_piece(struct replica *replica, const struct message *message)
{
    struct snapshot_receiver *receive = &replica->snapshots.receive;
    const struct message_piece *piece = &message->piece;
    const struct slice bytes = message->records;
    if (crc32c(0, bytes.data, bytes.size) != piece->crc)
        return false;
    if (receive->state != RECEIVE_PULLING || replica->shutdown.stopping || piece->index != receive->file.index ||
        piece->hash.lo != receive->file.hash.lo || piece->hash.hi != receive->file.hash.hi ||
        piece->offset != receive->expected || bytes.size == 0 ||
        bytes.size > receive->file.bytes - receive->expected || receive->writes >= WRITES_MAX ||
        receive->expected - receive->offset + bytes.size > WRITES_BYTES_MAX)
        return true;
    struct snapshot_job *job = new_job(replica, SNAPSHOT_JOB_WRITE);
    job->offset = piece->offset;
    buffer_append(&job->bytes, bytes.data, bytes.size);
    receive->expected += bytes.size;
    receive->writes++;
    snapshot_submit(replica, job);
    return true;
}

static void piece_written(struct replica *replica, const struct snapshot_job *job)
{
    struct snapshot_receiver *receive = &replica->snapshots.receive;
    receive->writes--;
    if (job->number != receive->number || receive->state != RECEIVE_PULLING)
        return;
    if (job->status != STATUS_OK) {
        receive->number++; /* those behind it fail, too */
        give_up(replica, job);
        return;
    }
    receive->offset = job->offset + job->bytes.size;
    replica->snapshots.fetched += job->bytes.size;
    if (receive->offset == receive->file.bytes)
        build(replica);
    else
        pull(replica, false);
}

static void resumed(struct replica *replica, const struct snapshot_job *job)
{
    struct snapshot_receiver *receive = &replica->snapshots.receive;
    if (job->number != receive->number || receive->state != RECEIVE_RESUMING)
        return;
    receive->lacks_space = job->status == STATUS_NO_SPACE;
    if (job->status != STATUS_OK) {
        give_up(replica, job);
        return;
    }
    receive->offset = receive->expected = job->offset <= receive->file.bytes ? job->offset : 0;
    receive->state = RECEIVE_PULLING;
    if (receive->offset > 0)
        LOG(LOG_INFO, "snapshot", "this node continues to fetch the snapshot at entry %llu, from byte %llu",
            (unsigned long long)receive->file.index, (unsigned long long)receive->offset);
    if (receive->offset == receive->file.bytes)
        build(replica);
    else
        pull(replica, true);
}

/* --- installing --------------------------------------------------------------------------------------------------------------- */

static bool has_members(const struct snapshot_job *job)
{
    struct members *members = mem_zalloc(1, sizeof *members);
    bool good = members_unpack(buffer_slice(&job->configuration), members) == STATUS_OK;
    mem_free(members);
    return good;
}

static void built(struct replica *replica, struct snapshot_job *job)
{
    struct snapshot_receiver *receive = &replica->snapshots.receive;
    const char *why = job->why;
    CHECK(receive->state == RECEIVE_BUILDING);
    if (job->status == STATUS_OK && job->head.cluster_id != replica->identity.cluster_id)
        why = "it belongs to another cluster";
    else if (job->status == STATUS_OK && !has_members(job))
        why = "it names no members";
    else if (job->status == STATUS_OK &&
             (job->head.index != receive->file.index || job->head.term != receive->file.term))
        why = "its index differs from the offered one";
    else if (job->status == STATUS_OK) {
        receive->built = job->machine;
        job->machine = NULL;
        receive->head = job->head;
        buffer_clear(&receive->configuration);
        buffer_append(&receive->configuration, job->configuration.data, job->configuration.size);
        receive->state = RECEIVE_READY;
        return;
    }
    if (job->status == STATUS_CANCELLED) {
        receive->state = RECEIVE_IDLE;
        return;
    }
    if (job->machine != NULL) {
        free_machine(replica, job->machine);
        job->machine = NULL;
    }
    if (job->status != STATUS_IO && job->status != STATUS_UNSUPPORTED)
        remove_file(replica); /* what another version could read stays, and need not be fetched again */
    if (job->status == STATUS_CORRUPT)
        say_bad(replica);
    fail(replica, why);
}

void snapshot_receive_begin_install(struct replica *replica)
{
    replica->snapshots.receive.state = RECEIVE_WRITING;
}

void snapshot_receive_discard(struct replica *replica)
{
    struct snapshot_receiver *receive = &replica->snapshots.receive;
    LOG(LOG_INFO, "snapshot", "the received snapshot at entry %llu is obsolete; it is discarded",
        (unsigned long long)receive->file.index);
    receive->state = RECEIVE_IDLE;
    free_machine(replica, receive->built);
    receive->built = NULL;
    remove_file(replica);
}

void snapshot_receive_swap(struct replica *replica, bool state_only)
{
    struct snapshot_receiver *receive = &replica->snapshots.receive;
    CHECK(receive->state == RECEIVE_WRITING);
    receive->state = RECEIVE_SWAPPING;
    receive->state_only = state_only;
    gate_replace(replica, receive->built);
    receive->built = NULL;
}

void snapshot_receive_swapped(struct replica *replica, struct machine *old)
{
    struct snapshot_receiver *receive = &replica->snapshots.receive;
    free_machine(replica, old);
    receive->state = RECEIVE_IDLE;
    receive->failures = receive->doublings = 0;
    receive->not_before = 0;
    replica->snapshots.received++;
    replica->snapshots.why[0] = 0;
}

void snapshot_receive_end_install(struct replica *replica, bool diverged)
{
    struct snapshots *snapshots = &replica->snapshots;
    struct snapshot_receiver *receive = &snapshots->receive;
    if (receive->state_only) {
        /* The wrong state may have come from a snapshot that version 0.2.0 published unconfirmed. So the node's own
         * file counts as damaged: the node offers it to nobody, and takes another. */
        if (diverged)
            snapshots->damaged = snapshots_newest(snapshots)->index;
        remove_file(replica);
    } else {
        snapshot_writer_installed(replica, &receive->file, receive->head.stamp_ms);
        disk_space_snapshot_installed(replica);
        compact_installed(replica, receive->head.index);
    }
    receive->state_only = false;
}

/* Only a change ends the pause. A disk that reports space and still fails to store the file keeps it, or each offer would cause
 * a transfer. */
void snapshot_receive_measured(struct replica *replica, uint64_t free_for_snapshot)
{
    struct snapshot_receiver *receive = &replica->snapshots.receive;
    if (receive->state != RECEIVE_IDLE || receive->failures == 0)
        return;
    const bool fits = receive->file.bytes <= free_for_snapshot;
    if (fits && receive->lacks_space) {
        receive->not_before = replica->now.boot_ms;
        receive->doublings = 0;
    }
    receive->lacks_space = !fits;
}

void snapshot_receive_turn(struct replica *replica)
{
    struct snapshot_receiver *receive = &replica->snapshots.receive;
    if (replica->shutdown.stopping)
        atomic_store(&receive->progress.cancel, true);
    forget_useless(replica);
}

void snapshot_receive_done(struct replica *replica, struct snapshot_job *job)
{
    if (job->type == SNAPSHOT_JOB_WRITE)
        piece_written(replica, job);
    else if (job->type == SNAPSHOT_JOB_RESUME)
        resumed(replica, job);
    else
        built(replica, job);
}
