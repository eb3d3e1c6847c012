/* script/host/task_rows.c - reads and writes the rows of tasks for script/work/tasks.lua. See script/host/work.h.
 *
 * Each function takes the map, and the parts of the key { name, state, id } without a table. The steps that every task goes through work
 * on its packed row, because Lua tables and strings would be most of their cost. Queries cannot use these functions.
 */
#include "base/check.h"
#include "rows/deadlines.h"
#include "script/host/map.h"
#include "script/host/work.h"
#include "script/language/value.h"
#include "script/language/value_simple.h"
#include "state/key.h"

enum { MAP = 1, NAME, STATE, ID, MORE };             /* the arguments */
enum { KEY, INPUT, SINCE, ATTEMPTS, RESULT, NOTES }; /* the fields of a row, as in tasks.lua */
enum { CHARGE_WRITE = MAP_CHARGE_ROW + MAP_CHARGE_WRITE, TASK_BYTES = 100 /* in an answer, without its input */ };

struct task {
    struct pack_item fields[NOTES];
    struct slice head;  /* the row up to SINCE */
    struct slice notes; /* empty if there are none */
};

static void begin_key(lua_State *L, struct buffer *key, struct slice state)
{
    const struct map *map = lua_touserdata(L, MAP);
    CHECK(!frame_is_in(&vm_of(L)->frame, IN_QUERY));
    buffer_clear(key);
    buffer_append(key, map->head, ROW_NUMBER_BYTES);
    key_append_text(key, work_string(L, NAME));
    key_append_text(key, state);
}

static __attribute__((flatten)) struct slice make_key(lua_State *L, struct vm *vm, struct slice state)
{
    begin_key(L, &vm->key, state);
    key_append_number(&vm->key, lua_tonumber(L, ID));
    return buffer_slice(&vm->key);
}

static bool parse(struct slice row, struct task *task)
{
    struct pack_reader reader = pack_reader_make(row);
    uint32_t count = 0;
    bool good = pack_read_array(&reader, &count) == STATUS_OK;
    for (int i = KEY; i < NOTES; i++) {
        if (i == SINCE)
            task->head = slice_make(row.data, (size_t)(reader.at - row.data));
        task->fields[i] = (struct pack_item){0};
        good = good && pack_read(&reader, &task->fields[i]) == STATUS_OK;
    }
    task->notes = pack_rest(&reader);
    return good;
}

/* Returns the field "traceparent" of the task's notes with its name, both packed; empty if there is none. */
static struct slice find_traceparent(const struct task *task)
{
    struct pack_reader reader = pack_reader_make(task->notes);
    struct slice name;
    uint32_t count = 0;
    if (task->notes.size == 0 || pack_read_map(&reader, &count) != STATUS_OK)
        return (struct slice){0};
    for (const uint8_t *field = reader.at; count > 0; count--, field = reader.at) {
        if (pack_read_text(&reader, &name) != STATUS_OK || pack_skip(&reader, PACK_SKIP_DEPTH, NULL) != STATUS_OK)
            break;
        if (slice_equal(name, slice_text("traceparent")))
            return slice_make(field, (size_t)(reader.at - field));
    }
    return (struct slice){0};
}

/* `task` is borrowed until the entry ends, also if its row is removed. */
static bool read_task(lua_State *L, struct vm *vm, struct slice state, bool removes, struct task *task)
{
    struct slice row = {0};
    const struct slice key = make_key(L, vm, state);
    const bool found = removes ? tree_remove(vm->tree, key, &row) : tree_get(vm->tree, key, &row);
    map_charge(L, vm, row.size);
    return found && parse(row, task);
}

/* Puts a task whose row was removed into another state. `result` is empty if it has none. */
static void move_task(lua_State *L, struct vm *vm, const struct task *task, const char *state, struct slice result)
{
    buffer_clear(&vm->value);
    buffer_append(&vm->value, task->head.data, task->head.size);
    pack_u64(&vm->value, vm_now_ms(L));
    pack_i64(&vm->value, task->fields[ATTEMPTS].integer);
    result.size > 0 ? pack_text(&vm->value, result) : pack_boolean(&vm->value, false);
    buffer_append(&vm->value, task->notes.data, task->notes.size);
    vm_charge(L, vm, MAP_CHARGE_WRITE + CHARGE_WRITE + vm->value.size / MAP_CHARGE_BYTES);
    (void)tree_put(vm->tree, make_key(L, vm, slice_text(state)), buffer_slice(&vm->value));
}

