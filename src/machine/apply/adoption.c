/* machine/apply/adoption.c - see machine/apply/adoption.h. */
#include "machine/apply/adoption.h"

#include "machine/apply/run_entry.h"
#include "machine/machine_private.h"
#include "rows/host_rows.h"
#include "wire/pack.h"
#include "wire/user.h"

#define ADOPTED "adopted"

struct adopting {
    struct vm *vm;
    struct slice args;
    struct buffer answer; /* of the last hook; empty: none ran */
    enum vm_outcome outcome;
};

/* The data tells a client to discard the guest's credential. */
static enum vm_outcome refuse_adopted(struct buffer *result, const char *message)
{
    const struct pack_fields fields = pack_fields(result);
    pack_put_string(fields, "code", error_row(ERROR_DENIED)->name);
    pack_put_string(pack_fields(pack_put(fields, "data")), "credential", "adopted");
    pack_put_string(fields, "message", message);
    return VM_REFUSED;
}

static void tell_mount(void *context, const char *mount, const char *module, double version, struct hash128 hash)
{
    struct adopting *adopting = context;
    (void)module, (void)version, (void)hash;
    if (adopting->outcome == VM_OK)
        adopting->outcome = vm_login(adopting->vm, slice_text(mount), adopting->args, &adopting->answer);
}

enum vm_outcome adoption_apply(struct machine *machine, struct slice user, struct slice args, struct buffer *result)
{
    struct pack_reader reader = pack_reader_make(args);
    struct slice guest, owner;
    uint32_t count = 0;
    if (pack_read_array(&reader, &count) != STATUS_OK || count != 1 ||
        pack_read_text(&reader, &guest) != STATUS_OK || !user_is_guest(guest) || guest.size > USER_NAME_MAX ||
        !user_is_end_user(user) || user_is_guest(user))
        return machine_refuse(result, ERROR_DENIED, "only a user who has logged in can adopt, and only a guest");
    if (host_get(machine->tree, HOST_MEMBERSHIP, slice_text(ADOPTED), guest, &owner)) {
        if (!slice_equal(pack_text_of(owner), user))
            return refuse_adopted(result, "this guest has already logged in as another user");
        pack_boolean(result, true);
        return VM_OK;
    }
    if (machine->limits.state_bytes > 0 && tree_footprint(machine->tree) > machine->limits.state_bytes)
        return machine_refuse(result, ERROR_QUOTA, "the state is full (the limit state_bytes); try again later");
    struct adopting adopting = {.vm = machine->vm, .args = args, .outcome = VM_OK};
    const struct vm_mark mark = vm_savepoint(machine->vm);
    machine->running = slice_text("on_login");
    vm_mounts(machine->vm, tell_mount, &adopting);
    if (adopting.outcome != VM_OK) {
        vm_rollback(machine->vm, mark);
        buffer_append(result, adopting.answer.data, adopting.answer.size);
    } else if (adopting.answer.size == 0) {
        pack_boolean(result, false);
    } else {
        buffer_clear(&adopting.answer);
        pack_text(&adopting.answer, user);
        host_put(machine->tree, HOST_MEMBERSHIP, slice_text(ADOPTED), guest, buffer_slice(&adopting.answer));
        pack_boolean(result, true);
    }
    buffer_close(&adopting.answer);
    return adopting.outcome;
}

bool adoption_refuses(const struct machine *machine, struct slice user, struct buffer *result)
{
    struct slice owner;
    if (!user_is_guest(user) || !host_get(machine->tree, HOST_MEMBERSHIP, slice_text(ADOPTED), user, &owner))
        return false;
    (void)refuse_adopted(result, "this guest has logged in: use that login, or get a new guest credential");
    return true;
}
