/* storage/mend.c - see storage/mend.h. */
#include "storage/mend.h"

#include <stdio.h>

#include "base/check.h"
#include "base/memory.h"
#include "base/planted_bug.h"
#include "storage/rewrite.h"
#include "storage/salvage.h"
#include "storage/vote_file.h"

/* Entries of the new log. */
struct piece {
    raft_index first, last;
    const struct salvage_run *run; /* NULL: another node sent them */
    struct buffer fetched;
};

struct mend {
    struct salvage salvage;
    struct storage_options options;
    struct storage_base snapshot;
    raft_term term;
    raft_index whole;
    struct piece *pieces; /* the last one first */
    size_t pieces_count, pieces_capacity;
    size_t fetched_bytes;
    raft_index wanted;       /* at most snapshot.index: none */
    struct buffer successor; /* the record after the wanted one; empty: that is the last one */
    bool shortened;          /* the log may end with any entry that it had */
};

/* --- going back --------------------------------------------------------------------------------------------------- */

static bool follows(struct slice record, uint64_t chain)
{
    struct entry entry;
    return entry_peek(record, &entry) == STATUS_OK &&
           entry_chain(slice_make(record.data, entry.size), chain) == entry.chain;
}

static bool is_wanted(const struct mend *mend, const struct entry *entry)
{
    if (entry->index != mend->wanted)
        return false;
    if (mend->successor.size > 0)
        return follows(buffer_slice(&mend->successor), entry->chain) || PLANTED_BUG(mend_by_index_alone);
    return mend->shortened || entry->chain == mend->salvage.end.chain || PLANTED_BUG(mend_any_last_entry);
}

/* Finds records that follow one another, and end with the wanted entry. Returns an empty slice if there are none. */
static struct slice find_wanted(const struct mend *mend, struct slice records, raft_index *first)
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
        if (usable && is_wanted(mend, &entry))
            return slice_make(records.data + from, at + entry.size - from);
        before = (struct storage_base){.index = usable ? entry.index : 0, .chain = entry.chain};
    }
    return slice_make(NULL, 0);
}

/* Returns false if the wanted entry is not among the records. */
static bool take(struct mend *mend, struct slice records, const struct salvage_run *run)
{
    struct piece piece = {.last = mend->wanted, .run = run};
    struct entry entry;
    const struct slice found = find_wanted(mend, records, &piece.first);
    if (found.size == 0 || (run == NULL && mend->fetched_bytes + found.size > MEND_FETCHED_BYTES_MAX))
        return false;
    if (run == NULL)
        buffer_append(&piece.fetched, found.data, found.size);
    mend->fetched_bytes += piece.fetched.size;
    MEM_RESERVE(mend->pieces, mend->pieces_capacity, mend->pieces_count + 1);
    mend->pieces[mend->pieces_count++] = piece;
    CHECK(entry_peek(found, &entry) == STATUS_OK);
    buffer_clear(&mend->successor);
    buffer_append(&mend->successor, found.data, entry.size);
    mend->wanted = piece.first - 1;
    return true;
}

/* The last entry of a run with which a shortened log may end. Such a log is never ahead of the one that it replaces. */
static raft_index may_end_at(const struct mend *mend, const struct salvage_run *run)
{
    return run->last_term <= mend->salvage.end.term && run->stood >= run->first ? run->stood : 0;
}

/* Goes back with this log's own records. Of several with one index, the one that was written last is tried first. */
static enum status go_back(struct mend *mend)
{
    struct salvage *salvage = &mend->salvage;
    struct buffer records = {0};
    enum status status = STATUS_OK;
    for (size_t i = salvage->runs_count; status == STATUS_OK && mend->wanted > mend->snapshot.index && i-- > 0;) {
        const struct salvage_run *run = &salvage->runs[i];
        const bool ends = mend->shortened && mend->pieces_count == 0;
        if (mend->wanted < run->first || mend->wanted > (ends ? may_end_at(mend, run) : run->last))
            continue;
        buffer_clear(&records);
        status = salvage_read(salvage, run, mend->snapshot.index + 1, mend->wanted, &records);
        if (status == STATUS_OK && take(mend, buffer_slice(&records), run))
            i = salvage->runs_count;
    }
    buffer_close(&records);
    return status;
}

