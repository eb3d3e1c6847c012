/* tools/replay/pair_mend.c - sets the other machine of a shadow right after an entry. See tools/replay/pair.h.
 *
 * Shared rows, their deadlines and the timers are the same in both trees before each entry, with the same ids. So it is
 * enough to copy the rows that either machine changed. Only indexes are the other machine's own work. The deadlines of
 * its own rows take their ids from the same counter: one that is in the way gets a new id. Its own timers stay as they are.
 */
#include "base/check.h"
#include "machine/apply/run_entry.h"
#include "tools/replay/pair_private.h"
#include "tools/replay/stored_rows.h"
#include "state/key.h"
#include "wire/pack.h"

void pair_mark(struct pair_side *side, struct slice key, bool on)
{
    if (!on)
        (void)tree_del(side->marks, key);
    else if (tree_rows(side->marks) < PAIR_MARKS_MAX)
        (void)tree_put(side->marks, key, slice_text(""));
    tree_commit(side->marks);
    vm_note_reads(side->machine->vm, tree_rows(side->marks) > 0 ? &side->reads : NULL);
}

static struct tree *tree_of(const struct pair *pair, int side)
{
    return pair->sides[side].machine->tree;
}

/* Returns the value of a row; no data: there is none. */
static struct slice get(const struct pair *pair, int side, struct slice key)
{
    struct slice value;
    return tree_get(tree_of(pair, side), key, &value) ? value : (struct slice){0};
}

/* Gives the other machine this row; no data: removes it. */
static void set(struct pair *pair, struct slice key, struct slice value)
{
    if (value.data == NULL)
        (void)tree_del(tree_of(pair, OTHER), key);
    else if (!slice_equal(value, get(pair, OTHER, key)))
        (void)tree_put(tree_of(pair, OTHER), key, value);
}

static bool is_shared_row(const struct pair *pair, int side, struct slice key)
{
    const struct named_map *map = named_maps_of_row(&pair->sides[side].maps, key);
    return map != NULL && map->shared && !map->is_index;
}

/* Whether both machines must have this deadline. `what`: its row's value in the machine `side`. */
static bool is_shared_deadline(const struct pair *pair, int side, const struct deadline *due, struct slice what)
{
    struct pack_reader reader = pack_reader_make(what);
    struct slice row;
    if (due->kind != DEADLINE_ROW)
        return due->kind == DEADLINE_TIMER;
    CHECK(pack_read_text(&reader, &row) == STATUS_OK);
    return is_shared_row(pair, side, row);
}

/* --- deadlines -------------------------------------------------------------------------------------------------------- */

/* Gives the deadline of an own row a new id. */
static void move_row_deadline(struct tree *tree, const struct deadline *due, struct slice what)
{
    struct buffer copy = {0};
    struct slice row;
    buffer_append(&copy, what.data, what.size);
    struct pack_reader reader = pack_reader_make(buffer_slice(&copy));
    CHECK(pack_read_text(&reader, &row) == STATUS_OK && deadline_drop(tree, due));
    if (pack_rest(&reader).size == 0)
        deadline_arm_row(tree, row, due->deadline_ms);
    else
        (void)deadline_arm(tree, DEADLINE_ROW, due->deadline_ms, buffer_slice(&copy));
    buffer_close(&copy);
}

/* Mends a row of the kind HOST_DUE. Returns whether the other machine keeps a deadline of its own with an id that the real
 * one has yet to give. */
static bool mend_deadline(struct pair *pair, struct slice key, const struct deadline *due, uint64_t real_id)
{
    struct slice wanted = get(pair, REAL, key);
    const struct slice had = get(pair, OTHER, key);
    bool moved = false;
    if (pair_is_own_timer(due->id))
        return false;
    if (wanted.data != NULL && !is_shared_deadline(pair, REAL, due, wanted))
        wanted = (struct slice){0};
    if (had.data != NULL && !is_shared_deadline(pair, OTHER, due, had)) {
        if (wanted.data == NULL)
            return due->id > real_id;
        move_row_deadline(tree_of(pair, OTHER), due, had);
        moved = true;
    }
    set(pair, key, wanted);
    return moved;
}

