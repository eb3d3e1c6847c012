/* machine/code/open_work.c - see machine/code/open_work.h. */
#include "machine/code/open_work.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/trace.h"
#include "machine/apply/run_entry.h"
#include "machine/apply/sweep.h"
#include "rows/deadlines.h"
#include "rows/host_rows.h"
#include "script/language/traceback.h"
#include "state/key.h"
#include "wire/error.h"
#include "wire/pack.h"

/* An entry begins no further replay once it has spent this many units. A flow with two steps takes about 330. */
enum { PORTION_UNITS = 500 * 1000 };

bool open_work_is_declared(const struct machine *machine, struct slice mount)
{
    return vm_has_map(machine->vm, mount, slice_text("_tasks"));
}

static bool has_rows(const struct machine *machine, struct slice mount, const char *map)
{
    const uint32_t number = machine_find_map(machine, mount, slice_text(map));
    return number != 0 && row_count(machine->tree, number, (struct slice){0}) > 0;
}

enum vm_outcome open_work_check_dropped(const struct machine *machine, struct slice mount, struct buffer *result)
{
    if (open_work_is_declared(machine, mount) ||
        !(has_rows(machine, mount, "_tasks") || has_rows(machine, mount, "_unfinished")))
        return VM_OK;
    return machine_refuse(result, ERROR_CONFLICT,
                          "this version has no tasks and flows, but the service has open or failed ones; keep them "
                          "until they have ended, or cancel them (tidelock tasks)");
}

void open_work_note_busy(struct machine *machine, struct slice mount)
{
    uint8_t head[ROW_NUMBER_BYTES];
    struct buffer key = {0};
    struct buffer value = {0};
    if (!has_rows(machine, mount, "_leases"))
        return;
    row_number_write(head, machine_find_map(machine, mount, slice_text("_work")));
    buffer_append(&key, head, sizeof head);
    key_append_text(&key, slice_text("busy"));
    pack_u64(&value, machine->now_ms);
    (void)tree_put(machine->tree, buffer_slice(&key), buffer_slice(&value));
    buffer_close(&key);
    buffer_close(&value);
}

/* Returns the row 'serial' of a map _work. No task of its service has had a higher id. */
static uint64_t read_serial(const struct machine *machine, uint32_t map)
{
    uint8_t head[ROW_NUMBER_BYTES];
    STACK_BUFFER(key);
    struct slice value;
    uint64_t serial = 0;
    row_number_write(head, map);
    buffer_append(&key, head, sizeof head);
    key_append_text(&key, slice_text("serial"));
    if (!tree_get(machine->tree, buffer_slice(&key), &value))
        return 0;
    struct pack_reader reader = pack_reader_make(value);
    return pack_read_u64(&reader, &serial) == STATUS_OK ? serial : 0;
}

void open_work_share_ids(struct machine *machine)
{
    char mount[HOST_TEXT_BYTES];
    char name[HOST_TEXT_BYTES];
    struct slice key, value;
    uint64_t highest = 0;
    struct tree_cursor *cursor = row_cursor(machine->tree, HOST_MAPS, (struct slice){0});
    while (tree_cursor_next(cursor, &key, &value)) {
        if (!host_texts(key, mount, name) || strcmp(name, "_work") != 0)
            continue;
        const uint64_t serial =
            read_serial(machine, machine_find_map(machine, slice_text(mount), slice_text(name)));
        highest = serial > highest ? serial : highest;
    }
    tree_cursor_close(cursor);
    if (highest > 0)
        host_counter_set(machine->tree, "old_task_ids", highest);
    if (highest > deadline_last_id(machine->tree))
        host_counter_set(machine->tree, "due", highest);
}

static void save_position(struct machine *machine, struct slice id)
{
    struct buffer value = {0};
    pack_text(&value, id);
    migration_put(machine, "check", &value);
    buffer_close(&value);
}

void open_work_check_only(struct machine *machine)
{
    save_position(machine, slice_text(""));
}

bool open_work_is_checking(const struct machine *machine)
{
    struct slice value;
    return migration_get(machine, "check", &value);
}

/* Calls a function of the library, with a budget of its own and the module as it was loaded. */
static enum vm_outcome call(struct machine *machine, const struct entry *entry, const char *name, struct slice id,
                            struct buffer *answer)
{
    struct buffer args = {0};
    pack_array(&args, 1);
    pack_text(&args, id);
    buffer_clear(answer);
    machine_begin(machine, entry, 0, NULL);
    const enum vm_outcome outcome =
        vm_fire(machine->vm, slice_text(machine->migration.mount), slice_text(name), buffer_slice(&args), answer);
    vm_end(machine->vm);
    buffer_close(&args);
    return outcome;
}

/* The id is added here, because the library cannot catch BUDGET. */
static void refuse_flow(const struct machine *machine, const struct entry *entry, struct slice id,
                        struct slice error, struct buffer *result)
{
    struct slice code, message, data;
    char text[1200];
    CHECK(error_unpack(error, &code, &message, &data) == STATUS_OK);
    snprintf(text, sizeof text,
             "the open flow '%.*s' does not fit: %.*s; keep its steps behind a test of flow.version, or cancel it "
             "(tidelock help flows)",
             (int)id.size, (const char *)id.data, (int)message.size, (const char *)message.data);
    error_pack(result, ERROR_CONFLICT, text);
    /* The refusal is replicated, so only the log can have the cause. lua/cli/deploy.lua and dev_log.lua know this line. */
    const char *cause = traceback_find_concealed(machine->vm, message);
    if (cause != NULL)
        LOG(LOG_WARN, "machine", "the check of an open flow of %s failed at entry %llu: %s (id %.*s)",
            machine->migration.mount, (unsigned long long)entry->index, cause, (int)id.size, (const char *)id.data);
}

/* Sets `id` to a packed string. False: the value is something else. */
static bool take_id(struct slice packed, struct buffer *id)
{
    struct pack_reader reader = pack_reader_make(packed);
    struct slice text;
    if (pack_read_text(&reader, &text) != STATUS_OK)
        return false;
    buffer_clear(id);
    buffer_append(id, text.data, text.size);
    return true;
}

enum vm_outcome open_work_check(struct machine *machine, const struct entry *entry, bool *more,
                                struct buffer *result)
{
    const uint64_t spent = vm_spent(machine->vm);
    struct buffer id = {0};
    struct buffer answer = {0};
    struct slice saved;
    enum vm_outcome outcome = VM_OK;
    if (migration_get(machine, "check", &saved))
        CHECK(take_id(saved, &id));
    *more = true;
    for (uint64_t i = 0; *more && i < machine_sweep_rows && vm_spent(machine->vm) - spent < PORTION_UNITS; i++) {
        outcome = call(machine, entry, "_check", buffer_slice(&id), &answer);
        *more = outcome == VM_OK && take_id(buffer_slice(&answer), &id);
    }
    if (*more) {
        save_position(machine, buffer_slice(&id));
    } else if (outcome == VM_OK) {
        migration_del(machine, "check");
        buffer_clear(&id);
        outcome = call(machine, entry, "_deployed", buffer_slice(&id), &answer);
    }
    if (outcome == VM_REFUSED && id.size > 0)
        refuse_flow(machine, entry, buffer_slice(&id), buffer_slice(&answer), result);
    else if (outcome == VM_REFUSED)
        buffer_append(result, answer.data, answer.size);
    buffer_close(&id);
    buffer_close(&answer);
    return outcome;
}
