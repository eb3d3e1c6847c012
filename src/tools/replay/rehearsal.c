/* tools/replay/rehearsal.c - see tools/replay/rehearsal.h. */
#include "tools/replay/rehearsal.h"

#include "machine/apply/run_entry.h"
#include "tools/replay/named_maps.h"
#include "rows/deadlines.h"
#include "tools/test/sim_hooks.h"
#include "tools/replay/stored_rows.h"
#include "wire/error.h"
#include "wire/pack.h"

enum { INVARIANT_UNITS_PER_ROW = 1000 };

static void begin(struct machine *machine)
{
    const struct entry entry = {.index = machine->applied, .term = machine->term};
    machine_begin(machine, &entry, 0, NULL);
}

bool rehearsal_check_invariants(struct machine *machine, struct buffer *why)
{
    const uint64_t budget = machine->limits.budget;
    machine->limits.budget += tree_user_rows(machine->tree) * INVARIANT_UNITS_PER_ROW;
    begin(machine);
    machine->limits.budget = budget;
    const bool holds = vm_check_invariants(machine->vm, why);
    vm_end(machine->vm);
    return holds;
}

static void pack_row(const struct named_map *map, struct slice key, struct slice value, struct pack_fields fields)
{
    named_map_pack_row(map, key, fields);
    (void)deadline_split(&value);
    pack_bin(pack_put(fields, "value"), value);
}

static bool is_map_of(const struct named_map *map, struct slice mount)
{
    return !map->is_index && map->name[0] != INTERNAL_MARK && slice_equal(slice_text(map->mount), mount);
}

/* Returns how many rows of the map fail. `first`, while it is empty, gets one of them. */
static uint64_t check_map(struct machine *machine, const struct named_map *map, struct buffer *first)
{
    struct buffer error = {0};
    struct slice key;
    struct slice value;
    uint64_t failed = 0;
    struct tree_cursor *cursor = row_cursor(machine->tree, map->number, (struct slice){0});
    while (tree_cursor_next(cursor, &key, &value)) {
        buffer_clear(&error);
        begin(machine);
        const enum vm_outcome outcome = vm_check_row(machine->vm, key, value, &error);
        vm_end(machine->vm);
        failed += outcome != VM_OK;
        if (outcome == VM_OK || first->size > 0)
            continue;
        if (outcome == VM_PARK)
            error_pack(&error, ERROR_SCRIPT_ERROR, "it needs more memory than a Lua state may have");
        const struct pack_fields fields = pack_fields(first);
        pack_row(map, key, value, fields);
        pack_put_packed(fields, "error", buffer_slice(&error));
    }
    tree_cursor_close(cursor);
    buffer_close(&error);
    return failed;
}

void rehearsal_check_rows(struct machine *machine, struct slice mount, struct buffer *out)
{
    struct named_maps maps = {0};
    struct buffer first = {0};
    uint64_t failed = 0;
    named_maps_load(&maps, machine);
    for (size_t i = 0; i < maps.count; i++)
        if (is_map_of(&maps.list[i], mount) && vm_has_map(machine->vm, mount, slice_text(maps.list[i].name)))
            failed += check_map(machine, &maps.list[i], &first);
    const struct pack_fields fields = pack_fields(out);
    pack_put_u64(fields, "failed", failed);
    if (failed > 0)
        pack_put_packed(fields, "first", buffer_slice(&first));
    buffer_close(&first);
    named_maps_close(&maps);
}

void rehearsal_pack_keys(struct machine *machine, struct slice mount, uint64_t most, struct buffer *out)
{
    struct named_maps maps = {0};
    struct buffer keys = {0};
    struct slice key;
    struct slice value;
    uint32_t count = 0;
    named_maps_load(&maps, machine);
    for (size_t i = 0; i < maps.count; i++) {
        if (!is_map_of(&maps.list[i], mount))
            continue;
        const uint64_t step = row_count(machine->tree, maps.list[i].number, (struct slice){0}) / most + 1;
        struct tree_cursor *cursor = row_cursor(machine->tree, maps.list[i].number, (struct slice){0});
        for (uint64_t at = 0; tree_cursor_next(cursor, &key, &value); at++) {
            if (at % step != 0)
                continue;
            row_key_pack(&keys, row_key(key));
            count++;
        }
        tree_cursor_close(cursor);
    }
    pack_array(out, count);
    buffer_append(out, keys.data, keys.size);
    buffer_close(&keys);
    named_maps_close(&maps);
}

raft_index rehearsal_apply(struct machine *machine, struct slice record, struct machine_results *results,
                           struct buffer *key)
{
    struct buffer before = {0};
    struct slice used = vm_last_key(machine->vm);
    buffer_append(&before, used.data, used.size);
    buffer_clear(key);
    vm_watch_loops(machine->vm, key);
    machine->self_calls.is_answered = true; /* no old version has run this entry */
    const raft_index applied = machine_apply(machine, record, true, results);
    vm_watch_loops(machine->vm, NULL);
    used = vm_last_key(machine->vm);
    if (key->size == 0 && !slice_equal(used, buffer_slice(&before)))
        buffer_append(key, used.data, used.size);
    buffer_close(&before);
    return applied;
}

void rehearsal_pack_row(struct machine *machine, struct slice key, struct buffer *out)
{
    struct named_maps maps = {0};
    struct slice value;
    named_maps_load(&maps, machine);
    const struct named_map *map = key.size > ROW_NUMBER_BYTES ? named_maps_of_row(&maps, key) : NULL;
    if (map != NULL && !map->is_index && tree_get(machine->tree, key, &value))
        pack_row(map, key, value, pack_fields(out));
    else
        pack_nil(out);
    named_maps_close(&maps);
}
