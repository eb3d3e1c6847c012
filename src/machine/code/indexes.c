/* machine/code/indexes.c - see machine/code/indexes.h. */
#include "machine/code/indexes.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "machine/apply/run_entry.h"
#include "machine/apply/sweep.h"
#include "machine/code/deploy_private.h"
#include "machine/code/fitting.h"
#include "rows/host_rows.h"
#include "wire/error.h"
#include "wire/pack.h"

/* Behind the name of an index of a version that waits. No module can give a map such a name. */
#define WAITING_MARK "+"

/* A row and its entry in an index take some 35 units, and 2 to 4 us. */
enum { STEP_UNITS = 30000 };

struct listed {
    uint32_t number;   /* 0: there is no such index */
    struct slice text; /* empty: it does not hold all rows */
};

/* Finds an index by its name, and `mark` behind it. The text is borrowed until the tree changes. */
static struct listed find(const struct machine *machine, struct slice mount, const char *name, const char *mark)
{
    struct slice value;
    struct listed listed = {0};
    uint64_t number = 0;
    char whole[HOST_TEXT_BYTES];
    snprintf(whole, sizeof whole, "%s%s", name, mark);
    if (host_get(machine->tree, HOST_MAPS, mount, slice_text(whole), &value)) {
        struct pack_reader reader = pack_reader_make(value);
        if (pack_read_u64(&reader, &number) == STATUS_OK)
            listed.number = (uint32_t)number;
        if (pack_read_text(&reader, &listed.text) != STATUS_OK)
            listed.text = (struct slice){0};
    }
    return listed;
}

static void list(struct machine *machine, struct slice mount, const char *name, const char *mark, uint32_t number,
                 const struct buffer *definition)
{
    struct buffer value = {0};
    char whole[HOST_TEXT_BYTES];
    snprintf(whole, sizeof whole, "%s%s", name, mark);
    pack_u64(&value, number);
    pack_text(&value, buffer_slice(definition));
    host_put(machine->tree, HOST_MAPS, mount, slice_text(whole), buffer_slice(&value));
    buffer_close(&value);
}

static bool is_same(struct listed listed, const struct buffer *definition)
{
    return listed.text.size > 0 && slice_equal(listed.text, buffer_slice(definition));
}

/* An index that was built while its version waited is the version's own from here on. */
static bool take_built(struct machine *machine, struct slice mount, const struct vm_index_facts *index,
                       const struct buffer *definition)
{
    const struct listed built = find(machine, mount, index->name, WAITING_MARK);
    char whole[HOST_TEXT_BYTES];
    if (built.number == 0)
        return false;
    CHECK(slice_equal(built.text, buffer_slice(definition)));
    snprintf(whole, sizeof whole, "%s%s", index->name, WAITING_MARK);
    (void)host_del(machine->tree, HOST_MAPS, mount, slice_text(whole));
    list(machine, mount, index->name, "", built.number, definition);
    return true;
}

static bool lacks_defaults(const struct machine *machine, struct slice mount, const struct vm_index_facts *index)
{
    return index->uses_defaults && fitting_checks(machine, mount, index->map_number);
}

void indexes_begin(struct machine *machine, struct slice mount, bool checks)
{
    struct vm_index_facts index;
    struct buffer definition = {0};
    for (size_t at = 0; vm_get_index(machine->vm, mount, at, &index, &definition); at++) {
        const struct listed before = find(machine, mount, index.name, "");
        bool ready = is_same(before, &definition) && !(checks && lacks_defaults(machine, mount, &index));
        if (before.text.size > 0 && !ready)
            sweep_map(machine, mount, slice_text(index.name), index.number, 0);
        ready = ready || take_built(machine, mount, &index, &definition);
        index.number = machine_number_map(machine, mount, slice_text(index.name));
        vm_set_index(machine->vm, mount, at, index.number, ready);
        buffer_clear(&definition);
    }
    buffer_close(&definition);
    if (checks)
        fitting_load(machine, mount, false);
}

