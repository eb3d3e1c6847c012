/* machine/code/migrate.c - a module's migrate, in one step or in many, and back. See machine/code/deploy.h.
 *
 * During a migration the new module is in force, but cannot be called. A journal of host rows holds the changes of each
 * step, and the old bundle. If a step fails, the journal is played backwards, which takes all of them back. Counters
 * are not in it: the numbers that they give (to maps, to timers) must not come twice, and other mounts keep counting.
 */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/memory.h"
#include "base/trace.h"
#include "machine/apply/failed_timers.h"
#include "machine/apply/defaults.h"
#include "machine/apply/run_entry.h"
#include "machine/code/deploy_private.h"
#include "machine/code/deployed_runtime.h"
#include "machine/code/fitting.h"
#include "machine/code/indexes.h"
#include "machine/code/open_work.h"
#include "rows/flow_histories.h"
#include "rows/host_rows.h"
#include "machine/apply/schedule.h"
#include "machine/apply/sweep.h"
#include "rows/deadlines.h"
#include "state/key.h"
#include "wire/error.h"
#include "wire/pack.h"

/* --- rows ------------------------------------------------------------------------------------------------------------- */

void migration_save(struct machine *machine)
{
    const struct machine_migration *migration = &machine->migration;
    struct buffer value = {0};
    pack_array(&value, 5);
    pack_text(&value, slice_text(migration->mount));
    pack_u64(&value, migration->from_version);
    pack_u64(&value, migration->budget);
    pack_u64(&value, migration->steps);
    pack_u64(&value, migration->journal);
    migration_put(machine, "facts", &value);
    buffer_close(&value);
}

/* The code that a migration leads to. */
static void note_hash(struct machine *machine)
{
    struct slice bundle;
    const bool there = machine_find_bundle(machine, slice_text(machine->migration.mount), &bundle);
    CHECK(there);
    machine->migration.hash = bundle_hash(bundle);
}

void migration_load(struct machine *machine)
{
    struct machine_migration *migration = &machine->migration;
    struct slice value;
    struct slice mount;
    uint32_t count = 0;
    *migration = (struct machine_migration){0};
    if (migration_get(machine, "facts", &value)) {
        struct pack_reader reader = pack_reader_make(value);
        CHECK(pack_read_array(&reader, &count) == STATUS_OK && count == 5);
        CHECK(pack_read_text(&reader, &mount) == STATUS_OK && mount.size < sizeof migration->mount);
        memcpy(migration->mount, mount.data, mount.size);
        CHECK(pack_read_u64(&reader, &migration->from_version) == STATUS_OK);
        CHECK(pack_read_u64(&reader, &migration->budget) == STATUS_OK);
        CHECK(pack_read_u64(&reader, &migration->steps) == STATUS_OK);
        CHECK(pack_read_u64(&reader, &migration->journal) == STATUS_OK);
        vm_set_busy(machine->vm, mount, true);
        indexes_load(machine, mount);
        note_hash(machine);
    }
    sweep_load(machine);
}

void migration_pack(const struct machine *machine, struct buffer *out)
{
    const struct machine_migration *migration = &machine->migration;
    struct slice value;
    if (migration->mount[0] != 0) {
        const bool checking = open_work_is_checking(machine);
        const struct pack_fields fields = pack_fields(out);
        if (checking)
            pack_put_boolean(fields, "checking", true);
        pack_put_u64(fields, "from", migration->from_version);
        pack_put_string(fields, "mount", migration->mount);
        pack_put_u64(fields, "steps", migration->steps);
    } else if (migration_get(machine, "failed", &value)) {
        pack_put_packed(pack_fields(out), "failed", value);
    } else {
        pack_nil(out);
    }
}

/* --- maps that the module no longer has ----------------------------------------------------------------------------- */

struct old_maps {
    struct vm_old_map *list;
    char (*names)[HOST_TEXT_BYTES];
    size_t count;
    size_t capacity;
};

static void add_old(struct old_maps *maps, const char *name, uint32_t number)
{
    if (maps->count == maps->capacity) {
        maps->capacity = maps->capacity * 2 + 16;
        maps->list = mem_realloc(maps->list, maps->capacity * sizeof *maps->list);
        maps->names = mem_realloc(maps->names, maps->capacity * sizeof *maps->names);
    }
    snprintf(maps->names[maps->count], HOST_TEXT_BYTES, "%s", name);
    maps->list[maps->count++].number = number;
}

