/* tools/test/row_copies.c - watches copies of rows while an author tries a service out: see
 * tools/test/row_copies.h.
 *
 * Each table of a copy is a part, with a hash of its own contents. A part was changed if its hash differs. A change
 * that goes into a row, an event, a timer or an answer is not lost, so the parts are hashed anew then. The order of a
 * list does not count: many services sort a copy only to read it.
 *
 * A field that the row did not have is not lost either, if a later line reads one of its name: many services keep there
 * what they have computed. A field that the row had is, for a command mostly looks at what it wrote.
 */
#include "tools/test/row_copies.h"

#include <stdio.h>
#include <string.h>

#include <lauxlib.h>
#include <lua.h>

#include "base/checksum.h"
#include "base/memory.h"
#include "rows/host_rows.h"
#include "script/language/dump.h"
#include "script/language/identity.h"
#include "script/language/place.h"
#include "script/module/bytecode.h"
#include "tools/test/line_hook.h"
#include "tools/test/table_writes.h"
#include "script/language/lua_state.h"

enum {
    COPIES_MAX = 256, /* of one call; more are not watched */
    PARTS_MAX = 4096, /* likewise */
    LATEST = 16,      /* of these every line is told apart; of the others only the end */
    HASHED_MAX =
        256, /* tables and fields of the latest copies that are hashed at each line; for more, see find_writes */
    PLACE_BYTES = 96,
    FIELDS_MAX = 64 /* of a line; more are not looked at */
};

enum copy_kind {
    COPY_GIVEN,   /* ctx.db has returned it */
    COPY_CARRIED, /* a step of a flow has returned it: `map` names that step, and there is no key */
    COPY_REPLACED /* tables that were in an open row until ctx.db wrote it; there is no key */
};

/* Tables whose changes reach no row by themselves. */
struct copy {
    enum copy_kind kind;
    size_t first, count;       /* its parts */
    struct buffer key;         /* of its row */
    char map[104];             /* as script/host/map.h names maps */
    char got[PLACE_BYTES];     /* "kv.lua:12" */
    char changed[PLACE_BYTES]; /* empty: not changed */
    char latest[PLACE_BYTES];  /* the last change */
    uint64_t change;           /* change_of, at the last look */
    uint64_t changed_at;       /* row_copies.clock */
    bool written;
};

struct part {
    const struct stack_table *table;
    uint64_t taken; /* hash_part, when it was last unchanged */
    uint64_t now;   /* hash_part, at the last look */
    uint64_t slots; /* hash_slots, at that look; 0: `now` is out of date */
    uint64_t term;  /* what it adds to change_of, by `now` */
    size_t fields;  /* how many it had at that look */
};

struct row_copies {
    struct copy copies[COPIES_MAX];
    size_t count;
    struct part parts[PARTS_MAX + 1]; /* from 1 */
    size_t parts_count;
    /* In the registry: the table of each part by its number, and its number by the table; the fields of each by its
     * number + PARTS_MAX (take_part); what functions read (push_reads). */
    int tables;
    struct table_writes writes;
    bool overlaps;     /* a table is a part of two copies */
    bool was_written;  /* find_writes has found a part */
    bool knows_writes; /* during this look, only parts with 0 as their `slots` can have changed */
    uint64_t clock;
    bool taken;     /* a field that was read may not be lost: look_again */
    uint64_t names; /* of fields that copies got since: a bit for each hash */
    bool watching;
    char line[PLACE_BYTES]; /* that runs; empty until line_of needs it */
    unsigned line_number;   /* in the function that the registry has by the address of this struct; 0: none */
    char remark[512];
    bool told;     /* the remark was asked for */
    bool remarked; /* it stands even if this call is refused */
};

void row_copies_open(struct vm *vm)
{
    if (vm->row_copies != NULL)
        return;
    vm->row_copies = mem_zalloc(1, sizeof *vm->row_copies);
    vm->row_copies->tables = LUA_NOREF;
}

/* --- lines --- */

