/* script/host/row_fit.c - see script/host/row_fit.h, and script/host/vm.h for the functions of the machine. */
#include "script/host/row_fit.h"

#include <stdio.h>

#include "rows/row_text.h"
#include "script/host/converted_schema.h"
#include "script/host/index.h"
#include "script/host/row_upgrade.h"
#include "script/module/row_schema.h"

enum { EXAMPLE_BYTES = 400 };

/* Returns the row in `stored` without its deadline and mark, or nothing if upgrade_row must see it first. */
static struct slice current_row(const struct vm_mount *mount, struct slice stored)
{
    (void)deadline_split(&stored);
    return upgrade_take_mark(mount, &stored) ? (struct slice){0} : stored;
}

bool vm_fill_row(struct vm *vm, struct slice mount_name, struct slice key, struct slice stored, struct buffer *out)
{
    struct vm_mount *mount = vm_mount_find(vm, mount_name);
    const struct vm_map *map = mount != NULL ? vm_map_of_row(mount, key) : NULL;
    const struct slice row = map != NULL ? current_row(mount, stored) : (struct slice){0};
    uint64_t steps = 0;
    const struct slice filled = row.size > 0 ? upgrade_add_defaults(vm, mount, map, row, &steps) : row;
    vm_end_call(vm);
    if (filled.data == row.data)
        return false;
    buffer_clear(out);
    buffer_append(out, stored.data, stored.size - row.size);
    buffer_append(out, filled.data, filled.size);
    return true;
}

/* upgrade(key, value) raises an error unless upgrade_row makes a row that fits. */
static int upgrade(lua_State *L)
{
    const struct slice *row = lua_touserdata(L, 1);
    upgrade_push_value(L, row[0], row[1]);
    return 0;
}

/* Pushes why a row of an older version does not fit, or nil [-0, +1]. */
static void push_upgrade_fault(lua_State *L, struct slice key, struct slice stored)
{
    struct vm_mount *mount = vm_of(L)->rows_of;
    (void)deadline_split(&stored);
    lua_pushcfunction(L, ctx_pcall);
    lua_pushcfunction(L, upgrade);
    lua_pushlightuserdata(L, (struct slice[]){key, stored});
    lua_call(L, 2, 2);
    vm_of(L)->rows_of = mount;
    if (lua_istable(L, -1)) {
        lua_pushliteral(L, "message");
        lua_rawget(L, -2);
        lua_remove(L, -2);
    }
    if (!lua_toboolean(L, -2) && !lua_isstring(L, -1)) {
        lua_pop(L, 1);
        lua_pushliteral(L, "upgrade_row raises an error");
    }
    lua_remove(L, -2);
}

/* Pushes why a row does not fit with its defaults, or nil. Returns the bytes that the defaults add, and leaves a converted row with its
 * defaults in vm->value [-0, +1]. */
static size_t push_fault(lua_State *L, const struct vm_map *map, struct slice row)
{
    struct vm *vm = vm_of(L);
    struct row_fault fault;
    uint64_t steps = 0;
    bool mended = false;
    const struct slice filled = upgrade_add_defaults(vm, vm->rows_of, map, row, &steps);
    buffer_clear(&vm->value);
    buffer_append(&vm->value, filled.data, filled.size);
    size_t added = filled.size > row.size ? filled.size - row.size : 0;
    if (added == 0 &&
        filled.data != row.data) /* it was converted again, with shorter names; 0 would skip the filling */
        added = 1;
    bool fits = false;
    if (graph_is_converted(row)) {
        graph_push_row(L, vm->rows_of, buffer_slice(&vm->value));
        fits = converted_fits_revived(L, map->row, false, &fault);
        lua_pop(L, 1);
    }
    if (graph_is_converted(row) ? fits : row_schema_fits(map->row, &vm->value, 0, &fault, &mended, &steps))
        lua_pushnil(L);
    else
        lua_pushfstring(L, "%s%s%s", fault.path, fault.path[0] != 0 ? " " : "", fault.what);
    budget_charge(L, steps);
    return added;
}

