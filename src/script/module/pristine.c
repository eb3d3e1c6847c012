/* script/module/pristine.c - see script/module/pristine.h. */
#include "script/module/pristine.h"

#include <string.h>

#include "base/check.h"
#include "base/memory.h"
#include "script/language/dump.h"
#include "script/language/environment.h"
#include "script/language/identity.h"
#include "script/language/layout.h"
#include "script/language/least_key.h"
#include "script/language/lua_state.h"
#include "script/language/sandbox.h"
#include "script/language/slots.h"
#include "script/language/value.h"
#include "script/module/bytecode.h"
#include "script/module/watch.h"

#define PRISTINE_ROOTS "tidelock.roots" /* the key, in the registry, of the set that pristine_ref fills */

enum { WATCHED_BYTES = 8192 }; /* the least size of the copies for which a watch pays */

/* Values are LuaJIT's own words here. The table `reached` keeps them alive while a call has overwritten them. */

struct table_copy {
    uint64_t table;
    uint64_t metatable;
    uint32_t list_size;
    uint32_t pairs_count;
    uint64_t *list; /* its allocation holds the pairs, too */
    struct stack_pair *pairs;
};

struct upvalue_copy {
    const uint64_t *slot;
    uint64_t value;
    uint64_t function;
    int number; /* 0: the slot is that of the function's environment */
};

struct pristine {
    int reached_ref;
    int marker_ref;
    struct watch watch; /* it has no marker if comparing all tables is cheaper */
    size_t bytes;       /* of the copies of tables */
    bool has_tables;
    bool kept; /* pristine_keep */
    struct table_copy *tables;
    size_t tables_count;
    size_t tables_capacity;
    struct upvalue_copy *upvalues;
    size_t upvalues_count;
    size_t upvalues_capacity;
    struct buffer dump; /* scratch of the walk: it is here so that an error does not leak it */
    struct buffer mentions;
};

static uint32_t count_pairs(const struct stack_table *table)
{
    return table->pairs_mask > 0 ? table->pairs_mask + 1 : 0;
}

static void copy_slots(struct table_copy *copy)
{
    const struct stack_table *table = stack_object(copy->table);
    copy->metatable = table->metatable;
    copy->list_size = table->list_size;
    copy->pairs_count = count_pairs(table);
    const size_t list_bytes = copy->list_size * sizeof *copy->list;
    const size_t pairs_bytes = copy->pairs_count * sizeof *copy->pairs;
    copy->list = mem_realloc(copy->list, list_bytes + pairs_bytes + 1);
    copy->pairs = (struct stack_pair *)(copy->list + copy->list_size);
    if (list_bytes > 0)
        memcpy(copy->list, table->list, list_bytes);
    memcpy(copy->pairs, table->pairs, pairs_bytes);
}

/* --- finding what calls can change ------------------------------------------------------------------------------------ */

/* How far code can reach a table: it can read its values; it can also write to it. A table that was copied has COPIED
 * plus the index of its copy. */
enum reach { INDEXED = 1, HELD = 2, COPIED = 3 };

struct walk {
    lua_State *L;
    struct pristine *pristine;
    /* Places on the stack: */
    int globals; /* nil if the module has the shared environment, which cannot change */
    int reached; /* value, or the address of an upvalue -> enum reach */
    int queue;   /* the tables and functions to visit */
    int queued;
    int64_t left; /* how many more fields it may reach; it stops below 0 */
};

enum { FUNCTION_FIELDS = 20 }; /* what a Lua function counts as */

/* Counts the value at the top, which the walk reaches for the first time. */
static void count_reached(struct walk *walk)
{
    lua_State *L = walk->L;
    const int top = lua_gettop(L);
    if (lua_istable(L, top))
        for (lua_pushnil(L); walk->left >= 0 && lua_next(L, top) != 0; lua_pop(L, 1))
            walk->left--;
    else if (lua_isfunction(L, top) && !lua_iscfunction(L, top))
        walk->left -= FUNCTION_FIELDS;
    lua_settop(L, top);
}

