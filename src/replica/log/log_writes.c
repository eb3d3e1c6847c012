/* replica/log/log_writes.c - writes of the log.
 *
 * Records that arrive while a write is in progress form the next one. It is offered to the log thread, so that the disk
 * does not wait for the loop between two writes. The node may also begin it beside the first; they end in their order.
 * Until it is begun, it is taken back for more records. A cut begins a write of its own, so that it is durable before
 * anything is appended after it.
 */
#include "replica/log/log.h"

#include "base/check.h"
#include "base/memory.h"
#include "base/memory_budget.h"
#include "base/trace.h"
#include "replica/replica_private.h"
#include "replica/shared/configurations.h"
#include "replica/shared/formation.h"
#include "replica/shared/health.h"
#include "replica/shared/log_cache.h"
#include "replica/shared/recorder.h"
#include "replica/shared/shared.h"
#include "replica/shared/spans.h"

void log_submit(struct replica *replica, struct log_job *job)
{
    replica->log.jobs++;
    replica->env.log(replica->env.context, job);
}

static struct log_job *queue_pop(struct replica *replica)
{
    struct log_job *job = replica->log.queue_first;
    replica->log.queue_first = job->next;
    if (replica->log.queue_first == NULL)
        replica->log.queue_last = NULL;
    job->next = NULL;
    job->write.records = job->parts;
    return job;
}

static void note_out(struct replica *replica, struct log_job *job)
{
    replica->log.write_out = job;
    replica->log.write_since = replica->now.boot_ms;
    replica->log.hang_reported = false;
}

/* True if the thread may begin this write before the replica knows that the last one is durable. Writes that change which
 * entries can be read from the disk, or that publish a snapshot, wait for that. So do those behind a snapshot: if it is
 * not published, the log has no place for them. */
static bool may_offer(const struct replica *replica, const struct log_job *job)
{
    return replica->env.log_next != NULL && replica->log.write_next == NULL &&
           replica->log.write_out->publish == 0 && job->write.cut_from == 0 && !job->write.reset &&
           job->publish == 0;
}

void log_submit_write(struct replica *replica)
{
    if (replica->log.queue_first == NULL)
        return;
    if (replica->log.write_out == NULL) {
        note_out(replica, queue_pop(replica));
        log_submit(replica, replica->log.write_out);
    } else if (may_offer(replica, replica->log.queue_first)) {
        replica->log.write_next = queue_pop(replica);
        replica->log.jobs++;
        replica->env.log_next(replica->env.context, replica->log.write_next);
    }
}

/* Puts the offered write back to the head of the queue, unless the thread has begun it. */
static void take_back(struct replica *replica)
{
    struct log_job *job = replica->log.write_next;
    if (job == NULL || !replica->env.log_back(replica->env.context))
        return;
    replica->log.write_next = NULL;
    replica->log.jobs--;
    job->next = replica->log.queue_first;
    replica->log.queue_first = job;
    if (replica->log.queue_last == NULL)
        replica->log.queue_last = job;
}

/* The job that takes the next write: the youngest that waits, if it may be added to. */
static struct log_job *open_job(struct replica *replica, bool cut)
{
    if (replica->log.queue_last == NULL && !cut)
        take_back(replica);
    struct log_job *job = replica->log.queue_last;
    if (job != NULL && !cut && job->bytes < LOG_JOB_BYTES_MAX)
        return job;
    job = job_memory_log(replica, LOG_JOB_WRITE);
    if (replica->log.queue_last != NULL)
        replica->log.queue_last->next = job;
    else
        replica->log.queue_first = job;
    replica->log.queue_last = job;
    return job;
}

