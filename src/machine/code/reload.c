/* machine/code/reload.c - loads all modules once more when newer rules (script/language/runtime.h) come into force. See
 * machine/machine_private.h. */
#include <stdio.h>

#include "base/check.h"
#include "base/memory.h"
#include "machine/apply/ids.h"
#include "machine/apply/limits.h"
#include "machine/code/deploy_private.h"
#include "machine/code/open_work.h"
#include "machine/membership/membership_private.h"
#include "rows/host_rows.h"
#include "script/language/runtime.h"
#include "wire/pack.h"

struct reloading {
    struct vm_aside **old;
    char (*names)[HOST_TEXT_BYTES];
    size_t count;
};

static void note_mount(void *context, const char *mount, const char *module, double version, struct hash128 hash)
{
    struct reloading *reloading = context;
    (void)module;
    (void)version;
    (void)hash;
    reloading->names = mem_realloc(reloading->names, (reloading->count + 1) * sizeof *reloading->names);
    snprintf(reloading->names[reloading->count++], HOST_TEXT_BYTES, "%s", mount);
}

/* Puts the same module in the place of one that was set aside. */
static bool load_again(struct machine *machine, struct slice mount)
{
    struct buffer bundle = {0}; /* to number maps may move rows */
    struct buffer why = {0};
    struct slice kept;
    CHECK(machine_find_bundle(machine, mount, &kept));
    buffer_append(&bundle, kept.data, kept.size);
    const bool good = vm_mount(machine->vm, buffer_slice(&bundle), machine_number_map, machine, &why) == STATUS_OK;
    if (good)
        CHECK(migration_load_upgrade(machine, mount));
    buffer_close(&bundle);
    buffer_close(&why);
    return good;
}

bool machine_reload(struct machine *machine, uint64_t rules)
{
    struct reloading reloading = {0};
    size_t done = 0;
    bool good = true;
    vm_forget_waiting(machine->vm); /* it is loaded by the new rules when it is needed */
    vm_mounts(machine->vm, note_mount, &reloading);
    reloading.old = mem_zalloc(reloading.count + 1, sizeof(struct vm_aside *));
    vm_set_rules(machine->vm, rules);
    for (; done < reloading.count && good; done += good) {
        const struct slice mount = slice_text(reloading.names[done]);
        reloading.old[done] = vm_set_aside(machine->vm, mount);
        good = load_again(machine, mount);
        if (!good)
            vm_put_back(machine->vm, reloading.old[done]);
    }
    for (size_t i = 0; i < done; i++) {
        if (good) {
            vm_aside_free(machine->vm, reloading.old[i]);
            continue;
        }
        vm_unmount(machine->vm, slice_text(reloading.names[i]));
        vm_put_back(machine->vm, reloading.old[i]);
    }
    if (!good)
        vm_set_rules(machine->vm, machine->limits.runtime);
    else if (machine->migration.mount[0] != 0)
        vm_set_busy(machine->vm, slice_text(machine->migration.mount), true);
    mem_free(reloading.old);
    mem_free(reloading.names);
    return good;
}

enum vm_outcome machine_raise_runtime(struct machine *machine, struct slice payload)
{
    struct pack_reader reader = pack_reader_make(payload);
    uint64_t number = 0;
    if (pack_read_u64(&reader, &number) != STATUS_OK || number > machine->runtime_newest) {
        machine->too_old_at = machine->entry->index;
        snprintf(machine->parked_why, sizeof machine->parked_why,
                 "from here on a newer version of tidelock is needed (runtime %llu; this one knows %llu)",
                 (unsigned long long)number, (unsigned long long)machine->runtime_newest);
        return VM_PARK;
    }
    const bool raises = number > machine->limits.runtime;
    if (raises && !machine_reload(machine, number)) {
        snprintf(machine->parked_why, sizeof machine->parked_why,
                 "the modules cannot be loaded once more, by the rules of runtime %llu: out of memory",
                 (unsigned long long)number);
        return VM_PARK;
    }
    if (raises && number >= RUNTIME_SEALED && machine->catalog_version == 0) /* a new cluster: no Lua has run yet */
        machine->dialect = DIALECT_NONE;
    uint64_t state_bytes = 0;
    if (number >= 3 && pack_read_u64(&reader, &state_bytes) == STATUS_OK && state_bytes <= STATE_BYTES_MAX)
        limits_set_state_bytes(machine, state_bytes);
    uint64_t call_bytes = 0;
    if (number >= 4 && pack_read_u64(&reader, &call_bytes) == STATUS_OK && call_bytes <= STATE_BYTES_MAX)
        limits_set_call_bytes(machine, call_bytes);
    struct slice secret;
    if (runtime_has(number, RULE_SECRET_RANDOM) && pack_read_text(&reader, &secret) == STATUS_OK)
        secret_put(machine, secret);
    if (runtime_has(number, RULE_ONE_COUNTER) && !runtime_has(machine->limits.runtime, RULE_ONE_COUNTER))
        open_work_share_ids(machine);
    if (runtime_has(number, RULE_IDS_ADVANCED))
        ids_advance(machine);
    if (!raises)
        return VM_OK;
    limits_set_runtime(machine, number);
    membership_begin_steady(machine);
    return VM_OK;
}
