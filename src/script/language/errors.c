/* script/language/errors.c - see script/language/errors.h. */
#include "script/language/errors.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "script/language/length.h"
#include "script/language/place.h"
#include "script/language/slots.h"
#include "script/language/traceback.h"
#include "script/language/value.h"
#include "script/language/lua_state.h"
#include "wire/error.h"

static const char names_key = 'n'; /* its address: the registry's table from functions to their names */

void fail_setup(lua_State *L)
{
    lua_pushlightuserdata(L, (void *)(uintptr_t)&names_key);
    lua_newtable(L);
    lua_rawset(L, LUA_REGISTRYINDEX);
}

void fail_name_function(lua_State *L, const char *name)
{
    int function = lua_gettop(L);
    lua_pushlightuserdata(L, (void *)(uintptr_t)&names_key);
    lua_rawget(L, LUA_REGISTRYINDEX);
    lua_pushvalue(L, function);
    lua_pushstring(L, name);
    lua_rawset(L, -3);
    lua_pop(L, 1);
}

void fail_push_function_name(lua_State *L, int at)
{
    lua_pushlightuserdata(L, (void *)(uintptr_t)&names_key);
    lua_rawget(L, LUA_REGISTRYINDEX);
    lua_pushvalue(L, at);
    lua_rawget(L, -2);
    lua_remove(L, -2);
}

void fail_open(lua_State *L, const luaL_Reg *functions)
{
    for (; functions->name != NULL; functions++) {
        const char *dot = strchr(functions->name, '.');
        lua_pushcfunction(L, functions->func);
        fail_name_function(L, functions->name);
        lua_setfield(L, -2, dot != NULL ? dot + 1 : functions->name);
    }
}

/* Pushes the name of the function that runs at a level, or nil [-0, +1]. */
static const char *push_name(lua_State *L, int level)
{
    lua_Debug frame;
    if (lua_getstack(L, level, &frame) == 0) {
        lua_pushnil(L);
        return NULL;
    }
    lua_pushlightuserdata(L, (void *)(uintptr_t)&names_key);
    lua_rawget(L, LUA_REGISTRYINDEX);
    lua_getinfo(L, "f", &frame);
    lua_rawget(L, -2);
    lua_remove(L, -2);
    return lua_tostring(L, -1);
}

int fail(lua_State *L, const char *code, const char *format, ...)
{
    char text[512];
    va_list list;
    va_start(list, format);
    vsnprintf(text, sizeof text, format, list);
    va_end(list);
    lua_createtable(L, 0, 2);
    lua_pushstring(L, code);
    lua_setfield(L, -2, "code");
    place_push(L, 1);
    lua_pushstring(L, text);
    lua_concat(L, 2);
    lua_setfield(L, -2, "message");
    lua_error(L);
    UNREACHABLE();
}

const char *fail_limit(lua_State *L, const char *name, uint64_t value)
{
    return lua_pushfstring(L,
                           vm_of(L)->runtime < 3 ? ""
                           : value > 0           ? " (the limit %s is %d)"
                                                 : " (the limit %s)",
                           name, (int)value);
}

/* A called function that has no name is '?' to LuaJIT, as after a tail call: puts `name` in its place [-0, +0]. */
static void put_name(lua_State *L, const char *name)
{
    const char *text = lua_tostring(L, 1);
    const char *mark = strstr(text, " to '?' (");
    if (mark == NULL)
        return;
    lua_pushlstring(L, text, (size_t)(mark - text));
    lua_pushfstring(L, " to '%s' (%s", name, mark + 9);
    lua_concat(L, 2);
    lua_replace(L, 1);
}

/* `type` calls a map a table, so "table expected, got userdata" would only puzzle. Replaces it in the error at 1 if the first
 * argument of the function that raised is a map [-0, +0 | +1]. */
