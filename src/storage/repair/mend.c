/* storage/repair/mend.c - see storage/repair/mend.h. */
#include "storage/repair/mend.h"

#include <stdio.h>

#include "base/check.h"
#include "base/memory.h"
#include "storage/repair/rewrite.h"
#include "storage/repair/salvage.h"
#include "storage/vote_file.h"

/* Entries of the new log. */
struct piece {
    raft_index first, last;
    const struct salvage_run *run; /* NULL: another node sent them */
    struct buffer fetched;
};

/* A log, as far as it was found from its end. */
struct walk {
    struct piece *pieces; /* the last one first */
    size_t pieces_count, pieces_capacity;
    size_t fetched_bytes;
    raft_index wanted;       /* at most snapshot.index: none */
    struct buffer successor; /* the record after the wanted one; empty: that is the last one */
    bool shortened;          /* the log may end with any entry that it had */
};

struct mend {
    struct salvage salvage;
    struct storage_options options;
    struct storage_base snapshot;
    raft_term term;
    raft_index whole;
    bool ends_by_term; /* the end is the committed entry, whose chain is not known */
    struct walk walk;
    struct walk gap;    /* where the last shortening stopped before it came through; it has no pieces */
    struct buffer kept; /* other nodes' records, for the file MEND_KEPT_FILE */
};

/* --- going back --------------------------------------------------------------------------------------------------- */

static bool follows(struct slice record, uint64_t chain)
{
    struct entry entry;
    return entry_peek(record, &entry) == STATUS_OK &&
           entry_chain(slice_make(record.data, entry.size), chain) == entry.chain;
}

static bool is_wanted(const struct mend *mend, const struct walk *walk, const struct entry *entry)
{
    if (entry->index != walk->wanted)
        return false;
    if (walk->successor.size > 0)
        return follows(buffer_slice(&walk->successor), entry->chain);
    const struct storage_base *end = &mend->salvage.end;
    return walk->shortened || (mend->ends_by_term ? entry->term == end->term : entry->chain == end->chain);
}

/* Finds records that follow one another, and end with the wanted entry. Returns an empty slice if there are none. */
static struct slice find_wanted(const struct mend *mend, const struct walk *walk, struct slice records,
                                raft_index *first)
{
    struct entry entry;
    struct storage_base before = {0};
    size_t from = 0;
    for (size_t at = 0; at < records.size; at += entry.size) {
        const struct slice rest = slice_make(records.data + at, records.size - at);
        if (entry_decode(rest, &entry) != STATUS_OK)
            break;
        const bool usable = entry.index > mend->snapshot.index + 1 ||
                            (entry.index > mend->snapshot.index && follows(rest, mend->snapshot.chain));
        if (before.index == 0 || entry.index != before.index + 1 || !follows(rest, before.chain)) {
            from = at;
            *first = entry.index;
        }
        if (usable && is_wanted(mend, walk, &entry))
            return slice_make(records.data + from, at + entry.size - from);
        before = (struct storage_base){.index = usable ? entry.index : 0, .chain = entry.chain};
    }
    return slice_make(NULL, 0);
}

/* Wants the entry before the records that were found. */
static void step_back(struct walk *walk, struct slice found)
{
    struct entry entry;
    CHECK(entry_peek(found, &entry) == STATUS_OK);
    buffer_clear(&walk->successor);
    buffer_append(&walk->successor, found.data, entry.size);
    walk->wanted = entry.index - 1;
}

/* Returns false if the wanted entry is not among the records. */
static bool take(struct mend *mend, struct slice records, const struct salvage_run *run)
{
    struct piece piece = {.last = mend->walk.wanted, .run = run};
    const struct slice found = find_wanted(mend, &mend->walk, records, &piece.first);
    if (found.size == 0 || (run == NULL && mend->walk.fetched_bytes + found.size > MEND_FETCHED_BYTES_MAX))
        return false;
    if (run == NULL)
        buffer_append(&piece.fetched, found.data, found.size);
    mend->walk.fetched_bytes += piece.fetched.size;
    MEM_RESERVE(mend->walk.pieces, mend->walk.pieces_capacity, mend->walk.pieces_count + 1);
    mend->walk.pieces[mend->walk.pieces_count++] = piece;
    step_back(&mend->walk, found);
    return true;
}

