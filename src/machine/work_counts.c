/* machine/work_counts.c - see machine/work_counts.h. */
#include "machine/work_counts.h"

#include <stdio.h>

#include "machine/machine_private.h"
#include "rows/host_rows.h"
#include "rows/roles.h"
#include "wire/pack.h"

struct listing {
    struct vm *vm;
    struct buffer names; /* of the queries, packed */
    uint32_t count;
};

static void list_mount(void *context, const char *mount, const char *module, double version, struct hash128 hash)
{
    struct listing *listing = context;
    char name[HOST_TEXT_BYTES + sizeof ".tasks.counts"];
    (void)module, (void)version, (void)hash;
    snprintf(name, sizeof name, "%s.tasks.counts", mount);
    if (vm_find(listing->vm, slice_text(name)) != VM_QUERY)
        return;
    pack_name(&listing->names, name);
    listing->count++;
}

bool machine_hold_work(struct machine *machine)
{
    struct listing listing = {.vm = machine->vm};
    vm_mounts(machine->vm, list_mount, &listing);
    buffer_close(&listing.names);
    if (listing.count == 0)
        return false;
    const uint64_t number = host_counter(machine->tree, "maps");
    host_counter_set(machine->tree, "maps", number + 1);
    host_counter_set(machine->tree, "restored", number);
    tree_commit(machine->tree);
    return true;
}

void machine_pack_work(struct machine *machine, struct buffer *out)
{
    static const uint8_t no_args = 0x90;
    struct listing listing = {.vm = machine->vm};
    struct buffer pairs = {0};
    struct slice name;
    uint32_t count = 0;
    if (machine->parked_at == 0)
        vm_mounts(machine->vm, list_mount, &listing);
    machine_ask_for(machine, (struct slice){0});
    struct pack_reader reader = pack_reader_make(buffer_slice(&listing.names));
    while (pack_read_text(&reader, &name) == STATUS_OK) {
        buffer_clear(&machine->result);
        if (machine_ask_fully(machine, name, slice_make(&no_args, 1), 0) != VM_OK)
            continue;
        pack_text(&pairs, roles_mount_of(name));
        buffer_append(&pairs, machine->result.data, machine->result.size);
        count++;
    }
    pack_map(out, count);
    buffer_append(out, pairs.data, pairs.size);
    buffer_close(&pairs);
    buffer_close(&listing.names);
}

void machine_pack_large_variables(const struct machine *machine, struct buffer *out)
{
    vm_pack_large_variables(machine->vm, machine->limits.row_bytes, out);
}
