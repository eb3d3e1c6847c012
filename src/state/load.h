/* state/load.h - fills a tree with rows that mostly come in order, as those of a snapshot do.
 *
 * A load remembers where its last row went. A row that belongs directly behind that one is stored without a search. That
 * holds anywhere in the tree, so the maps may come in any order. Any other row takes the way of tree_put. The tree is
 * whole after each row, and is the same as tree_put would make: leaves that were filled in order are full.
 */
#ifndef STATE_LOAD_H
#define STATE_LOAD_H

#include "state/tree.h"

struct tree_load;

/* Begins a load. Between two rows the owner may use the tree in any way. */
struct tree_load *tree_load_new(struct tree *tree);

/* Like tree_put and then tree_commit. The undo list must be empty. Returns true if it replaced a row. */
bool tree_load_put(struct tree_load *load, struct slice key, struct slice value);

/* Frees the load. The rows stay in the tree. */
void tree_load_free(struct tree_load *load);

#endif
