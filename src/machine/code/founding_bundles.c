/* machine/code/founding_bundles.c - mounts modules by entries BUNDLE: numbers of their maps, init, and refusals. See
 * machine/machine_private.h. */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/memory_budget.h"
#include "base/trace.h"
#include "machine/apply/refused.h"
#include "machine/apply/run_entry.h"
#include "machine/code/deploy_private.h"
#include "machine/code/deployed_runtime.h"
#include "machine/code/fitting.h"
#include "machine/code/indexes.h"
#include "rows/host_rows.h"
#include "machine/membership/membership_private.h"
#include "machine/apply/schedule.h"
#include "script/module/bundle.h"
#include "wire/error.h"
#include "wire/pack.h"

uint32_t machine_find_map(const struct machine *machine, struct slice mount, struct slice map)
{
    struct slice value;
    uint64_t number = 0;
    if (host_get(machine->tree, HOST_MAPS, mount, map, &value)) {
        struct pack_reader reader = pack_reader_make(value);
        CHECK(pack_read_u64(&reader, &number) == STATUS_OK);
    }
    return (uint32_t)number;
}

uint32_t machine_number_map(void *context, struct slice mount, struct slice map)
{
    struct machine *machine = context;
    struct buffer value = {0};
    uint64_t number = machine_find_map(machine, mount, map);
    if (number == 0) {
        number = host_counter(machine->tree, "maps");
        if (number == 0)
            number = USER_MAPS_FIRST;
        host_counter_set(machine->tree, "maps", number + 1);
        pack_u64(&value, number);
        host_put(machine->tree, HOST_MAPS, mount, map, buffer_slice(&value));
    }
    buffer_close(&value);
    return (uint32_t)number;
}

bool machine_find_bundle(const struct machine *machine, struct slice mount, struct slice *bundle)
{
    return host_get(machine->tree, HOST_BUNDLES, mount, slice_make(NULL, 0), bundle);
}

void machine_put_bundle(struct machine *machine, struct slice mount, struct slice bundle)
{
    host_put(machine->tree, HOST_BUNDLES, mount, slice_make(NULL, 0), bundle);
}

/* Building a snapshot loads its deployed format, which a larger node may have accepted, so the load gets the memory of reading.
 * TIDELOCK_LUA_BYTES_MAX can raise call_bytes, and with it what format_try accepts, beyond that. */
static size_t format_heap_bytes(const struct machine *machine)
{
    const size_t most = (size_t)1 << 30; /* on large nodes, this bound decides the result of an old deploy */
    const size_t share = memory_snapshot_read_bytes() < most ? memory_snapshot_read_bytes() : most;
    return machine->limits.call_bytes / 3 > share ? machine->limits.call_bytes / 3 : share;
}

enum status machine_note_format(struct machine *machine, struct slice bundle, uint64_t rules, struct buffer *why)
{
    struct format *format = NULL;
    enum status status =
        format_open(bundle, format_heap_bytes(machine), rules, vm_dialect(machine->vm), &format, why);
    if (status != STATUS_OK)
        return status;
    snprintf(machine->format.name, sizeof machine->format.name, "%s", format_name(format));
    machine->format.version = format_version(format);
    machine->format.hash = bundle_hash(bundle);
    format_close(format);
    return STATUS_OK;
}

/* The module mounts, and its init runs. */
static enum vm_outcome mount_bundle(struct machine *machine, const struct entry *entry, struct slice mount,
                                    struct buffer *result)
{
    struct buffer why = {0};
    enum status status =
        vm_mount_new(machine->vm, entry->payload, machine->limits.runtime, machine_number_map, machine, &why);
    if (status == STATUS_INVALID) {
        buffer_append_byte(&why, 0);
        error_pack(result, ERROR_SCRIPT_ERROR, (const char *)why.data);
    }
    buffer_close(&why);
    if (status != STATUS_OK)
        return status == STATUS_INVALID ? VM_REFUSED : VM_PARK;
    machine_put_bundle(machine, mount, entry->payload);
    deployed_runtime_put(machine, mount, machine->limits.runtime);
    indexes_begin(machine, mount, false);
    bool more = false;
    enum vm_outcome outcome = indexes_build(machine, entry, mount, &more, result);
    CHECK(outcome == VM_OK && !more); /* there are no rows */
    machine_begin(machine, entry, 0, NULL);
    outcome = vm_init(machine->vm, mount, result);
    vm_end(machine->vm);
    if (outcome != VM_OK)
        vm_unmount(machine->vm, mount);
    else
        schedule_follow(machine, mount);
    if (outcome == VM_OK) {
        fitting_begin(machine, &(struct deploy){0}); /* init has written all rows, so they fit */
        fitting_end(machine, mount);
    }
    return outcome;
}

