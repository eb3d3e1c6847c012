/* machine/old/self_calls.c - see machine/old/self_calls.h. */
#include "machine/old/self_calls.h"

#include <stdlib.h>
#include <string.h>

#include "machine/machine_private.h"
#include "script/language/runtime.h"

/* Returns 0 if no index stands there. */
static raft_index take_index(const char **at)
{
    char *end = NULL;
    const size_t digits = strspn(*at, "0123456789");
    if (digits == 0 || digits > 18)
        return 0;
    const raft_index index = strtoull(*at, &end, 10);
    *at = end;
    return index;
}

bool self_calls_parse(const char *list, struct buffer *ranges)
{
    if (strcmp(list, "none") == 0)
        return true;
    for (;; list += 1 + strspn(list + 1, " ")) {
        raft_index range[2];
        range[0] = range[1] = take_index(&list);
        if (*list == '-') {
            list++;
            range[1] = take_index(&list);
        }
        if (range[0] == 0 || range[1] < range[0])
            return false;
        buffer_append(ranges, range, sizeof range);
        if (*list != ',')
            return *list == 0;
    }
}

void self_calls_init(struct self_calls *calls, const char *list)
{
    list = list != NULL ? list : getenv("TIDELOCK_REFUSED_ENTRIES");
    calls->is_answered = list != NULL && self_calls_parse(list, &calls->refused);
}

struct self_calls *machine_self_calls(struct machine *machine)
{
    return &machine->self_calls;
}

static bool is_listed(const struct self_calls *calls, raft_index index)
{
    const raft_index *ranges = (const raft_index *)calls->refused.data;
    for (size_t i = 0; calls->is_answered && i < calls->refused.size / sizeof *ranges; i += 2)
        if (ranges[i] <= index && index <= ranges[i + 1])
            return true;
    return false;
}

enum ctx_reading self_calls_reading(const struct machine *machine, const struct entry *entry)
{
    const struct self_calls *calls = &machine->self_calls;
    if (runtime_has(machine->limits.runtime, RULE_LASTING_CTX))
        return CTX_LASTS;
    if (is_listed(calls, entry->index))
        return CTX_ENDS;
    if (slice_equal(entry->author, slice_text("live")))
        return CTX_LASTS;
    if (entry->index <= calls->sealed_to)
        return calls->sealed;
    if (calls->trial != NULL)
        return CTX_ENDS;
    return calls->is_answered ? CTX_LASTS : CTX_UNKNOWN;
}