static void set_line(lua_State *L, struct row_copies *row_copies, lua_Debug *frame)
{
    lua_pushlightuserdata(L, row_copies);
    lua_getinfo(L, "f", frame);
    lua_rawset(L, LUA_REGISTRYINDEX);
    row_copies->line_number = (unsigned)frame->currentline;
    row_copies->line[0] = 0;
}

/* Returns the line that runs, as "kv.lua:12". */
static const char *line_of(lua_State *L, struct row_copies *row_copies)
{
    if (row_copies->line[0] == 0 && row_copies->line_number != 0) {
        lua_Debug function;
        lua_pushlightuserdata(L, row_copies);
        lua_rawget(L, LUA_REGISTRYINDEX);
        lua_getinfo(L, ">S", &function);
        snprintf(row_copies->line, sizeof row_copies->line, "%s:%d", function.short_src,
                 (int)row_copies->line_number);
    }
    return row_copies->line;
}

/* Turns the line hook on, and takes the line that runs from the stack. */
static void follow_lines(lua_State *L, struct row_copies *row_copies)
{
    lua_Debug frame;
    line_hook_switch(vm_of(L), true);
    for (int level = 0; lua_getstack(L, level, &frame) != 0; level++) {
        if (lua_getinfo(L, "l", &frame) != 0 && frame.currentline > 0) {
            set_line(L, row_copies, &frame);
            return;
        }
    }
    place_push(L, 0); /* after a tail call, only the place of the function is known */
    const int size = (int)lua_objlen(L, -1) - (int)strlen(": ");
    snprintf(row_copies->line, sizeof row_copies->line, "%.*s", size, lua_tostring(L, -1));
    lua_pop(L, 1);
}

/* --- parts ------------------------------------------------------------------------------------------------------------------- */

static uint64_t hash_value(lua_State *L, int at)
{
    size_t size = 0;
    double number = 0;
    switch (lua_type(L, at)) {
    case LUA_TSTRING: {
        const char *text = lua_tolstring(L, at, &size);
        return hash64(text, size);
    }
    case LUA_TNUMBER:
        number = lua_tonumber(L, at);
        return hash64(&number, sizeof number);
    case LUA_TBOOLEAN:
        return 1 + (uint64_t)lua_toboolean(L, at);
    default:
        return (uint64_t)(uintptr_t)lua_topointer(L, at);
    }
}

static uint64_t name_bit(const char *name, size_t size)
{
    return UINT64_C(1) << hash64(name, size) % 64;
}

/* Hashes the own contents of the table at `at`: fields, and a list in any order. `fields`: 0, or the table of its fields
 * (take_part). Those that have the same value there are left out, and `names` gets the bits of others that it lacks. */
static uint64_t hash_part(lua_State *L, int at, int fields, uint64_t *names)
{
    uint64_t sum = 0;
    for (lua_pushnil(L); lua_next(L, at) != 0; lua_pop(L, 1)) {
        if (fields != 0) {
            lua_pushvalue(L, -2);
            lua_rawget(L, fields);
            const bool same = lua_rawequal(L, -1, -2) != 0;
            const bool absent = lua_isnil(L, -1);
            lua_pop(L, 1);
            if (same)
                continue;
            size_t size = 0;
            if (absent && lua_type(L, -2) == LUA_TSTRING) {
                const char *name = lua_tolstring(L, -2, &size);
                *names |= name_bit(name, size);
            }
        }
        const uint64_t pair[2] = {lua_type(L, -2) == LUA_TNUMBER ? 0 : hash_value(L, -2), hash_value(L, -1)};
        sum += hash64(pair, sizeof pair);
    }
    return sum;
}

/* Hashes LuaJIT's own words of a table, which is far quicker than hash_part. It is never 0. */
static uint64_t hash_slots(const struct stack_table *table)
{
    const uint64_t odd = UINT64_C(0x9E3779B97F4A7C15);
    uint64_t hash = 0;
    for (struct stack_fields field = stack_fields(table, true); stack_next(&field);) {
        hash = (hash ^ hash >> 32 ^ field.key) * odd;
        hash = (hash ^ hash >> 32 ^ field.value) * odd;
    }
    return hash != 0 ? hash : 1;
}

