/* state/view.h - reads a frozen tree, from any thread.
 *
 * A view never changes. Any number of threads may read one at once, each through its own cursors. tree_view takes a
 * view. tree_view_release releases it, on the tree's thread.
 */
#ifndef STATE_VIEW_H
#define STATE_VIEW_H

#include "state/tree.h"

/* Like the functions of state/tree.h. Slices are borrowed until the view is released. */
bool view_get(const struct view *view, struct slice key, struct slice *value);
uint64_t view_count(const struct view *view, struct slice lo, struct slice hi);
struct hash128 view_digest(const struct view *view);

/* True if the tree has replaced or moved something that this view keeps. Only the tree's thread may ask. */
bool view_holds_old_rows(const struct view *view);

uint64_t view_rows(const struct view *view);
uint64_t view_bytes(const struct view *view);

struct view_cursor;

struct view_cursor *view_cursor_open(const struct view *view, struct slice lo, struct slice hi, bool reverse);
bool view_cursor_next(struct view_cursor *cursor, struct slice *key, struct slice *value);

/* Like view_cursor_next. `kept` gets the hash that was stored with the row. It equals tree_row_hash of the row, unless
 * memory is corrupt. */
bool view_cursor_next_kept(struct view_cursor *cursor, struct slice *key, struct slice *value,
                           struct hash128 *kept);

void view_cursor_close(struct view_cursor *cursor);

/* Computes the sum of all row hashes again, for the scrub. It equals view_digest, unless memory is corrupt. O(n). */
struct hash128 view_rehash(const struct view *view);

#endif
