/* script/language/concat.c - see script/language/concat.h. */
#include "script/language/concat.h"

#include <string.h>

#include <lauxlib.h>
#include <lua.h>

#include "script/language/budget.h"
#include "script/language/heavy.h"
#include "script/language/lib_string.h"
#include "script/language/lua_state.h"
#include "script/language/rewrite.h"

enum { MARK_BYTES = 2, REGISTERS_BYTES = 4, BYTES_A_UNIT = 384, CHARGE_CALL = 6, NUMBER_BYTES = 16 };

/* A text of so many bytes is in no cache, and its copy may need pages that are new to the process. */
enum { LARGE_BYTES = 512 * 1024, LARGE_BYTES_A_UNIT = 24 };

static bool is_text(lua_State *L, int at)
{
    return lua_type(L, at) == LUA_TSTRING || lua_type(L, at) == LUA_TNUMBER;
}

/* Raises what LuaJIT says of an operand. `names`: of all; `nth`: which it is. */
static void refuse(lua_State *L, int at, const char *names, int nth)
{
    for (; nth > 0 && *names != 0; nth--)
        names += 1 + strcspn(names + 1, "\n");
    const size_t size = *names != 0 ? strcspn(names + 1, "\n") : 0;
    if (size == 0)
        luaL_error(L, "attempt to concatenate a %s value", luaL_typename(L, at));
    lua_pushlstring(L, names + 1, size);
    luaL_error(L, "attempt to concatenate %s (a %s value)", lua_tostring(L, -1), luaL_typename(L, at));
}

/* Joins the operands from `first` to the top by pairs, from right to left, for some have a __concat. (lua_concat of
 * Debian's LuaJIT cannot.) */
static void join_pairs(lua_State *L, int first, const char *names)
{
    for (int right = lua_gettop(L); right > first; right--) {
        const int left = right - 1;
        if (is_text(L, left) && is_text(L, right)) {
            lua_concat(L, 2);
            heavy_note(L, lua_objlen(L, -1));
            continue;
        }
        if (!luaL_getmetafield(L, left, "__concat") && !luaL_getmetafield(L, right, "__concat")) {
            const int wrong = is_text(L, left) ? right : left;
            refuse(L, wrong, names, wrong - first);
        }
        lua_insert(L, left);
        budget_charge_call(L, left);
        lua_call(L, 2, 1);
    }
}

bool concat_answer(lua_State *L)
{
    size_t size = 0;
    const char *text = lua_type(L, 2) == LUA_TSTRING ? lua_tolstring(L, 2, &size) : "";
    if (size < MARK_BYTES + REGISTERS_BYTES || memcmp(text, CONCAT_MARK, MARK_BYTES) != 0)
        return false;
    const int from = rewrite_read_register(text + MARK_BYTES);
    const int to = rewrite_read_register(text + MARK_BYTES + 2);
    const int first = lua_gettop(L) + 1;
    size_t bytes = 0;
    bool plain = true;
    luaL_checkstack(L, to - from + 4, "too many values");
    for (int reg = from; reg <= to; reg++) {
        stack_push_value(L, stack_register(L, reg));
        const int type = lua_type(L, -1);
        bytes += type == LUA_TSTRING ? lua_objlen(L, -1) : NUMBER_BYTES;
        plain = plain && (type == LUA_TSTRING || type == LUA_TNUMBER);
        if (type == LUA_TNUMBER)
            text_charge_conversion(L, -1);
    }
    budget_charge_more(L, CHARGE_CALL + bytes / (bytes < LARGE_BYTES ? BYTES_A_UNIT : LARGE_BYTES_A_UNIT));
    if (bytes >= HEAVY_TEXT)
        budget_reserve(L, bytes);
    heavy_note(L, bytes);
    if (plain)
        lua_concat(L, to - from + 1);
    else
        join_pairs(L, first, text + MARK_BYTES + REGISTERS_BYTES);
    return true;
}
