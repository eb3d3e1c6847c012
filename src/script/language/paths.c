/* script/language/paths.c - see script/language/paths.h. */
#include "script/language/paths.h"

#include <math.h>
#include <stdio.h>
#include <string.h>

#include "script/language/identity.h"
#include "script/language/key_order.h"
#include "script/language/lua_state.h"
#include "script/language/slots.h"
#include "script/language/value.h"

enum { CHARGE_KEY = 4, CHARGE_PATH = 12 };

int paths_push_keys(lua_State *L, int table)
{
    int count = 0;
    slots_fit(L, table);
    lua_newtable(L);
    const int keys = lua_gettop(L);
    for (lua_pushnil(L); lua_next(L, table) != 0; lua_pop(L, 1)) {
        lua_pushvalue(L, -2);
        lua_rawseti(L, keys, ++count);
    }
    order_keys(L, keys, count);
    budget_charge_more(L, CHARGE_KEY * ((uint64_t)count + 1));
    return count;
}

struct walk {
    paths_visit visit;
    void *context;
    int seen, queue; /* stack positions; the queue has each table, its path, and whether that is exact */
    int queued;
};

static void enqueue(lua_State *L, struct walk *walk, int path, bool is_exact)
{
    lua_pushvalue(L, path + 1);
    lua_rawget(L, walk->seen);
    if (lua_toboolean(L, -1))
        return;
    lua_pushvalue(L, path + 1);
    lua_pushboolean(L, 1);
    lua_rawset(L, walk->seen);
    lua_pushvalue(L, path + 1);
    lua_rawseti(L, walk->queue, ++walk->queued);
    lua_pushvalue(L, path);
    lua_rawseti(L, walk->queue, ++walk->queued);
    lua_pushboolean(L, is_exact);
    lua_rawseti(L, walk->queue, ++walk->queued);
}

/* Visits the value at `value`. `parent` is the position of its table's path. A `key` of 0 stands for the metatable. */
static void meet(lua_State *L, struct walk *walk, int parent, int key, int value)
{
    const int path = lua_gettop(L) + 1, type = key == 0 ? LUA_TNONE : lua_type(L, key);
    const double number = type == LUA_TNUMBER ? lua_tonumber(L, key) : 0.5;
    const bool is_whole = number == floor(number) && fabs(number) < 1e15;
    bool is_exact = lua_toboolean(L, parent + 1) && (type == LUA_TSTRING || is_whole);
    char step[32];
    if (lua_isstring(L, value) || lua_isboolean(L, value))
        return;
    budget_charge_more(L, CHARGE_PATH);
    snprintf(step, sizeof step,
             is_whole   ? "[%.0f]"
             : key == 0 ? ".(metatable)"
                        : "[...]",
             is_whole ? number + 0.0 : 0);
    lua_pushvalue(L, parent);
    if (lua_objlen(L, parent) + (type == LUA_TSTRING ? lua_objlen(L, key) + 1 : strlen(step)) > PATHS_BYTES_MAX) {
        is_exact = false;
    } else {
        lua_pushstring(L, type != LUA_TSTRING ? step : lua_objlen(L, parent) > 0 ? "." : "");
        type == LUA_TSTRING ? lua_pushvalue(L, key) : lua_pushliteral(L, "");
        lua_concat(L, 3);
    }
    lua_pushvalue(L, value);
    if (walk->visit(L, walk->context, is_exact) && lua_istable(L, path + 1))
        enqueue(L, walk, path, is_exact);
    lua_settop(L, path - 1);
}

void paths_walk(lua_State *L, int table, const char *root, paths_visit visit, void *context)
{
    const int top = lua_gettop(L), current = top + 3, path = top + 4, keys = top + 6, key = top + 7;
    struct walk walk = {visit, context, top + 1, top + 2, 0};
    luaL_checkstack(L, 32, "too deep");
    lua_newtable(L);
    lua_newtable(L);
    lua_pushstring(L, root);
    lua_pushvalue(L, table);
    enqueue(L, &walk, top + 3, true);
    for (int done = 0; lua_settop(L, walk.queue), done < walk.queued;) {
        for (int i = 0; i < 3; i++)
            lua_rawgeti(L, walk.queue, ++done);
        for (int i = 1, count = paths_push_keys(L, current); i <= count; i++, lua_settop(L, keys)) {
            lua_rawgeti(L, keys, i);
            lua_pushvalue(L, key);
            lua_rawget(L, current);
            meet(L, &walk, path, key, key);
            meet(L, &walk, path, key, key + 1);
        }
        if (value_push_metatable(L, current))
            meet(L, &walk, path, 0, key);
    }
    lua_settop(L, top);
}

struct search {
    int wanted, found; /* stack positions */
};

static bool look_for(lua_State *L, void *context, bool is_exact)
{
    const struct search *search = context;
    if (!is_exact || !lua_isnil(L, search->found))
        return false;
    if (lua_rawequal(L, -1, search->wanted)) {
        lua_pushlstring(L, lua_tostring(L, -2), strcspn(lua_tostring(L, -2), ".["));
        lua_replace(L, search->found);
    }
    return lua_istable(L, -1) && identity_is_of_module(lua_topointer(L, -1));
}

void paths_push_root(lua_State *L, int table, int wanted)
{
    lua_pushnil(L);
    paths_walk(L, table, "", look_for, &(struct search){wanted, lua_gettop(L)});
}

bool paths_is_identifier(lua_State *L, int at)
{
    static const char *const keywords[] = {"and",      "break",  "do",   "else", "elseif", "end",  "false", "for",
                                           "function", "goto",   "if",   "in",   "local",  "nil",  "not",   "or",
                                           "repeat",   "return", "then", "true", "until",  "while"};
    size_t size = 0;
    const char *text = lua_tolstring(L, at, &size);
    for (size_t i = 0; i < sizeof keywords / sizeof keywords[0]; i++)
        if (strcmp(text, keywords[i]) == 0)
            return false;
    return size > 0 && strspn(text, PATHS_IDENTIFIER_BYTES) == size && (text[0] < '0' || text[0] > '9');
}
