/* rows/deadlines.c - see rows/deadlines.h. */
#include "rows/deadlines.h"

#include <string.h>

#include "base/check.h"
#include "rows/host_rows.h"
#include "wire/pack.h"

enum { KEY_BEGIN = 4 };

/* --- keys ------------------------------------------------------------------------------------------------------------- */

/* A key of numbers always fits in a STACK_BUFFER, which then needs no buffer_close. */
static void begin_key(struct buffer *key, uint32_t number)
{
    const uint8_t head[KEY_BEGIN] = {0, 0, 0, (uint8_t)number};
    buffer_clear(key);
    buffer_append(key, head, sizeof head);
}

static void due_key(struct buffer *key, const struct deadline *due)
{
    begin_key(key, HOST_DUE);
    key_append_number(key, (double)due->kind);
    key_append_number(key, (double)due->deadline_ms);
    key_append_number(key, (double)due->id);
}

/* Bounds of all rows of a kind that are due by now_ms; DEADLINE_NEVER: of all rows of the kind. */
static void due_bounds(struct buffer *lo, struct buffer *hi, enum deadline_kind kind, uint64_t now_ms)
{
    begin_key(lo, HOST_DUE);
    key_append_number(lo, (double)kind);
    buffer_clear(hi);
    buffer_append(hi, lo->data, lo->size);
    if (now_ms < DEADLINE_TIME_MAX)
        key_append_number(hi, (double)(now_ms + 1));
    else
        key_after_prefix(hi);
}

void deadline_read_key(struct slice key, struct deadline *due)
{
    struct key_reader reader = {.rest = slice_make(key.data + KEY_BEGIN, key.size - KEY_BEGIN)};
    struct key_element elements[3];
    for (size_t i = 0; i < 3; i++)
        CHECK(key_read(&reader, &elements[i]) == STATUS_OK && elements[i].type == KEY_NUMBER);
    *due = (struct deadline){.kind = (enum deadline_kind)elements[0].number,
                             .deadline_ms = (uint64_t)elements[1].number,
                             .id = (uint64_t)elements[2].number};
    buffer_close(&reader.scratch);
}

static void counter_key(struct buffer *key)
{
    begin_key(key, HOST_COUNTERS);
    key_append_text(key, slice_text("due"));
}

static bool get_number(const struct tree *tree, struct slice key, uint64_t *number)
{
    struct slice value;
    if (!tree_get(tree, key, &value))
        return false;
    struct pack_reader reader = pack_reader_make(value);
    CHECK(pack_read_u64(&reader, number) == STATUS_OK);
    return true;
}

static void put_number(struct tree *tree, struct slice key, uint64_t number)
{
    STACK_BUFFER(value);
    pack_u64(&value, number);
    (void)tree_put(tree, key, buffer_slice(&value));
}

/* --- all kinds
 * -------------------------------------------------------------------------------------------------------- */

uint64_t deadline_last_id(const struct tree *tree)
{
    STACK_BUFFER(key);
    uint64_t id = 0;
    counter_key(&key);
    (void)get_number(tree, buffer_slice(&key), &id);
    return id;
}

uint64_t deadline_next_id(struct tree *tree)
{
    STACK_BUFFER(key);
    uint64_t id = deadline_last_id(tree) + 1;
    counter_key(&key);
    put_number(tree, buffer_slice(&key), id);
    return id;
}

void deadline_set(struct tree *tree, const struct deadline *due, struct slice what)
{
    STACK_BUFFER(key);
    CHECK(due->deadline_ms <= DEADLINE_TIME_MAX);
    due_key(&key, due);
    (void)tree_put(tree, buffer_slice(&key), what);
}

uint64_t deadline_arm(struct tree *tree, enum deadline_kind kind, uint64_t deadline_ms, struct slice what)
{
    struct deadline due = {.kind = kind, .deadline_ms = deadline_ms, .id = deadline_next_id(tree)};
    deadline_set(tree, &due, what);
    return due.id;
}

