/* machine/apply/due.c - see machine/apply/due.h. */
#include "machine/apply/due.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/hook_report.h"
#include "machine/apply/failed_timers.h"
#include "machine/apply/pending_timers.h"
#include "machine/apply/run_entry.h"
#include "rows/host_rows.h"
#include "machine/machine_private.h"
#include "machine/apply/schedule.h"
#include "machine/apply/session.h"
#include "machine/apply/sweep.h"
#include "rows/deadlines.h"
#include "rows/flow_histories.h"
#include "rows/row_text.h"
#include "state/tree.h"
#include "wire/pack.h"

/* --- what is due ------------------------------------------------------------------------------------------------------ */

struct firing {
    struct slice mount; /* of a timer */
    struct slice name;
    struct slice args;
    uint64_t freed;   /* the footprint of its row: a timer can arm itself again in a full state */
    struct slice key; /* of a row */
    struct slice value;
    const char *old_map;                /* which `mount` had; NULL: the row's map is there */
    const struct failed_timer *timer;   /* in run_or_keep */
    char text[FAILED_TIMER_NAME_BYTES]; /* name_timer's result, once it has run */
};

static enum vm_outcome call_timer(struct vm *vm, const void *context, struct buffer *result)
{
    const struct firing *firing = context;
    vm_allow_growth(vm, firing->freed);
    return vm_fire(vm, firing->mount, firing->name, firing->args, result);
}

static enum vm_outcome call_expire(struct vm *vm, const void *context, struct buffer *result)
{
    const struct firing *firing = context;
    if (firing->old_map != NULL)
        return vm_expire_old(vm, firing->mount, firing->old_map, firing->key, firing->value, result);
    return vm_expire(vm, firing->key, firing->value, result);
}

static void report_timer(const struct firing *firing)
{
    struct pack_reader reader = pack_reader_make(firing->args);
    uint32_t count = 0;
    STACK_BUFFER(args);
    if (!hook_reports_have_room(REPORT_TIMER) || pack_read_array(&reader, &count) != STATUS_OK)
        count = 0;
    for (uint32_t i = 0; i < count && args.size < REPORT_TEXT_BYTES; i++) {
        buffer_append_text(&args, i > 0 ? ", " : "");
        row_text_value(&args, pack_own_next(&reader));
    }
    hook_report(REPORT_TIMER, "timer %s.%s(%s) fires", REPORT_TEXT(firing->mount), REPORT_TEXT(firing->name),
                REPORT_TEXT(args));
    buffer_close(&args);
}

/* Calls a timer or a schedule, or retries a hook. */
static enum vm_outcome call_by_kind(struct vm *vm, const void *context, struct buffer *result)
{
    const struct firing *firing = context;
    const struct failed_timer *timer = firing->timer;
    struct pack_reader args = pack_reader_make(timer->args);
    if (hook_reports != NULL)
        report_timer(firing);
    vm_allow_growth(vm, firing->freed);
    if (timer->kind == DEADLINE_TIMER)
        return vm_fire(vm, timer->mount, timer->name, timer->args, result);
    if (timer->kind == DEADLINE_SCHEDULE) {
        uint64_t due_ms = 0;
        CHECK(pack_read_array(&args, &(uint32_t){0}) == STATUS_OK && pack_read_u64(&args, &due_ms) == STATUS_OK);
        return vm_fire_schedule(vm, timer->mount, timer->name, due_ms, result);
    }
    if (!vm_has_hook(vm, timer->mount, timer->kind == DEADLINE_ROW ? HOOK_on_expire : HOOK_on_session_end))
        return machine_refuse(result, ERROR_SCRIPT_ERROR, "the module has no such hook any more");
    if (timer->kind == DEADLINE_SESSION)
        return vm_call_hook(vm, timer->mount, HOOK_on_session_end, timer->args, result);
    char map[HOST_TEXT_BYTES];
    snprintf(map, sizeof map, "%.*s", (int)timer->name.size, (const char *)timer->name.data);
    const struct slice key = pack_text_of(pack_own_next(&args));
    const struct slice value = pack_text_of(pack_own_next(&args));
    return vm_mount_of_row(vm, key).size > 0 ? vm_expire(vm, key, value, result)
                                             : vm_expire_old(vm, timer->mount, map, key, value, result);
}