/* --- building --------------------------------------------------------------------------------------------------------- */

uint64_t indexes_count_rows(const struct machine *machine, struct slice mount)
{
    struct vm_index_facts index;
    struct buffer unused = {0};
    uint64_t count = fitting_count_rows(machine, mount);
    for (size_t at = 0; vm_get_index(machine->vm, mount, at, &index, &unused); at++)
        count += index.ready ? 0 : row_count(machine->tree, index.map_number, (struct slice){0});
    buffer_close(&unused);
    return count;
}

void indexes_load_position(const struct machine *machine, struct buffer *position)
{
    struct slice value;
    struct slice row;
    buffer_clear(position);
    if (migration_get(machine, "indexed", &value)) {
        struct pack_reader reader = pack_reader_make(value);
        CHECK(pack_read_text(&reader, &row) == STATUS_OK);
        buffer_append(position, row.data, row.size);
    }
}

/* All indexes of the mount hold all rows. */
static void end_building(struct machine *machine, struct slice mount)
{
    struct vm_index_facts index;
    struct buffer definition = {0};
    for (size_t at = 0; vm_get_index(machine->vm, mount, at, &index, &definition); at++) {
        if (!index.ready) {
            list(machine, mount, index.name, "", index.number, &definition);
            vm_set_index(machine->vm, mount, at, index.number, true);
        }
        buffer_clear(&definition);
    }
    buffer_close(&definition);
    fitting_load(machine, mount, false);
}

/* An index must not take what the services may still store. */
static bool exceeds_quota(const struct machine *machine, uint64_t before, struct buffer *result)
{
    const uint64_t quota = machine->limits.quota;
    const uint64_t after = tree_user_bytes(machine->tree);
    char text[200];
    if (quota == 0 || after <= quota || after <= before)
        return false;
    snprintf(text, sizeof text, "with its indexes the state has more than %llu bytes, which is the quota",
             (unsigned long long)quota);
    error_pack(result, ERROR_QUOTA, text);
    return true;
}

enum vm_outcome indexes_build(struct machine *machine, const struct entry *entry, struct slice mount, bool *more,
                              struct buffer *result)
{
    const struct vm_limits limits = machine->limits;
    struct fitting fitting = fitting_read(machine);
    struct vm_build build = {.rows = machine_sweep_rows, .units = STEP_UNITS, .fit = &fitting.fit};
    struct buffer answer = {0};
    struct buffer value = {0};
    enum vm_outcome outcome = VM_OK;
    const uint64_t bytes = tree_user_bytes(machine->tree);
    if (indexes_count_rows(machine, mount) > 0) {
        indexes_load_position(machine, &build.position);
        machine->limits.budget = limits.migrate_budget;
        machine_begin(machine, entry, 0, NULL);
        machine->limits = limits;
        outcome = vm_build_indexes(machine->vm, mount, &build, &answer);
        vm_end(machine->vm);
        if (outcome == VM_REFUSED)
            buffer_append(result, answer.data, answer.size);
        if (outcome == VM_OK && exceeds_quota(machine, bytes, result))
            outcome = VM_REFUSED;
    }
    *more = build.more;
    fitting.done = !build.more;
    if (outcome == VM_OK && fitting.done)
        outcome = fitting_judge(machine, mount, &fitting, result);
    fitting_save(machine, &fitting);
    if (outcome == VM_OK && build.more) {
        pack_bin(&value, buffer_slice(&build.position));
        migration_put(machine, "indexed", &value);
    } else if (outcome == VM_OK) {
        migration_del(machine, "indexed");
        if (mount.size > 0)
            end_building(machine, mount);
    }
    buffer_close(&build.position);
    buffer_close(&answer);
    buffer_close(&value);
    return outcome;
}

