/* rows/flow_histories.c - see rows/flow_histories.h. */
#include "rows/flow_histories.h"

#include "base/check.h"
#include "rows/host_rows.h"
#include "state/key.h"
#include "wire/pack.h"

/* These amounts are part of runtime 8. */
enum { BOUND_BYTES = 64 * 1024 * 1024, BOUND_SHARE = 16 /* of the limit state_bytes */ };

/* --- keys --- */

static void key_of_map(struct buffer *key, uint32_t flows)
{
    host_key_numbered(key, HOST_COUNTERS, slice_text("history"), flows);
}

static void key_of_flow(struct buffer *key, uint32_t flows, struct slice id)
{
    key_of_map(key, flows);
    key_append_text(key, id);
}

static void key_of_part(struct buffer *key, const struct flow_place *flow, enum history_part part)
{
    key_of_flow(key, flow->flows, flow->id);
    key_append_number(key, part);
}

static void key_of_order(struct buffer *key)
{
    host_key(key, HOST_COUNTERS, slice_text("history_order"), (struct slice){0});
}

static void key_of_age(struct buffer *key, uint64_t age)
{
    key_of_order(key);
    key_append_number(key, (double)age);
}

/* Makes the beginning of the keys that a part has in the service's maps. */
static void key_in_map(struct buffer *key, const struct flow_place *flow, enum history_part part)
{
    uint8_t head[ROW_NUMBER_BYTES];
    row_number_write(head, part == HISTORY_FLOW    ? flow->flows
                           : part == HISTORY_STEPS ? flow->steps
                                                   : flow->signals);
    buffer_clear(key);
    buffer_append(key, head, sizeof head);
    if (part == HISTORY_FLOW)
        key_append_text(key, slice_text("open"));
    key_append_text(key, flow->id);
}

/* --- the rows whose keys begin with the same elements --- */

static struct tree_cursor *open_range(struct tree *tree, struct slice prefix)
{
    struct buffer end = {0};
    buffer_append(&end, prefix.data, prefix.size);
    key_after_elements(&end);
    struct tree_cursor *cursor = tree_cursor_open(tree, prefix, buffer_slice(&end), false);
    buffer_close(&end);
    return cursor;
}

/* Returns the footprint that the rows would have under another prefix, which has `new_size` bytes. */
static uint64_t measure_range(struct tree *tree, struct slice prefix, size_t new_size)
{
    struct slice key, value;
    uint64_t bytes = 0;
    struct tree_cursor *cursor = open_range(tree, prefix);
    while (tree_cursor_next(cursor, &key, &value))
        bytes += new_size + key.size - prefix.size + value.size + ROW_OVERHEAD_BYTES;
    tree_cursor_close(cursor);
    return bytes;
}

static void copy_range(struct tree *tree, struct slice from, struct buffer *to)
{
    struct slice key, value;
    const size_t prefix_size = to->size;
    struct tree_cursor *cursor = open_range(tree, from);
    while (tree_cursor_next(cursor, &key, &value)) {
        to->size = prefix_size;
        buffer_append(to, key.data + from.size, key.size - from.size);
        (void)tree_put(tree, buffer_slice(to), value);
    }
    tree_cursor_close(cursor);
}

/* Gives the value of the first or last row, and appends its key to `found`. The value is borrowed until the tree changes. */
static bool find_end(const struct tree *tree, struct slice prefix, bool last, struct buffer *found,
                     struct slice *value)
{
    STACK_BUFFER(end);
    buffer_append(&end, prefix.data, prefix.size);
    key_after_elements(&end);
    const struct slice key = last ? tree_key_below(tree, buffer_slice(&end)) : tree_key_from(tree, prefix);
    const bool is_within =
        key.size > 0 && slice_compare(key, prefix) >= 0 && slice_compare(key, buffer_slice(&end)) < 0;
    buffer_close(&end);
    buffer_clear(found);
    if (is_within)
        buffer_append(found, key.data, key.size);
    return is_within && tree_get(tree, key, value);
}

