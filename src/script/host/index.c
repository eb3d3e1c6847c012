/* script/host/index.c - see script/host/index.h. */
#include "script/host/index.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/memory.h"
#include "rows/deadlines.h"
#include "rows/host_rows.h"
#include "rows/row_text.h"
#include "script/host/converted_schema.h"
#include "script/host/map_class.h"
#include "script/host/row_upgrade.h"
#include "script/language/errors.h"
#include "script/language/place.h"
#include "script/language/slots.h"
#include "script/language/value.h"
#include "state/key.h"
#include "wire/pack.h"

enum { CHARGE_INDEX = 4, CHARGE_ENTRY = MAP_CHARGE_ROW + MAP_CHARGE_WRITE + 10, CHARGE_REFUSAL = 50 };

void index_map_name(char name[INDEX_MAP_BYTES], const struct vm_map *map, const struct vm_index *index)
{
    const int size = snprintf(name, INDEX_MAP_BYTES, "%s%c%s", map->name, INDEX_MARK, index->declared.name);
    CHECK(size > 0 && size < INDEX_MAP_BYTES); /* declared_index.c bounds names */
}

/* " (the index mail of users, row "ann")"; what is built names the row itself. */
static void push_index(lua_State *L)
{
    const struct vm *vm = vm_of(L);
    struct index_work *work = vm->index_work;
    lua_pushfstring(L, " (the index %s of %s", vm->frame.index, work->user->map->name);
    if (strcmp(work->user->method, INDEX_BUILDS) != 0) {
        buffer_clear(&work->text);
        buffer_append_text(&work->text, ", row ");
        row_text_key(&work->text, buffer_slice(&work->key));
        lua_pushlstring(L, (const char *)work->text.data, work->text.size);
        lua_concat(L, 2);
    }
    lua_pushliteral(L, ")");
    lua_concat(L, 2);
}

void index_setup(lua_State *L)
{
    struct vm *vm = vm_of(L);
    vm->index_work = mem_zalloc(1, sizeof *vm->index_work);
    vm->upcalls.push_index = push_index;
    lua_pushcfunction(L, index_run_task);
    vm->index_task_ref = luaL_ref(L, LUA_REGISTRYINDEX);
}

void index_work_free(struct index_work *work)
{
    struct buffer *const buffers[] = {&work->key, &work->row, &work->entry, &work->end, &work->found, &work->text};
    for (size_t i = 0; i < sizeof buffers / sizeof buffers[0]; i++)
        buffer_close(buffers[i]);
    index_keys_close(&work->before);
    index_keys_close(&work->after);
    mem_free(work);
}

static void set(struct buffer *buffer, struct slice bytes)
{
    buffer_clear(buffer);
    buffer_append(buffer, bytes.data, bytes.size);
}

/* --- rows of an index ------------------------------------------------------------------------------------------------- */

void index_begin_entry(struct buffer *entry, const struct vm_index *index, bool is_entry)
{
    uint8_t head[ROW_NUMBER_BYTES];
    row_number_write(head, index->number);
    buffer_clear(entry);
    buffer_append(entry, head, sizeof head);
    key_append_boolean(entry, is_entry);
}

void index_append_elements(struct buffer *entry, struct slice elements)
{
    for (bool first = true; elements.size > 0; first = false) {
        const struct slice from = elements;
        if (!first)
            key_append_boolean(entry, true);
        if (!key_pass(&elements))
            elements.size = 0;
        buffer_append(entry, from.data, from.size - elements.size);
    }
}

struct slice index_split_entry(struct slice entry, struct buffer *elements)
{
    struct slice rest = row_key(entry);
    bool good = key_pass(&rest);
    for (bool more = true; good && more;) {
        const struct slice from = rest;
        good = key_pass(&rest) && rest.size > 1;
        if (good && elements != NULL)
            buffer_append(elements, from.data, from.size - rest.size);
        more = good && rest.data[0] == KEY_TRUE;
        good = good && key_pass(&rest);
    }
    return good ? rest : (struct slice){0};
}

/* Finds the row of an entry: `key` gets its key, with the map's number. False: the entry is none. */
static bool find_row(const struct vm_map *map, struct slice entry, struct buffer *key)
{
    uint8_t head[ROW_NUMBER_BYTES];
    const struct slice row = index_split_entry(entry, NULL);
    row_number_write(head, map->number);
    buffer_clear(key);
    buffer_append(key, head, sizeof head);
    buffer_append(key, row.data, row.size);
    return row.size > 0;
}

