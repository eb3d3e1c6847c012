/* replica/log/compact.c - see replica/log/compact.h.
 *
 * The log may use the space that the volume would have free without the log's files, less the next snapshot and the
 * reserve that snapshots leave. It divides that share:
 *     a quarter for entries behind the newest snapshot (by the policy it may be less),
 *     a quarter for entries after it: then the next snapshot is due (by the policy it may be before), or half a quarter later,
 *     the rest for entries that are written while that snapshot is taken.
 * Entries that a follower has yet to get may stay as well, until the whole log takes half of the share, or twice the
 * snapshot (at least LAG_BYTES_LEAST). So a follower that fetches the snapshot faster than half the rate of writes
 * finds the entries after it. A slower one gets one newer snapshot after the other.
 *
 * All these are bytes on the disk. A single small command fills a block, until its segment is packed
 * (replica/log/pack_log.h). Then the log is measured again, and the padding counts no more.
 *
 * The past (storage/archive/past.h) counts as free space for that share. It may take a quarter of what would be free without
 * it, beyond the next snapshot and two segments. So it shrinks as the disk fills, and is gone before room is scarce.
 *
 * If there is no room for one more snapshot, or a leader's snapshot or entry found none, the log keeps no entries behind
 * the newest one, and a snapshot is due as soon as it gives a file of the log back.
 * Before its disk is full, a node stops taking entries. A leader then refuses commands; a follower answers as to a
 * heartbeat, so that the leader sends the entries again. The node resumes as soon as there is room, and never ends for
 * lack of it.
 *
 * A new leader answers no query until it has committed an entry of its term (thesis §6.4). So a full follower still takes
 * that entry while its log can grow at all, and those before it while they fit into the files that the log has already.
 * It takes the last entries of a leader that refuses commands in the same way (replica/log/peer_disks.h). A node does not
 * campaign while its log cannot grow by the first entry of a term.
 */
#include "replica/log/compact.h"

#include <stdio.h>

#include "base/memory.h"
#include "base/trace.h"
#include "replica/log/core_step.h"
#include "replica/log/log_writes.h"
#include "replica/replica_private.h"
#include "replica/shared/questions.h"
#include "storage/log/packing.h"
#include "storage/repair/removed.h"

enum {
    LAG_BYTES_LEAST = 64 * 1024 * 1024,
    AGAIN_BYTES_MAX = 8 * 1024 * 1024, /* measured again when so much was written, */
    AGAIN_PARTS = 64,                  /* or such a part of what the log may take */
    PADDED_TIMES = 4,                  /* see `padded` of struct replica_snapshots */
    STALLED_ELECTIONS = 5,  /* time-outs after which a term without a committed entry counts as stalled */
    STATE_TIMES = 5,        /* a volume should be so much larger than the state */
    OVERHEAD_PARTS = 8,     /* a file system may keep such a part of its volume for itself */
    TERM_STARTS_PARTS = 32, /* such a part of a segment is kept for the first entries of terms */
    FRAMING_BLOCKS = 5,     /* that a write may take beyond its entries: padding, a cut, marks, a next frame */
    AGAIN_MS = 1000 /* or so late, if anything was, or there is too little room: others use the volume, too */
};

static uint64_t least(uint64_t left, uint64_t right)
{
    return left < right ? left : right;
}

static uint64_t most(uint64_t left, uint64_t right)
{
    return left > right ? left : right;
}

/* `next`: what the next snapshot needs. */
static void find_room(struct log_room *room, const struct storage_files *files, uint64_t free, uint64_t volume,
                      uint64_t next)
{
    const uint64_t to_come =
        files->spare < files->segment ? files->segment - files->spare : 0; /* of the next segment */
    room->held = files->held;
    room->room = free + files->idle > to_come ? free + files->idle - to_come : 0;
    room->reserve = next + room->snapshot_bytes / 4 + snapshot_reserve(volume);
    const uint64_t known = free + files->held + files->idle + files->spare;
    room->volume = volume;
    room->others = volume > known ? volume - known : 0;
    /* Once the log goes on in the spare, it makes another. That must not take the room of a snapshot that fits now. */
    const bool costs_snapshot = room->room >= next && room->room < next + files->segment;
    const uint64_t usable = most(files->left, to_come == 0 && !costs_snapshot ? files->spare : 0);
    const uint64_t kept = (uint64_t)FRAMING_BLOCKS * DISK_BLOCK_BYTES;
    room->in_files = usable > kept ? usable - kept : 0;
    room->for_terms = files->segment / TERM_STARTS_PARTS + 2 * (uint64_t)DISK_BLOCK_BYTES;
    room->unnamed = files->unnamed;
    if (files->unnamed != STATUS_OK) /* no start would find what is written */
        room->room = room->in_files = 0;
}

