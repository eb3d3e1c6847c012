/* machine/apply/failed_timers.c - see machine/apply/failed_timers.h. */
#include "machine/apply/failed_timers.h"

#include <stdio.h>

#include "base/check.h"
#include "machine/apply/audit.h"
#include "machine/apply/failures.h"
#include "machine/apply/run_entry.h"
#include "rows/failed_rows.h"
#include "rows/flow_histories.h"
#include "rows/host_rows.h"
#include "script/language/runtime.h"
#include "script/module/schedule.h"
#include "state/key.h"
#include "wire/pack.h"

enum { OLD_KEPT_MAX = 1000, PAGE_ROWS = 1000, MESSAGE_BYTES = 512, PREVIEW_BYTES = 256, LOST_ID = 0 };

/* --- rows ------------------------------------------------------------------------------------------------------------- */

/* Fills in all but the mount and the id. Rows are checked when a state is built (machine/snapshot/check_host_rows.c). */
static void read_value(struct slice value, struct failed_timer *timer)
{
    struct pack_reader reader = pack_reader_make(value);
    uint64_t kind = 0;
    CHECK(pack_read_u64(&reader, &kind) == STATUS_OK && pack_read_u64(&reader, &timer->entry) == STATUS_OK &&
          pack_read_u64(&reader, &timer->at_ms) == STATUS_OK &&
          pack_read_u64(&reader, &timer->failures) == STATUS_OK &&
          pack_skip(&reader, PACK_DEPTH_MAX, &timer->error) == STATUS_OK &&
          pack_read_text(&reader, &timer->name) == STATUS_OK);
    timer->kind = (enum deadline_kind)kind;
    timer->args = pack_rest(&reader);
}

/* Reads the mount's row with the lowest id from `id` on. Its slices are borrowed until the tree changes. */
static bool first_from(const struct machine *machine, struct slice mount, uint64_t id, struct failed_timer *timer)
{
    struct buffer from = {0};
    struct buffer to = {0};
    host_key_failed_timer(&from, mount, id);
    host_key_failed_timer(&to, mount, DEADLINE_TIME_MAX);
    struct slice value;
    const struct slice key = tree_key_from(machine->tree, buffer_slice(&from));
    const bool found =
        key.size > 0 && slice_compare(key, buffer_slice(&to)) < 0 && tree_get(machine->tree, key, &value);
    if (found) {
        struct key_reader reader = {.rest = row_key(key)};
        struct key_element element;
        CHECK(key_pass(&reader.rest) && key_pass(&reader.rest) && key_read(&reader, &element) == STATUS_OK);
        *timer = (struct failed_timer){.mount = mount, .id = (uint64_t)element.number};
        read_value(value, timer);
    }
    buffer_close(&from);
    buffer_close(&to);
    return found;
}

static bool find(const struct machine *machine, struct slice mount, uint64_t id, struct failed_timer *timer)
{
    return id < DEADLINE_TIME_MAX && first_from(machine, mount, id, timer) && timer->id == id;
}

static uint64_t count_kept(const struct machine *machine, struct slice mount)
{
    struct buffer from = {0};
    struct buffer to = {0};
    host_key_failed_timer(&from, mount, LOST_ID + 1);
    host_key_failed_timer(&to, mount, DEADLINE_TIME_MAX);
    const uint64_t count = tree_count(machine->tree, buffer_slice(&from), buffer_slice(&to));
    buffer_close(&from);
    buffer_close(&to);
    return count;
}

/* Writes the row with one more failure. It omits the error's data and the end of a long message, so that it needs little more space
 * than the timer has freed. */
static void put(struct machine *machine, const struct failed_timer *timer)
{
    struct buffer value = {0};
    struct slice code, message, data;
    CHECK(error_unpack(timer->error, &code, &message, &data) == STATUS_OK);
    size_t size = message.size < MESSAGE_BYTES ? message.size : MESSAGE_BYTES;
    while (size > 0 && size < message.size && (message.data[size] & 0xC0) == 0x80) /* between characters */
        size--;
    pack_u64(&value, timer->kind);
    pack_u64(&value, machine->entry->index);
    pack_u64(&value, machine->now_ms);
    pack_u64(&value, timer->failures + 1);
    const struct pack_fields fields = pack_fields(&value);
    pack_put_text(fields, "code", code);
    pack_put_text(fields, "message", slice_make(message.data, size));
    pack_text(&value, timer->name);
    buffer_append(&value, timer->args.data, timer->args.size);
    failed_rows_put(machine->tree, timer->mount, timer->id, buffer_slice(&value));
    machine->info_version++;
    buffer_close(&value);
}

