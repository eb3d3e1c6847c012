/* script/language/lua_state.c - see script/language/lua_state.h. */
#include "script/language/lua_state.h"

uint64_t runtime_version(lua_State *L)
{
    return vm_of(L)->runtime;
}

uint64_t runtime_declares(lua_State *L)
{
    return vm_of(L)->declare_rules;
}

bool runtime_by_contents(lua_State *L)
{
    return vm_of(L)->load_rules > RUNTIME_FIRST;
}

bool runtime_ordinary(lua_State *L)
{
    return vm_of(L)->load_rules >= 3;
}

/* An index's function and a flow must compute the same whenever they run. */
static void refuse_if_repeated(lua_State *L, const struct vm *vm, const char *what)
{
    if (vm->replaying)
        luaL_error(L, "a flow has no %s, because it is replayed; use flow.step, whose result is saved", what);
    if (vm->index_runs != NULL)
        luaL_error(L, "the function of an index has no %s: its keys follow from the row alone", what);
}

uint64_t vm_now_ms(lua_State *L)
{
    struct vm *vm = vm_of(L);
    refuse_if_repeated(L, vm, "time");
    vm->read_clock = true;
    return vm->entry.now_ms;
}

uint64_t vm_random_bits(lua_State *L)
{
    struct vm *vm = vm_of(L);
    refuse_if_repeated(L, vm, "random numbers");
    if (!vm->prng_seeded) {
        prng_seed(&vm->prng, vm->entry.seed);
        vm->prng_seeded = true;
    }
    return prng_next(&vm->prng);
}

double vm_random(lua_State *L)
{
    return (double)(vm_random_bits(L) >> 11) / 9007199254740992.0;
}