/* Gives the job the youngest chunk of the cache, and notes what its entries say. */
static void add_records(struct replica *replica, struct log_job *job, raft_index first, raft_index last)
{
    struct chunk *chunk = cache_find(&replica->log.cache, first);
    CHECK(chunk != NULL);
    CHECK_EQ(chunk->first, first);
    CHECK_EQ(chunk->last, last);
    struct entry entry = {0};
    for (struct slice rest = buffer_slice(&chunk->bytes); rest.size > 0;
         rest.data += entry.size, rest.size -= entry.size) {
        CHECK(entry_peek(rest, &entry) == STATUS_OK);
        chains_put(&replica->log.chains, entry.index, entry.chain);
        (entry.kind == ENTRY_TIME ? clock_set : clock_seen)(replica, entry.stamp_ms);
        log_note(replica, &entry);
    }
    if (replica->spans != NULL)
        spans_log_appended(replica, buffer_slice(&chunk->bytes));
    replica->log.last_index = last;
    replica->log.last_chain = entry.chain;
    if (job->write.records_count == 0)
        job->write.first = first;
    job->write.last = last;
    log_job_add(job, chunk, chunk_records(chunk, first, last));
    replica->log.backlog_bytes += job->parts[job->write.records_count - 1].size;
}

/* Puts an entry that this node makes into the cache. */
static void make_record(struct replica *replica, struct entry *entry)
{
    struct chunk *chunk =
        cache_begin(&replica->log.cache, entry->index, entry->index, entry_size(entry->payload.size));
    entry_encode(&chunk->bytes, entry, replica->log.last_chain);
    cache_end(&replica->log.cache, chunk);
}

static void make_noop(struct replica *replica, const struct raft_write *write)
{
    replica->log.unapplied_since.index = 0; /* what waited when this node led before tells nothing of now */
    clock_lead(replica);
    struct entry entry = {
        .index = write->first, .term = write->append_term, .stamp_ms = clock_stamp(replica), .kind = ENTRY_NOOP};
    make_record(replica, &entry);
}

/* A configuration that the core appends: the core's fields, and the known attributes of the members. */
static void make_configuration(struct replica *replica, const struct raft_write *write)
{
    struct buffer payload = {0};
    members_compose(replica, write->first, &payload);
    struct entry entry = {.index = write->first,
                          .term = write->append_term,
                          .stamp_ms = clock_stamp(replica),
                          .kind = ENTRY_CONFIGURATION,
                          .payload = buffer_slice(&payload)};
    make_record(replica, &entry);
    buffer_close(&payload);
}

/* Takes the new ones among a message's records; they were checked when it came (link.c). */
static void take_records(struct replica *replica, const struct raft_write *write, const struct message *message)
{
    struct slice rest = message->records;
    struct entry entry;
    for (;; rest.data += entry.size, rest.size -= entry.size) {
        CHECK(entry_peek(rest, &entry) == STATUS_OK);
        if (entry.index >= write->first)
            break;
    }
    (void)cache_append(&replica->log.cache, rest, write->first, write->last);
}

/* A snapshot takes its place in the log (§7): its file counts from this write on. Reset: nothing of the log fits it. */
static void take_base(struct replica *replica, struct log_job *job, const struct raft_write *write)
{
    const struct snapshot_head *head = &replica->snapshots.receive.head;
    CHECK_EQ(head->index, write->base_index);
    job->publish = write->base_index;
    members_installed(replica, write->base_index, head->configuration_index,
                      buffer_slice(&replica->snapshots.receive.configuration), write->reset);
    if (!write->reset)
        return;
    job->write.reset = true;
    job->write.base =
        (struct storage_base){.index = write->base_index, .term = write->base_term, .chain = head->chain};
    chains_reset(&replica->log.chains, write->base_index, head->chain);
    cache_close(&replica->log.cache);
    skip_cut(replica, 1);
    log_cut_notes(replica, write->base_index);
    replica->notes.last_token = write->base_index; /* the snapshot may change tokens */
    replica->log.last_index = write->base_index;
    replica->log.last_chain = head->chain;
    clock_set(replica, head->stamp_ms);
    if (replica->log.persisted_index > write->base_index)
        replica->log.persisted_index = write->base_index;
}

