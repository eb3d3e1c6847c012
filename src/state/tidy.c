/* state/tidy.c - moves rows and nodes out of sparse memory, so that a tree's memory follows its size. See state/tree.h.
 *
 * The work comes in rounds. A round lets the pool close sparse chunks, and then walks the tree in key order, a few thousand rows in a
 * step, and replaces whatever lies in those chunks. It does so as a write would: what a view sees is copied and retired, never changed.
 */
#include "base/check.h"
#include "state/tree_private.h"

enum {
    /* A walk advances by this many bytes for each byte that is written, so it ends before a sixteenth of the state is replaced. */
    PACE = 16,
    CROWDED_PACE = 64, /* a round then frees less, because it begins when there are fewer holes */
    DUE_BYTES_LEAST = 1024 * 1024,
    /* Looking at a row costs one unit, which is about one cache miss. */
    STEP_UNITS = 4096,
    MOVED_BYTES_PER_UNIT = 32,
    STEPS_PER_ENTRY = 8,
    /* Moving what a view sees takes memory until its release. Beyond this amount, only writes make a walk advance. */
    VIEW_BYTES_MAX = 4 * 1024 * 1024
};

/* This build finds pointers that are kept for too long: each step moves all that it visits, and the pool overwrites freed blocks. */
#ifdef DEBUG_MOVES
#define MOVES_ALL true
#else
#define MOVES_ALL false
#endif

struct step {
    struct tree *tree;
    struct slice from; /* the key at which the walk resumes; empty once it is there */
    size_t units;
    uint64_t visited_bytes;
    const struct row *next; /* the key at which the step has stopped; NULL: not yet */
};

static bool must_move(const struct tree *tree, const void *block, size_t bytes)
{
    return MOVES_ALL || pool_must_move(&tree->pool, block, bytes);
}

static struct node *move_node(struct step *step, struct node *node)
{
    struct node *copy = node_copy(&step->tree->pool, node, step->tree->epoch);
    step->units += node_bytes(node) / MOVED_BYTES_PER_UNIT;
    tree_drop_node(step->tree, node);
    return copy;
}

static struct node *writable(struct step *step, struct node *node)
{
    return tree_seen_by_a_view(step->tree, node->born) ? move_node(step, node) : node;
}

static struct row *move_row(struct step *step, struct row *row)
{
    const size_t bytes = row_bytes(row);
    struct row *copy = memcpy(pool_alloc(&step->tree->pool, bytes), row, bytes);
    copy->born = step->tree->epoch & ROW_BORN_MAX;
    step->units += bytes / MOVED_BYTES_PER_UNIT;
    tree_drop_row(step->tree, row);
    return copy;
}

/* Moves a node, and the rows of a leaf or the keys of an inner node, as far as necessary. Returns the node that replaces it. */
static struct node *tidy_node(struct step *step, struct node *node)
{
    for (size_t i = 0; i < node->count; i++)
        __builtin_prefetch(node->rows[i]->bytes - 1); /* the row's size */
    if (must_move(step->tree, node, node_bytes(node)))
        node = move_node(step, node);
    for (size_t i = 0; i < node->count; i++) {
        const size_t bytes = row_bytes(node->rows[i]);
        step->visited_bytes += node->leaf ? bytes : 0;
        if (must_move(step->tree, node->rows[i], bytes)) {
            node = writable(step, node);
            node->rows[i] = move_row(step, node->rows[i]);
        }
    }
    step->units += node->count;
    return node;
}

/* Tidies a subtree until the step is over. It visits at least one leaf, so that every step advances. */
static struct node *tidy_subtree(struct step *step, struct node *node)
{
    if (node->leaf) {
        step->from.size = 0;
        return tidy_node(step, node);
    }
    node = tidy_node(step, node);
    const size_t first = step->from.size > 0 ? node_child(node, step->from) : 0;
    for (size_t i = first; i < node->count && step->next == NULL; i++) {
        if (i > first && step->units >= STEP_UNITS) {
            step->next = node->firsts[i];
            break;
        }
        struct node *child = tidy_subtree(step, node->children[i]);
        if (child != node->children[i]) {
            node = writable(step, node);
            node->children[i] = child;
        }
    }
    return node;
}

