/* script/host/ctx_reach.c - which services ctx.call may reach: those that the deployer of the calling code could use.
 *
 * The limit of every mount in the chain of open calls applies, so code cannot get further by way of another service. The limits are
 * read from the state at each call (rows/roles.h). They therefore need no reloading after a rollback or a snapshot. Private to script/.
 */
#include "rows/roles.h"
#include "script/host/open_rows.h"
#include "script/language/errors.h"
#include "script/language/value.h"

enum { CHARGE_CALLER = 4, ROLES_BYTES_PER_UNIT = 4, VALUE_BYTES_PER_UNIT = 16 };

/* False: the mount has no limit. */
static bool find_reach(struct vm *vm, const struct vm_mount *mount, struct slice *roles)
{
    roles_reach_key(&vm->key, slice_text(mount->name));
    const struct slice key = buffer_slice(&vm->key);
    return vm->rows.view != NULL ? view_get(vm->rows.view, key, roles) : tree_get(vm->tree, key, roles);
}

static bool may_call(lua_State *L, struct vm *vm, const struct vm_mount *caller, struct slice mount,
                     enum access_role role)
{
    struct slice roles;
    if (slice_equal(slice_text(caller->name), mount) || !find_reach(vm, caller, &roles))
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
    vm->callers[vm->frame.depth - 1] = vm->frame.mount;
    for (uint32_t i = 0; i < vm->frame.depth; i++) {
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

const char *ctx_copy_from_limited(lua_State *L, const struct vm_mount *from)
{
    struct vm *vm = vm_of(L);
    struct slice bytes;
    size_t size = 0;
    if (runtime_version(L) < 3 || from == NULL || from == vm->frame.mount || lua_isnil(L, -1) ||
        lua_isboolean(L, -1) || lua_isstring(L, -1) ||
        !(find_reach(vm, from, &bytes) || open_rows_are_of(vm, from)))
        return NULL;
    luaL_checkstack(L, 4, "too deep");
    buffer_clear(&vm->value);
    const char *why = value_pack_within(L, lua_gettop(L), &vm->value, vm->limits.answer_bytes, &size);
    if (why != NULL)
        return why;
    if (size > vm->limits.answer_bytes)
        return lua_pushfstring(L, "more than %d bytes (the limit answer_bytes)", (int)vm->limits.answer_bytes);
    budget_charge_more(L, size / VALUE_BYTES_PER_UNIT);
    value_push_row(L, buffer_slice(&vm->value));
    lua_replace(L, -2);
    return NULL;
}
