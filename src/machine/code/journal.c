/* machine/code/journal.c - the changes of a migration's steps, and how they are taken back; the results of the last
 * migrations. See machine/code/deploy.h.
 *
 *     HOST_JOURNAL {"row", n} -> key[, value]          what a row was before; the key {"step"} of HOST_MIGRATION: a step begins
 *     HOST_MIGRATION {"back"} -> note, error            it is being taken back: machine_sweep_rows in an entry, so that none takes long
 *     HOST_MIGRATION {"begun"} -> index                 of the DEPLOY that began the one that goes on
 *     HOST_MIGRATION {"ended", index} -> mount, error   of the last ENDED_MAX that went on after their DEPLOY; the error is nil for a good end
 *
 * The last three from runtime version 2 on (script/language/runtime.h): before, one entry took all back, and waiting
 * clients had to guess.
 */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/trace.h"
#include "machine/code/deploy_private.h"
#include "machine/code/indexes.h"
#include "machine/code/open_work.h"
#include "rows/host_rows.h"
#include "machine/apply/sweep.h"
#include "state/key.h"
#include "wire/error.h"
#include "wire/pack.h"

enum { ENDED_MAX = 32 };

/* --- the journal ------------------------------------------------------------------------------------------------------ */

static void journal_key(struct buffer *key, uint64_t n)
{
    host_key_numbered(key, HOST_JOURNAL, slice_text("row"), n);
}

static void add_line(struct machine *machine, struct slice line)
{
    struct buffer key = {0};
    journal_key(&key, machine->migration.journal++);
    (void)tree_put(machine->tree, buffer_slice(&key), line);
    buffer_close(&key);
}

/* The line that each step begins with: the row {"step"}, which is never there. */
static void pack_step(struct buffer *line)
{
    struct buffer key = {0};
    host_key(&key, HOST_MIGRATION, slice_text("step"), slice_make(NULL, 0));
    pack_bin(line, buffer_slice(&key));
    buffer_close(&key);
}

void journal_write(struct machine *machine, tree_mark mark)
{
    struct buffer line = {0};
    tree_mark end = tree_savepoint(machine->tree);
    if (machine->limits.runtime >= 2) {
        pack_step(&line);
        add_line(machine, buffer_slice(&line));
    }
    for (tree_mark at = mark; at < end; at++) {
        struct slice changed;
        struct slice before;
        bool was = tree_change(machine->tree, at, &changed, &before);
        uint32_t kind = row_number(changed);
        if ((kind == HOST_COUNTERS && !host_key_is_failed_timer(changed)) || kind == HOST_MIGRATION)
            continue;
        buffer_clear(&line);
        pack_bin(&line, changed);
        if (was)
            pack_bin(&line, before);
        add_line(machine, buffer_slice(&line));
    }
    buffer_close(&line);
}

/* Takes line n away; `back`: puts its row back, but not the last id that was given, because subscribers have seen later
 * ones. True: a step began with it. */
static bool end_line(struct machine *machine, uint64_t n, bool back)
{
    struct buffer key = {0};
    struct slice line;
    journal_key(&key, n);
    CHECK(tree_remove(machine->tree, buffer_slice(&key), &line));
    struct pack_reader reader = pack_reader_make(line);
    struct slice row;
    struct slice value;
    CHECK(pack_read_text(&reader, &row) == STATUS_OK);
    const bool begins = row_number(row) == HOST_MIGRATION;
    if (!back || (machine->limits.runtime >= 2 && row_number(row) == HOST_IDS))
        ;
    else if (pack_rest(&reader).size == 0)
        (void)tree_del(machine->tree, row);
    else if (pack_read_text(&reader, &value) == STATUS_OK)
        (void)tree_put(machine->tree, row, value);
    buffer_close(&key);
    return begins;
}

/* Takes away the last `room` lines, and the rest of the step that they end in: a snapshot in between must be valid. */
static void end_lines(struct machine *machine, uint64_t room, bool back)
{
    uint64_t *left = &machine->migration.journal;
    for (bool begins = false; *left > 0 && (room > 0 || !begins); room -= room > 0)
        begins = end_line(machine, --*left, back);
}

