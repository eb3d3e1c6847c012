/* tools/sim/cluster/invariant_checker.c - see tools/sim/cluster/invariant_checker.h. */
#include "tools/sim/cluster/invariant_checker_private.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/memory.h"
#include "wire/pack.h"

enum { DUE_MAX = 50 };

struct invariant_checker *checker_new(uint32_t nodes)
{
    CHECK(nodes <= WITNESS_NODES_MAX);
    struct invariant_checker *checker = mem_zalloc(1, sizeof *checker);
    checker->nodes = nodes;
    for (uint32_t i = 0; i < nodes; i++)
        checker->seen[i].id = i + 1;
    return checker;
}

void checker_free(struct invariant_checker *checker)
{
    for (uint32_t i = 0; i < checker->nodes; i++) {
        mem_free(checker->seen[i].terms);
        mem_free(checker->seen[i].lost);
    }
    mem_free(checker->facts);
    mem_free(checker->leaders);
    mem_free(checker->committed);
    mem_free(checker);
}

const char *checker_broken(const struct invariant_checker *checker)
{
    return checker->broken[0] != 0 ? checker->broken : NULL;
}

void checker_break(struct invariant_checker *checker, const char *what, uint64_t a, uint64_t b)
{
    if (checker->broken[0] == 0 && !checker->dismissed)
        snprintf(checker->broken, sizeof checker->broken, "%s (%llu, %llu)", what, (unsigned long long)a,
                 (unsigned long long)b);
}

void checker_break_text(struct invariant_checker *checker, const char *what)
{
    if (checker->broken[0] == 0 && !checker->dismissed)
        snprintf(checker->broken, sizeof checker->broken, "%s", what);
}

void *checker_grown(void *list, size_t *capacity, uint64_t index, size_t size)
{
    if (index < *capacity)
        return list;
    size_t more = (size_t)index * 2 + 64;
    list = mem_realloc(list, more * size);
    memset((char *)list + *capacity * size, 0, (more - *capacity) * size);
    *capacity = more;
    return list;
}

/* --- the truth about entries (Log Matching, §5.3) ------------------------------------------------------------------------ */

static struct fact *place_of(struct invariant_checker *checker, raft_index index, raft_term term)
{
    uint64_t both[2] = {index, term};
    size_t at = (size_t)hash64(both, sizeof both) & (checker->facts_capacity - 1);
    while (checker->facts[at].index != 0 && (checker->facts[at].index != index || checker->facts[at].term != term))
        at = (at + 1) & (checker->facts_capacity - 1);
    return &checker->facts[at];
}

static void grow_facts(struct invariant_checker *checker)
{
    struct fact *old = checker->facts;
    size_t count = checker->facts_capacity;
    checker->facts_capacity = count == 0 ? 1024 : count * 2;
    checker->facts = mem_zalloc(checker->facts_capacity, sizeof *checker->facts);
    for (size_t i = 0; i < count; i++)
        if (old[i].index != 0)
            *place_of(checker, old[i].index, old[i].term) = old[i];
    mem_free(old);
}

/* An entry is durable in some log: at its (index, term) there must never be another. (In memory alone there may: a
 * cluster of one leads before its vote is durable, and after a crash leads the same term again.) */
static void learn(struct invariant_checker *checker, raft_index index, raft_term term, uint64_t chain)
{
    if (checker->facts_count * 2 >= checker->facts_capacity)
        grow_facts(checker);
    struct fact *fact = place_of(checker, index, term);
    if (fact->index == 0) {
        *fact = (struct fact){.index = index, .term = term, .chain = chain};
        checker->facts_count++;
    } else if (fact->chain != chain) {
        checker_break(checker, "log matching: two entries with one index and term", index, term);
    }
}

raft_term checker_durable_term(const struct seen *seen, raft_index index)
{
    return index == 0 || index > seen->durable ? 0 : seen->terms[index];
}

static void set_durable(struct seen *seen, raft_index index, raft_term term)
{
    seen->terms = checker_grown(seen->terms, &seen->terms_capacity, index, sizeof *seen->terms);
    seen->terms[index] = term;
    seen->durable = index;
}

