/* machine/info.c - what status and the loop thread are told of the service: mounts, names, limits. See
 * machine/machine.h. */
#include <stdio.h>

#include "machine/apply/failures.h"
#include "machine/catalog.h"
#include "machine/code/deployed_runtime.h"
#include "machine/code/waiting.h"
#include "machine/snapshot/default_format.h"
#include "rows/host_rows.h"
#include "machine/apply/limits.h"
#include "machine/membership/membership_private.h"
#include "wire/pack.h"

struct listing {
    const struct machine *machine;
    struct vm *vm;
    struct buffer items;
    uint32_t count;
    uint64_t code_runtime;
};

/* Appends {hash, module or name, version}. */
static struct pack_fields pack_code(struct buffer *out, const char *name_field, const char *name, double version,
                                    struct hash128 hash)
{
    char text[HASH128_TEXT_BYTES];
    hash128_text(hash, text);
    const struct pack_fields fields = pack_fields(out);
    pack_put_string(fields, "hash", text);
    pack_put_string(fields, name_field, name);
    pack_number(pack_put(fields, "version"), version);
    return fields;
}

static void list_mount(void *context, const char *mount, const char *module, double version, struct hash128 hash)
{
    struct listing *listing = context;
    pack_text(&listing->items, slice_text(mount));
    const struct pack_fields fields = pack_code(&listing->items, "module", module, version, hash);
    if (deployed_runtime_is_older(listing->machine, slice_text(mount)))
        pack_put_boolean(fields, "older_rules", true);
    char text[HASH128_TEXT_BYTES];
    if (vm_code_hash(listing->vm, mount, &hash)) {
        hash128_text(hash, text);
        pack_put_string(fields, "without_tzdata", text);
    }
    listing->count++;
}

/* Appends {alarm, hash, name, version}, and input_error while there is one. */
static void pack_policy(const struct machine *machine, struct buffer *out)
{
    const struct membership *policy = machine->membership;
    struct slice alarm;
    char text[HASH128_TEXT_BYTES];
    hash128_text(policy->policy_hash, text);
    const struct pack_fields fields = pack_fields(out);
    pack_put(fields, "alarm");
    if (membership_get(machine, "alarm", &alarm))
        buffer_append(out, alarm.data, alarm.size);
    else
        pack_nil(out);
    pack_put_string(fields, "hash", text);
    struct slice input_error;
    if (membership_get(machine, "input_error", &input_error))
        pack_put_packed(fields, "input_error", input_error);
    pack_put_string(fields, "name", policy->policy[0] != 0 ? policy->policy : "manual");
    if (policy->policy[0] != 0 && deployed_runtime_is_older(machine, slice_text(HOST_POLICY_MOUNT)))
        pack_put_boolean(fields, "older_rules", true);
    pack_number(pack_put(fields, "version"), policy->policy_version);
}

void machine_pack_info(const struct machine *machine, struct buffer *out)
{
    struct listing listing = {.machine = machine, .vm = machine->vm};
    const struct machine_format *format = &machine->format;
    vm_mounts(machine->vm, list_mount, &listing);
    const struct pack_fields fields = pack_fields(out);
    if (machine->deploy_error.packed.size > 0)
        pack_put_packed(fields, "deploy_error", buffer_slice(&machine->deploy_error.packed));
    failures_pack(machine, pack_put(fields, "failures"));
    pack_put(fields, "format");
    pack_code(out, "name", format->name[0] != 0 ? format->name : FORMAT_ROWS_NAME,
              format->name[0] != 0 ? format->version : FORMAT_ROWS_VERSION, format->hash);
    limits_pack(&machine->limits, pack_put(fields, "limits"));
    pack_put(fields, "migration");
    if (machine->waiting.mount[0] != 0)
        waiting_pack(machine, out);
    else
        migration_pack(machine, out);
    journal_pack_ended(machine, pack_put(fields, "migrations"));
    pack_map(pack_put(fields, "mounts"), listing.count);
    buffer_append(out, listing.items.data, listing.items.size);
    buffer_close(&listing.items);
    pack_policy(machine, pack_put(fields, "policy"));
    pack_map(pack_put(fields, "refused"), machine->refused_count);
    buffer_append(out, machine->refused.data, machine->refused.size);
}

const char *machine_timer_failure(const struct machine *machine)
{
    return machine->timer_failure[0] != 0 ? machine->timer_failure : NULL;
}

static void list_name(void *context, const char *name, enum vm_kind kind)
{
    struct listing *listing = context;
    /* VM_COMMAND, VM_QUERY, VM_RAW stand for the same numbers of the catalog */
    pack_name(&listing->items, name);
    pack_u64(&listing->items, kind);
    pack_u64(&listing->items, vm_map_places(listing->vm, slice_text(name)));
    struct buffer optional = {0};
    vm_list_optional(listing->vm, slice_text(name), &optional);
    pack_text(&listing->items, buffer_slice(&optional));
    buffer_close(&optional);
    const struct user_rule *rule = vm_rule(listing->vm, slice_text(name));
    pack_u64(&listing->items, rule->allow);
    pack_text(&listing->items, slice_text(rule->role));
    pack_text(&listing->items, vm_webhook(listing->vm, slice_text(name)));
    listing->count++;
}

static void note_runtime(void *context, const char *mount, const char *, double, struct hash128)
{
    struct listing *listing = context;
    const uint64_t runtime = deployed_runtime_get(listing->machine, slice_text(mount));
    listing->code_runtime = runtime > listing->code_runtime ? runtime : listing->code_runtime;
}

void machine_catalog(const struct machine *machine, struct buffer *out)
{
    struct listing listing = {.machine = machine, .vm = machine->vm};
    vm_names(machine->vm, list_name, &listing);
    vm_mounts(machine->vm, note_runtime, &listing);
    pack_u64(out, host_counter(machine->tree, "bundles"));
    pack_u64(out, vm_has_variables(machine->vm));
    pack_u64(out, listing.code_runtime);
    pack_array(out, listing.count);
    buffer_append(out, listing.items.data, listing.items.size);
    pack_array(out, machine->refused_count * 2);
    buffer_append(out, machine->refused.data, machine->refused.size);
    buffer_close(&listing.items);
}