void log_take_effects(struct replica *replica, const struct raft_write *write, const struct message *message)
{
    if (write->number == 0)
        return;
    struct log_job *job = open_job(replica, write->cut_from != 0 || write->base_index != 0);
    job->number = write->number;
    if (write->vote) {
        job->write.vote = true;
        job->write.term = write->term;
        job->write.voted_for = write->voted_for;
    }
    if (replica->spans != NULL && (write->cut_from != 0 || write->reset))
        spans_log_cut(replica, write->reset ? 1 : write->cut_from);
    if (write->cut_from != 0) {
        /* This node cannot tell whether these entries were committed. If it knew, it would exit (link_end_contradicted). */
        LOG(LOG_INFO, "log",
            "this node drops entries %llu to %llu, which conflict with the leader's log; they were never "
            "acknowledged, unless other voters have lost the end of their logs (tidelock help repair)",
            (unsigned long long)write->cut_from, (unsigned long long)replica->log.last_index);
        job->write.cut_from = write->cut_from;
        cache_cut(&replica->log.cache, write->cut_from);
        skip_cut(replica, write->cut_from);
        log_cut_notes(replica, write->cut_from - 1);
        members_cut(replica, write->cut_from);
        replica->log.last_index = write->cut_from - 1;
        if (replica->log.persisted_index >= write->cut_from)
            replica->log.persisted_index = write->cut_from - 1;
    }
    if (write->base_index != 0)
        take_base(replica, job, write);
    if (write->source == RAFT_APPEND_NONE)
        return;
    /* Entries behind a cut of an older chunk can leave the cache with a gap at its end: it begins anew then. */
    if (replica->log.cache.count > 0 && cache_last(&replica->log.cache) + 1 != write->first)
        cache_close(&replica->log.cache);
    if (write->source == RAFT_APPEND_NOOP)
        make_noop(replica, write);
    else if (write->source == RAFT_APPEND_CONFIGURATION)
        make_configuration(replica, write);
    else if (write->source == RAFT_APPEND_PROPOSAL)
        requests_encode_batch(replica, write);
    else
        take_records(replica, write, message);
    add_records(replica, job, write->first, write->last);
}

void log_write_formation(struct replica *replica)
{
    struct entry entry = {.index = replica->formation.formed_at,
                          .term = replica->formation.formed_in,
                          .stamp_ms = replica->clock.stamp,
                          .kind = ENTRY_CONFIGURATION,
                          .payload = buffer_slice(&replica->formation.set)};
    make_record(replica, &entry);
    struct log_job *job = open_job(replica, false);
    job->write.vote = true;
    job->write.term = entry.term;
    add_records(replica, job, entry.index, entry.index);
    replica->log.formation_writing = true;
    log_submit_write(replica);
}

static void submit_identity(struct replica *replica, bool drop_bundles, bool drop_moved)
{
    struct log_job *job = mem_zalloc(1, sizeof *job);
    job->type = LOG_JOB_IDENTITY;
    job->identity = replica->identity;
    job->drop_bundles = drop_bundles;
    job->drop_moved = drop_moved;
    replica->log.identity_saving++;
    log_submit(replica, job);
}

void log_submit_identity(struct replica *replica, bool drop_bundles)
{
    submit_identity(replica, drop_bundles, false);
}

void log_drop_moved_file(struct replica *replica)
{
    submit_identity(replica, false, true);
}

void log_written(struct replica *replica, const struct log_job *job)
{
    recorder_written(replica);
    health_written(replica);
    take_back(replica);
    note_out(replica, replica->log.write_next); /* the thread has begun it; NULL: none */
    replica->log.write_next = NULL;
    replica->log.written_at = replica->now.boot_ms;
    replica->log.backlog_bytes -= job->bytes;
    if (job->write.records_count > 0)
        replica->log.persisted_index =
            job->write.last < replica->log.last_index ? job->write.last : replica->log.last_index;
    if (job->write.reset)
        replica->log.persisted_index =
            job->write.records_count > 0 ? job->write.last : job->write.base.index; /* nothing before it is there */
    for (const struct log_job *next = replica->log.queue_first; next != NULL; next = next->next)
        if (next->write.cut_from != 0 && replica->log.persisted_index >= next->write.cut_from)
            replica->log.persisted_index = next->write.cut_from - 1; /* the entries there will be replaced */
    if (replica->identity.joined && !replica->identity.begun && replica->log.persisted_index > 0 &&
        !replica->log.identity_saving) {
        replica->identity.begun = true;
        log_submit_identity(replica, false);
    }
}

