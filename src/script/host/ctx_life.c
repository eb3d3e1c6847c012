/* script/host/ctx_life.c - makes a ctx, and ends one.
 *
 * A mount has two: one for commands, and one for queries. They are made when the module loads, and serve all entries until it is
 * replaced. Old runtimes end them earlier (script/old/ctx_reading.h).
 */
#include "script/host/vm_private.h"
#include "script/language/identity.h"

int ctx_refuse_ended(lua_State *L)
{
    struct vm *vm = vm_of(L);
    vm->used_ended_ctx = vm->ended_ctx;
    if (vm->used_ended_ctx && vm->ctx_reading == CTX_UNKNOWN) {
        vm_set_why(vm, false, "the entry has two possible outcomes");
        budget_out_of_memory(L); /* the fault that parks, and that no pcall catches */
    }
    return luaL_error(
        L, "this ctx belongs to an entry that has ended: use the one that your function is given, and keep none");
}

void ctx_push_new(lua_State *L, const struct vm_ctx *ctx)
{
    lua_createtable(L, 0, 0);
    identity_set((void *)(uintptr_t)lua_topointer(L, -1), IDENTITY_LOAD); /* it may outlive this call */
    vm_push_ref(L, vm_of(L), ctx->meta_ref);
    lua_setmetatable(L, -2);
}

void ctx_end(lua_State *L, const struct vm_ctx *ctx)
{
    vm_push_ref(L, vm_of(L), ctx->ref);
    vm_push_ref(L, vm_of(L), vm_of(L)->stale_ref);
    lua_setmetatable(L, -2);
    lua_pop(L, 1);
}
