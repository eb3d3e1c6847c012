/* script/host/row_merge.c - see script/host/row_merge.h. */
#include "script/host/row_merge.h"

#include "script/host/constants.h"
#include "script/language/identity.h"
#include "script/language/key_order.h"
#include "script/language/least_key.h"
#include "script/language/paths.h"
#include "script/language/slots.h"
#include "script/language/value.h"

enum { CHARGE_TABLE = 12, CHARGE_FIELD = 4 };

/* A tree needs one pass to find the tables that differ, and one to confirm them. */
enum { TREE_PASSES = 2 };

/* Two values that are walked side by side. */
struct pairing {
    const struct vm_mount *mount;
    /* Stack positions: each table of the first value -> its partner in the second, or false; the partners as keys; the first ones as a
     * list. */
    int partners, taken, queue;
    int queued;
    bool is_cheap; /* RULE_CHEAP_MERGE */
};

static bool is_data(lua_State *L, const struct pairing *pairing, int at)
{
    return lua_istable(L, at) && !constants_include(L, pairing->mount, at);
}

static bool push_field(lua_State *L, int table, int key)
{
    lua_pushvalue(L, key);
    lua_istable(L, table) ? lua_rawget(L, table) : (lua_pop(L, 1), lua_pushnil(L));
    return !lua_isnil(L, -1);
}

/* Pairs the values at `first` and `second`, unless one of them has been met. */
static void meet(lua_State *L, struct pairing *pairing, int first, int second)
{
    const int top = lua_gettop(L);
    if (is_data(L, pairing, first) && !push_field(L, pairing->partners, first)) {
        const bool is_free = is_data(L, pairing, second) && !push_field(L, pairing->taken, second);
        lua_pushvalue(L, first);
        is_free ? lua_pushvalue(L, second) : lua_pushboolean(L, 0);
        lua_pushvalue(L, -1);
        lua_pushboolean(L, 1);
        lua_rawset(L, pairing->taken);
        lua_rawset(L, pairing->partners);
        lua_pushvalue(L, first);
        lua_rawseti(L, pairing->queue, ++pairing->queued);
    }
    lua_settop(L, top);
}

/* Pushes a sorted list of the keys of the table at `at` that are tables or, if `with_values`, have one as their value; nil if there is
 * none. Returns their number. Runtime 5 lists and charges all keys, although the others pair nothing [-0, +1]. */
static int push_keys(lua_State *L, const struct pairing *pairing, int at, bool with_values)
{
    if (!pairing->is_cheap)
        return paths_push_keys(L, at);
    int count = 0;
    slots_fit(L, at);
    lua_pushnil(L);
    const int keys = lua_gettop(L);
    for (lua_pushnil(L); lua_next(L, at) != 0; lua_pop(L, 1)) {
        if (!lua_istable(L, -2) && !(with_values && lua_istable(L, -1)))
            continue;
        if (count == 0) { /* most tables have none, so they allocate nothing */
            lua_newtable(L);
            lua_replace(L, keys);
        }
        lua_pushvalue(L, -2);
        lua_rawseti(L, keys, ++count);
    }
    order_keys_free(L, keys, count);
    return count;
}

/* Pairs the contents of the table at the top with those of its partner. Tables that are keys keep their order when they are stored, so
 * they are paired by it. */
static void meet_fields(lua_State *L, struct pairing *pairing)
{
    const int first = lua_gettop(L), second = first + 1, keys = first + 2, others = first + 3, key = first + 4;
    int other = 0;
    (void)push_field(L, pairing->partners, first);
    const int count = push_keys(L, pairing, first, true);
    const int others_count = lua_istable(L, second) ? push_keys(L, pairing, second, false) : (lua_newtable(L), 0);
    for (int i = 1; i <= count; i++, lua_settop(L, others)) {
        lua_rawgeti(L, keys, i);
        lua_pushvalue(L, key);
        for (bool seeks = lua_istable(L, key); seeks; seeks = other <= others_count && !lua_istable(L, key + 1)) {
            other++;
            other <= others_count ? lua_rawgeti(L, others, other) : lua_pushnil(L);
            lua_replace(L, key + 1);
        }
        meet(L, pairing, key, key + 1);
        (void)push_field(L, first, key);
        (void)push_field(L, second, key + 1);
        meet(L, pairing, key + 2, key + 3);
    }
    if (value_push_metatable(L, first) && identity_of(lua_topointer(L, key)) >= IDENTITY_CALL) {
        if (!lua_istable(L, second) || !value_push_metatable(L, second) ||
            identity_of(lua_topointer(L, -1)) < IDENTITY_CALL)
            lua_pushnil(L);
        meet(L, pairing, key, lua_gettop(L));
    }
    if (!pairing->is_cheap)
        budget_charge_more(L, CHARGE_TABLE + CHARGE_FIELD * (uint64_t)count);
}

/* [-0, +3] */
static struct pairing pair(lua_State *L, const struct vm_mount *mount, int first, int second)
{
    const int top = lua_gettop(L);
    struct pairing pairing = {mount, top + 1, top + 2, top + 3, 0, vm_has_rule(vm_of(L), RULE_CHEAP_MERGE)};
    luaL_checkstack(L, 32, "too deep");
    for (int i = 0; i < 3; i++)
        lua_newtable(L);
    meet(L, &pairing, first, second);
    for (int i = 1; i <= pairing.queued; i++, lua_settop(L, pairing.queue)) {
        lua_rawgeti(L, pairing.queue, i);
        meet_fields(L, &pairing);
    }
    return pairing;
}

