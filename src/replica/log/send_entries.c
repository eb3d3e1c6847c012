/* replica/log/send_entries.c - AppendEntries to followers: entries from the cache, or read back from the disk. */
#include "replica/log/log.h"

#include "base/check.h"
#include "base/memory.h"
#include "replica/disk_space/disk_space.h"
#include "replica/replica_private.h"
#include "replica/shared/health.h"
#include "replica/shared/log_cache.h"
#include "replica/shared/questions.h"
#include "replica/shared/shared.h"

enum { ATTACH_PARTS_MAX = 48 };
/* A follower answers only whole frames, and heartbeats wait behind them, so a frame must cross a slow link quickly. */
enum { FRAME_BYTES = 128 * 1024 };

static bool operator_awaits_transfer(const struct replica *replica)
{
    for (uint32_t i = 0; i < replica->requests.capacity; i++)
        if (replica->requests.slots[i].state == REQUEST_TRANSFER)
            return true;
    return replica->change.transferring && !replica->change.by_policy;
}

/* True if only a priority or a policy prefers the successor, and this leader could go on serving. */
static bool transfer_is_optional(struct replica *replica)
{
    const struct peer *self = replica_peer(replica, replica->identity.id);
    const bool can_serve = self != NULL && members_votes(self) && health_own(replica) == DOWN_NOT &&
                           raft_get_standing(replica->core.raft, replica->identity.id) == RAFT_ABLE;
    const bool is_by_policy = replica->change.transferring && replica->change.by_policy;
    return can_serve && (replica->core.transfers_unasked || is_by_policy);
}

bool log_send_raft(struct replica *replica, struct message *message, const struct slice *records, size_t count)
{
    const struct raft_append_entries *append = &message->raft.append_entries;
    struct peer *peer = replica_peer(replica, message->raft.to);
    if (peer == NULL)
        return false;
    digest_attach(replica, peer, message);
    disk_space_attach(replica, message);
    if (message->raft.type == RAFT_APPEND_RESPONSE) {
        message->raft.append_response.wants_commits = replica_has_streams(replica);
        message->disk.hung = health_own(replica) == DOWN_DISK;
        message->disk.slow = health_is_slow(replica);
        message->applies_next = replica->applier.applied + 1;
    }
    if (message->raft.type == RAFT_TIMEOUT_NOW) {
        message->is_automatic = !operator_awaits_transfer(replica);
        message->is_optional = message->is_automatic && transfer_is_optional(replica);
        message->transfer = replica->core.transfers;
    }
    if (message->raft.type == RAFT_APPEND_ENTRIES)
        (void)log_find_chain(replica, append->prev_log_index, append->prev_log_term, &message->prev_chain);
    return link_send_message(replica, message->raft.to, message, records, count);
}

static void say_sent(struct replica *replica, node_id peer, uint32_t epoch, raft_index last, size_t bytes)
{
    struct raft_event event = {.type = RAFT_EVENT_SENT,
                               .sent = {.peer = peer, .epoch = epoch, .last = last, .bytes = (uint32_t)bytes}};
    replica_step(replica, &event);
}

/* Takes records from the cache, from `first` on, as many as fit. Returns the last one's index; 0: not in the cache. */
static raft_index attach(struct replica *replica, raft_index first, raft_index last, size_t bytes_max,
                         struct slice *parts, size_t *count, size_t *bytes)
{
    raft_index next = first;
    *count = 0;
    *bytes = 0;
    while (next <= last && *count < ATTACH_PARTS_MAX) {
        const struct chunk *chunk = cache_find(&replica->log.cache, next);
        if (chunk == NULL)
            break;
        raft_index until = chunk->last < last ? chunk->last : last;
        size_t start = chunk->offsets[next - chunk->first];
        const bool whole = *bytes + chunk_records(chunk, next, until).size <= bytes_max;
        raft_index fit = whole ? until : next - 1;
        while (fit < until &&
               (*bytes + (chunk->offsets[fit + 1 - chunk->first + 1] - start) <= bytes_max || fit < first))
            fit++;
        if (fit < next)
            break;
        parts[*count] = chunk_records(chunk, next, fit);
        *bytes += parts[(*count)++].size;
        next = fit + 1;
        if (fit < until)
            break;
    }
    return next > first ? next - 1 : 0;
}

/* The core asks for nothing more until it hears SENT, so a message that cannot go now is tried again. The latest one
 * counts, for it asks anew after a loss or a refusal, while an earlier one may still wait for the disk. */
static void want(struct peer *peer, const struct raft_message *raft)
{
    peer->replication.append_blocked = true;
    peer->replication.blocked_append = *raft;
}

/* The records of an AppendEntries that are yet to be sent. */
struct unsent_records {
    struct slice *parts; /* each has whole records */
    size_t count;
};

/* Moves records from `unsent` to `frame`: at least one, and then as many as fit. Returns the number of parts, and in
 * `*last` the last entry. */
static size_t take_frame(struct unsent_records *unsent, struct slice *frame, struct entry *last)
{
    size_t count = 0;
    size_t bytes = 0;
    for (; unsent->count > 0; unsent->parts++, unsent->count--) {
        struct slice *part = unsent->parts;
        frame[count++] = slice_make(part->data, 0);
        while (part->size > 0) {
            struct entry entry;
            CHECK(entry_peek(*part, &entry) == STATUS_OK);
            if (bytes > 0 && bytes + entry.size > FRAME_BYTES)
                return count;
            *last = entry;
            *part = slice_make(part->data + entry.size, part->size - entry.size);
            frame[count - 1].size += entry.size;
            bytes += entry.size;
        }
    }
    return count;
}

