/* script/language/test_hooks.h - what a host calls while a service is tried out, and never on a node: there
 * vm.test_hooks is NULL.
 *
 * tools/test/instrument.h has the functions. Nothing that a service sees may depend on them. Private to script/.
 */
#ifndef SCRIPT_LANGUAGE_TEST_HOOKS_H
#define SCRIPT_LANGUAGE_TEST_HOOKS_H

#include "base/slice.h"

struct lua_State;
struct map;
struct vm;
struct vm_mount;

struct test_hooks {
    /* A call begins, ends. `refused`: nothing that it did is left. */
    void (*begin)(struct vm *vm, bool querying);
    void (*end)(struct vm *vm, bool refused);

    /* A pcall begins: returns the argument of `undo`, which is called if the pcall failed and its changes are taken
     * back. */
    uint64_t (*mark)(const struct vm *vm);
    void (*undo)(struct vm *vm, uint64_t mark);

    /* The arguments of a call are on the stack from `first` to the top. */
    void (*take_arguments)(struct lua_State *L, int first);

    /* A row's value, at the top, goes to the service: the layout of its tables may change [-0, +0]. */
    void (*give_copy)(struct lua_State *L, struct slice key, const char *map);

    /* The table at `at` is the copy of a row that this step of a flow has returned. */
    void (*note_carried)(struct lua_State *L, int at, const char *step);

    /* A step or a flow has ended, so a change to such a copy can no longer be used. */
    void (*report_carried)(struct lua_State *L);

    /* ctx.db has written an open row. The table at the top has the row's former tables as keys: with 1 if the write has replaced
     * them, and otherwise with 0 [-0, +0]. */
    void (*note_replaced)(struct lua_State *L, const char *map);

    /* A row is written or removed. */
    void (*note_write)(struct vm *vm, struct slice key);

    /* The value at `at` goes into a row, an event, a timer, an answer, or the arguments of another call. For the
     * function of a step, that may be true of its upvalues. */
    void (*note_use)(struct lua_State *L, int at);

    /* The value at `at` has been encoded for a timer, a task or a flow, which gets a plain copy [-0, +0]. */
    void (*note_payload)(struct lua_State *L, int at);

    /* The function at `function` was given the row's copy by `update`, and gave nothing back, not even nil: the row is
     * removed. */
    void (*note_nothing)(struct lua_State *L, int function, struct slice key, const char *map);

    /* A command or query has returned a second result, which is dropped. `text` says where, and what to do. */
    void (*note_dropped)(struct lua_State *L, const char *text);

    /* A new line begins to run; `debug` is the hook's lua_Debug. Only if budget.lines is set. */
    void (*note_line)(struct lua_State *L, void *debug);

    /* The budget has charged a step of instructions or slow work, has passed budget.report_at, or has a fault. Raises nothing. */
    void (*note_spending)(struct lua_State *L);

    /* The vm ends; its Lua state is closed. */
    void (*free)(struct vm *vm);
};

#endif
