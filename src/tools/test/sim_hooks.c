/* tools/test/sim_hooks.c - see tools/test/sim_hooks.h. Calls are made up in random_args.c. */
#include "tools/test/sim_hooks.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "script/host/vm_private.h"
#include "script/module/result_schema.h"
#include "wire/error.h"
#include "wire/pack.h"

/* Calls the invariant of the mount in progress: the value that it returns after false becomes an error; after nil too,
 * for that is how commands refuse. Stack: ctx [-1, +0] */
static int hold(lua_State *L)
{
    struct vm *vm = vm_of(L);
    struct frame frame = vm->frame;
    frame.function_ref = frame.mount->hooks[HOOK_invariant];
    vm_set_frame(vm, frame);
    lua_rawgeti(L, LUA_REGISTRYINDEX, vm->frame.function_ref);
    lua_insert(L, 1);
    lua_call(L, 1, 2);
    if (lua_toboolean(L, 1) || (lua_isnil(L, 1) && lua_isnil(L, 2)))
        return 0;
    lua_createtable(L, 0, 2);
    lua_pushliteral(L, "INVARIANT");
    lua_setfield(L, -2, "code");
    if (lua_isstring(L, 2))
        lua_pushvalue(L, 2);
    else
        lua_pushliteral(L, "it returned false");
    lua_setfield(L, -2, "message");
    return lua_error(L);
}

/* Makes what calls the invariant of the mount at 1. */
static int make_hold(lua_State *L)
{
    struct vm_mount *mount = lua_touserdata(L, 1);
    lua_pushcfunction(L, hold);
    mount->hold_ref = luaL_ref(L, LUA_REGISTRYINDEX);
    return 0;
}

/* False: there is no memory for it. */
static bool prepare(struct vm *vm, struct vm_mount *mount)
{
    if (mount->hold_ref != LUA_NOREF)
        return true;
    vm_collect(vm); /* what earlier calls left may fill the memory */
    const bool made = lua_cpcall(vm->L, make_hold, mount) == 0;
    lua_settop(vm->L, 0);
    return made;
}

static void say(struct buffer *why, const struct vm_mount *mount, struct slice error)
{
    struct slice code, message, data;
    char text[400];
    CHECK(error_unpack(error, &code, &message, &data) == STATUS_OK);
    bool plain = slice_equal(code, slice_text("INVARIANT")) || slice_equal(code, slice_text("SCRIPT_ERROR")) ||
                 slice_equal(code, slice_text("FAILED"));
    int size = snprintf(text, sizeof text, "the invariant of %s does not hold: %.*s%s%.*s", mount->name,
                        plain ? 0 : (int)code.size, (const char *)code.data, plain ? "" : ": ", (int)message.size,
                        (const char *)message.data);
    buffer_append(why, text, (size_t)size < sizeof text ? (size_t)size : sizeof text - 1);
}

bool vm_check_invariants(struct vm *vm, struct buffer *why)
{
    struct buffer result = {0};
    bool holds = true;
    for (struct vm_mount *mount = vm->mounts; mount != NULL && holds; mount = mount->next) {
        if (mount->hooks[HOOK_invariant] == LUA_NOREF || mount->busy)
            continue; /* during a migration its rows need not hold the invariant */
        buffer_clear(&result);
        enum vm_outcome outcome = prepare(vm, mount) ? vm_run(vm, mount, mount->hold_ref, &result) : VM_PARK;
        holds = outcome == VM_OK;
        if (outcome == VM_PARK)
            error_pack(&result, ERROR_SCRIPT_ERROR, "it needed more memory than a Lua state may have");
        if (!holds)
            say(why, mount, buffer_slice(&result));
    }
    buffer_close(&result);
    return holds;
}

/* Returns the task if it declares its result, and otherwise NULL. */
static const struct vm_task *find_task(const struct vm_mount *mount, struct slice name)
{
    for (size_t i = 0; mount != NULL && i < mount->typed_tasks_count; i++)
        if (slice_equal(slice_text(mount->typed_tasks[i].name), name) && mount->typed_tasks[i].result != NULL)
            return &mount->typed_tasks[i];
    return NULL;
}

static bool fits(const struct result_schema *schema, struct slice value, struct buffer *why)
{
    if (schema == NULL || result_schema_fits(schema, value, why))
        return true;
    buffer_append_text(why, schema->use == RESULT_OF_CALL ? "; correct the answer, or its declaration in `returns`"
                                                          : "; correct it, or the task's `result`");
    return false;
}

bool vm_check_result(struct vm *vm, struct slice mount, const char *task, struct slice result, struct buffer *why)
{
    const struct vm_task *typed = find_task(vm_mount_find(vm, mount), slice_text(task));
    return typed == NULL || fits(typed->result, result, why);
}

bool vm_check_answer(struct vm *vm, struct slice name, struct slice answer, struct buffer *why)
{
    const struct vm_function *function = vm_function_find(vm, name);
    return function == NULL || fits(function->returns, answer, why);
}

enum vm_outcome vm_workload(struct vm *vm, struct slice name, struct buffer *result)
{
    struct vm_mount *mount = vm_mount_find(vm, name);
    CHECK(mount != NULL);
    CHECK(mount->hooks[HOOK_workload] != LUA_NOREF);
    CHECK(vm->entry.client > 0);
    return vm_run(vm, mount, mount->hooks[HOOK_workload], result);
}

enum vm_outcome vm_simulate(struct vm *vm, struct slice mount, const char *task, struct slice input,
                            struct buffer *result)
{
    const struct vm_task *typed = find_task(vm_mount_find(vm, mount), slice_text(task));
    struct buffer args = {0}, why = {0};
    CHECK(vm->entry.client > 0 && result->size == 0);
    if (typed != NULL && !typed->simulates) {
        vm_random_result(typed->result, vm->entry.seed, result);
        return VM_OK;
    }
    pack_array(&args, input.size > 0 ? 2 : 1);
    pack_name(&args, task);
    buffer_append(&args, input.data, input.size);
    enum vm_outcome outcome = vm_fire(vm, mount, slice_text("_simulate"), buffer_slice(&args), result);
    if (outcome == VM_OK && !vm_check_result(vm, mount, task, buffer_slice(result), &why)) {
        buffer_clear(result);
        buffer_append_byte(&why, 0);
        error_pack(result, ERROR_SCRIPT_ERROR, (const char *)why.data);
        outcome = VM_REFUSED;
    }
    buffer_close(&why);
    buffer_close(&args);
    return outcome;
}

void vm_tell_flow_errors(struct vm *vm,
                         void (*tell)(void *context, const char *mount, struct slice flow, struct slice code),
                         void *context)
{
    vm->upcalls.flow_error = tell;
    vm->upcalls.flow_error_context = context;
}