/* --- the log ------------------------------------------------------------------------------------------------------------------ */

void checker_submitted(struct invariant_checker *checker, uint32_t number, const struct log_job *job)
{
    const struct seen *seen = &checker->seen[number];
    if (job->type != LOG_JOB_WRITE)
        return;
    const raft_index cut = job->write.cut_from;
    if (cut != 0 && seen->looked && seen->role == RAFT_LEADER && job->write.term <= seen->term && !job->write.vote)
        checker_break(checker, "leader append-only: a leader cuts its log", number + 1, cut);
    if (cut != 0 && cut <= checker->committed_last &&
        checker_durable_term(seen, cut) == checker->committed[cut].term)
        checker_break(checker, "a committed entry is cut", number + 1, cut);
}

/* The log begins after `base` now: before it stands what was committed. */
static void begin_after(struct invariant_checker *checker, struct seen *seen, const struct storage_base *base)
{
    if (base->index > checker->committed_last || checker->committed[base->index].term != base->term) {
        checker_break(checker, "a snapshot stands for what is not committed: index, term", base->index, base->term);
        return;
    }
    for (raft_index index = 1; index <= base->index; index++)
        set_durable(seen, index, checker->committed[index].term);
    learn(checker, base->index, base->term, base->chain);
}

static void keep_write(struct invariant_checker *checker, struct seen *seen, const struct log_job *job)
{
    if (job->write.vote) {
        seen->vote_term = job->write.term;
        seen->voted_for = job->write.voted_for;
    }
    if (job->write.cut_from != 0 && job->write.cut_from <= seen->durable)
        seen->durable = job->write.cut_from - 1;
    if (job->write.reset)
        begin_after(checker, seen, &job->write.base);
    for (size_t i = 0; i < job->write.records_count; i++) {
        struct slice rest = job->parts[i];
        struct entry entry;
        for (; rest.size > 0; rest.data += entry.size, rest.size -= entry.size) {
            CHECK(entry_peek(rest, &entry) == STATUS_OK);
            if (entry.index != seen->durable + 1)
                checker_break(checker, "a log has a gap", entry.index, seen->durable);
            set_durable(seen, entry.index, entry.term);
            learn(checker, entry.index, entry.term, entry.chain);
        }
    }
}

void checker_written(struct invariant_checker *checker, uint32_t number, const struct log_job *job)
{
    struct seen *seen = &checker->seen[number];
    const bool done = job->status == STATUS_OK;
    if (job->type == LOG_JOB_IDENTITY && (done || job->identity.lease_ms > seen->lease_ms))
        seen->lease_ms = job->identity.lease_ms; /* of one that failed: it may be there */
    if (job->type == LOG_JOB_ADOPT && job->publish > seen->borrowed)
        seen->borrowed = job->publish;
    if (job->type == LOG_JOB_ADOPT && job->fetch.term > seen->borrowed_in)
        seen->borrowed_in = job->fetch.term;
    if (job->type != LOG_JOB_WRITE)
        return;
    if (done) {
        keep_write(checker, seen, job);
        checker_regains(seen);
        return;
    }
    if (seen->writing)
        return; /* the log had failed, and took nothing of this one */
    seen->writing = true;
    seen->wrote_vote = job->write.vote;
    seen->wrote_term = job->write.term;
    seen->wrote_for = job->write.voted_for;
    seen->wrote_cut = job->write.cut_from;
    seen->wrote_last = job->write.records_count > 0 ? job->write.last : 0;
    seen->wrote_snapshot = job->publish;
}

void checker_written_beside(struct invariant_checker *checker, uint32_t number, const struct log_job *job)
{
    checker_written(checker, number, job);
    if (job->status != STATUS_OK)
        checker->seen[number].wrote_last = job->write.last;
}

/* --- lives --------------------------------------------------------------------------------------------------------------------- */

static raft_term recovered_term(const struct raft_run *runs, size_t count, raft_index index)
{
    raft_term term = 0;
    for (size_t i = 0; i < count && runs[i].first <= index; i++)
        term = runs[i].term;
    return term;
}

