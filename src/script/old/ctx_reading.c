/* script/old/ctx_reading.c - see script/old/ctx_reading.h. */
#include "script/old/ctx_reading.h"

#include "script/host/vm_private.h"

void vm_set_ctx_reading(struct vm *vm, enum ctx_reading reading)
{
    vm->ctx_reading = reading;
    vm->reading_began = reading != CTX_LASTS ? vm->serial : 0;
    vm->ended_ctx = vm->used_ended_ctx = false;
}

bool vm_used_ended_ctx(const struct vm *vm)
{
    return vm->used_ended_ctx;
}

/* The new table is made first, because there may be no memory for it. */
static void replace(lua_State *L, const struct vm_ctx *ctx)
{
    ctx_push_new(L, ctx);
    ctx_end(L, ctx);
    lua_rawseti(L, LUA_REGISTRYINDEX, ctx->ref);
}

/* Follows 0.4.0, where a serial was that of the call which had made the ctx, or 0. The two readings that assume a history
 * take the only one in which a ctx can end: the ctx that the entry uses first is from an earlier entry, and the other is not made yet. */
static void read_as_old_version(lua_State *L, struct vm_mount *mount, struct vm_ctx *ctx, struct vm_ctx *other)
{
    struct vm *vm = vm_of(L);
    if (vm->ctx_reading != CTX_REPLAYED && mount->ctx_known_in <= vm->reading_began) {
        mount->ctx_known_in = vm->serial;
        ctx->serial = UINT64_MAX;
        other->serial = 0;
    }
    if (ctx->serial != 0)
        return;
    if (other->serial != 0 && other->serial != vm->serial) {
        replace(L, other);
        other->serial = 0;
        vm->ended_ctx = true;
    }
    ctx->serial = vm->serial;
}

void ctx_renew(lua_State *L, struct vm_mount *mount, bool query)
{
    struct vm *vm = vm_of(L);
    struct vm_ctx *ctx = &mount->ctx[query];
    struct vm_ctx *other = &mount->ctx[!query];
    if (mount->holds <= HOLDS_RESTORED) {
        read_as_old_version(L, mount, ctx, other);
        return;
    }
    replace(L, ctx);
    if (other->serial != 0 && other->serial != vm->serial)
        ctx_end(L, other);
    ctx->serial = vm->serial;
}
