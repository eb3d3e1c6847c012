/* script/language/deep_copy.c - see script/language/deep_copy.h. */
#include "script/language/deep_copy.h"

#include <math.h>

#include "script/language/held.h"
#include "script/language/identity.h"
#include "script/language/least_key.h"
#include "script/language/lua_state.h"
#include "script/language/slots.h"
#include "script/language/value.h"

/* The slots of one table. Its keys and values follow, in turns. */
enum { TABLE, METATABLE, FIELDS, HEAD };

enum { CHARGE_TABLE = 4, CHARGE_NESTED = 4, TABLE_NS = 12, FIELD_NS = 5, CAPACITY_KEPT = 256 };

static uint64_t word_of_number(double number)
{
    uint64_t word;
    memcpy(&word, &number, sizeof word);
    return word;
}

static uint32_t count_fields(const uint64_t *head)
{
    return (uint32_t)stack_number(head[FIELDS]);
}

/* Stands for no metatable. With nil, the price of the copies (script/language/held.h) would depend on the order of fields. */
#define NO_METATABLE word_of_number(0)

/* The metatable that `next` gives a table is no change to it. */
static uint64_t metatable_of(lua_State *L, uint64_t word)
{
    const struct stack_table *table = stack_object(word);
    if (stack_metatable(table) == 0)
        return NO_METATABLE;
    stack_push_value(L, word);
    const bool is_watched = least_key_is_watched(L, -1);
    lua_pop(L, 1);
    return is_watched ? NO_METATABLE : stack_table_value(stack_metatable(table));
}

/* --- taking --- */

/* The words must stay in the list part of their table, so that C can read them there. */
static void reserve(lua_State *L, struct vm *vm, uint32_t more)
{
    struct deep_copies *copies = &vm->copies;
    if (copies->count + more < copies->capacity)
        return;
    const uint32_t capacity =
        copies->capacity == 0 && more < CAPACITY_KEPT ? CAPACITY_KEPT : (copies->count + more) / 2 * 3 + 2;
    lua_createtable(L, (int)capacity, 0);
    const struct stack_table *larger = lua_topointer(L, -1);
    identity_set((void *)(uintptr_t)larger,
                 IDENTITY_LOAD); /* it may outlive this call, and must not be compacted */
    if (copies->capacity > 0)    /* the collector has not visited a new table, so it needs no barrier */
        memcpy((void *)(uintptr_t)stack_shape(larger).list, vm->copies.words,
               (copies->count + 1) * sizeof(uint64_t));
    lua_rawseti(L, LUA_REGISTRYINDEX, copies->ref);
    copies->words = stack_shape(larger).list;
    copies->capacity = capacity;
}

/* Writes a table to the slots from `first` on. */
static void write_table(lua_State *L, struct vm *vm, uint32_t first, uint64_t word)
{
    uint64_t *head = (uint64_t *)(uintptr_t)vm->copies.words + first;
    uint64_t *to = head + HEAD;
    for (struct stack_fields field = stack_fields(stack_object(word), true); stack_next(&field); to += 2) {
        to[0] = field.key;
        to[1] = field.value;
    }
    head[TABLE] = word;
    head[METATABLE] = metatable_of(L, word);
    head[FIELDS] = word_of_number((uint32_t)(to - head - HEAD) >> 1);
    vm_push_ref(L, vm, vm->copies.ref);
    stack_note_write(L, stack_object(stack_value(L, -1)));
    lua_pop(L, 1);
}

static uint32_t count_live(lua_State *L, uint64_t word)
{
    const struct stack_table *table = stack_object(word);
    if (stack_shape(table).list_size + stack_shape(table).last_pair >= SLOTS_LARGE_BYTES / 24) {
        stack_push_value(L, word);
        slots_fit(L, lua_gettop(L));
        lua_pop(L, 1);
    }
    return stack_count(table, true);
}

static void append_table(lua_State *L, struct vm *vm, uint64_t word)
{
    const uint32_t size = HEAD + 2 * count_live(L, word);
    reserve(L, vm, size);
    write_table(L, vm, vm->copies.count + 1, word);
    vm->copies.count += size;
}

static bool is_object(lua_State *L, uint64_t word)
{
    if (stack_metatable(stack_object(word)) == 0)
        return false;
    const int top = lua_gettop(L);
    stack_push_value(L, word);
    const bool object = !value_is_error(L, top + 1) && luaL_getmetafield(L, top + 1, "__index");
    lua_settop(L, top);
    return object;
}

void deep_copies_push_notes(lua_State *L)
{
    const struct vm *vm = vm_of(L);
    vm_push_ref(L, vm, vm->copies.ref);
    if (vm->copies.words[0] == UINT64_MAX) {
        lua_newtable(L);
        lua_rawseti(L, -2, 0);
    }
    lua_rawgeti(L, -1, 0);
    lua_replace(L, -2);
}