/* The number of the table at `at`; 0: it is no part of a copy. `tables` is a stack index. */
static size_t part_at(lua_State *L, int tables, int at)
{
    lua_pushvalue(L, at);
    lua_rawget(L, tables);
    size_t part = (size_t)lua_tointeger(L, -1);
    lua_pop(L, 1);
    return part;
}

/* Takes the part, which is the table at the top, as it is. Its fields are named in a table: with `tables` itself, which is
 * no value of a row; or with the value that was read of one that came later. */
static void take_part(lua_State *L, struct row_copies *row_copies, int tables, size_t part)
{
    const int at = lua_gettop(L);
    row_copies->parts[part] = (struct part){.table = lua_topointer(L, at), .taken = hash_part(L, at, 0, NULL)};
    lua_newtable(L);
    for (lua_pushnil(L); lua_next(L, at) != 0; lua_pop(L, 1)) {
        lua_pushvalue(L, -2);
        lua_pushvalue(L, tables);
        lua_rawset(L, at + 1);
    }
    lua_rawseti(L, tables, (int)part + PARTS_MAX);
}

/* Whether the value at `at` is a table that this call has created, and so no constant or class of the module. */
static bool is_new_table(lua_State *L, int at)
{
    return lua_istable(L, at) && identity_of(lua_topointer(L, at)) >= IDENTITY_CALL;
}

/* A walk over tables, which may form cycles and long chains. The table at `found` has each by its number, and its number by
 * the table; `first` to `last` are those of this walk. */
struct walk {
    int found;
    size_t first, last, most;
    bool only_new;
};

/* Adds the value at the top to the walk, unless it has been found before [-1, +0]. */
static void reach(lua_State *L, struct walk *walk)
{
    const int at = lua_gettop(L);
    if ((walk->only_new ? is_new_table(L, at) : lua_istable(L, at)) && walk->last < walk->most &&
        part_at(L, walk->found, at) < walk->first) {
        vm_of(L)->row_copies->overlaps |= part_at(L, walk->found, at) > 0;
        lua_pushvalue(L, at);
        lua_rawseti(L, walk->found, (int)++walk->last);
        lua_pushinteger(L, (lua_Integer)walk->last);
        lua_rawset(L, walk->found);
    }
    lua_settop(L, at - 1);
}

/* Pushes the walk's table of this number, and adds its keys, values and own metatable to the walk [-0, +1]. */
static void visit(lua_State *L, struct walk *walk, size_t number)
{
    lua_rawgeti(L, walk->found, (int)number);
    const int at = lua_gettop(L);
    for (lua_pushnil(L); lua_next(L, at) != 0;) {
        reach(L, walk);
        lua_pushvalue(L, -1);
        reach(L, walk);
    }
    if (lua_getmetatable(L, at) != 0 && is_new_table(L, -1))
        reach(L, walk);
    lua_settop(L, at);
}

/* Adds a copy without parts, and pushes row_copies.tables. Returns NULL and pushes nothing if no further copy is watched. */
static struct copy *add_copy(lua_State *L, struct slice key, const char *map, enum copy_kind kind)
{
    struct row_copies *row_copies = vm_of(L)->row_copies;
    if (row_copies == NULL || !row_copies->watching || row_copies->count == COPIES_MAX || !lua_checkstack(L, 16))
        return NULL;
    if (!vm_of(L)->budget.lines)
        follow_lines(L, row_copies);
    struct copy *copy = &row_copies->copies[row_copies->count++];
    memset(copy, 0, sizeof *copy);
    copy->kind = kind;
    buffer_append(&copy->key, key.data, key.size);
    snprintf(copy->map, sizeof copy->map, "%s", map);
    snprintf(copy->got, sizeof copy->got, "%s", line_of(L, row_copies));
    copy->first = row_copies->parts_count + 1;
    if (row_copies->tables == LUA_NOREF) {
        lua_newtable(L);
        row_copies->tables = luaL_ref(L, LUA_REGISTRYINDEX);
    }
    lua_rawgeti(L, LUA_REGISTRYINDEX, row_copies->tables);
    return copy;
}

