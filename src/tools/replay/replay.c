/* tools/replay/replay.c - puts other code in force between two entries, for tools that apply a log once more. See
 * machine/machine.h. */
#include "machine/code/deploy_private.h"
#include "machine/apply/sweep.h"
#include "script/language/runtime.h"
#include "wire/error.h"
#include "wire/pack.h"

bool machine_has_code(const struct machine *machine, struct slice mount)
{
    struct slice bundle;
    return machine_find_bundle(machine, mount, &bundle);
}

/* Runs the steps that a migration has left, also those that take it back, and removes what it leaves. `result` gets why
 * it failed. */
static enum vm_outcome end_migration(struct machine *machine, const struct entry *entry, struct buffer *result)
{
    struct buffer payload = {0};
    struct buffer said = {0};
    struct entry step = *entry;
    enum vm_outcome outcome = VM_OK;
    while (outcome != VM_PARK && (machine->migration.mount[0] != 0 || machine->waiting.mount[0] != 0)) {
        buffer_clear(&payload); /* a migration may follow the building of indexes */
        pack_text(&payload, slice_text(machine->migration.mount));
        step.payload = buffer_slice(&payload);
        buffer_clear(&said);
        const enum vm_outcome one = deploy_go_on(machine, &step, false, &said);
        if (one == VM_REFUSED) {
            buffer_clear(result);
            buffer_append(result, said.data, said.size);
        }
        outcome = one == VM_OK ? outcome : one;
    }
    while (outcome != VM_PARK && machine->sweep.waits)
        sweep_step(machine);
    buffer_close(&payload);
    buffer_close(&said);
    return outcome;
}

bool machine_put_code(struct machine *machine, struct slice bundle, struct buffer *answer)
{
    const struct entry entry = {.index = machine->applied, .term = machine->term};
    /* A cluster moves to the newest runtime before it accepts new code, so the trial uses the rules that the code would get then. */
    const uint64_t runtime =
        machine->limits.runtime >= RUNTIME_OLDEST_LIVE ? RUNTIME_NEWEST : machine->limits.runtime;
    struct deploy deploy = {.kind = BUNDLE_MACHINE,
                            .any_version = true,
                            .accept_misfits = true,
                            .drop = DEPLOY_DROP_ALL,
                            .bundle = bundle,
                            .runtime = runtime};
    if (bundle_mount(bundle, &deploy.mount) != STATUS_OK || deploy.mount.size == 0) {
        error_pack(answer, ERROR_BAD_REQUEST, "not a bundle of a service");
        return false;
    }
    if (machine->migration.mount[0] != 0 || machine->waiting.mount[0] != 0) {
        error_pack(answer, ERROR_BUSY, "a migration goes on");
        return false;
    }
    while (machine->sweep.waits)
        sweep_step(machine);
    vm_events_clear(machine->vm);
    enum vm_outcome outcome = deploy_put_machine(machine, &entry, &deploy, answer);
    if (outcome == VM_OK)
        outcome = end_migration(machine, &entry, answer);
    if (outcome == VM_PARK) {
        buffer_clear(answer);
        tree_rollback(machine->tree, 0);
        error_pack(answer, ERROR_SCRIPT_ERROR, "it needs more memory than a Lua state may have");
    }
    tree_commit(machine->tree);
    return outcome == VM_OK;
}
