/* script/language/arithmetic.c - see script/language/arithmetic.h. */
#include "script/language/arithmetic.h"

#include <math.h>

#include <lauxlib.h>

#include "base/platform.h"
#include "script/language/dump.h"
#include "script/language/stack.h"

#if defined(__aarch64__)
/* Five operators follow OP_ADDVN three times: for register and constant, constant and register, and two registers. */
enum { OPERATORS = 5, MULTIPLY = 2, MODULO = 4, SEARCHED_WORDS = 1024, HANDLER_BYTES_MAX = 1024 };

static _Atomic uintptr_t handlers[OP_FORI + 1]; /* LuaJIT's own */

/* Converts a number or a numeric string. The interpreter keeps its stack in registers, so L's is free to borrow. */
static bool read_number(lua_State *L, uint64_t value, double *number)
{
    struct stack *stack = stack_of(L);
    uint64_t *const base = stack->base;
    uint64_t *const top = stack->top;
    stack->base = &value;
    stack->top = &value + 1;
    const bool is_number = stack_tag(value) >= STACK_NUMBER || lua_isnumber(L, 1);
    *number = stack_tag(value) == STACK_NUMBER ? (int32_t)value : lua_tonumber(L, 1);
    stack->base = base;
    stack->top = top;
    return is_number;
}

static bool is_negative_zero(double number)
{
    return number == 0 && signbit(number);
}

/* Prefers an integer, because LuaJIT indexes tables faster by it. */
static void write_number(uint64_t *slot, double number)
{
    if (fabs(number) <= INT32_MAX && number == (int32_t)number && !is_negative_zero(number))
        *slot = ~(uint64_t)STACK_NUMBER << STACK_ADDRESS_BITS | (uint32_t)(int32_t)number;
    else
        memcpy(slot, &number, sizeof number);
}

/* LuaJIT converts start, limit and step to integers unless all three are floats. The sign of the step gives the
 * direction, also for a NaN, and the NaNs of arm64 have the opposite sign. */
static void prepare_loop(lua_State *L, uint64_t *slots)
{
    double numbers[3];
    for (int i = 0; i < 3; i++)
        if (!read_number(L, slots[i], &numbers[i]))
            return;
    if (isnan(numbers[2]))
        numbers[2] = -numbers[2];
    if (isnan(numbers[2]) || is_negative_zero(numbers[0]) || is_negative_zero(numbers[2]))
        memcpy(slots, numbers, sizeof numbers);
}

struct continuation {
    uintptr_t handler;
    uintptr_t d; /* its operand */
};

/* Runs the instruction before `next`, and continues with a MOV that changes nothing. LuaJIT's own handler gets the loops,
 * and operands that are no numbers. */
__attribute__((used)) static struct continuation run_instruction(lua_State *L, const uint8_t *next, uint64_t *base,
                                                                 const uint64_t *constants)
{
    const uint8_t *code = next - 4;
    const struct continuation own = {handlers[code[0]], dump_d(code)};
    const int form = (code[0] - OP_ADDVN) / OPERATORS;
    double x = 0;
    double y = 0;
    if (code[0] == OP_FORI) {
        prepare_loop(L, base + code[1]);
        return own;
    }
    if (code[0] == OP_UNM) {
        if (!read_number(L, base[own.d], &x))
            return own;
        write_number(base + code[1], -x);
    } else {
        if (!read_number(L, base[code[3]], form == 1 ? &y : &x) ||
            !read_number(L, (form == 2 ? base : constants)[code[2]], form == 1 ? &x : &y))
            return own;
        write_number(base + code[1], (code[0] - OP_ADDVN) % OPERATORS == MULTIPLY ? x * y : x - floor(x / y) * y);
    }
    return (struct continuation){handlers[OP_MOV], code[1]};
}

/* The registers are those of LuaJIT's vm_arm64.dasc: x16 instruction, x19 base, x20 constants, x21 next instruction,
 * x23 state, x28 operand D. */