/* The mount's maps that its module does not name; `indexes`: and those of indexes. */
static void find_old(struct machine *machine, struct slice mount, bool indexes, struct old_maps *maps)
{
    struct slice key;
    struct slice value;
    struct tree_cursor *cursor = row_cursor(machine->tree, HOST_MAPS, mount);
    while (tree_cursor_next(cursor, &key, &value)) {
        char first[HOST_TEXT_BYTES];
        char name[HOST_TEXT_BYTES];
        struct pack_reader reader = pack_reader_make(value);
        uint64_t number = 0;
        CHECK(host_texts(key, first, name) && pack_read_u64(&reader, &number) == STATUS_OK);
        if (!vm_has_map(machine->vm, mount, slice_text(name)) && !sweep_is_old(name) &&
            (indexes || strchr(name, INDEX_MARK) == NULL))
            add_old(maps, name, (uint32_t)number);
    }
    tree_cursor_close(cursor);
    for (size_t i = 0; i < maps->count; i++)
        maps->list[i].name = maps->names[i];
}

static void close_old(struct old_maps *maps)
{
    mem_free(maps->list);
    mem_free(maps->names);
}

void migration_drop_maps(struct machine *machine, struct slice mount, bool told)
{
    struct old_maps maps = {0};
    find_old(machine, mount, true, &maps);
    for (size_t i = 0; i < maps.count; i++) {
        flow_histories_forget(machine->tree, maps.list[i].number);
        if (machine->limits.runtime >= 2) {
            sweep_map(machine, mount, slice_text(maps.list[i].name), maps.list[i].number,
                      told ? machine->now_ms : 0);
            continue;
        }
        (void)host_del(machine->tree, HOST_MAPS, mount, slice_text(maps.list[i].name));
        (void)sweep_rows(machine->tree, maps.list[i].number, 0, UINT64_MAX);
    }
    close_old(&maps);
}

/* --- rows of older versions ------------------------------------------------------------------------------------------- */

bool migration_load_upgrade(struct machine *machine, struct slice mount)
{
    struct slice value;
    uint64_t base = 0;
    if (host_get(machine->tree, HOST_UPGRADES, mount, slice_make(NULL, 0), &value)) {
        struct pack_reader reader = pack_reader_make(value);
        CHECK(pack_read_u64(&reader, &base) == STATUS_OK);
    }
    if (base > 0 && !vm_has_hook(machine->vm, mount, HOOK_upgrade_row))
        return false;
    vm_set_upgrade(machine->vm, mount, base);
    deployed_runtime_load(machine, mount);
    defaults_load(machine);
    indexes_load(machine, mount);
    return true;
}

bool migration_begin_upgrade(struct machine *machine, struct slice mount, uint64_t from_version)
{
    struct buffer key = {0};
    struct buffer value = {0};
    struct slice old;
    host_key(&key, HOST_UPGRADES, mount, slice_make(NULL, 0));
    bool on = tree_get(machine->tree, buffer_slice(&key), &old);
    bool good = vm_has_hook(machine->vm, mount, HOOK_upgrade_row) || !on;
    if (good && !on && vm_has_hook(machine->vm, mount, HOOK_upgrade_row)) {
        pack_u64(&value, from_version);
        (void)tree_put(machine->tree, buffer_slice(&key), buffer_slice(&value));
    }
    buffer_close(&key);
    buffer_close(&value);
    return good && migration_load_upgrade(machine, mount);
}

/* --- steps ------------------------------------------------------------------------------------------------------------ */

/* The row {"reached"} exists while a function of a table continues, after an earlier one has ended. */
static uint64_t load_reached(const struct machine *machine)
{
    struct slice value;
    uint64_t version = machine->migration.from_version;
    if (migration_get(machine, "reached", &value)) {
        struct pack_reader reader = pack_reader_make(value);
        CHECK(pack_read_u64(&reader, &version) == STATUS_OK);
    }
    return version;
}

static void save_reached(struct machine *machine, uint64_t version)
{
    struct buffer value = {0};
    pack_u64(&value, version);
    migration_put(machine, "reached", &value);
    buffer_close(&value);
}

/* Runs migrate once. `more`: it needs a further step. */
static enum vm_outcome run_step(struct machine *machine, const struct entry *entry, bool *more,
                                struct buffer *result)
{
    struct machine_migration *migration = &machine->migration;
    struct vm_limits limits = machine->limits;
    struct old_maps maps = {0};
    struct buffer answer = {0};
    struct vm_mark mark = vm_savepoint(machine->vm);
    find_old(machine, slice_text(migration->mount), false, &maps);
    machine->limits.budget = migration->budget;
    machine_begin(machine, entry, 0, NULL);
    machine->limits = limits;
    struct vm_migrating migrating = {.from_version = migration->from_version,
                                     .old = maps.list,
                                     .old_count = maps.count,
                                     .reached = load_reached(machine)};
    enum vm_outcome outcome = vm_migrate(machine->vm, slice_text(migration->mount), &migrating, &answer);
    vm_end(machine->vm);
    close_old(&maps);
    migration->steps++;
    *more = migrating.more;
    if (outcome != VM_OK)
        buffer_append(result, answer.data, answer.size);
    buffer_close(&answer);
    bool idle = tree_savepoint(machine->tree) == mark.rows;
    if (*more && migrating.reached > migration->from_version)
        save_reached(machine, migrating.reached);
    if (outcome == VM_OK && vm_wrote_misfit(machine->vm))
        fitting_distrust(machine, slice_text(migration->mount));
    if (outcome == VM_OK && !*more && old_rows_check_left(machine, slice_text(migration->mount), result) != VM_OK) {
        vm_rollback(machine->vm, mark);
        return VM_REFUSED;
    }
    if (outcome == VM_OK && !*more) {
        migration_del(machine, "reached");
        indexes_begin(machine, slice_text(migration->mount), true);
    }
    if (!*more || (!idle && migration->steps < DEPLOY_MORE_MAX))
        return outcome;
    vm_rollback(machine->vm, mark);
    error_pack(result, ERROR_SCRIPT_ERROR,
               idle ? "migrate returned 'more' and changed nothing: it would never come to an end"
                    : "migrate returned 'more' a million times");
    return VM_REFUSED;
}

