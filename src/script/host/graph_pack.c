/* script/host/graph_pack.c - Lua data to the stored form. See script/host/graph.h.
 *
 * Both passes use lua_next, whose order differs between nodes. So they charge only their totals, and a third pass in key order
 * chooses the fault to report.
 */
#include <math.h>

#include "script/host/constants.h"
#include "script/host/graph.h"
#include "script/language/identity.h"
#include "script/language/key_order.h"
#include "script/language/paths.h"
#include "script/language/slots.h"
#include "script/language/value.h"
#include "script/language/value_simple.h"
#include "script/module/pristine.h"

/* A level of Lua takes up to three of the stored form, and that must fit into the answers of tools. */
enum { LEVELS_INLINE = 7, CHARGE_TABLE = 10, CHARGE_FIELD = 2 };

struct packing {
    const struct graph *graph;
    /* Stack positions. `seen` has false for a table that occurs once, and for a shared one true, and later its number. */
    int root, seen, queue, shared;
    int queued, shared_count;
    uint64_t fields;
    bool has_identity; /* the plain form would lose something */
    bool has_fault;
    bool has_foreign; /* a shared table is of another module, whose order of creation says nothing here */
};

/* --- what a value or a metatable becomes --- */

enum fate { IS_PLAIN, IS_NAMED, IS_DATA, IS_REFUSED };

static bool is_strict(const struct graph *graph)
{
    return graph->mount->edition >= EDITION_2;
}

static bool is_of_call(lua_State *L, int at)
{
    return identity_of(lua_topointer(L, at)) >= IDENTITY_CALL;
}

static enum fate fate_of_value(lua_State *L, const struct graph *graph, int at)
{
    if (lua_isfunction(L, at))
        return constants_include(L, graph->mount, at) ? IS_NAMED : IS_REFUSED;
    if (!lua_istable(L, at))
        return lua_isuserdata(L, at) || lua_isthread(L, at) ? IS_REFUSED : IS_PLAIN;
    if (is_of_call(L, at) || (graph->detached != NULL && constants_is_part(L, graph->mount, at, graph->detached)))
        return IS_DATA;
    if (constants_include(L, graph->mount, at))
        return IS_NAMED;
    return graph->kind == GRAPH_STATE && is_strict(graph) ? IS_REFUSED : IS_DATA;
}

/* Pushes the metatable of the table at `table`, or nil. IS_PLAIN: nothing of it is stored [-0, +1]. */
static enum fate push_metatable(lua_State *L, const struct packing *packing, int table)
{
    const struct graph *graph = packing->graph;
    if (!value_push_metatable(L, table)) {
        lua_pushnil(L);
        return IS_PLAIN;
    }
    if (stack_value(L, -1) == graph->class && lua_rawequal(L, table, packing->root))
        return IS_PLAIN;
    if (constants_include(L, graph->mount, -1))
        return IS_NAMED;
    lua_pushliteral(L, "__index");
    lua_rawget(L, -2);
    const bool has_index = !lua_isnil(L, -1), is_class = lua_rawequal(L, -1, -2);
    lua_pop(L, 1);
    if (!has_index)
        return is_strict(graph) || edition_is_imposed(L) ? IS_REFUSED : IS_PLAIN;
    if (is_of_call(L, -1) || (graph->kind == GRAPH_INITIAL && !is_class)) /* as in { __index = Class } */
        return IS_DATA;
    return graph->kind == GRAPH_COPY && value_class_of(L, -1) == VALUE_CLASS ? IS_PLAIN : IS_REFUSED;
}

/* --- the fault --- */

static const char *push_advice(lua_State *L, const struct vm_mount *mount, int at, bool is_metatable)
{
    if (mount->module_ref != LUA_NOREF)
        return constants_push_advice(L, mount, at, is_metatable);
    const char *name = constants_push_variable(L, mount, at);
    if (name == NULL)
        return lua_pushfstring(L, "add its variable as in constants = { Name = Name } to the service");
    return lua_pushfstring(L, "add constants = { %s = %s } to the service", name, name);
}

