/* tools/replay/pair_timers.c - gives the timers and tasks of a shadow's other machine their ids. See tools/replay/pair.h.
 *
 * Services store these ids in rows. But rows with a ttl and schedules take ids from the same counter, so the two counters
 * drift apart without a cause in any command. Therefore a timer or a task takes the id that the real machine gave in this entry, and
 * an own timer takes one that the real machine never gives.
 */
#include <string.h>

#include "base/check.h"
#include "base/checksum.h"
#include "base/memory.h"
#include "tools/replay/pair_private.h"
#include "tools/replay/stored_rows.h"

static const uint64_t own_ids = (uint64_t)1 << 52;

bool pair_is_own_timer(uint64_t id)
{
    return id >= own_ids;
}

void pair_offer_timer_ids(struct pair *pair)
{
    const struct pair_side *real = &pair->sides[REAL];
    uint64_t last = real->last_id;
    struct deadline due;
    struct slice key;
    buffer_clear(&pair->timer_ids);
    for (struct slice list = buffer_slice(&real->changed); real->armed && pair_next_key(&list, &key);) {
        if (!pair_read_deadline(key, &due) || due.kind != DEADLINE_TIMER || due.id <= last)
            continue;
        last = due.id;
        buffer_append(&pair->timer_ids, &last, sizeof last);
    }
    pair->timers_count = 0;
}

static uint64_t hash_change(const struct tree *tree, tree_mark at)
{
    struct slice key;
    struct slice before;
    (void)tree_change(tree, at, &key, &before);
    return hash64(key.data, key.size);
}

/* Forgets the timers that were taken back with a failed pcall or part: the real machine has given their ids again. Returns
 * how many of the real ids the others have taken. */
static size_t count_taken(struct pair *pair)
{
    const struct tree *tree = pair->sides[OTHER].machine->tree;
    for (; pair->timers_count > 0; pair->timers_count--) {
        const struct pair_timer *last = &pair->timers[pair->timers_count - 1];
        if (last->at < tree_savepoint(tree) && hash_change(tree, last->at) == last->key_hash)
            return last->taken;
    }
    return 0;
}

static bool is_new(const void *context, uint64_t id)
{
    const struct pair *pair = context;
    for (size_t i = 0; i < pair->timers_count; i++)
        if (pair->timers[i].id == id)
            return true;
    return false;
}

/* Whether the other machine runs the function of a timer that only its version has. */
static bool runs_new_function(const struct pair *pair)
{
    const struct pair_side *other = &pair->sides[OTHER];
    if (other->parts_count == 0)
        return false;
    const struct pair_part *part = &other->parts[other->parts_count - 1];
    const struct slice mount = slice_make(part->name, part->mount_size);
    const struct slice name = slice_text(part->name + part->mount_size + 1);
    return vm_has_timer(other->machine->vm, mount, name) &&
           !vm_has_timer(pair->sides[REAL].machine->vm, mount, name);
}

/* Returns the id of the real machine's first task from this key on that has the same name and state, or 0. */
static uint64_t find_task(const struct pair *pair, struct slice from)
{
    const struct slice key = tree_key_from(pair->sides[REAL].machine->tree, from);
    struct key_reader reader = {.rest = row_key(from)};
    struct key_element id;
    CHECK(key_pass(&reader.rest) && key_pass(&reader.rest));
    const size_t prefix = from.size - reader.rest.size;
    if (key.size <= prefix || memcmp(key.data, from.data, prefix) != 0)
        return 0;
    reader.rest = slice_make(key.data + prefix, key.size - prefix);
    const bool is_id = key_read(&reader, &id) == STATUS_OK && id.type == KEY_NUMBER;
    buffer_close(&reader.scratch);
    return is_id ? (uint64_t)id.number : 0;
}

static uint64_t arm_timer(void *context, uint64_t deadline_ms, struct slice what)
{
    struct pair *pair = context;
    if (deadline_ms == DEADLINE_NEVER)
        return find_task(pair, what);
    struct tree *tree = pair->sides[OTHER].machine->tree;
    struct pair_timer timer = {.taken = count_taken(pair)};
    struct deadline due;
    if (!pair->placed || runs_new_function(pair))
        timer.id = own_ids + pair->own_timers++;
    else if (timer.taken < pair->timer_ids.size / sizeof timer.id)
        memcpy(&timer.id, pair->timer_ids.data + sizeof timer.id * timer.taken++, sizeof timer.id);
    if (timer.id == 0 || deadline_find_timer(tree, timer.id, &due))
        timer.id = deadline_last_id(tree) + 1;
    if (!pair_is_own_timer(timer.id) && deadline_last_id(tree) < timer.id)
        host_counter_set(tree, "due", timer.id);
    deadline_arm_timer_as(tree, timer.id, deadline_ms, what);
    timer.at = tree_savepoint(tree) - 1;
    timer.key_hash = hash_change(tree, timer.at);
    MEM_RESERVE(pair->timers, pair->timers_capacity, pair->timers_count + 1);
    pair->timers[pair->timers_count++] = timer;
    return timer.id;
}

void pair_take_over_timers(struct pair *pair)
{
    struct machine *machine = pair->sides[OTHER].machine;
    vm_arm_timers_by(machine->vm, arm_timer, pair);
    machine->timer_is_new = is_new;
    machine->timer_context = pair;
}