/* Asks the volume for its space, after the past has given up what it may not take. `lists`: the files of the past are
 * looked for even if the disk has much room; the first measurement leaves that out, because a start waits for it. */
static enum status find_space(struct log_room *room, struct storage *storage, struct disk *disk, bool lists,
                              uint64_t *free, uint64_t *volume)
{
    const enum status status = disk->space(disk, free, volume);
    if (status != STATUS_OK || !room->tends_past)
        return status;
    const uint64_t needed = room->snapshot_bytes + room->snapshot_bytes / 4 +
                            2 * (snapshot_reserve(*volume) + storage_files(storage).segment);
    const bool is_short = *free < 2 * needed || room->yields;
    const uint64_t without = *free + storage_past_bytes(storage, lists || is_short);
    const uint64_t allowed =
        room->yields || without < 2 * needed ? 0 : least(room->past_bytes, (without - needed) / 4);
    storage_keep_past(storage, allowed > 0);
    room->past_more = storage_trim_past(storage, allowed, is_short, &room->past_snapshot);
    return is_short ? disk->space(disk, free, volume) : STATUS_OK;
}

enum status compact_look(struct log_room *room, struct storage *storage, struct disk *disk)
{
    uint64_t free = 0;
    uint64_t volume = 0;
    const enum status status = find_space(room, storage, disk, true, &free, &volume);
    if (status == STATUS_OK)
        storage_put_back(storage);
    const struct storage_files files = storage_files(storage);
    if (status == STATUS_OK)
        find_room(room, &files, free, volume, room->snapshot_bytes + snapshot_reserve(volume));
    return status;
}

/* True if a snapshot would shorten the log, and fits only without the log's next file. */
static bool spare_keeps_snapshot_out(const struct log_room *room, const struct storage *storage, uint64_t free,
                                     uint64_t next)
{
    const struct storage_files files = storage_files(storage);
    const uint64_t room_now = free + files.idle;
    if (files.spare == 0)
        return false;
    return room->yields || (room->snapshot < files.ended && room_now < next && room_now + files.spare >= next);
}

enum status compact_measure(struct log_room *room, struct storage *storage, struct disk *disk)
{
    uint64_t free = 0;
    uint64_t volume = 0;
    enum status status = find_space(room, storage, disk, false, &free, &volume);
    if (status != STATUS_OK)
        return status;
    const uint64_t next = room->snapshot_bytes + snapshot_reserve(volume);
    if (spare_keeps_snapshot_out(room, storage, free, next)) {
        storage_give_spare_back(storage);
        if ((status = disk->space(disk, &free, &volume)) != STATUS_OK)
            return status;
    }
    const struct storage_files files = storage_files(storage);
    const uint64_t all = free + files.held + files.idle + files.spare + storage_past_bytes(storage, false);
    const uint64_t share = most(all > next ? all - next : 0, all / 8);
    const uint64_t keep = least(room->keep_bytes != 0 ? room->keep_bytes : UINT64_MAX, share / 4);
    const uint64_t lag = least(most(2 * room->snapshot_bytes, LAG_BYTES_LEAST), share / 2);
    find_room(room, &files, free, volume, next);
    room->after = storage_bytes_after(storage, room->snapshot);
    room->packs = storage_wants_packing(storage);
    room->again = least(AGAIN_BYTES_MAX, share / AGAIN_PARTS);
    const uint64_t lacked = 2 * room->lacked; /* as compact_is_full */
    room->tight = room->room < room->reserve + most(share / 16, lacked) || room->yields;
    room->due = room->tight ? least(share / 4, 2 * files.segment) : share / 4;
    room->gives = room->tight && room->snapshot < files.ended ? files.ended : 0;
    room->keep_from = storage_index_within(storage, room->after + (room->tight ? 0 : keep));
    room->lag_from = storage_index_within(storage, room->tight ? room->after : lag);
    if ((free < next || room->yields) && files.idle > 0)
        status = storage_give_idle_back(storage, room->yields ? files.idle : next - free);
    return status;
}

uint64_t replica_volume_least(void)
{
    return (uint64_t)STORAGE_VOLUME_SEGMENTS * STORAGE_SEGMENT_BYTES_LEAST;
}

