/* script/language/error_origin.c - see script/language/error_origin.h. */
#include "script/language/error_origin.h"

#include "script/language/lua_state.h"
#include "script/language/traceback.h"
#include "script/language/value.h"
#include "wire/user.h"

/* A registry table from public forms to their originals. The fixed sentence leads to the latest original, for errors that
 * the service has copied. The limit call_bytes does not count the table, so it starts over after ORIGINALS_MAX errors. */
static const char originals[] = "tidelock.originals";

enum { ORIGINALS_MAX = 2048, DETAIL_BYTES = 1024 };

int origin_raise(lua_State *L, enum error_origin origin)
{
    vm_of(L)->origins.next = origin;
    return lua_error(L);
}

__attribute__((cold)) void origin_raise_refusal(lua_State *L)
{
    if (lua_isstring(L, -1)) {
        lua_createtable(L, 0, 2);
        lua_pushvalue(L, -2);
        lua_setfield(L, -2, "message");
        lua_pushliteral(L, "FAILED");
        lua_setfield(L, -2, "code");
    }
    origin_raise(L, ORIGIN_SERVICE);
}

void origin_note(lua_State *L)
{
    struct error_origins *origins = &vm_of(L)->origins;
    origins->last = origins->next;
    origins->next = ORIGIN_HOST;
}

void origin_set_for_user(lua_State *L, bool is_for_user)
{
    vm_of(L)->origins.for_user = is_for_user;
}

bool origin_is_for_user(lua_State *L)
{
    const struct vm *vm = vm_of(L);
    /* The function of an index must compute the same key for every caller. */
    return runtime_version(L) >= 4 && !frame_is_in(&vm->frame, IN_INDEX) &&
           (vm->origins.for_user || user_is_end_user(vm->entry.user));
}

/* Pushes a field of the error at `at`, without metamethods. A string is a SCRIPT_ERROR with that message. */
static void push_field(lua_State *L, int at, const char *name)
{
    lua_pushstring(L, name);
    if (lua_istable(L, at)) {
        lua_rawget(L, at);
        return;
    }
    strcmp(name, "message") == 0 ? lua_pushvalue(L, at)
                                 : lua_pushstring(L, strcmp(name, "code") == 0 ? "SCRIPT_ERROR" : NULL);
    lua_remove(L, -2);
}

/* Pushes an error with the code of the one at `at`, and the message and data of the one at `words`. */
static void push_copy(lua_State *L, int at, int words)
{
    static const char *const names[] = {"code", "definite", "message", "data"};
    lua_createtable(L, 0, 4);
    for (int i = 0; i < 4; i++) {
        push_field(L, i < 2 ? at : words, names[i]);
        lua_setfield(L, -2, names[i]);
    }
}

/* Pushes the original for the key at `at`, or nil. */
static void push_original(lua_State *L, int at)
{
    if (vm_of(L)->origins.concealed == 0) {
        lua_pushnil(L);
        return;
    }
    lua_getfield(L, LUA_REGISTRYINDEX, originals);
    lua_pushvalue(L, at);
    lua_rawget(L, -2);
    lua_remove(L, -2);
}

void origin_conceal(lua_State *L, enum error_origin origin)
{
    struct error_origins *origins = &vm_of(L)->origins;
    const int at = lua_gettop(L), words = at + 1, table = at + 2;
    if (origin == ORIGIN_SERVICE)
        return;
    if (!origin_is_for_user(L)) {
        origins->exposed = true;
        return;
    }
    luaL_checkstack(L, 8, "too deep");
    if (origin == ORIGIN_HOST)
        traceback_note_concealed(L);
    origin == ORIGIN_HOST ? lua_pushstring(L, USER_HIDDEN_MESSAGE) : push_field(L, at, "message");
    if (origins->concealed++ % ORIGINALS_MAX == 0) {
        lua_newtable(L);
        lua_setfield(L, LUA_REGISTRYINDEX, originals);
    }
    lua_getfield(L, LUA_REGISTRYINDEX, originals);
    if (lua_istable(L, at)) {
        push_copy(L, at, words);
        value_mark_caught(L, lua_gettop(L));
    } else {
        lua_pushvalue(L, words);
    }
    if (lua_type(L, at) == LUA_TSTRING && lua_objlen(L, at) > DETAIL_BYTES) {
        lua_pushlstring(L, lua_tostring(L, at), DETAIL_BYTES);
        lua_replace(L, at);
    }
    lua_pushvalue(L, -1);
    lua_pushvalue(L, at);
    lua_rawset(L, table);
    lua_pushvalue(L, at);
    origin == ORIGIN_HOST ? lua_setfield(L, table, USER_HIDDEN_MESSAGE) : lua_pop(L, 1);
    lua_replace(L, at);
    lua_settop(L, at);
}

/* Pushes the original of the error at `at`, or nil. Returns whether that error has the fixed sentence. */
static bool find_original(lua_State *L, int at)
{
    luaL_checkstack(L, 8, "too deep");
    push_field(L, at, "message");
    const bool hidden = lua_type(L, -1) == LUA_TSTRING && strcmp(lua_tostring(L, -1), USER_HIDDEN_MESSAGE) == 0;
    push_original(L, at);
    if (hidden && lua_isnil(L, -1)) {
        lua_pop(L, 1);
        push_original(L, lua_gettop(L));
    }
    lua_remove(L, -2);
    return hidden;
}

bool origin_reveal(lua_State *L)
{
    const int at = lua_gettop(L);
    const bool hidden = find_original(L, at);
    if (!lua_isnil(L, -1)) {
        push_copy(L, at, hidden ? at + 1 : at);
        lua_replace(L, at);
    }
    lua_settop(L, at);
    return !hidden && !vm_of(L)->origins.exposed;
}

void origin_push_field(lua_State *L)
{
    const char *name = lua_type(L, 2) == LUA_TSTRING ? lua_tostring(L, 2) : "";
    const bool is_detail = strcmp(name, "detail") == 0;
    if (!is_detail && strcmp(name, "data") != 0) {
        lua_pushnil(L);
        return;
    }
    (void)find_original(L, 1);
    push_field(L, lua_gettop(L), is_detail ? "message" : "data");
    lua_remove(L, -2);
}

void origin_forget_originals(lua_State *L)
{
    lua_pushnil(L);
    lua_setfield(L, LUA_REGISTRYINDEX, originals);
}
