/* machine/apply/session_share.c - see machine/apply/session_share.h. */
#include "machine/apply/session_share.h"

#include "base/check.h"
#include "base/memory.h"
#include "machine/apply/session_id.h"

enum { COUNTED_MAX = 10000 };

int session_largest_owner(struct tree *tree)
{
    struct slice key;
    struct slice id;
    uint16_t *counts = mem_zalloc(UINT16_MAX + 1, sizeof *counts);
    uint16_t largest = 0;
    struct tree_cursor *cursor = deadline_cursor(tree, DEADLINE_SESSION, 0, true);
    for (int counted = 0; counted < COUNTED_MAX && tree_cursor_next(cursor, &key, &id); counted++) {
        const uint16_t owner = session_id_owner(id);
        if (++counts[owner] >= counts[largest]) /* of equal owners, the one with the earliest deadline */
            largest = owner;
    }
    tree_cursor_close(cursor);
    mem_free(counts);
    return largest;
}

void session_first_of_owner(struct tree *tree, int owner, uint64_t *due_ms, struct buffer *id)
{
    struct slice key;
    struct slice value;
    struct deadline due;
    struct tree_cursor *cursor = deadline_cursor(tree, DEADLINE_SESSION, *due_ms, false);
    do {
        const bool found = tree_cursor_next(cursor, &key, &value);
        CHECK(found);
    } while (owner != SESSION_ANY_OWNER && session_id_owner(value) != owner);
    deadline_read_key(key, &due);
    *due_ms = due.deadline_ms;
    buffer_clear(id);
    buffer_append(id, value.data, value.size);
    tree_cursor_close(cursor);
}
