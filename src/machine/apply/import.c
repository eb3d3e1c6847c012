/* machine/apply/import.c - see machine/apply/import.h. */
#include "machine/apply/import.h"

#include "base/check.h"
#include "machine/apply/run_entry.h"
#include "machine/apply/session.h"
#include "rows/deadlines.h"
#include "rows/host_rows.h"
#include "rows/roles.h"
#include "script/language/runtime.h"
#include "state/key.h"
#include "wire/pack.h"

enum { POSITION_BYTES_MAX = 200 };

/* Longer numbers are times, hashes or foreign ids. ctx.id never counts that far, and would have too few values left after
 * some of them. */
enum { ID_DIGITS_MAX = 12 };
static const double id_limit = 1e12;

static const char usage[] = "tidelock.import takes MOUNT.MAP or MOUNT.COMMAND, true for a command, the positions "
                            "before and after the batch (texts of up to 200 bytes), and a list of rows";

/* Which existing rows a batch may replace: all, none, equal ones, or all that lose no expiry. */
enum guard { GUARD_NONE, GUARD_NEW, GUARD_KEEP, GUARD_REPLACE, GUARD_COUNT };
static const char *const guard_names[GUARD_COUNT] = {[GUARD_NEW] = "new", "keep", "replace"};

struct batch {
    struct slice target, before, after, rows, ticket;
    bool calls;
    enum guard guard;
};

/* Reads true for calls, and false or the name of a guard for rows. */
static bool read_mode(struct pack_reader *reader, struct batch *batch)
{
    struct pack_reader ahead = *reader;
    struct slice word;
    *batch = (struct batch){.target = batch->target};
    if (pack_read_text(&ahead, &word) != STATUS_OK)
        return pack_read_boolean(reader, &batch->calls) == STATUS_OK;
    *reader = ahead;
    for (enum guard guard = GUARD_NEW; guard < GUARD_COUNT; guard++)
        if (slice_equal(word, slice_text(guard_names[guard])))
            batch->guard = guard;
    return batch->guard != GUARD_NONE;
}

static bool read_batch(struct slice payload, struct batch *batch)
{
    struct pack_reader reader = pack_reader_make(payload);
    uint32_t count = 0;
    if (pack_read_array(&reader, &count) != STATUS_OK || count != 5 ||
        pack_read_text(&reader, &batch->target) != STATUS_OK || !read_mode(&reader, batch) ||
        pack_read_text(&reader, &batch->before) != STATUS_OK ||
        pack_read_text(&reader, &batch->after) != STATUS_OK || batch->after.size > POSITION_BYTES_MAX ||
        pack_skip(&reader, PACK_SKIP_DEPTH, &batch->rows) != STATUS_OK)
        return false;
    batch->ticket = pack_rest(&reader);
    reader = pack_reader_make(batch->rows);
    return pack_read_array(&reader, &count) == STATUS_OK;
}

const char *import_encode(struct slice args, struct buffer *payload)
{
    struct batch batch;
    buffer_append(payload, args.data, args.size);
    return read_batch(args, &batch) ? NULL : usage;
}

/* Sets `key` to that of the next row. If the map has such a row, not yet expired, copies it to `old` and returns true. */
static bool find_old(const struct machine *machine, uint32_t map, struct pack_reader rows, struct buffer *key,
                     struct buffer *old)
{
    struct slice value;
    uint8_t head[ROW_NUMBER_BYTES];
    uint32_t count = 0;
    row_number_write(head, map);
    buffer_clear(key);
    buffer_append(key, head, sizeof head);
    if (pack_read_array(&rows, &count) != STATUS_OK || count == 0 || !row_key_unpack(&rows, false, key) ||
        !tree_get(machine->tree, buffer_slice(key), &value))
        return false;
    buffer_clear(old);
    buffer_append(old, value.data, value.size);
    return deadline_split(&value) > machine->now_ms;
}

/* Returns why a guard refuses the row that has replaced `old`, or NULL. Stored rows are compared, because put adds defaults. */
static const char *find_harm(const struct machine *machine, enum guard guard, struct slice key, struct slice old)
{
    struct slice stored;
    if (!tree_get(machine->tree, key, &stored) || slice_equal(stored, old))
        return NULL;
    if (guard == GUARD_KEEP)
        return "the map has a different row with this key";
    const bool loses_expiry = deadline_split(&old) != DEADLINE_NEVER && deadline_split(&stored) == DEADLINE_NEVER;
    return loses_expiry ? "the row with this key expires, and the record has no expiry" : NULL;
}