struct slice index_make_entry(struct buffer *entry, const struct vm_index *index, struct slice key,
                              struct slice row)
{
    index_begin_entry(entry, index, true);
    index_append_elements(entry, key);
    key_append_boolean(entry, false);
    buffer_append(entry, row.data, row.size);
    return buffer_slice(entry);
}

/* Has the index hold `after` for the row in work->key, where it held `before`: both are sorted. Returns how many entries
 * changed. */
static uint64_t change_entries(struct vm *vm, const struct vm_index *index, const struct index_keys *before,
                               const struct index_keys *after)
{
    static const uint8_t nil = 0xC0;
    struct index_work *work = vm->index_work;
    const struct slice row = buffer_slice(&work->key);
    uint64_t changed = 0;
    for (size_t i = 0, j = 0; i < before->count || j < after->count;) {
        const int order = i == before->count  ? 1
                          : j == after->count ? -1
                                              : slice_compare(before->list[i], after->list[j]);
        if (order < 0)
            (void)tree_del(vm->tree, index_make_entry(&work->entry, index, before->list[i], row));
        else if (order > 0)
            (void)tree_put(vm->tree, index_make_entry(&work->entry, index, after->list[j], row),
                           slice_make(&nil, sizeof nil));
        changed += order != 0;
        i += order <= 0;
        j += order >= 0;
    }
    return changed;
}

/* Notes the keys of the row in work->key; none: takes the note away. */
static void note_keys(struct vm *vm, const struct vm_index *index, const struct index_keys *keys)
{
    struct index_work *work = vm->index_work;
    index_begin_entry(&work->entry, index, false);
    buffer_append(&work->entry, work->key.data, work->key.size);
    if (keys->count > 0) {
        buffer_clear(&work->text);
        index_keys_pack(keys, &work->text);
        (void)tree_put(vm->tree, buffer_slice(&work->entry), buffer_slice(&work->text));
    } else {
        (void)tree_del(vm->tree, buffer_slice(&work->entry));
    }
}

/* --- the keys of a row ------------------------------------------------------------------------------------------------ */

bool index_stored_keys(struct vm *vm, const struct vm_mount *mount, const struct vm_index *index, struct slice key,
                       struct slice value, struct index_keys *keys)
{
    struct buffer *entry = &vm->index_work->entry;
    struct index_fault unsaid;
    struct slice packed;
    (void)deadline_split(&value);
    const bool noted = upgrade_take_mark(mount, &value) || graph_is_converted(value) || index->ref != LUA_NOREF;
    if (!noted) {
        uint64_t steps = 0;
        if (index->uses_defaults && (mount->filling || (index->map->unchecked && !index->ready)))
            value = upgrade_add_defaults(vm, NULL, index->map, value, &steps); /* as when the index was built */
        vm_count_steps(vm, steps);
        if (!index_keys_read(keys, &index->declared, row_key(key), value, &unsaid))
            index_keys_clear(keys); /* such a row was never put */
        return false;
    }
    index_begin_entry(entry, index, false);
    key = row_key(key);
    buffer_append(entry, key.data, key.size);
    const struct rows *rows = &vm->rows;
    if (rows->view != NULL ? view_get(rows->view, buffer_slice(entry), &packed)
                           : tree_get(rows->tree, buffer_slice(entry), &packed))
        index_keys_unpack(keys, packed);
    else
        index_keys_clear(keys);
    return keys->count > 0;
}

static int refuse_row(lua_State *L, const struct use *use, const struct vm_index *index,
                      const struct index_fault *fault)
{
    const char *name = index->declared.name;
    if (fault->field == NULL)
        return map_refuse(L, use, "the row has more than %d keys in the index %s", INDEX_KEYS_MAX, name);
    if (index->declared.each > 0 && fault->field == index->declared.fields[index->declared.each - 1])
        return map_refuse(L, use, "the index %s wants a list of texts, numbers or booleans in the field %s, got %s",
                          name, fault->field, fault->what);
    return map_refuse(L, use, "the index %s wants a text, a number or a boolean in the field %s, got %s", name,
                      fault->field, fault->what);
}