/* The last entry of a run with which a shortened log may end. Such a log is never ahead of the one that it replaces. */
static raft_index may_end_at(const struct mend *mend, const struct salvage_run *run)
{
    return run->last_term <= mend->salvage.end.term && run->stood >= run->first ? run->stood : 0;
}

/* Goes back with this log's own records. Of several with one index, the one that was written last is tried first. */
static enum status go_back_alone(struct mend *mend)
{
    struct salvage *salvage = &mend->salvage;
    struct buffer records = {0};
    enum status status = STATUS_OK;
    for (size_t i = salvage->runs_count;
         status == STATUS_OK && mend->walk.wanted > mend->snapshot.index && i-- > 0;) {
        const struct salvage_run *run = &salvage->runs[i];
        const bool ends = mend->walk.shortened && mend->walk.pieces_count == 0;
        if (mend->walk.wanted < run->first || mend->walk.wanted > (ends ? may_end_at(mend, run) : run->last))
            continue;
        buffer_clear(&records);
        status = salvage_read(salvage, run, mend->snapshot.index + 1, mend->walk.wanted, &records);
        if (status == STATUS_OK && take(mend, buffer_slice(&records), run))
            i = salvage->runs_count;
    }
    buffer_close(&records);
    return status;
}

/* Goes back with the kept records, too. A log never ends with one of those: only a successor proves it. */
static enum status go_back(struct mend *mend)
{
    enum status status = go_back_alone(mend);
    while (status == STATUS_OK && (mend->walk.pieces_count > 0 || !mend->walk.shortened) &&
           take(mend, buffer_slice(&mend->kept), NULL))
        status = go_back_alone(mend);
    return status;
}

static void drop_pieces(struct mend *mend)
{
    while (mend->walk.pieces_count > 0)
        buffer_close(&mend->walk.pieces[--mend->walk.pieces_count].fetched);
    mend->walk.fetched_bytes = 0;
    buffer_clear(&mend->walk.successor);
}

enum status mend_shorten(struct mend *mend)
{
    enum status status = STATUS_OK;
    while (status == STATUS_OK && mend->walk.wanted > mend->snapshot.index) {
        const raft_index below = mend->walk.wanted - 1;
        if (mend->walk.successor.size > 0)
            step_back(&mend->gap, buffer_slice(&mend->walk.successor));
        drop_pieces(mend);
        mend->walk.shortened = true;
        mend->walk.wanted = 0;
        for (size_t i = 0; i < mend->salvage.runs_count; i++) {
            const struct salvage_run *run = &mend->salvage.runs[i];
            const raft_index last = may_end_at(mend, run) < below ? may_end_at(mend, run) : below;
            if (last >= run->first && last > mend->walk.wanted)
                mend->walk.wanted = last;
        }
        status = go_back(mend);
    }
    return status;
}

static void close_walk(struct mend *mend)
{
    drop_pieces(mend);
    mem_free(mend->walk.pieces);
    buffer_close(&mend->walk.successor);
}

/* Tries out where a shortened log would end, and which gap keeps it from being longer. */
static enum status survey(struct mend *mend)
{
    const struct walk walk = mend->walk;
    mend->gap.wanted = 0;
    mend->whole = mend_state(mend).last;
    if (walk.wanted <= mend->snapshot.index)
        return STATUS_OK;
    mend->walk = (struct walk){.wanted = walk.wanted};
    const enum status status = mend_shorten(mend);
    mend->whole = mend_state(mend).last;
    close_walk(mend);
    mend->walk = walk;
    return status;
}