/* Returns the whole part of the greatest number from 1 to id_limit with which a key of the map begins; 0: none. */
static uint64_t last_number(struct machine *machine, uint32_t map)
{
    struct buffer lo = {0}, hi = {0};
    struct key_reader elements = {0};
    struct key_element element = {0};
    struct slice key, value;
    row_bounds(map, &lo, &hi);
    buffer_clear(&hi);
    buffer_append(&hi, lo.data, lo.size);
    key_append_number(&lo, 1);
    key_append_number(&hi, id_limit);
    struct tree_cursor *cursor = tree_cursor_open(machine->tree, buffer_slice(&lo), buffer_slice(&hi), true);
    if (tree_cursor_next(cursor, &key, &value))
        elements.rest = row_key(key);
    const bool found =
        elements.rest.size > 0 && key_read(&elements, &element) == STATUS_OK && element.type == KEY_NUMBER;
    tree_cursor_close(cursor);
    buffer_close(&elements.scratch);
    buffer_close(&lo);
    buffer_close(&hi);
    return found ? (uint64_t)element.number : 0;
}

/* Returns the result of ctx.id that an element of a key could be, as a number or in decimal; 0: none. */
static uint64_t as_id(const struct key_element *element)
{
    uint64_t id = 0;
    if (element->type == KEY_NUMBER && element->number >= 1 && element->number < id_limit)
        return (double)(uint64_t)element->number == element->number ? (uint64_t)element->number : 0;
    if (element->type != KEY_TEXT || element->text.size > ID_DIGITS_MAX)
        return 0;
    for (size_t i = 0; i < element->text.size; i++) {
        const uint8_t digit = element->text.data[i];
        if (digit < '0' || digit > '9')
            return 0;
        id = id * 10 + (uint64_t)(digit - '0');
    }
    return id;
}

static void note_ids(struct slice key, uint64_t *greatest)
{
    struct key_reader elements = {.rest = key};
    struct key_element element;
    while (key_read(&elements, &element) == STATUS_OK) {
        const uint64_t id = as_id(&element);
        *greatest = id > *greatest ? id : *greatest;
    }
    buffer_close(&elements.scratch);
}

/* Stores the next row, or calls the command with it. *greatest is raised to the ids in its key. */
static enum vm_outcome apply_row(struct machine *machine, const struct batch *batch, uint32_t map,
                                 struct pack_reader *rows, uint64_t *greatest, struct buffer *answer)
{
    if (!batch->calls && vm_put_flat(machine->vm, map, rows)) {
        note_ids(row_key(vm_last_key(machine->vm)), greatest);
        return VM_OK;
    }
    struct slice row;
    CHECK(pack_skip(rows, PACK_SKIP_DEPTH, &row) == STATUS_OK);
    if (batch->calls)
        return machine_call(machine, batch->target, row, answer);
    struct pack_reader fields = pack_reader_make(row);
    struct buffer key = {0};
    uint32_t parts = 0;
    if (pack_read_array(&fields, &parts) == STATUS_OK && row_key_unpack(&fields, false, &key))
        note_ids(buffer_slice(&key), greatest);
    buffer_close(&key);
    return vm_put(machine->vm, batch->target, row, answer);
}

/* All rows share one budget, so a batch delays other writes no longer than one command can. */
static enum vm_outcome apply_rows(struct machine *machine, const struct batch *batch, uint32_t map,
                                  uint64_t *greatest, struct buffer *result)
{
    struct pack_reader reader = pack_reader_make(batch->rows);
    const struct vm_mark mark = vm_savepoint(machine->vm);
    struct buffer answer = {0}, key = {0}, old = {0};
    enum vm_outcome outcome = VM_OK;
    uint32_t count = 0, done = 0;
    CHECK(pack_read_array(&reader, &count) == STATUS_OK);
    for (; outcome == VM_OK && done < count; done++) {
        const bool is_taken = batch->guard != GUARD_NONE && find_old(machine, map, reader, &key, &old);
        const char *harm = is_taken && batch->guard == GUARD_NEW ? "the map already has a row with this key" : NULL;
        if (harm == NULL)
            outcome = apply_row(machine, batch, map, &reader, greatest, &answer);
        if (harm == NULL && is_taken && outcome == VM_OK)
            harm = find_harm(machine, batch->guard, buffer_slice(&key), buffer_slice(&old));
        if (outcome == VM_OK)
            buffer_clear(&answer);
        if (harm != NULL)
            outcome = machine_refuse(&answer, ERROR_EXISTS, harm);
    }
    if (outcome == VM_REFUSED) {
        machine_name_command(&answer, done);
        buffer_append(result, answer.data, answer.size);
    }
    if (outcome != VM_OK)
        vm_rollback(machine->vm, mark);
    buffer_close(&answer);
    buffer_close(&key);
    buffer_close(&old);
    return outcome;
}