void journal_end(struct machine *machine)
{
    if (machine->limits.runtime >= 2)
        sweep_journal(machine, machine->migration.journal);
    else
        end_lines(machine, UINT64_MAX, false);
}

/* --- what became of it ------------------------------------------------------------------------------------------------ */

/* Forgets the oldest. */
static void trim_ended(struct tree *tree)
{
    struct buffer oldest = {0};
    struct slice key;
    struct slice value;
    if (row_count(tree, HOST_MIGRATION, slice_text("ended")) > ENDED_MAX) {
        struct tree_cursor *cursor = row_cursor(tree, HOST_MIGRATION, slice_text("ended"));
        if (tree_cursor_next(cursor, &key, &value)) {
            buffer_append(&oldest, key.data, key.size);
            (void)tree_del(tree, buffer_slice(&oldest));
        }
        tree_cursor_close(cursor);
    }
    buffer_close(&oldest);
}

void journal_begin(struct machine *machine, raft_index index)
{
    struct buffer value = {0};
    struct slice begun; /* by the DEPLOY, if this version has waited for its indexes */
    if (machine->limits.runtime < 2 || migration_get(machine, "begun", &begun))
        return;
    pack_u64(&value, index);
    migration_put(machine, "begun", &value);
    buffer_close(&value);
}

void journal_note_end(struct machine *machine, struct slice mount, struct slice error)
{
    struct buffer key = {0};
    struct buffer value = {0};
    struct slice begun;
    uint64_t index = 0;
    host_key(&key, HOST_MIGRATION, slice_text("begun"), slice_make(NULL, 0));
    if (tree_get(machine->tree, buffer_slice(&key), &begun)) {
        struct pack_reader reader = pack_reader_make(begun);
        CHECK(pack_read_u64(&reader, &index) == STATUS_OK);
        migration_del(machine, "begun");
        host_key_numbered(&key, HOST_MIGRATION, slice_text("ended"), index);
        pack_text(&value, mount);
        if (error.size > 0)
            buffer_append(&value, error.data, error.size);
        else
            pack_nil(&value);
        (void)tree_put(machine->tree, buffer_slice(&key), buffer_slice(&value));
        trim_ended(machine->tree);
    }
    buffer_close(&key);
    buffer_close(&value);
}

void journal_pack_ended(const struct machine *machine, struct buffer *out)
{
    static const uint8_t nil = 0xC0;
    struct slice key;
    struct slice value;
    pack_array(out, (uint32_t)row_count(machine->tree, HOST_MIGRATION, slice_text("ended")));
    struct tree_cursor *cursor = row_cursor(machine->tree, HOST_MIGRATION, slice_text("ended"));
    while (tree_cursor_next(cursor, &key, &value)) {
        struct key_reader reader = {.rest = row_key(key)};
        struct key_element element;
        CHECK(key_read(&reader, &element) == STATUS_OK && key_read(&reader, &element) == STATUS_OK);
        struct pack_reader ended = pack_reader_make(value);
        struct slice mount;
        CHECK(pack_read_text(&ended, &mount) == STATUS_OK);
        const bool good = slice_equal(pack_rest(&ended), slice_make(&nil, 1));
        const struct pack_fields fields = pack_fields(out);
        pack_put_u64(fields, "entry", (uint64_t)element.number);
        if (!good)
            pack_put_packed(fields, "failed", pack_rest(&ended));
        pack_put_text(fields, "mount", mount);
        buffer_close(&reader.scratch);
    }
    tree_cursor_close(cursor);
}

/* --- taking back ------------------------------------------------------------------------------------------------------ */

/* The module before takes its mount again. */
static enum vm_outcome put_back(struct machine *machine)
{
    struct slice mount = slice_text(machine->migration.mount);
    struct buffer why = {0};
    struct buffer copy = {0};
    struct slice bundle;
    const bool there = machine_find_bundle(machine, mount, &bundle);
    CHECK(there);
    buffer_append(&copy, bundle.data, bundle.size);
    struct vm_aside *aside = vm_set_aside(machine->vm, mount);
    enum vm_outcome outcome = VM_OK;
    if (vm_mount(machine->vm, buffer_slice(&copy), machine_number_map, machine, &why) != STATUS_OK) {
        /* The module was in force before, so only memory can be missing. */
        vm_put_back(machine->vm, aside);
        snprintf(machine->parked_why, sizeof machine->parked_why,
                 "the module before a migration cannot be loaded: %.*s", (int)(why.size < 150 ? why.size : 150),
                 (const char *)why.data);
        outcome = VM_PARK;
    } else {
        vm_aside_free(machine->vm, aside);
        const bool upgrades = migration_load_upgrade(machine, mount);
        CHECK(upgrades);
    }
    buffer_close(&copy);
    buffer_close(&why);
    return outcome;
}