/* --- measuring ---------------------------------------------------------------------------------------------------------------- */

static const struct message_snapshot *newest(const struct replica *replica)
{
    static const struct message_snapshot none;
    return replica->snapshots.files_count > 0 ? &replica->snapshots.files[0] : &none;
}

void compact_wrote(struct replica *replica, uint64_t bytes)
{
    const uint64_t blocks = bytes / DISK_BLOCK_BYTES + 1;
    replica->snapshots.keeping.written += blocks * DISK_BLOCK_BYTES;
}

/* Judges by the last measurement, and the bytes written since. The end of a segment may stay empty, so it counts
 * twice. */
bool compact_is_full(const struct replica *replica, uint64_t more)
{
    const struct keeping *keeping = &replica->snapshots.keeping;
    const uint64_t since = 2 * (keeping->written + replica->backlog_bytes + more);
    return keeping->measured && keeping->room.room < keeping->room.reserve + since;
}

/* Only a measurement after the last write tells where the log ends in its file. A full node soon has one. */
static bool fits_in_files(const struct replica *replica, uint64_t bytes)
{
    const struct keeping *keeping = &replica->snapshots.keeping;
    const bool is_exact = !keeping->measuring && !keeping->failed && keeping->written == 0 &&
                          replica->write_out == NULL && replica->queue_first == NULL;
    return is_exact && bytes <= keeping->room.in_files;
}

bool compact_takes_needed(const struct replica *replica, uint64_t bytes)
{
    return fits_in_files(replica, bytes + replica->snapshots.keeping.room.for_terms);
}

bool compact_takes_term_start(const struct replica *replica, uint64_t bytes)
{
    return replica->snapshots.keeping.room.room > 0 || fits_in_files(replica, bytes);
}

bool compact_log_can_grow(const struct replica *replica, uint64_t bytes)
{
    const struct keeping *keeping = &replica->snapshots.keeping;
    const uint64_t since = keeping->written + replica->backlog_bytes + replica->batch_bytes.size;
    return !keeping->measured || keeping->room.room > 0 || since + bytes < keeping->room.in_files;
}

uint64_t compact_volume_needed(const struct replica *replica)
{
    const struct log_room *seen = &replica->snapshots.keeping.seen;
    const uint64_t needed = STATE_TIMES * seen->snapshot_bytes;
    const uint64_t lacks = seen->reserve > seen->room ? seen->reserve - seen->room : 0;
    uint64_t own = 0;
    for (size_t i = 0; i < replica->snapshots.files_count; i++)
        own += replica->snapshots.files[i].bytes;
    if (replica->snapshots.take.state != TAKE_IDLE)
        own += seen->snapshot_bytes;
    return needed > seen->volume && seen->others < own + lacks + seen->volume / OVERHEAD_PARTS ? needed : 0;
}

bool compact_term_is_uncommitted(const struct replica *replica)
{
    const struct raft_effects *effects = &replica->effects;
    return replica->raft != NULL && effects->leader != 0 &&
           (replica_leads(replica) || replica->membering.told_commit <= effects->commit_index) &&
           raft_term_at(replica->raft, effects->commit_index) < effects->term;
}

bool compact_term_is_stalled(struct replica *replica)
{
    struct keeping *keeping = &replica->snapshots.keeping;
    const struct raft_effects *effects = &replica->effects;
    const bool lags = replica->raft != NULL && effects->leader != 0 && compact_refuses(replica) &&
                      raft_term_at(replica->raft, effects->commit_index) < effects->term;
    if (!lags && !compact_term_is_uncommitted(replica))
        return false;
    if (keeping->stalled_term != effects->term) {
        keeping->stalled_term = effects->term;
        keeping->stalled_at = replica->now.boot_ms;
    }
    const uint64_t patience_ms = STALLED_ELECTIONS * (uint64_t)replica->raft_options.election_timeout_ms;
    return replica->now.boot_ms >= keeping->stalled_at + patience_ms;
}

enum status compact_holds_removed(const struct replica *replica)
{
    const struct keeping *keeping = &replica->snapshots.keeping;
    return keeping->seen.unnamed != STATUS_OK ? keeping->seen.unnamed : keeping->room.unnamed;
}

static bool room_would_not_help(enum status unnamed)
{
    return unnamed != STATUS_OK && unnamed != STATUS_NO_SPACE;
}