/* Records that code can reach the value at the top [-1, +0]. */
static void reach(struct walk *walk, enum reach how)
{
    lua_State *L = walk->L;
    const int top = lua_gettop(L);
    const int type = lua_type(L, top);
    if (type != LUA_TTABLE || lua_getmetatable(L, top))
        how = HELD; /* __index receives the table */
    lua_pushvalue(L, top);
    lua_rawget(L, walk->reached);
    if (type >= LUA_TSTRING && lua_tonumber(L, -1) < how) {
        lua_pushvalue(L, top);
        if (walk->left != INT64_MAX && lua_isnil(L, -2))
            count_reached(walk);
        lua_pushnumber(L, how);
        lua_rawset(L, walk->reached);
        if (type == LUA_TTABLE || type == LUA_TFUNCTION) {
            lua_pushvalue(L, top);
            lua_rawseti(L, walk->queue, ++walk->queued);
        }
    }
    lua_settop(L, top - 1);
}

/* Records what the value at the top gives to code that uses it as `mention` says [-1, +0]. */
static void reach_as(struct walk *walk, const struct bytecode_mention *mention)
{
    lua_State *L = walk->L;
    const int top = lua_gettop(L);
    if (mention->field.data != NULL && lua_istable(L, top) && !lua_getmetatable(L, top)) {
        lua_pushlstring(L, (const char *)mention->field.data, mention->field.size);
        lua_rawget(L, top);
        reach(walk, HELD);
        lua_pop(L, 1);
        return;
    }
    lua_settop(L, top);
    reach(walk, mention->only_indexed ? INDEXED : HELD);
}

static void copy_upvalue(struct walk *walk, int function, int number)
{
    lua_State *L = walk->L;
    struct pristine *pristine = walk->pristine;
    const uint64_t *slot = stack_upvalue(L, function, number);
    const uint64_t value = stack_value(L, -1);
    CHECK(*slot == value || walk->left != INT64_MAX); /* during a call the upvalue may be open */
    lua_pushnumber(L, (double)(uintptr_t)slot);
    lua_rawget(L, walk->reached);
    const bool copied = !lua_isnil(L, -1); /* closures share upvalues, and each may assign to them many times */
    lua_pop(L, 1);
    if (copied)
        return;
    lua_pushnumber(L, (double)(uintptr_t)slot);
    lua_pushnumber(L, COPIED);
    lua_rawset(L, walk->reached);
    MEM_RESERVE(pristine->upvalues, pristine->upvalues_capacity, pristine->upvalues_count + 1);
    pristine->upvalues[pristine->upvalues_count++] =
        (struct upvalue_copy){slot, value, stack_value(L, function), number};
}

/* Code from `load` may have other globals than _G, and setfenv may replace them. */
static void visit_view(struct walk *walk, int function)
{
    lua_State *L = walk->L;
    struct pristine *pristine = walk->pristine;
    if (!environment_push_viewed(L, function))
        return;
    if (!lua_rawequal(L, -1, walk->globals)) /* the mentions tell what it reaches of _G */
        reach(walk, HELD);
    lua_getfenv(L, function);
    const uint64_t *slot = stack_environment(L, function);
    CHECK(*slot == (uintptr_t)lua_topointer(L, -1));
    lua_pushnumber(L, INDEXED); /* this only keeps the view alive; its contents are a cache */
    lua_rawset(L, walk->reached);
    lua_settop(L, function);
    MEM_RESERVE(pristine->upvalues, pristine->upvalues_capacity, pristine->upvalues_count + 1);
    pristine->upvalues[pristine->upvalues_count++] =
        (struct upvalue_copy){slot, *slot, stack_value(L, function), 0};
}

