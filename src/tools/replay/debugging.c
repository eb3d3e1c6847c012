/* tools/replay/debugging.c - see tools/replay/debugging.h. */
#include "tools/replay/debugging.h"

#include "machine/code/deploy_private.h"
#include "machine/machine_private.h"
#include "script/host/browse.h"
#include "tools/test/instrument.h"

void machine_set_debugger(struct machine *machine, struct debugger *debugger)
{
    machine->debugged = true;
    vm_set_debugger(machine->vm, debugger);
}

bool machine_look(const struct machine *machine, struct slice name, struct slice args, struct buffer *out)
{
    if (slice_equal(name, slice_text("tidelock.code")))
        return deploy_tell_code(machine, args, out) == VM_OK;
    return vm_browse(machine->vm, args, machine->now_ms, out) == VM_OK;
}
