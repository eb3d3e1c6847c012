/* replica/snapshot/backup.c - pieces of a snapshot's file for clients.
 *
 * A client asks for one piece after another. The file stays for as long as the client keeps asking. Only one file is
 * held so: otherwise clients could make a node keep all its files for ever.
 */
#include "replica/snapshot/files.h"

#include "base/memory.h"
#include "replica/replica_private.h"
#include "replica/shared/request_table.h"
#include "replica/shared/shared.h"
#include "replica/snapshot/check.h"
#include "wire/pack.h"

enum { JOBS_MAX = 4, HELD_MS = 60 * 1000 };

static const struct message_snapshot *find_file(const struct replica *replica, raft_index index)
{
    const struct snapshots *snapshots = &replica->snapshots;
    for (size_t i = 0; i < snapshots->files_count; i++)
        if (snapshots->files[i].index == index && snapshots->damaged != index)
            return &snapshots->files[i];
    return NULL;
}

/* The first that comes holds its file until it stops asking. */
static void hold(struct replica *replica, raft_index index)
{
    struct backup *backup = &replica->snapshots.backup;
    if (backup->index != index && replica->now.boot_ms < backup->held_until)
        return;
    backup->index = index;
    backup->held_until = replica->now.boot_ms + HELD_MS;
}

void replica_request_piece(struct replica *replica, uint64_t client, raft_index index, uint64_t offset,
                           uint64_t bytes, uint32_t timeout_ms, struct replica_time now)
{
    clock_advance(replica, now);
    struct pending *pending = request_add_own(replica, client, "tidelock.snapshot_read", timeout_ms);
    if (pending == NULL)
        return;
    const struct message_snapshot *file = find_file(replica, index);
    pending->state = REQUEST_PIECE;
    pending->is_query = true;
    if (file == NULL || offset > file->bytes) {
        request_fail(replica, pending, ERROR_NOT_FOUND,
                     file == NULL ? "this node has no snapshot at that index; begin anew with tidelock.snapshot"
                                  : "the file ends before that offset");
        return;
    }
    if (replica->snapshots.backup.jobs >= JOBS_MAX) {
        request_fail(replica, pending, ERROR_BUSY, "other clients read snapshots; ask again");
        return;
    }
    hold(replica, index);
    struct snapshot_job *job = mem_zalloc(1, sizeof *job);
    job->type = SNAPSHOT_JOB_READ;
    job->file = *file;
    job->number = request_token(replica, pending);
    job->offset = offset;
    job->size = bytes < REPLICA_PIECE_BYTES ? bytes : REPLICA_PIECE_BYTES;
    replica->snapshots.backup.jobs++;
    snapshot_submit(replica, job);
}

void backup_piece(struct replica *replica, struct snapshot_job *job)
{
    replica->snapshots.backup.jobs--;
    /* The client checks the file when it has all of it, and does not say what it found. Its next attempt shall work. */
    if (job->status != STATUS_OK || job->bytes.size < job->size || job->offset + job->size == job->file.bytes)
        snapshot_check_suspect(replica, job->file.index);
    struct pending *request = request_of(replica, job->number);
    if (request == NULL || request->state != REQUEST_PIECE)
        return; /* timed out */
    if (job->status != STATUS_OK) {
        request_fail(replica, request, job->status == STATUS_NOT_FOUND ? ERROR_NOT_FOUND : ERROR_BUSY, job->why);
        return;
    }
    struct buffer value = {0};
    pack_bin(&value, buffer_slice(&job->bytes));
    request_end(replica, request, true, true, job->file.index, buffer_slice(&value));
    buffer_close(&value);
}