static void visit_lua_function(struct walk *walk, int function)
{
    lua_State *L = walk->L;
    struct pristine *pristine = walk->pristine;
    visit_view(walk, function);
    buffer_clear(&pristine->dump);
    buffer_clear(&pristine->mentions);
    lua_pushvalue(L, function);
    CHECK(lua_dump(L, dump_append, &pristine->dump) == 0);
    CHECK(bytecode_mentions(buffer_slice(&pristine->dump), &pristine->mentions) == STATUS_OK);
    const struct bytecode_mention *mentions = (const struct bytecode_mention *)pristine->mentions.data;
    for (size_t i = 0; i < pristine->mentions.size / sizeof *mentions; i++, lua_settop(L, function)) {
        const struct bytecode_mention *mention = &mentions[i];
        if (mention->upvalue > 0) {
            CHECK(lua_getupvalue(L, function, (int)mention->upvalue) != NULL);
            if (mention->assigned)
                copy_upvalue(walk, function, (int)mention->upvalue);
        } else if (mention->assigned || !lua_istable(L, walk->globals)) {
            lua_pushvalue(L, walk->globals);
        } else {
            lua_pushlstring(L, (const char *)mention->name.data, mention->name.size);
            lua_rawget(L, walk->globals);
        }
        reach_as(walk, mention);
    }
}

/* An iterator such as that of pairs or gmatch keeps its position in an upvalue. */
static void visit_c_function(struct walk *walk, int function)
{
    if (lua_tocfunction(walk->L, function) == budget_call_paused)
        return; /* the library of flows guards its own state */
    for (int number = 1; lua_getupvalue(walk->L, function, number) != NULL; number++) {
        if (lua_type(walk->L, -1) == LUA_TNUMBER)
            copy_upvalue(walk, function, number);
        reach(walk, HELD);
    }
}

static void copy_table(struct walk *walk, int table)
{
    struct pristine *pristine = walk->pristine;
    MEM_RESERVE(pristine->tables, pristine->tables_capacity, pristine->tables_count + 1);
    struct table_copy *copy = &pristine->tables[pristine->tables_count++];
    *copy = (struct table_copy){.table = stack_value(walk->L, table)};
    copy_slots(copy);
    pristine->bytes +=
        sizeof *copy + copy->list_size * sizeof *copy->list + copy->pairs_count * sizeof *copy->pairs;
}

static void visit_table(struct walk *walk, int table)
{
    lua_State *L = walk->L;
    if (sandbox_is_frozen(L))
        return;
    lua_pushvalue(L, table);
    lua_rawget(L, walk->reached);
    if (lua_tonumber(L, -1) == HELD) { /* a table that was first indexed is queued twice */
        copy_table(walk, table);
        lua_pushvalue(L, table);
        lua_pushnumber(L, (double)(COPIED + walk->pristine->tables_count - 1));
        lua_rawset(L, walk->reached);
    }
    /* Lua code cannot get hold of the host's marks. */
    if (lua_getmetatable(L, table) && identity_of(lua_topointer(L, -1)) >= IDENTITY_LOAD)
        reach(walk, HELD);
    for (lua_pushnil(L); lua_next(L, table) != 0;) {
        reach(walk, HELD);
        lua_pushvalue(L, -1);
        reach(walk, HELD);
    }
}

static void visit_queued(struct walk *walk, int *visited)
{
    lua_State *L = walk->L;
    const int top = lua_gettop(L);
    for (; *visited < walk->queued && walk->left >= 0; ++*visited, lua_settop(L, top)) {
        lua_rawgeti(L, walk->queue, *visited + 1);
        if (lua_istable(L, -1))
            visit_table(walk, top + 1);
        else if (lua_iscfunction(L, -1))
            visit_c_function(walk, top + 1);
        else
            visit_lua_function(walk, top + 1);
    }
}

int pristine_ref(lua_State *L)
{
    lua_getfield(L, LUA_REGISTRYINDEX, PRISTINE_ROOTS);
    lua_pushvalue(L, -2);
    lua_pushboolean(L, 1);
    lua_rawset(L, -3);
    lua_pop(L, 1);
    return luaL_ref(L, LUA_REGISTRYINDEX);
}

