/* tools/test/instrument.c - see tools/test/instrument.h. */
#include "tools/test/instrument.h"

#include <stdio.h>
#include <string.h>

#include "base/memory.h"
#include "rows/deadlines.h"
#include "rows/host_rows.h"
#include "script/host/index.h"
#include "script/host/vm_private.h"
#include "script/language/identity.h"
#include "tools/replay/debugger.h"
#include "tools/test/line_counts.h"
#include "tools/test/line_hook.h"
#include "tools/test/row_copies.h"
#include "tools/test/value_notes.h"
#include "tools/replay/write_notes.h"
#include "state/key.h"
#include "wire/pack.h"

enum {
    SPARE_LIST = 29,
    SPARE_FIELDS = 17,
    BALLAST_TEXTS = 20000,
    LITTER_LEFT = 4096, /* for the call */
    LITTER_PIECE = 64 * 1024 * 1024,
    LITTER_HEAD = 128 /* at least what Lua adds to a piece */
};

/* --- what must not matter --------------------------------------------------------------------------------------------------------- */

static void fill_heap(lua_State *L)
{
    lua_newtable(L);
    for (int i = 1; i <= BALLAST_TEXTS; i++) {
        lua_pushfstring(L, "ballast %d", i);
        if (i % 3 == 0)
            lua_newtable(L);
        else
            lua_pushboolean(L, 1);
        lua_rawset(L, -3);
    }
    lua_setfield(L, LUA_REGISTRYINDEX, "tidelock.ballast");
}

static void remove_fields(lua_State *L, int table)
{
    for (lua_pushnil(L); lua_next(L, table) != 0; lua_rawset(L, table)) {
        lua_pop(L, 1);
        lua_pushvalue(L, -1);
        lua_pushnil(L);
    }
}

/* Gives the table at the top another history: its list lies among its fields, or has room to spare. Pushes its keys and values as
 * a list, and returns their number [-0, +1]. */
static int regrow_table(lua_State *L, bool roomy)
{
    const int table = lua_gettop(L), fields = table + 1;
    int count = 0, room = 1;
    lua_newtable(L);
    for (lua_pushnil(L); lua_next(L, table) != 0; count += 2) {
        lua_rawseti(L, fields, count + 2);
        lua_pushvalue(L, -1);
        lua_rawseti(L, fields, count + 1);
    }
    remove_fields(L, table);
    while (room < count / 2)
        room *= 2;
    /* One key more than a power of two doubles the room, so that the real keys fit without another rehash. */
    for (int i = roomy ? -room - SPARE_FIELDS : -room; i <= (roomy ? room + SPARE_LIST : 0); i++) {
        lua_pushboolean(L, 1);
        lua_rawseti(L, table, i > 0 ? i : i - 1);
    }
    remove_fields(L, table);
    for (int i = count; i > 0; i -= 2) {
        lua_rawgeti(L, fields, i - 1);
        lua_rawgeti(L, fields, i);
        lua_rawset(L, table);
    }
    return count;
}

/* Adds the value at the top to the queue, if it is a table of the call that is not yet there. The queue also has its tables as
 * keys [-1, +0]. */
static void enqueue(lua_State *L, int queue, int *queued)
{
    const int value = lua_gettop(L);
    lua_pushvalue(L, value);
    lua_rawget(L, queue);
    if (lua_isnil(L, -1) && lua_istable(L, value) && identity_of(lua_topointer(L, value)) >= IDENTITY_CALL) {
        lua_pushvalue(L, value);
        lua_rawseti(L, queue, ++*queued);
        lua_pushvalue(L, value);
        lua_pushboolean(L, 1);
        lua_rawset(L, queue);
    }
    lua_settop(L, value - 1);
}

/* Regrows all tables of the value at `at`. It works in place, because cycles, the order of keys and script/host/row_merge.h depend
 * on their identity [-0, +0]. */
static void regrow(lua_State *L, int at)
{
    const unsigned instruments = vm_of(L)->instruments;
    if ((instruments & (INSTRUMENT_TABLES_HASHED | INSTRUMENT_TABLES_OVERSIZED)) == 0)
        return;
    const int queue = lua_gettop(L) + 1;
    int queued = 0;
    luaL_checkstack(L, 12, "too deep");
    lua_newtable(L);
    lua_pushvalue(L, at);
    enqueue(L, queue, &queued);
    for (int done = 0; done < queued; lua_settop(L, queue)) {
        lua_rawgeti(L, queue, ++done);
        for (int i = regrow_table(L, (instruments & INSTRUMENT_TABLES_OVERSIZED) != 0); i > 0; i--) {
            lua_rawgeti(L, queue + 2, i);
            enqueue(L, queue, &queued);
        }
        if (lua_getmetatable(L, queue + 1))
            enqueue(L, queue, &queued);
    }
    lua_pop(L, 1);
}