enum vm_outcome machine_take_format(struct machine *machine, struct slice bundle, struct buffer *result)
{
    struct buffer why = {0};
    enum vm_outcome outcome = VM_OK;
    enum status status = machine->limits.runtime < 2
                             ? STATUS_OK
                             : format_try(bundle, format_heap_bytes(machine), machine->limits.call_bytes,
                                          machine->limits.runtime, vm_dialect(machine->vm), &why);
    if (status == STATUS_OK)
        status = machine_note_format(machine, bundle, machine->limits.runtime, &why);
    if (status == STATUS_NO_SPACE) { /* it may load on a larger node, or in another build */
        snprintf(machine->parked_why, sizeof machine->parked_why, "snapshot format: %.*s", (int)why.size,
                 (const char *)why.data);
        outcome = VM_PARK;
    } else if (status == STATUS_OK) {
        host_put(machine->tree, HOST_FORMAT, slice_text("format"), slice_make(NULL, 0), bundle);
        pack_nil(result);
    } else {
        buffer_append_byte(&why, 0);
        error_pack(result, ERROR_SCRIPT_ERROR, (const char *)why.data);
        outcome = VM_REFUSED;
    }
    buffer_close(&why);
    return outcome;
}

/* The policy that the cluster begins with. */
static enum vm_outcome take_policy(struct machine *machine, struct slice bundle, struct buffer *result)
{
    struct buffer why = {0};
    enum vm_outcome outcome = VM_OK;
    const enum status status = membership_put_policy(machine, bundle, &why);
    if (status == STATUS_UNSUPPORTED) {
        outcome = VM_PARK;
    } else if (status == STATUS_OK) {
        pack_nil(result);
    } else {
        buffer_append_byte(&why, 0);
        error_pack(result, ERROR_SCRIPT_ERROR, (const char *)why.data);
        outcome = VM_REFUSED;
    }
    buffer_close(&why);
    return outcome;
}

/* Whether what the bundle is for is there already, or was refused. */
static bool is_settled(const struct machine *machine, enum bundle_kind kind, struct slice mount)
{
    struct slice known = {0};
    if (refused_find(machine, mount, &known))
        return true;
    switch (kind) {
    case BUNDLE_FORMAT:
        return machine->format.name[0] != 0;
    case BUNDLE_POLICY:
        return machine->membership->policy[0] != 0;
    default:
        return machine_find_bundle(machine, mount, &known);
    }
}

/* A module takes its place. The same mount again says nothing new: two leaders may both have proposed it. */
enum vm_outcome machine_apply_bundle(struct machine *machine, const struct entry *entry, struct buffer *result)
{
    enum bundle_kind kind = BUNDLE_MACHINE;
    struct slice mount = {0};
    if (bundle_kind(entry->payload, &kind) != STATUS_OK || bundle_mount(entry->payload, &mount) != STATUS_OK) {
        error_pack(result, ERROR_BAD_REQUEST, "not a bundle");
        return VM_REFUSED;
    }
    if (kind != BUNDLE_MACHINE)
        mount = slice_text(kind == BUNDLE_FORMAT ? HOST_FORMAT_MOUNT : HOST_POLICY_MOUNT);
    if (is_settled(machine, kind, mount)) {
        pack_nil(result);
        return VM_OK;
    }
    tree_mark mark = tree_savepoint(machine->tree);
    enum vm_outcome outcome = kind == BUNDLE_FORMAT   ? machine_take_format(machine, entry->payload, result)
                              : kind == BUNDLE_POLICY ? take_policy(machine, entry->payload, result)
                                                      : mount_bundle(machine, entry, mount, result);
    if (outcome == VM_REFUSED) {
        struct slice code = {0}, message = {0}, data = {0};
        tree_rollback(machine->tree, mark);
        CHECK(error_unpack(buffer_slice(result), &code, &message, &data) == STATUS_OK);
        refused_keep(machine, mount, message);
    }
    host_counter_set(machine->tree, "bundles", host_counter(machine->tree, "bundles") + 1);
    machine->catalog_version += outcome != VM_PARK;
    return outcome;
}
