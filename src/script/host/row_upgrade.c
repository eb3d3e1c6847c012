/* script/host/row_upgrade.c - see script/host/row_upgrade.h. */
#include "script/host/row_upgrade.h"

#include "base/check.h"
#include "script/host/converted_schema.h"
#include "script/host/map.h"
#include "script/host/row_check.h"
#include "script/language/collector.h"
#include "script/language/value.h"
#include "script/module/pristine.h"
#include "script/module/row_schema.h"
#include "wire/pack.h"

void upgrade_append_mark(const struct vm *vm, struct buffer *value)
{
    buffer_append(value, ROW_MARK, ROW_MARK_BYTES);
    pack_u64(value, (uint64_t)vm->rows_of->version);
}

/* Takes the mark off: the version that wrote the value. */
static uint64_t take_mark(const struct vm_mount *mount, struct slice *value)
{
    if (!row_is_marked(*value) || graph_is_converted(*value))
        return mount->upgrade_base;
    struct pack_reader reader =
        pack_reader_make(slice_make(value->data + ROW_MARK_BYTES, value->size - ROW_MARK_BYTES));
    uint64_t version = 0;
    CHECK(pack_read_u64(&reader, &version) == STATUS_OK);
    *value = pack_rest(&reader);
    return version;
}

bool upgrade_take_mark(const struct vm_mount *mount, struct slice *value)
{
    return mount->upgrade_base > 0 && take_mark(mount, value) < (uint64_t)mount->version;
}

const struct vm_map *vm_map_of_row(const struct vm_mount *mount, struct slice key)
{
    const uint32_t number = row_number(key);
    for (size_t i = 0; i < mount->maps_count + mount->work_maps_count; i++)
        if (mount->maps[i].number == number)
            return &mount->maps[i];
    return NULL;
}

/* The name of the map that the row is of. `declared`: that map; NULL: the module no longer has it. */
static const char *map_name(const struct vm *vm, struct slice key, const struct vm_map *declared)
{
    if (declared != NULL)
        return declared->name;
    for (size_t i = 0; i < vm->old_maps_count; i++)
        if (vm->old_maps[i].number == row_number(key))
            return vm->old_maps[i].name;
    return "?";
}

struct slice upgrade_add_defaults(struct vm *vm, struct vm_mount *mount, const struct vm_map *map, struct slice row,
                                  uint64_t *steps)
{
    if (map == NULL || map->row == NULL || !row_schema_has_default(map->row, NULL))
        return row;
    buffer_clear(&vm->filled);
    buffer_append(&vm->filled, row.data, row.size);
    bool added = false;
    if (graph_is_converted(row)) {
        added = row_schema_add_converted_defaults(map->row, &vm->filled, ROW_MARK_BYTES, ROW_BYTES_MAX, steps);
        /* One deploy must count, index and fill all rows by one rule. */
        if (runtime_has(mount->deployed_in, RULE_CONVERTED_LIKE_PLAIN))
            added |= converted_complete(vm, mount, map->row, COMPLETES_READ, &vm->filled, 0);
    } else {
        added = row_schema_add_defaults(map->row, &vm->filled, 0, ROW_BYTES_MAX, steps);
    }
    return added && vm->filled.size <= ROW_BYTES_MAX ? buffer_slice(&vm->filled) : row;
}

const char *upgrade_pack_value(lua_State *L, struct buffer *out, size_t *size)
{
    struct vm_mount *mount = vm_of(L)->rows_of;
    const struct graph graph = {.mount = mount, .kind = GRAPH_COPY, .is_tree = !mount->converts};
    if (mount->names_ref == LUA_NOREF)
        return value_pack_within(L, -1, out, ROW_BYTES_MAX, size);
    return graph_pack(L, &graph, lua_gettop(L), out, ROW_BYTES_MAX, size);
}

void upgrade_expect_large(lua_State *L, struct slice value)
{
    struct pack_reader reader = pack_reader_make(value);
    struct pack_item item;
    for (int i = 0; i < LARGE_ROW_ITEMS; i++)
        if (pack_read(&reader, &item) != STATUS_OK)
            return;
    budget_leave_slice(L);
    collector_postpone_now(vm_of(L));
}

void upgrade_push_marked(lua_State *L, struct vm *vm, struct slice key, struct slice value)
{
    struct vm_mount *const mount = vm->rows_of;
    uint64_t version = mount->upgrade_base > 0 ? take_mark(mount, &value) : (uint64_t)mount->version;
    const struct vm_map *const declared = version < (uint64_t)mount->version ? vm_map_of_row(mount, key) : NULL;
    if (version >= (uint64_t)mount->version || (declared != NULL && declared->name[0] == INTERNAL_MARK)) {
        uint64_t steps = 0;
        graph_push_row(L, mount,
                       mount->filling ? upgrade_add_defaults(vm, mount, vm_map_of_row(mount, key), value, &steps)
                                      : value);
        if (steps > 0)
            vm_charge(L, vm, steps);
        return;
    }
    const char *const map = map_name(vm, key, declared);
    const bool was_converted = graph_is_converted(value);
    luaL_checkstack(L, 12, "too deep");
    lua_pushlstring(L, (const char *)key.data, key.size); /* it may be in the scratch, which upgrade_row may use */
    lua_rawgeti(L, LUA_REGISTRYINDEX, mount->hooks[HOOK_upgrade_row]);
    lua_pushstring(L, map);
    map_push_key(L, key, ROW_NUMBER_BYTES);
    graph_push_row(L, mount, value);
    lua_pushnumber(L, (double)version);
    lua_call(L, 4, 1);
    vm->rows_of = mount; /* upgrade_row may have used other maps */
    if (lua_isnil(L, -1))
        luaL_error(L, "upgrade_row gave nil for a row of the map %s; it gives what stands there from now on", map);
    /* The caller may write to the row, and upgrade_row may return one default for many rows. */
    if (mount->pristine != NULL && pristine_has_tables(mount->pristine))
        module_copy_tables(L, mount);
    if (declared != NULL && declared->row != NULL)
        row_check_upgraded(L, declared, was_converted);
    lua_remove(L, -2);
}
