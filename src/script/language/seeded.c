/* script/language/seeded.c - see script/language/seeded.h. */
#include "script/language/seeded.h"

#include <string.h>

#include "script/language/lib_string.h"
#include "script/language/lua_state.h"

enum { WORDS = 4, WARM_UP = 10, CHARGE_SEED = 2 };

/* L'Ecuyer's combined Tausworthe generator with period 2^223: the degree and the two shifts of each component. */
static const struct {
    int k, q, s;
} components[WORDS] = {{63, 31, 18}, {58, 19, 28}, {55, 24, 7}, {47, 21, 8}};

static uint64_t step(struct seeded *seeded)
{
    uint64_t bits = 0;
    for (int i = 0; i < WORDS; i++) {
        const uint64_t word = seeded->words[i];
        const uint64_t feedback = ((word << components[i].q) ^ word) >> (components[i].k - components[i].s);
        seeded->words[i] = feedback ^ ((word & (UINT64_MAX << (64 - components[i].k))) << components[i].s);
        bits ^= seeded->words[i];
    }
    return bits;
}

static struct seeded *current(struct vm *vm)
{
    return frame_is_in(&vm->frame, IN_FLOW) ? &vm->flow_seeded : &vm->seeded[vm->frame.depth];
}

int seeded_set(lua_State *L)
{
    struct vm *vm = vm_of(L);
    struct seeded *seeded = current(vm);
    if (frame_is_in(&vm->frame, IN_INDEX))
        return 0; /* its math.random raises */
    budget_charge(L, CHARGE_SEED);
    text_charge_digits(L, 1);
    double seed = lua_tonumber(L, 1);
    seeded->on = lua_isnumber(L, 1) && seed == seed; /* the bits of a NaN differ between machines */
    for (int i = 0; i < WORDS; i++) {
        const uint64_t least = UINT64_C(1) << (64 - components[i].k);
        seed = seed * 3.14159265358979323846 + 2.7182818284590452354;
        memcpy(&seeded->words[i], &seed, sizeof seed);
        seeded->words[i] += seeded->words[i] < least ? least : 0;
    }
    for (int i = 0; i < WARM_UP; i++)
        (void)step(seeded);
    return 0;
}

double seeded_draw(lua_State *L)
{
    struct vm *vm = vm_of(L);
    struct seeded *seeded = current(vm);
    if (!seeded->on || frame_is_in(&vm->frame, IN_INDEX))
        return vm_random(L);
    return (double)(step(seeded) & (UINT64_MAX >> 12)) * 0x1p-52;
}
