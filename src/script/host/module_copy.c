/* script/host/module_copy.c - copies the tables of a module out of a value, before the value is handed to code that may
 * change it. Private to script/. */
#include "script/host/constants.h"
#include "script/language/identity.h"
#include "script/language/key_order.h"
#include "script/language/slots.h"
#include "script/language/value.h"

enum { NAMES_AS_ITEMS = 6 }; /* copying a string key takes as long as copying this many elements of a list */

/* Stack offsets from the value: a map from each table that was found to its replacement, and a list of those tables. */
enum { SEEN = 1, LIST = 2 };

/* Replaces the table at the top with an empty table, to be filled later, if it belongs to a module. */
static void replace_table(lua_State *L, const struct vm_mount *mount, int at, int *count)
{
    if (constants_include(L, mount, -1))
        return;
    lua_pushvalue(L, -1);
    lua_rawget(L, at + SEEN);
    if (lua_isnil(L, -1)) {
        lua_pop(L, 1);
        lua_pushvalue(L, -1);
        lua_rawseti(L, at + LIST, ++*count);
        const bool is_marked = identity_is_of_module(lua_topointer(L, -1)) && value_has_ignored_mark(L, -1);
        if (is_marked || value_is_frozen(L, lua_gettop(L))) {
            lua_newtable(L);
            identity_set((void *)(uintptr_t)lua_topointer(L, -1),
                         IDENTITY_CALL);  /* they are met in no fixed order */
            if (value_is_caught(L, -2)) { /* the mark gives an error its text */
                lua_getmetatable(L, -2);
                lua_setmetatable(L, -2);
            }
        } else {
            lua_pushvalue(L, -1);
        }
        lua_pushvalue(L, -2);
        lua_pushvalue(L, -2);
        lua_rawset(L, at + SEEN);
    }
    lua_replace(L, -2);
}

/* Gives the copies distinct places in the order of creation, on which the stored form of shared tables depends. */
static void order_copies(lua_State *L, int at, int count)
{
    order_keys(L, at + LIST, count);
    for (int i = 1; i <= count; i++, lua_settop(L, at + LIST)) {
        lua_rawgeti(L, at + LIST, i);
        lua_pushvalue(L, -1);
        lua_rawget(L, at + SEEN);
        lua_newtable(L);
        if (!lua_rawequal(L, -2, -3))
            identity_set((void *)(uintptr_t)lua_topointer(L, -2), identity_of(lua_topointer(L, -1)));
    }
}

void module_copy_tables(lua_State *L, const struct vm_mount *mount)
{
    const int at = lua_gettop(L);
    int count = 0;
    uint64_t items = 0;
    if (!lua_istable(L, at))
        return;
    luaL_checkstack(L, 16, "too deep");
    lua_newtable(L);
    lua_newtable(L);
    lua_pushvalue(L, at);
    replace_table(L, mount, at, &count);
    lua_replace(L, at);
    for (int i = 1; i <= count; i++) {
        lua_rawgeti(L, at + LIST, i);
        const int from = lua_gettop(L);
        lua_pushvalue(L, from);
        lua_rawget(L, at + SEEN);
        slots_fit(L, from);
        for (lua_pushnil(L); lua_next(L, from) != 0;) {
            items += lua_type(L, -2) == LUA_TSTRING ? NAMES_AS_ITEMS : 1;
            if (lua_istable(L, -1))
                replace_table(L, mount, at, &count);
            lua_pushvalue(L, -2);
            lua_insert(L, -2);
            lua_rawset(L, from + 1);
        }
        lua_settop(L, at + LIST);
    }
    if (vm_has_rule(vm_of(L), RULE_ANY_DATA))
        order_copies(L, at, count);
    lua_settop(L, at);
    budget_charge_more(L, (uint64_t)count * 2 + items);
}
