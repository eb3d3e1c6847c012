/* state/room.c - keeps the old rows of views within their room. See state/room.h and state/tree.h. */
#include "base/check.h"
#include "state/tree_private.h"

enum { SWEPT_FOR_ROOM = 256 };

void tree_allow_copy(struct tree *tree, const struct view *view)
{
    CHECK(view == tree->views && view->retired_count == 0);
    /* This view would keep the closed chunks in use for long, and their free space would serve nothing. */
    pool_reopen(&tree->pool);
    tree->tidy.is_walking = false;
    buffer_clear(&tree->tidy.from);
    tree->copy = view;
    tree->copied_bytes = 0;
    tree->copy_footprint = tree_footprint(tree);
}

/* Returns the bytes of the one old copy that the views of a small tree may hold. */
static uint64_t copy_bytes(const struct tree *tree, const struct tree_room *room)
{
    const uint64_t footprint = tree_footprint(tree);
    if (footprint > room->copy_max)
        return 0;
    const uint64_t copied = tree->copy_footprint <= room->copy_max ? tree->copied_bytes : 0;
    const uint64_t shared = tree->pool.closed_chunks == 0 ? footprint : 0; /* closed chunks can waste as much */
    return copied > shared ? copied : shared;
}

static bool is_within(const struct tree *tree, const struct tree_room *room)
{
    const uint64_t all_bytes = pool_taken_bytes(&tree->pool) + tree->retired_count * sizeof(uintptr_t);
    return tree->retired_bytes <= room->views + copy_bytes(tree, room) || all_bytes <= room->all;
}

bool tree_make_room(struct tree *tree, const struct tree_room *room)
{
    if (tree->retired_bytes == 0 || room->views == 0)
        return true;
    while (!is_within(tree, room) && tree->released != NULL)
        (void)tree_sweep(tree, SWEPT_FOR_ROOM);
    return is_within(tree, room);
}