bool deadline_get(const struct tree *tree, const struct deadline *due, struct slice *what)
{
    STACK_BUFFER(key);
    due_key(&key, due);
    bool found = tree_get(tree, buffer_slice(&key), what);
    return found;
}

bool deadline_drop(struct tree *tree, const struct deadline *due)
{
    STACK_BUFFER(key);
    due_key(&key, due);
    bool found = tree_del(tree, buffer_slice(&key));
    return found;
}

struct tree_cursor *deadline_cursor(struct tree *tree, enum deadline_kind kind, uint64_t from_ms, bool reverse)
{
    STACK_BUFFER(lo);
    STACK_BUFFER(hi);
    due_bounds(&lo, &hi, kind, DEADLINE_NEVER);
    if (from_ms > 0)
        key_append_number(&lo, (double)from_ms);
    struct tree_cursor *cursor = tree_cursor_open(tree, buffer_slice(&lo), buffer_slice(&hi), reverse);
    return cursor;
}

/* Finds the first deadline of the lowest kind that has one, from `kind` on. */
static bool first_from(const struct tree *tree, unsigned kind, struct deadline *due)
{
    STACK_BUFFER(lo);
    begin_key(&lo, HOST_DUE);
    key_append_number(&lo, (double)kind);
    const struct slice key = tree_key_from(tree, buffer_slice(&lo));
    if (row_number(key) != HOST_DUE)
        return false;
    deadline_read_key(key, due);
    return true;
}

bool deadline_first(struct tree *tree, enum deadline_kind kind, struct deadline *due)
{
    return first_from(tree, kind, due) && due->kind == kind;
}

bool deadline_advance(const struct tree *tree, struct deadline *due)
{
    STACK_BUFFER(lo);
    struct deadline next;
    due_key(&lo, due);
    key_after_prefix(&lo);
    const struct slice key = tree_key_from(tree, buffer_slice(&lo));
    if (row_number(key) != HOST_DUE)
        return false;
    deadline_read_key(key, &next);
    if (next.kind != due->kind)
        return false;
    *due = next;
    return true;
}

bool deadline_first_of_all(struct tree *tree, struct deadline *due)
{
    bool found = false;
    struct deadline first;
    for (unsigned kind = DEADLINE_TIMER; first_from(tree, kind, &first); kind = first.kind + 1) {
        if (!found || first.deadline_ms < due->deadline_ms ||
            (first.deadline_ms == due->deadline_ms && first.id < due->id))
            *due = first;
        found = true;
    }
    return found;
}

uint64_t deadline_count(const struct tree *tree, enum deadline_kind kind)
{
    return deadline_count_due(tree, kind, DEADLINE_NEVER);
}

uint64_t deadline_count_due(const struct tree *tree, enum deadline_kind kind, uint64_t now_ms)
{
    STACK_BUFFER(lo);
    STACK_BUFFER(hi);
    due_bounds(&lo, &hi, kind, now_ms);
    return tree_count(tree, buffer_slice(&lo), buffer_slice(&hi));
}

void deadline_each(struct tree *tree, enum deadline_kind kind,
                   void (*each)(void *context, const struct deadline *due, struct slice what), void *context)
{
    struct buffer lo = {0};
    struct buffer hi = {0};
    struct buffer what = {0};
    struct slice key;
    struct slice value;
    due_bounds(&lo, &hi, kind, DEADLINE_NEVER);
    struct tree_cursor *cursor = tree_cursor_open(tree, buffer_slice(&lo), buffer_slice(&hi), false);
    while (tree_cursor_next(cursor, &key, &value)) {
        struct deadline due;
        buffer_clear(&what);
        buffer_append(&what, value.data, value.size);
        deadline_read_key(key, &due);
        each(context, &due, buffer_slice(&what));
    }
    tree_cursor_close(cursor);
    buffer_close(&lo);
    buffer_close(&hi);
    buffer_close(&what);
}

