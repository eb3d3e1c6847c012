/* replica/snapshot/send.c - snapshots to followers whose next entry the log no longer has.
 *
 * The core repeats its offer with each heartbeat. The follower answers each offer, and each piece that it wrote, with
 * how far it is. WINDOW_PIECES may be under way at once. The file thread reads them, one at a time for each follower,
 * and they go out on a link of their own.
 *
 * While a follower makes progress, however slowly, the file stays for it. So do the entries after the file, until the
 * follower has caught up with the newest snapshot, or they are too many (replica/disk_space/budget.c): then a newer snapshot
 * follows. The leader gives up on a follower without progress.
 *
 * Any node serves its file to a peer that repairs its log (replica/repair/repair.h). It keeps no entries for that peer, and
 * lets go when the link for the pieces ends.
 */
#include "replica/snapshot/send.h"

#include "base/checksum.h"
#include "base/memory.h"
#include "base/trace.h"
#include "replica/replica_private.h"
#include "replica/shared/questions.h"
#include "replica/shared/shared.h"
#include "replica/snapshot/check.h"
#include "replica/snapshot/data.h"
#include "replica/snapshot/files.h"
#include "replica/snapshot/policy.h"

enum {
    PIECE_BYTES = 256 * 1024,          /* default */
    PIECE_BYTES_MAX = 4 * 1024 * 1024, /* a window of them is far less than a link's queue */
    WINDOW_PIECES = 4,                 /* under way to one follower */
    LET_GO_ELECTIONS = 20,             /* election timeouts without getting on */
    READS_MAX = 16, /* pieces for followers at the file thread, also those that are wanted no more */
    NOT_READING = 0
};

static uint64_t piece_bytes(const struct replica *replica)
{
    uint32_t bytes = replica->snapshots.options.chunk_bytes;
    return bytes == 0 ? PIECE_BYTES : bytes < PIECE_BYTES_MAX ? bytes : PIECE_BYTES_MAX;
}

static bool same_hash(struct hash128 left, struct hash128 right)
{
    return left.lo == right.lo && left.hi == right.hi;
}

static bool is_moving(const struct replica *replica, const struct snapshot_sender *send)
{
    uint64_t bound = LET_GO_ELECTIONS * (uint64_t)replica->core.options.election_timeout_ms;
    return replica->now.boot_ms - send->moved_at <= bound;
}

/* --- offers ------------------------------------------------------------------------------------------------------------------- */

/* Says which file, beside the core's fields: the one that is being sent while it progresses, else the newest. False:
 * there is no file. The log may begin after the one under way by now. The leader offers it all the same. Otherwise a
 * follower that is slower than the writes would never get a whole one; so it catches up by one snapshot after the
 * other. */
bool snapshot_send_offer(struct replica *replica, struct message *message)
{
    const struct snapshots *snapshots = &replica->snapshots;
    const struct peer *peer = replica_peer(replica, message->raft.to);
    struct raft_install_snapshot *install = &message->raft.install_snapshot;
    if (snapshots->files_count == 0 || snapshots->files[0].index == snapshots->damaged || peer == NULL ||
        replica_is_parked(replica))
        return false;
    if (snapshots->files[0].index == replica->formation.restored_at) {
        if (snapshots->policy.requested_index <= replica->formation.restored_at)
            snapshot_policy_request(replica, replica->applier.applied); /* one that says who the members are */
        return false;
    }
    message->snapshot = snapshots->files[0];
    if (peer->send.file.index != 0 && !peer->send.for_repair && is_moving(replica, &peer->send))
        message->snapshot = peer->send.file;
    install->last_included_index = message->snapshot.index;
    install->last_included_term = message->snapshot.term;
    return true;
}