/* Makes the mount's ctx.id continue after `id`. Returns the counter if it has moved, or 0. */
static uint64_t reserve_ids(struct machine *machine, const struct batch *batch, uint64_t id)
{
    const struct slice mount = roles_mount_of(batch->target);
    struct slice stored;
    struct buffer value = {0};
    uint64_t last = 0;
    if (host_get(machine->tree, HOST_IDS, mount, (struct slice){0}, &stored)) {
        struct pack_reader reader = pack_reader_make(stored);
        CHECK(pack_read_u64(&reader, &last) == STATUS_OK);
    }
    const uint64_t skipped = host_counter(machine->tree, "ids_skipped");
    if (id <= last + skipped)
        return 0;
    pack_u64(&value, id - skipped);
    host_put(machine->tree, HOST_IDS, mount, (struct slice){0}, buffer_slice(&value));
    buffer_close(&value);
    return id;
}

/* Returns the recorded position; empty: there is none, or it is of a removed map that had this name. */
static struct slice find_position(const struct machine *machine, struct slice key, uint32_t map)
{
    struct slice value = {0}, position;
    uint64_t number = 0;
    (void)tree_get(machine->tree, key, &value);
    struct pack_reader reader = pack_reader_make(value);
    const bool found = value.size > 0 && pack_read_u64(&reader, &number) == STATUS_OK && number == map &&
                       pack_read_text(&reader, &position) == STATUS_OK;
    return found ? position : slice_text("");
}

enum vm_outcome import_apply(struct machine *machine, struct slice payload, const struct session_ticket *from,
                             struct buffer *result)
{
    struct batch batch;
    struct session_ticket ticket;
    if (machine->limits.runtime < 3 || !read_batch(payload, &batch) ||
        !session_read_ticket(batch.ticket, &ticket) || (batch.guard == GUARD_NEW && machine->limits.runtime < 4) ||
        (batch.guard > GUARD_NEW && !runtime_has(machine->limits.runtime, RULE_HARM_NAMED)))
        return machine_refuse(result, ERROR_BAD_ARGS, usage);
    const uint32_t map = batch.calls ? 0 : vm_map_number(machine->vm, batch.target);
    if (batch.calls ? vm_find_command(machine->vm, batch.target) == NULL : map == 0)
        return machine_refuse(result, ERROR_NOT_FOUND,
                              batch.calls ? "there is no such command" : "there is no such map");
    struct buffer key = {0}, value = {0};
    host_key(&key, HOST_MEMBERSHIP, slice_text("import"), roles_mount_of(batch.target));
    key_append_text(&key, batch.target);
    key_append_number(&key, batch.calls);
    const struct slice position = find_position(machine, buffer_slice(&key), map);
    const bool tracked = batch.after.size > 0;
    enum vm_outcome outcome = VM_OK;
    uint64_t greatest = 0, last_id = 0;
    if (!tracked || slice_equal(position, batch.before)) {
        machine_begin(machine, machine->entry, 0, from != NULL ? from : &ticket);
        outcome = apply_rows(machine, &batch, map, &greatest, result);
        if (outcome == VM_OK && !batch.calls && machine->limits.runtime >= 4)
            last_id = reserve_ids(machine, &batch, greatest);
        vm_end(machine->vm);
    } else if (!slice_equal(position, batch.after)) {
        outcome = machine_refuse(result, ERROR_CONFLICT,
                                 "another import has written to this target meanwhile, or it was removed");
    }
    if (outcome == VM_OK && tracked) {
        pack_u64(&value, map);
        pack_text(&value, batch.after);
        (void)tree_put(machine->tree, buffer_slice(&key), buffer_slice(&value));
    }
    if (outcome == VM_OK) {
        const struct pack_fields fields = pack_fields(result);
        pack_put_text(fields, "position", find_position(machine, buffer_slice(&key), map));
        pack_put_u64(fields, "rows", batch.calls ? 0 : row_count(machine->tree, map, (struct slice){0}));
        if (last_id > 0)
            pack_put_u64(fields, "last_id", last_id);
        const uint64_t last = batch.calls || tracked || machine->limits.runtime < 4 ? 0 : last_number(machine, map);
        if (last > 0)
            pack_put_u64(fields, "last_number", last);
    }
    buffer_close(&key);
    buffer_close(&value);
    return outcome;
}

void import_forget(struct machine *machine, struct slice mount)
{
    struct buffer lo = {0}, hi = {0}, row = {0};
    struct slice key, value;
    host_key(&lo, HOST_MEMBERSHIP, slice_text("import"), mount);
    buffer_append(&hi, lo.data, lo.size);
    key_after_elements(&hi);
    struct tree_cursor *cursor = tree_cursor_open(machine->tree, buffer_slice(&lo), buffer_slice(&hi), false);
    while (tree_cursor_next(cursor, &key, &value)) {
        buffer_clear(&row);
        buffer_append(&row, key.data, key.size);
        (void)tree_del(machine->tree, buffer_slice(&row));
    }
    tree_cursor_close(cursor);
    buffer_close(&lo);
    buffer_close(&hi);
    buffer_close(&row);
}
