/* machine/pair_timers.c - gives the timers of a shadow's other machine their ids. See machine/pair.h.
 *
 * Services store these ids in rows. But rows with a ttl and schedules take ids from the same counter, so the two counters
 * drift apart without a cause in any command. Therefore a timer takes the id that the real machine gave in this entry, and
 * an own timer takes one that the real machine never gives.
 */
#include <string.h>

#include "machine/pair_private.h"
#include "script/testing/stored_rows.h"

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
    pair->offered = buffer_slice(&pair->timer_ids);
}

/* Returns the next id that the real machine gave; 0: it gave no more. */
static uint64_t take_offered(struct pair *pair)
{
    uint64_t id = 0;
    if (pair->offered.size > 0) {
        memcpy(&id, pair->offered.data, sizeof id);
        pair->offered = slice_make(pair->offered.data + sizeof id, pair->offered.size - sizeof id);
    }
    return id;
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

static uint64_t arm_timer(void *context, uint64_t deadline_ms, struct slice what)
{
    struct pair *pair = context;
    const struct machine *machine = pair->sides[OTHER].machine;
    const bool own = !pair->placed || runs_new_function(pair);
    const uint64_t id = own ? own_ids + pair->own_timers++ : take_offered(pair);
    struct deadline due;
    if (!own) {
        /* An entry DUE knows by a new id that a timer was armed meanwhile, and must wait for the next entry. */
        const bool needs_new = machine->entry->kind == ENTRY_DUE && deadline_ms <= machine->now_ms;
        if (id == 0 || needs_new || deadline_find_timer(machine->tree, id, &due))
            return deadline_arm_timer(machine->tree, deadline_ms, what);
        if (deadline_last_id(machine->tree) < id)
            host_counter_set(machine->tree, "due", id);
    }
    deadline_arm_timer_as(machine->tree, id, deadline_ms, what);
    return id;
}

void pair_take_over_timers(struct pair *pair)
{
    vm_arm_timers_by(pair->sides[OTHER].machine->vm, arm_timer, pair);
}