/* A parked node serves its file too: its file is one that it would start from. A restored file names no members. */
struct message_snapshot snapshot_send_file_for_repair(const struct replica *replica, const struct peer *peer,
                                                      raft_index index)
{
    const struct snapshots *snapshots = &replica->snapshots;
    const struct message_snapshot *file =
        snapshots->files_count > 0 ? &snapshots->files[0] : &replica->snapshots.repair_file;
    if (index == 0 || file->index < index || file->index == replica->formation.restored_at ||
        file->index == snapshots->damaged)
        return (struct message_snapshot){0};
    /* The peer stays with a node for as long as that offers. So a failed read is followed by a pause. */
    if (peer->send.failed && is_moving(replica, &peer->send))
        return (struct message_snapshot){0};
    return peer->send.for_repair && peer->send.file.index >= index ? peer->send.file : *file;
}

/* A node that repairs its log has no scrub. It starts again instead, which reads the file. */
static void suspect(struct replica *replica, raft_index index)
{
    snapshot_check_suspect(replica, index);
    replica->snapshots.repair_file_suspect = replica->repair.log != NULL;
}

static const struct message_snapshot *find_file(const struct replica *replica, raft_index index,
                                                struct hash128 hash)
{
    const struct snapshots *snapshots = &replica->snapshots;
    for (size_t i = 0; i < snapshots->files_count; i++)
        if (snapshots->files[i].index == index && same_hash(snapshots->files[i].hash, hash))
            return &snapshots->files[i];
    const struct message_snapshot *file = &replica->snapshots.repair_file;
    return index != 0 && file->index == index && same_hash(file->hash, hash) ? file : NULL;
}

/* --- pieces ------------------------------------------------------------------------------------------------------------------- */

/* A rate lets a piece go when those before it have had their time. */
static bool has_turn(const struct replica *replica)
{
    return replica->snapshots.options.rate == 0 || replica->now.boot_ms * 1000 >= replica->snapshots.send_at;
}

static bool wants_piece(const struct replica *replica, const struct snapshot_sender *send)
{
    if (replica->snapshots.reads_out >= READS_MAX)
        return false;
    return send->pulled && send->bulk != NULL && send->reading == 0 && send->read < send->file.bytes &&
           send->read - send->acked < WINDOW_PIECES * piece_bytes(replica);
}

static void read_piece(struct replica *replica, struct peer *peer)
{
    struct snapshot_sender *send = &peer->send;
    if (!wants_piece(replica, send) || !has_turn(replica))
        return;
    struct snapshot_job *job = mem_zalloc(1, sizeof *job);
    uint64_t left = send->file.bytes - send->read;
    job->type = SNAPSHOT_JOB_READ;
    job->file = send->file;
    job->peer = peer->member.id;
    job->offset = send->read;
    job->size = left < piece_bytes(replica) ? left : piece_bytes(replica);
    send->reading = ++replica->snapshots.reads;
    job->number = send->reading;
    replica->snapshots.reads_out++;
    if (replica->snapshots.options.rate != 0) {
        uint64_t now = replica->now.boot_ms * 1000;
        uint64_t from = replica->snapshots.send_at > now ? replica->snapshots.send_at : now;
        replica->snapshots.send_at = from + job->size * 1000000 / replica->snapshots.options.rate;
    }
    snapshot_submit(replica, job);
}

uint64_t snapshot_send_wake_at(const struct replica *replica)
{
    if (replica->snapshots.options.rate == 0)
        return UINT64_MAX;
    for (size_t i = 0; i < replica->peers.count; i++)
        if (wants_piece(replica, &replica->peers.list[i].send))
            return replica->snapshots.send_at / 1000 + 1;
    return UINT64_MAX;
}

static void end_file(struct replica *replica, struct peer *peer)
{
    struct snapshot_sender *send = &peer->send;
    if (send->bulk != NULL) {
        link_close(replica, send->bulk);
    }
    send->bulk = NULL;
    send->file = (struct message_snapshot){0};
    send->pulled = false;
    send->rebuild = send->for_repair = false;
    send->reading = NOT_READING;
    snapshot_clean(replica);
}

