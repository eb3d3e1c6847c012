/* tools/test/machine_tools.c - see tools/test/machine_tools.h. */
#include "tools/test/machine_tools.h"

#include "machine/machine_private.h"
#include "rows/deadlines.h"
#include "rows/host_rows.h"
#include "script/host/vm_private.h"
#include "script/module/pristine.h"
#include "tools/test/instrument.h"
#include "tools/test/sim_hooks.h"
#include "wire/pack.h"

const struct tool_hooks *machine_tool_hooks(void)
{
    static const struct tool_hooks hooks = {.set_instruments = vm_set_instruments,
                                            .check_invariants = vm_check_invariants};
    return &hooks;
}

void machine_pack_rows(const struct machine *machine, struct buffer *out)
{
    vm_pack_rows(machine->vm, out);
}

void machine_pack_indexes(const struct machine *machine, struct buffer *out)
{
    vm_pack_indexes(machine->vm, out);
}

void machine_keep_modules(struct machine *machine, bool on)
{
    for (struct vm_mount *mount = machine->vm->mounts; mount != NULL; mount = mount->next)
        if (mount->pristine != NULL)
            pristine_keep(machine->vm->L, mount->pristine, on);
}

void machine_replace_value(struct machine *machine, struct slice map, struct slice key, struct slice value)
{
    struct pack_reader reader = pack_reader_make(key);
    struct buffer tree_key = {0};
    struct buffer stored = {0};
    struct slice old;
    uint8_t number[ROW_NUMBER_BYTES];
    row_number_write(number, vm_map_number(machine->vm, map));
    buffer_append(&tree_key, number, sizeof number);
    if (row_key_unpack(&reader, false, &tree_key) && tree_get(machine->tree, buffer_slice(&tree_key), &old)) {
        const uint64_t deadline_ms = deadline_split(&old);
        if (deadline_ms != DEADLINE_NEVER)
            deadline_append_prefix(&stored, deadline_ms);
        buffer_append(&stored, value.data, value.size);
        (void)tree_put(machine->tree, buffer_slice(&tree_key), buffer_slice(&stored));
    }
    buffer_close(&tree_key);
    buffer_close(&stored);
}

const char *machine_take_warning(struct machine *machine)
{
    return vm_take_warning(machine->vm);
}

bool machine_check_answer(struct machine *machine, struct slice name, const char *task, struct slice answer,
                          struct buffer *why)
{
    return task != NULL ? vm_check_result(machine->vm, name, task, answer, why)
                        : vm_check_answer(machine->vm, name, answer, why);
}
