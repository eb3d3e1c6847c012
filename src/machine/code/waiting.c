/* machine/code/waiting.c - see machine/code/waiting.h. */
#include "machine/code/waiting.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/trace.h"
#include "machine/apply/run_entry.h"
#include "machine/code/deployed_runtime.h"
#include "machine/code/fitting.h"
#include "machine/code/indexes.h"
#include "rows/host_rows.h"
#include "wire/error.h"
#include "wire/pack.h"

/* Above the keys of all rows: the position when all are in the indexes. */
static const uint8_t all_rows[] = {0xFF, 0xFF, 0xFF, 0xFF};

/* --- rows ------------------------------------------------------------------------------------------------------------- */

static void save(struct machine *machine)
{
    struct buffer value = {0};
    pack_array(&value, 3);
    pack_u64(&value, machine->waiting.version);
    pack_u64(&value, machine->waiting.from_version);
    pack_u64(&value, machine->waiting.steps);
    migration_put(machine, "waits", &value);
    buffer_close(&value);
}

/* Reads the row "waits", and the deploy that it belongs to. False: there is none, or it makes no sense. */
static bool read_rows(const struct machine *machine, struct machine_waiting *waiting, struct deploy *deploy)
{
    struct slice facts;
    struct slice payload;
    uint32_t count = 0;
    if (!migration_get(machine, "waits", &facts) || !migration_get(machine, "deploy", &payload))
        return false;
    struct pack_reader reader = pack_reader_make(facts);
    return pack_read_array(&reader, &count) == STATUS_OK && count == 3 &&
           pack_read_u64(&reader, &waiting->version) == STATUS_OK &&
           pack_read_u64(&reader, &waiting->from_version) == STATUS_OK &&
           pack_read_u64(&reader, &waiting->steps) == STATUS_OK && deploy_read(payload, deploy) == NULL &&
           deploy->kind == BUNDLE_MACHINE && deploy->mount.size < sizeof waiting->mount;
}

void waiting_load(struct machine *machine)
{
    struct machine_waiting *waiting = &machine->waiting;
    struct deploy deploy;
    vm_forget_waiting(machine->vm);
    waiting->mount[0] = 0;
    buffer_clear(&waiting->position);
    if (!read_rows(machine, waiting, &deploy))
        return;
    memcpy(waiting->mount, deploy.mount.data, deploy.mount.size);
    waiting->mount[deploy.mount.size] = 0;
    waiting->hash = bundle_hash(deploy.bundle);
    indexes_load_position(machine, &waiting->position);
}

bool waiting_is_sound(const struct machine *machine)
{
    struct machine_waiting waiting;
    struct deploy deploy;
    struct slice value;
    struct slice row;
    if (migration_get(machine, "indexed", &value)) {
        struct pack_reader reader = pack_reader_make(value);
        if (pack_read_text(&reader, &row) != STATUS_OK || (row.size > 0 && row.size < ROW_NUMBER_BYTES))
            return false; /* it may be empty before RULE_INDEXING_BEGINS */
    }
    return !migration_get(machine, "waits", &value) ||
           (read_rows(machine, &waiting, &deploy) && machine_find_bundle(machine, deploy.mount, &value) &&
            !migration_get(machine, "facts", &value));
}

void waiting_pack(const struct machine *machine, struct buffer *out)
{
    const struct machine_waiting *waiting = &machine->waiting;
    uint64_t rows = 0;
    uint64_t indexed = 0;
    indexes_count_waiting(machine, slice_text(waiting->mount), buffer_slice(&waiting->position), &rows, &indexed);
    const struct pack_fields fields = pack_fields(out);
    pack_put_u64(fields, "from", waiting->from_version);
    pack_put_u64(fields, "indexed", indexed);
    pack_put_string(fields, "mount", waiting->mount);
    pack_put_u64(fields, "rows", rows);
    pack_put_u64(fields, "steps", waiting->steps);
    pack_put_u64(fields, "version", waiting->version);
}

/* --- the module ------------------------------------------------------------------------------------------------------- */

/* A map that is new with this version has no rows, so it needs no number yet. */
static uint32_t known_number(void *context, struct slice mount, struct slice map)
{
    return machine_find_map(context, mount, map);
}

/* The version before which rows have no mark, as it will be once the module has the mount. */
static uint64_t find_upgrade_base(const struct machine *machine, struct slice mount)
{
    struct slice value;
    uint64_t base = vm_has_hook(machine->vm, mount, HOOK_upgrade_row) ? machine->waiting.from_version : 0;
    if (host_get(machine->tree, HOST_UPGRADES, mount, slice_make(NULL, 0), &value)) {
        struct pack_reader reader = pack_reader_make(value);
        CHECK(pack_read_u64(&reader, &base) == STATUS_OK);
    }
    return base;
}