/* Names a timer for people. An internal one is named by the service's function that it runs. The last word begins with the mount. */
static void name_timer(const struct firing *firing, char *text, size_t size)
{
    const int mount_size = (int)firing->mount.size;
    const char *mount = (const char *)firing->mount.data;
    const char *name = (const char *)firing->name.data;
    const char *dot = memchr(name, '.', firing->name.size);
    if (firing->name.size == 0 || name[0] != INTERNAL_MARK)
        snprintf(text, size, "the timer %.*s.%.*s", mount_size, mount, (int)firing->name.size, name);
    else if (dot == NULL)
        snprintf(text, size, "the tasks and flows of %.*s", mount_size, mount);
    else /* _done.TASK or _flow.FLOW */
        snprintf(text, size, "%s %.*s%.*s", name[1] == 'd' ? "done of the task" : "the flow", mount_size, mount,
                 (int)(name + firing->name.size - dot), dot);
}

static enum vm_outcome run_timer(struct machine *machine, struct firing *firing, machine_part *call,
                                 struct buffer *error)
{
    if (machine->part_runs != NULL)
        machine->part_runs(machine->part_context, firing->mount, firing->name);
    if (firing->text[0] == 0)
        name_timer(firing, firing->text, sizeof firing->text);
    if (machine->changes != NULL)
        machine->change_hooks->note_args(machine, firing->args);
    const enum vm_outcome outcome = machine_try_part(machine, firing->text, call, firing, error);
    if (machine->changes != NULL)
        machine->change_hooks->note_args(machine, (struct slice){0});
    return outcome;
}

/* Runs a function of the service, and keeps `timer` if that fails or is skipped. */
static enum vm_outcome run_or_keep(struct machine *machine, struct firing firing, bool skipped,
                                   struct failed_timer timer)
{
    struct buffer error = {0};
    firing.timer = &timer;
    firing.mount = timer.mount;
    firing.name = failed_timer_function(&timer);
    firing.args = timer.kind == DEADLINE_TIMER ? timer.args : (struct slice){0};
    if (timer.kind == DEADLINE_ROW || timer.kind == DEADLINE_SESSION)
        failed_timer_name(&timer, firing.text, sizeof firing.text);
    const enum vm_outcome outcome = skipped ? VM_OK : run_timer(machine, &firing, call_by_kind, &error);
    if (skipped)
        machine_say_skipped(&error);
    timer.error = buffer_slice(&error);
    failed_timers_keep(machine, &timer);
    buffer_close(&error);
    return outcome;
}

/* The failed timer may have been cancelled since, or another retry may have succeeded. */
static enum vm_outcome fire_retry(struct machine *machine, const struct deadline *due, struct firing *firing,
                                  bool skipped)
{
    struct failed_timer timer = {.mount = firing->mount, .id = due->id};
    const uint64_t footprint = tree_footprint(machine->tree);
    if (!failed_timers_take(machine, &timer))
        return VM_OK;
    firing->freed += footprint - tree_footprint(machine->tree);
    return run_or_keep(machine, *firing, skipped, timer);
}

/* A failed internal timer is not dropped: the library gets its name, error and arguments, and keeps the work. */
static enum vm_outcome fire_internal(struct machine *machine, struct firing *firing, bool skipped)
{
    struct buffer error = {0};
    struct buffer args = {0};
    struct slice code, message, data;
    enum vm_outcome outcome = skipped ? VM_OK : run_timer(machine, firing, call_timer, &error);
    if (skipped)
        machine_say_skipped(&error);
    if (error.size == 0)
        return outcome;
    CHECK(error_unpack(buffer_slice(&error), &code, &message, &data) == STATUS_OK);
    pack_array(&args, 3);
    pack_text(&args, slice_make(firing->name.data + 1, firing->name.size - 1));
    const struct pack_fields fields =
        pack_fields(&args); /* without its data, which could be too large to pass or keep */
    pack_put_text(fields, "code", code);
    pack_put_text(fields, "message", message);
    buffer_append(&args, firing->args.data, firing->args.size);
    struct firing hook = {.mount = firing->mount, .name = slice_text("_failed"), .args = buffer_slice(&args)};
    outcome = run_timer(machine, &hook, call_timer, NULL);
    buffer_close(&error);
    buffer_close(&args);
    return outcome;
}

/* An entry's events and instructions are bounded. So are its writes, so that a timer is not refused for those of others.
 * `spent`: vm_spent when the entry began. */
static bool entry_is_full(const struct machine *machine, uint64_t spent)
{
    const struct vm_mark made = vm_savepoint(machine->vm);
    return made.events > machine->limits.events || made.events_bytes >= machine->limits.event_bytes ||
           (machine->limits.runtime >= 2 && vm_spent(machine->vm) - spent >= machine->limits.budget) ||
           (machine->limits.state_bytes > 0 && tree_written(machine->tree) > machine->limits.state_bytes / 16);
}