bool compact_copy_fails(const struct replica *replica)
{
    return room_would_not_help(compact_holds_removed(replica));
}

bool compact_lacks_room(const struct replica *replica)
{
    const struct log_room *room = &replica->snapshots.keeping.room;
    return room->room < room->reserve;
}

bool compact_refuses(const struct replica *replica)
{
    const struct keeping *keeping = &replica->snapshots.keeping;
    const uint64_t lately = 2 * (uint64_t)replica->raft_options.election_timeout_ms;
    const bool refused = keeping->answered_at != 0 && replica->now.boot_ms < keeping->answered_at + lately;
    return compact_is_full(replica, 0) || refused;
}

bool compact_answers(struct replica *replica)
{
    struct keeping *keeping = &replica->snapshots.keeping;
    if (replica->now.boot_ms < keeping->answered_at + replica->raft_options.heartbeat_ms)
        return false;
    keeping->answered_at = replica->now.boot_ms;
    return true;
}

/* This node needs a leader's snapshot, and failed to store it. */
static bool yields(const struct replica *replica)
{
    const struct receiving *receive = &replica->snapshots.receive;
    return receive->failures > 0 && receive->file.index > replica->applied;
}

static bool is_old(const struct replica *replica)
{
    const struct keeping *keeping = &replica->snapshots.keeping;
    const struct log_room *room = &keeping->room;
    const bool late = replica->now.boot_ms >= keeping->measured_at + AGAIN_MS;
    if (keeping->failed)
        return late;
    const bool refused = keeping->answered_at != 0 && keeping->answered_at >= keeping->measured_at;
    const bool full = refused || compact_is_full(replica, keeping->lacked);
    return !keeping->measured || keeping->shrunk || keeping->written >= room->again ||
           room->snapshot != newest(replica)->index || room->yields != yields(replica) ||
           (late && (room->tight || full || keeping->written > 0)) || (full && keeping->written > 0);
}

/* The state may have grown since the newest snapshot, or there is none. How far zstd shrinks it, only that one tells. */
static uint64_t next_bytes(const struct replica *replica)
{
    const bool unknown = replica->snapshots.policy.zstd;
    return most(newest(replica)->bytes, unknown ? 0 : replica->machine.bytes);
}

/* Returns what the log thread needs to know to divide the room. */
static struct log_room ask_room(const struct replica *replica)
{
    const struct replica_snapshots *policy = &replica->snapshots.policy;
    const uint64_t past = most(policy->past_bytes, policy->past_snapshots * newest(replica)->bytes);
    return (struct log_room){.snapshot = newest(replica)->index,
                             .snapshot_bytes = next_bytes(replica),
                             .keep_bytes = policy->keep_bytes,
                             .lacked = replica->snapshots.keeping.lacked,
                             .yields = yields(replica),
                             .tends_past = policy->tends_past,
                             .past_bytes = replica->snapshots.take.no_room ? 0 : past};
}

static void measure(struct replica *replica)
{
    struct keeping *keeping = &replica->snapshots.keeping;
    if (keeping->measuring || replica->stopping || !is_old(replica))
        return;
    struct log_job *job = mem_zalloc(1, sizeof *job);
    job->type = LOG_JOB_MEASURE;
    job->room = ask_room(replica);
    keeping->measuring = true;
    keeping->shrunk = false;
    keeping->written = 0;
    log_submit(replica, job);
}

/* A leader must write the first entry of its term, and would end if it could not. */
static void tell_core(struct replica *replica)
{
    struct keeping *keeping = &replica->snapshots.keeping;
    const bool full = !compact_log_can_grow(replica, 0);
    if (full == keeping->log_full)
        return;
    keeping->log_full = full;
    if (full && compact_copy_fails(replica))
        LOG(LOG_WARN, "log", "this node does not campaign until it has put the removed file back");
    else if (full)
        LOG(LOG_WARN, "log",
            "the log has no room for another file, so this node does not campaign until there is room");
    struct raft_event event = {.type = RAFT_EVENT_LOG_FULL, .log_full = {.on = full}};
    replica_step(replica, &event);
}

static void see(struct keeping *keeping, const struct log_job *job)
{
    keeping->seen = job->room;
    snprintf(keeping->why_unnamed, sizeof keeping->why_unnamed, "%.399s", job->why);
}

