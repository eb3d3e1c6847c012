/* tools/test/row_copies.h - copies of rows that a command was given, changed, and did not put back. For
 * instrument.c. */
#ifndef TOOLS_TEST_ROW_COPIES_H
#define TOOLS_TEST_ROW_COPIES_H

#include "base/slice.h"

struct lua_State;
struct vm;

/* Watches copies from now on. */
void row_copies_open(struct vm *vm);

/* A call begins: its copies are watched unless it is a query. */
void row_copies_begin(struct vm *vm, bool querying);

/* The table at the top is the copy of a row that the call is given [-0, +0]. */
void row_copies_watch(struct lua_State *L, struct slice key, const char *map);

/* As vm_take_warning. There is at most one. */
const char *row_copies_take_warning(struct vm *vm);

/* Hooks of script/language/test_hooks.h. They do nothing while no copies are watched. */
void row_copies_end(struct vm *vm, bool refused);
uint64_t row_copies_mark(const struct vm *vm);
void row_copies_undo(struct vm *vm, uint64_t mark);
void row_copies_note_carried(struct lua_State *L, int at, const char *step);
void row_copies_report_carried(struct lua_State *L);
void row_copies_note_replaced(struct lua_State *L, const char *map);
void row_copies_note_write(struct vm *vm, struct slice key);
void row_copies_note_use(struct lua_State *L, int at);
void row_copies_note_nothing(struct lua_State *L, int function, struct slice key, const char *map);
void row_copies_note_line(struct lua_State *L, void *debug);
void row_copies_free(struct vm *vm);

#endif