static void explain_map_argument(lua_State *L)
{
    static const char puzzle[] = "table expected, got userdata";
    lua_Debug frame;
    if (vm_of(L)->budget.fault != BUDGET_OK || !vm_has_rule(vm_of(L), RULE_PLAIN_REMEDIES) ||
        strstr(lua_tostring(L, 1), puzzle) == NULL)
        return;
    if (lua_getstack(L, 1, &frame) == 0 || lua_getlocal(L, &frame, 1) == NULL || lua_type(L, -1) != LUA_TUSERDATA)
        return;
    luaL_gsub(L, lua_tostring(L, 1), puzzle,
              "a map is not a list or a plain table; add a row with ctx.state.NAME[ctx.id()] = row, remove one by "
              "assigning nil, and read them with ctx.db.NAME:pairs() or ctx.db.NAME:list()");
    lua_replace(L, 1);
}

/* Whether text raised by LuaJIT is one of these, behind its place or without one. */
static bool says(const char *text, const char *const *marks, size_t count)
{
    const char *what = place_begins(text) ? strstr(text, ": ") : NULL;
    what = what != NULL ? what + 2 : text;
    for (size_t i = 0; i < count; i++)
        if (strncmp(what, marks[i], strlen(marks[i])) == 0)
            return true;
    return false;
}

/* An error that depends on the history of this process must not become a result as it is. The end of the stack becomes
 * DEPTH; the end of memory parks the node. */
static void note_end(struct vm *vm, const char *text)
{
    static const char *const stack[] = {"stack overflow", "C stack overflow"};
    static const char *const memory[] = {"string length overflow", "table overflow"};
    if (says(text, stack, 2)) {
        budget_end_stack(vm->L);
    } else if (says(text, memory, 2) || says(text, stack, 2)) {
        vm->budget.fault = BUDGET_MEMORY;
        vm_set_why(vm, false, "%.200s", text);
    }
}

/* Puts the place before the text at 1, if it has none. */
static int handle(lua_State *L)
{
    struct vm *vm = vm_of(L);
    lua_settop(L, 1);
    if (lua_type(L, 1) != LUA_TSTRING || vm->budget.fault != BUDGET_OK)
        return 1;
    length_clean_text(L);
    if (vm_has_rule(vm, RULE_LIBRARY_LINES_HIDDEN))
        place_remove_internal(L, 1);
    const char *name = push_name(L, 1);
    if (name != NULL && (strcmp(name, "error") == 0 || (strcmp(name, "assert") == 0 &&
                                                        strstr(lua_tostring(L, 1), "assertion failed!") == NULL))) {
        lua_settop(L, 1);
        return 1;
    }
    note_end(vm, lua_tostring(L, 1));
    if (name != NULL)
        put_name(L, name);
    lua_settop(L, 1);
    if (place_begins(lua_tostring(L, 1)))
        return 1;
    place_push(L, 1);
    lua_insert(L, 1);
    lua_concat(L, 2);
    return 1;
}

int fail_handle(lua_State *L)
{
    const struct vm *vm = vm_of(L);
    origin_note(L);
    (void)handle(L);
    if (lua_type(L, 1) == LUA_TSTRING && frame_is_in(&vm->frame, IN_INDEX) && vm->budget.fault == BUDGET_OK) {
        vm->upcalls.push_index(L);
        lua_concat(L, 2);
    }
    traceback_note(L);
    return 1;
}

/* A code of the host's that a service may raise again, from a pcall. BUSY tells clients to try again, whatever the
 * service means by it: only where the host has said it to this entry. Version 0.1.0 let it pass. */
static bool may_raise_again(lua_State *L, const char *code)
{
    static const char *const host_codes[] = {"SCRIPT_ERROR", "TOO_LARGE", "QUOTA", "NO_SESSION"};
    for (size_t i = 0; i < sizeof host_codes / sizeof host_codes[0]; i++)
        if (strcmp(code, host_codes[i]) == 0)
            return true;
    return strcmp(code, "BUSY") == 0 && (vm_of(L)->progress.met_busy || runtime_version(L) < 2);
}

