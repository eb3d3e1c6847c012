/* script/host/task_rows.c - reads and writes the rows of tasks for script/work/tasks.lua. See script/host/work.h.
 *
 * These functions do what the methods of a map do for the key { name, state, id }. They need no table for the key and no checks of the
 * row, which makes each step in the life of a task about twice as fast.
 */
#include "base/check.h"
#include "script/host/map.h"
#include "script/host/work.h"
#include "script/language/value.h"
#include "script/language/value_simple.h"
#include "state/key.h"

enum { MAP = 1, NAME, STATE, ID, ROW }; /* the arguments */
enum { ROW_FIELDS = 6 };                /* the last one may be nil */

static void begin_key(lua_State *L, struct buffer *key)
{
    const struct map *map = lua_touserdata(L, MAP);
    buffer_clear(key);
    buffer_append(key, map->head, ROW_NUMBER_BYTES);
    for (int at = NAME; at <= STATE; at++) {
        size_t size = 0;
        const char *text = lua_tolstring(L, at, &size);
        key_append_text(key, slice_make(text, size));
    }
}

static struct slice make_key(lua_State *L, struct vm *vm)
{
    begin_key(L, &vm->key);
    key_append_number(&vm->key, lua_tonumber(L, ID));
    return buffer_slice(&vm->key);
}

static int push_row(lua_State *L, struct vm *vm, bool found, const struct slice *value)
{
    map_charge(L, vm, found ? value->size : 0);
    vm_charge(L, vm, MAP_CHARGE_WRITE);
    if (found)
        value_push_row(L, *value);
    else
        lua_pushnil(L);
    return 1;
}

/* get(map, name, state, id) -> the row, or nil */
static int get_row(lua_State *L)
{
    struct vm *vm = vm_of(L);
    struct slice value;
    uint64_t deadline_ms = 0;
    return push_row(L, vm, rows_get(&vm->rows, make_key(L, vm), &value, &deadline_ms), &value);
}

/* take(map, name, state, id) -> the row that it has removed, or nil */
static int take_row(lua_State *L)
{
    struct vm *vm = vm_of(L);
    struct slice value;
    CHECK(!vm->querying);
    return push_row(L, vm, tree_remove(vm->tree, make_key(L, vm), &value), &value);
}

/* put(map, name, state, id, row) */
static int put_row(lua_State *L)
{
    struct vm *vm = vm_of(L);
    CHECK(!vm->querying);
    for (int i = 1; i <= ROW_FIELDS; i++)
        lua_rawgeti(L, ROW, i);
    const int count = ROW_FIELDS - lua_isnil(L, -1);
    buffer_clear(&vm->value);
    pack_array(&vm->value, (uint32_t)count);
    for (int i = 1; i <= count; i++) {
        size_t size = 0;
        if (value_pack_quickly(L, vm, ROW + i, &vm->value, ROW_BYTES_MAX, &size) != NULL)
            return lua_error(L);
    }
    map_charge(L, vm, vm->value.size);
    vm_charge(L, vm, MAP_CHARGE_WRITE);
    (void)tree_put(vm->tree, make_key(L, vm), buffer_slice(&vm->value));
    return 0;
}

/* ids(map, name, state, limit) -> a list of the lowest ids. Only commands may use it. */
static int list_ids(lua_State *L)
{
    struct vm *vm = vm_of(L);
    const int limit = (int)lua_tonumber(L, ID);
    struct slice key;
    struct slice value;
    begin_key(L, &vm->key);
    begin_key(L, &vm->value);
    key_after_elements(&vm->value);
    const uint64_t there = tree_count(vm->tree, buffer_slice(&vm->key), buffer_slice(&vm->value));
    const int count = there < (uint64_t)limit ? (int)there : limit;
    vm_charge(L, vm, MAP_CHARGE_SEEK + (uint64_t)count * MAP_CHARGE_ROW);
    lua_createtable(L, count, 0); /* so that nothing can raise while the cursor is open */
    struct tree_cursor *cursor =
        tree_cursor_open(vm->tree, buffer_slice(&vm->key), buffer_slice(&vm->value), false);
    for (int i = 1; i <= count && tree_cursor_next(cursor, &key, &value); i++) {
        struct key_reader reader = {.rest = slice_make(key.data + vm->key.size, key.size - vm->key.size)};
        struct key_element id;
        lua_pushnumber(L, key_read(&reader, &id) == STATUS_OK && id.type == KEY_NUMBER ? id.number : 0);
        lua_rawseti(L, -2, i);
        buffer_close(&reader.scratch);
    }
    tree_cursor_close(cursor);
    return 1;
}

const luaL_Reg task_row_functions[] = {
    {"get_row", get_row}, {"take_row", take_row}, {"put_row", put_row}, {"list_ids", list_ids}, {NULL, NULL}};
