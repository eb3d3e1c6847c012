/* rows/visible_rows.h - reads rows of maps, from the tree or from a frozen view, without expired ones.
 *
 * The maps of ctx.db and of a snapshot format's `write` share this code. A row whose ttl has passed at now_ms is
 * hidden, though it is still in the tree (rows/deadlines.h). Private to script/.
 */
#ifndef ROWS_VISIBLE_ROWS_H
#define ROWS_VISIBLE_ROWS_H

#include "rows/read_notes.h"
#include "state/tree.h"
#include "state/view.h"

struct rows {
    struct tree *tree;       /* changes go here */
    const struct view *view; /* not NULL: reads go here */
    /* Gets notes of all that is read, for a query that shall run again when that changes; NULL: none are wanted */
    struct read_notes *notes;
    uint64_t now_ms;
    bool all;     /* for a snapshot format: expired rows are visible */
    bool timed;   /* a row with a ttl was met, so the result depends on the clock */
    bool counted; /* rows were counted, so the result depends on the clock if any row has a ttl */
};

/* Finds a visible row: its value, and its deadline (DEADLINE_NEVER: none). */
bool rows_get(struct rows *rows, struct slice key, struct slice *value, uint64_t *deadline_ms);

/* Counts the visible rows with lo <= key < hi. `looked` gets the result of rows_each_expired. */
uint64_t rows_count(struct rows *rows, struct slice lo, struct slice hi, bool by_range, uint64_t *looked);

/* Calls `each` for each row with lo <= key < hi that has expired and is still in the tree. It must not change the tree.
 * Returns how many rows it has examined: all expired rows of the cluster, or with `by_range` (RULE_COUNTS_BY_RANGE) the rows
 * of the range that have a ttl, if those are fewer. */
uint64_t rows_each_expired(struct rows *rows, struct slice lo, struct slice hi, bool by_range,
                           void (*each)(void *context, struct slice key), void *context);

/* Like the cursors of the tree and of a view. A zeroed struct is not open. */
struct rows_cursor {
    struct rows *rows;
    struct tree_cursor *tree;
    struct view_cursor *view;
    uint64_t passed; /* hidden rows that rows_next skipped: the caller charges for them */
    /* With notes: */
    size_t note; /* of the range */
    bool reverse;
    bool ended;        /* all rows were read */
    struct slice last; /* the key of the row read last */
};

/* Notes that the caller reads these rows of the tree by other functions than those here. */
void rows_note_range(const struct rows *rows, struct slice lo, struct slice hi);

struct rows_cursor rows_open(struct rows *rows, struct slice lo, struct slice hi, bool reverse);
bool rows_next(struct rows_cursor *cursor, struct slice *key, struct slice *value, uint64_t *deadline_ms);
bool rows_is_open(const struct rows_cursor *cursor);
void rows_close(struct rows_cursor *cursor);

#endif