void log_write_refused(struct replica *replica, struct log_job *job)
{
    if (job != replica->log.write_out) { /* the thread began it behind the one that was refused first */
        log_job_free(job);
        return;
    }
    take_back(replica);
    replica->log.write_next = NULL;
    job->next = replica->log.queue_first;
    replica->log.queue_first = job;
    if (replica->log.queue_last == NULL)
        replica->log.queue_last = job;
}

bool log_is_stuck(const struct replica *replica)
{
    return replica->log.write_out != NULL && replica->log.write_out == replica->log.queue_first;
}

bool log_find_chain(const struct replica *replica, raft_index index, raft_term term, uint64_t *chain)
{
    return index > 0 && index <= replica->log.last_index && raft_term_at(replica->core.raft, index) == term &&
           chains_find(&replica->log.chains, index, chain);
}

/* --- changes of the identity --- */

void log_pin_founders(struct replica *replica, struct buffer *set)
{
    for (size_t i = 0; i < replica->identity.members_count; i++) {
        if (replica->peers.list[i].member.incarnation == 0)
            return;
        replica->identity.members[i].incarnation = replica->peers.list[i].member.incarnation;
    }
    buffer_clear(set);
    formation_pack_set(replica->identity.members, replica->identity.members_count, set);
    replica->identity.cluster_id = formation_cluster_id(buffer_slice(set));
    replica->identity.formation = FORMATION_PINNED;
    LOG(LOG_INFO, "formation", "all %zu members are known: they form cluster %016llx",
        replica->identity.members_count, (unsigned long long)replica->identity.cluster_id);
    log_submit_identity(replica, false);
}

void log_save_formed(struct replica *replica)
{
    replica->log.formation_writing = false;
    replica->identity.formation = FORMATION_FORMED;
    log_submit_identity(replica, false);
}

void log_save_has_peers(struct replica *replica)
{
    replica->identity.is_alone = false;
    log_submit_identity(replica, false);
}

void log_save_displaced(struct replica *replica, uint64_t cluster)
{
    replica->identity.displaced_by = cluster;
    log_submit_identity(replica, false);
}

void log_save_lease(struct replica *replica, uint64_t lease_ms)
{
    replica->identity.lease_ms = lease_ms;
    log_submit_identity(replica, false);
}

void log_note_lost_tail(struct replica *replica, struct identity_owed tail)
{
    if (identity_owed_before(replica->identity.owed, tail))
        replica->identity.owed = tail;
}

void log_tail_recovered(struct replica *replica)
{
    replica->identity.owed = (struct identity_owed){0};
    /* The node may have applied those entries before the damage. */
    replica->notes.last_token_at_start = replica->notes.last_token;
    log_submit_identity(replica, false);
}

/* --- the part as a whole --- */

void log_job_returned(struct replica *replica, const struct log_job *job)
{
    replica->log.jobs--;
    if (job->type == LOG_JOB_COMMITTED)
        replica->log.noting = false;
    if (job->type == LOG_JOB_IDENTITY)
        replica->log.identity_saving--;
}

void log_writer_init(struct replica *replica, const struct replica_options *options, struct storage *storage)
{
    struct log_writer *log = &replica->log;
    replica->identity = options->identity;
    log->cache.bytes_max = options->cache_bytes > 0 ? options->cache_bytes : memory_share(MEMORY_LOG);
    if (storage == NULL)
        return;
    log->last_index = log->persisted_index = storage_last_index(storage);
    log->last_chain = storage_last_chain(storage);
    log->chains = storage_take_chains(storage);
}

void log_writer_free(struct replica *replica)
{
    while (replica->log.queue_first != NULL)
        log_job_free(queue_pop(replica));
    cache_close(&replica->log.cache);
    chains_close(&replica->log.chains);
}

void log_writer_check_invariants(const struct replica *replica)
{
    const struct log_writer *log = &replica->log;
    CHECK(log->persisted_index <= log->last_index && cache_last(&log->cache) <= log->last_index);
    CHECK(log->write_next == NULL || log->write_out != NULL);
    CHECK((log->queue_first == NULL) == (log->queue_last == NULL));
    CHECK(log->identity_saving + log->noting <= log->jobs);
}