/* Pushes why the value at `at`, which is a metatable if `is_metatable`, cannot be stored. */
static void push_reason(lua_State *L, const struct graph *graph, int at, bool is_metatable)
{
    if (lua_isuserdata(L, at) && luaL_getmetafield(L, at, "__advice"))
        return;
    if (lua_isuserdata(L, at) || lua_isthread(L, at)) {
        lua_pushfstring(L, "a %s is no value; store the data that it works on", luaL_typename(L, at));
    } else if (is_of_call(L, at)) {
        lua_pushfstring(
            L,
            "%s was created in this call, and cannot outlive it; create it once at the top of the file, "
            "and add it to the service's constants%s",
            is_metatable ? "its metatable" : "this function",
            graph->mount->module_ref == LUA_NOREF ? ", as in constants = { Name = Name }" : "");
    } else {
        const char *advice = push_advice(L, graph->mount, at, is_metatable);
        lua_pushfstring(
            L, "%s is not declared, so the next call %s; %s%s",
            is_metatable         ? "its metatable"
            : lua_istable(L, at) ? "this table of the module"
                                 : "this function",
            is_metatable         ? "would find a plain table"
            : lua_istable(L, at) ? "would find a different table"
                                 : "could not find it",
            advice,
            lua_istable(L, at) && !is_metatable ? ", or store ctx.copy(table) if it is only a starting value" : "");
    }
}

/* A paths_visit that puts the first fault in the place of the queue. */
static bool find_fault(lua_State *L, void *context, bool is_exact)
{
    const struct packing *packing = context;
    const int value = lua_gettop(L);
    (void)is_exact;
    if (lua_isstring(L, packing->queue))
        return false;
    const enum fate fate = fate_of_value(L, packing->graph, value);
    const bool has_bad_metatable = fate == IS_DATA && push_metatable(L, packing, value) == IS_REFUSED;
    const size_t size = lua_objlen(L, value - 1), step = strlen("(metatable)");
    lua_pushvalue(L, value);
    lua_rawget(L, packing->seen);
    const bool is_stored = !lua_isnil(L, -1);
    lua_pop(L, 1);
    if (!is_stored && size > step && strcmp(lua_tostring(L, value - 1) + size - step, "(metatable)") == 0)
        return false; /* its table has been checked */
    if (fate == IS_REFUSED || has_bad_metatable) {
        push_reason(L, packing->graph, lua_gettop(L), has_bad_metatable);
        lua_pushfstring(L, "%s: %s", lua_tostring(L, value - 1), lua_tostring(L, -1));
        lua_replace(L, packing->queue);
    }
    return fate == IS_DATA;
}

/* Replaces the stack from `seen` on with the reason, and returns it. */
static const char *push_fault(lua_State *L, struct packing *packing)
{
    if (packing->has_foreign)
        return "it has a table of another service's module; store a copy of its contents";
    lua_createtable(L, 0, 1);
    lua_pushvalue(L, packing->root);
    lua_setfield(L, -2, "value");
    paths_walk(L, lua_gettop(L), "", find_fault, packing);
    lua_settop(L, packing->queue);
    lua_replace(L, packing->seen);
    return lua_isstring(L, -1) ? lua_tostring(L, -1) : "it is no value";
}

/* --- the first pass: which tables are shared --- */

/* Notes the value at `at`. `is_apart`: if it is a table, it belongs into the shared list. */
static void meet(lua_State *L, struct packing *packing, int at, bool is_apart)
{
    const enum fate fate = fate_of_value(L, packing->graph, at);
    packing->has_fault |= fate == IS_REFUSED;
    packing->has_identity |= fate == IS_NAMED;
    if (fate != IS_DATA)
        return;
    lua_pushvalue(L, at);
    lua_rawget(L, packing->seen);
    const bool is_new = lua_isnil(L, -1), was_shared = lua_toboolean(L, -1);
    lua_pop(L, 1);
    packing->has_identity |= !is_new;
    if (was_shared)
        return;
    lua_pushvalue(L, at);
    lua_pushboolean(L, is_apart || !is_new);
    lua_rawset(L, packing->seen);
    if (is_new) {
        lua_pushvalue(L, at);
        lua_rawseti(L, packing->queue, ++packing->queued);
    }
    if (is_apart || !is_new) {
        lua_pushvalue(L, at);
        lua_rawseti(L, packing->shared, ++packing->shared_count);
        packing->has_foreign |= !is_of_call(L, at) && packing->graph->kind != GRAPH_INITIAL &&
                                !pristine_reaches(L, packing->graph->mount->pristine, at);
    }
}

