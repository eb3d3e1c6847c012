/* state/retired.c - takes and releases views, and keeps the old rows and nodes that they see. See state/tree.h.
 *
 * A block that leaves the tree is retired to the youngest view, if that sees it. When the view is released, each of its blocks goes
 * to the next older view, or is freed. So the release of a short view costs nothing for the blocks that a long one already holds.
 */
#include "base/check.h"
#include "base/memory.h"
#include "state/tree_private.h"

/* A view can hold millions of small rows, so an element of its list is only a pointer. Its lowest bit marks a node. */
enum { IS_NODE = 1 };

struct block {
    void *pointer;
    size_t bytes;
    uint64_t born;
};

static struct block block_of(uintptr_t retired)
{
    if (retired & IS_NODE) {
        struct node *node = (struct node *)(retired - IS_NODE);
        return (struct block){.pointer = node, .bytes = node_bytes(node), .born = node->born};
    }
    struct row *row = (struct row *)retired;
    return (struct block){.pointer = row, .bytes = row_bytes(row), .born = row->born};
}

static void hold(struct view *view, uintptr_t retired)
{
    MEM_RESERVE(view->retired, view->retired_capacity, view->retired_count + 1);
    view->retired[view->retired_count++] = retired;
}

static void retire(struct tree *tree, uintptr_t retired)
{
    const struct block block = block_of(retired);
    hold(tree->views, retired);
    tree->retired_count++;
    tree->newly_retired++;
    tree->retired_bytes += block.bytes;
    if (tree->copy != NULL && block.born <= tree->copy->epoch)
        tree->copied_bytes += block.bytes;
}

void tree_retire_row(struct tree *tree, struct row *row)
{
    retire(tree, (uintptr_t)row);
}

void tree_drop_node(struct tree *tree, struct node *node)
{
    tree->dropped++;
    if (!node->leaf)
        for (size_t i = 0; i < node->count; i++)
            tree_drop_row(tree, node->firsts[i]);
    if (tree_seen_by_a_view(tree, node->born))
        retire(tree, (uintptr_t)node + IS_NODE);
    else
        pool_free(&tree->pool, node, node_bytes(node));
}

/* --- views ------------------------------------------------------------------------------------------------------------ */

struct view *tree_view(struct tree *tree)
{
    CHECK_EQ(tree->changes_count, 0);
    struct view *view = mem_zalloc(1, sizeof *view);
    *view = (struct view){.root = tree->root,
                          .epoch = tree->epoch,
                          .digest = tree->digest,
                          .rows = tree->rows,
                          .bytes = tree->bytes,
                          .next = tree->views};
    tree->views = view;
    tree->epoch++;
    return view;
}

void tree_view_release(struct tree *tree, struct view *view)
{
    struct view **at = &tree->views;
    while (*at != view) {
        CHECK(*at != NULL);
        at = &(*at)->next;
    }
    *at = view->next;
    if (tree->copy == view)
        tree->copy = NULL; /* copied_bytes stays, or the next entry would wait until the whole copy is swept */
    if (view->retired_count == 0) {
        mem_free(view);
        return;
    }
    view->next = tree->released;
    tree->released = view;
}

/* --- sweeping --------------------------------------------------------------------------------------------------------- */

/* Returns the youngest living view that is older than a released one, or NULL. No younger view sees the blocks of that one. */
static struct view *heir_of(const struct tree *tree, const struct view *released)
{
    struct view *view = tree->views;
    while (view != NULL && view->epoch > released->epoch)
        view = view->next;
    return view;
}

/* Empties the list of a released view by up to `most` blocks, and returns their number. */
static size_t sweep_view(struct tree *tree, struct view *released, size_t most)
{
    struct view *heir = heir_of(tree, released);
    size_t count = 0;
    for (; count < most && released->swept < released->retired_count; count++) {
        const uintptr_t retired = released->retired[released->swept++];
        const struct block block = block_of(retired);
        if (heir != NULL && block.born <= heir->epoch) {
            hold(heir, retired);
            continue;
        }
        tree->retired_count--;
        tree->retired_bytes -= block.bytes;
        if (tree->copy == NULL)
            tree->copied_bytes -= block.bytes < tree->copied_bytes ? block.bytes : tree->copied_bytes;
        pool_free(&tree->pool, block.pointer, block.bytes);
    }
    return count;
}

bool tree_sweep(struct tree *tree, size_t most)
{
    while (tree->released != NULL && most > 0) {
        struct view *released = tree->released;
        most -= sweep_view(tree, released, most);
        if (released->swept < released->retired_count)
            break;
        tree->released = released->next;
        mem_free(released->retired);
        mem_free(released);
    }
    return tree->released != NULL;
}

uint64_t tree_view_bytes(const struct tree *tree)
{
    return tree->retired_bytes;
}