static void watch(lua_State *L, struct slice key, const char *map, enum copy_kind kind)
{
    struct row_copies *row_copies = vm_of(L)->row_copies;
    struct copy *copy = add_copy(L, key, map, kind);
    if (copy == NULL)
        return;
    struct walk walk = {
        .found = lua_gettop(L), .first = copy->first, .last = copy->first - 1, .most = PARTS_MAX, .only_new = true};
    lua_pushvalue(L, -2);
    for (reach(L, &walk); row_copies->parts_count < walk.last; lua_pop(L, 1)) {
        visit(L, &walk, ++row_copies->parts_count);
        take_part(L, row_copies, walk.found, row_copies->parts_count);
    }
    lua_pop(L, 1);
    copy->count = row_copies->parts_count + 1 - copy->first;
}

void row_copies_watch(lua_State *L, struct slice key, const char *map)
{
    if (map[0] != INTERNAL_MARK)
        watch(L, key, map, COPY_GIVEN);
}

void row_copies_note_carried(lua_State *L, int at, const char *step)
{
    lua_pushvalue(L, at);
    watch(L, slice_text(""), step, COPY_CARRIED);
    lua_pop(L, 1);
}

/* This is no walk, because a table inside a replaced one may still be in the row. A part of another copy stays with that one. */
void row_copies_note_replaced(lua_State *L, const char *map)
{
    struct row_copies *row_copies = vm_of(L)->row_copies;
    const int former = lua_gettop(L), tables = former + 1, table = former + 2;
    struct copy *copy = add_copy(L, slice_text(""), map, COPY_REPLACED);
    if (copy == NULL)
        return;
    struct walk walk = {.found = tables, .first = 1, .last = copy->first - 1, .most = PARTS_MAX, .only_new = true};
    for (lua_pushnil(L); lua_next(L, former) != 0;) {
        const bool is_replaced = lua_tointeger(L, -1) == 1;
        lua_pop(L, 1);
        if (!is_replaced)
            continue;
        lua_pushvalue(L, table);
        reach(L, &walk);
        if (row_copies->parts_count < walk.last)
            take_part(L, row_copies, tables, ++row_copies->parts_count);
    }
    lua_settop(L, former);
    copy->count = row_copies->parts_count + 1 - copy->first;
    if (copy->count == 0) /* most writes replace nothing, and must not use up COPIES_MAX */
        buffer_close(&row_copies->copies[--row_copies->count].key);
}

/* 0 if all parts of the copy are as they were; else a hash of what they are. `tables` is a stack index. */
static uint64_t change_of(lua_State *L, struct row_copies *row_copies, const struct copy *copy, int tables)
{
    uint64_t change = 0;
    for (size_t i = copy->first; i < copy->first + copy->count; i++) {
        struct part *part = &row_copies->parts[i];
        const uint64_t slots = row_copies->knows_writes && part->slots != 0 ? part->slots : hash_slots(part->table);
        if (slots != part->slots) {
            lua_rawgeti(L, tables, (int)i);
            lua_rawgeti(L, tables, (int)i + PARTS_MAX);
            part->now = hash_part(L, lua_gettop(L) - 1, lua_gettop(L), &row_copies->names);
            part->slots = slots;
            part->fields = stack_count(part->table, true);
            lua_pop(L, 2);
            const uint64_t pair[2] = {i, part->now};
            part->term = part->now != part->taken ? hash64(pair, sizeof pair) | 1 : 0;
        }
        change += part->term;
    }
    return change;
}

/* Looks which of the copies from `first` on have changed since: at the line that ran. */
static void look(lua_State *L, struct row_copies *row_copies, size_t first)
{
    if (row_copies->count == 0)
        return;
    lua_rawgeti(L, LUA_REGISTRYINDEX, row_copies->tables);
    for (size_t i = first; i < row_copies->count; i++) {
        struct copy *copy = &row_copies->copies[i];
        const uint64_t change = copy->written ? copy->change : change_of(L, row_copies, copy, lua_gettop(L));
        if (change == copy->change)
            continue;
        copy->change = change;
        snprintf(copy->latest, sizeof copy->latest, "%s", line_of(L, row_copies));
        if (change == 0 || copy->changed[0] != 0)
            continue;
        memcpy(copy->changed, copy->latest, sizeof copy->changed);
        copy->changed_at = ++row_copies->clock;
    }
    lua_pop(L, 1);
}