void pristine_begin(lua_State *L)
{
    lua_newtable(L);
    lua_setfield(L, LUA_REGISTRYINDEX, PRISTINE_ROOTS);
}

void pristine_end(lua_State *L)
{
    lua_pushboolean(L, 0); /* unlike nil, it keeps the key in the registry */
    lua_setfield(L, LUA_REGISTRYINDEX, PRISTINE_ROOTS);
}

/* Records what Lua may call without a mention in the code. */
static void reach_implicit(struct walk *walk, int env)
{
    lua_State *L = walk->L;
    const int top = lua_gettop(L);
    environment_get(L, env, ENVIRONMENT_STRING);
    reach(walk, INDEXED);
    if (environment_get_metatable(L, walk->globals) && !lua_isnil(L, -1)) {
        lua_pushvalue(L, walk->globals);
        reach(walk, HELD);
    }
    lua_settop(L, top);
}

/* Records the functions of pristine_ref. */
static void reach_roots(struct walk *walk, int env)
{
    lua_State *L = walk->L;
    lua_getfield(L, LUA_REGISTRYINDEX, PRISTINE_ROOTS);
    for (lua_pushnil(L); lua_next(L, -2) != 0;) {
        lua_pop(L, 1);
        lua_pushvalue(L, -1);
        reach(walk, HELD);
    }
    lua_pop(L, 1);
    pristine_begin(L);
    reach_implicit(walk, env);
}

/* Creates the marker of the watch. The table at `reached` has all that the copies hold, except the host's metatables. */
static void make_marker(lua_State *L, struct pristine *pristine, int reached)
{
    lua_newtable(L);
    lua_pushvalue(L, reached);
    lua_rawseti(L, -2, 1);
    for (size_t i = 0; i < pristine->tables_count; i++) {
        if (pristine->tables[i].metatable == 0)
            continue;
        stack_push_value(L, stack_table_value(pristine->tables[i].metatable));
        lua_pushboolean(L, 1);
        lua_rawset(L, -3);
    }
    struct stack_table *marker = stack_object(stack_value(L, -1));
    pristine->marker_ref = luaL_ref(L, LUA_REGISTRYINDEX);
    pristine->watch.marker = marker;
}

void pristine_take(lua_State *L, int env, struct pristine **pristine)
{
    const int top = lua_gettop(L);
    int visited = 0;
    *pristine = mem_zalloc(1, sizeof **pristine);
    (*pristine)->reached_ref = LUA_NOREF;
    struct walk walk = {L, *pristine, top + 1, top + 2, top + 3, 0, INT64_MAX};
    luaL_checkstack(L, 32, "too deep");
    environment_get(L, env, ENVIRONMENT_GLOBALS);
    lua_newtable(L);
    lua_newtable(L);
    reach_roots(&walk, env);
    visit_queued(&walk, &visited);
    (*pristine)->has_tables = (*pristine)->tables_count > 0;
    environment_get(L, env, ENVIRONMENT_NUMBERS);
    reach(&walk, HELD);
    visit_queued(&walk, &visited);
    lua_settop(L, walk.reached);
    if (lua_istable(L, walk.globals)) {
        lua_pushvalue(L, walk.reached);
        environment_set(L, env, ENVIRONMENT_REACHED);
    }
    if ((*pristine)->bytes >= WATCHED_BYTES)
        make_marker(L, *pristine, walk.reached);
    (*pristine)->reached_ref = luaL_ref(L, LUA_REGISTRYINDEX);
    buffer_close(&(*pristine)->dump);
    buffer_close(&(*pristine)->mentions);
    lua_settop(L, top);
}

