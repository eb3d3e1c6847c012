/* script/host/state_limit.c - see script/host/state_limit.h. */
#include "script/host/state_limit.h"

#include "base/memory_budget.h"
#include "rows/host_rows.h"
#include "script/host/vm_private.h"
#include "script/language/errors.h"
#include "state/tree.h"

/* These amounts are part of runtime 4. A task that fails grows by up to FAILURE_BYTES unchecked, so open work must leave that much for
 * each task. The service's rows leave twice as much, so that open work still has room after all tasks have failed. The headroom is
 * for leases, and for the results and steps of a few tasks and flows at a time. A flow holds its results until it ends, so results
 * leave STEPS_BYTES for each flow and a part of the headroom: otherwise they could fill the state, and no flow could free any. */
enum {
    TASK_BYTES = 1024,
    FAILURE_BYTES = 384,
    FLOW_BYTES = 512,
    STEPS_BYTES = 384,
    NEXT_TASK_BYTES = 2048, /* for a flow without a task: the rows of its next one, and what that will reserve */
    HEADROOM_BYTES = 2 * 1024 * 1024,
    HEADROOM_SHARE = 16
};

/* Open work reserves less than 11 times its own footprint, so a state below this share of the limit needs no count. */
enum { UNCOUNTED_SHARE = 16 };

static uint64_t at_most(uint64_t value, uint64_t most)
{
    return value < most ? value : most;
}

/* Returns the bytes of the limit that this use must leave free. */
static uint64_t reserved(const struct vm *vm, enum state_use use)
{
    const uint64_t limit = vm->limits.state_bytes;
    const uint64_t headroom = at_most(limit / HEADROOM_SHARE, HEADROOM_BYTES);
    const bool counts_flows = use == STATE_NEW_WORK || 2 * tree_footprint(vm->tree) + headroom > limit;
    uint64_t tasks = 0, flows = 0;
    for (const struct vm_mount *mount = vm->mounts; mount != NULL; mount = mount->next) {
        if (mount->tasks_map != 0)
            tasks += row_count(vm->tree, mount->tasks_map, (struct slice){0});
        if (mount->tasks_map != 0 && counts_flows)
            flows += row_count(vm->tree, mount->flows_map, slice_text("open")) +
                     row_count(vm->tree, mount->flows_map, slice_text("failed"));
    }
    if (tasks + flows == 0)
        return 0;
    if (use == STATE_NEW_WORK)
        return tasks * TASK_BYTES + flows * FLOW_BYTES + (flows - at_most(flows, tasks)) * NEXT_TASK_BYTES +
               headroom;
    if (use == STATE_ROWS)
        return tasks * 2 * FAILURE_BYTES + flows * STEPS_BYTES + headroom;
    /* A backlog that an older runtime has admitted may be of any size, and must still drain. */
    if (use == STATE_RESULTS)
        return at_most(tasks * FAILURE_BYTES + flows * STEPS_BYTES, limit / 2) + headroom / 2;
    return at_most(tasks * FAILURE_BYTES, limit / 2) + headroom / 4;
}

int64_t state_limit_room(const struct vm *vm, enum state_use use)
{
    const uint64_t limit = vm->limits.state_bytes;
    const uint64_t footprint = tree_footprint(vm->tree);
    if (limit == 0 || vm->rows.view != NULL)
        return INT64_MAX;
    if (footprint < limit / UNCOUNTED_SHARE)
        return (int64_t)(limit / 8);
    return (int64_t)limit - (int64_t)(footprint + reserved(vm, use));
}

static __attribute__((noinline)) void check_level(lua_State *L, struct vm *vm, enum state_use use)
{
    const uint64_t limit = vm->limits.state_bytes;
    const uint64_t footprint = tree_footprint(vm->tree);
    const int64_t room = state_limit_room(vm, vm->parent.serial == vm->serial ? STATE_OPEN_WORK : use);
    vm->met_full_state |= room < 0;
    if (footprint > limit)
        fail(L, "QUOTA",
             "the state is full: it would take %.0f bytes of memory, and the limit state_bytes is %.0f; "
             "delete rows, or give the nodes more memory",
             (double)footprint, (double)limit);
    if (room < 0)
        fail(
            L, "QUOTA",
            "the state is full: it would take %.0f bytes of memory, open tasks and flows need %.0f more to finish, "
            "and the limit state_bytes is %.0f; wait until they end (tidelock tasks), delete rows, or give the "
            "nodes more memory",
            (double)footprint, (double)((int64_t)(limit - footprint) - room), (double)limit);
}

bool state_limit_is_kept(const struct vm *vm)
{
    const uint64_t limit = vm->limits.state_bytes;
    const uint64_t written = tree_written(vm->tree);
    return state_limit_room(vm, STATE_ROWS) >= 0 && (limit == 0 || written <= limit / 2) &&
           tree_footprint(vm->tree) + written <= memory_ceiling();
}

void state_limit_check(lua_State *L, struct vm *vm, enum state_use use)
{
    const uint64_t limit = vm->limits.state_bytes;
    const uint64_t footprint = tree_footprint(vm->tree);
    const uint64_t written = tree_written(vm->tree);
    if (vm->format != NULL || vm->policy)
        return; /* a snapshot must load whole, and a policy has a small limit of its own */
    if (footprint > vm->progress.footprint_allowed && footprint > limit / UNCOUNTED_SHARE && limit > 0)
        check_level(L, vm, use);
    if (limit > 0 && written > limit / 2)
        fail(
            L, "TOO_LARGE",
            "one entry may write rows of %.0f bytes, which is half of the limit state_bytes; write fewer at a time",
            (double)limit / 2);
    if (footprint + written > memory_ceiling())
        budget_out_of_memory(L);
}