/* The arguments of a timer _done.TASK are ids, and each gets a call of its own. Those that do not fit into the entry keep the timer. */
static enum vm_outcome fire_each(struct machine *machine, const struct deadline *due, struct firing *firing,
                                 bool skipped, uint64_t spent)
{
    struct pack_reader ids = pack_reader_make(firing->args);
    struct buffer packed = {0};
    enum vm_outcome outcome = VM_OK;
    uint32_t left = 0;
    left = pack_read_array(&ids, &left) == STATUS_OK ? left : 0; /* a snapshot may hold any value here */
    for (uint64_t id = 0; left > 0 && outcome == VM_OK && (id == 0 || !entry_is_full(machine, spent)); left--) {
        pack_array(&packed, 1);
        pack_u64(&packed, pack_read_u64(&ids, &id) == STATUS_OK ? id : 0);
        firing->args = buffer_slice(&packed);
        outcome = fire_internal(machine, firing, skipped);
        firing->freed = 0;
        buffer_clear(&packed);
    }
    if (left > 0) {
        pack_text(&packed, firing->mount);
        pack_text(&packed, firing->name);
        pack_array(&packed, left);
        buffer_append(&packed, ids.at, pack_rest(&ids).size);
        deadline_set(machine->tree, due, buffer_slice(&packed));
    }
    buffer_close(&packed);
    return outcome;
}

static enum vm_outcome run_schedule(struct machine *machine, uint64_t id, const struct schedule_run *run,
                                    bool skipped)
{
    STACK_BUFFER(args);
    pack_array(&args, 1);
    pack_u64(&args, run->due_ms);
    const struct failed_timer timer = {
        .kind = DEADLINE_SCHEDULE, .id = id, .mount = run->mount, .name = run->timer, .args = buffer_slice(&args)};
    return run_or_keep(machine, (struct firing){0}, skipped, timer);
}

static enum vm_outcome fire_timer(struct machine *machine, const struct deadline *due, struct slice what,
                                  bool skipped, uint64_t spent)
{
    struct pack_reader reader = pack_reader_make(what);
    struct firing firing = {0};
    CHECK(pack_read_text(&reader, &firing.mount) == STATUS_OK);
    CHECK(pack_read_text(&reader, &firing.name) == STATUS_OK);
    firing.args = pack_rest(&reader);
    const uint64_t footprint = tree_footprint(machine->tree);
    deadline_drop_timer(machine->tree, due);
    firing.freed = footprint - tree_footprint(machine->tree);
    if (firing.name.size > 6 && memcmp(firing.name.data, "_done.", 6) == 0)
        return fire_each(machine, due, &firing, skipped, spent);
    if (slice_equal(firing.name, slice_text(FAILED_TIMER_RETRY)))
        return fire_retry(machine, due, &firing, skipped);
    struct schedule_run extra = {.mount = firing.mount, .due_ms = due->deadline_ms};
    if (slice_equal(firing.name, slice_text(PENDING_TIMER_EXTRA_RUN)) &&
        pack_read_array(&reader, &(uint32_t){0}) == STATUS_OK && pack_read_text(&reader, &extra.timer) == STATUS_OK)
        return run_schedule(machine, due->id, &extra, skipped);
    if (deadline_is_internal(what))
        return fire_internal(machine, &firing, skipped);
    const struct failed_timer timer = {
        .kind = due->kind, .id = due->id, .mount = firing.mount, .name = firing.name, .args = firing.args};
    return run_or_keep(machine, firing, skipped, timer);
}

/* The next one is armed, whatever becomes of this one. */
static enum vm_outcome fire_schedule(struct machine *machine, const struct deadline *due, struct slice what,
                                     bool skipped)
{
    struct schedule_run run;
    const bool runs = schedule_next(machine, due, what, &run);
    return runs ? run_schedule(machine, due->id, &run, skipped) : VM_OK;
}

static void keep_expired(struct machine *machine, struct slice owner, const struct firing *firing,
                         struct slice error)
{
    const char *map = firing->old_map != NULL ? firing->old_map : vm_map_name_of_row(machine->vm, firing->key);
    struct buffer args = {0};
    if (map == NULL || map[0] == INTERNAL_MARK || !vm_has_hook(machine->vm, owner, HOOK_on_expire))
        return;
    pack_bin(&args, firing->key);
    pack_bin(&args, firing->value);
    failed_timers_keep(machine, &(struct failed_timer){.kind = DEADLINE_ROW,
                                                       .mount = owner,
                                                       .name = slice_text(map),
                                                       .args = buffer_slice(&args),
                                                       .error = error});
    buffer_close(&args);
}