/* Mends a row of the kind HOST_DUE_OF: of a timer by its id, or of a row by its key. */
static void mend_deadline_of(struct pair *pair, struct slice key)
{
    struct key_reader reader = {.rest = row_key(key)};
    struct key_element element;
    CHECK(key_read(&reader, &element) == STATUS_OK);
    if (element.type == KEY_NUMBER ? !pair_is_own_timer((uint64_t)element.number)
                                   : is_shared_row(pair, OTHER, element.text))
        set(pair, key, get(pair, REAL, key));
    buffer_close(&reader.scratch);
}

static void mend_deadlines(struct pair *pair)
{
    const struct pair_side *other = &pair->sides[OTHER];
    struct tree *tree = tree_of(pair, OTHER);
    struct deadline due;
    struct slice key;
    struct slice value;
    if (row_count(pair->touched, HOST_DUE, (struct slice){0}) == 0)
        return;
    const uint64_t real_id = deadline_last_id(tree_of(pair, REAL));
    const uint64_t before = other->armed ? other->last_id : deadline_last_id(tree);
    bool keeps = false;
    if (deadline_last_id(tree) < real_id)
        host_counter_set(tree, "due", real_id);
    struct tree_cursor *cursor = row_cursor(pair->touched, HOST_DUE, (struct slice){0});
    while (tree_cursor_next(cursor, &key, &value))
        keeps |= pair_read_deadline(key, &due) && mend_deadline(pair, key, &due, real_id);
    tree_cursor_close(cursor);
    cursor = row_cursor(pair->touched, HOST_DUE_OF, (struct slice){0});
    while (tree_cursor_next(cursor, &key, &value))
        mend_deadline_of(pair, key);
    tree_cursor_close(cursor);
    if (!keeps)
        host_counter_set(tree, "due", before > real_id ? before : real_id);
}

/* --- rows ------------------------------------------------------------------------------------------------------------- */

/* Replaces the shared rows whose bytes differ, and takes the old ones out of their indexes. */
static void replace_rows(struct pair *pair, struct buffer *replaced)
{
    static const uint8_t first[ROW_NUMBER_BYTES] = {0, 0, 0, USER_MAPS_FIRST};
    struct slice key;
    struct slice value;
    struct tree_cursor *cursor =
        tree_cursor_open(pair->touched, slice_make(first, sizeof first), (struct slice){0}, false);
    while (tree_cursor_next(cursor, &key, &value)) {
        const struct slice wanted = get(pair, REAL, key);
        const struct slice had = get(pair, OTHER, key);
        if (!is_shared_row(pair, OTHER, key) || slice_equal(wanted, had))
            continue;
        if (had.data != NULL)
            vm_forget_row(pair->sides[OTHER].machine->vm, key, had);
        set(pair, key, wanted);
        if (wanted.data != NULL)
            pack_bin(replaced, key);
    }
    tree_cursor_close(cursor);
}

/* All old rows leave the indexes before a new one enters: two may have changed places in a unique index. */
static void mend_rows(struct pair *pair)
{
    struct machine *machine = pair->sides[OTHER].machine;
    const struct entry entry = {.index = machine->applied, .term = machine->term};
    struct buffer replaced = {0};
    struct slice key;
    replace_rows(pair, &replaced);
    struct pack_reader reader = pack_reader_make(buffer_slice(&replaced));
    while (replaced.size > 0 && pack_read_text(&reader, &key) == STATUS_OK) {
        machine_begin(machine, &entry, 0, NULL);
        const bool indexed = vm_index_row(machine->vm, key, get(pair, REAL, key)) == VM_OK;
        vm_end(machine->vm);
        if (!indexed)
            pair_mark(&pair->sides[OTHER], key, true);
    }
    buffer_close(&replaced);
}

void pair_mend(struct pair *pair)
{
    mend_deadlines(pair);
    mend_rows(pair);
    tree_commit(tree_of(pair, OTHER));
}
