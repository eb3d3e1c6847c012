/* script/language/power.c - see script/language/power.h. */
#include "script/language/power.h"

#include <stdio.h>
#include <string.h>

#include "script/language/length.h"
#include "script/language/lib_string.h"
#include "script/language/lua_state.h"
#include "script/language/real.h"
#include "script/language/rewrite.h"

/* The registers of both operands follow, two hex digits each. Then come their descriptions, such as "local 'x'", with a
 * line end between them. */
#define MARK "\1^"

enum { MARK_BYTES = 2, REGISTERS_BYTES = 4, CHARGE_METAMETHOD = 6 };

/* `inner` is the place of `nil ^ b`, and `outer` that of the POW which takes its result. */
static void rewrite_pair(struct rewriting *rewriting, uint32_t inner, uint32_t outer)
{
    uint8_t *move = rewriting->code.data + (size_t)inner * 4;
    uint8_t *power = rewriting->code.data + (size_t)outer * 4;
    char mark[MARK_BYTES + REGISTERS_BYTES + 2 * LENGTH_NAME_BYTES];
    size_t size = (size_t)snprintf(mark, sizeof mark, MARK "%02x%02x", power[3], power[2]);
    size += length_write_name(rewriting, outer, power[3], "", mark + size);
    mark[size++] = '\n';
    size += length_write_name(rewriting, inner, move[2], "", mark + size);
    const uint32_t place = rewrite_add_text(rewriting, slice_make(mark, size));
    if (place > UINT16_MAX)
        return; /* the function has too many constants; `nil ^ b` raises on every replica */
    move[0] = OP_MOV;
    move[3] = 0;
    power[0] = OP_GGET;
    power[2] = (uint8_t)place;
    power[3] = (uint8_t)(place >> 8);
}

/* At most the load of a constant stands between the two POWs of a pair, so pairs do not nest. */
void power_rewrite(struct rewriting *rewriting)
{
    const struct function *function = rewriting->function;
    uint32_t inner = 0;
    uint32_t count = 0;
    for (uint32_t i = 0; i < function->code_count; i++) {
        if (function->code[(size_t)i * 4] != OP_POW)
            continue;
        if (count++ % 2 == 0)
            inner = i;
        else
            rewrite_pair(rewriting, inner, i);
    }
}

static void raise_operand_error(lua_State *L, int at, const char *name)
{
    const size_t size = strcspn(name, "\n");
    if (size == 0)
        luaL_error(L, "attempt to perform arithmetic on a %s value", luaL_typename(L, at));
    lua_pushlstring(L, name, size);
    luaL_error(L, "attempt to perform arithmetic on %s (a %s value)", lua_tostring(L, -1), luaL_typename(L, at));
}

static bool to_number(lua_State *L, int at, double *number)
{
    int converted = 0;
    text_charge_digits(L, at);
    *number = lua_tonumberx(L, at, &converted);
    return converted != 0;
}

bool power_answer(lua_State *L)
{
    size_t size = 0;
    const char *mark = lua_type(L, 2) == LUA_TSTRING ? lua_tolstring(L, 2, &size) : "";
    if (size <= MARK_BYTES + REGISTERS_BYTES || memcmp(mark, MARK, MARK_BYTES) != 0)
        return false;
    const char *names = mark + MARK_BYTES + REGISTERS_BYTES;
    const int left = lua_gettop(L) + 1;
    const int right = left + 1;
    stack_push_value(L, stack_register(L, rewrite_read_register(mark + MARK_BYTES)));
    stack_push_value(L, stack_register(L, rewrite_read_register(mark + MARK_BYTES + 2)));
    double x = 0;
    double y = 0;
    const bool has_base = to_number(L, left, &x);
    if (has_base && to_number(L, right, &y)) {
        lua_pushnumber(L, real_power(L, x, y));
        return true;
    }
    if (!luaL_getmetafield(L, left, "__pow") && !luaL_getmetafield(L, right, "__pow"))
        raise_operand_error(L, has_base ? right : left, has_base ? strchr(names, '\n') + 1 : names);
    lua_insert(L, left);
    budget_charge(L, CHARGE_METAMETHOD);
    budget_charge_call(L, left);
    lua_call(L, 2, 1);
    return true;
}
