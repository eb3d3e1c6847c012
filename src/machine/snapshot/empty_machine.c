/* machine/snapshot/empty_machine.c - a machine without rows: machine_new puts the first ones in, or a snapshot is read
 * into it. See machine/machine_private.h. */
#include "base/check.h"
#include "base/memory.h"
#include "base/memory_budget.h"
#include "machine/apply/limits.h"
#include "machine/apply/live.h"
#include "machine/membership/membership_private.h"
#include "rows/flow_histories.h"
#include "rows/host_rows.h"
#include "script/language/runtime.h"

uint64_t machine_runtime_newest(const struct machine_options *options)
{
    return options->runtime_newest > 0 ? options->runtime_newest : RUNTIME_NEWEST;
}

size_t machine_lua_bytes(const struct machine_options *options)
{
    return options->lua_bytes_max > 0 ? options->lua_bytes_max : memory_share(MEMORY_LUA);
}

struct machine *machine_new_empty(const struct machine_options *options)
{
    struct machine *machine = mem_zalloc(1, sizeof *machine);
    machine->tree = tree_new();
    tree_set_first_user_map(machine->tree, USER_MAPS_FIRST);
    flow_histories_begin(machine->tree);
    machine->vm = vm_new(machine->tree, machine_lua_bytes(options));
    if (options->instruments != 0)
        options->hooks->set_instruments(machine->vm, options->instruments);
    machine->membership = membership_new();
    machine->check_invariants = options->invariants ? options->hooks->check_invariants : NULL;
    machine->part_runs = options->part_runs;
    machine->part_context = options->context;
    machine->crash = options->crash;
    machine->ignores_seals = options->ignores_seals;
    self_calls_init(&machine->self_calls, options->refused_entries);
    machine->digests = mem_pages(sizeof *machine->digests);
    limits_standard(&machine->limits);
    machine->runtime_newest = machine_runtime_newest(options);
    return machine;
}

enum dialect machine_written_on(const struct machine_options *options)
{
    return options->written_on != DIALECT_NONE ? options->written_on : dialect_from_environment();
}

void machine_begin_rules(struct machine *machine, const struct machine_options *options, enum dialect recorded)
{
    const enum dialect named = machine_written_on(options);
    vm_set_rules(machine->vm, machine->limits.runtime);
    vm_set_call_bytes(machine->vm, machine->limits.call_bytes);
    vm_set_dialect(machine->vm, named != DIALECT_NONE ? named : recorded);
    machine->dialect = machine->limits.runtime < RUNTIME_SEALED ? vm_dialect(machine->vm) : recorded;
}

void machine_free(struct machine *machine)
{
    CHECK(machine->frozen == NULL);
    if (machine->changes != NULL)
        machine->change_hooks->free(machine);
    membership_free(machine->membership);
    vm_forget_waiting(machine->vm);
    vm_free(machine->vm);
    tree_free(machine->tree);
    buffer_close(&machine->result);
    buffer_close(&machine->refused);
    buffer_close(&machine->self_calls.refused);
    buffer_close(&machine->deploy_error.mount);
    buffer_close(&machine->deploy_error.packed);
    buffer_close(&machine->configuration);
    buffer_close(&machine->waiting.position);
    mem_pages_free(machine->digests, sizeof *machine->digests);
    if (machine->live != NULL)
        live_free(machine->live);
    lookahead_close(&machine->lookahead);
    read_notes_close(&machine->notes);
    buffer_close(&machine->broken);
    mem_free(machine->skips);
    mem_free(machine);
}
