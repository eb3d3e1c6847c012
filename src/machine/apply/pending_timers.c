/* machine/apply/pending_timers.c - see machine/apply/pending_timers.h. */
#include "machine/apply/pending_timers.h"

#include "base/check.h"
#include "machine/apply/audit.h"
#include "machine/apply/failed_timers.h"
#include "machine/apply/run_entry.h"
#include "rows/deadlines.h"
#include "wire/pack.h"

enum { PAGE_ROWS = 100, PAGE_EXAMINED = 2000, PREVIEW_BYTES = 1024 };

/* The slices are borrowed until the tree changes. */
struct pending_timer {
    struct deadline due;
    struct slice name;
    struct slice args;
};

/* Reads the timer or schedule at timer->due. False: it is internal, or belongs to another service. */
static bool read_own(const struct tree *tree, struct slice mount, struct pending_timer *timer)
{
    struct slice what;
    CHECK(deadline_get(tree, &timer->due, &what));
    struct pack_reader reader = pack_reader_make(what);
    const struct slice owner = pack_text_of(pack_own_next(&reader));
    timer->name = pack_text_of(pack_own_next(&reader));
    timer->args = timer->due.kind == DEADLINE_TIMER ? pack_rest(&reader) : slice_text("\x90");
    return slice_equal(owner, mount) && !deadline_is_internal(what);
}

/* Advances through the schedules, and then through the timers. */
static bool advance(const struct tree *tree, struct deadline *due)
{
    if (due->kind == DEADLINE_SCHEDULE) {
        if (deadline_advance(tree, due))
            return true;
        *due = (struct deadline){.kind = DEADLINE_TIMER};
    }
    return deadline_advance(tree, due);
}

/* A page begins after the last deadline that the previous one examined: [is a schedule, time, id]. */
static bool read_page(struct pack_reader *reader, struct deadline *after)
{
    uint32_t count = 0;
    bool is_schedule = false;
    if (slice_equal(pack_rest(reader), slice_text("\xC0"))) /* nil */
        return true;
    if (pack_read_array(reader, &count) != STATUS_OK || count != 3 ||
        pack_read_boolean(reader, &is_schedule) != STATUS_OK)
        return false;
    after->kind = is_schedule ? DEADLINE_SCHEDULE : DEADLINE_TIMER;
    return pack_read_u64(reader, &after->deadline_ms) == STATUS_OK &&
           pack_read_u64(reader, &after->id) == STATUS_OK;
}

static void pack_row(const struct pending_timer *timer, struct buffer *out)
{
    const struct pack_fields fields = pack_fields(out);
    failed_timer_pack_args(&(struct failed_timer){.args = timer->args}, PREVIEW_BYTES, pack_put(fields, "args"));
    pack_put_u64(fields, "due", timer->due.deadline_ms);
    pack_put_u64(fields, "id", timer->due.id);
    pack_put_text(fields, "name", timer->name);
    pack_put_boolean(fields, "schedule", timer->due.kind == DEADLINE_SCHEDULE);
}

enum vm_outcome pending_timers_list(struct machine *machine, struct slice args, struct buffer *result)
{
    struct pack_reader reader = pack_reader_make(args);
    struct deadline last = {.kind = DEADLINE_SCHEDULE};
    struct slice mount;
    uint32_t count = 0;
    if (pack_read_array(&reader, &count) != STATUS_OK || count > 2 ||
        pack_read_text(&reader, &mount) != STATUS_OK || (count == 2 && !read_page(&reader, &last)))
        return machine_refuse(result, ERROR_BAD_ARGS,
                              "tidelock.pending_timers takes a mount, and optionally the `next` of a page");
    if (!vm_describe(machine->vm, mount, &(const char *){0}, &(double){0}))
        return machine_refuse(result, ERROR_NOT_FOUND, "there is no such mount");
    struct pending_timer rows[PAGE_ROWS];
    uint32_t found = 0;
    for (int examined = 0; examined < PAGE_EXAMINED && found < PAGE_ROWS && advance(machine->tree, &last);
         examined++) {
        rows[found].due = last;
        found += read_own(machine->tree, mount, &rows[found]);
    }
    const struct pack_fields fields = pack_fields(result);
    struct deadline following = last;
    if (advance(machine->tree, &following)) {
        pack_array(pack_put(fields, "next"), 3);
        pack_boolean(result, last.kind == DEADLINE_SCHEDULE);
        pack_u64(result, last.deadline_ms);
        pack_u64(result, last.id);
    }
    pack_array(pack_put(fields, "rows"), found);
    for (uint32_t i = 0; i < found; i++)
        pack_row(&rows[i], result);
    return VM_OK;
}

static const char change_usage[] = "tidelock.pending_timer_change takes a mount, \"run\" or \"cancel\", and an id";

const char *pending_timers_encode(struct slice args, struct buffer *payload)
{
    buffer_append(payload, args.data, args.size);
    return timer_change_read(args, "run", &(struct slice){0}, &(bool){0}, &(uint64_t){0}) ? NULL : change_usage;
}

/* Schedules have no index by id, but a service has at most SCHEDULE_TIMERS_MAX of them. */
static bool find(struct tree *tree, uint64_t id, struct deadline *due)
{
    if (id < DEADLINE_TIME_MAX && deadline_find_timer(tree, id, due))
        return true;
    *due = (struct deadline){.kind = DEADLINE_SCHEDULE};
    while (deadline_advance(tree, due))
        if (due->id == id)
            return true;
    return false;
}

/* A timer keeps its id, which the service may have stored for ctx.cancel. One that is overdue keeps its place. */
static void make_due(struct machine *machine, struct slice mount, const struct pending_timer *timer)
{
    const uint64_t due_ms = machine->now_ms < timer->due.deadline_ms ? machine->now_ms : timer->due.deadline_ms;
    struct buffer what = {0};
    pack_text(&what, mount);
    if (timer->due.kind == DEADLINE_SCHEDULE) {
        pack_name(&what, PENDING_TIMER_EXTRA_RUN);
        pack_array(&what, 1);
        pack_text(&what, timer->name);
        (void)deadline_arm_timer(machine->tree, due_ms, buffer_slice(&what));
    } else {
        pack_text(&what, timer->name);
        buffer_append(&what, timer->args.data, timer->args.size);
        deadline_drop_timer(machine->tree, &timer->due);
        deadline_arm_timer_as(machine->tree, timer->due.id, due_ms, buffer_slice(&what));
    }
    buffer_close(&what);
}

enum vm_outcome pending_timers_change(struct machine *machine, struct slice payload, struct buffer *result)
{
    struct pending_timer timer;
    struct slice mount;
    bool runs = false;
    uint64_t id = 0;
    if (!timer_change_read(payload, "run", &mount, &runs, &id))
        return machine_refuse(result, ERROR_BAD_ARGS, change_usage);
    if (mount.size > 0 && slice_equal(mount, slice_text(machine->migration.mount)))
        return machine_refuse(result, ERROR_BUSY, "this mount is being migrated; try again");
    if (!find(machine->tree, id, &timer.due) || !read_own(machine->tree, mount, &timer))
        return machine_refuse(result, ERROR_NOT_FOUND, "the service has no pending timer with this id");
    if (runs)
        make_due(machine, mount, &timer);
    else if (timer.due.kind == DEADLINE_TIMER)
        deadline_drop_timer(machine->tree, &timer.due);
    else
        return machine_refuse(result, ERROR_CONFLICT,
                              "a schedule cannot be cancelled; deploy a version without it");
    audit_work(machine, slice_text("tidelock.pending_timer_change"), payload);
    pack_boolean(result, true);
    return VM_OK;
}