/* A piece was read: out with it, if it is still wanted. */
void snapshot_send_piece(struct replica *replica, struct snapshot_job *job)
{
    struct peer *peer = replica_peer(replica, job->peer);
    struct snapshot_sender *send = peer != NULL ? &peer->send : NULL;
    replica->snapshots.reads_out--;
    if (send == NULL || send->reading != job->number)
        return;
    send->reading = NOT_READING;
    if (job->status != STATUS_OK || job->bytes.size == 0) {
        if (!send->failed)
            LOG(LOG_ERROR, "snapshot", "the snapshot that node %llu fetches cannot be read: %s",
                (unsigned long long)job->peer, job->status != STATUS_OK ? job->why : "the file is truncated");
        send->failed = true;
        send->pulled = false; /* it asks again */
        suspect(replica, job->file.index);
        if (job->file.index != replica->snapshots.files[0].index)
            end_file(replica, peer); /* the next offer is the newest */
        return;
    }
    struct message message = {.type = MESSAGE_SNAPSHOT_PIECE, .records = buffer_slice(&job->bytes)};
    message.piece = (struct message_piece){.index = job->file.index,
                                           .hash = job->file.hash,
                                           .offset = job->offset,
                                           .crc = crc32c(0, job->bytes.data, job->bytes.size)};
    send->failed = false;
    if (send->bulk == NULL || !link_send_piece(replica, send->bulk, &message))
        return; /* the link is ending: the next one continues from the bytes that were written */
    send->read = job->offset + job->bytes.size;
    read_piece(replica, peer);
}

/* --- what followers say -------------------------------------------------------------------------------------------------------- */

static void go_on_from(struct snapshot_sender *send, uint64_t offset)
{
    send->acked = send->read = offset;
    send->reading = NOT_READING; /* the piece that is being read is not the next one wanted */
}

void snapshot_send_state_needed(struct peer *peer, raft_index need, uint64_t until)
{
    peer->send.need = need;
    peer->send.need_until = until;
}

struct message_snapshot snapshot_send_begin_rebuild(const struct replica *replica, struct peer *peer)
{
    struct snapshot_sender *send = &peer->send;
    const bool continues = send->rebuild && send->file.index >= send->need;
    send->rebuild = true;
    return continues ? send->file : *snapshots_newest(&replica->snapshots);
}

void snapshot_send_rebuilt(struct replica *replica, struct peer *peer)
{
    if (!peer->send.rebuild)
        return;
    replica->snapshots.sent++;
    end_file(replica, peer);
    peer->send.pin = 0;
}

void snapshot_send_pulled(struct replica *replica, struct peer *peer, const struct message_pull *pull)
{
    struct snapshot_sender *send = &peer->send;
    const struct message_snapshot *file = find_file(replica, pull->index, pull->hash);
    const bool sends =
        pull->borrows ? !replica->shutdown.stopping : replica_leads(replica) && !replica_is_parked(replica);
    if (!sends || file == NULL || pull->offset > file->bytes)
        return; /* the next offer says what there is */
    if (pull->bad) {
        suspect(replica, file->index);
        if (send->file.index == file->index)
            end_file(replica, peer);
        return;
    }
    if (send->file.index != file->index || !send->pulled || pull->again) {
        if (send->file.index != file->index)
            LOG(LOG_INFO, "snapshot", "node %llu fetches the snapshot at entry %llu, from byte %llu of %llu",
                (unsigned long long)peer->member.id, (unsigned long long)file->index,
                (unsigned long long)pull->offset, (unsigned long long)file->bytes);
        send->file = *file;
        send->pulled = true;
        send->moved_at = replica->now.boot_ms;
        go_on_from(send, pull->offset);
    }
    if (pull->progress != send->progress || pull->offset > send->acked)
        send->moved_at = replica->now.boot_ms;
    send->for_repair = pull->borrows;
    send->pin = send->for_repair ? 0 : file->index;
    send->progress = pull->progress;
    if (pull->offset > send->acked)
        send->acked = pull->offset;
    if (send->read < send->acked)
        send->read = send->acked;
    if (send->bulk == NULL && !send->dialling && send->acked < file->bytes) {
        send->dialling = true;
        replica->env.dial_bulk(replica->env.context, peer->member.id);
    }
    read_piece(replica, peer);
}