static void measured(struct replica *replica, const struct log_job *job)
{
    struct keeping *keeping = &replica->snapshots.keeping;
    const struct log_room before = keeping->room;
    const bool was_full = before.room < before.reserve;
    const bool is_full = job->room.room < job->room.reserve;
    keeping->measuring = false;
    keeping->measured_at = replica->now.boot_ms;
    keeping->failed = job->status != STATUS_OK;
    if (keeping->failed)
        return; /* the last measurement is the best there is */
    keeping->measured = true;
    keeping->room = job->room;
    see(keeping, job);
    if (before.unnamed != STATUS_OK && !is_full)
        keeping->answered_at = 0; /* what it refused meanwhile was not too large */
    if (!compact_is_full(replica, keeping->lacked))
        keeping->lacked = 0;
    tell_core(replica); /* at once: the vote of a lone voter may be durable before the next turn */
    const bool fills =
        is_full && (!was_full || room_would_not_help(before.unnamed)) && !compact_copy_fails(replica);
    if (fills && compact_volume_needed(replica) != 0)
        LOG(LOG_ERROR, "log",
            "the disk is nearly full, and this node takes no more entries: the state has outgrown the volume of "
            "the "
            "data directory; enlarge it to %llu MiB or more",
            (unsigned long long)(compact_volume_needed(replica) >> 20) + 1);
    else if (fills)
        LOG(LOG_ERROR, "log",
            "the disk is nearly full, and this node takes no more entries: free %llu MiB on the volume of the data "
            "directory, or make it larger",
            (unsigned long long)((job->room.reserve - job->room.room) >> 20) + 1);
    if (was_full && !is_full) {
        LOG(LOG_INFO, "log", "%s: this node takes entries",
            room_would_not_help(before.unnamed) ? "the log can be written again" : "the disk has room again");
        keeping->handed_at = 0; /* the next time is another one */
    }
    if (before.tight && !job->room.tight)
        replica->snapshots.take.not_before = 0; /* what failed for want of room may be tried at once */
}

void compact_submit_look(struct replica *replica)
{
    enum { LOOKS_PER_LISTING = 20 }; /* the archive may have thousands of files */
    struct keeping *keeping = &replica->snapshots.keeping;
    struct log_job *job = mem_zalloc(1, sizeof *job);
    job->type = LOG_JOB_LOOK;
    job->room = ask_room(replica);
    job->room.tends_past &= !replica->stopping; /* that would list the directory */
    job->lists_foreign = keeping->looks++ % LOOKS_PER_LISTING == 0 || keeping->foreign_files[0] != 0;
    job->identity_missed = keeping->identity_missed;
    if (job->identity_missed > 0)
        job->identity = replica->identity;
    keeping->looking = true;
    log_submit(replica, job);
}

void replica_look_at_room(struct replica *replica)
{
    if (replica->snapshots.keeping.measured && !replica->snapshots.keeping.looking && !replica->stopping)
        compact_submit_look(replica);
}

void compact_looked(struct replica *replica, const struct log_job *job)
{
    struct keeping *keeping = &replica->snapshots.keeping;
    keeping->looking = false;
    keeping->identity_missed = job->identity_missed;
    if (job->lists_foreign)
        snprintf(keeping->foreign_files, sizeof keeping->foreign_files, "%.*s", (int)job->records.size,
                 job->records.size > 0 ? (const char *)job->records.data : "");
    if (job->status == STATUS_OK) {
        see(keeping, job);
        keeping->shrunk |= job->room.unnamed != keeping->room.unnamed;
    }
    if (job->status != STATUS_NOT_FOUND)
        return;
    char why[sizeof job->why + 160];
    snprintf(why, sizeof why,
             "%s while this node ran, so it can keep no promise: let the node join anew (tidelock members replace)",
             job->why);
    replica->env.fatal(replica->env.context, 78, why);
}

bool compact_looks_full(const struct replica *replica)
{
    const struct log_room *seen = &replica->snapshots.keeping.seen;
    return compact_refuses(replica) || compact_is_full(replica, replica->snapshots.keeping.lacked) ||
           seen->room < seen->reserve;
}

bool compact_wants_snapshot(const struct replica *replica)
{
    const struct keeping *keeping = &replica->snapshots.keeping;
    const struct log_room *room = &keeping->room;
    if (!keeping->measured || room->snapshot != newest(replica)->index)
        return false;
    /* A full node takes no entries, so the others may never become due. */
    if (room->gives != 0 && replica->applied >= room->gives)
        return true;
    const struct replica_snapshots *policy = &replica->snapshots.policy;
    uint64_t due = room->due;
    if (policy->padded != 0 && policy->bytes < due) /* padding that packing has left */
        due = least(due, most(policy->padded, PADDED_TIMES * most(policy->bytes, newest(replica)->bytes)));
    return room->after + keeping->written >= due + due / 2000 * replica->snapshots.take.stretch;
}