/* Looks at all copies, and hashes each part anew: a new string may have the address of the one that it has replaced. */
static void look_closely(lua_State *L, struct row_copies *row_copies)
{
    for (size_t i = 1; i <= row_copies->parts_count; i++)
        row_copies->parts[i].slots = 0;
    look(L, row_copies, 0);
}

/* Some of the changes are not lost any more. */
static void look_again(lua_State *L, struct row_copies *row_copies, int tables)
{
    for (size_t i = 0; i < row_copies->count; i++) {
        struct copy *copy = &row_copies->copies[i];
        if (copy->changed[0] == 0)
            continue;
        const uint64_t change = change_of(L, row_copies, copy, tables);
        if (change == 0)
            copy->changed[0] = 0;
        else if (change != copy->change)
            memcpy(copy->changed, copy->latest, sizeof copy->changed);
        copy->change = change;
    }
}

/* --- fields that were computed ------------------------------------------------------------------------------------------------ */

/* Replaces the function at the top by a table: its dump, and `false` for each line that is known to read no field
 * [-1, +1]. */
static void push_reads(lua_State *L, int tables)
{
    const int function = lua_gettop(L);
    lua_pushvalue(L, function);
    lua_rawget(L, tables);
    if (lua_isnil(L, -1)) {
        struct buffer dump = {0};
        lua_pushvalue(L, function);
        (void)lua_dump(L, dump_append, &dump);
        lua_settop(L, function);
        lua_newtable(L);
        lua_pushlstring(L, (const char *)dump.data, dump.size);
        lua_rawseti(L, -2, 0);
        buffer_close(&dump);
        lua_pushvalue(L, function);
        lua_pushvalue(L, -2);
        lua_rawset(L, tables);
    }
    lua_remove(L, function);
}

/* Lists the fields that the line reads and writes; `reads`: a stack index, of push_reads. Returns how many. */
static uint32_t fields_of(lua_State *L, int reads, unsigned line, struct bytecode_field *fields)
{
    size_t size = 0;
    lua_rawgeti(L, reads, (int)line);
    const bool none = lua_isboolean(L, -1);
    lua_rawgeti(L, reads, 0);
    const char *dump = lua_tolstring(L, -1, &size); /* the table keeps it */
    lua_pop(L, 2);
    const uint32_t count = none ? 0 : bytecode_fields(slice_make(dump, size), line, fields, FIELDS_MAX);
    if (count == 0 && !none) {
        lua_pushboolean(L, 0);
        lua_rawseti(L, reads, (int)line);
    }
    return count;
}

/* Takes a part with a field that was read, if it did not have that field at first. */
static void take_field(lua_State *L, int tables, size_t part, struct slice name)
{
    const int top = lua_gettop(L);
    lua_rawgeti(L, tables, (int)part + PARTS_MAX);
    lua_pushlstring(L, (const char *)name.data, name.size);
    lua_pushvalue(L, -1);
    lua_rawget(L, top + 1);
    if (lua_rawequal(L, -1, tables) == 0) {
        lua_rawgeti(L, tables, (int)part);
        lua_pushvalue(L, top + 2);
        lua_rawget(L, -2);
        lua_replace(L, top + 3);
        lua_settop(L, top + 3);
        lua_rawset(L, top + 1);
        vm_of(L)->row_copies->parts[part].slots = 0;
    }
    lua_settop(L, top);
}

static bool is_lost(const struct copy *copy)
{
    return copy->changed[0] != 0 && !copy->written;
}

/* A field of this name is read from a table that the call has: `table` is a stack index, 0 if nobody knows which. */
static void note_read(lua_State *L, struct row_copies *row_copies, int tables, int table, struct slice name)
{
    const size_t part = table != 0 && lua_istable(L, table) ? part_at(L, tables, table) : 0;
    if ((row_copies->names & name_bit((const char *)name.data, name.size)) == 0)
        return;
    row_copies->taken = true;
    if (part > 0) {
        take_field(L, tables, part, name);
        return;
    }
    for (size_t i = 0; i < row_copies->count; i++) {
        const struct copy *copy = &row_copies->copies[i];
        for (size_t at = copy->first; is_lost(copy) && at < copy->first + copy->count; at++)
            take_field(L, tables, at, name);
    }
}