static void drop(struct machine *machine, struct slice mount, uint64_t id)
{
    machine->info_version += failed_rows_remove(machine->tree, mount, id, &(struct slice){0});
}

/* --- keeping and retrying --------------------------------------------------------------------------------------------- */

/* A schedule gets another id when a deploy changes its times, so its row is also sought by name. */
static bool find_schedule(const struct machine *machine, const struct failed_timer *timer, struct failed_timer *old)
{
    if (find(machine, timer->mount, timer->id, old))
        return true;
    for (old->id = LOST_ID; first_from(machine, timer->mount, old->id + 1, old);)
        if (old->kind == DEADLINE_SCHEDULE && slice_equal(old->name, timer->name))
            return true;
    return false;
}

/* Whether a failed run of a schedule gets a row of its own, instead of replacing the previous one. A retry keeps its row. */
static bool keeps_each_run(const struct machine *machine, const struct failed_timer *timer)
{
    const struct schedule *schedule = NULL;
    const char *name = NULL;
    if (!runtime_has(machine->limits.runtime, RULE_FAILURES_BY_BYTES))
        return false;
    for (size_t at = 0; (schedule = vm_schedule(machine->vm, timer->mount, at, &name)) != NULL; at++)
        if (slice_equal(slice_text(name), timer->name) && schedule->missed == MISSED_ALL)
            return true;
    return timer->failures > 0;
}

uint64_t failed_timers_bytes_max(const struct machine *machine)
{
    return flow_histories_bound(machine->limits.state_bytes);
}

static bool is_within_limit(struct machine *machine, struct slice mount)
{
    if (runtime_has(machine->limits.runtime, RULE_FAILURES_BY_BYTES))
        return failed_rows_measure(machine->tree, mount) <= failed_timers_bytes_max(machine);
    return count_kept(machine, mount) <= OLD_KEPT_MAX;
}

void failed_timers_keep(struct machine *machine, const struct failed_timer *timer)
{
    struct failed_timer row = *timer;
    struct failed_timer old;
    if (timer->error.size == 0 || !runtime_has(machine->limits.runtime, RULE_FAILED_TIMERS_KEPT))
        return;
    if (row.kind == DEADLINE_SCHEDULE && keeps_each_run(machine, timer)) {
        row.id = row.failures > 0 ? row.id : deadline_next_id(machine->tree);
    } else if (row.kind == DEADLINE_SCHEDULE && find_schedule(machine, timer, &old)) {
        row.id = old.id;
        row.failures = old.failures;
    } else if (row.id == 0) {
        row.id = deadline_next_id(machine->tree);
    }
    put(machine, &row);
    const uint64_t limit = machine->limits.state_bytes;
    const bool fits = is_within_limit(machine, row.mount) && (limit == 0 || tree_footprint(machine->tree) <= limit);
    if (fits || row.failures > 0) /* what was kept before stays */
        return;
    drop(machine, row.mount, row.id);
    put(machine, &(struct failed_timer){.kind = DEADLINE_SESSION,
                                        .id = LOST_ID,
                                        .mount = row.mount,
                                        .name = slice_text(""),
                                        .args = slice_text("\x90"),
                                        .failures = find(machine, row.mount, LOST_ID, &old) ? old.failures : 0,
                                        .error = row.error});
}

bool failed_timers_take(struct machine *machine, struct failed_timer *timer)
{
    struct slice value;
    const bool found = failed_rows_remove(machine->tree, timer->mount, timer->id, &value);
    if (found) {
        read_value(value, timer);
        machine->info_version++;
    }
    return found;
}