/* --- timers ----------------------------------------------------------------------------------------------------------- */

static void timer_key(struct buffer *key, uint64_t id)
{
    begin_key(key, HOST_DUE_OF);
    key_append_number(key, (double)id);
}

bool deadline_is_internal(struct slice what)
{
    struct pack_reader reader = pack_reader_make(what);
    struct slice mount;
    struct slice name;
    return pack_read_text(&reader, &mount) == STATUS_OK && pack_read_text(&reader, &name) == STATUS_OK &&
           name.size > 0 && name.data[0] == INTERNAL_MARK;
}

uint64_t deadline_count_own_timers(const struct tree *tree)
{
    STACK_BUFFER(lo);
    STACK_BUFFER(hi);
    timer_key(&lo, 0);
    timer_key(&hi, DEADLINE_TIME_MAX);
    return tree_count(tree, buffer_slice(&lo), buffer_slice(&hi));
}

uint64_t deadline_arm_timer(struct tree *tree, uint64_t deadline_ms, struct slice what)
{
    const uint64_t id = deadline_next_id(tree);
    deadline_arm_timer_as(tree, id, deadline_ms, what);
    return id;
}

void deadline_arm_timer_as(struct tree *tree, uint64_t id, uint64_t deadline_ms, struct slice what)
{
    STACK_BUFFER(key);
    deadline_set(tree, &(struct deadline){.kind = DEADLINE_TIMER, .deadline_ms = deadline_ms, .id = id}, what);
    if (deadline_is_internal(what))
        return;
    timer_key(&key, id);
    put_number(tree, buffer_slice(&key), deadline_ms);
}

bool deadline_find_timer(struct tree *tree, uint64_t id, struct deadline *due)
{
    STACK_BUFFER(key);
    *due = (struct deadline){.kind = DEADLINE_TIMER, .id = id};
    timer_key(&key, id);
    bool found = get_number(tree, buffer_slice(&key), &due->deadline_ms);
    return found;
}

void deadline_drop_timer(struct tree *tree, const struct deadline *due)
{
    STACK_BUFFER(key);
    struct slice what;
    due_key(&key, due);
    bool known = tree_remove(tree, buffer_slice(&key), &what);
    if (known && !deadline_is_internal(what)) {
        timer_key(&key, due->id);
        known = tree_del(tree, buffer_slice(&key));
    }
    CHECK(known);
}

struct each_timer {
    void (*each)(void *context, const struct deadline *due, struct slice mount, struct slice name);
    void *context;
};

static void take_timer(void *context, const struct deadline *due, struct slice what)
{
    const struct each_timer *timers = context;
    struct pack_reader reader = pack_reader_make(what);
    struct slice mount;
    struct slice name;
    CHECK(pack_read_text(&reader, &mount) == STATUS_OK);
    CHECK(pack_read_text(&reader, &name) == STATUS_OK);
    timers->each(timers->context, due, mount, name);
}

void deadline_each_timer(struct tree *tree,
                         void (*each)(void *context, const struct deadline *due, struct slice mount,
                                      struct slice name),
                         void *context)
{
    struct each_timer timers = {.each = each, .context = context};
    deadline_each(tree, DEADLINE_TIMER, take_timer, &timers);
}

/* --- rows with a ttl -------------------------------------------------------------------------------------------------- */

uint64_t deadline_split(struct slice *value)
{
    uint64_t deadline_ms = 0;
    if (value->size <= DEADLINE_PREFIX_BYTES || value->data[0] != DEADLINE_MARK)
        return DEADLINE_NEVER;
    for (size_t i = 1; i < DEADLINE_PREFIX_BYTES; i++)
        deadline_ms = deadline_ms << 8 | value->data[i];
    value->data += DEADLINE_PREFIX_BYTES;
    value->size -= DEADLINE_PREFIX_BYTES;
    return deadline_ms;
}