const char *fail_check_table(lua_State *L, int at, bool charged, struct buffer *packed)
{
    lua_pushliteral(L, "code");
    lua_rawget(L, at);
    lua_pushliteral(L, "message");
    lua_rawget(L, at);
    lua_pushliteral(L, "data");
    lua_rawget(L, at);
    int code = lua_gettop(L) - 2;
    size_t size = 0;
    const char *text = lua_type(L, code) == LUA_TSTRING ? lua_tolstring(L, code, &size) : NULL;
    bool good = text != NULL && (error_code_of_service(text, size) || may_raise_again(L, text));
    const char *why = NULL;
    int message = lua_type(L, code + 1);
    if (!good && text != NULL && strcmp(text, "BUSY") == 0 && message == LUA_TSTRING)
        why = lua_pushfstring(L, "the code BUSY is the host's own; name one like OUT_OF_STOCK (%s)",
                              lua_tostring(L, code + 1)); /* services have meant something by it */
    else if (!good && text != NULL && error_row_named(text, size) != NULL)
        why = lua_pushfstring(L, "the code %s is the host's own; name one like OUT_OF_STOCK", text);
    else if (!good)
        why = lua_pushfstring(L, "an error must have a code like NOT_FOUND or OUT_OF_STOCK, got %s",
                              text != NULL ? (size <= 64 ? text : "a longer one") : luaL_typename(L, code));
    else if (message != LUA_TNIL && message != LUA_TSTRING && message != LUA_TNUMBER)
        why = lua_pushfstring(L, "the message of an error must be text, got %s", lua_typename(L, message));
    if (why == NULL && !lua_isnil(L, code + 2)) {
        struct vm *vm = vm_of(L);
        buffer_clear(packed);
        size_t taken = 0;
        const char *wrong =
            (charged ? value_pack_within : value_pack_free)(L, code + 2, packed, vm->limits.answer_bytes, &taken);
        if (wrong != NULL)
            why = lua_pushfstring(L, "the data of an error: %s", wrong);
        else if (taken > vm->limits.answer_bytes)
            why = lua_pushfstring(L, "the data of an error: more than %d bytes", (int)vm->limits.answer_bytes);
    }
    if (why != NULL)
        lua_replace(L, code);
    lua_settop(L, why != NULL ? code : code - 1);
    return why;
}

int fail_handle_last(lua_State *L)
{
    if (lua_type(L, 1) == LUA_TSTRING) {
        explain_map_argument(L); /* not for pcall, which charges by the length of the message */
        lua_settop(L, 1);
        return fail_handle(L);
    }
    origin_note(L);
    lua_settop(L, 1);
    if (vm_of(L)->budget.fault != BUDGET_OK ||
        (lua_istable(L, 1) && fail_check_table(L, 1, false, &scratch_of(L)->packed) == NULL)) {
        traceback_note(L);
        return 1;
    }
    if (!lua_istable(L, 1))
        lua_pushfstring(L, "an error must be text or a table, got %s", luaL_typename(L, 1));
    place_push(L, 1);
    lua_insert(L, 2);
    lua_concat(L, 2);
    lua_replace(L, 1);
    traceback_note(L);
    return 1;
}

/* --- errors that are tables of a module ------------------------------------------------------------------------------- */

/* The address of lent_key is a registry key. Its table leads from the tables that were lent to an error to their
 * contents. */
static const char lent_key = 'l';

enum { LENT = 1, SEEN = 2, LIST = 3, ITEMS_A_UNIT = 1 }; /* places behind the error */

static void push_lent(lua_State *L)
{
    lua_pushlightuserdata(L, (void *)(uintptr_t)&lent_key);
    lua_rawget(L, LUA_REGISTRYINDEX);
}

/* Whether an error has no tables of a module for sure: most have not. Counts its fields. */
static bool is_plain(lua_State *L, int at, uint64_t *items)
{
    bool plain = !value_is_frozen(L, at);
    slots_fit(L, at);
    for (lua_pushnil(L); lua_next(L, at) != 0; lua_pop(L, 1), ++*items)
        plain = plain && !lua_istable(L, -1);
    return plain;
}

/* Puts the table at the top among those to be looked through, once [-1, +0]. */
static void meet(lua_State *L, int at, int *count)
{
    lua_pushvalue(L, -1);
    lua_rawget(L, at + SEEN);
    const bool seen = !lua_isnil(L, -1);
    lua_pop(L, 1);
    if (seen) {
        lua_pop(L, 1);
        return;
    }
    lua_pushvalue(L, -1);
    lua_pushboolean(L, 1);
    lua_rawset(L, at + SEEN);
    lua_rawseti(L, at + LIST, ++*count);
}