/* Charges for passing so many values. */
static void charge_steps(lua_State *L, uint64_t steps)
{
    vm_count_steps(vm_of(L), steps);
    budget_charge(L, 2 * steps);
}

/* Adds the key at `at`, which the index's function gave; nil: none. */
static void take_key(lua_State *L, const struct use *use, const struct vm_index *index, int at, const char *what,
                     struct index_keys *keys)
{
    charge_steps(L, 1);
    if (lua_isnil(L, at))
        return;
    if (!index_keys_begin(keys))
        (void)refuse_row(L, use, index, &(struct index_fault){0});
    (void)map_append_key(L, use, what, at, &keys->bytes, END_CLOSED);
    index_keys_end(keys);
}

/* Adds each element of the list at `at`, the last value on the stack; nil: none. */
static void take_list(lua_State *L, const struct use *use, const struct vm_index *index, int at, const char *what,
                      struct index_keys *keys)
{
    int count = 0;
    int all = 0;
    if (lua_isnil(L, at))
        return;
    if (!lua_istable(L, at))
        map_refuse(L, use, "the function of the index %s gives a list, got %s", index->declared.name,
                   luaL_typename(L, at));
    for (lua_rawgeti(L, at, 1); !lua_isnil(L, -1); lua_rawgeti(L, at, count + 1)) {
        budget_charge(L, 1);
        take_key(L, use, index, at + 1, what, keys);
        lua_settop(L, at);
        count++;
    }
    slots_fit(L, at);
    for (; lua_next(L, at) != 0; lua_pop(L, 1))
        all++;
    if (all != count)
        map_refuse(L, use, "the function of the index %s gives a list with elements 1 to n, and nothing else",
                   index->declared.name);
}

/* Calls the index's function with the row. It gives one key or several, or none. It may look at nothing else: while no
 * call is open, maps and ctx refuse it. */
static void call_function(lua_State *L, const struct use *use, const struct vm_index *index,
                          struct index_keys *keys)
{
    struct vm *vm = use->vm;
    const struct frame outer = vm->frame;
    const int top = lua_gettop(L);
    char what[INDEX_NAME_BYTES + 32];
    luaL_checkstack(L, 8, "too deep");
    lua_rawgeti(L, LUA_REGISTRYINDEX, index->ref);
    map_push_key(L, buffer_slice(&vm->index_work->key), 0);
    graph_push_row(L, vm->rows_of, buffer_slice(&vm->index_work->row));
    (void)map_class_give(L, vm->rows_of, use->map->name, CLASS_OF_ANY_KIND);
    budget_charge_call(L, top + 1);
    vm->frame.depth = 0;
    vm->frame.scopes |= IN_INDEX;
    vm->frame.index = index->declared.name;
    vm->index_work->user = use;
    lua_call(L, 2, LUA_MULTRET);
    vm->frame = outer;
    snprintf(what, sizeof what, "a key of the index %s", index->declared.name);
    index_keys_clear(keys);
    if (index->declared.listed) {
        lua_settop(L, top + 1);
        take_list(L, use, index, top + 1, what, keys);
    } else {
        for (int at = top + 1; at <= lua_gettop(L); at++)
            take_key(L, use, index, at, what, keys);
    }
    lua_settop(L, top);
    if (!index_keys_sort(keys))
        (void)refuse_row(L, use, index, &(struct index_fault){0});
}

/* Returns the row at hand. For a converted one, that is a view with the fields of the index, in the vm's scratch `filled`. */
static struct slice fields_of_row(lua_State *L, const struct declared_index *index)
{
    struct vm *vm = vm_of(L);
    int most = 0;
    if (!graph_is_converted(buffer_slice(&vm->index_work->row)))
        return buffer_slice(&vm->index_work->row);
    for (uint32_t i = 0; i < index->fields_count; i++) {
        int levels = 1 + (index->each == i + 1);
        for (const char *at = index->fields[i]; *at != 0; at++)
            levels += *at == '.';
        most = levels > most ? levels : most;
    }
    graph_push_row(L, vm->rows_of, buffer_slice(&vm->index_work->row));
    graph_pack_view(L, most, false, &vm->filled);
    lua_pop(L, 1);
    return buffer_slice(&vm->filled);
}

