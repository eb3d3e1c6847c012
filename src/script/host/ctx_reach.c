/* script/host/ctx_reach.c - which services ctx.call may reach: those that the deployer of the calling code could use.
 *
 * The limit of every mount in the chain of open calls applies, so code cannot get further by way of another service. The limits are
 * read from the state at each call (rows/roles.h). They therefore need no reloading after a rollback or a snapshot. Private to script/.
 */
#include "rows/roles.h"
#include "script/host/vm_private.h"
#include "script/language/errors.h"

enum { CHARGE_CALLER = 4, ROLES_BYTES_PER_UNIT = 4 };

static bool may_call(lua_State *L, struct vm *vm, const struct vm_mount *caller, struct slice mount,
                     enum access_role role)
{
    struct slice roles;
    if (slice_equal(slice_text(caller->name), mount))
        return true;
    roles_reach_key(&vm->key, slice_text(caller->name));
    const struct slice key = buffer_slice(&vm->key);
    if (!(vm->rows.view != NULL ? view_get(vm->rows.view, key, &roles) : tree_get(vm->tree, key, &roles)))
        return true;
    const bool may = roles_find(roles, mount) >= role;
    budget_charge_more(L, roles.size / ROLES_BYTES_PER_UNIT);
    return may;
}

void ctx_check_reach(lua_State *L, struct slice name, const struct vm_function *function)
{
    struct vm *vm = vm_of(L);
    const struct slice mount = roles_mount_of(name);
    const enum access_role role = function != NULL && function->kind == VM_COMMAND ? ACCESS_WRITE : ACCESS_READ;
    vm->callers[vm->calls_open - 1] = vm->current;
    for (uint32_t i = 0; i < vm->calls_open; i++) {
        const struct vm_mount *caller = vm->callers[i];
        if (i > 0 && caller == vm->callers[i - 1])
            continue;
        if (i > 0)
            budget_charge_more(L, CHARGE_CALLER);
        if (!may_call(L, vm, caller, mount, role))
            fail(L, "DENIED",
                 "ctx.call: %s: the client that deployed %s had no role for this call; deploy a new version of %s "
                 "with a token that has it (tidelock help security)",
                 lua_tostring(L, 1), caller->name, caller->name);
    }
}