/* Notes that the copy includes a table, and returns whether it did before. */
static bool note_included(lua_State *L, const struct deep_copy *copy, uint64_t word)
{
    struct table_map *included = &vm_of(L)->copies.included;
    if (included->count == 0) { /* the table of the notes counts towards call_bytes from here on */
        deep_copies_push_notes(L);
        lua_pop(L, 1);
    }
    return table_map_swap(included, word, copy->first) == copy->first;
}

static bool is_named(lua_State *L, int names_ref, uint64_t word)
{
    vm_push_ref(L, vm_of(L), names_ref);
    stack_push_value(L, word);
    lua_rawget(L, -2);
    const bool named = !lua_isnil(L, -1);
    lua_pop(L, 2);
    return named;
}

/* Adds a table that the copy refers to, unless it has it or leaves it out. */
static void include(lua_State *L, struct deep_copy *copy, uint64_t word, int names_ref)
{
    struct vm *vm = vm_of(L);
    if (names_ref != LUA_NOREF) {
        const bool is_of_call = identity_of(stack_object(word)) >= IDENTITY_CALL;
        copy->has_objects |= !is_of_call || metatable_of(L, word) != NO_METATABLE;
        if (!is_of_call && is_named(L, names_ref, word))
            return;
    }
    if (word == vm->copies.words[copy->first + TABLE] || note_included(L, copy, word))
        copy->has_repeats = true;
    else if (names_ref == LUA_NOREF && is_object(L, word))
        copy->has_objects = true;
    else
        append_table(L, vm, word);
}

struct deep_copy deep_copy_take(lua_State *L, int at, int names_ref)
{
    struct vm *vm = vm_of(L);
    struct deep_copy copy = {.first = vm->copies.count + 1};
    uint64_t nested = 0;
    append_table(L, vm, stack_value(L, at));
    const uint64_t *words = vm->copies.words;
    for (copy.end = copy.first; copy.end <= vm->copies.count; copy.tables++) {
        const uint32_t end = copy.end + HEAD + 2 * count_fields(words + copy.end);
        const uint64_t metatable = words[copy.end + METATABLE];
        if (metatable != NO_METATABLE && names_ref != LUA_NOREF &&
            identity_of(stack_object(metatable)) >= IDENTITY_CALL && is_object(L, words[copy.end + TABLE])) {
            include(L, &copy, metatable, names_ref);
            words = vm->copies.words;
        }
        for (copy.end += HEAD; copy.end < end; copy.end++) {
            if (stack_tag(words[copy.end]) != STACK_TABLE)
                continue;
            const bool is_key = (end - copy.end) % 2 == 0;
            if (is_key && names_ref == LUA_NOREF)
                continue;
            nested++;
            include(L, &copy, words[copy.end], names_ref);
            words = vm->copies.words;
        }
    }
    /* Only the total is independent of the order of the fields. */
    vm_charge(L, vm, CHARGE_TABLE * copy.tables + CHARGE_NESTED * nested + (copy.end - copy.first) / 2);
    return copy;
}

void deep_copy_push(lua_State *L, struct deep_copy copy)
{
    stack_push_value(L, vm_of(L)->copies.words[copy.first + TABLE]);
}

void deep_copies_clear(struct vm *vm)
{
    struct deep_copies *copies = &vm->copies;
    if (copies->included.count > 0)
        table_map_clear(&copies->included);
    if (copies->capacity > CAPACITY_KEPT) {
        lua_pushboolean(vm->L, 0);
        lua_rawseti(vm->L, LUA_REGISTRYINDEX, copies->ref);
        copies->capacity = 0;
    } else if (copies->capacity > 0) { /* all bits set is nil, which needs no barrier */
        memset((void *)(uintptr_t)vm->copies.words, 0xFF, (copies->count + 1) * sizeof(uint64_t));
    }
    copies->count = 0;
}

/* --- comparing --- */

static bool has_same_words(lua_State *L, const uint64_t *head)
{
    const uint64_t *field = head + HEAD;
    const uint64_t *end = field + 2 * (size_t)count_fields(head);
    for (struct stack_fields now = stack_fields(stack_object(head[TABLE]), true); stack_next(&now); field += 2)
        if (field == end || field[0] != now.key || field[1] != now.value)
            return false;
    return field == end && metatable_of(L, head[TABLE]) == head[METATABLE];
}

/* Compares the two values at the top. Unlike in Lua, NaN equals NaN, and 0 differs from -0. */
static bool are_identical(lua_State *L)
{
    if (!lua_rawequal(L, -1, -2))
        return !lua_rawequal(L, -1, -1) && !lua_rawequal(L, -2, -2);
    return lua_type(L, -1) != LUA_TNUMBER || !signbit(lua_tonumber(L, -1)) == !signbit(lua_tonumber(L, -2));
}

