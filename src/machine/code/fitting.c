/* machine/code/fitting.c - see machine/code/fitting.h. */
#include "machine/code/fitting.h"

#include <stdio.h>

#include "base/check.h"
#include "machine/apply/defaults.h"
#include "rows/host_rows.h"
#include "script/language/runtime.h"
#include "wire/error.h"
#include "wire/pack.h"

/* --- the row of the deploy --- */

struct fitting fitting_read(const struct machine *machine)
{
    struct fitting fitting = {0};
    struct slice value, example;
    uint64_t misfits = 0, bytes = 0;
    fitting.exists = migration_get(machine, "fitting", &value);
    if (!fitting.exists)
        return fitting;
    struct pack_reader reader = pack_reader_make(value);
    CHECK(pack_read_boolean(&reader, &fitting.strict) == STATUS_OK &&
          pack_read_boolean(&reader, &fitting.migrated) == STATUS_OK &&
          pack_read_boolean(&reader, &fitting.done) == STATUS_OK && pack_read_u64(&reader, &misfits) == STATUS_OK &&
          pack_read_u64(&reader, &bytes) == STATUS_OK && pack_read_text(&reader, &example) == STATUS_OK);
    fitting.fit = (struct vm_fit){.misfits = (int64_t)misfits, .added_bytes = (int64_t)bytes};
    buffer_append(&fitting.fit.example, example.data, example.size);
    return fitting;
}

void fitting_save(struct machine *machine, struct fitting *fitting)
{
    struct buffer value = {0};
    pack_boolean(&value, fitting->strict);
    pack_boolean(&value, fitting->migrated);
    pack_boolean(&value, fitting->done);
    pack_u64(&value, (uint64_t)fitting->fit.misfits);
    pack_u64(&value, (uint64_t)(fitting->fit.added_bytes > 0 ? fitting->fit.added_bytes : 0));
    pack_text(&value, buffer_slice(&fitting->fit.example));
    if (fitting->exists)
        migration_put(machine, "fitting", &value);
    buffer_close(&value);
    buffer_close(&fitting->fit.example);
}

void fitting_begin(struct machine *machine, const struct deploy *deploy)
{
    const bool strict = runtime_has(deploy->runtime, RULE_HARM_NAMED) ? !deploy->accept_misfits : deploy->strict;
    fitting_save(machine, &(struct fitting){.exists = machine->limits.runtime >= 4, .strict = strict});
}

/* --- the maps --- */

/* Whether the map has a schema that its rows are not known to fit, or they may use other constants. A map that is new with a version that waits has no number. */
static bool is_unchecked(const struct machine *machine, struct slice mount, const struct vm_schema_facts *schema)
{
    struct slice value, hash;
    uint64_t number = 0;
    if (!host_get(machine->tree, HOST_MAPS, mount, slice_text(schema->map), &value))
        return false;
    struct pack_reader reader = pack_reader_make(value);
    if (pack_read_u64(&reader, &number) != STATUS_OK || pack_read_text(&reader, &hash) != STATUS_OK)
        return schema->hash[0] != 0;
    return schema->hash[0] != 0 ? !slice_equal(hash, slice_text(schema->hash))
                                : memchr(hash.data, '+', hash.size) != NULL;
}

static void list(struct machine *machine, struct slice mount, const struct vm_schema_facts *schema, bool fits)
{
    const struct vm_schema_facts no_schema = {.map = schema->map};
    struct buffer value = {0};
    pack_u64(&value, schema->number);
    if (fits && schema->hash[0] != 0)
        pack_text(&value, slice_text(schema->hash));
    else if (!fits && (strchr(schema->hash, '+') != NULL || is_unchecked(machine, mount, &no_schema)))
        pack_text(&value, slice_text("+")); /* its rows may use constants */
    host_put(machine->tree, HOST_MAPS, mount, slice_text(schema->map), buffer_slice(&value));
    buffer_close(&value);
}

void fitting_excuse(struct machine *machine, const struct deploy *deploy)
{
    struct vm_schema_facts schema;
    if (deploy->waited || !runtime_has(deploy->runtime, RULE_HARM_NAMED) ||
        !host_get(machine->tree, HOST_MEMBERSHIP, slice_text("misfits"), deploy->mount, &(struct slice){0}))
        return;
    for (size_t at = 0; vm_get_schema(machine->vm, deploy->mount, at, &schema); at++)
        list(machine, deploy->mount, &schema, true);
}

bool fitting_checks(const struct machine *machine, struct slice mount, uint32_t map)
{
    struct vm_schema_facts schema;
    struct slice unused;
    for (size_t at = 0;
         migration_get(machine, "fitting", &unused) && vm_get_schema(machine->vm, mount, at, &schema); at++)
        if (schema.number == map)
            return is_unchecked(machine, mount, &schema);
    return false;
}

void fitting_load(struct machine *machine, struct slice mount, bool waits)
{
    struct fitting fitting = fitting_read(machine);
    struct vm_schema_facts schema;
    const bool walks =
        fitting.exists && (waits || !fitting.done); /* one that waits follows changes until it has the mount */
    for (size_t at = 0; vm_get_schema(machine->vm, mount, at, &schema); at++)
        vm_set_unchecked(machine->vm, mount, at, walks && is_unchecked(machine, mount, &schema));
    buffer_close(&fitting.fit.example);
}

