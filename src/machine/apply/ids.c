/* machine/apply/ids.c - see machine/apply/ids.h. */
#include "machine/apply/ids.h"

#include "machine/machine_private.h"
#include "rows/deadlines.h"
#include "rows/host_rows.h"

static constexpr uint64_t IDS_PER_MS = 100;
/* Lua's `..` keeps 14 digits. This leaves a tenth of that range for ids that are issued or imported. */
static constexpr uint64_t SKIPPED_MAX = 90'000'000'000'000;

void ids_begin_anew(struct machine *machine, bool keep)
{
    if (keep)
        (void)host_del(machine->tree, HOST_COUNTERS, slice_text("ids_since"), (struct slice){0});
    else if (host_counter(machine->tree, "ids_since") == 0)
        host_counter_set(machine->tree, "ids_since", machine->now_ms > 0 ? machine->now_ms : 1);
    tree_commit(machine->tree);
    ids_load(machine);
}

void ids_load(struct machine *machine)
{
    machine->may_await_ids = host_counter(machine->tree, "ids_since") != 0;
}

void ids_get_status(const struct machine *machine, struct machine_status *status)
{
    status->ids_since_ms = machine->may_await_ids ? host_counter(machine->tree, "ids_since") : 0;
    if (status->ids_since_ms != 0)
        status->ids_until_ms = status->ids_since_ms + SKIPPED_MAX / IDS_PER_MS -
                               host_counter(machine->tree, "ids_skipped") / IDS_PER_MS;
}

void ids_advance(struct machine *machine)
{
    const uint64_t since_ms = host_counter(machine->tree, "ids_since");
    if (!host_del(machine->tree, HOST_COUNTERS, slice_text("ids_since"), (struct slice){0}) ||
        machine->now_ms <= since_ms)
        return;
    const uint64_t jump = (machine->now_ms - since_ms) * IDS_PER_MS;
    host_counter_set(machine->tree, "ids_skipped", host_counter(machine->tree, "ids_skipped") + jump);
    host_counter_set(machine->tree, "due", deadline_last_id(machine->tree) + jump);
}
