/* script/host/index_build.c - what the machine does with the indexes of a mount: what they are, which hold all rows,
 * building one. See script/host/vm.h. */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "rows/host_rows.h"
#include "rows/row_text.h"
#include "script/host/index.h"
#include "script/host/map_loop.h"
#include "script/host/row_fit.h"
#include "script/host/state_limit.h"
#include "script/language/heavy.h"
#include "state/tree.h"
#include "wire/error.h"
#include "wire/pack.h"

/* The index at this place of all that the mount's maps have; NULL: there are no more. */
static struct vm_index *index_at(const struct vm_mount *mount, size_t at, const struct vm_map **map)
{
    for (size_t i = 0; mount != NULL && i < mount->maps_count; i++) {
        *map = &mount->maps[i];
        if (at < mount->maps[i].indexes_count)
            return &mount->maps[i].indexes[at];
        at -= mount->maps[i].indexes_count;
    }
    return NULL;
}

/* Appends what the index is, as text: if it differs, the entries do, too. */
static void define(const struct vm_mount *mount, const struct vm_index *index, struct buffer *out)
{
    const bool by_module =
        mount->upgrade_base > 0 || mount->names_hash != 0; /* upgrade_row and constants give fields, too */
    const struct hash128 code = by_module ? mount->hash : index->code;
    char text[HASH128_TEXT_BYTES];
    declared_index_text(&index->declared, out);
    if (index->declared.fields_count > 0 && !by_module)
        return;
    hash128_text(code, text);
    buffer_append_text(out, " by the code ");
    buffer_append_text(out, text);
}

bool vm_get_index(const struct vm *vm, struct slice mount_name, size_t at, struct vm_index_facts *facts,
                  struct buffer *definition)
{
    const struct vm_mount *mount = vm_mount_or_waiting(vm, mount_name);
    const struct vm_map *map = NULL;
    const struct vm_index *index = index_at(mount, at, &map);
    if (index == NULL)
        return false;
    *facts = (struct vm_index_facts){.number = index->number,
                                     .map_number = map->number,
                                     .ready = index->ready,
                                     .uses_defaults = index->uses_defaults};
    index_map_name(facts->name, map, index);
    define(mount, index, definition);
    return true;
}

void vm_set_index(struct vm *vm, struct slice mount, size_t at, uint32_t number, bool ready)
{
    const struct vm_map *map = NULL;
    struct vm_index *index = index_at(vm_mount_or_waiting(vm, mount), at, &map);
    CHECK(index != NULL);
    index->number = number;
    index->ready = ready;
}

/* --- building --------------------------------------------------------------------------------------------------------- */

/* Maps are gone through in the order of their numbers. So a row is in the indexes, or is not, by its key alone. */
struct index_building {
    struct vm_mount *mount;
    struct vm_build *build;   /* NULL: the indexes follow the changes of an entry */
    struct slice position;    /* the rows up to this key are in them */
    struct tree_cursor *rows; /* NULL: no loop is open */
    struct buffer lo, hi;
    struct vm_fit *fit;
    struct row_set followed; /* the changed rows of unchecked maps that follow_changes has met */
};

static bool has_to_build(const struct vm_map *map)
{
    size_t i = 0;
    while (i < map->indexes_count && map->indexes[i].ready)
        i++;
    return i < map->indexes_count;
}

/* The first map from this number on that has an index to be built, or is unchecked; NULL: there is none. */
static const struct vm_map *map_from(const struct vm_mount *mount, uint32_t number)
{
    const struct vm_map *found = NULL;
    for (size_t i = 0; i < mount->maps_count; i++) {
        const struct vm_map *map = &mount->maps[i];
        if (map->number >= number && (found == NULL || map->number < found->number) &&
            (has_to_build(map) || map->unchecked))
            found = map;
    }
    return found;
}

static void add_row(lua_State *L, const struct vm_map *indexed, struct slice key, struct slice value)
{
    if (!has_to_build(indexed))
        return;
    struct map map = {.indexed = indexed};
    const struct use use = {.vm = vm_of(L), .map = &map, .method = INDEX_BUILDS};
    snprintf(map.name, sizeof map.name, "%s", indexed->name);
    index_add(L, &use, key, value);
    state_limit_check(L, use.vm, STATE_ROWS);
}

/* Adds the rows of one map behind the position. False: as much as may be was done before its end. */
static bool add_rows(lua_State *L, struct index_building *building, const struct vm_map *map, int64_t least)
{
    struct vm *vm = vm_of(L);
    struct vm_build *build = building->build;
    struct slice key;
    struct slice value;
    row_bounds(map->number, &building->lo, &building->hi);
    if (slice_compare(buffer_slice(&build->position), buffer_slice(&building->lo)) > 0) {
        buffer_clear(&building->lo);
        buffer_append(&building->lo, build->position.data, build->position.size);
        buffer_append_byte(&building->lo, 0); /* the next key that there can be */
    }
    building->rows = tree_cursor_open(vm->tree, buffer_slice(&building->lo), buffer_slice(&building->hi), false);
    while (tree_cursor_next(building->rows, &key, &value)) {
        const bool wrote_enough = vm->limits.state_bytes > 0 && tree_written(vm->tree) > vm->limits.state_bytes / 4;
        /* Only a position tells the next entry that migrate has ended. */
        const bool may_stop = build->position.size > 0 || !vm_has_rule(vm, RULE_INDEXING_BEGINS);
        if (may_stop && (build->rows == 0 || budget_left(&vm->budget) < least || wrote_enough))
            return false;
        build->rows -= build->rows > 0;
        buffer_clear(&build->position);
        buffer_append(&build->position, key.data, key.size);
        if (map->unchecked)
            row_fit_count(L, map, key, value, 1, building->fit);
        add_row(L, map, key, value);
    }
    tree_cursor_close(building->rows);
    building->rows = NULL;
    return true;
}

