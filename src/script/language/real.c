/* script/language/real.c - see script/language/real.h. */
#include "script/language/real.h"

#include <float.h>
#include <math.h>

#include <mpfr.h>

#include "base/check.h"
#include "script/language/errors.h"
#include "script/language/lib_string.h"
#include "script/language/lua_state.h"

enum { CHARGE_FAST = 4, CHARGE_POWER = 500, CHARGE_ATAN2 = 280, CHARGE_LOG = 140, CHARGE_LOG_BASE = 420 };

/* The most factors of a power that are multiplied one by one. */
enum { FACTORS_MAX = 64 };

/* The precision of the two logarithms whose quotient is log(x, base). There are only 2^128 pairs of arguments, so no
 * quotient is expected to lie close enough to a rounding boundary to need more. Each step is exactly specified, so replicas
 * would agree even then. */
enum { QUOTIENT_BITS = 256 };

typedef int unary_function(mpfr_ptr result, mpfr_srcptr x, mpfr_rnd_t rounding);
typedef int binary_function(mpfr_ptr result, mpfr_srcptr x, mpfr_srcptr y, mpfr_rnd_t rounding);

/* --- rounding ----------------------------------------------------------------------------------------------------------- */

/* Returns unary(x) or, if that is NULL, binary(x, y). With the exponent range of a double, MPFR overflows where a double
 * does, and rounds a subnormal result only once. The range belongs to the thread, which may have other users of MPFR. */
static double evaluate(unary_function *unary, binary_function *binary, double x, double y)
{
    MPFR_DECL_INIT(first, DBL_MANT_DIG);
    MPFR_DECL_INIT(second, DBL_MANT_DIG);
    MPFR_DECL_INIT(result, DBL_MANT_DIG);
    const mpfr_exp_t least = mpfr_get_emin();
    const mpfr_exp_t most = mpfr_get_emax();
    mpfr_set_emin(DBL_MIN_EXP - DBL_MANT_DIG + 1);
    mpfr_set_emax(DBL_MAX_EXP);
    mpfr_set_d(first, x, MPFR_RNDN);
    mpfr_set_d(second, y, MPFR_RNDN);
    const int direction =
        unary != NULL ? unary(result, first, MPFR_RNDN) : binary(result, first, second, MPFR_RNDN);
    mpfr_subnormalize(result, direction, MPFR_RNDN);
    const double rounded = mpfr_get_d(result, MPFR_RNDN);
    mpfr_set_emin(least);
    mpfr_set_emax(most);
    return rounded;
}

void real_end_thread(void)
{
    mpfr_free_cache2(MPFR_FREE_LOCAL_CACHE);
}

/* --- powers ------------------------------------------------------------------------------------------------------------- */

/* Computes x^count for a count of at least 1, unless a product would be rounded. */
static bool multiply_exactly(double x, int count, double *product)
{
    for (*product = x; count > 1; count--) {
        const double next = *product * x;
        if (fabs(next) < 0x1p-900 || fma(*product, x, -next) != 0) /* the error of a tiny product may underflow */
            return false;
        *product = next;
    }
    return true;
}

/* IEEE 754 rounds a product, a quotient and a square root correctly, so the last step may be inexact. */
bool real_power_fast(double x, double y, double *result)
{
    const bool whole = fabs(y) <= 2 * DBL_MAX_EXP && y == (int)y;
    double exact = 0;
    if (y == 0 || y == 1)
        *result = y == 0 ? 1 : x;
    else if (y == 0.5 && x > 0)
        *result = sqrt(x);
    else if (whole && x == 2)
        *result = ldexp(1, (int)y);
    else if (whole && fabs(y) <= FACTORS_MAX && multiply_exactly(x, y > 0 ? (int)y - 1 : (int)-y, &exact))
        *result = y > 0 ? exact * x : 1 / exact;
    else
        return false;
    return true;
}

double real_power(lua_State *L, double x, double y)
{
    double result = 0;
    if (real_power_fast(x, y, &result)) {
        budget_charge(L, CHARGE_FAST + (x == 2 ? 0 : (uint64_t)fabs(y) / 4));
        return result;
    }
    budget_charge(L, CHARGE_POWER);
    return evaluate(NULL, mpfr_pow, x, y);
}

/* --- the library -------------------------------------------------------------------------------------------------------- */

static int push(lua_State *L, double number)
{
    lua_pushnumber(L, number);
    return 1;
}

static int push_unary(lua_State *L, unary_function *function, uint64_t units)
{
    const double x = text_number(L, 1);
    budget_charge(L, units);
    return push(L, evaluate(function, NULL, x, 0));
}

#define UNARY(name, units)                                                                                         \
    static int math_##name(lua_State *L)                                                                           \
    {                                                                                                              \
        return push_unary(L, mpfr_##name, units);                                                                  \
    }

UNARY(acos, 120)
UNARY(asin, 120)
UNARY(atan, 120)
UNARY(cos, 140)
UNARY(cosh, 100)
UNARY(exp, 100)
UNARY(log10, 240)
UNARY(sin, 240)
UNARY(sinh, 100)
UNARY(tan, 260)
UNARY(tanh, 100)

static int math_atan2(lua_State *L)
{
    const double y = text_number(L, 1);
    const double x = text_number(L, 2);
    budget_charge(L, CHARGE_ATAN2);
    return push(L, evaluate(NULL, mpfr_atan2, y, x));
}

static int log_to_base(mpfr_ptr result, mpfr_srcptr x, mpfr_srcptr base, mpfr_rnd_t rounding)
{
    MPFR_DECL_INIT(dividend, QUOTIENT_BITS);
    MPFR_DECL_INIT(divisor, QUOTIENT_BITS);
    mpfr_log(dividend, x, rounding);
    mpfr_log(divisor, base, rounding);
    return mpfr_div(result, dividend, divisor, rounding);
}

static int math_log(lua_State *L)
{
    if (lua_isnoneornil(L, 2))
        return push_unary(L, mpfr_log, CHARGE_LOG);
    const double x = text_number(L, 1);
    const double base = text_number(L, 2);
    budget_charge(L, CHARGE_LOG_BASE);
    return push(L, evaluate(NULL, log_to_base, x, base));
}

static int math_pow(lua_State *L)
{
    const double x = text_number(L, 1);
    return push(L, real_power(L, x, text_number(L, 2)));
}

/* One multiplication each, as in LuaJIT. */
static int math_deg(lua_State *L)
{
    return push(L, text_number(L, 1) * (180 / M_PI));
}

static int math_rad(lua_State *L)
{
    return push(L, text_number(L, 1) * (M_PI / 180));
}

void real_open(lua_State *L)
{
    static const luaL_Reg functions[] = {{"math.acos", math_acos},
                                         {"math.asin", math_asin},
                                         {"math.atan", math_atan},
                                         {"math.atan2", math_atan2},
                                         {"math.cos", math_cos},
                                         {"math.cosh", math_cosh},
                                         {"math.deg", math_deg},
                                         {"math.exp", math_exp},
                                         {"math.log", math_log},
                                         {"math.log10", math_log10},
                                         {"math.pow", math_pow},
                                         {"math.rad", math_rad},
                                         {"math.sin", math_sin},
                                         {"math.sinh", math_sinh},
                                         {"math.tan", math_tan},
                                         {"math.tanh", math_tanh},
                                         {NULL, NULL}};
    CHECK(mpfr_buildopt_tls_p()); /* otherwise threads would share the exponent range and the caches */
    fail_open(L, functions);
    lua_getfield(L, -1, "fmod");
    lua_setfield(L, -2, "mod");
}