/* --- forgetting --- */

/* Whether a key of a history is that of its part HISTORY_AGE. */
static bool is_age_of_flow(struct slice key)
{
    struct key_reader reader = {.rest = row_key(key)};
    struct key_element part;
    for (int passed = 0; passed < 3; passed++)
        CHECK(key_pass(&reader.rest));
    CHECK(key_read(&reader, &part) == STATUS_OK);
    return part.number == HISTORY_AGE;
}

static void forget_range(struct tree *tree, struct slice prefix)
{
    struct buffer key = {0};
    struct slice value;
    while (find_end(tree, prefix, false, &key, &value)) {
        struct pack_reader reader = pack_reader_make(value);
        uint64_t age = 0;
        const bool is_ordered = is_age_of_flow(buffer_slice(&key)) && pack_read_u64(&reader, &age) == STATUS_OK;
        (void)tree_del(tree, buffer_slice(&key));
        if (!is_ordered)
            continue;
        key_of_age(&key, age);
        (void)tree_del(tree, buffer_slice(&key));
    }
    buffer_close(&key);
}

void flow_history_forget(struct tree *tree, uint32_t flows, struct slice id)
{
    if (tree_uncounted_footprint(tree) == 0)
        return;
    STACK_BUFFER(prefix);
    key_of_flow(&prefix, flows, id);
    forget_range(tree, buffer_slice(&prefix));
    buffer_close(&prefix);
}

void flow_histories_forget(struct tree *tree, uint32_t flows)
{
    STACK_BUFFER(prefix);
    key_of_map(&prefix, flows);
    forget_range(tree, buffer_slice(&prefix));
    buffer_close(&prefix);
}

void flow_history_expire(struct tree *tree, struct slice key)
{
    if (tree_uncounted_footprint(tree) == 0)
        return;
    struct key_reader reader = {.rest = row_key(key)};
    struct key_element element;
    const bool has_ended = key_read(&reader, &element) == STATUS_OK && element.type == KEY_TEXT &&
                           slice_equal(element.text, slice_text("ended"));
    if (has_ended && key_read(&reader, &element) == STATUS_OK && element.type == KEY_TEXT)
        flow_history_forget(tree, row_number(key), element.text);
    buffer_close(&reader.scratch);
}

/* Returns false if no history is left. */
static bool forget_oldest(struct tree *tree)
{
    struct buffer order = {0};
    struct buffer key = {0};
    struct slice value;
    key_of_order(&order);
    const bool found = find_end(tree, buffer_slice(&order), false, &key, &value);
    if (found) {
        CHECK(tree_remove(tree, buffer_slice(&key), &value));
        struct pack_reader reader = pack_reader_make(value);
        uint64_t flows = 0;
        struct slice id;
        CHECK(pack_read_u64(&reader, &flows) == STATUS_OK && pack_read_text(&reader, &id) == STATUS_OK);
        flow_history_forget(tree, (uint32_t)flows, id);
    }
    buffer_close(&order);
    buffer_close(&key);
    return found;
}

/* --- keeping --- */

void flow_histories_begin(struct tree *tree)
{
    STACK_BUFFER(key);
    key_of_order(&key);
    tree_set_uncounted(tree, slice_make(key.data, TREE_UNCOUNTED_HEAD_BYTES));
    buffer_close(&key);
}

uint64_t flow_histories_bound(uint64_t state_bytes)
{
    return state_bytes != 0 && state_bytes / BOUND_SHARE < BOUND_BYTES ? state_bytes / BOUND_SHARE : BOUND_BYTES;
}