void deadline_append_prefix(struct buffer *value, uint64_t deadline_ms)
{
    buffer_append_byte(value, DEADLINE_MARK);
    for (int shift = 56; shift >= 0; shift -= 8)
        buffer_append_byte(value, (uint8_t)(deadline_ms >> shift));
}

static void row_key_of(struct buffer *key, struct slice row)
{
    begin_key(key, HOST_DUE_OF);
    key_append_text(key, row);
}

void deadline_arm_row(struct tree *tree, struct slice row, uint64_t deadline_ms)
{
    STACK_BUFFER(key);
    STACK_BUFFER(what);
    pack_bin(&what, row);
    row_key_of(&key, row);
    put_number(tree, buffer_slice(&key), deadline_arm(tree, DEADLINE_ROW, deadline_ms, buffer_slice(&what)));
    buffer_close(&key);
    buffer_close(&what);
}

void deadline_forget_row(struct tree *tree, struct slice row, struct slice old, uint64_t now_ms)
{
    STACK_BUFFER(key);
    struct deadline due = {.kind = DEADLINE_ROW, .deadline_ms = deadline_split(&old)};
    row_key_of(&key, row);
    CHECK(get_number(tree, buffer_slice(&key), &due.id));
    (void)tree_del(tree, buffer_slice(&key));
    buffer_clear(&key);
    if (due.deadline_ms <= now_ms) {
        pack_bin(&key, row);
        pack_bin(&key, old);
        deadline_set(tree, &due, buffer_slice(&key));
    } else {
        CHECK(deadline_drop(tree, &due));
    }
    buffer_close(&key);
}

bool deadline_take_row(struct tree *tree, const struct deadline *due, struct slice what, struct buffer *key,
                       struct buffer *value)
{
    bool there = false;
    struct pack_reader reader = pack_reader_make(what);
    struct slice bytes;
    CHECK(pack_read_text(&reader, &bytes) == STATUS_OK);
    buffer_append(key, bytes.data, bytes.size);
    if (pack_rest(&reader).size > 0) {
        CHECK(pack_read_text(&reader, &bytes) == STATUS_OK);
        buffer_append(value, bytes.data, bytes.size);
    } else {
        STACK_BUFFER(of);
        row_key_of(&of, buffer_slice(key));
        bool known = tree_del(tree, buffer_slice(&of));
        there = tree_remove(tree, buffer_slice(key), &bytes);
        CHECK(known && there);
        CHECK_EQ(deadline_split(&bytes), due->deadline_ms);
        buffer_append(value, bytes.data, bytes.size);
        buffer_close(&of);
    }
    bool waited = deadline_drop(tree, due);
    CHECK(waited);
    return there;
}

void deadline_bounds_of_past(struct buffer *from, struct buffer *to, uint64_t now_ms)
{
    due_bounds(from, to, DEADLINE_ROW, now_ms);
}

bool deadline_lies_within(struct slice what, struct slice lo, struct slice hi, struct slice *row)
{
    struct pack_reader reader = pack_reader_make(what);
    CHECK(pack_read_text(&reader, row) == STATUS_OK);
    if (pack_rest(&reader).size > 0)
        return false; /* another row has replaced it */
    return (lo.size == 0 || slice_compare(*row, lo) >= 0) && (hi.size == 0 || slice_compare(*row, hi) < 0);
}

void deadline_bounds_of_range(struct buffer *from, struct buffer *to, struct slice lo, struct slice hi)
{
    CHECK(lo.size > 0 && hi.size > 0);
    row_key_of(from, lo);
    row_key_of(to, hi);
}

struct slice deadline_row_of(struct key_reader *reader, struct slice key)
{
    struct key_element row;
    reader->rest = row_key(key);
    CHECK(key_read(reader, &row) == STATUS_OK && row.type == KEY_TEXT);
    return row.text;
}