/* Sends the entries up to `last`, which have `bytes`, as far as the link takes them, and tells the core. To the core
 * several frames are one message, so its window and the reads from the disk keep their size. False: nothing was sent. */
static bool send_records(struct replica *replica, const struct raft_message *raft, raft_index last,
                         struct unsent_records unsent, size_t bytes)
{
    struct message message = {.type = MESSAGE_RAFT, .raft = *raft};
    struct raft_append_entries *append = &message.raft.append_entries;
    size_t sent_bytes = 0;
    while (bytes - sent_bytes > FRAME_BYTES) {
        struct slice frame[ATTACH_PARTS_MAX];
        struct entry entry = {0};
        const size_t count = take_frame(&unsent, frame, &entry);
        append->last_index = entry.index;
        if (!log_send_raft(replica, &message, frame, count)) {
            unsent.count = 0;
            break;
        }
        for (size_t i = 0; i < count; i++)
            sent_bytes += frame[i].size;
        append->prev_log_index = entry.index;
        append->prev_log_term = entry.term;
        message.prev_chain = entry.chain;
    }
    append->last_index = last;
    if (unsent.count > 0 && log_send_raft(replica, &message, unsent.parts, unsent.count))
        say_sent(replica, raft->to, append->epoch, last, bytes);
    else if (sent_bytes > 0)
        say_sent(replica, raft->to, append->epoch, append->prev_log_index, sent_bytes);
    else
        return false;
    return true;
}

void log_send_append(struct replica *replica, struct raft_message *raft)
{
    struct raft_append_entries *append = &raft->append_entries;
    struct peer *peer = replica_peer(replica, raft->to);
    if (peer == NULL || peer->contact.out == NULL)
        return; /* PEER_UP makes the core ask anew */
    if (append->last_index == append->prev_log_index) {
        struct message message = {.type = MESSAGE_RAFT, .raft = *raft};
        (void)log_send_raft(replica, &message, NULL, 0);
        return;
    }
    peer->replication.append_blocked = false; /* drops the earlier message: the core has changed its mind */
    /* Messages gather until the turn, and this log may be another leader's by then: an entry of that does not follow
     * what this message says of the one before it. */
    if (!raft_is_current(replica->core.raft, raft))
        return;
    struct slice parts[ATTACH_PARTS_MAX];
    size_t count = 0;
    size_t bytes = 0;
    raft_index first = append->prev_log_index + 1;
    raft_index last = attach(replica, first, append->last_index, append->bytes_max, parts, &count, &bytes);
    if (last != 0) {
        if (!send_records(replica, raft, last, (struct unsent_records){parts, count}, bytes))
            want(peer, raft);
        return;
    }
    if (first <= replica->compaction.index) {
        say_sent(replica, raft->to, append->epoch, append->prev_log_index, 0); /* a snapshot stands for them now */
        return;
    }
    if (peer->replication.reading || first > replica->log.persisted_index) {
        want(peer, raft);
        return;
    }
    struct log_job *job = mem_zalloc(1, sizeof *job);
    job->type = LOG_JOB_READ;
    job->for_peer = raft->to;
    job->epoch = append->epoch;
    job->append = *raft;
    job->first = first;
    job->last =
        append->last_index < replica->log.persisted_index ? append->last_index : replica->log.persisted_index;
    job->bytes_max = append->bytes_max < READ_BYTES_MAX ? append->bytes_max : READ_BYTES_MAX;
    peer->replication.reading = true;
    log_submit(replica, job);
}

void log_send_read(struct replica *replica, struct log_job *job)
{
    struct peer *peer = replica_peer(replica, job->for_peer);
    if (peer == NULL)
        return;
    peer->replication.reading = false;
    if (!raft_is_current(replica->core.raft, &job->append) || peer->replication.append_blocked)
        return;
    struct slice records = buffer_slice(&job->records);
    if (!send_records(replica, &job->append, job->got, (struct unsent_records){&records, 1}, records.size) &&
        peer->contact.out != NULL)
        want(peer, &job->append);
}

void log_send_wanted(struct replica *replica)
{
    for (size_t i = 0; i < replica->peers.count; i++) {
        struct peer *peer = &replica->peers.list[i];
        if (!peer->replication.append_blocked || peer->replication.reading)
            continue;
        struct raft_message wanted = peer->replication.blocked_append;
        peer->replication.append_blocked = false;
        log_send_append(replica, &wanted);
    }
}

static void send_message(struct replica *replica, struct raft_message *raft, outbox_offer_fn *offer)
{
    if (raft->type == RAFT_APPEND_ENTRIES) {
        log_send_append(replica, raft);
        return;
    }
    struct message message = {.type = MESSAGE_RAFT, .raft = *raft};
    if (raft->type == RAFT_INSTALL_SNAPSHOT && !offer(replica, &message))
        return;
    (void)log_send_raft(replica, &message, NULL, 0);
}

void outbox_drain(struct replica *replica, outbox_offer_fn *offer)
{
    struct outbox *outbox = &replica->core.outbox;
    struct outbox *held = &replica->core.held;
    size_t kept = 0;
    for (size_t i = 0; i < held->count; i++) {
        if (held->list[i].after_write <= replica->log.persisted)
            outbox_add(outbox, &held->list[i]);
        else
            held->list[kept++] = held->list[i];
    }
    held->count = kept;
    for (size_t i = 0; i < outbox->count; i++) {
        struct raft_message message = outbox->list[i];
        if (message.after_write > replica->log.persisted)
            outbox_add(held, &message);
        else
            send_message(replica, &message, offer);
    }
    outbox->count = 0;
}