/* --- giving back -------------------------------------------------------------------------------------------------------------- */

/* Returns up to where entries may go, of those up to `index`: followers that fetch a snapshot need the others. */
static raft_index keep_for_followers(const struct replica *replica, raft_index index)
{
    for (size_t i = 0; i < replica->peers_count; i++) {
        raft_index pin = replica->peers[i].send.pin;
        if (pin != 0 && pin < index)
            index = pin;
    }
    return index;
}

/* Entries up to here may go. */
static raft_index wanted_no_more(const struct replica *replica)
{
    const struct snapshots *snapshots = &replica->snapshots;
    const struct log_room *room = &snapshots->keeping.room;
    const raft_index snapshot = newest(replica)->index;
    raft_index index = snapshot > snapshots->policy.keep ? snapshot - snapshots->policy.keep : 0;
    /* It has no snapshot to send in their place, and the only node with a state may lack them. */
    if (replica->rebuilding.lost && !room->tight)
        return 0;
    /* It may be about to end, as the others contradict these entries. It needs them to find that at each start. */
    if (replica->leadership.changes == 0 && !room->tight)
        return 0;
    index = most(index, room->keep_from);
    index = keep_for_followers(replica, index);
    index = most(index, room->lag_from);
    index = most(index, replica->lending.removed);
    return least(index, snapshot);
}

static void submit_compact(struct replica *replica)
{
    struct log_job *job = mem_zalloc(1, sizeof *job);
    job->type = LOG_JOB_COMPACT;
    job->last = replica->snapshots.compacted;
    replica->snapshots.compacting = true;
    log_submit(replica, job);
}

/* The core counts an entry as durable when it knows that a write is, and joins those that wait: it may know later than
 * the log. */
static bool is_durable(const struct replica *replica, raft_index index)
{
    struct raft_status status;
    if (index > replica->persisted_index)
        return false;
    raft_get_status(replica->raft, &status);
    return index <= status.durable_index;
}

/* First tells the core, so that no follower asks for entries that are about to go. Then the log gives them back, a
 * little at a time. */
void compact_turn(struct replica *replica)
{
    struct snapshots *snapshots = &replica->snapshots;
    if (replica_leads(replica))
        snapshots->keeping.lacked = 0; /* nobody will send that entry again */
    measure(replica);
    const raft_index index = wanted_no_more(replica);
    if (snapshots->leftovers && !snapshots->compacting && !replica->stopping) {
        snapshots->leftovers = false;
        submit_compact(replica);
    }
    if (index <= snapshots->compacted || snapshots->compacting || snapshot_receive_installs(replica) ||
        !is_durable(replica, index))
        return;
    snapshots->compacted = index;
    cache_forget(&replica->cache, index);
    struct raft_event event = {.type = RAFT_EVENT_COMPACTED, .compacted = {.index = index}};
    replica_step(replica, &event);
    submit_compact(replica);
}

void compact_installed(struct replica *replica, raft_index index)
{
    struct snapshots *snapshots = &replica->snapshots;
    snapshots->keeping.lacked = 0;
    if (index <= snapshots->compacted)
        return;
    snapshots->compacted = index;
    cache_forget(&replica->cache, index);
    if (!snapshots->compacting)
        submit_compact(replica);
}

void compact_done(struct replica *replica, const struct log_job *job)
{
    struct snapshots *snapshots = &replica->snapshots;
    if (job->type == LOG_JOB_MEASURE) {
        measured(replica, job);
        if (snapshots->uncompacted && !snapshots->compacting && !replica->stopping)
            submit_compact(replica);
        return;
    }
    snapshots->compacting = false;
    /* There may be room now: a full disk is looked at again at once. */
    if (job->status == STATUS_OK)
        snapshots->keeping.measured_at = 0;
    const bool failed_before = snapshots->uncompacted;
    snapshots->uncompacted = job->status != STATUS_OK;
    if (job->status != STATUS_OK && !failed_before)
        LOG(LOG_WARN, "snapshot", "the log could not be compacted: %s; this node keeps it, and tries again",
            job->why);
    else if (job->more)
        submit_compact(replica);
}