/* Finds the keys of the row at hand, and charges for it, also where the row is refused. */
static void find_keys(lua_State *L, const struct use *use, const struct vm_index *index, struct index_keys *keys)
{
    const uint64_t most = use->vm->limits.key_bytes;
    struct index_fault fault;
    bool good = true;
    if (index->ref != LUA_NOREF)
        call_function(L, use, index, keys);
    else
        good = index_keys_read(keys, &index->declared, buffer_slice(&use->vm->index_work->key),
                               fields_of_row(L, &index->declared), &fault);
    charge_steps(L, keys->steps);
    if (!good)
        (void)refuse_row(L, use, index, &fault);
    for (size_t i = 0; i < keys->count; i++)
        if (keys->list[i].size > most)
            (void)fail(L, "TOO_LARGE", "%s:%s: a key of %zu bytes in the index %s; at most %d", use->map->name,
                       use->method, keys->list[i].size, index->declared.name, (int)most);
}

/* --- defaults --------------------------------------------------------------------------------------------------------- */

/* Reads the keys that a field index has for `row`, whose key is in work->key. False: the row cannot be indexed. */
static bool read_field_keys(lua_State *L, const struct vm_index *index, struct slice row, struct index_keys *keys)
{
    struct index_work *work = vm_of(L)->index_work;
    struct index_fault unsaid;
    set(&work->row, row);
    const struct slice fields = fields_of_row(L, &index->declared);
    return index_keys_read(keys, &index->declared, buffer_slice(&work->key), fields, &unsaid);
}

struct comparison {
    const struct vm_index *index;
    struct slice row, filled;
    bool differs;
};

static int compare_keys(lua_State *L)
{
    struct comparison *comparison = lua_touserdata(L, 1);
    struct index_keys *before = &vm_of(L)->index_work->before;
    struct index_keys *after = &vm_of(L)->index_work->after;
    if (!read_field_keys(L, comparison->index, comparison->row, before))
        return 0;
    bool same = read_field_keys(L, comparison->index, comparison->filled, after) && before->count == after->count;
    for (size_t i = 0; same && i < before->count; i++)
        same = slice_equal(before->list[i], after->list[i]);
    comparison->differs = !same;
    return 0;
}

void index_check_defaults(lua_State *L, const struct vm_map *map, struct slice row, struct slice filled)
{
    for (const struct vm_index *index = map->indexes; index < map->indexes + map->indexes_count; index++) {
        struct comparison comparison = {.index = index, .row = row, .filled = filled};
        if (index->ready && index->ref == LUA_NOREF)
            converted_run_uncharged(vm_of(L), compare_keys, &comparison);
        if (comparison.differs)
            (void)fail(L, "CONFLICT",
                       "it holds one table in two places, so the default of another field would change its key in "
                       "the index %s of %s; give the indexed field that default too, set it in migrate, or rename "
                       "the index to rebuild it",
                       index->declared.name, map->name);
    }
}

/* --- unique ----------------------------------------------------------------------------------------------------------- */

/* Finds another row than the one at hand that is there and has this key: work->found gets its key. */
static bool find_other(lua_State *L, const struct use *use, const struct vm_index *index, struct slice key)
{
    struct vm *vm = use->vm;
    struct index_work *work = vm->index_work;
    struct slice entry;
    struct slice value;
    uint64_t deadline_ms = 0;
    bool found = false;
    index_begin_entry(&work->entry, index, true);
    index_append_elements(&work->entry, key);
    key_append_boolean(&work->entry, false);
    set(&work->end, buffer_slice(&work->entry));
    key_after_prefix(&work->end);
    const uint64_t count = tree_count(vm->tree, buffer_slice(&work->entry), buffer_slice(&work->end));
    if (count == 0)
        return false;
    budget_charge(L, count * MAP_CHARGE_ROW); /* more than one: of rows that have expired */
    struct tree_cursor *cursor =
        tree_cursor_open(vm->tree, buffer_slice(&work->entry), buffer_slice(&work->end), false);
    while (!found && tree_cursor_next(cursor, &entry, &value))
        found = find_row(use->map->indexed, entry, &work->found) &&
                !slice_equal(row_key(buffer_slice(&work->found)), buffer_slice(&work->key)) &&
                rows_get(&vm->rows, buffer_slice(&work->found), &value, &deadline_ms);
    tree_cursor_close(cursor);
    return found;
}