uint64_t fitting_count_rows(const struct machine *machine, struct slice mount)
{
    struct vm_schema_facts schema;
    uint64_t count = 0;
    for (size_t at = 0; vm_get_schema(machine->vm, mount, at, &schema); at++)
        count += schema.unchecked ? row_count(machine->tree, schema.number, (struct slice){0}) : 0;
    return count;
}

void fitting_distrust(struct machine *machine, struct slice mount)
{
    struct fitting fitting = fitting_read(machine);
    struct vm_schema_facts schema;
    for (size_t at = 0; !fitting.migrated && vm_get_schema(machine->vm, mount, at, &schema); at++)
        list(machine, mount, &schema, false);
    fitting.exists = fitting.migrated = true;
    fitting_save(machine, &fitting);
}

void fitting_distrust_schemas(struct machine *machine, struct slice mount)
{
    struct vm_schema_facts schema;
    for (size_t at = 0; vm_get_schema(machine->vm, mount, at, &schema); at++)
        if (schema.hash[0] != 0 && schema.hash[0] != '+')
            list(machine, mount, &schema, false);
}

/* --- the end --- */

enum vm_outcome fitting_judge(const struct machine *machine, struct slice mount, const struct fitting *fitting,
                              struct buffer *result)
{
    const struct vm_fit *fit = &fitting->fit;
    const struct vm_limits *limits = &machine->limits;
    const uint64_t added = fit->added_bytes > 0 ? (uint64_t)fit->added_bytes : 0;
    const bool exceeds_quota = limits->quota > 0 && tree_user_bytes(machine->tree) + added > limits->quota;
    char text[1000];
    if (fit->misfits > 0 && (fitting->strict || fitting->migrated)) {
        char option[100] = "";
        const char *name = NULL;
        double version = (double)machine->waiting.version;
        CHECK(mount.size == 0 || vm_describe(machine->vm, mount, &name, &version));
        if (!fitting->migrated && runtime_has(limits->runtime, RULE_HARM_NAMED))
            snprintf(option, sizeof option, "; to keep them as they are, add --accept misfits@%.0f", version);
        snprintf(text, sizeof text, "%s%lld row%s not fit the new schema, such as %.*s; %s%s",
                 fitting->migrated ? "at the end of migrate, " : "", (long long)fit->misfits,
                 fit->misfits == 1 ? " does" : "s do", (int)fit->example.size, (const char *)fit->example.data,
                 "give the field a default, make it optional, or change such rows in migrate", option);
        error_pack(result, fitting->migrated ? ERROR_BAD_ARGS : ERROR_CONFLICT, text);
        return VM_REFUSED;
    }
    if (added == 0 || !(exceeds_quota ||
                        (limits->state_bytes > 0 && tree_footprint(machine->tree) + added > limits->state_bytes)))
        return VM_OK;
    snprintf(text, sizeof text,
             "the new defaults would add %llu bytes to the stored rows, which is beyond the limit %s; raise it, or "
             "make the fields optional",
             (unsigned long long)added, exceeds_quota ? "quota" : "state_bytes");
    error_pack(result, ERROR_QUOTA, text);
    return VM_REFUSED;
}

void fitting_end(struct machine *machine, struct slice mount)
{
    struct fitting fitting = fitting_read(machine);
    struct vm_schema_facts schema;
    struct buffer lacking = {0}, report = {0};
    for (size_t at = 0; machine->limits.runtime >= 4 && vm_get_schema(machine->vm, mount, at, &schema); at++) {
        const bool was_checked = is_unchecked(machine, mount, &schema);
        if (was_checked && schema.has_defaults && fitting.fit.added_bytes > 0)
            pack_u64(&lacking, schema.number);
        list(machine, mount, &schema, !was_checked || (fitting.exists && fitting.fit.misfits == 0));
    }
    if (lacking.size > 0)
        defaults_begin(machine, mount, buffer_slice(&lacking));
    const struct pack_fields fields = pack_fields(&report);
    pack_put_text(fields, "example", buffer_slice(&fitting.fit.example));
    pack_put_u64(fields, "rows", (uint64_t)fitting.fit.misfits);
    if (fitting.fit.misfits > 0)
        host_put(machine->tree, HOST_MEMBERSHIP, slice_text("misfits"), mount, buffer_slice(&report));
    else
        (void)host_del(machine->tree, HOST_MEMBERSHIP, slice_text("misfits"), mount);
    migration_del(machine, "fitting");
    buffer_close(&fitting.fit.example);
    buffer_close(&lacking);
    buffer_close(&report);
}

void fitting_pack(const struct machine *machine, struct slice mount, struct buffer *out)
{
    struct slice value;
    if (host_get(machine->tree, HOST_MEMBERSHIP, slice_text("misfits"), mount, &value))
        buffer_append(out, value.data, value.size);
    else
        pack_nil(out);
}