/* Which of the fields of a line are read: before it runs those that it does not write, then those that it wrote before.
 * A line that only adds to a field reads it for nothing else. */
static bool is_read(const struct bytecode_field *fields, uint32_t count, uint32_t at, bool ran)
{
    bool before = false;
    bool after = false;
    for (uint32_t i = 0; i < count; i++) {
        const bool writes = fields[i].write && slice_equal(fields[i].name, fields[at].name);
        before = before || (writes && i < at);
        after = after || (writes && i > at);
    }
    return !fields[at].write && (ran ? before : !before && !after);
}

/* Looks what the line reads that is about to run (`debug`), or the one that ran (NULL). */
static void look_at_reads(lua_State *L, struct row_copies *row_copies, lua_Debug *debug)
{
    const int top = lua_gettop(L);
    struct bytecode_field fields[FIELDS_MAX];
    bool lost = false;
    for (size_t i = 0; i < row_copies->count && !lost; i++)
        lost = is_lost(&row_copies->copies[i]);
    if (!lost || row_copies->line_number == 0)
        return;
    const int tables = top + 1;
    lua_rawgeti(L, LUA_REGISTRYINDEX, row_copies->tables);
    lua_pushlightuserdata(L, row_copies);
    lua_rawget(L, LUA_REGISTRYINDEX);
    push_reads(L, tables);
    const uint32_t count = fields_of(L, tables + 1, row_copies->line_number, fields);
    row_copies->taken = false;
    for (uint32_t i = 0; i < count; i++) {
        if (!is_read(fields, count, i, debug == NULL))
            continue;
        const char *local = debug != NULL ? lua_getlocal(L, debug, (int)fields[i].table + 1) : NULL;
        const bool named = local != NULL && local[0] != '(';
        if (!named || (lua_istable(L, -1) && part_at(L, tables, lua_gettop(L)) > 0))
            note_read(L, row_copies, tables, local != NULL ? lua_gettop(L) : 0, fields[i].name);
        lua_settop(L, tables + 1);
    }
    if (row_copies->taken)
        look_again(L, row_copies, tables);
    lua_settop(L, top);
}

/* --- what becomes of them ---------------------------------------------------------------------------------------------------------- */

static bool has_parts(lua_State *L, int at)
{
    return lua_istable(L, at) || (lua_isfunction(L, at) && !lua_iscfunction(L, at));
}

/* Adds the value at the top to the walk, or the upvalues of the function there [-1, +0]. */
static void reach_used(lua_State *L, struct walk *walk)
{
    const int at = lua_gettop(L);
    if (lua_isfunction(L, at) && has_parts(L, at) && lua_checkstack(L, 8) && part_at(L, walk->found, at) == 0) {
        lua_pushvalue(L, at);
        lua_pushinteger(L, 1);
        lua_rawset(L, walk->found);
        for (int i = 1; lua_getupvalue(L, at, i) != NULL; i++)
            reach_used(L, walk);
    }
    reach(L, walk);
}

void row_copies_note_use(lua_State *L, int at)
{
    struct row_copies *row_copies = vm_of(L)->row_copies;
    if (row_copies == NULL || !row_copies->watching || row_copies->count == 0 || !has_parts(L, at) ||
        !lua_checkstack(L, 16))
        return;
    int top = lua_gettop(L);
    at = at < 0 ? top + 1 + at : at;
    look_closely(L, row_copies);
    lua_rawgeti(L, LUA_REGISTRYINDEX, row_copies->tables);
    lua_newtable(L);
    lua_pushvalue(L, at);
    struct walk walk = {.found = top + 2, .first = 1, .most = SIZE_MAX};
    reach_used(L, &walk);
    for (size_t i = 1; i <= walk.last; i++, lua_pop(L, 1)) {
        visit(L, &walk, i);
        const size_t part = part_at(L, top + 1, top + 3);
        if (part > 0)
            take_part(L, row_copies, top + 1, part);
    }
    look_again(L, row_copies, top + 1);
    lua_settop(L, top);
}

