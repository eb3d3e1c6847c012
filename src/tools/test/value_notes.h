/* tools/test/value_notes.h - notes about values that a service passes on. For instrument.c.
 *
 * They fail nothing. Each kind has its own slot, so that none hides another kind, or a warning of row_copies.c.
 */
#ifndef TOOLS_TEST_VALUE_NOTES_H
#define TOOLS_TEST_VALUE_NOTES_H

#include "script/language/test_hooks.h"

/* Takes notes from now on. The caller frees vm.value_notes. */
void value_notes_open(struct vm *vm);

/* Removes a note, and returns it; borrowed until the next call. NULL: there is none. */
const char *value_notes_take(struct vm *vm);

/* Hooks of script/language/test_hooks.h. They do nothing before value_notes_open. */
void value_notes_end(struct vm *vm, bool refused);
void value_notes_payload(struct lua_State *L, int at);
void value_notes_dropped(struct lua_State *L, const char *text);

#endif