/* Goes breadth first, so that a table's level does not depend on the order of fields [-0, +3]. */
static struct packing survey(lua_State *L, const struct graph *graph, int at)
{
    const int top = lua_gettop(L), table = top + 4;
    struct packing packing = {.graph = graph, .root = at, .seen = top + 1, .queue = top + 2, .shared = top + 3};
    luaL_checkstack(L, 16 * LEVELS_INLINE, "too deep");
    for (int i = 0; i < 3; i++)
        lua_newtable(L);
    meet(L, &packing, at, false);
    for (int done = 0, level = 0, level_end = 0; done < packing.queued; lua_settop(L, packing.shared)) {
        if (done == level_end) {
            level++;
            level_end = packing.queued;
        }
        lua_rawgeti(L, packing.queue, ++done);
        slots_fit(L, table);
        for (lua_pushnil(L); lua_next(L, table) != 0; lua_pop(L, 1), packing.fields++) {
            meet(L, &packing, table + 1, true);
            meet(L, &packing, table + 2, level % LEVELS_INLINE == 0);
        }
        const enum fate fate = push_metatable(L, &packing, table);
        packing.has_fault |= fate == IS_REFUSED;
        packing.has_identity |= fate != IS_PLAIN;
        if (fate == IS_DATA)
            meet(L, &packing, table + 1, level % LEVELS_INLINE == 0);
    }
    budget_charge_more(L, CHARGE_TABLE * (uint64_t)packing.queued + CHARGE_FIELD * packing.fields);
    return packing;
}

/* --- the second pass --- */

/* Replaces the value at the top with { [tag] = value }. */
static void wrap(lua_State *L, const char *tag)
{
    lua_createtable(L, 0, 1);
    lua_insert(L, -2);
    lua_setfield(L, -2, tag);
}

static void replace_with_name(lua_State *L, const struct packing *packing)
{
    vm_push_ref(L, vm_of(L), packing->graph->mount->names_ref);
    lua_insert(L, -2);
    lua_rawget(L, -2);
    lua_replace(L, -2);
}

static void convert_table(lua_State *L, struct packing *packing);

/* Replaces the value at the top with its stored form. */
static void convert(lua_State *L, struct packing *packing)
{
    const enum fate fate = fate_of_value(L, packing->graph, -1);
    const double number = lua_type(L, -1) == LUA_TNUMBER ? lua_tonumber(L, -1) : 0;
    if (!isfinite(number)) {
        lua_pop(L, 1);
        lua_pushstring(L, isnan(number) ? "nan" : number > 0 ? "inf" : "-inf");
        wrap(L, "%number");
    } else if (fate == IS_NAMED) {
        replace_with_name(L, packing);
        wrap(L, "%const");
    } else if (fate == IS_DATA) {
        lua_pushvalue(L, -1);
        lua_rawget(L, packing->seen);
        const bool is_shared = lua_toboolean(L, -1);
        lua_remove(L, is_shared ? -2 : -1);
        is_shared ? wrap(L, "%ref") : convert_table(L, packing);
    }
}

/* Replaces the list of `count` keys at the top with the list of these fields of the table at `table`. */
static void convert_pairs(lua_State *L, struct packing *packing, int table, int count)
{
    const int keys = lua_gettop(L);
    order_keys(L, keys, count); /* it charges only for long strings */
    for (int i = 1; i <= count; i++) {
        lua_createtable(L, 2, 0);
        lua_rawgeti(L, keys, i);
        lua_pushvalue(L, -1);
        lua_rawget(L, table);
        convert(L, packing);
        lua_rawseti(L, keys + 1, 2);
        convert(L, packing);
        lua_rawseti(L, keys + 1, 1);
        lua_rawseti(L, keys, i);
    }
}

/* Adds the metatable of the table at `table` to the form above it. */
static void convert_metatable(lua_State *L, struct packing *packing, int table)
{
    const int metatable = lua_gettop(L) + 1;
    const enum fate fate = push_metatable(L, packing, table);
    if (fate == IS_NAMED) {
        lua_pushliteral(L, "__index");
        lua_rawget(L, metatable);
        const bool is_class = lua_rawequal(L, -1, metatable);
        lua_pop(L, 1);
        replace_with_name(L, packing);
        if (!is_class)
            wrap(L, "%const");
        lua_setfield(L, table + 1, is_class ? "%class" : "%meta");
    } else if (fate == IS_DATA) {
        convert(L, packing);
        lua_setfield(L, table + 1, "%meta");
    }
    lua_settop(L, metatable - 1);
}

/* Replaces the table at the top with a form that has its contents. */
static void convert_table(lua_State *L, struct packing *packing)
{
    const int table = lua_gettop(L), form = table + 1, list = table + 2, others = table + 3, key = table + 4;
    int length = 0, count = 0;
    value_is_map(L, table) ? value_push_map(L) : lua_newtable(L);
    for (lua_pushnil(L); lua_rawgeti(L, table, length + 1), !lua_isnil(L, -1); lua_rawseti(L, list, ++length)) {
        if (length == 0) {
            lua_newtable(L);
            lua_replace(L, list);
        }
        convert(L, packing);
    }
    for (lua_pushnil(L); lua_next(L, table) != 0; lua_settop(L, key)) {
        const double index = lua_type(L, key) == LUA_TNUMBER ? lua_tonumber(L, key) : 0;
        if (lua_type(L, key) == LUA_TSTRING && lua_tostring(L, key)[0] != '%') {
            convert(L, packing);
            lua_pushvalue(L, key);
            lua_insert(L, -2);
            lua_rawset(L, form);
        } else if (index < 1 || index > length || index != floor(index)) {
            if (count == 0) {
                lua_newtable(L);
                lua_replace(L, others);
            }
            lua_pushvalue(L, key);
            lua_rawseti(L, others, ++count);
        }
    }
    if (count > 0) {
        convert_pairs(L, packing, table, count);
        lua_setfield(L, form, "%pairs");
    }
    lua_settop(L, list);
    convert_metatable(L, packing, table);
    if (length == 0 || slots_any(L, form))
        lua_setfield(L, form, "%list");
    lua_replace(L, table);
    lua_settop(L, table);
}

