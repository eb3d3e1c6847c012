/* script/host/open_rows.h - the rows that a call has as Lua tables, through ctx.state.
 *
 * A row whose value is a table is *open* from its first use until the call ends: each use gives the same table. An assignment
 * goes to the tree at once, so the tree always has the right keys. A change inside an open table is found by comparing it with a copy
 * (script/language/deep_copy.h), and is stored before ctx.db uses its map, and when the service's function returns. A write by
 * ctx.db changes the open table in place (script/host/row_merge.h).
 *
 * pcall stores nothing, because a row may be incomplete at that point. It takes new copies of the rows that have changed, and a journal
 * leads back to those. Private to script/.
 */
#ifndef SCRIPT_HOST_OPEN_ROWS_H
#define SCRIPT_HOST_OPEN_ROWS_H

#include "script/host/map.h"

/* A map or a variable of ctx.state. It is a userdata, whose environment keeps its strings and its class alive. */
struct state_member {
    struct map map;   /* for a variable, the map `vars` */
    const char *path; /* "ctx.state.players" */
    struct vm_mount *mount;
    struct slice initial; /* the packed value of a variable without a row, which may be nil; empty for a map */
    uint64_t class;       /* the metatable of its rows, as stack_value gives it; nil if there is none */
};

static inline struct use state_member_use(struct vm *vm, const struct state_member *member)
{
    return (struct use){.vm = vm, .map = &member->map, .method = "put", .member = member};
}

/* For vm.map_hooks. */
extern const struct map_hooks open_rows_hooks;

/* Pushes the value of the row with the key in the vm's scratch, or nil [-0, +1]. */
void open_rows_read(lua_State *L, const struct state_member *member);

/* Assigns the value at `at` to the row with the key at `key`. nil removes the row. Its expiry stays as it is [-0, +0]. */
void open_rows_assign(lua_State *L, const struct state_member *member, int key, int at);

/* The functions below are only needed while vm.open_count is above 0. */

/* A function has returned: stores the changed rows of its mount, or all if `mount` is NULL. In a query, a change is an error. */
void open_rows_finish(lua_State *L, const struct vm_mount *mount);

/* Whether this call has opened a row of the mount. */
bool open_rows_are_of(const struct vm *vm, const struct vm_mount *mount);

/* Pushes a table whose keys are the tables of all open rows [-0, +1]. */
void open_rows_push_tables(lua_State *L);

struct open_mark {
    uint32_t epoch;
    uint32_t changes;
};

/* Returns the point to which open_rows_rollback leads back. Without open rows, a zeroed mark does the same. */
struct open_mark open_rows_savepoint(lua_State *L);

/* Call it after the tree has been rolled back. */
void open_rows_rollback(lua_State *L, struct open_mark mark);

/* Forgets all open rows, and stores nothing. Raises nothing. */
void open_rows_clear(struct vm *vm);

/* Accepts NULL. */
void open_rows_free(struct open_rows *open);

#endif