/* Has the vm hold the module, beside the one in force. `begins`: for the first time. */
static enum vm_outcome load_module(struct machine *machine, bool begins, struct buffer *result)
{
    const struct slice mount = slice_text(machine->waiting.mount);
    struct deploy deploy;
    struct slice payload;
    struct buffer copy = {0};
    struct buffer why = {0};
    if (vm_has_waiting(machine->vm))
        return VM_OK;
    CHECK(migration_get(machine, "deploy", &payload));
    buffer_append(&copy, payload.data, payload.size);
    CHECK(deploy_read(buffer_slice(&copy), &deploy) == NULL);
    struct vm_aside *in_force = vm_set_aside(machine->vm, mount);
    enum status status = vm_mount(machine->vm, deploy.bundle, known_number, machine, &why);
    if (status == STATUS_OK) {
        const uint64_t base = find_upgrade_base(machine, mount);
        const bool fits = base == 0 || vm_has_hook(machine->vm, mount, HOOK_upgrade_row);
        vm_set_upgrade(machine->vm, mount, fits ? base : 0);
        vm_set_deployed_in(machine->vm, mount, deployed_runtime_of_waiting(machine));
        if (fits && indexes_load_waiting(machine, mount, begins)) {
            vm_wait(machine->vm, mount);
        } else { /* only a snapshot that somebody has made can be so */
            vm_unmount(machine->vm, mount);
            buffer_append_text(&why, "the indexes that were built are not those of this version: deploy it again");
            status = STATUS_INVALID;
        }
    }
    vm_put_back(machine->vm, in_force);
    if (status == STATUS_INVALID) {
        buffer_append_byte(&why, 0);
        error_pack(result, ERROR_SCRIPT_ERROR, (const char *)why.data);
    }
    buffer_close(&copy);
    buffer_close(&why);
    return status == STATUS_OK ? VM_OK : status == STATUS_INVALID ? VM_REFUSED : VM_PARK;
}

/* --- from the deploy to its end --------------------------------------------------------------------------------------- */

enum vm_outcome waiting_begin(struct machine *machine, const struct entry *entry, const struct deploy *deploy,
                              uint64_t version, uint64_t from_version)
{
    struct machine_waiting *waiting = &machine->waiting;
    struct buffer unsaid = {0};
    struct buffer payload = {0};
    deploy_pack(deploy, false, &payload);
    migration_put(machine, "deploy", &payload);
    buffer_close(&payload);
    waiting->version = version;
    waiting->from_version = from_version;
    waiting->steps = 0;
    save(machine);
    deployed_runtime_put_waiting(machine, deploy->runtime);
    fitting_begin(machine, deploy);
    migration_del(machine, "failed");
    journal_begin(machine, entry->index);
    waiting_load(machine);
    CHECK(slice_equal(slice_text(waiting->mount), deploy->mount));
    const enum vm_outcome outcome = load_module(machine, true, &unsaid);
    buffer_close(&unsaid);
    CHECK(outcome != VM_REFUSED); /* this entry has loaded it before */
    LOG(LOG_INFO, "machine", "mount %s: version %llu waits until its indexes hold all rows", waiting->mount,
        (unsigned long long)version);
    return outcome;
}

void waiting_forget(struct machine *machine)
{
    migration_del(machine, "waits");
    migration_del(machine, "deploy");
    migration_del(machine, "indexed");
    migration_del(machine, "runtime");
    waiting_load(machine);
    machine->info_version++;
}

void waiting_end(struct machine *machine, bool note, struct slice error)
{
    char mount[sizeof machine->waiting.mount];
    memcpy(mount, machine->waiting.mount, sizeof mount);
    indexes_abandon(machine, slice_text(mount));
    waiting_forget(machine);
    migration_del(machine, "fitting");
    if (note)
        journal_note_failed(machine, mount, machine->waiting.steps, error);
    journal_note_end(machine, slice_text(mount), error);
}

enum vm_outcome waiting_add_rows(struct machine *machine, const struct entry *entry, struct buffer *result)
{
    struct machine_waiting *waiting = &machine->waiting;
    struct buffer end = {0};
    bool more = false;
    enum vm_outcome outcome = waiting_prepare(machine, result);
    if (outcome == VM_OK)
        outcome = indexes_build(machine, entry, slice_make(NULL, 0), &more, result);
    if (outcome != VM_OK)
        return outcome;
    if (!more) {
        pack_bin(&end, slice_make(all_rows, sizeof all_rows));
        migration_put(machine, "indexed", &end);
        buffer_close(&end);
    }
    indexes_load_position(machine, &waiting->position);
    waiting->steps++;
    save(machine);
    machine->info_version++;
    return VM_OK;
}

enum vm_outcome waiting_prepare(struct machine *machine, struct buffer *result)
{
    return load_module(machine, false, result);
}

bool waiting_is_over(const struct machine *machine)
{
    return slice_equal(buffer_slice(&machine->waiting.position), slice_make(all_rows, sizeof all_rows));
}

enum vm_outcome waiting_follow(struct machine *machine, const struct entry *entry)
{
    if (machine->waiting.mount[0] == 0 || machine->waiting.position.size == 0)
        return VM_OK;
    const struct vm_limits limits = machine->limits;
    struct buffer why = {0};
    enum vm_outcome outcome = load_module(machine, false, &why);
    if (outcome == VM_OK && vm_must_follow(machine->vm, buffer_slice(&machine->waiting.position))) {
        machine->limits.budget = limits.migrate_budget;
        machine_begin(machine, entry, 0, NULL);
        machine->limits = limits;
        struct fitting fitting = fitting_read(machine);
        outcome = vm_follow_changes(machine->vm, buffer_slice(&machine->waiting.position), &fitting.fit, &why);
        vm_end(machine->vm);
        fitting_save(machine, &fitting);
    }
    if (outcome == VM_REFUSED)
        waiting_end(machine, true, buffer_slice(&why));
    buffer_close(&why);
    return outcome == VM_PARK ? VM_PARK : VM_OK;
}