/* The next step: of migrate, or when that has ended, of the indexes that lack rows, and last of the check of
 * open tasks and flows. */
static enum vm_outcome go_on(struct machine *machine, const struct entry *entry, bool *more, struct buffer *result)
{
    const struct slice mount = slice_text(machine->migration.mount);
    struct buffer position = {0};
    enum vm_outcome outcome = VM_OK;
    const bool checking = open_work_is_checking(machine);
    indexes_load_position(machine, &position);
    *more = false;
    if (position.size > 0 || checking)
        machine->migration.steps++;
    else if (vm_migrates(machine->vm, mount, (double)machine->migration.from_version))
        outcome = run_step(machine, entry, more, result);
    if (outcome == VM_OK && !*more && !checking)
        outcome = indexes_build(machine, entry, mount, more, result);
    if (outcome == VM_OK && !*more && open_work_is_declared(machine, mount))
        outcome = open_work_check(machine, entry, more, result);
    buffer_close(&position);
    return outcome;
}

/* Ends a step that succeeded. */
static void end_step(struct machine *machine, bool more, tree_mark mark)
{
    struct machine_migration *migration = &machine->migration;
    if (more) {
        journal_write(machine, mark);
        migration_save(machine);
        vm_set_busy(machine->vm, slice_text(migration->mount), true);
        return;
    }
    migration_drop_maps(machine, slice_text(migration->mount), true);
    fitting_end(machine, slice_text(migration->mount));
    if (migration->steps > 1)
        journal_log_version(machine, "at the end of its migration");
    journal_end(machine);
    journal_note_end(machine, slice_text(migration->mount), slice_make(NULL, 0));
    migration_del(machine, "facts");
    vm_set_busy(machine->vm, slice_text(migration->mount), false);
    schedule_follow(machine, slice_text(migration->mount));
    failed_timers_deployed(machine, slice_text(migration->mount));
    *migration = (struct machine_migration){0};
    if (machine->limits.runtime >= 2)
        sweep_step(machine);
}

enum vm_outcome migration_begin(struct machine *machine, const struct entry *entry, struct slice mount,
                                uint64_t from_version, uint64_t budget, tree_mark mark, struct buffer *result)
{
    struct machine_migration *migration = &machine->migration;
    bool more = false;
    *migration = (struct machine_migration){.from_version = from_version, .budget = budget};
    CHECK(mount.size < sizeof migration->mount);
    memcpy(migration->mount, mount.data, mount.size);
    note_hash(machine);
    migration_del(machine, "failed");
    enum vm_outcome outcome = go_on(machine, entry, &more, result);
    if (outcome == VM_OK && more)
        journal_begin(machine, entry->index);
    if (outcome == VM_OK)
        end_step(machine, more, mark);
    else
        *migration = (struct machine_migration){0};
    if (outcome == VM_OK && more)
        open_work_note_busy(machine, mount);
    return outcome;
}

enum vm_outcome migration_apply(struct machine *machine, const struct entry *entry, bool skipped,
                                struct buffer *result)
{
    bool more = false;
    tree_mark mark = tree_savepoint(machine->tree);
    enum vm_outcome outcome = VM_REFUSED;
    if (journal_goes_back(machine, &outcome)) {
        pack_nil(result);
        return outcome;
    }
    if (skipped)
        error_pack(result, ERROR_SKIPPED, "an operator had this entry skipped");
    else
        outcome = go_on(machine, entry, &more, result);
    if (outcome == VM_OK) {
        end_step(machine, more, mark);
        const bool ended = !more;
        machine->info_version++;
        if (ended)
            machine->catalog_version++;
        pack_boolean(result, more);
        return VM_OK;
    }
    const uint64_t steps = machine->migration.steps;
    tree_rollback(machine->tree, mark);
    migration_load(machine);
    if (outcome == VM_PARK)
        return outcome;
    machine->migration.steps = steps;
    return journal_take_back(machine, true, buffer_slice(result)) == VM_PARK ? VM_PARK : VM_REFUSED;
}
