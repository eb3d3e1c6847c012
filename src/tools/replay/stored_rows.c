/* tools/replay/stored_rows.c - see tools/replay/stored_rows.h. */
#include "tools/replay/stored_rows.h"

#include <stdio.h>

#include "base/check.h"
#include "rows/deadlines.h"
#include "script/host/converted_schema.h"
#include "script/host/index.h"
#include "script/host/row_upgrade.h"
#include "script/language/value.h"
#include "script/module/row_schema.h"
#include "wire/error.h"

struct stored_row {
    struct vm_mount *mount;
    const struct vm_map *map;
    struct slice key;
    struct slice value;
    struct buffer *read; /* gets the value that upgrade_row makes */
    struct row_fault fault;
    bool fits;
};

static struct stored_row find_row(const struct vm *vm, struct slice key, struct slice value)
{
    struct vm_mount *mount = vm_mount_find(vm, vm_mount_of_row(vm, key));
    CHECK(mount != NULL);
    return (struct stored_row){.mount = mount, .map = vm_map_of_row(mount, key), .key = key, .value = value};
}

/* Runs a task under the budget, where it may raise errors. VM_REFUSED: `error` gets the error map. */
static enum vm_outcome run_task(struct vm *vm, void (*task)(lua_State *L, void *context), struct stored_row *row,
                                struct buffer *error)
{
    static const uint8_t no_args[1] = {0x90};
    const size_t start = error->size;
    vm->index_work->task = task;
    vm->index_work->context = row;
    const enum vm_outcome outcome =
        vm_run_hook(vm, row->mount, vm->index_task_ref, slice_make(no_args, sizeof no_args), error);
    if (outcome == VM_OK)
        error->size = start;
    return outcome;
}

static void upgrade(lua_State *L, void *context)
{
    const struct stored_row *row = context;
    size_t size = 0;
    upgrade_push_value(L, row->key, row->value);
    const char *why = upgrade_pack_value(L, row->read, &size);
    if (why != NULL || size > ROW_BYTES_MAX)
        luaL_error(L, "upgrade_row: %s", why != NULL ? why : "a row is too large");
}

enum vm_outcome vm_read_row(struct vm *vm, struct slice key, struct slice stored, struct buffer *result)
{
    (void)deadline_split(&stored);
    struct stored_row row = find_row(vm, key, stored);
    if (!upgrade_take_mark(row.mount, &stored) && !graph_is_converted(stored)) {
        uint64_t steps = 0;
        stored = row.mount->filling ? upgrade_add_defaults(vm, row.mount, row.map, stored, &steps) : stored;
        buffer_append(result, stored.data, stored.size);
        return VM_OK;
    }
    struct buffer read = {0};
    row.read = &read;
    const enum vm_outcome outcome = run_task(vm, upgrade, &row, result);
    if (outcome == VM_OK)
        buffer_append(result, read.data, read.size);
    buffer_close(&read);
    return outcome;
}

static void check_converted(lua_State *L, void *context)
{
    struct stored_row *row = context;
    graph_push_row(L, row->mount, row->value);
    row->fits = converted_fits_revived(L, row->map->row, false, &row->fault);
}

enum vm_outcome vm_check_row(struct vm *vm, struct slice key, struct slice stored, struct buffer *result)
{
    struct stored_row row = find_row(vm, key, stored);
    struct buffer read = {0};
    uint64_t steps = 0;
    bool mended = false;
    enum vm_outcome outcome = vm_read_row(vm, key, stored, &read);
    row.value = buffer_slice(&read);
    if (outcome != VM_OK)
        buffer_append(result, read.data, read.size);
    else if (row.map->row != NULL && graph_is_converted(row.value))
        outcome = run_task(vm, check_converted, &row, result);
    else
        row.fits = row.map->row == NULL || row_schema_fits(row.map->row, &read, 0, &row.fault, &mended, &steps);
    buffer_close(&read);
    if (outcome != VM_OK || row.fits)
        return outcome;
    char text[sizeof row.fault + 40];
    snprintf(text, sizeof text, "it does not fit the schema: %s %s",
             row.fault.path[0] != 0 ? row.fault.path : "the row", row.fault.what);
    error_pack(result, ERROR_BAD_ARGS, text);
    return VM_REFUSED;
}

static void add_to_indexes(lua_State *L, void *context)
{
    const struct stored_row *row = context;
    struct map map = {.indexed = row->map};
    const struct use use = {.vm = vm_of(L), .map = &map, .method = INDEX_BUILDS};
    snprintf(map.name, sizeof map.name, "%s", row->map->name);
    index_add(L, &use, row->key, row->value);
}

enum vm_outcome vm_index_row(struct vm *vm, struct slice key, struct slice stored)
{
    struct stored_row row = find_row(vm, key, stored);
    struct buffer error = {0};
    enum vm_outcome outcome = VM_OK;
    for (size_t i = 0; i < row.map->indexes_count; i++) {
        row.map->indexes[i].ready = false; /* index_add serves the indexes that are being built */
        if (run_task(vm, add_to_indexes, &row, &error) != VM_OK)
            outcome = VM_REFUSED;
        row.map->indexes[i].ready = true;
    }
    buffer_close(&error);
    return outcome;
}

void vm_watch_loops(struct vm *vm, struct buffer *key)
{
    vm->taken_key = key;
}

void vm_arm_timers_by(struct vm *vm, uint64_t (*arm)(void *context, uint64_t deadline_ms, struct slice what),
                      void *context)
{
    vm->upcalls.arm_timer = arm;
    vm->upcalls.arm_context = context;
}

void vm_tell_caught(struct vm *vm, void (*caught)(void *context, struct slice message), void *context)
{
    vm->upcalls.caught = caught;
    vm->upcalls.caught_context = context;
}
