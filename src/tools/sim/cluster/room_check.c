/* tools/sim/cluster/room_check.c - checks that a machine applies no entry while its views hold more than their room. */
#include "machine/machine_private.h"
#include "tools/sim/cluster/world_private.h"

static bool is_within_room(struct tree *tree, const struct tree_room *room)
{
    const uint64_t view_bytes = tree_view_bytes(tree);
    const bool has_only_views = room->all == 0 && room->copy_max == 0;
    if (has_only_views)
        return view_bytes <= room->views;
    /* tree_make_room sweeps only a tree that is outside its room. */
    return tree_make_room(tree, room) && tree_view_bytes(tree) == view_bytes;
}

static void check_room(struct machine *machine, const struct entry *entry)
{
    struct world_node *node = (struct world_node *)machine->changes;
    /* Without a view, an entry leaves no old rows. The first entry of a term has already renewed the sessions. */
    if (machine->frozen == NULL || tree_savepoint(machine->tree) != 0)
        return;
    if (!is_within_room(machine->tree, &node->view_room))
        checker_break(node->world->checker,
                      "an entry is applied while views hold more than their room: node, entry", node->number + 1,
                      entry->index);
}

static bool wants_no_lines(struct machine *machine)
{
    (void)machine;
    return false;
}

static void ignore_args(struct machine *machine, struct slice args)
{
    (void)machine;
    (void)args;
}

static void ignore_part(struct machine *machine, const char *what, size_t from)
{
    (void)machine;
    (void)what;
    (void)from;
}

static void ignore_end(struct machine *machine, const struct entry *entry)
{
    (void)machine;
    (void)entry;
}

void world_watch_room(struct world_node *node, const struct machine_job *job)
{
    /* These are the only hooks that a machine calls before each entry. Their context is the node. */
    static const struct change_hooks hooks = {.begin = check_room,
                                              .want_lines = wants_no_lines,
                                              .note_args = ignore_args,
                                              .note_part = ignore_part,
                                              .end = ignore_end};
    if (node->view_room.views == 0)
        return;
    const bool applies = job != NULL && job->type == MACHINE_JOB_APPLY;
    node->machine->changes = applies ? (void *)node : NULL;
    node->machine->change_hooks = applies ? &hooks : NULL;
}
