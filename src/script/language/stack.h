/* script/language/stack.h - inline forms of the functions of Lua's API that need the stack alone.
 *
 * One command calls lua_type, lua_gettop and lua_settop dozens of times, and LuaJIT is a library that the compiler cannot
 * inline. So a file that includes this header gets the forms below under those names, also through lua_isnil, lua_pop and
 * their kin. They answer as LuaJIT does, and leave the rare cases to it. Depends on how LuaJIT lays out a state and its
 * values, which stack_check_layout proves. Private to script/.
 */
#ifndef SCRIPT_LANGUAGE_STACK_H
#define SCRIPT_LANGUAGE_STACK_H

#include <stdbool.h>
#include <stdint.h>

#include <lua.h>

/* The beginnings of LuaJIT's objects, as lj_obj.h has them where references have 64 bits. */
struct stack {
    uint64_t other[4];
    uint64_t *base; /* the value at 1; the function that runs is two below it */
    uint64_t *top;  /* behind the last value */
};

struct stack_userdata {
    uint64_t other[4];
    const void *metatable;
    uint64_t more;
    uint8_t bytes[];
};

struct stack_closure {
    uint64_t other[6];
    uint64_t upvalues[];
};

/* A value has its object's address in its low bits, and its tag, inverted, in the others. */
enum {
    STACK_ADDRESS_BITS = 47,
    STACK_NIL = 0,
    STACK_TEXT = 4,
    STACK_TABLE = 11,
    STACK_USERDATA = 12,
    STACK_NUMBER = 13 /* and all above */
};

static inline struct stack *stack_of(lua_State *L)
{
    return (struct stack *)L;
}

static inline uint32_t stack_tag(uint64_t value)
{
    return (uint32_t)(~value >> STACK_ADDRESS_BITS);
}

static inline void *stack_object(uint64_t value)
{
    return (void *)(uintptr_t)(value & ((UINT64_C(1) << STACK_ADDRESS_BITS) - 1));
}

static inline int stack_get_top(lua_State *L)
{
    return (int)(stack_of(L)->top - stack_of(L)->base);
}

static inline void stack_set_top(lua_State *L, int at)
{
    struct stack *stack = stack_of(L);
    if (at < 0)
        stack->top += at + 1;
    else if (at <= stack->top - stack->base)
        stack->top = stack->base + at;
    else
        lua_settop(L, at); /* the stack may have to grow */
}

__attribute__((always_inline)) static inline int stack_type(lua_State *L, int at)
{
    const struct stack *stack = stack_of(L);
    if (at <= LUA_REGISTRYINDEX)
        return lua_type(L, at);
    if (at > 0 && at > stack->top - stack->base)
        return LUA_TNONE;
    const uint32_t tag = stack_tag(at > 0 ? stack->base[at - 1] : stack->top[at]);
    return tag == STACK_NIL      ? LUA_TNIL
           : tag == STACK_TEXT   ? LUA_TSTRING
           : tag >= STACK_NUMBER ? LUA_TNUMBER
           : tag == STACK_TABLE  ? LUA_TTABLE
                                 : lua_type(L, at);
}

/* For a C function whose first upvalue is a metatable: returns the bytes of the userdata at 1 if it has this metatable,
 * else NULL. */
static inline void *stack_self(lua_State *L)
{
    const struct stack *stack = stack_of(L);
    if (stack->top == stack->base || stack_tag(stack->base[0]) != STACK_USERDATA)
        return NULL;
    struct stack_userdata *self = stack_object(stack->base[0]);
    const struct stack_closure *function = stack_object(stack->base[-2]);
    return self->metatable == stack_object(function->upvalues[0]) ? self->bytes : NULL;
}

/* Ends the process with one line and exit code 78, unless the functions above answer as this LuaJIT does [-0, +0]. Raises if
 * memory runs out. */
void stack_check_layout(lua_State *L);

#define lua_gettop(L)     stack_get_top(L)
#define lua_settop(L, at) stack_set_top(L, at)
#define lua_type(L, at)   stack_type(L, at)

#endif
