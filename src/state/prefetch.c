/* state/prefetch.c - loads the rows of the next keys into the CPU's cache while other work goes on. See state/tree.h.
 *
 * A row is three loads away from its leaf's parent, and each needs the one before: the leaf's words, the row's address, the
 * row. So each takes one turn of tree_expect, and the CPU works meanwhile. It would wait if it got many at once.
 */
#include "state/tree_private.h"

/* Moves each hint from an inner node to its child. The loads of a loop do not depend on each other, so the CPU waits for
 * them together. */
static void go_down(struct tree_hint *hints, size_t count)
{
    for (size_t i = 0; i < count; i++)
        hints[i].at = node_child(hints[i].node, hints[i].key);
    for (size_t i = 0; i < count; i++)
        hints[i].node = hints[i].node->children[hints[i].at];
}

/* Loads the head and the words of each hint's node. */
static void touch_words(const struct tree_hint *hints, size_t count)
{
    for (size_t i = 0; i < count; i++) {
#pragma GCC unroll 16
        for (size_t at = 0; at < offsetof(struct node, rows); at += POOL_LINE)
            touch((const char *)hints[i].node + at);
    }
}

/* Finds the leaves, and reads none of them. */
static __attribute__((noinline)) void find_leaves(const struct tree *tree, struct tree_hint *hints, size_t count)
{
    for (size_t i = 0; i < count; i++)
        hints[i] = (struct tree_hint){.key = hints[i].key, .node = tree->root, .dropped = tree->dropped};
    for (unsigned height = tree->height; height > 0; height--) {
        go_down(hints, count);
        if (height > 1)
            touch_words(hints, count);
    }
}

/* Guesses the place in the leaf, and prefetches the address there. */
static inline void find_place(const struct tree *tree, struct tree_hint *hint)
{
    if (hint->dropped != tree->dropped)
        find_leaves(tree, hint, 1);
    hint->at = node_guess(hint->node, hint->key);
    __builtin_prefetch(hint->node->rows + hint->at);
}

static inline void load_row(const struct tree *tree, struct tree_hint *hint)
{
    if (hint->dropped != tree->dropped)
        find_place(tree, hint);
    if (hint->at < hint->node->count)
        row_prefetch(hint->node->rows[hint->at]);
}

void tree_prefetch(const struct tree *tree, struct tree_hint *hints, size_t count)
{
    find_leaves(tree, hints, count);
    for (size_t i = 0; i < count && i < 3; i++)
        node_prefetch_words(hints[i].node);
    for (size_t i = 0; i < count && i < 2; i++)
        find_place(tree, &hints[i]);
    if (count > 0)
        load_row(tree, &hints[0]);
}

void tree_expect(const struct tree *tree, struct tree_hint *hints, size_t count)
{
    if (count > 1)
        load_row(tree, &hints[1]);
    if (count > 2)
        find_place(tree, &hints[2]);
    if (count > 3)
        node_prefetch_words(hints[3].node);
    if (hints->dropped == tree->dropped && hints->at < hints->node->count)
        tree_note_place(tree, (struct row_place){hints->node, hints->at});
}