/* Checks a recovered log: it must have all durable entries, and may have any part of a write that was in progress. */
static void hold_recovered(struct invariant_checker *checker, uint32_t number, const struct storage *storage,
                           struct identity_owed owed)
{
    struct seen *seen = &checker->seen[number];
    const struct raft_run *runs = NULL;
    size_t count = storage_runs(storage, &runs);
    raft_index last = storage_last_index(storage);
    raft_index least = seen->durable;
    raft_index most = seen->durable;
    if (seen->writing && seen->wrote_cut != 0 && seen->wrote_cut <= least)
        least = seen->wrote_cut - 1;
    if (seen->writing && seen->wrote_last > most)
        most = seen->wrote_last;
    raft_index base = storage_base(storage).index;
    if (seen->writing && seen->wrote_snapshot != 0 && last == seen->wrote_snapshot)
        return; /* the snapshot was there before the log began after it */
    /* A peer's snapshot replaces a log that does not hold its last entry. */
    if (last == base && base <= seen->borrowed && checker_durable_term(seen, base) != storage_base(storage).term)
        least = most = base;
    else if (checker_loses(seen, base, least, owed))
        least = 0;
    if (last < least)
        checker_break(checker, "a restart lost durable entries: it found up to, of", last, least);
    if (last > most)
        checker_break(checker, "a restart found entries that were never written: up to, of", last, most);
    for (raft_index index = base + 1; index <= last && index <= least; index++)
        if (recovered_term(runs, count, index) != seen->terms[index])
            checker_break(checker, "a restart found another entry", number + 1, index);
    raft_term term = 0;
    node_id voted_for = 0;
    storage_vote(storage, &term, &voted_for);
    bool old = term == seen->vote_term && voted_for == seen->voted_for;
    bool new = seen->writing && seen->wrote_vote &&term == seen->wrote_term &&voted_for == seen->wrote_for;
    const bool raised = term > seen->vote_term && term <= seen->borrowed_in && voted_for == 0;
    if (!old && !new && !raised)
        checker_break(checker, "a restart found another vote: its term, of", term, seen->vote_term);
}

/* A directory that was restored: the entries of its snapshot were committed in another cluster, and are this one's
 * beginning. */
static void begin_restored(struct invariant_checker *checker, struct seen *seen, const struct storage_base *base,
                           const struct message_snapshot *file)
{
    if (checker->committed_last == 0) {
        checker->committed = checker_grown(checker->committed, &checker->committed_capacity, file->index,
                                           sizeof *checker->committed);
        for (raft_index index = 1; index <= file->index; index++)
            checker->committed[index] = (struct committed){.term = file->term, .in = file->term};
        checker->committed_last = file->index;
        checker->restored = file->index;
    }
    if (seen->durable == 0 && base->index > 0)
        begin_after(checker, seen, base);
}

void checker_named(struct invariant_checker *checker, uint32_t number, uint64_t id)
{
    struct seen *seen = &checker->seen[number];
    if (seen->id == id)
        return;
    mem_free(seen->terms);
    mem_free(seen->lost);
    *seen = (struct seen){.id = id};
}

void checker_started(struct invariant_checker *checker, uint32_t number, struct storage *storage,
                     const struct replica_recovered *recovered, struct identity_owed owed)
{
    struct seen *seen = &checker->seen[number];
    const struct raft_run *runs = NULL;
    const struct storage_base begins_after = storage_base(storage);
    if (recovered->file.index > 0 && recovered->configuration.size == 0 && !recovered->headless)
        begin_restored(checker, seen, &begins_after, &recovered->file);
    if (!seen->damaged)
        hold_recovered(checker, number, storage, owed);
    size_t count = storage_runs(storage, &runs);
    raft_index last = storage_last_index(storage);
    seen->durable = 0;
    const struct storage_base base = storage_base(storage);
    if (base.index > 0)
        begin_after(checker, seen, &base);
    for (raft_index index = base.index + 1; index <= last; index++)
        set_durable(seen, index, recovered_term(runs, count, index));
    if (recovered->file.index > checker->committed_last)
        checker_break(checker, "a snapshot counts that is of what is not committed: node, index", number + 1,
                      recovered->file.index);
    if (last > base.index)
        learn(checker, last, storage_last_term(storage), storage_last_chain(storage));
    storage_vote(storage, &seen->vote_term, &seen->voted_for);
    checker_hold_owed(checker, number, owed);
    seen->writing = false;
    seen->borrowed = seen->borrowed_in = 0;
    seen->up = true;
    seen->looked = false;
    seen->distrusted = false;
    seen->starved = recovered->lost;
    seen->applied = recovered->file.index;
}

