/* replica/log/maintain.c - what the log needs once a turn. */
#include "replica/log/log.h"

#include "base/memory.h"
#include "base/trace.h"
#include "replica/replica_private.h"
#include "replica/shared/questions.h"
#include "replica/shared/shared.h"

enum {
    NOTE_MS = 5000, /* between two notes of what is committed */
    IDLE_MS = 100,  /* without a write; then the note need not wait for NOTE_MS */
    READ_PART = 16, /* of the cache is for entries that everybody has */
    REST_PART = 256 /* the same, at rest */
};

/* Saves the commit index. Only that file shows that the last frames were written, should the disk lose them. No timer runs
 * for it: the next heartbeat brings a turn. */
static void note_committed(struct replica *replica)
{
    struct log_writer *log = &replica->log;
    const uint64_t now = replica->now.boot_ms;
    if (log->write_out != NULL || log->noting || replica->core.effects.commit_index <= log->noted ||
        (now < log->noted_at + NOTE_MS && now < log->written_at + IDLE_MS))
        return;
    const struct committed_entry committed = committed_now(replica);
    if (committed.index <= log->noted)
        return;
    struct log_job *job = mem_zalloc(1, sizeof *job);
    job->type = LOG_JOB_COMMITTED;
    job->committed = committed;
    log->noting = true;
    log->noted = committed.index;
    log->noted_at = now;
    log_submit(replica, job);
}

/* Drops most of what this node has written and applied, and all members have: it is seldom read again. So the next
 * entries come into memory that was just in use. */
static void forget_read(struct replica *replica, size_t kept)
{
    struct raft_status status;
    if (replica->log.cache.bytes <= kept || replica->core.raft == NULL)
        return;
    raft_get_status(replica->core.raft, &status);
    raft_index index = replica->applier.next - 1;
    if (replica->log.persisted_index < index)
        index = replica->log.persisted_index;
    for (size_t i = 0; i < status.peers_count; i++)
        if (status.peers[i].match_index < index)
            index = status.peers[i].match_index;
    cache_shrink(&replica->log.cache, index, kept);
}

size_t log_rest(struct replica *replica)
{
    const size_t before = replica->log.cache.bytes;
    forget_read(replica, replica->log.cache.bytes_max / REST_PART);
    chains_forget(&replica->log.chains, replica->compaction.index);
    job_memory_free_spares(replica);
    return before - replica->log.cache.bytes + cache_free_spares(&replica->log.cache);
}

void log_maintain(struct replica *replica)
{
    forget_read(replica, replica->log.cache.bytes_max / READ_PART);
    log_submit_write(replica);
    log_send_wanted(replica);
    note_committed(replica);
    uint64_t bound = replica->core.options.election_timeout_ms;
    if (replica->log.write_out != NULL && !replica->log.hang_reported && replica->core.raft != NULL &&
        replica->now.boot_ms - replica->log.write_since > bound) {
        replica->log.hang_reported = true;
        LOG(LOG_WARN, "log", "the disk has not answered a write for %llu ms", (unsigned long long)bound);
    }
}