static void retry(struct machine *machine, struct slice mount, uint64_t id)
{
    struct buffer what = {0};
    pack_text(&what, mount);
    pack_name(&what, FAILED_TIMER_RETRY);
    pack_array(&what, 0);
    deadline_arm_timer_as(machine->tree, id,
                          machine->now_ms < DEADLINE_TIME_MAX ? machine->now_ms : DEADLINE_TIME_MAX,
                          buffer_slice(&what));
    buffer_close(&what);
}

/* What was skipped has parked the nodes, so only an operator retries it. */
void failed_timers_deployed(struct machine *machine, struct slice mount)
{
    if (!vm_retries_on_deploy(machine->vm, mount))
        return;
    for (struct failed_timer timer = {0}; first_from(machine, mount, timer.id + 1, &timer);)
        if (!slice_equal(pack_field_text(timer.error, "code"), slice_text(error_row(ERROR_SKIPPED)->name)))
            retry(machine, mount, timer.id);
}

void failed_timers_forget(struct machine *machine, struct slice mount)
{
    for (struct failed_timer timer; first_from(machine, mount, LOST_ID, &timer);)
        drop(machine, mount, timer.id);
}

/* --- for operators ---------------------------------------------------------------------------------------------------- */

void failed_timer_name(const struct failed_timer *timer, char *text, size_t size)
{
    const int mount_size = (int)timer->mount.size;
    const char *mount = (const char *)timer->mount.data;
    if (timer->id == LOST_ID)
        snprintf(text, size, "a timer or hook of %.*s", mount_size, mount);
    else if (timer->kind == DEADLINE_ROW || timer->kind == DEADLINE_SESSION)
        snprintf(text, size, "%s of %.*s", (const char *)failed_timer_function(timer).data, mount_size, mount);
    else
        snprintf(text, size, "the timer %.*s.%.*s", mount_size, mount, (int)timer->name.size,
                 (const char *)timer->name.data);
}

bool failed_timers_count(const struct machine *machine, struct slice mount, uint64_t *kept, uint64_t *lost,
                         struct failed_timer *first)
{
    *kept = count_kept(machine, mount);
    *lost = find(machine, mount, LOST_ID, first) ? first->failures : 0;
    return first_from(machine, mount, *kept > 0 ? LOST_ID + 1 : LOST_ID, first);
}

void failed_timer_pack_args(const struct failed_timer *timer, size_t most, struct buffer *out)
{
    const size_t start = out->size;
    struct pack_reader reader = pack_reader_make(timer->args);
    struct slice rest = timer->args;
    if (timer->kind == DEADLINE_ROW) {
        pack_array(out, 3);
        pack_text(out, timer->name);
        row_key_pack(out, row_key(pack_text_of(pack_own_next(&reader))));
        rest = pack_text_of(pack_own_next(&reader));
    }
    buffer_append(out, rest.data, rest.size);
    const size_t size = out->size - start;
    reader = pack_reader_make(slice_make(out->data + start, size));
    if (size <= most && pack_skip(&reader, PACK_DEPTH_MAX - 4, NULL) == STATUS_OK)
        return;
    char text[40];
    snprintf(text, sizeof text, "(%zu bytes)", size);
    out->size = start;
    pack_name(out, text);
}

static void pack_row(const struct failed_timer *timer, size_t most, struct buffer *out)
{
    const struct pack_fields fields = pack_fields(out);
    failed_timer_pack_args(timer, most, pack_put(fields, "args"));
    pack_put_u64(fields, "entry", timer->entry);
    pack_put_packed(fields, "error", timer->error);
    pack_put_u64(fields, "failures", timer->failures);
    pack_put_u64(fields, "id", timer->id);
    pack_put_text(fields, "name", failed_timer_function(timer));
    pack_put_u64(fields, "since", timer->at_ms);
}

static enum vm_outcome refuse(struct buffer *result, enum error_code code, const char *text)
{
    error_pack(result, code, text);
    return VM_REFUSED;
}

static enum vm_outcome refuse_id(struct buffer *result)
{
    return refuse(result, ERROR_NOT_FOUND, "the service has no failed timer with this id");
}

