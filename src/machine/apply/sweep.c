/* machine/apply/sweep.c - see machine/apply/sweep.h.
 *
 *     HOST_MAPS {mount, "rows~17"} -> 17, until_ms     an old map
 *     HOST_MIGRATION {"swept"} -> n                    lines of the journal that are left
 */
#include "machine/apply/sweep.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "machine/apply/defaults.h"
#include "rows/host_rows.h"
#include "rows/deadlines.h"
#include "state/key.h"
#include "wire/pack.h"

enum { OLD_MARK = '~' };

uint64_t machine_sweep_rows = MACHINE_SWEEP_ROWS;

struct old_map {
    char mount[HOST_TEXT_BYTES];
    char name[HOST_TEXT_BYTES]; /* with its mark */
    uint32_t number;
    uint64_t until_ms;
};

bool sweep_is_old(const char *map)
{
    return strchr(map, OLD_MARK) != NULL;
}

/* --- the list of old maps --------------------------------------------------------------------------------------------- */

/* Calls `each` for every old map until it gives false; it may change the tree. */
static void each_old(struct tree *tree, bool (*each)(void *context, const struct old_map *old), void *context)
{
    struct slice key;
    struct slice value;
    bool on = true;
    struct tree_cursor *cursor = row_cursor(tree, HOST_MAPS, (struct slice){0});
    while (on && tree_cursor_next(cursor, &key, &value)) {
        struct old_map old;
        uint64_t number = 0;
        struct pack_reader reader = pack_reader_make(value);
        CHECK(host_texts(key, old.mount, old.name) && pack_read_u64(&reader, &number) == STATUS_OK);
        if (!sweep_is_old(old.name) || pack_read_u64(&reader, &old.until_ms) != STATUS_OK)
            continue;
        old.number = (uint32_t)number;
        on = each(context, &old);
    }
    tree_cursor_close(cursor);
}

void sweep_map(struct machine *machine, struct slice mount, struct slice map, uint32_t number, uint64_t until_ms)
{
    char name[HOST_TEXT_BYTES];
    struct buffer value = {0};
    (void)host_del(machine->tree, HOST_MAPS, mount, map);
    snprintf(name, sizeof name, "%.*s%c%u", (int)map.size, (const char *)map.data, OLD_MARK, (unsigned)number);
    pack_u64(&value, number);
    pack_u64(&value, until_ms);
    host_put(machine->tree, HOST_MAPS, mount, slice_text(name), buffer_slice(&value));
    buffer_close(&value);
    machine->sweep.maps++;
}

/* --- journals --------------------------------------------------------------------------------------------------------- */

static void put_lines(struct machine *machine, uint64_t lines)
{
    struct buffer key = {0};
    struct buffer value = {0};
    host_key(&key, HOST_MIGRATION, slice_text("swept"), slice_make(NULL, 0));
    pack_u64(&value, lines);
    if (lines > 0)
        (void)tree_put(machine->tree, buffer_slice(&key), buffer_slice(&value));
    else
        (void)tree_del(machine->tree, buffer_slice(&key));
    buffer_close(&key);
    buffer_close(&value);
    machine->sweep.lines = lines;
}

void sweep_journal(struct machine *machine, uint64_t lines)
{
    CHECK_EQ(machine->sweep.lines, 0);
    if (lines > 0)
        put_lines(machine, lines);
}

/* --- taking away ------------------------------------------------------------------------------------------------------ */

uint64_t sweep_rows(struct tree *tree, uint32_t number, uint64_t until_ms, uint64_t most)
{
    struct buffer copy = {0};
    struct slice key;
    struct slice value;
    uint64_t removed = 0;
    struct tree_cursor *cursor = row_cursor(tree, number, (struct slice){0});
    for (; removed < most && tree_cursor_next(cursor, &key, &value); removed++) {
        struct slice old;
        buffer_clear(&copy);
        buffer_append(&copy, key.data, key.size);
        CHECK(tree_remove(tree, buffer_slice(&copy), &old));
        struct slice rest = old;
        if (deadline_split(&rest) != DEADLINE_NEVER)
            deadline_forget_row(tree, buffer_slice(&copy), old, until_ms);
    }
    tree_cursor_close(cursor);
    buffer_close(&copy);
    return removed;
}

