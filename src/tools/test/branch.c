/* tools/test/branch.c - see tools/test/branch.h. */
#include "tools/test/branch.h"

#include <string.h>

#include "base/check.h"
#include "base/hash_set.h"
#include "base/memory.h"
#include "machine/apply/run_entry.h"
#include "machine/machine_private.h"
#include "rows/deadlines.h"
#include "rows/host_rows.h"
#include "tools/test/sim_hooks.h"
#include "state/key.h"
#include "wire/pack.h"

/* All that an entry changes in a machine, where no deploy and no change of members goes on. */
struct level {
    tree_mark mark;
    raft_index applied;
    raft_term term;
    uint64_t now_ms;
    uint64_t results_hash;
    struct hash128 key; /* the same for equal levels */
};

struct branch {
    struct machine *machine;
    struct level *levels;
    size_t count;
    size_t capacity;
    bool prunes;
    struct hash_set checked; /* keys of the levels whose invariants were checked */
    struct hash_set visited;
    struct branch_result result;
    struct buffer why;
    struct buffer ran;
};

/* --- levels ----------------------------------------------------------------------------------------------------------- */

static const struct level *push_level(struct branch *branch)
{
    const struct machine *machine = branch->machine;
    const struct hash128 rows = tree_digest(machine->tree);
    const uint64_t parts[] = {rows.lo, rows.hi, machine->applied, machine->term, machine->now_ms};
    MEM_RESERVE(branch->levels, branch->capacity, branch->count + 1);
    branch->levels[branch->count] = (struct level){.mark = tree_savepoint(machine->tree),
                                                   .applied = machine->applied,
                                                   .term = machine->term,
                                                   .now_ms = machine->now_ms,
                                                   .results_hash = machine->results_hash,
                                                   .key = hash128(parts, sizeof parts, 0)};
    return &branch->levels[branch->count++];
}

static void go_back(struct branch *branch, uint32_t to)
{
    struct machine *machine = branch->machine;
    CHECK(to < branch->count);
    const struct level *level = &branch->levels[to];
    tree_rollback(machine->tree, level->mark);
    machine->applied = level->applied;
    machine->term = level->term;
    machine->now_ms = level->now_ms;
    machine->results_hash = level->results_hash;
    branch->count = (size_t)to + 1;
}

static void note_part(void *context, struct slice mount, struct slice name)
{
    struct buffer *ran = &((struct branch *)context)->ran;
    buffer_append(ran, mount.data, mount.size);
    buffer_append_byte(ran, '.');
    buffer_append(ran, name.data, name.size);
    buffer_append_byte(ran, '\n');
}

struct branch *branch_new(struct machine *machine, bool prunes)
{
    struct branch *branch = mem_zalloc(1, sizeof *branch);
    CHECK(machine->part_runs == NULL && machine->parked_at == 0);
    branch->machine = machine;
    branch->prunes = prunes;
    machine->part_runs = note_part;
    machine->part_context = branch;
    (void)push_level(branch);
    return branch;
}

void branch_free(struct branch *branch)
{
    go_back(branch, 0);
    branch->machine->part_runs = NULL;
    hash_set_close(&branch->checked);
    hash_set_close(&branch->visited);
    buffer_close(&branch->why);
    buffer_close(&branch->ran);
    mem_free(branch->levels);
    mem_free(branch);
}

bool branch_has_hook(const struct machine *machine, struct slice mount, bool invariant)
{
    return vm_has_hook(machine->vm, mount, invariant ? HOOK_invariant : HOOK_workload);
}

bool branch_visit(struct branch *branch, uint32_t level, double clock_ms, double number, const char *bytes,
                  uint32_t size)
{
    CHECK(level < branch->count);
    const struct hash128 key = branch->levels[level].key;
    const struct hash128 beside = hash128(bytes, size, 0);
    const uint64_t parts[] = {key.lo, key.hi, beside.lo, beside.hi, (uint64_t)clock_ms, (uint64_t)number};
    return hash_set_add(&branch->visited, hash128(parts, sizeof parts, 0));
}

/* --- entries and queries ---------------------------------------------------------------------------------------------- */

/* Whether one of the changes from `first` to before `end` is of this row. */
static bool has_change(const struct tree *tree, tree_mark first, tree_mark end, struct slice key)
{
    for (tree_mark at = first; at < end; at++) {
        struct slice other, before;
        (void)tree_change(tree, at, &other, &before);
        if (slice_equal(key, other))
            return true;
    }
    return false;
}

static bool is_timer(struct slice key)
{
    struct key_reader reader = {.rest = row_key(key)};
    struct key_element kind;
    return row_number(key) == HOST_DUE && key_read(&reader, &kind) == STATUS_OK && kind.number == DEADLINE_TIMER;
}