/* Raises EXISTS: the row in work->found has the same key. */
static int refuse_twice(lua_State *L, const struct use *use, const struct vm_index *index, struct slice key)
{
    struct index_work *work = use->vm->index_work;
    const struct slice other = row_key(buffer_slice(&work->found));
    budget_charge(L, CHARGE_REFUSAL);
    buffer_clear(&work->text);
    buffer_append_text(&work->text, "the row ");
    row_text_key(&work->text, other);
    buffer_append_text(&work->text, " has the ");
    buffer_append_text(&work->text, index->declared.name);
    buffer_append_text(&work->text, " ");
    row_text_key(&work->text, key);
    buffer_append_text(&work->text, " already");
    lua_createtable(L, 0, 3);
    lua_pushliteral(L, "EXISTS");
    lua_setfield(L, -2, "code");
    place_push(L, 1);
    lua_pushfstring(L, "%s:%s: ", use->map->name, use->method);
    lua_pushlstring(L, (const char *)work->text.data, work->text.size);
    lua_concat(L, 3);
    lua_setfield(L, -2, "message");
    lua_createtable(L, 0, 3);
    lua_pushstring(L, index->declared.name);
    lua_setfield(L, -2, "index");
    map_push_key(L, other, 0);
    lua_setfield(L, -2, "key");
    map_push_key(L, key, 0);
    lua_setfield(L, -2, "value");
    lua_setfield(L, -2, "data");
    return lua_error(L);
}

/* Refuses a key that is new to the row and that another row has. `before`: those that the row had until now; none if it
 * had expired, for another may have taken them since. */
static void check_unique(lua_State *L, const struct use *use, const struct vm_index *index,
                         const struct index_keys *before, const struct index_keys *after)
{
    const size_t count = before != NULL ? before->count : 0;
    for (size_t i = 0, j = 0; j < after->count; j++) {
        while (i < count && slice_compare(before->list[i], after->list[j]) < 0)
            i++;
        if (i < count && slice_equal(before->list[i], after->list[j]))
            continue;
        if (find_other(L, use, index, after->list[j]))
            (void)refuse_twice(L, use, index, after->list[j]);
    }
}

/* --- loops ------------------------------------------------------------------------------------------------------------ */

bool index_next(struct vm *vm, const struct vm_map *map, struct rows_cursor *entries, bool changed,
                struct slice *entry, struct slice *key, struct slice *value, uint64_t *deadline_ms)
{
    struct index_work *work = vm->index_work;
    struct slice nil;
    struct slice now;
    for (; rows_next(entries, entry, &nil, deadline_ms); entries->passed++) {
        if ((changed && !tree_get(vm->tree, *entry, &now)) || !find_row(map, *entry, &work->found))
            continue;
        *key = buffer_slice(&work->found);
        if (rows_get(&vm->rows, *key, value, deadline_ms))
            return true;
    }
    return false;
}

/* --- changes of rows -------------------------------------------------------------------------------------------------- */

/* The row at hand has replaced `old`, under `key`. */
static void follow(lua_State *L, const struct use *use, const struct vm_index *index, struct slice key,
                   const struct slice *old)
{
    struct vm *vm = use->vm;
    struct index_work *work = vm->index_work;
    bool noted = false;
    index_keys_clear(&work->before);
    if (old != NULL)
        noted = index_stored_keys(vm, vm->rows_of, index, key, *old, &work->before);
    charge_steps(L, work->before.steps);
    find_keys(L, use, index, &work->after);
    struct slice value = old != NULL ? *old : slice_make(NULL, 0);
    const bool expired = deadline_split(&value) <= vm->entry.now_ms;
    if (index->declared.unique)
        check_unique(L, use, index, expired ? NULL : &work->before, &work->after);
    const uint64_t changed = change_entries(vm, index, &work->before, &work->after);
    const bool is_converted = graph_is_converted(buffer_slice(&work->row));
    if (index->ref == LUA_NOREF && !is_converted)
        index_keys_clear(&work->after); /* the stored bytes tell them */
    if (index->ref == LUA_NOREF ? noted || is_converted : changed > 0)
        note_keys(vm, index, &work->after);
    budget_charge(L, CHARGE_INDEX + changed * CHARGE_ENTRY);
}