/* Returns the bytes of the rows that it has visited. */
static uint64_t walk_on(struct tree *tree)
{
    struct tidy *tidy = &tree->tidy;
    struct step step = {.tree = tree, .from = buffer_slice(&tidy->from)};
    tree->root = tidy_subtree(&step, tree->root);
    tree->version++;
    buffer_clear(&tidy->from);
    if (step.next != NULL)
        buffer_append(&tidy->from, row_key(step.next).data, row_key(step.next).size);
    tidy->is_walking = step.next != NULL;
    tidy->last_epoch = tree->epoch;
    return step.visited_bytes;
}

/* Such a view keeps the old copies of what the last round has moved. Without this wait, a long one could keep the whole state twice. */
static bool has_view_of_last_round(const struct tree *tree)
{
    for (const struct view *view = tree->views; view != NULL; view = view->next)
        if (view->epoch < tree->tidy.last_epoch)
            return true;
    return false;
}

static bool needs_round(const struct tree *tree)
{
    /* Writes between two steps can put a node behind the walk, so a round can miss some. */
    const bool has_missed = tree->pool.closed_chunks > 0 && tree->released == NULL;
    /* A round beside a snapshot could free no chunk that the snapshot sees, and would only close their free space. */
    return tree->copy == NULL && (has_missed || pool_is_sparse(&tree->pool)) && !has_view_of_last_round(tree);
}

static uint64_t pace(const struct tree *tree)
{
    return pool_is_crowded(&tree->pool) ? CROWDED_PACE : PACE;
}

/* Does one step, if there is anything to do. */
static bool do_step(struct tree *tree)
{
    struct tidy *tidy = &tree->tidy;
    uint64_t done = 0;
    if (pool_has_holes(&tree->pool)) {
        pool_release_holes(&tree->pool);
    } else if (pool_can_release(&tree->pool)) {
        pool_release_chunk(&tree->pool);
        done = MEM_HUGE_BYTES;
    } else if (tidy->is_walking) {
        done = walk_on(tree) / pace(tree);
    } else if (needs_round(tree)) {
        if (pool_is_sparse(&tree->pool))
            pool_close_sparse(&tree->pool);
        tidy->is_walking = true;
        done = tidy->written; /* only the writes during a walk set its pace */
    } else {
        tidy->written = 0;
        return false;
    }
    tidy->written -= done < tidy->written ? done : tidy->written;
    return true;
}

bool tree_needs_tidying(const struct tree *tree)
{
    const bool views_hold_much = tree->views != NULL && tree->retired_bytes > VIEW_BYTES_MAX;
    const bool can_release = pool_has_holes(&tree->pool) || pool_can_release(&tree->pool);
    return can_release || ((tree->tidy.is_walking || needs_round(tree)) && !views_hold_much);
}

static void move_all_for_test(struct tree *tree)
{
    if (MOVES_ALL && !tree->tidy.is_walking) {
        (void)walk_on(tree);
        tree->tidy.is_walking = false;
    }
}

bool tree_tidy(struct tree *tree)
{
    if (tree->changes_count > 0)
        return false;
    move_all_for_test(tree);
    return tree_needs_tidying(tree) && do_step(tree);
}

void tree_tidy_for_writes(struct tree *tree)
{
    const struct tidy *tidy = &tree->tidy;
    CHECK_EQ(tree->changes_count, 0);
    move_all_for_test(tree);
    /* Deletes make no step due, but a trim would take long if it waited for the holes of many entries. */
    if (pool_has_holes(&tree->pool))
        pool_release_holes(&tree->pool);
    for (size_t steps = 0; tidy->written * PACE >= DUE_BYTES_LEAST; steps++) {
        const bool is_a_walk_behind = tidy->is_walking && tidy->written * pace(tree) > tree_footprint(tree);
        if ((steps >= STEPS_PER_ENTRY && !is_a_walk_behind) || !do_step(tree))
            return;
    }
}

void tree_rest(struct tree *tree)
{
    pool_rest(&tree->pool);
}
