/* script/host/ctx_life.c - see script/host/ctx_life.h. */
#include "script/host/ctx_life.h"

#include <stdio.h>

#include "script/host/vm_private.h"
#include "script/language/identity.h"

void vm_set_ctx_reading(struct vm *vm, enum ctx_reading reading)
{
    vm->ctx_reading = reading;
    vm->ended_ctx = vm->used_ended_ctx = false;
}

bool vm_used_ended_ctx(const struct vm *vm)
{
    return vm->used_ended_ctx;
}

int ctx_refuse_ended(lua_State *L)
{
    struct vm *vm = vm_of(L);
    vm->used_ended_ctx = vm->ended_ctx;
    if (vm->used_ended_ctx && vm->ctx_reading == CTX_UNKNOWN) {
        snprintf(vm->why, sizeof vm->why, "the entry has two possible outcomes");
        vm->starved = false;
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

/* The new table is made first, because there may be no memory for it. */
static void replace(lua_State *L, const struct vm_ctx *ctx)
{
    ctx_push_new(L, ctx);
    ctx_end(L, ctx);
    lua_rawseti(L, LUA_REGISTRYINDEX, ctx->ref);
}

/* In CTX_REPLAYED, a serial is that of the entry in which 0.4.0 made the ctx, or 0. Otherwise it is that of its last use. */
static void read_as_old_version(lua_State *L, struct vm *vm, struct vm_ctx *ctx, struct vm_ctx *other)
{
    const bool is_replayed = vm->ctx_reading == CTX_REPLAYED;
    if (is_replayed && ctx->serial != 0)
        return;
    if (is_replayed ? other->serial != 0 && other->serial != vm->serial : other->serial == vm->serial) {
        replace(L, other);
        vm->ended_ctx = true;
        other->serial = is_replayed ? 0 : vm->serial;
    }
    ctx->serial = vm->serial;
}

void ctx_renew(lua_State *L, struct vm_mount *mount, bool query)
{
    struct vm *vm = vm_of(L);
    struct vm_ctx *ctx = &mount->ctx[query];
    struct vm_ctx *other = &mount->ctx[!query];
    if (mount->holds <= HOLDS_RESTORED) {
        read_as_old_version(L, vm, ctx, other);
        return;
    }
    replace(L, ctx);
    if (other->serial != 0 && other->serial != vm->serial)
        ctx_end(L, other);
    ctx->serial = vm->serial;
}

void ctx_note_fresh(const struct vm *vm, struct vm_mount *mount)
{
    if (mount->holds <= HOLDS_RESTORED && (vm->ctx_reading == CTX_ENDS || vm->ctx_reading == CTX_UNKNOWN))
        mount->ctx[0].serial = mount->ctx[1].serial = vm->serial;
}