void row_merge_push_origins(lua_State *L, const struct vm_mount *mount, int copy, int original)
{
    const struct pairing pairing = pair(L, mount, copy, original);
    lua_settop(L, pairing.partners);
    lua_pushvalue(L, copy);
    lua_pushnil(L);
    lua_rawset(L, pairing.partners);
}

/* Replaces the value at the top with the table that takes its place, if there is one. */
static void substitute(lua_State *L, int targets)
{
    (void)push_field(L, targets, lua_gettop(L));
    lua_remove(L, lua_istable(L, -1) ? -2 : -1);
}

/* Moves the contents of the table at the top to its target, which may be the table itself. */
static void move_fields(lua_State *L, int targets)
{
    const int source = lua_gettop(L), target = source + 1, fields = source + 2;
    int count = 0;
    lua_pushvalue(L, source);
    substitute(L, targets);
    lua_newtable(L);
    for (lua_pushnil(L); lua_next(L, source) != 0;) {
        substitute(L, targets);
        lua_rawseti(L, fields, ++count);
        lua_pushvalue(L, -1);
        substitute(L, targets);
        lua_rawseti(L, fields, ++count);
    }
    least_key_forget(L, target);
    for (lua_pushnil(L); lua_next(L, target) != 0; lua_rawset(L, target)) {
        lua_pop(L, 1);
        lua_pushvalue(L, -1);
        lua_pushnil(L);
    }
    for (int i = 1; i < count; i += 2) {
        lua_rawgeti(L, fields, i + 1);
        lua_rawgeti(L, fields, i);
        lua_rawset(L, target);
    }
    lua_getmetatable(L, source) ? substitute(L, targets) : lua_pushnil(L);
    value_restore_metatable(L, target);
}

/* Gives the first table `row` as its partner, and moves the contents of all tables to their partners [-3, +0]. */
static void move_all(lua_State *L, const struct pairing *pairing, int row)
{
    lua_rawgeti(L, pairing->queue, 1);
    lua_pushvalue(L, row);
    lua_rawset(L, pairing->partners);
    for (int i = 1; i <= pairing->queued; i++, lua_settop(L, pairing->queue)) {
        lua_rawgeti(L, pairing->queue, i);
        move_fields(L, pairing->partners);
    }
    lua_settop(L, pairing->partners - 1);
}

/* Whether the table at the top has a partner that move_fields would change. */
static bool differs(lua_State *L, const struct pairing *pairing)
{
    const int partners = pairing->partners, table = lua_gettop(L), partner = table + 1;
    uint64_t count = 0, others = 0;
    if (!push_field(L, partners, table) || !lua_istable(L, partner))
        return false;
    value_push_metatable(L, table) ? substitute(L, partners) : lua_pushnil(L);
    bool same = value_push_metatable(L, partner) ? lua_rawequal(L, -1, -2) : lua_isnil(L, -1);
    lua_settop(L, partner);
    for (lua_pushnil(L); lua_next(L, table) != 0; lua_settop(L, partner + 1), count++) {
        substitute(L, partners);
        lua_pushvalue(L, -2);
        substitute(L, partners);
        lua_rawget(L, partner);
        same &= lua_rawequal(L, -1, -2) || (!lua_rawequal(L, -1, -1) && !lua_rawequal(L, -2, -2));
    }
    for (lua_pushnil(L); lua_next(L, partner) != 0; lua_pop(L, 1))
        others++;
    budget_charge_more(L, count + others + (pairing->is_cheap ? 0 : 1));
    return !same || count != others;
}

void row_merge_by_place(lua_State *L, const struct vm_mount *mount, int row, bool replaces)
{
    const struct pairing pairing = pair(L, mount, row + 1, row);
    /* A table differs if one inside it does. Passes alternate in direction, because links may lead up or down. */
    bool again = replaces;
    for (int pass = 1; again; pass++) {
        const bool backward = pass % 2 == 1;
        again = false;
        for (int i = 2; i <= pairing.queued; i++, lua_settop(L, pairing.queue)) {
            lua_rawgeti(L, pairing.queue, backward ? pairing.queued + 2 - i : i);
            if (!differs(L, &pairing))
                continue;
            lua_settop(L, pairing.queue + 1);
            lua_pushnil(L);
            lua_rawset(L, pairing.partners);
            again = true;
        }
        if (!pairing.is_cheap || pass > TREE_PASSES)
            budget_charge_more(L, (uint64_t)pairing.queued);
    }
    move_all(L, &pairing, row);
}

void row_merge_edited(lua_State *L, const struct vm_mount *mount, int row, int written, int origins)
{
    const struct pairing pairing = pair(L, mount, row + 1, written);
    const int table = pairing.queue + 1;
    /* An open table that was written instead of its copy stands for itself. */
    for (lua_pushnil(L); lua_next(L, origins) != 0; lua_settop(L, table))
        if (!push_field(L, pairing.taken, table) && push_field(L, pairing.taken, table + 1)) {
            lua_settop(L, table + 1);
            lua_pushvalue(L, -1);
            lua_rawset(L, pairing.taken);
        }
    for (int i = 2; i <= pairing.queued; i++, lua_settop(L, pairing.queue)) {
        lua_rawgeti(L, pairing.queue, i);
        (void)push_field(L, pairing.partners, table);
        if (!push_field(L, origins, table + 1))
            (void)push_field(L, pairing.taken, table + 1);
        lua_replace(L, table + 1);
        lua_settop(L, table + 1);
        lua_rawset(L, pairing.partners);
    }
    move_all(L, &pairing, row);
}
