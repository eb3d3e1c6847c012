/* script/host/hooks.c - calls what a module has beside commands and queries: init, timers, on_session_end. See
 * script/host/vm.h. */
#include "base/check.h"
#include "rows/host_rows.h"
#include "script/host/work.h"
#include "wire/error.h"
#include "wire/pack.h"

static const uint8_t no_args[1] = {0x90};

enum vm_outcome vm_init_variables(struct vm *vm, struct slice name, struct buffer *result)
{
    const size_t start = result->size;
    struct vm_mount *mount = vm_mount_find(vm, name);
    CHECK(mount != NULL);
    const enum vm_outcome outcome = vm_run_hook(vm, mount, mount->variables_ref, slice_make(no_args, 1), result);
    if (outcome == VM_OK)
        result->size = start;
    return outcome;
}

enum vm_outcome vm_init(struct vm *vm, struct slice name, struct buffer *result)
{
    const enum vm_outcome outcome = vm_init_variables(vm, name, result);
    return outcome == VM_OK ? vm_call_hook(vm, name, HOOK_init, slice_make(no_args, 1), result) : outcome;
}

/* A timer that has outlived its task's declaration has nothing left to do. */
static enum vm_outcome fire_internal(struct vm *vm, struct vm_mount *mount, struct slice name, struct slice args,
                                     struct buffer *result)
{
    const struct vm_timer *timer = work_find(mount, name);
    if (!slice_equal(name, slice_text("_failed"))) {
        mount->work_step[0] = 0;
        vm->met_full_state = false;
    }
    if (vm->limits.quota > 0 && vm->limits.quota < tree_user_bytes(vm->tree))
        vm->limits.quota = tree_user_bytes(vm->tree); /* `done` may use the space that its task frees */
    return vm_run_hook(vm, mount, timer != NULL ? timer->ref : LUA_NOREF, args, result);
}

enum vm_outcome vm_fire(struct vm *vm, struct slice mount_name, struct slice name, struct slice args,
                        struct buffer *result)
{
    struct vm_mount *mount = vm_mount_find(vm, mount_name);
    if (mount != NULL && name.size > 0 && name.data[0] == INTERNAL_MARK)
        return fire_internal(vm, mount, name, args, result);
    const struct vm_timer *timer = mount != NULL ? vm_timer_find(mount, name) : NULL;
    if (timer == NULL) {
        error_pack(result, ERROR_SCRIPT_ERROR, "the module has no such timer any more");
        return VM_REFUSED;
    }
    return vm_run_hook(vm, mount, timer->ref, args, result);
}

enum vm_outcome vm_fire_schedule(struct vm *vm, struct slice mount_name, struct slice name, uint64_t due_ms,
                                 struct buffer *result)
{
    const struct vm_mount *mount = vm_mount_find(vm, mount_name);
    const struct vm_timer *timer = mount != NULL ? vm_timer_find(mount, name) : NULL;
    const bool takes_due = timer != NULL && timer->takes_due;
    struct buffer args = {0};
    pack_array(&args, takes_due);
    if (takes_due)
        pack_u64(&args, due_ms);
    enum vm_outcome outcome = vm_fire(vm, mount_name, name, buffer_slice(&args), result);
    buffer_close(&args);
    return outcome;
}

enum vm_outcome vm_call_hook(struct vm *vm, struct slice name, enum hook hook, struct slice args,
                             struct buffer *result)
{
    struct vm_mount *mount = vm_mount_find(vm, name);
    CHECK(mount != NULL);
    return vm_run_hook(vm, mount, mount->hooks[hook], args, result);
}

enum vm_outcome vm_login(struct vm *vm, struct slice name, struct slice args, struct buffer *result)
{
    struct vm_mount *mount = vm_mount_find(vm, name);
    CHECK(mount != NULL);
    if (mount->hooks[HOOK_on_login] == LUA_NOREF)
        return VM_OK;
    buffer_clear(result);
    if (!mount->busy)
        return vm_run_hook(vm, mount, mount->hooks[HOOK_on_login], args, result);
    error_pack(result, ERROR_BUSY, "a service is being migrated; try again");
    return VM_REFUSED;
}