/* --- other nodes' records ----------------------------------------------------------------------------------------- */

/* Makes the kept records durable; only then do they count for `whole`. Without room, the node does without them. */
static enum status save_kept(struct mend *mend)
{
    struct disk *disk = mend->salvage.disk;
    const enum status status = storage_put_file(disk, MEND_KEPT_FILE, buffer_slice(&mend->kept));
    if (status != STATUS_NO_SPACE)
        return status == STATUS_OK ? survey(mend) : status;
    (void)disk->remove(disk, MEND_KEPT_FILE ".new");
    mend->gap.wanted = 0;
    return STATUS_OK;
}

static bool has_record(const struct salvage *salvage, raft_index index)
{
    for (size_t i = 0; i < salvage->runs_count; i++)
        if (salvage->runs[i].first <= index && index <= salvage->runs[i].last)
            return true;
    return false;
}

/* Keeps the records that end with the last entry of the gap, and saves them once the gap is closed. */
static enum status fill_gap(struct mend *mend, struct slice records)
{
    raft_index first = 0;
    const struct slice found = find_wanted(mend, &mend->gap, records, &first);
    if (found.size == 0 || mend->kept.size + found.size > MEND_KEPT_BYTES_MAX)
        return STATUS_OK;
    buffer_append(&mend->kept, found.data, found.size);
    step_back(&mend->gap, found);
    const bool closed = mend->gap.wanted <= mend->snapshot.index || has_record(&mend->salvage, mend->gap.wanted);
    return closed ? save_kept(mend) : STATUS_OK;
}

/* Keeps all that was fetched for a log which lacks only its end. */
static enum status keep_pieces(struct mend *mend)
{
    if (mend->walk.fetched_bytes > MEND_KEPT_BYTES_MAX)
        return STATUS_OK;
    buffer_clear(&mend->kept);
    for (size_t i = 0; i < mend->walk.pieces_count; i++)
        if (mend->walk.pieces[i].run == NULL)
            buffer_append(&mend->kept, mend->walk.pieces[i].fetched.data, mend->walk.pieces[i].fetched.size);
    return save_kept(mend);
}

enum status mend_offer(struct mend *mend, struct slice records)
{
    if (!take(mend, records, NULL))
        return mend_state(mend).gap != 0 ? fill_gap(mend, records) : STATUS_OK;
    const enum status status = go_back(mend);
    const bool waits = mend->walk.wanted <= mend->snapshot.index && !mend->salvage.end_known;
    return status == STATUS_OK && waits ? keep_pieces(mend) : status;
}

void mend_forget(struct disk *disk)
{
    (void)disk->remove(disk, MEND_KEPT_FILE); /* if it stays, it does no harm */
}

/* --- life --------------------------------------------------------------------------------------------------------- */

static enum status read_term(struct disk *disk, raft_term *term, struct buffer *why)
{
    struct vote_file vote;
    const enum status status = vote_file_open(disk, false, &vote, why);
    if (status != STATUS_OK)
        return status;
    *term = vote.term;
    vote_file_close(disk, &vote);
    return STATUS_OK;
}

enum status mend_raise_term(struct mend *mend, raft_term term)
{
    struct disk *disk = mend->salvage.disk;
    struct vote_file vote;
    struct buffer ignored = {0};
    if (term <= mend->term)
        return STATUS_OK;
    enum status status = vote_file_open(disk, false, &vote, &ignored);
    buffer_close(&ignored);
    if (status != STATUS_OK)
        return status;
    status = vote_file_write(disk, &vote, term, 0);
    vote_file_close(disk, &vote);
    if (status == STATUS_OK)
        mend->term = term;
    return status;
}

/* A file that the disk fails to read may hold the last copies, so it does not count as missing. */
static enum status read_kept(struct disk *disk, struct buffer *kept)
{
    const enum status status = storage_get_file(disk, MEND_KEPT_FILE, kept);
    if (status != STATUS_OK)
        buffer_clear(kept);
    const bool none = status == STATUS_NOT_FOUND || status == STATUS_CORRUPT;
    return none ? STATUS_OK : status;
}

