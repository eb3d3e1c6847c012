/* rows/failed_rows.c - see rows/failed_rows.h. */
#include "rows/failed_rows.h"

#include "base/check.h"
#include "rows/deadlines.h"
#include "rows/host_rows.h"
#include "wire/pack.h"

#define BYTES "failed_bytes"

uint64_t failed_rows_bytes(const struct tree *tree, struct slice mount)
{
    struct slice value;
    uint64_t bytes = 0;
    if (host_get(tree, HOST_MEMBERSHIP, slice_text(BYTES), mount, &value)) {
        struct pack_reader reader = pack_reader_make(value);
        CHECK(pack_read_u64(&reader, &bytes) == STATUS_OK);
    }
    return bytes;
}

static void set_bytes(struct tree *tree, struct slice mount, uint64_t bytes)
{
    STACK_BUFFER(value);
    pack_u64(&value, bytes);
    if (bytes > 0)
        host_put(tree, HOST_MEMBERSHIP, slice_text(BYTES), mount, buffer_slice(&value));
    else
        (void)host_del(tree, HOST_MEMBERSHIP, slice_text(BYTES), mount);
}

/* Adds the change of the tree's footprint since it was `before`. */
static void add_change(struct tree *tree, struct slice mount, uint64_t before)
{
    const uint64_t bytes = failed_rows_bytes(tree, mount);
    const uint64_t sum = bytes + tree_footprint(tree);
    if (bytes > 0)
        set_bytes(tree, mount, sum > before ? sum - before : 0); /* a snapshot may hold any number here */
}

void failed_rows_put(struct tree *tree, struct slice mount, uint64_t id, struct slice value)
{
    struct buffer key = {0};
    const uint64_t before = tree_footprint(tree);
    host_key_failed_timer(&key, mount, id);
    (void)tree_put(tree, buffer_slice(&key), value);
    add_change(tree, mount, before);
    buffer_close(&key);
}

bool failed_rows_remove(struct tree *tree, struct slice mount, uint64_t id, struct slice *value)
{
    struct buffer key = {0};
    const uint64_t before = tree_footprint(tree);
    host_key_failed_timer(&key, mount, id);
    const bool found = tree_remove(tree, buffer_slice(&key), value);
    if (found)
        add_change(tree, mount, before);
    buffer_close(&key);
    return found;
}

uint64_t failed_rows_measure(struct tree *tree, struct slice mount)
{
    struct buffer from = {0};
    struct buffer to = {0};
    struct slice key, value;
    uint64_t bytes = failed_rows_bytes(tree, mount);
    if (bytes > 0)
        return bytes;
    host_key_failed_timer(&from, mount, 0);
    host_key_failed_timer(&to, mount, DEADLINE_TIME_MAX);
    struct tree_cursor *cursor = tree_cursor_open(tree, buffer_slice(&from), buffer_slice(&to), false);
    while (tree_cursor_next(cursor, &key, &value))
        bytes += key.size + value.size + ROW_OVERHEAD_BYTES;
    tree_cursor_close(cursor);
    set_bytes(tree, mount, bytes);
    buffer_close(&from);
    buffer_close(&to);
    return bytes;
}