void checker_ended(struct invariant_checker *checker, uint32_t number)
{
    checker->seen[number].up = false;
    checker->seen[number].looked = false;
}

void checker_damaged(struct invariant_checker *checker, uint32_t number)
{
    checker->seen[number].damaged = true;
}

bool checker_is_whole(const struct invariant_checker *checker, uint32_t number)
{
    const raft_index last = checker->committed_last;
    return last > 0 && checker_durable_term(&checker->seen[number], last) == checker->committed[last].term;
}

raft_term checker_disk_term(const struct invariant_checker *checker, uint32_t node)
{
    return checker->seen[node].vote_term;
}

void checker_dismiss(struct invariant_checker *checker)
{
    checker->dismissed = true;
}

/* --- messages -------------------------------------------------------------------------------------------------------------------- */

/* Checks messages that promise something: votes, requests for votes, leading, and acknowledgements. An acknowledgement
 * promises its term, too: if a node forgot that term, an older leader could cut entries that were counted (Figure 2:
 * currentTerm is updated on stable storage before responding). */
void checker_sent(struct invariant_checker *checker, uint32_t number, const struct raft_message *message)
{
    const struct seen *seen = &checker->seen[number];
    const raft_term term = message->term;
    bool voted = seen->vote_term > term;
    checker_hold_election(checker, number, message);
    switch (message->type) {
    case RAFT_REQUEST_VOTE:
        voted |= seen->vote_term == term && seen->voted_for == message->from;
        if (!voted && !message->request_vote.pre_vote)
            checker_break(checker, "a candidate asks before its own vote is durable: node, term", message->from,
                          term);
        break;
    case RAFT_VOTE_RESPONSE:
        voted |= seen->vote_term == term && seen->voted_for == message->to;
        if (!voted && message->vote_response.granted && !message->vote_response.pre_vote)
            checker_break(checker, "a vote leaves before it is durable: node, term", message->from, term);
        break;
    case RAFT_APPEND_ENTRIES:
    case RAFT_INSTALL_SNAPSHOT:
        voted |= seen->vote_term == term && seen->voted_for == message->from;
        if (!voted)
            checker_break(checker, "a leader speaks whose own vote is not durable: node, term", message->from,
                          term);
        break;
    default:
        if (message->append_response.success && message->append_response.match_index > seen->durable)
            checker_break(checker, "an entry is acknowledged before it is durable: index, on disk",
                          message->append_response.match_index, seen->durable);
        if (message->type == RAFT_APPEND_RESPONSE && message->append_response.success && seen->vote_term < term)
            checker_break(checker, "an entry is acknowledged in a term that is not durable: node, term",
                          message->from, term);
        if (message->type == RAFT_APPEND_RESPONSE && message->append_response.vote_wait_ms > seen->lease_ms)
            checker_break(checker, "a lease is promised before the disk remembers it: node, term", message->from,
                          term);
        break;
    }
}