void arithmetic_handler(void);
/* clang-format off */
PLATFORM_ASSEMBLY(arithmetic_handler,
    "    hint 36\n" /* bti j */
    "    mov x0, x23\n    mov x1, x21\n    mov x2, x19\n    mov x3, x20\n"
    "    bl " PLATFORM_SYMBOL(run_instruction) "\n"
    "    ldur w16, [x21, -4]\n    mov x28, x1\n"
    "    br x0\n");
/* clang-format on */

/* LuaJIT's handlers lie in the order of their instructions. */
static bool is_dispatch_table(const uintptr_t *words)
{
    for (int op = 0; op < OP_POW; op++)
        if (words[op + 1] <= words[op] || words[op + 1] - words[op] > HANDLER_BYTES_MAX)
            return false;
    return true;
}

/* Two equal tables follow the global state. While there is a hook, LuaJIT overwrites the first and uses the second. */
void arithmetic_setup(lua_State *L)
{
    uintptr_t *words = (uintptr_t *)(uintptr_t)stack_of(L)->global;
    uintptr_t first = 0;
    for (int at = 0, found = 0; at < SEARCHED_WORDS && found < 2; at++) {
        if (found == 0 ? !is_dispatch_table(words + at) : words[at] != first)
            continue;
        first = words[at];
        found++;
        for (int op = OP_MOV; op <= OP_FORI; op++) {
            const int operator_index = op >= OP_ADDVN && op < OP_POW ? (op - OP_ADDVN) % OPERATORS : -1;
            handlers[op] = words[at + op];
            if (op == OP_UNM || op == OP_FORI || operator_index == MULTIPLY || operator_index == MODULO)
                words[at + op] = (uintptr_t)arithmetic_handler;
        }
    }
}

/* A fallback puts its results two slots below its arguments, and returns their number plus one. */
int arithmetic_step_ipairs(lua_State *L)
{
    if (!lua_istable(L, 1) || !lua_isnumber(L, 2))
        return 0;
    const double next = lua_tonumber(L, 2) + 1;
    lua_rawgeti(L, 1, fabs(next) < 0x1p31 ? (int)next : INT32_MIN);
    if (lua_isnil(L, -1))
        return 1;
    write_number(stack_of(L)->base - 2, next);
    stack_of(L)->base[-1] = stack_value(L, -1);
    return 3;
}

void arithmetic_keep_sign(lua_State *L)
{
    if (lua_type(L, -1) != LUA_TNUMBER || lua_tonumber(L, -1) != 0)
        return;
    const char *string = lua_tostring(L, 1);
    if (string[strspn(string, " \t\n\v\f\r")] == '-')
        write_number(stack_of(L)->top - 1, -0.0);
}

/* Replaces the function by which a static LuaJIT folds constants; the Makefile allows the second definition. A shared
 * LuaJIT keeps its own, and script/host/behaviour.c tells if that matters. The order is that of lj_ir.h, from IR_ADD. */
double lj_vm_foldarith(double x, double y, int operation);

double lj_vm_foldarith(double x, double y, int operation)
{
    /* clang-format off */
    switch (operation) {
    case 0: return x + y;
    case 1: return x - y;
    case MULTIPLY: return x * y;
    case 3: return x / y;
    case MODULO: return x - floor(x / y) * y;
    case 5: return pow(x, y);
    case 6: return -x;
    case 7: return fabs(x);
    case 8: return ldexp(x, (int)y);
    case 9: return x < y ? x : y;
    case 10: return x > y ? x : y;
    default: return x;
    }
    /* clang-format on */
}
#else
void arithmetic_setup(lua_State *L)
{
    (void)L;
}

int arithmetic_step_ipairs(lua_State *L)
{
    (void)L;
    return 0;
}

void arithmetic_keep_sign(lua_State *L)
{
    (void)L;
}
#endif
