/* state/room.c - keeps the old rows of views within their room. See state/room.h and state/tree.h. */
#include "base/check.h"
#include "state/tree_private.h"

enum { SWEPT_FOR_ROOM = 256 };

void tree_allow_copy(struct tree *tree, const struct view *view)
{
    CHECK(view == tree->views && view->retired_count == 0);
    tree->copy = view;
    tree->copied_bytes = 0;
    tree->copy_footprint = tree_footprint(tree);
}

static bool is_within(const struct tree *tree, const struct tree_room *room)
{
    const bool allows_copy = tree->copy_footprint <= room->copy_max && tree_footprint(tree) <= room->copy_max;
    const uint64_t view_bytes = tree->retired_bytes - (allows_copy ? tree->copied_bytes : 0);
    const uint64_t all_bytes = pool_taken_bytes(&tree->pool) + tree->retired_count * sizeof(uintptr_t);
    return view_bytes <= room->views || all_bytes <= room->all;
}

bool tree_make_room(struct tree *tree, const struct tree_room *room)
{
    if (tree->retired_bytes == 0 || room->views == 0)
        return true;
    while (!is_within(tree, room) && tree->released != NULL)
        (void)tree_sweep(tree, SWEPT_FOR_ROOM);
    return is_within(tree, room);
}