bool pristine_take_function(lua_State *L, int function, int limit, struct pristine **pristine)
{
    const int env = lua_gettop(L) + 1;
    int visited = 0;
    pristine_free(NULL, *pristine);
    *pristine = mem_zalloc(1, sizeof **pristine);
    struct walk walk = {L, *pristine, env + 1, env + 2, env + 3, 0, limit};
    luaL_checkstack(L, 32, "too deep");
    lua_getfenv(L, function);
    environment_get(L, env, ENVIRONMENT_GLOBALS);
    lua_newtable(L);
    lua_newtable(L);
    lua_pushvalue(L, function);
    reach(&walk, HELD);
    reach_implicit(&walk, env);
    environment_get(L, env, ENVIRONMENT_NUMBERS);
    reach(&walk, HELD);
    visit_queued(&walk, &visited);
    lua_settop(L, walk.reached);
    lua_replace(L, env);
    lua_settop(L, env);
    return walk.left >= 0;
}

void pristine_free(lua_State *L, struct pristine *pristine)
{
    if (pristine == NULL)
        return;
    if (L != NULL)
        luaL_unref(L, LUA_REGISTRYINDEX, pristine->reached_ref);
    if (L != NULL && pristine->watch.marker != NULL)
        luaL_unref(L, LUA_REGISTRYINDEX, pristine->marker_ref);
    for (size_t i = 0; i < pristine->tables_count; i++)
        mem_free(pristine->tables[i].list);
    mem_free(pristine->tables);
    mem_free(pristine->upvalues);
    buffer_close(&pristine->dump);
    buffer_close(&pristine->mentions);
    mem_free(pristine);
}

void pristine_push_reached(lua_State *L, const struct pristine *pristine)
{
    lua_rawgeti(L, LUA_REGISTRYINDEX, pristine->reached_ref);
}

bool pristine_reaches(lua_State *L, const struct pristine *pristine, int at)
{
    pristine_push_reached(L, pristine);
    lua_pushvalue(L, at);
    lua_rawget(L, -2);
    const bool reaches = !lua_isnil(L, -1);
    lua_pop(L, 2);
    return reaches;
}

bool pristine_is_empty(const struct pristine *pristine)
{
    return pristine->tables_count == 0 && pristine->upvalues_count == 0;
}

bool pristine_has_tables(const struct pristine *pristine)
{
    return pristine->has_tables;
}

/* --- restoring -------------------------------------------------------------------------------------------------------- */

static bool has_same_slots(const struct table_copy *copy)
{
    const struct stack_table *table = stack_object(copy->table);
    return table->metatable == copy->metatable && table->list_size == copy->list_size &&
           count_pairs(table) == copy->pairs_count &&
           (copy->list_size == 0 || memcmp(table->list, copy->list, copy->list_size * sizeof *copy->list) == 0) &&
           (copy->pairs_count == 0 ||
            memcmp(table->pairs, copy->pairs, copy->pairs_count * sizeof *copy->pairs) == 0);
}

/* Pushes the key and the value of a slot of the copy. False: the slot is free, and nothing is pushed. */
static bool push_slot(lua_State *L, const struct table_copy *copy, uint32_t slot)
{
    const bool listed = slot < copy->list_size;
    const uint64_t value = listed ? copy->list[slot] : copy->pairs[slot - copy->list_size].value;
    if (stack_tag(value) == STACK_NIL)
        return false;
    if (listed)
        lua_pushnumber(L, slot);
    else
        stack_push_value(L, copy->pairs[slot - copy->list_size].key);
    stack_push_value(L, value);
    return true;
}

/* LuaJIT grows the list of a table before it moves pairs there. If memory runs out in between, the list hides them. */
static bool is_hidden(const struct stack_pair *pair, uint32_t list_size)
{
    const double key = stack_number(pair->key);
    return key >= 0 && key < list_size && key == (uint32_t)key;
}

/* Removes the fields of the table at `table` that differ from the copy, and removes the others from the copy. If the
 * table was not resized, a write to one field of a large table then costs one write to undo. */
