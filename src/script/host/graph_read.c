/* script/host/graph_read.c - the stored form to Lua data, and the view of that data for schemas and indexes. See script/host/graph.h.
 *
 * An import or a snapshot format can store any marked list, so nothing here trusts the form. No result depends on the order of lua_next.
 */
#include <float.h>
#include <math.h>

#include "script/host/constants.h"
#include "script/host/graph.h"
#include "script/language/contents.h"
#include "script/language/errors.h"
#include "script/language/key_order.h"
#include "script/language/least_key.h"
#include "script/language/slots.h"
#include "script/language/value.h"
#include "script/language/value_simple.h"

enum { CHARGE_TABLE = 6, CHARGE_FIELD = 2, BYTES_PER_UNIT = 16 };

struct revival {
    const struct vm_mount *mount;
    int shared, missing; /* stack positions; `missing` has the least name that the module lacks */
    uint64_t units;
    bool is_invalid;
};

static bool is_tag(lua_State *L, int at)
{
    return lua_type(L, at) == LUA_TSTRING && lua_tostring(L, at)[0] == '%';
}

/* Pushes a field of the form at `form`, or nil. Returns its key, or 0. Most forms are small and lack it, so a search is quicker
 * than interning the tag [-0, +1]. */
static inline uint64_t push_tag(lua_State *L, int form, const char *tag)
{
    for (struct stack_fields field = stack_fields(stack_object(stack_value(L, form)), false); stack_next(&field);) {
        if (stack_tag(field.key) != STACK_TEXT)
            continue;
        const struct slice key = stack_bytes(field.key);
        if (key.data[0] == '%' && slice_is(key, tag)) {
            stack_push_value(L, field.value);
            return field.key;
        }
    }
    lua_pushnil(L);
    return 0;
}

/* Removes a field of the table at `table`, and pushes its value. Returns whether there was one [-0, +1]. */
static bool take_tag(lua_State *L, int table, const char *tag, int *tags)
{
    if (*tags == 0) {
        lua_pushnil(L);
        return false;
    }
    const uint64_t key = push_tag(L, table, tag);
    if (key == 0)
        return false;
    stack_push_value(L, key);
    lua_pushnil(L);
    lua_rawset(L, table);
    --*tags;
    return true;
}

/* Replaces the name at the top with its constant, or with false. */
static void resolve_name(lua_State *L, struct revival *revival, bool is_class)
{
    const int name = lua_gettop(L);
    const bool is_name = lua_type(L, name) == LUA_TSTRING;
    revival->is_invalid |= !is_name;
    lua_pushvalue(L, name);
    if (is_name)
        constants_resolve(L, revival->mount);
    const bool is_former_class = is_class && lua_isfunction(L, -1) && revival->mount->module_ref != LUA_NOREF;
    if (!is_name || lua_isnil(L, -1) || is_former_class) {
        if (is_name && (lua_isnil(L, revival->missing) || order_compare(L, name, revival->missing) < 0)) {
            lua_pushvalue(L, name);
            lua_replace(L, revival->missing);
        }
        lua_pushboolean(L, 0);
    }
    lua_replace(L, name);
    lua_settop(L, name);
}

/* If the form at `form` stands for another value, pushes that last, and returns true. */
static bool resolve(lua_State *L, struct revival *revival, int form, int *tags)
{
    if (take_tag(L, form, "%const", tags)) {
        resolve_name(L, revival, false);
    } else if (take_tag(L, form, "%ref", tags)) {
        lua_rawget(L, revival->shared);
        revival->is_invalid |= !lua_istable(L, -1);
    } else if (take_tag(L, form, "%number", tags)) {
        const char *word = lua_type(L, -1) == LUA_TSTRING ? lua_tostring(L, -1) : "";
        revival->is_invalid |= strcmp(word + (word[0] == '-'), "inf") != 0 && strcmp(word, "nan") != 0;
        lua_pushnumber(L, word[0] == 'i' ? HUGE_VAL : word[0] == '-' ? -HUGE_VAL : NAN);
    } else {
        return false;
    }
    return true;
}

/* Gives the form at `form` the class whose name is at the top. */
static void set_class(lua_State *L, struct revival *revival, int form)
{
    const int class = lua_gettop(L);
    resolve_name(L, revival, true);
    if (!lua_istable(L, class)) {
        revival->is_invalid |= lua_toboolean(L, class);
        return;
    }
    lua_pushliteral(L, "__index");
    lua_rawget(L, class);
    if (lua_isnil(L, -1)) { /* a constructor has run `self.__index = self`, which the host has undone since */
        least_key_forget(L, class);
        lua_pushliteral(L, "__index");
        lua_pushvalue(L, class);
        lua_rawset(L, class);
    }
    lua_settop(L, class);
    lua_setmetatable(L, form);
}

/* Revives the form at the top in place. If it stands for another value, pushes that last, and returns true. */
static bool revive(lua_State *L, struct revival *revival);