void indexes_load(struct machine *machine, struct slice mount)
{
    struct vm_index_facts index;
    struct buffer unused = {0};
    for (size_t at = 0; vm_get_index(machine->vm, mount, at, &index, &unused); at++) {
        const struct listed listed = find(machine, mount, index.name, "");
        vm_set_index(machine->vm, mount, at, listed.number != 0 ? listed.number : index.number,
                     listed.text.size > 0);
    }
    buffer_close(&unused);
    fitting_load(machine, mount, false);
}

/* --- of a version that waits -------------------------------------------------------------------------------------------- */

bool indexes_load_waiting(struct machine *machine, struct slice mount, bool begins)
{
    struct vm_index_facts index;
    struct buffer definition = {0};
    char whole[HOST_TEXT_BYTES];
    bool good = true;
    for (size_t at = 0; vm_get_index(machine->vm, mount, at, &index, &definition); at++) {
        const bool ready = (is_same(find(machine, mount, index.name, ""), &definition) &&
                            !lacks_defaults(machine, mount, &index)) ||
                           index.map_number == 0;
        if (!ready && begins) {
            snprintf(whole, sizeof whole, "%s%s", index.name, WAITING_MARK);
            list(machine, mount, index.name, WAITING_MARK, machine_number_map(machine, mount, slice_text(whole)),
                 &definition);
        }
        const struct listed built = find(machine, mount, index.name, WAITING_MARK);
        good = good && (ready || (built.number != 0 && slice_equal(built.text, buffer_slice(&definition))));
        vm_set_index(machine->vm, mount, at, built.number, ready);
        buffer_clear(&definition);
    }
    buffer_close(&definition);
    fitting_load(machine, mount, true);
    return good;
}

/* The next index of a version that waits; `name` gets its name with the mark. False: there are no more. */
static bool next_waiting(struct tree_cursor *cursor, char name[HOST_TEXT_BYTES], uint32_t *number)
{
    struct slice key;
    struct slice value;
    while (tree_cursor_next(cursor, &key, &value)) {
        char mount[HOST_TEXT_BYTES];
        struct pack_reader reader = pack_reader_make(value);
        uint64_t read = 0;
        CHECK(host_texts(key, mount, name) && pack_read_u64(&reader, &read) == STATUS_OK);
        *number = (uint32_t)read;
        if (!sweep_is_old(name) && strchr(name, WAITING_MARK[0]) != NULL)
            return true;
    }
    return false;
}

void indexes_count_waiting(const struct machine *machine, struct slice mount, struct slice position, uint64_t *rows,
                           uint64_t *indexed)
{
    char name[HOST_TEXT_BYTES];
    uint32_t unused = 0;
    struct buffer lo = {0};
    struct buffer hi = {0};
    struct buffer behind = {0}; /* the position */
    buffer_append(&behind, position.data, position.size);
    buffer_append_byte(&behind, 0);
    struct tree_cursor *cursor = row_cursor(machine->tree, HOST_MAPS, mount);
    while (next_waiting(cursor, name, &unused)) {
        *strchr(name, INDEX_MARK) = 0;
        row_bounds(find(machine, mount, name, "").number, &lo, &hi);
        *rows += tree_count(machine->tree, buffer_slice(&lo), buffer_slice(&hi));
        if (slice_compare(position, buffer_slice(&lo)) < 0)
            continue;
        const bool whole = slice_compare(buffer_slice(&behind), buffer_slice(&hi)) > 0;
        *indexed += tree_count(machine->tree, buffer_slice(&lo), buffer_slice(whole ? &hi : &behind));
    }
    tree_cursor_close(cursor);
    buffer_close(&behind);
    buffer_close(&lo);
    buffer_close(&hi);
}

void indexes_abandon(struct machine *machine, struct slice mount)
{
    char name[HOST_TEXT_BYTES];
    uint32_t number = 0;
    struct tree_cursor *cursor = row_cursor(machine->tree, HOST_MAPS, mount);
    while (next_waiting(cursor, name, &number))
        sweep_map(machine, mount, slice_text(name), number, 0);
    tree_cursor_close(cursor);
    sweep_forget(machine); /* which tells the leader */
}
