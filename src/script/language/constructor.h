/* script/language/constructor.h - keeps the field names of table constructors in a rewritten function.
 *
 * LuaJIT compiles `{ id = id, price = price }` to a copy of a constant table that already has a slot for each name. Older
 * versions omit those slots from a dump, because their values are nil. After script/language/rewrite.h, each such table would therefore
 * start empty and be resized several times. This file puts the names back, which changes no result and no cost.
 *
 * It also removes all other nil values in excess, because copying them would take time that the budget does not charge.
 */
#ifndef SCRIPT_LANGUAGE_CONSTRUCTOR_H
#define SCRIPT_LANGUAGE_CONSTRUCTOR_H

struct rewriting;

void constructor_rewrite(struct rewriting *rewriting);

#endif