void row_copies_note_write(struct vm *vm, struct slice key)
{
    if (vm->row_copies == NULL)
        return;
    for (size_t i = 0; i < vm->row_copies->count; i++)
        if (slice_equal(buffer_slice(&vm->row_copies->copies[i].key), key))
            vm->row_copies->copies[i].written = true;
}

uint64_t row_copies_mark(const struct vm *vm)
{
    return vm->row_copies != NULL ? vm->row_copies->clock : 0;
}

void row_copies_undo(struct vm *vm, uint64_t mark)
{
    struct row_copies *row_copies = vm->row_copies;
    if (row_copies == NULL || !row_copies->watching || !lua_checkstack(vm->L, 8))
        return;
    look_closely(vm->L, row_copies);
    for (size_t i = 0; i < row_copies->count; i++)
        if (row_copies->copies[i].changed[0] != 0 && row_copies->copies[i].changed_at > mark)
            row_copies->copies[i].written = true; /* the change was undone, so it is not lost */
}

/* Whether the function may return something; a function of C may. */
static bool gives_something(lua_State *L, int function)
{
    struct buffer dump = {0};
    lua_pushvalue(L, function);
    bool gives = lua_dump(L, dump_append, &dump) != 0 || bytecode_gives(buffer_slice(&dump));
    lua_pop(L, 1);
    buffer_close(&dump);
    return gives;
}

static bool may_remark(const struct row_copies *row_copies)
{
    return row_copies->remark[0] == 0 || strncmp(row_copies->remark, "note: ", 6) == 0;
}

void row_copies_note_nothing(lua_State *L, int function, struct slice key, const char *map)
{
    struct row_copies *row_copies = vm_of(L)->row_copies;
    if (row_copies == NULL || !row_copies->watching || !may_remark(row_copies) || !lua_checkstack(L, 8))
        return;
    look_closely(L, row_copies);
    const struct copy *copy = NULL;
    for (size_t i = 0; i < row_copies->count; i++)
        if (slice_equal(buffer_slice(&row_copies->copies[i].key), key))
            copy = &row_copies->copies[i];
    if (copy == NULL || copy->changed[0] == 0)
        return;
    snprintf(
        row_copies->remark, sizeof row_copies->remark,
        "%s%s: the function that %s:update was given changes the row and returns nothing: that deletes the row; "
        "return what the row is to be, or `return nil` if it is to go",
        gives_something(L, function) ? "note: " : "", copy->changed, map);
}

/* --- a call -------------------------------------------------------------------------------------------------------------------------- */

void row_copies_begin(struct vm *vm, bool querying)
{
    struct row_copies *row_copies = vm->row_copies;
    row_copies->watching = !querying && vm->format == NULL;
    row_copies->line[0] = 0;
    row_copies->line_number = 0;
    if (row_copies->told)
        row_copies->remark[0] = 0;
    row_copies->told = false;
    row_copies->remarked = row_copies->remark[0] != 0;
}

static void note_written(lua_State *L, size_t part)
{
    vm_of(L)->row_copies->parts[part].slots = 0;
    vm_of(L)->row_copies->was_written = true;
}

/* Whether the parts from `first` on are small enough to be hashed at each line. */
static bool are_small(const struct row_copies *row_copies, size_t first)
{
    size_t items = 0;
    for (size_t i = first; i <= row_copies->parts_count && items <= HASHED_MAX; i++)
        items += 1 + row_copies->parts[i].fields;
    return items <= HASHED_MAX;
}

/* Marks the parts that were written as out of date. Returns false if those of the copies from `first` on must be hashed instead. */
static bool find_writes(lua_State *L, struct row_copies *row_copies, size_t first)
{
    if (row_copies->count == 0 || row_copies->overlaps || are_small(row_copies, row_copies->copies[first].first))
        return false;
    row_copies->was_written = false;
    lua_rawgeti(L, LUA_REGISTRYINDEX, row_copies->tables);
    const bool is_complete = table_writes_find(L, &row_copies->writes, row_copies->parts_count, note_written);
    lua_pop(L, 1);
    return is_complete;
}