/* Finds the end of the log, and goes back from it as far as its own and the kept records lead. */
static enum status find_pieces(struct mend *mend, struct disk *disk)
{
    struct salvage *salvage = &mend->salvage;
    const struct storage_base *committed = &mend->options.committed;
    enum status status = salvage_open(disk, committed->index, mend->snapshot.index, salvage);
    mend->ends_by_term = salvage->end.index < committed->index || salvage->end.term < committed->term;
    if (mend->ends_by_term) {
        salvage->end = *committed;
        salvage->end_known = false;
    }
    mend->walk.wanted = salvage->end.index;
    if (status == STATUS_OK)
        status = read_kept(disk, &mend->kept);
    if (status == STATUS_OK)
        status = go_back(mend);
    return status == STATUS_OK ? survey(mend) : status;
}

static struct mend *mend_new(const struct storage_options *options, const struct storage_base *snapshot)
{
    struct mend *mend = mem_zalloc(1, sizeof *mend);
    mend->options = *options;
    mend->options.progress = NULL;
    mend->snapshot = *snapshot;
    return mend;
}

enum status mend_look(struct disk *disk, const struct storage_options *options, const struct storage_base *snapshot,
                      struct mend_state *state)
{
    struct mend *mend = mend_new(options, snapshot);
    const enum status status = find_pieces(mend, disk);
    *state = mend_state(mend);
    mend_free(mend);
    return status;
}

enum status mend_open(struct disk *disk, const struct storage_options *options, const struct storage_base *snapshot,
                      raft_index had, struct mend **opened, struct buffer *why)
{
    struct mend *mend = mend_new(options, snapshot);
    enum status status = rewrite_finish(disk, why);
    if (status == STATUS_OK)
        status = read_term(disk, &mend->term, why);
    if (status == STATUS_OK)
        status = find_pieces(mend, disk);
    /* The vote is written before entries of its term. If it is older, it is a copy, or was made anew. */
    if (status == STATUS_OK && (mend->term == 0 || mend->term < mend->salvage.end.term)) {
        buffer_append_text(why, "file vote is older than the log, so this node cannot know how it has voted: set "
                                "the directory aside and replace the node");
        status = STATUS_CORRUPT;
    }
    if (mend->salvage.end.index < had)
        mend->salvage.end_known = false;
    if (status == STATUS_OK)
        *opened = mend;
    else
        mend_free(mend);
    return status;
}

void mend_free(struct mend *mend)
{
    close_walk(mend);
    buffer_close(&mend->gap.successor);
    buffer_close(&mend->kept);
    salvage_close(&mend->salvage);
    mem_free(mend);
}

struct mend_state mend_state(const struct mend *mend)
{
    const struct salvage *salvage = &mend->salvage;
    struct mend_state state = {.term = mend->term,
                               .end = salvage->end,
                               .end_known = salvage->end_known,
                               .committed = mend->options.committed.index,
                               .snapshot = mend->snapshot.index,
                               .whole = mend->whole,
                               .wanted = mend->walk.wanted > mend->snapshot.index ? mend->walk.wanted : 0,
                               .last =
                                   mend->walk.pieces_count > 0 ? mend->walk.pieces[0].last : mend->snapshot.index};
    if (mend->gap.wanted > mend->whole && mend->gap.wanted < state.wanted)
        state.gap = mend->gap.wanted;
    for (size_t i = 0; i < salvage->runs_count; i++)
        if (salvage->runs[i].last > state.highest)
            state.highest = salvage->runs[i].last;
    for (size_t i = 0; i < salvage->flaws_count; i++)
        if (salvage->flaws[i].index == state.wanted)
            snprintf(state.place, sizeof state.place, "file log-%08llx, offset %llu",
                     (unsigned long long)salvage->flaws[i].segment, (unsigned long long)salvage->flaws[i].offset);
    return state;
}