static void remove_differences(lua_State *L, int table, struct table_copy *copy)
{
    const struct stack_table *now = stack_object(copy->table);
    const struct table_copy current = {.list_size = now->list_size,
                                       .pairs_count = count_pairs(now),
                                       .list = (uint64_t *)(uintptr_t)now->list,
                                       .pairs = (struct stack_pair *)(uintptr_t)now->pairs};
    for (uint32_t slot = 0; slot < current.list_size + current.pairs_count; slot++) {
        const uint32_t pair = slot - current.list_size;
        if (slot < current.list_size && slot < copy->list_size && current.list[slot] == copy->list[slot]) {
            copy->list[slot] = UINT64_MAX;
        } else if (slot >= current.list_size && is_hidden(&current.pairs[pair], current.list_size)) {
            current.pairs[pair].value = UINT64_MAX;
        } else if (slot >= current.list_size && pair < copy->pairs_count &&
                   current.pairs[pair].key == copy->pairs[pair].key &&
                   current.pairs[pair].value == copy->pairs[pair].value) {
            copy->pairs[pair].value = UINT64_MAX;
        } else if (push_slot(L, &current, slot)) {
            lua_pop(L, 1);
            lua_pushnil(L);
            lua_rawset(L, table); /* this moves no other field */
        }
    }
}

/* Writes through Lua's API, so that the collector and LuaJIT's caches see the change. The table may end with another
 * layout than it had, which no result depends on (script/language/contents.h). */
static __attribute__((noinline)) void restore_table(lua_State *L, struct table_copy *copy)
{
    struct vm *vm = vm_of(L);
    const struct stack_table *now = stack_object(copy->table);
    const size_t bound = vm_lift_memory_bound(vm);
    const uint32_t slots = copy->list_size + copy->pairs_count;
    stack_push_value(L, copy->table);
    const int table = lua_gettop(L);
    remove_differences(L, table, copy);
    if (now->list_size + count_pairs(now) > 2 * slots + 8)
        slots_shrink(L, table); /* or each later call would compare all the slots that this one has used */
    for (uint32_t slot = 0; slot < slots; slot++)
        if (push_slot(L, copy, slot))
            lua_rawset(L, table);
    stack_push_value(L, copy->metatable != 0 ? stack_table_value(copy->metatable) : UINT64_MAX);
    lua_setmetatable(L, table);
    lua_pop(L, 1);
    copy_slots(copy);
    vm_set_memory_bound(vm, bound);
}

static __attribute__((noinline)) void restore_upvalue(lua_State *L, const struct upvalue_copy *copy)
{
    stack_push_value(L, copy->function);
    stack_push_value(L, copy->number > 0 ? copy->value : stack_table_value(copy->value));
    if (copy->number > 0)
        (void)lua_setupvalue(L, -2, copy->number);
    else
        (void)lua_setfenv(L, -2);
    lua_pop(L, 1);
}

static inline void restore_tables(lua_State *L, struct pristine *pristine)
{
    for (size_t i = 0; i < pristine->tables_count; i++)
        if (!has_same_slots(&pristine->tables[i]))
            restore_table(L, &pristine->tables[i]);
}

/* Returns NULL if the table has no copy here. */
static struct table_copy *find_copy(lua_State *L, const struct pristine *pristine, uint64_t table)
{
    pristine_push_reached(L, pristine);
    stack_push_value(L, table);
    lua_rawget(L, -2);
    const double index = lua_tonumber(L, -1) - COPIED;
    lua_pop(L, 2);
    return index < 0 ? NULL : &pristine->tables[(size_t)index];
}

/* Restores a table that was written. Returns false if it has no copy here. */
static bool restore_written(lua_State *L, void *context, uint64_t table)
{
    struct table_copy *copy = find_copy(L, context, table);
    if (copy == NULL)
        return false;
    vm_count_steps(vm_of(L), 1);
    if (!has_same_slots(copy))
        restore_table(L, copy);
    return true;
}