static void report_expiry(struct machine *machine, struct slice owner, struct slice key)
{
    const char *map = vm_map_name_of_row(machine->vm, key);
    if (map == NULL || map[0] == INTERNAL_MARK)
        return;
    STACK_BUFFER(text);
    row_text_key(&text, row_key(key));
    hook_report(REPORT_EXPIRY, "row %s of %s.%s expires", REPORT_TEXT(text), REPORT_TEXT(owner), map);
    buffer_close(&text);
}

static enum vm_outcome expire_row(struct machine *machine, const struct deadline *due, struct slice what,
                                  bool skipped)
{
    struct buffer key = {0};
    struct buffer value = {0};
    const bool there = deadline_take_row(machine->tree, due, what, &key, &value);
    struct firing firing = {.key = buffer_slice(&key), .value = buffer_slice(&value)};
    if (there) {
        vm_forget_row(machine->vm, firing.key, firing.value);
        flow_history_expire(machine->tree, firing.key);
    }
    char mount[HOST_TEXT_BYTES];
    char map[HOST_TEXT_BYTES];
    struct slice owner = vm_mount_of_row(machine->vm, firing.key);
    if (owner.size == 0 && sweep_find(machine, firing.key, due->deadline_ms, mount, map)) {
        owner = firing.mount = slice_text(mount);
        firing.old_map = map;
    }
    if (hook_reports != NULL)
        report_expiry(machine, owner, firing.key);
    if (machine->part_runs != NULL)
        machine->part_runs(machine->part_context, owner, slice_text("on_expire"));
    char text[100];
    snprintf(text, sizeof text, "on_expire of %.*s", (int)owner.size, (const char *)owner.data);
    struct buffer error = {0};
    enum vm_outcome outcome = skipped ? VM_OK : machine_try_part(machine, text, call_expire, &firing, &error);
    if (skipped)
        machine_say_skipped(&error);
    if (error.size > 0)
        keep_expired(machine, owner, &firing, buffer_slice(&error));
    buffer_close(&error);
    buffer_close(&key);
    buffer_close(&value);
    return outcome;
}

static enum vm_outcome happen(struct machine *machine, const struct deadline *due, bool skipped, uint64_t spent)
{
    struct buffer copy = {0};
    struct slice what;
    enum vm_outcome outcome = VM_OK;
    bool waits = deadline_get(machine->tree, due, &what);
    CHECK(waits);
    buffer_append(&copy, what.data, what.size);
    switch (due->kind) {
    case DEADLINE_TIMER:
        outcome = fire_timer(machine, due, buffer_slice(&copy), skipped, spent);
        break;
    case DEADLINE_ROW:
        outcome = expire_row(machine, due, buffer_slice(&copy), skipped);
        break;
    case DEADLINE_SESSION:
        outcome = session_due(machine, buffer_slice(&copy), skipped);
        break;
    case DEADLINE_SCHEDULE:
        outcome = fire_schedule(machine, due, buffer_slice(&copy), skipped);
        break;
    }
    buffer_close(&copy);
    return outcome;
}

static bool is_armed_since(const struct machine *machine, const struct deadline *due, uint64_t last_id)
{
    if (machine->timer_is_new != NULL && due->kind == DEADLINE_TIMER)
        return machine->timer_is_new(machine->timer_context, due->id);
    return due->id > last_id;
}

/* A timer cannot make anything else due, so if this holds when an entry begins, it holds until its end. */
static bool only_timers_are_due(const struct machine *machine)
{
    struct deadline due;
    for (int kind = DEADLINE_TIMER + 1; kind <= DEADLINE_KINDS; kind++)
        if (deadline_first(machine->tree, (enum deadline_kind)kind, &due) && due.deadline_ms <= machine->now_ms)
            return false;
    return true;
}

/* A timer that is armed meanwhile comes after all that were due: its deadline is later, or the same with a greater
 * id. */
enum vm_outcome machine_apply_due(struct machine *machine, bool skipped)
{
    const uint64_t last_id = deadline_last_id(machine->tree);
    const uint64_t spent = vm_spent(machine->vm);
    const bool only_timers = only_timers_are_due(machine);
    struct deadline due;
    enum vm_outcome outcome = VM_OK;
    for (int i = 0; i < TIMER_DUE_MAX && outcome == VM_OK; i++) {
        const bool found = only_timers ? deadline_first(machine->tree, DEADLINE_TIMER, &due)
                                       : deadline_first_of_all(machine->tree, &due);
        if (!found || due.deadline_ms > machine->now_ms || is_armed_since(machine, &due, last_id))
            break;
        if (entry_is_full(machine, spent))
            break;
        outcome = happen(machine, &due, skipped, spent);
    }
    if (machine->sweep.maps > 0 && outcome == VM_OK)
        sweep_forget(machine);
    return outcome;
}