static const char list_usage[] =
    "tidelock.failed_timers takes a mount, and optionally an id or the `next` of an earlier answer";

enum vm_outcome failed_timers_list(struct machine *machine, struct slice args, struct buffer *result)
{
    struct pack_reader reader = pack_reader_make(args);
    struct failed_timer timer;
    struct slice mount;
    uint32_t count = 0;
    uint64_t id = LOST_ID, kept = 0, lost = 0;
    if (pack_read_array(&reader, &count) != STATUS_OK || count > 2 || pack_read_text(&reader, &mount) != STATUS_OK)
        return refuse(result, ERROR_BAD_ARGS, list_usage);
    struct pack_reader cursor = reader;
    const bool continues = count == 2 && pack_read_array(&cursor, &(uint32_t){0}) == STATUS_OK;
    if (count == 2 &&
        (pack_read_u64(continues ? &cursor : &reader, &id) != STATUS_OK || (continues && id >= DEADLINE_TIME_MAX)))
        return refuse(result, ERROR_BAD_ARGS, list_usage);
    if (count == 2 && !continues) {
        if (id == LOST_ID || !find(machine, mount, id, &timer))
            return refuse_id(result);
        pack_row(&timer, machine->limits.answer_bytes, result);
        return VM_OK;
    }
    if (!failed_timers_count(machine, mount, &kept, &lost, &timer) &&
        !vm_describe(machine->vm, mount, &(const char *){0}, &(double){0}))
        return refuse(result, ERROR_NOT_FOUND, "there is no such mount");
    struct buffer rows = {0};
    for (count = 0; count < PAGE_ROWS && first_from(machine, mount, id + 1, &timer); count++, id = timer.id)
        pack_row(&timer, PREVIEW_BYTES, &rows);
    const bool has_more = first_from(machine, mount, id + 1, &timer);
    const struct pack_fields fields = pack_fields(result);
    if (has_more)
        pack_put_u64(fields, "kept", kept);
    pack_put_u64(fields, "lost", lost);
    if (has_more) {
        pack_array(pack_put(fields, "next"), 1);
        pack_u64(result, id);
    }
    pack_array(pack_put(fields, "rows"), count);
    buffer_append(result, rows.data, rows.size);
    buffer_close(&rows);
    return VM_OK;
}

static const char change_usage[] = "tidelock.failed_timer_change takes a mount, \"retry\" or \"cancel\", and an id";

bool timer_change_read(struct slice args, const char *run_verb, struct slice *mount, bool *runs, uint64_t *id)
{
    struct pack_reader reader = pack_reader_make(args);
    struct slice verb;
    uint32_t count = 0;
    if (pack_read_array(&reader, &count) != STATUS_OK || count != 3 ||
        pack_read_text(&reader, mount) != STATUS_OK || pack_read_text(&reader, &verb) != STATUS_OK ||
        pack_read_u64(&reader, id) != STATUS_OK)
        return false;
    *runs = slice_equal(verb, slice_text(run_verb));
    return *runs || slice_equal(verb, slice_text("cancel"));
}

const char *failed_timers_encode(struct slice args, struct buffer *payload)
{
    buffer_append(payload, args.data, args.size);
    return timer_change_read(args, "retry", &(struct slice){0}, &(bool){0}, &(uint64_t){0}) ? NULL : change_usage;
}

enum vm_outcome failed_timers_change(struct machine *machine, struct slice payload, struct buffer *result)
{
    struct failed_timer timer;
    struct slice mount;
    bool retries = false;
    uint64_t id = 0;
    char what[FAILED_TIMER_NAME_BYTES];
    if (!timer_change_read(payload, "retry", &mount, &retries, &id))
        return refuse(result, ERROR_BAD_ARGS, change_usage);
    if (!find(machine, mount, id, &timer) || (retries && id == LOST_ID))
        return refuse_id(result);
    if (retries) {
        retry(machine, mount, id);
    } else {
        failed_timer_name(&timer, what, sizeof what);
        failures_end(machine, what);
        drop(machine, mount, id);
    }
    audit_work(machine, slice_text("tidelock.failed_timer_change"), payload);
    pack_boolean(result, true);
    return VM_OK;
}