/* take(map, name, state, id) -> the row that it has removed, or nil */
static int take_row(lua_State *L)
{
    struct vm *vm = vm_of(L);
    struct slice row = {0};
    const bool found = tree_remove(vm->tree, make_key(L, vm, work_string(L, STATE)), &row);
    vm_charge(L, vm, CHARGE_WRITE + row.size / MAP_CHARGE_BYTES);
    found ? value_push_row(L, row) : lua_pushnil(L);
    return 1;
}

/* put(map, name, state, id, ...): the further arguments are the fields, of which the last may be nil. */
static int put_row(lua_State *L)
{
    struct vm *vm = vm_of(L);
    const int count = lua_gettop(L) - ID - lua_isnil(L, -1);
    size_t size = 0;
    buffer_clear(&vm->value);
    pack_array(&vm->value, (uint32_t)count);
    for (int i = 0; i < count; i++)
        if (value_pack_quickly(L, vm, MORE + i, &vm->value, ROW_BYTES_MAX, &size) != NULL)
            return lua_error(L);
    vm_charge(L, vm, CHARGE_WRITE + vm->value.size / MAP_CHARGE_BYTES);
    (void)tree_put(vm->tree, make_key(L, vm, work_string(L, STATE)), buffer_slice(&vm->value));
    return 0;
}

/* finish(map, name, 'running', id, key, result) -> whether a task with this key and without notes got the packed result */
static int finish_row(lua_State *L)
{
    struct vm *vm = vm_of(L);
    struct task task;
    const bool fits = read_task(L, vm, work_string(L, STATE), false, &task) && task.notes.size == 0 &&
                      slice_equal(task.fields[KEY].bytes, work_string(L, MORE));
    if (fits && tree_del(vm->tree, buffer_slice(&vm->key)))
        move_task(L, vm, &task, "finishing", work_string(L, MORE + 1));
    lua_pushboolean(L, fits);
    return 1;
}

/* ids(map, name, state, limit, bytes) -> a list of the lowest ids. Beyond the first, their tasks fit into an answer of `bytes`. */
static int list_ids(lua_State *L)
{
    struct vm *vm = vm_of(L);
    const int limit = (int)lua_tonumber(L, ID);
    double bytes = lua_tonumber(L, MORE);
    struct slice key, value;
    struct task task;
    begin_key(L, &vm->key, work_string(L, STATE));
    begin_key(L, &vm->value, work_string(L, STATE));
    key_after_elements(&vm->value);
    lua_createtable(L, limit, 0); /* so that nothing can raise while the cursor is open */
    struct tree_cursor *cursor =
        tree_cursor_open(vm->tree, buffer_slice(&vm->key), buffer_slice(&vm->value), false);
    for (int i = 1; i <= limit && tree_cursor_next(cursor, &key, &value) && parse(value, &task); i++) {
        bytes -= TASK_BYTES + (double)task.fields[INPUT].integer +
                 (double)(task.fields[INPUT].bytes.size + find_traceparent(&task).size);
        if (bytes < 0 && i > 1)
            break;
        struct key_reader reader = {.rest = slice_make(key.data + vm->key.size, key.size - vm->key.size)};
        struct key_element id;
        lua_pushnumber(L, key_read(&reader, &id) == STATUS_OK && id.type == KEY_NUMBER ? id.number : 0);
        lua_rawseti(L, -2, i);
        buffer_close(&reader.scratch);
    }
    tree_cursor_close(cursor);
    vm_charge(L, vm, MAP_CHARGE_SEEK + (uint64_t)limit / MAP_CHARGE_BYTES + lua_objlen(L, -1) * MAP_CHARGE_ROW);
    return 1;
}

/* hand_out(map, name, state, 0, ids, lease_ms, timeout_ms, fetch) -> the packed answer of take, and a list of the attempts. Tasks that
 * are ready or queued begin an attempt. fetch(id) returns an input that is not in its row. */
