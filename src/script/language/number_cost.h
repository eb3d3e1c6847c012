/* script/language/number_cost.h - how long LuaJIT takes to convert between numbers and strings, for budget_charge_slow.
 *
 * LuaJIT converts with long arithmetic, so the time depends on the exponent: it reads "12" in 20 ns, and "1.5e300" in
 * 50,000 ns. The estimates use integer arithmetic only, so all replicas agree on them.
 */
#ifndef SCRIPT_LANGUAGE_NUMBER_COST_H
#define SCRIPT_LANGUAGE_NUMBER_COST_H

#include <stdint.h>

/* Returns the nanoseconds that reading a string as a number takes. */
uint64_t number_cost_read(const char *string);

/* Returns the most nanoseconds that tostring takes for a number of this magnitude. */
uint64_t number_cost_write(double number);

#endif