/* Whether a row of a service, or a timer, is not as it was at `mark`. */
static bool has_changed_rows(const struct tree *tree, tree_mark mark)
{
    for (tree_mark at = mark; at < tree_savepoint(tree); at++) {
        struct slice key, before, now;
        const bool was_there = tree_change(tree, at, &key, &before);
        if (row_number(key) < USER_MAPS_FIRST && !is_timer(key))
            continue;
        const bool same = tree_get(tree, key, &now) ? was_there && slice_equal(before, now) : !was_there;
        if (!same && !has_change(tree, mark, at, key))
            return true;
    }
    return false;
}

static void begin(struct branch *branch, uint32_t level)
{
    go_back(branch, level);
    buffer_clear(&branch->why);
    buffer_clear(&branch->ran);
    buffer_clear(&branch->machine->result);
    branch->machine->timer_failure[0] = 0;
    branch->result = (struct branch_result){0};
}

static const struct branch_result *finish(struct branch *branch, enum vm_outcome outcome)
{
    struct machine *machine = branch->machine;
    struct branch_result *result = &branch->result;
    if (outcome == VM_PARK) {
        buffer_append_text(&branch->why, "the service makes its nodes park: ");
        buffer_append_text(&branch->why, vm_why(machine->vm));
        go_back(branch, 0);
        result->parked = true;
    }
    result->ok = outcome == VM_OK;
    result->failed = branch->why.size > 0;
    result->answer = buffer_slice(&machine->result);
    result->why = buffer_slice(&branch->why);
    result->ran = buffer_slice(&branch->ran);
    return result;
}

const struct branch_result *branch_apply(struct branch *branch, uint32_t level, int kind, uint32_t term,
                                         double stamp_ms, const char *payload, uint32_t size)
{
    struct machine *machine = branch->machine;
    CHECK(kind == ENTRY_COMMAND || kind == ENTRY_SESSION || kind == ENTRY_DUE || kind == ENTRY_NOOP);
    begin(branch, level);
    const tree_mark mark = tree_savepoint(machine->tree);
    const struct entry entry = {.index = machine->applied + 1,
                                .term = term,
                                .stamp_ms = (uint64_t)stamp_ms,
                                .kind = (uint8_t)kind,
                                .payload = slice_make(payload, size)};
    const enum vm_outcome outcome = machine_attempt(machine, &entry, &branch->ran);
    if (outcome == VM_PARK)
        return finish(branch, outcome);
    machine->applied = entry.index;
    machine->term = entry.term;
    branch->result.changed = vm_events(machine->vm).size > 0 || has_changed_rows(machine->tree, mark);
    const struct hash128 key = push_level(branch)->key;
    if (machine->timer_failure[0] != 0) {
        buffer_append_text(&branch->why, machine->timer_failure);
    } else if (!branch->prunes || hash_set_add(&branch->checked, key)) {
        machine_begin(machine, &entry, 0, NULL);
        const bool holds = vm_check_invariants(machine->vm, &branch->why);
        vm_end(machine->vm);
        if (!holds) /* an equal level must fail, too */
            hash_set_close(&branch->checked);
    }
    return finish(branch, outcome);
}

const struct branch_result *branch_query(struct branch *branch, uint32_t level, double now_ms, const char *payload,
                                         uint32_t size)
{
    struct machine *machine = branch->machine;
    struct pack_reader reader = pack_reader_make(slice_make(payload, size));
    struct slice name = {0}, args = {0};
    CHECK(pack_read_text(&reader, &name) == STATUS_OK && vm_find(machine->vm, name) == VM_QUERY);
    CHECK(pack_skip(&reader, PACK_SKIP_DEPTH, &args) == STATUS_OK);
    begin(branch, level);
    machine_ask_for(machine, pack_rest(&reader));
    return finish(branch, machine_ask_fully(machine, name, args, (uint64_t)now_ms));
}

/* --- time ------------------------------------------------------------------------------------------------------------- */

static void keep_latest(void *context, const struct deadline *due, struct slice what)
{
    uint64_t *latest_ms = context;
    (void)what;
    *latest_ms = due->deadline_ms > *latest_ms ? due->deadline_ms : *latest_ms;
}

double branch_deadline(struct branch *branch, uint32_t level, bool last)
{
    static const enum deadline_kind kinds[] = {DEADLINE_TIMER, DEADLINE_ROW, DEADLINE_SCHEDULE};
    struct tree *tree = branch->machine->tree;
    uint64_t found_ms = 0;
    go_back(branch, level);
    if (row_count(tree, HOST_DUE, (struct slice){0}) == 0)
        return 0;
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
        struct deadline due;
        if (last && kinds[i] != DEADLINE_SCHEDULE)
            deadline_each(tree, kinds[i], keep_latest, &found_ms);
        else if (!last && deadline_first(tree, kinds[i], &due) && (found_ms == 0 || due.deadline_ms < found_ms))
            found_ms = due.deadline_ms;
    }
    return (double)found_ms;
}