static void build_on(lua_State *L, void *context)
{
    struct index_building *building = context;
    struct vm_build *build = building->build;
    const int64_t left = budget_left(&vm_of(L)->budget);
    const int64_t least = build->units < (uint64_t)left ? left - (int64_t)build->units : 0;
    const uint32_t from = build->position.size > 0 ? row_number(buffer_slice(&build->position)) : 0;
    const struct vm_map *map = map_from(building->mount, from);
    build->more = true;
    while (map != NULL && add_rows(L, building, map, least))
        map = map_from(building->mount, map->number + 1);
    build->more = map != NULL;
}

/* The map of a changed row that the indexes hold, or held; NULL: it does not concern them. */
static const struct vm_map *map_of(const struct vm_mount *mount, struct slice position, struct slice key)
{
    const uint32_t number = row_number(key);
    const struct vm_map *map = number >= USER_MAPS_FIRST ? map_from(mount, number) : NULL;
    const int order = slice_compare(key, position);
    const bool held = order < 0 || order == 0;
    return map != NULL && map->number == number && held ? map : NULL;
}

/* First all rows that were changed leave the indexes, then what they are is added: two may have changed places. */
static void follow_changes(lua_State *L, void *context)
{
    struct index_building *building = context;
    struct vm *vm = vm_of(L);
    const tree_mark end = tree_savepoint(vm->tree);
    struct slice key;
    struct slice value;
    for (tree_mark at = 0; at < end; at++) {
        const bool was = tree_change(vm->tree, at, &key, &value);
        const struct vm_map *map = map_of(building->mount, building->position, key);
        if (map != NULL && was)
            budget_charge(L, index_forget(vm, building->mount, map, key, value, false));
        if (map == NULL || !map->unchecked || !row_set_add(&building->followed, key))
            continue;
        if (was) /* its first change has the value that was counted */
            row_fit_count(L, map, key, value, -1, building->fit);
        if (tree_get(vm->tree, key, &value))
            row_fit_count(L, map, key, value, 1, building->fit);
    }
    for (tree_mark at = 0; at < end; at++) {
        (void)tree_change(vm->tree, at, &key, &value);
        const struct vm_map *map = map_of(building->mount, building->position, key);
        if (map != NULL && tree_get(vm->tree, key, &value))
            add_row(L, map, key, value);
    }
}

/* Says in an error, which `result` has from `start` on, of which row it is. */
static void name_row(const struct vm *vm, struct buffer *result, size_t start)
{
    struct buffer text = {0};
    struct buffer named = {0};
    struct slice code = {0}, message = {0}, data = {0};
    const struct slice error = slice_make(result->data + start, result->size - start);
    CHECK(error_unpack(error, &code, &message, &data) == STATUS_OK);
    buffer_append_text(&text, "the row ");
    row_text_key(&text, buffer_slice(&vm->index_work->key));
    buffer_append_text(&text, vm->index_work->reads != NULL ? " of " : " cannot be indexed: ");
    if (vm->index_work->reads != NULL) {
        buffer_append_text(&text, vm->index_work->reads);
        buffer_append_text(&text, ": ");
    }
    buffer_append(&text, message.data, message.size);
    const struct pack_fields fields = pack_fields(&named);
    pack_put_text(fields, "code", code);
    if (data.size > 0)
        pack_put_packed(fields, "data", data);
    pack_put_text(fields, "message", buffer_slice(&text));
    result->size = start;
    buffer_append(result, named.data, named.size);
    buffer_close(&text);
    buffer_close(&named);
}

static enum vm_outcome run(struct vm *vm, struct index_building *building, struct buffer *result)
{
    static const uint8_t no_args[1] = {0x90};
    const size_t start = result->size;
    buffer_clear(&vm->index_work->key);
    vm->index_work->task = building->build != NULL ? build_on : follow_changes;
    vm->index_work->context = building;
    heavy_note(vm->L, building->mount->longest_text); /* vm_begin only knows the active modules */
    const enum vm_outcome outcome =
        vm_run_hook(vm, building->mount, vm->index_task_ref, slice_make(no_args, sizeof no_args), result);
    if (building->rows != NULL)
        tree_cursor_close(building->rows);
    buffer_close(&building->lo);
    buffer_close(&building->hi);
    row_set_close(&building->followed);
    if (outcome == VM_REFUSED)
        name_row(vm, result, start);
    vm->index_work->reads = NULL;
    return outcome;
}

enum vm_outcome vm_build_indexes(struct vm *vm, struct slice mount, struct vm_build *build, struct buffer *result)
{
    struct index_building building = {.mount = vm_mount_or_waiting(vm, mount), .build = build, .fit = build->fit};
    CHECK(building.mount != NULL);
    return run(vm, &building, result);
}

bool vm_must_follow(const struct vm *vm, struct slice position)
{
    const struct vm_mount *mount = vm_waiting_mount(vm);
    const tree_mark end = tree_savepoint(vm->tree);
    struct slice key;
    struct slice before;
    for (tree_mark at = 0; at < end; at++) {
        (void)tree_change(vm->tree, at, &key, &before);
        if (map_of(mount, position, key) != NULL)
            return true;
    }
    return false;
}

enum vm_outcome vm_follow_changes(struct vm *vm, struct slice position, struct vm_fit *fit, struct buffer *result)
{
    struct index_building building = {.mount = vm_waiting_mount(vm), .position = position, .fit = fit};
    return run(vm, &building, result);
}
