/* rows/visible_rows.c - see rows/visible_rows.h. */
#include "rows/visible_rows.h"

#include "base/check.h"
#include "rows/deadlines.h"

static bool is_there(struct rows *rows, uint64_t deadline_ms)
{
    rows->timed = rows->timed || deadline_ms != DEADLINE_NEVER;
    return deadline_ms > rows->now_ms || rows->all;
}

void rows_note_range(const struct rows *rows, struct slice lo, struct slice hi)
{
    if (rows->notes != NULL)
        (void)read_note_range(rows->notes, lo, hi);
}

static __attribute__((noinline)) bool get_noting(struct rows *rows, struct slice key, struct slice *value)
{
    if (rows->notes != NULL)
        read_note_key(rows->notes, key);
    return rows->view != NULL ? view_get(rows->view, key, value) : tree_get(rows->tree, key, value);
}

bool rows_get(struct rows *rows, struct slice key, struct slice *value, uint64_t *deadline_ms)
{
    if (!(rows->notes == NULL && rows->view == NULL ? tree_get(rows->tree, key, value)
                                                    : get_noting(rows, key, value)))
        return false;
    *deadline_ms = value->size > DEADLINE_PREFIX_BYTES ? deadline_split(value) : DEADLINE_NEVER;
    return is_there(rows, *deadline_ms);
}

static bool step(struct rows_cursor *cursor, struct slice *key, struct slice *value)
{
    const bool found = cursor->view != NULL ? view_cursor_next(cursor->view, key, value)
                                            : tree_cursor_next(cursor->tree, key, value);
    if (found && cursor->rows->notes != NULL)
        cursor->last = *key;
    cursor->ended = !found;
    return found;
}

static uint64_t count_all(const struct rows *rows, struct slice lo, struct slice hi)
{
    return rows->view != NULL ? view_count(rows->view, lo, hi) : tree_count(rows->tree, lo, hi);
}

/* A search for the expired rows with lo <= key < hi. */
struct search {
    struct rows *rows;
    struct slice lo, hi;
    void (*each)(void *context, struct slice key);
    void *context;
    struct buffer from, to; /* the bounds of the host's rows that it reads */
};

static struct rows_cursor open_search(const struct search *search)
{
    return rows_open(search->rows, buffer_slice(&search->from), buffer_slice(&search->to), false);
}

static uint64_t count_search(const struct search *search)
{
    return count_all(search->rows, buffer_slice(&search->from), buffer_slice(&search->to));
}

static void search_cluster(struct search *search)
{
    struct slice key;
    struct slice what;
    deadline_bounds_of_past(&search->from, &search->to, search->rows->now_ms);
    struct rows_cursor cursor = open_search(search);
    while (step(&cursor, &key, &what))
        if (deadline_lies_within(what, search->lo, search->hi, &key))
            search->each(search->context, key);
    rows_close(&cursor);
}

static void search_range(struct search *search)
{
    struct key_reader reader = {0};
    struct slice key;
    struct slice value;
    struct rows_cursor cursor = open_search(search);
    while (step(&cursor, &key, &value)) {
        const struct slice row = deadline_row_of(&reader, key);
        CHECK(get_noting(search->rows, row, &value));
        if (deadline_split(&value) <= search->rows->now_ms)
            search->each(search->context, row);
    }
    rows_close(&cursor);
    buffer_close(&reader.scratch);
}

uint64_t rows_each_expired(struct rows *rows, struct slice lo, struct slice hi, bool by_range,
                           void (*each)(void *context, struct slice key), void *context)
{
    struct search search = {.rows = rows, .lo = lo, .hi = hi, .each = each, .context = context};
    deadline_bounds_of_past(&search.from, &search.to, rows->now_ms);
    const uint64_t expired = count_search(&search);
    uint64_t timed = UINT64_MAX;
    if (expired > 0 && by_range) {
        deadline_bounds_of_range(&search.from, &search.to, lo, hi);
        timed = count_search(&search);
    }
    struct read_notes *const notes = rows->notes;
    rows->notes = NULL; /* a row that has expired will be removed, and that changes a place that was noted */
    if (timed < expired)
        search_range(&search);
    else if (expired > 0)
        search_cluster(&search);
    rows->notes = notes;
    buffer_close(&search.from);
    buffer_close(&search.to);
    return timed < expired ? timed : expired;
}

static void count_down(void *context, struct slice key)
{
    (void)key;
    --*(uint64_t *)context;
}

uint64_t rows_count(struct rows *rows, struct slice lo, struct slice hi, bool by_range, uint64_t *looked)
{
    uint64_t count = count_all(rows, lo, hi);
    rows->counted = true;
    rows_note_range(rows, lo, hi);
    *looked = 0;
    if (count > 0 && !rows->all)
        *looked = rows_each_expired(rows, lo, hi, by_range, count_down, &count);
    return count;
}

struct rows_cursor rows_open(struct rows *rows, struct slice lo, struct slice hi, bool reverse)
{
    struct rows_cursor cursor = {.rows = rows, .reverse = reverse};
    if (rows->notes != NULL)
        cursor.note = read_note_range(rows->notes, lo, hi);
    if (rows->view != NULL)
        cursor.view = view_cursor_open(rows->view, lo, hi, reverse);
    else
        cursor.tree = tree_cursor_open(rows->tree, lo, hi, reverse);
    return cursor;
}

bool rows_next(struct rows_cursor *cursor, struct slice *key, struct slice *value, uint64_t *deadline_ms)
{
    while (step(cursor, key, value)) {
        *deadline_ms = deadline_split(value);
        if (is_there(cursor->rows, *deadline_ms))
            return true;
        cursor->passed++;
    }
    return false;
}

bool rows_is_open(const struct rows_cursor *cursor)
{
    return cursor->view != NULL || cursor->tree != NULL;
}

void rows_close(struct rows_cursor *cursor)
{
    if (cursor->rows != NULL && cursor->rows->notes != NULL && !cursor->ended)
        read_note_stop(cursor->rows->notes, cursor->note, cursor->last, cursor->reverse);
    if (cursor->view != NULL)
        view_cursor_close(cursor->view);
    if (cursor->tree != NULL)
        tree_cursor_close(cursor->tree);
    *cursor = (struct rows_cursor){0};
}