void row_copies_note_line(lua_State *L, void *event)
{
    struct row_copies *row_copies = vm_of(L)->row_copies;
    lua_Debug *debug = event;
    if (row_copies == NULL || !row_copies->watching || !lua_checkstack(L, 16))
        return;
    const size_t first = row_copies->count > LATEST ? row_copies->count - LATEST : 0;
    row_copies->knows_writes = find_writes(L, row_copies, first);
    if (!row_copies->knows_writes || row_copies->was_written)
        look(L, row_copies, first);
    row_copies->knows_writes = false;
    look_at_reads(L, row_copies, NULL);
    set_line(L, row_copies, debug);
    look_at_reads(L, row_copies, debug);
}

static void forget(struct vm *vm)
{
    struct row_copies *row_copies = vm->row_copies;
    for (size_t i = 0; i < row_copies->count; i++)
        buffer_close(&row_copies->copies[i].key);
    table_writes_clear(vm->L, &row_copies->writes);
    row_copies->overlaps = false;
    row_copies->count = 0;
    row_copies->parts_count = 0;
    row_copies->names = 0;
    luaL_unref(vm->L, LUA_REGISTRYINDEX, row_copies->tables);
    row_copies->tables = LUA_NOREF;
}

/* The end of a call says nothing about these copies: the next replay repeats the change, and may use it. */
void row_copies_report_carried(lua_State *L)
{
    struct row_copies *row_copies = vm_of(L)->row_copies;
    if (row_copies == NULL || !row_copies->watching || !lua_checkstack(L, 16))
        return;
    look_closely(L, row_copies);
    for (size_t i = 0; i < row_copies->count && may_remark(row_copies); i++) {
        const struct copy *copy = &row_copies->copies[i];
        if (copy->kind == COPY_CARRIED && is_lost(copy))
            snprintf(row_copies->remark, sizeof row_copies->remark,
                     "%s: this changes a copy of a row, which the step '%s' has returned, and the change is lost; "
                     "return the key, and read the row again in the step that changes it",
                     copy->changed, copy->map);
        row_copies->remarked |=
            copy->kind == COPY_CARRIED && is_lost(copy); /* edition 2 is about to fail the call */
    }
}

void row_copies_end(struct vm *vm, bool refused)
{
    struct row_copies *row_copies = vm->row_copies;
    if (row_copies == NULL || !row_copies->watching)
        return;
    row_copies->watching = false;
    if (refused && !row_copies->remarked)
        row_copies->remark[0] = 0;
    else if (!refused && lua_checkstack(vm->L, 16)) {
        look_closely(vm->L, row_copies);
        look_at_reads(vm->L, row_copies, NULL);
    }
    for (size_t i = 0; i < row_copies->count && may_remark(row_copies) && !refused; i++) {
        const struct copy *copy = &row_copies->copies[i];
        if (copy->kind == COPY_GIVEN && is_lost(copy))
            snprintf(row_copies->remark, sizeof row_copies->remark,
                     "%s: this writes to the copy of a row that %s gave at %s, and the row is never put: what was "
                     "written is lost; put it back, or write to a table of your own",
                     copy->changed, copy->map, copy->got);
        if (copy->kind == COPY_REPLACED && is_lost(copy) && row_copies->remark[0] == 0)
            snprintf(row_copies->remark, sizeof row_copies->remark,
                     "note: %s: this changes a table that ctx.db.%s has replaced at %s, so the change is lost; "
                     "read the table from ctx.state again after that write",
                     copy->changed, copy->map, copy->got);
    }
    forget(vm);
}

const char *row_copies_take_warning(struct vm *vm)
{
    if (vm->row_copies == NULL || vm->row_copies->remark[0] == 0 || vm->row_copies->told)
        return NULL;
    vm->row_copies->told = true;
    return vm->row_copies->remark;
}

void row_copies_free(struct vm *vm)
{
    for (size_t i = 0; vm->row_copies != NULL && i < vm->row_copies->count; i++)
        buffer_close(&vm->row_copies->copies[i].key);
    mem_free(vm->row_copies);
}