/* Revives the values of the table at `form`, and returns how many tags it has. */
static int revive_values(lua_State *L, struct revival *revival, int form)
{
    int tags = 0;
    luaL_checkstack(L, 16, "too deep");
    revival->units += CHARGE_TABLE;
    for (lua_pushnil(L); lua_next(L, form) != 0; lua_settop(L, form + 1), revival->units += CHARGE_FIELD) {
        tags += is_tag(L, form + 1);
        if (lua_istable(L, -1) && revive(L, revival) && !lua_isnil(L, -1)) {
            lua_pushvalue(L, form + 1);
            lua_insert(L, -2);
            lua_rawset(L, form);
        }
    }
    return tags;
}

static bool revive(lua_State *L, struct revival *revival)
{
    const int form = lua_gettop(L), list = form + 1, pairs = form + 2;
    (void)push_tag(L, form, "%list");
    (void)push_tag(L, form, "%pairs");
    /* These must be lists of the form itself, and no references to tables that may not have been revived yet. */
    for (int at = list; at <= pairs; at++)
        if (!lua_isnil(L, at) && (!lua_istable(L, at) || (lua_rawgeti(L, at, 1), lua_isnil(L, -1))))
            revival->is_invalid = true;
    for (int i = 1; lua_istable(L, pairs) && (lua_settop(L, pairs), lua_rawgeti(L, pairs, i), !lua_isnil(L, -1));
         i++)
        if (!lua_istable(L, -1) || (lua_rawgeti(L, -1, 2), lua_isnil(L, -1)))
            revival->is_invalid = true;
    lua_settop(L, form);
    if (revival->is_invalid)
        return false;
    int tags = revive_values(L, revival, form);
    if (tags == 0 || revival->is_invalid)
        return false;
    if (resolve(L, revival, form, &tags))
        return true;
    lua_settop(L, form);
    (void)take_tag(L, form, "%list", &tags);
    (void)take_tag(L, form, "%pairs", &tags);
    const bool has_class = take_tag(L, form, "%class", &tags);
    if (!has_class && take_tag(L, form, "%meta", &tags) && lua_toboolean(L, -1) && !lua_istable(L, -1))
        revival->is_invalid = true;
    const int metatable = lua_gettop(L);
    revival->is_invalid |= tags > 0;
    for (int i = 1; lua_istable(L, list) && (lua_rawgeti(L, list, i), !lua_isnil(L, -1)); i++)
        lua_rawseti(L, form, i);
    for (int i = 1; lua_istable(L, pairs) && (lua_rawgeti(L, pairs, i), lua_istable(L, -1)); i++) {
        lua_rawgeti(L, -1, 1);
        lua_rawgeti(L, -2, 2);
        if (lua_rawequal(L, -2, -2))
            lua_rawset(L, form);
        else
            revival->is_invalid = true; /* NaN is no key */
        lua_settop(L, metatable);
    }
    lua_settop(L, metatable);
    if (has_class)
        set_class(L, revival, form);
    else if (lua_istable(L, metatable))
        lua_setmetatable(L, form);
    return false;
}

static void refuse_missing(lua_State *L, const struct vm_mount *mount, int at)
{
    const char *name = lua_tostring(L, at);
    if (mount->module_ref == LUA_NOREF)
        fail(L, "CONFLICT",
             "a row uses the constant %.200s, which this version does not declare; keep that name in `constants` "
             "until no row uses it",
             name);
    lua_pushvalue(L, at);
    constants_resolve(L, mount);
    fail(L, "CONFLICT",
         "a row uses the constant %.200s%s; keep it in `constants`, or give that name its present value in `was` "
         "(tidelock help state)",
         name,
         lua_isnil(L, -1) ? ", which this version does not declare"
                          : " as its class, but in this version that is a function");
}

void graph_revive(lua_State *L, struct vm_mount *mount)
{
    struct vm *vm = vm_of(L);
    const int marked = lua_gettop(L), value = marked + 3;
    struct revival revival = {.mount = mount, .shared = marked + 1, .missing = marked + 2};
    luaL_checkstack(L, 16, "too deep");
    vm_note_entered(vm, mount);
    graph_note_met(vm, mount);
    vm->progress.called_module_state = true; /* a step of a flow does not know what the methods assign */
    lua_rawgeti(L, marked, 2);
    lua_pushnil(L);
    lua_rawgeti(L, revival.shared, 1);
    revival.is_invalid = lua_isnil(L, -1) && slots_any(L, revival.shared);
    for (int i = 1; lua_settop(L, revival.missing), lua_rawgeti(L, revival.shared, i), !lua_isnil(L, -1); i++)
        if (!lua_istable(L, value) || revive(L, &revival))
            revival.is_invalid = true;
    lua_pop(L, 1);
    lua_rawgeti(L, marked, 3);
    if (!lua_istable(L, value) || !revive(L, &revival))
        lua_settop(L, value);
    if (revival.is_invalid) /* it has stopped at a point that differs between nodes, so it charges nothing */
        fail(L, "CONFLICT",
             "a row has the mark '\\1v', but is not in the stored form; import it as it was exported");
    budget_charge_more(L, revival.units);
    if (!lua_isnil(L, revival.missing))
        refuse_missing(L, mount, revival.missing);
    lua_replace(L, marked);
    lua_settop(L, marked);
}