static void take_arguments(lua_State *L, int first)
{
    for (int i = first; i <= lua_gettop(L); i++)
        regrow(L, i);
}

/* Fills the memory with garbage. The collector rests until it is told to collect all. */
static void litter(struct vm *vm)
{
    vm_collect(vm);
    lua_gc(vm->L, LUA_GCSTOP, 0);
    while (vm->lua_bytes + LITTER_LEFT + 2 * LITTER_HEAD < vm->lua_bytes_max) {
        size_t left = vm->lua_bytes_max - vm->lua_bytes - LITTER_LEFT;
        (void)lua_newuserdata(vm->L, (left < LITTER_PIECE ? left : LITTER_PIECE) - LITTER_HEAD);
        lua_pop(vm->L, 1);
    }
}

static void begin(struct vm *vm, bool querying)
{
    if ((vm->instruments & INSTRUMENT_GC_ALWAYS) != 0) {
        vm_collect(vm);
        lua_gc(vm->L, LUA_GCSETPAUSE, 50);
    }
    if ((vm->instruments & INSTRUMENT_GC_NEVER) != 0 && !vm->collects_eagerly)
        lua_gc(vm->L, LUA_GCSTOP, 0);
    if ((vm->instruments & INSTRUMENT_HEAP_SCARCE) != 0 && !vm->collects_eagerly)
        litter(vm);
    if (vm->row_copies != NULL)
        row_copies_begin(vm, querying);
    write_notes_begin(vm);
    const bool counts_lines = line_counts_begin(vm);
    if (vm->row_copies != NULL && !counts_lines && vm->debugger == NULL && vm->write_notes == NULL)
        line_hook_switch(vm, false); /* until the call gets a copy of a row */
    if (vm->debugger != NULL)
        debugger_note_call(vm->debugger, true);
}

static void end(struct vm *vm, bool refused)
{
    line_counts_end(vm);
    row_copies_end(vm, refused);
    value_notes_end(vm, refused);
    if (vm->row_copies != NULL)
        budget_report_lines(vm, true); /* coverage includes the lines that run while a module loads */
    if (vm->debugger != NULL)
        debugger_note_call(vm->debugger, false);
}

static void give_copy(lua_State *L, struct slice key, const char *map)
{
    struct vm *vm = vm_of(L);
    if (!lua_istable(L, -1))
        return;
    regrow(L, lua_gettop(L));
    if (vm->row_copies != NULL)
        row_copies_watch(L, key, map);
}

static void note_write(struct vm *vm, struct slice key)
{
    row_copies_note_write(vm, key);
    write_notes_write(vm, key);
}

static void note_line(lua_State *L, void *debug)
{
    line_counts_note(L, debug);
    write_notes_line(L, debug);
    row_copies_note_line(L, debug);
    if (vm_of(L)->debugger != NULL)
        debugger_note_line(vm_of(L)->debugger, L, debug);
}

static void free_instruments(struct vm *vm)
{
    row_copies_free(vm);
    mem_free(vm->value_notes);
}

static const struct test_hooks hooks = {.begin = begin,
                                        .end = end,
                                        .mark = row_copies_mark,
                                        .undo = row_copies_undo,
                                        .take_arguments = take_arguments,
                                        .give_copy = give_copy,
                                        .note_carried = row_copies_note_carried,
                                        .report_carried = row_copies_report_carried,
                                        .note_replaced = row_copies_note_replaced,
                                        .note_write = note_write,
                                        .note_use = row_copies_note_use,
                                        .note_payload = value_notes_payload,
                                        .note_dropped = value_notes_dropped,
                                        .note_nothing = row_copies_note_nothing,
                                        .note_line = note_line,
                                        .note_spending = line_counts_sample,
                                        .free = free_instruments};

const char *vm_take_warning(struct vm *vm)
{
    const char *warning = row_copies_take_warning(vm);
    return warning != NULL ? warning : value_notes_take(vm);
}

void vm_note_writes(struct vm *vm, bool on)
{
    write_notes_switch(vm, on, &hooks);
}

void vm_set_debugger(struct vm *vm, struct debugger *debugger)
{
    vm->debugger = debugger;
    vm->test_hooks = &hooks;
    budget_report_lines(vm, true);
}