void journal_note_failed(struct machine *machine, const char *mount, uint64_t steps, struct slice error)
{
    struct slice code = {0}, message = {0}, data = {0};
    struct buffer value = {0};
    CHECK(error_unpack(error, &code, &message, &data) == STATUS_OK);
    const struct pack_fields fields = pack_fields(&value);
    pack_put_text(fields, "code", code);
    pack_put_text(fields, "message", message);
    pack_put_string(fields, "mount", mount);
    pack_put_u64(fields, "steps", steps);
    migration_put(machine, "failed", &value);
    LOG(LOG_WARN, "machine", "the migration of mount %s failed in step %llu and was undone: %.*s: %.*s", mount,
        (unsigned long long)steps, (int)code.size, (const char *)code.data, (int)message.size,
        (const char *)message.data);
    buffer_close(&value);
}

void journal_log_version(const struct machine *machine, const char *since)
{
    const char *name = "";
    double version = 0;
    (void)vm_describe(machine->vm, slice_text(machine->migration.mount), &name, &version);
    LOG(LOG_INFO, "machine", "mount %s is version %.0f of %s %s", machine->migration.mount, version, name, since);
}

/* Takes back as much as one entry may. */
static enum vm_outcome take_some_back(struct machine *machine, bool note, struct slice error)
{
    end_lines(machine, machine->limits.runtime < 2 ? UINT64_MAX : machine_sweep_rows, true);
    if (machine->migration.journal > 0) {
        migration_save(machine);
        return VM_OK;
    }
    if (put_back(machine) == VM_PARK)
        return VM_PARK;
    journal_log_version(machine, "again, as before its migration");
    migration_del(machine, "facts");
    migration_del(machine, "back");
    migration_del(machine, "reached");
    migration_del(machine, "drop");
    migration_del(machine, "indexed");
    migration_del(machine, "fitting");
    sweep_load(machine); /* a node that started meanwhile has seen old indexes, which are now in use again */
    if (open_work_is_checking(
            machine)) /* the journal may have restored indexes that were built while the version waited */
        indexes_abandon(machine, slice_text(machine->migration.mount));
    migration_del(machine, "check");
    if (note)
        journal_note_failed(machine, machine->migration.mount, machine->migration.steps, error);
    if (machine->limits.runtime >= 2)
        journal_note_end(machine, slice_text(machine->migration.mount), error);
    machine->migration = (struct machine_migration){0};
    machine->catalog_version++;
    return VM_OK;
}

enum vm_outcome journal_take_back(struct machine *machine, bool note, struct slice error)
{
    struct buffer value = {0};
    enum vm_outcome outcome = take_some_back(machine, note, error);
    if (outcome == VM_OK && machine->migration.mount[0] != 0) {
        pack_boolean(&value, note);
        buffer_append(&value, error.data, error.size);
        migration_put(machine, "back", &value);
        buffer_close(&value);
    }
    return outcome;
}

/* An entry MIGRATE, while a migration is being taken back. */
bool journal_goes_back(struct machine *machine, enum vm_outcome *outcome)
{
    struct buffer copy = {0};
    struct slice value;
    bool note = false;
    const bool goes = host_get(machine->tree, HOST_MIGRATION, slice_text("back"), slice_make(NULL, 0), &value);
    if (goes) {
        buffer_append(&copy, value.data, value.size);
        struct pack_reader reader = pack_reader_make(buffer_slice(&copy));
        CHECK(pack_read_boolean(&reader, &note) == STATUS_OK);
        *outcome = take_some_back(machine, note, pack_rest(&reader));
    }
    buffer_close(&copy);
    return goes;
}