/* Raises if the row uses a constant that the version lacks. Unlike a row that does not fit, it could not be read at all. */
static void check_names(lua_State *L, const struct vm_map *map, struct slice key, struct slice row)
{
    struct vm *vm = vm_of(L);
    buffer_clear(&vm->index_work->key);
    buffer_append(&vm->index_work->key, row_key(key).data, row_key(key).size);
    map_charge(L, vm, row.size);
    vm->index_work->reads = map->name;
    graph_push_row(L, vm->rows_of, row);
    vm->index_work->reads = NULL;
    lua_pop(L, 1);
}

void row_fit_count(lua_State *L, const struct vm_map *map, struct slice key, struct slice stored, int sign,
                   struct vm_fit *fit)
{
    struct vm *vm = vm_of(L);
    const struct slice row = current_row(vm->rows_of, stored);
    struct slice rest = stored;
    const bool has_expired = deadline_split(&rest) <= vm->entry.now_ms;
    (void)upgrade_take_mark(vm->rows_of, &rest);
    if (graph_is_converted(rest))
        check_names(L, map, key, rest);
    if (map->row == NULL) {
        map_charge(L, vm, 0);
        return;
    }
    buffer_clear(&vm->index_work->key); /* an error of the walk names this row */
    buffer_append(&vm->index_work->key, row_key(key).data, row_key(key).size);
    map_charge(L, vm, stored.size);
    size_t added = 0;
    if (row.size > 0)
        added = push_fault(L, map, row);
    else
        push_upgrade_fault(L, key, stored);
    fit->added_bytes += sign * (int64_t)added;
    const bool gets_defaults = added > 0 && sign > 0 && !has_expired;
    if (gets_defaults && graph_is_converted(row) &&
        runtime_has(vm->rows_of->deployed_in, RULE_CONVERTED_LIKE_PLAIN))
        index_check_defaults(L, map, row, buffer_slice(&vm->value));
    const bool misfits = !lua_isnil(L, -1) && !has_expired;
    fit->misfits += misfits ? sign : 0;
    if (fit->misfits <= 0) {
        fit->misfits = 0;
        buffer_clear(&fit->example);
    } else if (misfits && sign > 0 && fit->example.size == 0) {
        char text[EXAMPLE_BYTES];
        buffer_append_text(&fit->example, map->name);
        buffer_append_text(&fit->example, " ");
        row_text_key(&fit->example, row_key(key));
        snprintf(text, sizeof text, ": %s", lua_tostring(L, -1));
        buffer_append_text(&fit->example, text);
    }
    lua_pop(L, 1);
}

bool vm_get_schema(const struct vm *vm, struct slice mount_name, size_t at, struct vm_schema_facts *facts)
{
    const struct vm_mount *mount = vm_mount_or_waiting(vm, mount_name);
    if (mount == NULL || at >= mount->maps_count)
        return false;
    const struct vm_map *map = &mount->maps[at];
    *facts = (struct vm_schema_facts){.map = map->name, .number = map->number, .unchecked = map->unchecked};
    if (map->row != NULL) {
        hash128_text(row_schema_hash(map->row), facts->hash);
        facts->has_defaults = row_schema_has_default(map->row, NULL);
    }
    if (mount->names_hash != 0) {
        const size_t used = strlen(facts->hash);
        snprintf(facts->hash + used, sizeof facts->hash - used, "+%016llx", (unsigned long long)mount->names_hash);
    }
    return true;
}

void vm_set_unchecked(struct vm *vm, struct slice mount, size_t at, bool unchecked)
{
    vm_mount_or_waiting(vm, mount)->maps[at].unchecked = unchecked;
}

void vm_set_filling(struct vm *vm, struct slice mount_name, bool filling)
{
    struct vm_mount *mount = vm_mount_find(vm, mount_name);
    if (mount != NULL)
        mount->filling = filling;
}

bool vm_wrote_misfit(const struct vm *vm)
{
    return vm->progress.wrote_misfit;
}