struct slice mend_configuration(const struct mend *mend, raft_index *index)
{
    *index = mend->salvage.configuration_index;
    return buffer_slice(&mend->salvage.configuration);
}

/* --- reading and writing ------------------------------------------------------------------------------------------ */

/* Appends the sequences of fetched records that end with an entry `last`, each about as long as a run at most. */
static void lend_fetched(struct slice fetched, raft_index first, raft_index last, struct buffer *records)
{
    struct entry entry;
    struct entry oldest;
    raft_index next = 0;
    size_t from = 0;
    for (size_t at = 0; at < fetched.size && records->size < STORAGE_READ_BYTES_MAX; at += entry.size) {
        if (entry_peek(slice_make(fetched.data + at, fetched.size - at), &entry) != STATUS_OK)
            return;
        from = entry.index == next && entry.index > first ? from : at;
        next = entry.index + 1;
        if (entry.index != last || first > last)
            continue;
        for (; at - from > SALVAGE_RUN_BYTES; from += oldest.size)
            CHECK(entry_peek(slice_make(fetched.data + from, at - from), &oldest) == STATUS_OK);
        buffer_append(records, fetched.data + from, at + entry.size - from);
    }
}

enum status mend_lend(struct mend *mend, raft_index first, raft_index last, struct buffer *records)
{
    struct salvage *salvage = &mend->salvage;
    enum status status = STATUS_OK;
    for (size_t i = salvage->runs_count; status == STATUS_OK && records->size < STORAGE_READ_BYTES_MAX && i-- > 0;)
        if (salvage->runs[i].first <= last && last <= salvage->runs[i].last)
            status = salvage_read(salvage, &salvage->runs[i], first, last, records);
    for (size_t i = 0; i < mend->walk.pieces_count; i++)
        if (mend->walk.pieces[i].first <= last && last <= mend->walk.pieces[i].last)
            lend_fetched(buffer_slice(&mend->walk.pieces[i].fetched), first, last, records);
    lend_fetched(buffer_slice(&mend->kept), first, last, records);
    return status;
}

static bool is_whole(struct slice records, const struct piece *piece)
{
    struct entry entry;
    raft_index next = piece->first;
    for (size_t at = 0; at < records.size; at += entry.size, next++)
        if (entry_peek(slice_make(records.data + at, records.size - at), &entry) != STATUS_OK ||
            entry.index != next)
            return false;
    return next == piece->last + 1;
}

enum status mend_read(struct mend *mend, enum status (*each)(void *context, struct slice records), void *context)
{
    struct buffer own = {0};
    enum status status = STATUS_OK;
    CHECK(mend->walk.wanted <= mend->snapshot.index);
    for (size_t i = mend->walk.pieces_count; status == STATUS_OK && i-- > 0;) {
        const struct piece *piece = &mend->walk.pieces[i];
        buffer_clear(&own);
        if (piece->run != NULL)
            status = salvage_read(&mend->salvage, piece->run, piece->first, piece->last, &own);
        const struct slice records = buffer_slice(piece->run != NULL ? &own : &piece->fetched);
        if (status == STATUS_OK)
            status = is_whole(records, piece) ? each(context, records) : STATUS_CORRUPT;
    }
    buffer_close(&own);
    return status;
}

static enum status add_records(void *context, struct slice records)
{
    return rewrite_add(context, records);
}

enum status mend_write(struct mend *mend)
{
    const struct salvage *salvage = &mend->salvage;
    struct rewrite rewrite;
    enum status status = rewrite_begin(&rewrite, salvage->disk, &mend->options, salvage->newest,
                                       salvage->write_number, &mend->snapshot);
    if (status == STATUS_OK)
        status = mend_read(mend, add_records, &rewrite);
    if (status == STATUS_OK)
        status = rewrite_commit(&rewrite);
    rewrite_close(&rewrite);
    return status;
}