void snapshot_send_bulk_opened(struct replica *replica, struct link *link)
{
    struct peer *peer = replica_peer(replica, link->peer);
    peer->send.dialling = false;
    peer->send.bulk = link;
    go_on_from(&peer->send, peer->send.acked);
    read_piece(replica, peer);
}

void snapshot_send_bulk_closed(struct replica *replica, const struct link *link)
{
    struct peer *peer = replica_peer(replica, link->peer);
    if (peer == NULL || !link->outgoing)
        return;
    peer->send.dialling = false;
    if (peer->send.bulk != link)
        return;
    peer->send.bulk = NULL;
    if (peer->send.for_repair)
        peer->send.pulled = false;
}

void link_not_opened(struct replica *replica, node_id id, struct replica_time now)
{
    clock_advance(replica, now);
    struct peer *peer = replica_peer(replica, id);
    if (peer != NULL)
        peer->send.dialling = false; /* its next word has it dialled again */
}

/* --- ends ------------------------------------------------------------------------------------------------------------------------ */

static void let_go(struct replica *replica, struct peer *peer, bool said)
{
    if (said && peer->send.file.index != 0)
        LOG(LOG_INFO, "snapshot",
            "node %llu stopped fetching the snapshot at entry %llu; the file is no longer kept for it",
            (unsigned long long)peer->member.id, (unsigned long long)peer->send.file.index);
    peer->send.pin = 0;
    if (peer->send.file.index != 0)
        end_file(replica, peer);
}

static void look_after(struct replica *replica, struct peer *peer, const struct raft_peer_status *status)
{
    struct snapshot_sender *send = &peer->send;
    const struct snapshots *snapshots = &replica->snapshots;
    if (send->file.index != 0 && !send->rebuild && status->match_index >= send->file.index) {
        LOG(LOG_INFO, "snapshot", "node %llu has installed the snapshot at entry %llu",
            (unsigned long long)peer->member.id, (unsigned long long)send->file.index);
        replica->snapshots.sent++;
        send->moved_at = replica->now.boot_ms;
        end_file(replica, peer);
    }
    if (send->file.index == 0 && status->match_index > send->pin) {
        send->pin = status->match_index;
        send->moved_at = replica->now.boot_ms;
    }
    bool caught_up = send->file.index == 0 && snapshots->files_count > 0 && send->pin >= snapshots->files[0].index;
    if (caught_up || !is_moving(replica, send))
        let_go(replica, peer, !caught_up);
    else
        read_piece(replica, peer);
}

static void look_after_repair(struct replica *replica, struct peer *peer)
{
    if (!peer->send.pulled || replica->shutdown.stopping || !is_moving(replica, &peer->send))
        end_file(replica, peer);
    else
        read_piece(replica, peer);
}

static const struct raft_peer_status *find_status(const struct raft_status *status, node_id id)
{
    for (size_t i = 0; i < status->peers_count; i++)
        if (status->peers[i].id == id)
            return &status->peers[i];
    return NULL;
}

void snapshot_send_turn(struct replica *replica)
{
    struct raft_status status;
    status.id = 0; /* not fetched yet; to clear all of it would cost each turn */
    for (size_t i = 0; i < replica->peers.count; i++) {
        struct peer *peer = &replica->peers.list[i];
        if (peer->send.pin == 0 && peer->send.file.index == 0)
            continue;
        if (peer->send.for_repair) {
            look_after_repair(replica, peer);
            continue;
        }
        if (!replica_leads(replica)) {
            let_go(replica, peer, false);
            continue;
        }
        if (status.id == 0)
            raft_get_status(replica->core.raft, &status);
        const struct raft_peer_status *its = find_status(&status, peer->member.id);
        if (its != NULL)
            look_after(replica, peer, its);
        else
            let_go(replica, peer, true); /* it has left the cluster */
    }
}
