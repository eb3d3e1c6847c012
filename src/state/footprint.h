/* state/footprint.h - estimates of the memory that a tree takes. Those of a tree depend only on its rows and on the
 * changes of the current entry, so they are the same on every replica, and a command may be refused because of them. */
#ifndef STATE_FOOTPRINT_H
#define STATE_FOOTPRINT_H

#include <stdint.h>

struct tree;
struct tree_cursor;

/* For a row's head, its place in a leaf and the allocator. Results depend on this number, so it never changes. */
enum { ROW_OVERHEAD_BYTES = 56 };

/* Returns the bytes of all rows, with their overhead. */
uint64_t tree_footprint(const struct tree *tree);

/* Returns the same for the rows that the current entry has written. The undo list keeps each of them until the entry ends,
 * even if it was replaced or removed since. */
uint64_t tree_written(const struct tree *tree);

/* Returns the bytes that a cursor holds to remember the rows that were changed since it was opened. */
uint64_t tree_cursor_footprint(const struct tree_cursor *cursor);

#endif