struct sweeping {
    struct machine *machine;
    uint64_t room; /* for rows that this entry may take away */
};

static bool sweep_map_rows(void *context, const struct old_map *old)
{
    struct sweeping *sweeping = context;
    sweeping->room -= sweep_rows(sweeping->machine->tree, old->number, old->until_ms, sweeping->room);
    return sweeping->room > 0;
}

static void sweep_lines(struct sweeping *sweeping)
{
    struct machine *machine = sweeping->machine;
    struct buffer key = {0};
    uint64_t lines = machine->sweep.lines;
    for (; lines > 0 && sweeping->room > 0; sweeping->room--) {
        host_key_numbered(&key, HOST_JOURNAL, slice_text("row"), --lines);
        (void)tree_del(machine->tree, buffer_slice(&key));
    }
    if (lines != machine->sweep.lines)
        put_lines(machine, lines);
    buffer_close(&key);
}

void sweep_step(struct machine *machine)
{
    struct sweeping sweeping = {.machine = machine, .room = machine_sweep_rows};
    if (machine->sweep.maps > 0)
        each_old(machine->tree, sweep_map_rows, &sweeping);
    sweep_lines(&sweeping);
    if (machine->sweep.fills)
        defaults_step(machine, sweeping.room);
    sweep_forget(machine);
}

/* --- what is left ----------------------------------------------------------------------------------------------------- */

struct finding {
    uint32_t number;
    struct old_map found;
};

static bool has_number(void *context, const struct old_map *old)
{
    struct finding *finding = context;
    if (old->number != finding->number)
        return true;
    finding->found = *old;
    return false;
}

bool sweep_find(const struct machine *machine, struct slice key, uint64_t deadline_ms, char *mount, char *map)
{
    struct finding finding = {.number = row_number(key)};
    if (machine->sweep.maps > 0)
        each_old(machine->tree, has_number, &finding);
    if (finding.found.number == 0 || deadline_ms > finding.found.until_ms)
        return false;
    memcpy(mount, finding.found.mount, HOST_TEXT_BYTES);
    memcpy(map, finding.found.name, HOST_TEXT_BYTES);
    *strchr(map, OLD_MARK) = 0;
    return true;
}

/* Looks again at what there is; `first_ms`: when the next row runs out. */
struct counting {
    struct machine *machine;
    uint64_t first_ms;
    bool rows;
};

static bool count_old(void *context, const struct old_map *old)
{
    struct counting *counting = context;
    const bool rows = row_count(counting->machine->tree, old->number, (struct slice){0}) > 0;
    counting->rows = counting->rows || rows;
    counting->machine->sweep.maps++;
    if (!rows && counting->first_ms > old->until_ms) {
        (void)host_del(counting->machine->tree, HOST_MAPS, slice_text(old->mount), slice_text(old->name));
        counting->machine->sweep.maps--;
    }
    return true;
}

void sweep_forget(struct machine *machine)
{
    struct counting counting = {.machine = machine, .first_ms = DEADLINE_NEVER};
    struct deadline first;
    if (machine->sweep.maps == 0) {
        machine->sweep.waits = machine->sweep.lines > 0 || machine->sweep.fills;
        return;
    }
    if (deadline_first(machine->tree, DEADLINE_ROW, &first))
        counting.first_ms = first.deadline_ms;
    machine->sweep.maps = 0;
    each_old(machine->tree, count_old, &counting);
    machine->sweep.waits = counting.rows || machine->sweep.lines > 0 || machine->sweep.fills;
}

static bool add_old(void *context, const struct old_map *old)
{
    struct machine *machine = context;
    machine->sweep.maps++;
    machine->sweep.waits = machine->sweep.waits || row_count(machine->tree, old->number, (struct slice){0}) > 0;
    return true;
}

void sweep_load(struct machine *machine)
{
    struct slice value;
    machine->sweep = (struct machine_sweep){0};
    if (host_get(machine->tree, HOST_MIGRATION, slice_text("swept"), slice_make(NULL, 0), &value)) {
        struct pack_reader reader = pack_reader_make(value);
        CHECK(pack_read_u64(&reader, &machine->sweep.lines) == STATUS_OK);
    }
    defaults_load(machine);
    machine->sweep.waits = machine->sweep.lines > 0 || machine->sweep.fills;
    each_old(machine->tree, add_old, machine);
}