static uint64_t next_age(const struct tree *tree)
{
    struct buffer order = {0};
    struct buffer key = {0};
    struct slice value;
    struct key_element newest = {0};
    key_of_order(&order);
    if (find_end(tree, buffer_slice(&order), true, &key, &value)) {
        struct key_reader reader = {.rest = slice_make(key.data + order.size, key.size - order.size)};
        CHECK(key_read(&reader, &newest) == STATUS_OK);
    }
    buffer_close(&order);
    buffer_close(&key);
    return (uint64_t)newest.number + 1;
}

static void put_in_order(struct tree *tree, const struct flow_place *flow)
{
    struct buffer key = {0};
    struct buffer value = {0};
    const uint64_t age = next_age(tree);
    key_of_part(&key, flow, HISTORY_AGE);
    pack_u64(&value, age);
    (void)tree_put(tree, buffer_slice(&key), buffer_slice(&value));
    key_of_age(&key, age);
    buffer_clear(&value);
    pack_u64(&value, flow->flows);
    pack_text(&value, flow->id);
    (void)tree_put(tree, buffer_slice(&key), buffer_slice(&value));
    buffer_close(&key);
    buffer_close(&value);
}

/* Returns at least the footprint that the flow's history would have. */
static uint64_t measure_history(struct tree *tree, const struct flow_place *flow)
{
    enum { ORDER_NUMBERS_BYTES = 32 };
    struct buffer from = {0};
    struct buffer to = {0};
    key_of_part(&to, flow, HISTORY_TASKS);
    uint64_t bytes = 2 * (to.size + ORDER_NUMBERS_BYTES + ROW_OVERHEAD_BYTES);
    bytes += measure_range(tree, buffer_slice(&to), to.size);
    for (enum history_part part = HISTORY_FLOW; part <= HISTORY_SIGNALS; part++) {
        key_in_map(&from, flow, part);
        bytes += measure_range(tree, buffer_slice(&from), to.size);
    }
    buffer_close(&from);
    buffer_close(&to);
    return bytes;
}

void flow_history_keep(struct tree *tree, const struct flow_place *flow, uint64_t bound)
{
    if (measure_history(tree, flow) > bound) {
        flow_history_forget(tree, flow->flows, flow->id);
        return;
    }
    struct buffer from = {0};
    struct buffer to = {0};
    for (enum history_part part = HISTORY_FLOW; part <= HISTORY_SIGNALS; part++) {
        key_in_map(&from, flow, part);
        key_of_part(&to, flow, part);
        copy_range(tree, buffer_slice(&from), &to);
    }
    buffer_close(&from);
    buffer_close(&to);
    put_in_order(tree, flow);
    while (tree_uncounted_footprint(tree) > bound && forget_oldest(tree))
        continue;
}

void flow_history_note_task(struct tree *tree, const struct flow_place *flow, uint64_t position, uint64_t task)
{
    struct buffer key = {0};
    struct buffer value = {0};
    key_of_part(&key, flow, HISTORY_TASKS);
    key_append_number(&key, (double)position);
    pack_u64(&value, task);
    (void)tree_put(tree, buffer_slice(&key), buffer_slice(&value));
    buffer_close(&key);
    buffer_close(&value);
}

/* --- reading and restoring --- */

bool flow_history_get(struct rows *rows, const struct flow_place *flow, enum history_part part, uint64_t position,
                      struct slice *value)
{
    STACK_BUFFER(key);
    key_of_part(&key, flow, part);
    if (part == HISTORY_STEPS || part == HISTORY_TASKS)
        key_append_number(&key, (double)position);
    const bool found = rows_get(rows, buffer_slice(&key), value, &(uint64_t){0});
    buffer_close(&key);
    return found;
}

void flow_history_restore(struct tree *tree, const struct flow_place *flow)
{
    struct buffer from = {0};
    struct buffer to = {0};
    for (enum history_part part = HISTORY_STEPS; part <= HISTORY_SIGNALS; part++) {
        key_of_part(&from, flow, part);
        key_in_map(&to, flow, part);
        copy_range(tree, buffer_slice(&from), &to);
    }
    buffer_close(&from);
    buffer_close(&to);
}