/* Whether a row that was there until now, and is not of an older version, has stayed as it was, but for its deadline. */
static bool is_same(const struct vm *vm, struct slice old, struct slice row)
{
    return deadline_split(&old) > vm->entry.now_ms && !upgrade_take_mark(vm->rows_of, &old) &&
           slice_equal(old, row);
}

void index_put(lua_State *L, const struct use *use, const struct slice *old)
{
    struct vm *vm = use->vm;
    const struct vm_map *map = use->map->indexed;
    struct index_work *work = vm->index_work;
    struct slice row = buffer_slice(&vm->value);
    const struct slice key = buffer_slice(&vm->key);
    (void)deadline_split(&row);
    (void)upgrade_take_mark(vm->rows_of, &row);
    if (old != NULL && is_same(vm, *old, row))
        return;
    set(&work->row, row);
    set(&work->key, row_key(key));
    for (size_t i = 0; i < map->indexes_count; i++)
        if (map->indexes[i].ready)
            follow(L, use, &map->indexes[i], key, old);
}

/* The row in work->row, which no index that is being built holds. */
static void add(lua_State *L, const struct use *use, const struct vm_index *index, bool noted, bool expired)
{
    struct vm *vm = use->vm;
    struct index_work *work = vm->index_work;
    index_keys_clear(&work->before);
    find_keys(L, use, index, &work->after);
    if (index->declared.unique && !expired)
        check_unique(L, use, index, &work->before, &work->after);
    const uint64_t changed = change_entries(vm, index, &work->before, &work->after);
    if (work->after.count > 0 && noted)
        note_keys(vm, index, &work->after);
    budget_charge(L, CHARGE_INDEX + changed * CHARGE_ENTRY);
}

void index_add(lua_State *L, const struct use *use, struct slice key, struct slice value)
{
    struct vm *vm = use->vm;
    const struct vm_map *map = use->map->indexed;
    struct index_work *work = vm->index_work;
    struct slice row = value;
    const bool expired = deadline_split(&row) <= vm->entry.now_ms;
    value = row;
    const bool older = upgrade_take_mark(vm->rows_of, &row);
    set(&work->key, row_key(key));
    uint64_t steps = 0;
    set(&work->row, map->unchecked && !older ? upgrade_add_defaults(vm, vm->rows_of, map, row, &steps) : row);
    vm_count_steps(vm, steps);
    if (older) {
        size_t size = 0;
        upgrade_push_value(L, key, value);
        buffer_clear(&work->row);
        const char *why = upgrade_pack_value(L, &work->row, &size);
        if (why != NULL || size > ROW_BYTES_MAX)
            map_refuse(L, use, "upgrade_row: %s", why != NULL ? why : "a row is too large");
        lua_pop(L, 1);
    }
    for (size_t i = 0; i < map->indexes_count; i++)
        if (!map->indexes[i].ready)
            add(L, use, &map->indexes[i], older || graph_is_converted(row) || map->indexes[i].ref != LUA_NOREF,
                expired);
}

uint64_t index_forget(struct vm *vm, const struct vm_mount *mount, const struct vm_map *map, struct slice key,
                      struct slice old, bool ready)
{
    struct index_work *work = vm->index_work;
    uint64_t cost = 0;
    set(&work->key, row_key(key));
    index_keys_clear(&work->after);
    for (size_t i = 0; i < map->indexes_count; i++) {
        const struct vm_index *index = &map->indexes[i];
        if (index->ready != ready)
            continue;
        const bool noted = index_stored_keys(vm, mount, index, key, old, &work->before);
        vm_count_steps(vm, work->before.steps);
        cost += CHARGE_INDEX + work->before.steps;
        cost += change_entries(vm, index, &work->before, &work->after) * CHARGE_ENTRY;
        if (noted)
            note_keys(vm, index, &work->after);
    }
    return cost;
}

int index_run_task(lua_State *L)
{
    struct vm *vm = vm_of(L);
    const struct frame outer = vm->frame;
    vm->frame.depth = 0;
    vm->rows_of = vm->frame.mount;
    vm->index_work->task(L, vm->index_work->context);
    vm->frame = outer;
    return 0;
}