/* Pushes the marked list. Shared tables are in the order of their creation, which `pairs` follows if they are keys. */
static void push_converted(lua_State *L, struct packing *packing)
{
    order_keys(L, packing->shared, packing->shared_count);
    for (int i = 1; i <= packing->shared_count; i++) {
        lua_rawgeti(L, packing->shared, i);
        lua_pushnumber(L, i);
        lua_rawset(L, packing->seen);
    }
    for (int i = 1; i <= packing->shared_count; i++) {
        lua_rawgeti(L, packing->shared, i);
        convert_table(L, packing);
        lua_rawseti(L, packing->shared, i);
    }
    lua_createtable(L, 3, 0);
    lua_pushliteral(L, "\1v");
    lua_rawseti(L, -2, 1);
    lua_pushvalue(L, packing->shared);
    lua_rawseti(L, -2, 2);
    lua_pushvalue(L, packing->root);
    convert(L, packing);
    lua_rawseti(L, -2, 3);
    budget_charge_more(L, CHARGE_TABLE * (uint64_t)packing->queued + CHARGE_FIELD * packing->fields);
}

const char *graph_check(lua_State *L, const struct graph *graph, int at)
{
    struct packing packing = survey(L, graph, at);
    if (packing.has_fault)
        return push_fault(L, &packing);
    lua_pop(L, 3);
    return NULL;
}

/* Whether the mark of `next` still causes a conversion. Code that was deployed before runtime 7 may rely on that, because a conversion
 * keeps repeated tables, and lets `put` store holes and cycles (graph_note_met). */
static bool counts_marks(const struct graph *graph)
{
    return is_strict(graph) && !runtime_has(graph->mount->deployed_in, RULE_MARKS_IGNORED);
}

/* Appends the value if it is plain, and cannot be taken for a marked one. For `unpaid`, see struct value_options. */
static bool pack_plain(lua_State *L, const struct graph *graph, int at, struct buffer *out, size_t most,
                       size_t *size, uint64_t *unpaid)
{
    const size_t start = out->size;
    struct value_options options = {.unpaid = unpaid,
                                    .finds_repeats =
                                        graph->kind == GRAPH_COPY &&
                                        runtime_has(graph->mount->deployed_in, RULE_REPEATED_TABLES_KEPT)};
    vm_of(L)->frame.counts_marks = counts_marks(graph);
    const char *why = lua_istable(L, at) ? value_pack_charged(L, vm_of(L), at, out, most, size, &options)
                                         : value_pack_within(L, at, out, most, size);
    vm_of(L)->frame.counts_marks = false;
    if (why == NULL && !options.has_repeats && !row_is_marked(slice_make(out->data + start, out->size - start)))
        return true;
    lua_pop(L, why != NULL);
    out->size = start;
    return false;
}

const char *graph_pack(lua_State *L, const struct graph *graph, int at, struct buffer *out, size_t most,
                       size_t *size)
{
    const bool is_tree = graph->is_tree || !lua_istable(L, at);
    uint64_t unpaid = 0;
    if (is_tree && pack_plain(L, graph, at, out, most, size, &unpaid))
        return NULL;
    const int top = lua_gettop(L);
    struct packing packing = survey(L, graph, at);
    /* The failed attempt stays free only for a tree, whose conversion pays for the same items. */
    if (unpaid > 0 && (packing.has_identity || packing.has_fault))
        budget_charge_more(L, unpaid);
    if (packing.has_fault)
        return push_fault(L, &packing);
    const char *why = NULL;
    if (is_tree || packing.has_identity || graph->stays_converted ||
        !pack_plain(L, graph, at, out, most, size, NULL)) {
        if (packing.has_foreign)
            return push_fault(L, &packing);
        graph_note_met(vm_of(L), graph->mount);
        push_converted(L, &packing);
        why = value_pack_within(L, -1, out, most, size);
    }
    if (why == NULL)
        lua_settop(L, top);
    return why;
}
