/* script/language/frame.c - see script/language/frame.h. */
#include "script/language/frame.h"

#include "script/language/lua_state.h"

/* Scopes that follow from the host or the entry, and that no frame needs to store. */
enum { IN_NO_CALL = 0x100, IN_POLICY = 0x200, IN_FORMAT = 0x400, IN_WORKLOAD = 0x800 };

enum { REFUSALS_MAX = 4 };

/* For each right, the sets of scopes that take it away. The first that applies gives the reason. Reasons are replicated results, so
 * those of released runtimes must not change. */
static const struct refusal {
    unsigned scopes;
    const char *reason;
} refusals[][REFUSALS_MAX + 1] = {
    [RIGHT_CLOCK] = {{IN_FLOW, "a flow has no time, because it is replayed; use flow.step, whose result is saved"},
                     {IN_INDEX, "the function of an index has no time: its keys follow from the row alone"}},
    [RIGHT_RANDOM] =
        {{IN_FLOW, "a flow has no random numbers, because it is replayed; use flow.step, whose result is saved"},
         {IN_INDEX, "the function of an index has no random numbers: its keys follow from the row alone"}},
    [RIGHT_TIME_ZONES] =
        {{IN_INDEX, "%s: the function of an index has no time zones, because their rules can change; store the "
                    "local date in the row"}},
    [RIGHT_CTX] = {{IN_INDEX, "ctx.%s: an index's function sees its row alone"},
                   {IN_NO_CALL, "ctx.%s: there is no entry in progress"}},
    [RIGHT_CTX_CHANGE] = {{IN_FILTER, "ctx.%s: where only looks at rows; do this in the loop"},
                          {IN_QUERY, "ctx.%s: a query changes nothing; make it a command"}},
    /* A query repeats its numbers on the same state. */
    [RIGHT_UUID] = {{IN_QUERY, "ctx.%s: a query gives the same one twice; make it a command"}},
    [RIGHT_CALL] = {{IN_MIGRATE,
                     "ctx.%s: migrate changes the maps of its own mount alone: others go on meanwhile"}},
    [RIGHT_CALL_COMMAND] = {{IN_FILTER, "ctx.call: %s is a command, and where only looks at rows"},
                            {IN_QUERY, "ctx.call: %s is a command, and a query does not call commands"}},
    [RIGHT_READ_ROWS] = {{IN_NO_CALL | IN_POLICY, "a map is used outside of observe, review and admit"},
                         {IN_INDEX, "an index's function sees its row alone"},
                         {IN_NO_CALL, "a map is used outside of a command or query"},
                         {IN_WORKLOAD,
                          "a workload sees no state: take ids from ctx.results, the client's last calls"}},
    [RIGHT_WRITE_ROWS] = {{IN_FILTER, "where only looks at rows; change them in the loop"},
                          {IN_QUERY | IN_FORMAT, "a view is frozen: write only reads it"},
                          {IN_QUERY, "a query does not write; make it a command"}},
    [RIGHT_CHANGE_TABLE] = {{IN_QUERY,
                             "a query has changed it; change ctx.copy(row) instead, or make the query a command"},
                            {IN_FILTER, "where has changed it, but may only look at rows; change it in the loop"}},
};

const char *frame_refusal(const struct vm *vm, enum frame_right right)
{
    const unsigned scopes = vm->frame.scopes | (vm->frame.depth == 0 ? IN_NO_CALL : 0) |
                            (vm->policy ? IN_POLICY : 0) | (vm->format != NULL ? IN_FORMAT : 0) |
                            (vm->entry.client > 0 ? IN_WORKLOAD : 0);
    const struct refusal *refusal = refusals[right];
    while ((refusal->scopes & scopes) != refusal->scopes) /* the empty row at the end always applies */
        refusal++;
    return refusal->reason;
}
