/* state/cursor.c - cursors for loops inside an entry: each shows the tree as it was when the loop began. See
 * state/tree.h.
 *
 * The epoch grows when a cursor opens, so each row's epoch tells whether the row existed then. A cursor shows exactly
 * these rows. Some are still in the tree. The others left it since: the cursor finds them in the undo list and keeps
 * them in a heap, nearest first. A row that a rollback put back is in both, and shown once. A step costs the logarithm
 * of the number of changes, whatever their order.
 */
#include <string.h>

#include "base/check.h"
#include "base/memory.h"
#include "state/tree_private.h"

struct tree_cursor {
    struct tree *tree;
    struct buffer lo;
    struct buffer hi;
    bool reverse;
    bool started;
    bool ended;
    uint64_t epoch;         /* rows with a later epoch did not exist at the opening */
    const struct row *last; /* the row shown last; it existed at the opening, so it is alive until the entry ends */
    struct path path;
    uint64_t version; /* the tree's version for which `path` is valid */
    /* a heap of rows that left the tree; some may be behind, in it twice, or back in the tree */
    const struct row **left;
    size_t left_count;
    size_t left_capacity;
    uint64_t looked; /* serial of the latest change that `look` has seen */
};

struct tree_cursor *tree_cursor_open(struct tree *tree, struct slice lo, struct slice hi, bool reverse)
{
    struct tree_cursor *cursor = mem_zalloc(1, sizeof *cursor);
    cursor->tree = tree;
    buffer_append(&cursor->lo, lo.data, lo.size);
    buffer_append(&cursor->hi, hi.data, hi.size);
    cursor->reverse = reverse;
    cursor->epoch = tree->epoch++;
    cursor->looked = tree->serial;
    return cursor;
}

void tree_cursor_close(struct tree_cursor *cursor)
{
    buffer_close(&cursor->lo);
    buffer_close(&cursor->hi);
    mem_free(cursor->left);
    mem_free(cursor);
}

uint64_t tree_cursor_footprint(const struct tree_cursor *cursor)
{
    return cursor->left_capacity * sizeof *cursor->left;
}

/* True if the row with `key` has still to be shown. */
static bool lies_ahead(const struct tree_cursor *cursor, struct slice key)
{
    if (cursor->last == NULL)
        return true;
    int order = slice_compare(key, row_key(cursor->last));
    return cursor->reverse ? order < 0 : order > 0;
}

static bool in_bounds(const struct tree_cursor *cursor, struct slice key)
{
    if (cursor->lo.size > 0 && slice_compare(key, buffer_slice(&cursor->lo)) < 0)
        return false;
    return cursor->hi.size == 0 || slice_compare(key, buffer_slice(&cursor->hi)) < 0;
}

/* --- rows that left the tree --------------------------------------------------------------------------------------------- */

/* True if `a` is shown before `b`. */
static bool comes_first(const struct tree_cursor *cursor, const struct row *a, const struct row *b)
{
    int order = slice_compare(row_key(a), row_key(b));
    return cursor->reverse ? order > 0 : order < 0;
}

static void push_left(struct tree_cursor *cursor, const struct row *row)
{
    MEM_RESERVE(cursor->left, cursor->left_capacity, cursor->left_count + 1);
    size_t at = cursor->left_count++;
    for (; at > 0 && comes_first(cursor, row, cursor->left[(at - 1) / 2]); at = (at - 1) / 2)
        cursor->left[at] = cursor->left[(at - 1) / 2];
    cursor->left[at] = row;
}

static void pop_left(struct tree_cursor *cursor)
{
    const struct row *row = cursor->left[--cursor->left_count];
    size_t at = 0;
    for (size_t child = 1; child < cursor->left_count; child = 2 * at + 1) {
        if (child + 1 < cursor->left_count && comes_first(cursor, cursor->left[child + 1], cursor->left[child]))
            child++;
        if (!comes_first(cursor, cursor->left[child], row))
            break;
        cursor->left[at] = cursor->left[child];
        at = child;
    }
    cursor->left[at] = row;
}

/* Adds the rows that left the tree since the last call. Changes that a rollback undid since then have lower serials, or
 * are gone. */
static void look(struct tree_cursor *cursor)
{
    const struct tree *tree = cursor->tree;
    for (size_t at = tree->changes_count; at > 0 && tree->changes[at - 1].serial > cursor->looked; at--) {
        cursor->tree->steps++;
        const struct row *row = tree->changes[at - 1].before;
        if (row != NULL && row->born <= cursor->epoch && lies_ahead(cursor, row_key(row)) &&
            in_bounds(cursor, row_key(row)))
            push_left(cursor, row);
    }
    cursor->looked = tree->serial;
}

/* Returns the nearest row ahead that left the tree; NULL: none. */
static const struct row *next_left(struct tree_cursor *cursor)
{
    while (cursor->left_count > 0 && !lies_ahead(cursor, row_key(cursor->left[0]))) {
        cursor->tree->steps++;
        pop_left(cursor);
    }
    return cursor->left_count > 0 ? cursor->left[0] : NULL;
}

/* --- rows that are still in the tree ------------------------------------------------------------------------------ */

/* Moves the path to the next row of the tree that lies ahead. */
static void find_place(struct tree_cursor *cursor)
{
    const struct node *root = cursor->tree->root;
    struct slice from = cursor->reverse ? buffer_slice(&cursor->hi) : buffer_slice(&cursor->lo);
    if (cursor->last != NULL)
        from = row_key(cursor->last);
    if (cursor->reverse)
        path_seek_back(&cursor->path, root, from);
    else
        path_seek(&cursor->path, root, from, cursor->last != NULL);
    cursor->version = cursor->tree->version;
    cursor->started = true;
}

static void move(struct tree_cursor *cursor)
{
    if (cursor->reverse)
        path_previous(&cursor->path);
    else
        path_next(&cursor->path);
}

/* Returns the next row ahead that is still in the tree and existed at the opening. NULL: none, or `left` comes
 * first. */
static const struct row *next_there(struct tree_cursor *cursor, const struct row *left)
{
    for (const struct row *row = path_row(&cursor->path); row != NULL; row = path_row(&cursor->path)) {
        if (!in_bounds(cursor, row_key(row)))
            return NULL;
        cursor->tree->steps++;
        if (row->born <= cursor->epoch)
            return row;
        if (left != NULL && comes_first(cursor, left, row))
            return NULL;
        move(cursor);
    }
    return NULL;
}

bool tree_cursor_next(struct tree_cursor *cursor, struct slice *key, struct slice *value)
{
    if (cursor->ended)
        return false;
    look(cursor);
    if (!cursor->started || cursor->version != cursor->tree->version)
        find_place(cursor);
    const struct row *left = next_left(cursor);
    const struct row *here = next_there(cursor, left);
    const struct row *row = here == NULL || (left != NULL && comes_first(cursor, left, here)) ? left : here;
    if (row == NULL) {
        cursor->ended = true;
        return false;
    }
    if (row == here)
        move(cursor);
    cursor->last = row;
    *key = row_key(row);
    *value = row_value(row);
    return true;
}
