/* state/prefetch.c - loads the rows of many keys into the CPU's cache at once. See state/tree.h.
 *
 * Each step is a loop over all keys. The loads of such a loop do not depend on each other, so the CPU waits for them
 * together.
 */
#include "state/tree_private.h"

/* Moves each hint from an inner node to its child, and loads the child's head and words. */
static void go_down(const struct slice *keys, size_t count, struct tree_hint *hints)
{
    for (size_t i = 0; i < count; i++)
        hints[i].at = node_child(hints[i].node, keys[i]);
    for (size_t i = 0; i < count; i++)
        hints[i].node = hints[i].node->children[hints[i].at];
    for (size_t i = 0; i < count; i++) {
#pragma GCC unroll 16
        for (size_t at = 0; at < offsetof(struct node, rows); at += POOL_LINE)
            touch((const char *)hints[i].node + at);
    }
}

void tree_prefetch(const struct tree *tree, const struct slice *keys, size_t count, struct tree_hint *hints)
{
    for (size_t i = 0; i < count; i++)
        hints[i] = (struct tree_hint){.node = tree->root, .version = tree->version};
    for (unsigned height = tree->height; height > 0; height--)
        go_down(keys, count, hints);
    for (size_t i = 0; i < count; i++)
        hints[i].at = node_guess(hints[i].node, keys[i]);
    for (size_t i = 0; i < count; i++)
        if (hints[i].at < hints[i].node->count)
            touch(hints[i].node->rows[hints[i].at]);
    for (size_t i = 0; i < count; i++)
        if (hints[i].at < hints[i].node->count)
            row_prefetch(hints[i].node->rows[hints[i].at]);
}