/* Equal tables may have their fields in another order, or a number in another representation. */
static bool has_same_contents(lua_State *L, const uint64_t *head)
{
    stack_push_value(L, head[TABLE]);
    const bool is_only_marked = head[METATABLE] == NO_METATABLE && value_has_ignored_mark(L, -1);
    const bool has_same_metatable = is_only_marked || metatable_of(L, head[TABLE]) == head[METATABLE];
    bool same = has_same_metatable && count_live(L, head[TABLE]) == count_fields(head);
    for (uint32_t i = 0; same && i < 2 * count_fields(head); i += 2, lua_pop(L, 2)) {
        stack_push_value(L, head[HEAD + i]);
        lua_rawget(L, -2);
        stack_push_value(L, head[HEAD + i + 1]);
        same = are_identical(L);
    }
    lua_pop(L, 1);
    return same;
}

/* Returns how many fields it has removed and set. */
static uint32_t restore_table(lua_State *L, const uint64_t *head)
{
    uint32_t count = count_fields(head);
    stack_push_value(L, head[TABLE]);
    for (struct stack_fields field = stack_fields(stack_object(head[TABLE]), true); stack_next(&field); count++) {
        stack_push_value(L, field.key);
        lua_pushnil(L);
        lua_rawset(L, -3); /* this moves no other field */
    }
    for (uint32_t i = 0; i < 2 * count_fields(head); i += 2) {
        stack_push_value(L, head[HEAD + i]);
        stack_push_value(L, head[HEAD + i + 1]);
        lua_rawset(L, -3);
    }
    stack_push_value(L, head[METATABLE] == NO_METATABLE ? UINT64_MAX : head[METATABLE]);
    value_restore_metatable(L, lua_gettop(L) - 1);
    lua_pop(L, 1);
    return count;
}

bool deep_copy_compare(lua_State *L, struct deep_copy copy, bool restores)
{
    struct vm *vm = vm_of(L);
    const uint64_t *words = vm->copies.words;
    uint64_t restored = 0;
    bool changed = false;
    for (uint32_t at = copy.first; at < copy.end && (restores || !changed);
         at += HEAD + 2 * count_fields(words + at)) {
        const struct stack_shape shape = stack_shape(stack_object(words[at + TABLE]));
        if (shape.list_size + shape.last_pair > 4 * count_fields(words + at) + SLOTS_LARGE_BYTES / 24)
            (void)count_live(L, words[at + TABLE]); /* it has grown and was emptied again, so fit it */
        if (has_same_words(L, words + at))
            continue;
        const bool same = has_same_contents(L, words + at);
        changed |= !same;
        if (!same && restores)
            restored += CHARGE_TABLE + restore_table(L, words + at);
        if (same || restores)
            write_table(L, vm, at, words[at + TABLE]); /* in the new order, so that the next comparison is quick */
    }
    budget_charge_slow(L, (uint64_t)TABLE_NS * copy.tables +
                              (uint64_t)FIELD_NS * (copy.end - copy.first - HEAD * copy.tables) / 2);
    if (restored > 0)
        vm_charge(L, vm, restored);
    return changed;
}

uint32_t deep_copy_claim_free(lua_State *L, struct deep_copy copy, uint32_t owner)
{
    const uint64_t *words = vm_of(L)->copies.words;
    uint32_t least = 0;
    for (uint32_t at = copy.first; at < copy.end; at += HEAD + 2 * count_fields(words + at)) {
        stack_push_value(L, words[at + TABLE]);
        lua_rawget(L, -2);
        const uint32_t before = lua_isnil(L, -1) ? 0 : (uint32_t)lua_tonumber(L, -1);
        least = before != 0 && (least == 0 || before < least) ? before : least;
        stack_push_value(L, words[at + TABLE]);
        lua_pushnumber(L, owner);
        lua_rawset(L, -4);
        lua_pop(L, 1);
    }
    return least;
}

bool deep_copy_skip_claim(lua_State *L, struct deep_copy copy)
{
    if (!held_has_room(L, (uint64_t)HELD_PAIR_BYTES * copy.tables))
        return false;
    vm_charge(L, vm_of(L), (uint64_t)CHARGE_NESTED * copy.tables);
    return true;
}

uint32_t deep_copy_claim(lua_State *L, struct deep_copy copy, uint32_t owner)
{
    const uint32_t least = deep_copy_claim_free(L, copy, owner);
    vm_charge(L, vm_of(L), (uint64_t)CHARGE_NESTED * copy.tables);
    return least;
}

void deep_copy_setup(lua_State *L)
{
    lua_pushboolean(L, 0);
    vm_of(L)->copies.ref = luaL_ref(L, LUA_REGISTRYINDEX);
}

void deep_copy_close(struct vm *vm)
{
    table_map_clear(&vm->copies.included);
}