void graph_push_row(lua_State *L, struct vm_mount *mount, struct slice value)
{
    const bool revives = graph_is_converted(value) && mount != NULL && mount->names_ref != LUA_NOREF;
    value_push_row(L, value);
    if (revives)
        graph_revive(L, mount);
}

/* --- the view --- */

struct viewing {
    int views; /* at this stack position + n, a table has the views with n levels, so that cycles take linear time */
    bool shows_infinite;
    uint64_t units;
};

static bool is_unnamed(lua_State *L, int key, const void *context)
{
    (void)context;
    return lua_type(L, key) != LUA_TSTRING;
}

static void replace_with_view(lua_State *L, struct viewing *viewing, int levels);

/* Pushes the view of the table at the top. Unless that is a list, one field like "[5]" stands for all keys that are no strings, so that
 * a schema which allows no other fields refuses them. */
static void push_table_view(lua_State *L, struct viewing *viewing, int levels)
{
    const int table = lua_gettop(L), view = table + 1, key = table + 2;
    int count = 0, named = 0, length = 0;
    slots_fit(L, table);
    for (lua_pushnil(L); lua_next(L, table) != 0; lua_pop(L, 1), count++)
        named += lua_type(L, -2) == LUA_TSTRING;
    for (; lua_rawgeti(L, table, length + 1), !lua_isnil(L, -1); lua_pop(L, 1))
        length++;
    lua_settop(L, table);
    lua_newtable(L);
    viewing->units += CHARGE_TABLE + 2 * CHARGE_FIELD * (uint64_t)count;
    for (lua_pushnil(L); lua_next(L, table) != 0; lua_settop(L, key))
        if (length == count || lua_type(L, key) == LUA_TSTRING) {
            replace_with_view(L, viewing, levels - 1);
            lua_pushvalue(L, key);
            lua_insert(L, -2);
            lua_rawset(L, view);
        }
    if (length != count && named != count && contents_push_least(L, table, is_unnamed, NULL)) {
        lua_pushfstring(L, "[%s]", lua_isnumber(L, key) ? lua_tostring(L, key) : luaL_typename(L, key));
        lua_newtable(L);
        lua_rawset(L, view);
    }
    lua_settop(L, view);
}

/* Replaces the value at the top with its view. */
static void replace_with_view(lua_State *L, struct viewing *viewing, int levels)
{
    const int at = lua_gettop(L);
    const double number = lua_type(L, at) == LUA_TNUMBER && !viewing->shows_infinite ? lua_tonumber(L, at) : 0;
    luaL_checkstack(L, 16, "too deep");
    if (isnan(number)) {
        lua_pushliteral(L, "NaN");
    } else if (isinf(number)) {
        lua_pushnumber(L, copysign(DBL_MAX, number));
    } else if (lua_isstring(L, at) || lua_isboolean(L, at)) {
        return;
    } else if (!lua_istable(L, at) || levels == 0) {
        lua_newtable(L);
    } else if (lua_pushvalue(L, at), lua_rawget(L, viewing->views + levels), lua_isnil(L, -1)) {
        lua_settop(L, at);
        push_table_view(L, viewing, levels);
        lua_pushvalue(L, at);
        lua_pushvalue(L, -2);
        lua_rawset(L, viewing->views + levels);
    }
    lua_replace(L, at);
}

void graph_pack_view(lua_State *L, int levels, bool shows_infinite, struct buffer *out)
{
    const int value = lua_gettop(L);
    struct viewing viewing = {.views = value, .shows_infinite = shows_infinite};
    struct value_options options = {.allows_infinite = shows_infinite};
    size_t size = 0;
    luaL_checkstack(L, levels + 16, "too deep");
    for (int i = 0; i < levels; i++)
        lua_newtable(L);
    lua_pushvalue(L, value);
    replace_with_view(L, &viewing, levels);
    budget_charge_more(L, viewing.units);
    buffer_clear(out);
    const char *why = shows_infinite ? value_pack_charged(L, vm_of(L), -1, out, 4 * ROW_BYTES_MAX, &size, &options)
                                     : value_pack_within(L, -1, out, 4 * ROW_BYTES_MAX, &size);
    if (why != NULL || size > 4 * ROW_BYTES_MAX)
        fail(L, "TOO_LARGE",
             "with its shared tables repeated, the row is too large for its schema or index; declare "
             "fewer levels of fields");
    budget_charge_more(L, size / BYTES_PER_UNIT);
    lua_settop(L, value);
}
