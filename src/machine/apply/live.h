/* machine/apply/live.h - who must hear of an entry: what live queries have read, looked up for every row that an entry changed.
 *
 * A live query is a query that clients follow: they want its answer again whenever that changes. Each has a number, which
 * the replica chose. Its last run has noted what it read (rows/read_notes.h): keys are found by their hash, ranges in a
 * tree of intervals. A query that is hit is taken out, and costs nothing until it has run again. So quiet queries cost an
 * entry one look for each row that it changes, however many there are; without any, an entry costs one test.
 *
 * A long query reads a frozen state on another thread, while entries go on. Therefore the keys that were changed lately
 * are kept while a state is frozen: when the notes arrive, they are held against what has changed since.
 *
 * Owned by the machine, and used on its thread. Private to machine/.
 */
#ifndef MACHINE_APPLY_LIVE_H
#define MACHINE_APPLY_LIVE_H

#include "base/slice.h"
#include "raft/types.h"

struct live;
struct read_notes;
struct tree;

enum {
    LIVE_CHANGES_BYTES_MAX = 1024 * 1024 /* of keys that were changed lately */
};

/* All changes up to entry `applied` came before. */
struct live *live_new(raft_index applied);
void live_free(struct live *live);

/* Number of queries that may be hit. */
size_t live_count(const struct live *live);

/* The query has begun a run. */
void live_begin_run(struct live *live, uint32_t query);

/* Puts what the query read over the state at index `at` in place of what it read before. It is hit at once if one of
 * these places may have been changed since. May widen the notes. */
void live_put(struct live *live, uint32_t query, struct read_notes *notes, raft_index at);

/* Forgets the query. */
void live_drop(struct live *live, uint32_t query);

/* Entry `index` has changed what the tree's undo list says. Call it before tree_commit. `frozen`: somebody may read an
 * earlier state, so the changes are kept. */
void live_changed(struct live *live, const struct tree *tree, raft_index index, bool frozen);

/* Gives the numbers of the queries that were hit since the last call, uint32_t each, and forgets them. */
void live_take_hits(struct live *live, struct buffer *hits);

#endif
