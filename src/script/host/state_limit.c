/* script/host/state_limit.c - see script/host/state_limit.h. */
#include "script/host/state_limit.h"

#include "base/memory_budget.h"
#include "script/language/errors.h"
#include "state/tree.h"

void state_limit_check(lua_State *L, struct vm *vm)
{
    const uint64_t limit = vm->limits.state_bytes;
    const uint64_t footprint = tree_footprint(vm->tree);
    const uint64_t written = tree_written(vm->tree);
    if (vm->format != NULL || vm->policy)
        return; /* a snapshot must load whole, and a policy has a small limit of its own */
    if (limit > 0 && footprint > limit && footprint > vm->footprint_allowed)
        fail(L, "QUOTA",
             "the state is full: it would take %.0f bytes of memory, and the limit state_bytes is %.0f; "
             "delete rows, or give the nodes more memory",
             (double)footprint, (double)limit);
    if (limit > 0 && written > limit / 2)
        fail(
            L, "TOO_LARGE",
            "one entry may write rows of %.0f bytes, which is half of the limit state_bytes; write fewer at a time",
            (double)limit / 2);
    if (footprint + written > memory_ceiling())
        budget_out_of_memory(L);
}