static __attribute__((noinline)) void restore_watched(lua_State *L, struct pristine *pristine)
{
    if (watch_visit(L, &pristine->watch, restore_written, pristine)) {
#ifdef DEBUG_INVARIANTS
        for (size_t i = 0; i < pristine->tables_count; i++)
            CHECK(has_same_slots(&pristine->tables[i]));
#endif
        return;
    }
    vm_count_steps(vm_of(L), pristine->tables_count);
    restore_tables(L, pristine);
    if (!watch_prepare(L, pristine->bytes))
        return;
    for (size_t i = 0; i < pristine->tables_count; i++)
        watch_paint(pristine->tables[i].table);
    watch_start(L, &pristine->watch);
}

void pristine_keep(lua_State *L, struct pristine *pristine, bool on)
{
    pristine->kept = on;
    pristine_restore(L, pristine);
}

void pristine_restore(lua_State *L, struct pristine *pristine)
{
    if (pristine->kept)
        return;
    for (size_t i = 0; i < pristine->upvalues_count; i++)
        if (*pristine->upvalues[i].slot != pristine->upvalues[i].value)
            restore_upvalue(L, &pristine->upvalues[i]);
    if (pristine->watch.marker != NULL)
        restore_watched(L, pristine);
    else
        restore_tables(L, pristine);
}

void pristine_undo(lua_State *L, struct pristine *pristine)
{
    for (size_t i = 0; i < pristine->upvalues_count; i++)
        restore_upvalue(L, &pristine->upvalues[i]); /* the slot of an open upvalue tells nothing */
    pristine->upvalues_count = 0;
    pristine_restore(L, pristine);
}

/* --- finding changes -------------------------------------------------------------------------------------------------- */

struct finding {
    const struct pristine *pristine;
    void (*found)(lua_State *L, void *context);
    void *context;
};

/* Whether the key and the value at the top are `__index` and the table at `table`. */
static bool is_own_index(lua_State *L, int table)
{
    return lua_rawequal(L, -1, table) && lua_type(L, -2) == LUA_TSTRING && lua_objlen(L, -2) == strlen("__index") &&
           strcmp(lua_tostring(L, -2), "__index") == 0;
}

static void compare_contents(lua_State *L, void *context, uint64_t word)
{
    const struct finding *finding = context;
    const struct table_copy *copy = find_copy(L, finding->pristine, word);
    const int table = lua_gettop(L) + 1;
    int64_t surplus = 0;
    if (copy == NULL || has_same_slots(copy))
        return;
    stack_push_value(L, word);
    const bool is_marked = least_key_is_watched(L, table) || value_has_ignored_mark(L, table);
    bool same = ((const struct stack_table *)stack_object(word))->metatable == copy->metatable ||
                (copy->metatable == 0 && is_marked);
    for (lua_pushnil(L); lua_next(L, table) != 0; lua_pop(L, 1))
        surplus += !is_own_index(L, table);
    for (uint32_t slot = 0; slot < copy->list_size + copy->pairs_count; slot++, lua_settop(L, table))
        if (push_slot(L, copy, slot)) {
            surplus -= !is_own_index(L, table);
            lua_insert(L, -2);
            lua_rawget(L, table);
            same &= lua_rawequal(L, -1, -2) || (!lua_rawequal(L, -1, -1) && !lua_rawequal(L, -2, -2));
        }
    if (!same || surplus != 0)
        finding->found(L, finding->context);
    lua_settop(L, table - 1);
}

void pristine_each_changed(lua_State *L, const struct pristine *pristine, void (*found)(lua_State *, void *),
                           void *context)
{
    struct finding finding = {pristine, found, context};
    if (pristine->watch.marker != NULL && watch_peek(L, &pristine->watch, compare_contents, &finding))
        return;
    for (size_t i = 0; i < pristine->tables_count; i++)
        if (!has_same_slots(&pristine->tables[i]))
            compare_contents(L, &finding, pristine->tables[i].table);
}
