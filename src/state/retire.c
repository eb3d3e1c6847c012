/* state/retire.c - takes and releases views, and keeps the rows and nodes that left the tree while a view may see them. See
 * state/tree.h. */
#include "base/check.h"
#include "base/memory.h"
#include "state/tree_private.h"

void tree_retire(struct tree *tree, void *pointer, size_t bytes, uint64_t born)
{
    MEM_RESERVE(tree->retired, tree->retired_capacity, tree->retired_count + 1);
    tree->retired[tree->retired_count++] =
        (struct retired){.pointer = pointer, .bytes = bytes, .born = born, .died = tree->epoch};
    tree->retired_bytes += bytes;
}

void tree_drop_node(struct tree *tree, struct node *node)
{
    tree->dropped++;
    if (!node->leaf)
        for (size_t i = 0; i < node->count; i++)
            tree_drop_row(tree, node->firsts[i]);
    if (tree_seen_by_a_view(tree, node->born))
        tree_retire(tree, node, node_bytes(node), node->born);
    else
        pool_free(&tree->pool, node, node_bytes(node));
}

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

static bool still_seen(const struct tree *tree, const struct retired *retired)
{
    for (const struct view *view = tree->views; view != NULL; view = view->next)
        if (view->epoch >= retired->born && view->epoch < retired->died)
            return true;
    return false;
}

void tree_view_release(struct tree *tree, struct view *view)
{
    struct view **at = &tree->views;
    while (*at != view) {
        CHECK(*at != NULL);
        at = &(*at)->next;
    }
    *at = view->next;
    mem_free(view);
    tree->sweep_again = tree->sweeping;
    tree->sweeping = true;
}

/* Ends a sweep: the list keeps what views still see. */
static void end_sweep(struct tree *tree)
{
    tree->retired_count = tree->sweep_kept;
    tree->sweep_at = 0;
    tree->sweep_kept = 0;
    tree->sweeping = tree->sweep_again;
    tree->sweep_again = false;
    if (tree->retired_count > 0)
        return;
    mem_free(tree->retired);
    tree->retired = NULL;
    tree->retired_capacity = 0;
}

bool tree_sweep(struct tree *tree, size_t most)
{
    if (!tree->sweeping)
        return false;
    for (; most > 0 && tree->sweep_at < tree->retired_count; most--) {
        const struct retired retired = tree->retired[tree->sweep_at++];
        if (still_seen(tree, &retired)) {
            tree->retired[tree->sweep_kept++] = retired;
        } else {
            tree->retired_bytes -= retired.bytes;
            pool_free(&tree->pool, retired.pointer, retired.bytes);
        }
    }
    if (tree->sweep_at == tree->retired_count)
        end_sweep(tree);
    return tree->sweeping;
}

uint64_t tree_view_bytes(const struct tree *tree)
{
    return tree->retired_bytes;
}