/* Looks through the table at `from`; keeps what it holds if it is frozen, and was not lent before. */
static uint64_t keep(lua_State *L, int at, int from, int *count)
{
    uint64_t items = 0;
    lua_pushvalue(L, from);
    lua_rawget(L, at + LENT);
    const bool keeps = lua_isnil(L, -1) && value_is_frozen(L, from);
    lua_pop(L, 1);
    lua_newtable(L);
    const int kept = lua_gettop(L);
    slots_fit(L, from);
    for (lua_pushnil(L); lua_next(L, from) != 0; items++) {
        if (lua_istable(L, -1)) {
            lua_pushvalue(L, -1);
            meet(L, at, count);
        }
        lua_pushvalue(L, -2);
        lua_insert(L, -2);
        if (keeps)
            lua_rawset(L, kept);
        else
            lua_pop(L, 2);
    }
    lua_pushvalue(L, from);
    lua_pushvalue(L, kept);
    if (keeps)
        lua_rawset(L, at + LENT);
    return items;
}

void fail_lend(lua_State *L)
{
    const int at = lua_gettop(L);
    struct vm *vm = vm_of(L);
    uint64_t items = 0;
    int count = 0;
    if (vm->runtime < 2 || vm->restores || !lua_istable(L, at))
        return;
    luaL_checkstack(L, 16, "too deep");
    const bool plain = is_plain(L, at, &items);
    budget_charge_more(L, items / ITEMS_A_UNIT);
    if (plain)
        return;
    push_lent(L);
    if (lua_isnil(L, -1)) {
        lua_pop(L, 1);
        lua_newtable(L);
        lua_pushlightuserdata(L, (void *)(uintptr_t)&lent_key);
        lua_pushvalue(L, -2);
        lua_rawset(L, LUA_REGISTRYINDEX);
    }
    vm->has_lent_errors = true;
    items = 0;
    lua_newtable(L);
    lua_newtable(L);
    lua_pushvalue(L, at);
    meet(L, at, &count);
    for (int i = 1; i <= count; i++) {
        lua_rawgeti(L, at + LIST, i);
        items += 1 + keep(L, at, lua_gettop(L), &count);
        lua_settop(L, at + LIST);
    }
    lua_settop(L, at);
    budget_charge_more(L, items / ITEMS_A_UNIT);
}

/* Nothing is allocated: a frozen table keeps the places of its keys. */
void fail_take_back(struct vm *vm)
{
    lua_State *L = vm->L;
    if (!vm->has_lent_errors)
        return;
    vm->has_lent_errors = false;
    push_lent(L);
    for (lua_pushnil(L); lua_next(L, -2) != 0; lua_pop(L, 1)) {
        for (lua_pushnil(L); lua_next(L, -2) != 0;) {
            lua_pushvalue(L, -2);
            lua_insert(L, -2);
            lua_rawset(L, -5); /* the table that was lent */
        }
    }
    lua_pop(L, 1);
    lua_pushlightuserdata(L, (void *)(uintptr_t)&lent_key);
    lua_pushnil(L);
    lua_rawset(L, LUA_REGISTRYINDEX);
}

void fail_describe(lua_State *L, size_t bytes_max, struct buffer *why)
{
    if (lua_istable(L, -1)) {
        lua_getfield(L, -1, "code");
        lua_getfield(L, -2, "message");
        lua_pushfstring(L, "%s: %s", lua_isstring(L, -2) ? lua_tostring(L, -2) : "an error that is a table",
                        lua_isstring(L, -1) ? lua_tostring(L, -1) : "no message");
    }
    struct slice text = slice_text("an error without text");
    if (lua_type(L, -1) == LUA_TSTRING)
        text.data = (const uint8_t *)lua_tolstring(L, -1, &text.size);
    buffer_append(why, text.data, text.size < bytes_max ? text.size : bytes_max);
}