void vm_set_instruments(struct vm *vm, unsigned flags)
{
    vm->instruments = flags;
    if ((flags & INSTRUMENT_ROW_COPIES) != 0) {
        row_copies_open(vm);
        value_notes_open(vm);
    }
    vm->test_hooks = flags != 0 || vm->row_copies != NULL ? &hooks : NULL;
    budget_report_lines(vm, (flags & INSTRUMENT_ROW_COPIES) != 0);
    if ((flags & INSTRUMENT_HEAP_FILLED) != 0)
        fill_heap(vm->L);
}

/* --- the rows ------------------------------------------------------------------------------------------------------------------------ */

static uint32_t pack_map_rows(struct vm *vm, const struct vm_mount *mount, const struct vm_map *map,
                              struct buffer *out)
{
    struct buffer lo = {0};
    struct buffer hi = {0};
    row_bounds(map->number, &lo, &hi);
    struct rows rows = vm->rows;
    struct rows_cursor cursor = rows_open(&rows, buffer_slice(&lo), buffer_slice(&hi), false);
    struct slice key;
    struct slice value;
    uint64_t deadline_ms = 0;
    uint32_t count = 0;
    for (; rows_next(&cursor, &key, &value, &deadline_ms); count++) {
        pack_array(out, deadline_ms != DEADLINE_NEVER ? 5 : 4);
        pack_text(out, slice_text(mount->name));
        pack_text(out, slice_text(map->name));
        row_key_pack(out, row_key(key));
        buffer_append(out, value.data, value.size);
        if (deadline_ms != DEADLINE_NEVER)
            pack_u64(out, deadline_ms);
    }
    rows_close(&cursor);
    buffer_close(&lo);
    buffer_close(&hi);
    return count;
}

void vm_pack_rows(struct vm *vm, struct buffer *out)
{
    struct buffer rows = {0};
    uint32_t count = 0;
    for (const struct vm_mount *mount = vm->mounts; mount != NULL; mount = mount->next)
        for (size_t i = 0; i < mount->maps_count; i++)
            count += pack_map_rows(vm, mount, &mount->maps[i], &rows);
    pack_array(out, count);
    buffer_append(out, rows.data, rows.size);
    buffer_close(&rows);
}

/* Appends [[key, key of its row], ...]. */
static void pack_index_entries(struct vm *vm, const struct vm_map *map, const struct vm_index *index,
                               struct buffer *out)
{
    struct buffer pairs = {0};
    struct buffer elements = {0};
    struct buffer lo = {0};
    struct buffer hi = {0};
    index_begin_entry(&lo, index, true);
    buffer_append(&hi, lo.data, lo.size);
    key_after_prefix(&hi);
    struct rows rows = vm->rows;
    struct rows_cursor cursor = rows_open(&rows, buffer_slice(&lo), buffer_slice(&hi), false);
    struct slice entry;
    struct slice key;
    struct slice value;
    uint64_t deadline_ms = 0;
    uint32_t count = 0;
    for (; index_next(vm, map, &cursor, false, &entry, &key, &value, &deadline_ms); count++) {
        buffer_clear(&elements);
        const struct slice row = index_split_entry(entry, &elements);
        pack_array(&pairs, 2);
        row_key_pack(&pairs, buffer_slice(&elements));
        row_key_pack(&pairs, row);
    }
    rows_close(&cursor);
    pack_array(out, count);
    buffer_append(out, pairs.data, pairs.size);
    buffer_close(&pairs);
    buffer_close(&elements);
    buffer_close(&lo);
    buffer_close(&hi);
}

void vm_pack_indexes(struct vm *vm, struct buffer *out)
{
    struct buffer indexes = {0};
    uint32_t count = 0;
    for (const struct vm_mount *mount = vm->mounts; mount != NULL; mount = mount->next) {
        for (size_t i = 0; i < mount->maps_count; i++) {
            const struct vm_map *map = &mount->maps[i];
            for (size_t at = 0; at < map->indexes_count; at++, count++) {
                pack_array(&indexes, 5);
                pack_text(&indexes, slice_text(mount->name));
                pack_text(&indexes, slice_text(map->name));
                pack_text(&indexes, slice_text(map->indexes[at].declared.name));
                pack_boolean(&indexes, map->indexes[at].declared.unique);
                pack_index_entries(vm, map, &map->indexes[at], &indexes);
            }
        }
    }
    pack_array(out, count);
    buffer_append(out, indexes.data, indexes.size);
    buffer_close(&indexes);
}