static int hand_out(lua_State *L)
{
    enum { IDS = MORE, LEASE, TIMEOUT, FETCH, LIST };
    struct vm *vm = vm_of(L);
    struct buffer *out = &scratch_of(L)->packed;
    const int count = (int)lua_objlen(L, IDS);
    const bool begins = slice_equal(work_string(L, STATE), slice_text("ready"));
    struct task task;
    lua_createtable(L, count, 0);
    const struct pack_fields fields = pack_fields(out);
    pack_put_u64(fields, "lease_ms", (uint64_t)lua_tonumber(L, LEASE));
    pack_array(pack_put(fields, "tasks"), (uint32_t)count);
    for (int i = 1; i <= count; i++, lua_settop(L, LIST)) {
        lua_rawgeti(L, IDS, i);
        lua_replace(L, ID);
        if (!read_task(L, vm, work_string(L, STATE), begins, &task) &&
            !(begins && read_task(L, vm, slice_text("queued"), true, &task)))
            return luaL_error(L, "the row of a task is damaged");
        lua_pushnumber(L, (double)(task.fields[ATTEMPTS].integer += begins));
        lua_rawseti(L, LIST, i);
        if (begins)
            move_task(L, vm, &task, "running", (struct slice){0});
        struct slice input = task.fields[INPUT].bytes;
        if (input.size == 0) {
            lua_pushvalue(L, FETCH);
            lua_pushvalue(L, ID);
            lua_call(L, 1, 1);
            input = work_string(L, -1);
        }
        const bool has_input = input.size > 0 && input.data[0] != 0xC0; /* nil */
        struct pack_reader traceparent = pack_reader_make(find_traceparent(&task));
        const struct pack_fields handed = pack_fields(out);
        pack_put_u64(handed, "attempt", (uint64_t)task.fields[ATTEMPTS].integer);
        pack_put_u64(handed, "id", (uint64_t)lua_tonumber(L, ID));
        if (has_input)
            pack_put_packed(handed, "input", input);
        pack_put_text(handed, "key", task.fields[KEY].bytes);
        if (pack_skip(&traceparent, 0, NULL) == STATUS_OK) /* its name */
            pack_put_packed(handed, "traceparent", pack_rest(&traceparent));
    }
    pack_put_u64(fields, "timeout_ms", (uint64_t)lua_tonumber(L, TIMEOUT));
    lua_pushlstring(L, (const char *)out->data, out->size);
    lua_insert(L, LIST);
    return 2;
}

/* Returns the id that the real machine of a shadow has given to this task, which is `least` or higher, or 0. */
static uint64_t find_real_id(lua_State *L, struct vm *vm, uint64_t least)
{
    uint64_t lowest = 0;
    for (int is_queued = 0; is_queued <= 1; is_queued++) {
        begin_key(L, &vm->key, slice_text(is_queued ? "queued" : "ready"));
        key_append_number(&vm->key, (double)least);
        const uint64_t id = vm->upcalls.arm_timer(vm->upcalls.arm_context, DEADLINE_NEVER, buffer_slice(&vm->key));
        lowest = lowest == 0 || (id != 0 && id < lowest) ? id : lowest;
    }
    return lowest;
}

/* next_task_id(map, name, counters) -> an id from the counter of timers, or nil before RULE_ONE_COUNTER. It raises the row 'serial' of
 * `counters` to that id, for the charge of counters:add. That row also counts retries, so it may be ahead of the counter. */
static int next_task_id(lua_State *L)
{
    enum { COUNTERS = 3 };
    struct vm *vm = vm_of(L);
    if (!vm_has_rule(vm, RULE_ONE_COUNTER))
        return 0;
    STACK_BUFFER(key);
    STACK_BUFFER(value);
    struct slice row;
    uint64_t serial = 0;
    buffer_append(&key, ((const struct map *)lua_touserdata(L, COUNTERS))->head, ROW_NUMBER_BYTES);
    key_append_text(&key, slice_text("serial"));
    if (tree_get(vm->tree, buffer_slice(&key), &row)) {
        struct pack_reader reader = pack_reader_make(row);
        if (pack_read_u64(&reader, &serial) != STATUS_OK)
            return luaL_error(L, "the serial number of tasks is damaged");
    }
    const uint64_t last = deadline_last_id(vm->tree);
    uint64_t id = vm->upcalls.arm_timer != NULL ? find_real_id(L, vm, serial + 1) : 0;
    if (id == 0)
        id = (serial > last ? serial : last) + 1;
    if (id > last)
        host_counter_set(vm->tree, "due", id);
    pack_u64(&value, id);
    (void)tree_put(vm->tree, buffer_slice(&key), buffer_slice(&value));
    vm_charge(L, vm, MAP_CHARGE_USE + CHARGE_WRITE);
    lua_pushnumber(L, (double)id);
    return 1;
}

const luaL_Reg task_row_functions[] = {
    {"next_task_id", next_task_id}, {"take_row", take_row}, {"put_row", put_row}, {"finish_row", finish_row},
    {"list_ids", list_ids},         {"hand_out", hand_out}, {NULL, NULL}};
