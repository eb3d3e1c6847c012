/* script/old/prices.h - the sizes by which runtimes 2 and 3 price table constructors.
 *
 * 0.3.0 took them from LuaJIT's dump of the constant table that a constructor copies. Debian 12's dump lists the fields with
 * constant values. Debian 13's also lists computed fields, and `field = nil` unless its slot was reused. Neither dump can be
 * derived from the other, so this file reads the fields from the source and fills a table as those two parsers do.
 */
#ifndef SCRIPT_OLD_PRICES_H
#define SCRIPT_OLD_PRICES_H

#include "base/slice.h"
#include "script/old/dialect.h"

/* Appends a uint32_t for each constructor, in the order of a dump's instructions. The source must have compiled. */
void old_prices_find(struct slice source, enum dialect dialect, struct buffer *sizes);

#endif