enum status mend_offer(struct mend *mend, struct slice records)
{
    return take(mend, records, NULL) ? go_back(mend) : STATUS_OK;
}

static void drop_pieces(struct mend *mend)
{
    while (mend->pieces_count > 0)
        buffer_close(&mend->pieces[--mend->pieces_count].fetched);
    mend->fetched_bytes = 0;
    buffer_clear(&mend->successor);
}

enum status mend_shorten(struct mend *mend)
{
    enum status status = STATUS_OK;
    while (status == STATUS_OK && mend->wanted > mend->snapshot.index) {
        const raft_index below = mend->wanted - 1;
        drop_pieces(mend);
        mend->shortened = true;
        mend->wanted = 0;
        for (size_t i = 0; i < mend->salvage.runs_count; i++) {
            const struct salvage_run *run = &mend->salvage.runs[i];
            const raft_index last = may_end_at(mend, run) < below ? may_end_at(mend, run) : below;
            if (last >= run->first && last > mend->wanted)
                mend->wanted = last;
        }
        status = go_back(mend);
    }
    return status;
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

/* Goes back from the end. If that stops at damage, it also tries out where a shortened log would end. */
static enum status survey(struct mend *mend)
{
    mend->wanted = mend->salvage.end.index;
    enum status status = go_back(mend);
    if (status == STATUS_OK)
        status = mend_shorten(mend);
    mend->whole = mend_state(mend).last;
    if (status != STATUS_OK || !mend->shortened)
        return status;
    drop_pieces(mend);
    mend->shortened = false;
    mend->wanted = mend->salvage.end.index;
    return go_back(mend);
}

enum status mend_open(struct disk *disk, const struct storage_options *options, const struct storage_base *snapshot,
                      raft_index had, struct mend **opened, struct buffer *why)
{
    struct mend *mend = mem_zalloc(1, sizeof *mend);
    mend->options = (struct storage_options){.segment_bytes = options->segment_bytes, .seed = options->seed};
    mend->snapshot = *snapshot;
    enum status status = rewrite_finish(disk, why);
    if (status == STATUS_OK)
        status = read_term(disk, &mend->term, why);
    if (status == STATUS_OK)
        status = salvage_open(disk, &mend->salvage);
    /* The vote is written before entries of its term. If it is older, it is a copy, or was made anew. */
    if (status == STATUS_OK && (mend->term == 0 || mend->term < mend->salvage.end.term)) {
        buffer_append_text(why, "file vote is older than the log, so this node cannot know what it promised: set "
                                "the directory aside and let the node join anew");
        status = STATUS_CORRUPT;
    }
    if (mend->salvage.end.index < had)
        mend->salvage.end_known = false;
    if (status == STATUS_OK)
        status = survey(mend);
    if (status == STATUS_OK)
        *opened = mend;
    else
        mend_free(mend);
    return status;
}

void mend_free(struct mend *mend)
{
    drop_pieces(mend);
    mem_free(mend->pieces);
    buffer_close(&mend->successor);
    salvage_close(&mend->salvage);
    mem_free(mend);
}

struct mend_state mend_state(const struct mend *mend)
{
    const struct salvage *salvage = &mend->salvage;
    struct mend_state state = {.term = mend->term,
                               .end = salvage->end,
                               .end_known = salvage->end_known,
                               .snapshot = mend->snapshot.index,
                               .whole = mend->whole,
                               .wanted = mend->wanted > mend->snapshot.index ? mend->wanted : 0,
                               .last = mend->pieces_count > 0 ? mend->pieces[0].last : mend->snapshot.index};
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

enum status mend_lend(struct mend *mend, raft_index first, raft_index last, struct buffer *records)
{
    struct salvage *salvage = &mend->salvage;
    enum status status = STATUS_OK;
    for (size_t i = salvage->runs_count; status == STATUS_OK && records->size < STORAGE_READ_BYTES_MAX && i-- > 0;)
        if (salvage->runs[i].first <= last && last <= salvage->runs[i].last)
            status = salvage_read(salvage, &salvage->runs[i], first, last, records);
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
    CHECK(mend->wanted <= mend->snapshot.index);
    for (size_t i = mend->pieces_count; status == STATUS_OK && i-- > 0;) {
        const struct piece *piece = &mend->pieces[i];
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