/* State Machine Safety, §5.4.3: all nodes apply the same entry at an index. */
void checker_applied(struct invariant_checker *checker, uint32_t number, const struct machine_status *status)
{
    struct seen *seen = &checker->seen[number];
    raft_index index = status->applied;
    if (index == 0 || status->parked_at != 0)
        return;
    if (index < seen->applied)
        checker_break(checker, "a machine went back", index, seen->applied);
    if (seen->looked && index > seen->commit)
        checker_break(checker, "a machine is ahead of the commit index", index, seen->commit);
    seen->applied = index;
    if (index > checker->committed_last || seen->distrusted)
        return;
    struct committed *known = &checker->committed[index];
    if (known->applied && (known->digest.hi != status->digest.hi || known->digest.lo != status->digest.lo))
        checker_break(checker, "two machines differ at an index", index, number + 1);
    known->applied = true;
    known->digest = status->digest;
}

/* The index of the event at the front of `events`, and its bytes. */
static raft_index take_event(struct slice *events, struct slice *event)
{
    struct pack_reader reader = pack_reader_make(*events);
    uint32_t parts = 0;
    raft_index index = 0;
    CHECK(pack_skip(&reader, PACK_SKIP_DEPTH, event) == STATUS_OK);
    *events = pack_rest(&reader);
    reader = pack_reader_make(*event);
    CHECK(pack_read_array(&reader, &parts) == STATUS_OK && pack_read_u64(&reader, &index) == STATUS_OK);
    return index;
}

static void told_by(struct invariant_checker *checker, raft_index index, uint64_t hash)
{
    checker->committed =
        checker_grown(checker->committed, &checker->committed_capacity, index, sizeof *checker->committed);
    struct committed *entry = &checker->committed[index];
    if (entry->told != 0 && entry->told != hash)
        checker_break(checker, "an entry told other events than before (its index, twice)", index, index);
    entry->told = hash;
}

void checker_told(struct invariant_checker *checker, struct slice events)
{
    raft_index last = 0;
    uint64_t hash = 0;
    while (events.size > 0) {
        struct slice event;
        raft_index index = take_event(&events, &event);
        if (index != last && last != 0)
            told_by(checker, last, hash);
        if (index < last)
            checker_break(checker, "events are out of order", last, index);
        const uint64_t parts[2] = {index != last ? 0 : hash, hash64(event.data, event.size)};
        hash = hash64(parts, sizeof parts);
        last = index;
    }
    if (last != 0)
        told_by(checker, last, hash);
}

void checker_installed(struct invariant_checker *checker, uint32_t number, const struct machine_status *status)
{
    struct seen *seen = &checker->seen[number];
    bool again = status->applied == seen->applied && (seen->distrusted || seen->starved);
    if (status->applied <= seen->applied && !again)
        checker_break(checker, "a snapshot was installed that is no news: index, applied", status->applied,
                      seen->applied);
    if (status->applied > checker->committed_last)
        checker_break(checker, "a snapshot was installed that is not committed: node, index", number + 1,
                      status->applied);
    seen->distrusted = seen->starved = false;
    checker_applied(checker, number, status);
}

void checker_turned(struct invariant_checker *checker, uint32_t number, bool due)
{
    struct seen *seen = &checker->seen[number];
    seen->due = due ? seen->due + 1 : 0;
    if (seen->due == DUE_MAX)
        checker_break(checker, "a node never sleeps: node, turns that were due again at once", number + 1, DUE_MAX);
}

void checker_starved(struct invariant_checker *checker, uint32_t number)
{
    checker->seen[number].starved = true;
}

void checker_distrusts(struct invariant_checker *checker, uint32_t number)
{
    checker->seen[number].distrusted = true;
}

void checker_compare_all(struct invariant_checker *checker, uint32_t number, const struct raft *raft)
{
    const struct seen *seen = &checker->seen[number];
    if (raft == NULL || !seen->looked)
        return;
    struct raft_status now;
    raft_get_status(raft, &now);
    for (raft_index index = now.base_index > 0 ? now.base_index : 1; index <= seen->commit; index++)
        if (raft_term_at(raft, index) != checker->committed[index].term)
            checker_break(checker, "a log differs from what is committed: node, index", number + 1, index);
}

raft_index checker_committed(const struct invariant_checker *checker, raft_term *term)
{
    *term = checker->committed_last > 0 ? checker->committed[checker->committed_last].term : 0;
    return checker->committed_last;
}
