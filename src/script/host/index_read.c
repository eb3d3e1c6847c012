/* script/host/index_read.c - what a service reads through an index: map:by, map:count, map:one. See
 * script/host/index.h. */
#include "rows/host_rows.h"
#include "script/host/index.h"
#include "script/host/map_class.h"
#include "script/host/row_upgrade.h"
#include "script/language/slots.h"
#include "state/key.h"

/* --- which index, and which of its entries ---------------------------------------------------------------------------- */

const struct vm_index *map_find_index(lua_State *L, const struct use *use, int at)
{
    const struct vm_map *map = use->map->indexed;
    const char *name = lua_type(L, at) == LUA_TSTRING ? lua_tostring(L, at) : NULL;
    if (name == NULL)
        map_refuse(L, use, "%s is the name of an index, got %s", at == 2 ? "the first argument" : "the option by",
                   luaL_typename(L, at));
    if (map == NULL)
        map_refuse(L, use, "this map has no index '%s'; declare one: state = { %s = { index = { ... } } }", name,
                   use->map->name);
    for (size_t i = 0; i < map->indexes_count; i++) {
        if (strcmp(map->indexes[i].declared.name, name) != 0)
            continue;
        if (!map->indexes[i].ready && map_class_applies(use->vm->rows_of))
            map_refuse(L, use,
                       "the index %s is built when migrate has ended, because each deploy of a service with "
                       "constants builds all of "
                       "its indexes again; loop over the map with pairs instead",
                       name);
        if (!map->indexes[i].ready)
            map_refuse(L, use, "the index %s is built when migrate has ended", name);
        return &map->indexes[i];
    }
    lua_pushliteral(L, "");
    for (size_t i = 0; i < map->indexes_count; i++) {
        lua_pushfstring(L, " %s", map->indexes[i].declared.name);
        lua_concat(L, 2);
    }
    map_refuse(L, use, "there is no index '%s'; there %s%s", name, map->indexes_count == 1 ? "is" : "are",
               lua_tostring(L, -1));
    return NULL;
}

/* Begins a key of an entry; without an index, of a row. */
static void begin(const struct use *use, const struct vm_index *index, struct buffer *bound)
{
    if (index != NULL) {
        index_begin_entry(bound, index, true);
        return;
    }
    buffer_clear(bound);
    buffer_append(bound, use->map->head, use->map->head_size);
}

/* Appends the key at `at`, which has at most as many elements as the index. Returns how many. */
static int append(lua_State *L, const struct use *use, const struct vm_index *index, const char *what, int at,
                  struct buffer *bound, enum key_end end)
{
    if (index == NULL)
        return map_append_key(L, use, what, at, bound, end);
    struct buffer *elements = &use->vm->index_work->key;
    const int fields = (int)index->declared.fields_count; /* 0: a function gives as many as it likes */
    buffer_clear(elements);
    const int count = map_append_key(L, use, what, at, elements, end);
    if (fields > 0 && count > fields)
        map_refuse(L, use, "%s has %d elements, and the index %s has %d", what, count, index->declared.name,
                   fields);
    index_append_elements(bound, buffer_slice(elements));
    return count;
}

/* True for a table like { from = 1 }, which is no list. */
static bool is_named(lua_State *L, const struct use *use, int at)
{
    if (!lua_istable(L, at))
        return false;
    lua_rawgeti(L, at, 1);
    const bool named = lua_isnil(L, -1);
    lua_pop(L, 1);
    if (named && !slots_any(L, at)) /* perhaps { from = a, to = b }, and both are nil */
        map_refuse(L, use, "the keys are an empty table, which chooses nothing; %s chooses all",
                   vm_has_rule(use->vm, RULE_SELECTORS) ? "ctx.all" : "nil");
    return named;
}

/* Narrows the bounds of all entries by { from =, to = } or { prefix = }. */
static void narrow(lua_State *L, const struct use *use, const struct vm_index *index, int at, struct buffer *lo,
                   struct buffer *hi)
{
    static const char *const names[] = {"from", "to", "prefix", NULL};
    const int top = lua_gettop(L);
    map_check_options(L, use, at, names, "from to prefix");
    for (size_t i = 0; i < 3; i++) {
        lua_pushstring(L, names[i]);
        lua_rawget(L, at);
    }
    if (!lua_isnil(L, top + 3) && (!lua_isnil(L, top + 1) || !lua_isnil(L, top + 2)))
        map_refuse(L, use, "prefix stands alone: it has no from and to beside it");
    for (int i = 0; i < 2 && lua_isnil(L, top + 3); i++)
        map_check_present(L, use, names[i], top + 1 + i);
    if (!map_is_open(L, top + 2)) {
        begin(use, index, hi);
        (void)append(L, use, index, "to", top + 2, hi, END_CLOSED);
    }
    if (!map_is_open(L, top + 1))
        (void)append(L, use, index, "from", top + 1, lo, END_CLOSED);
    map_check_bounds(L, use, index, top + 1);
    if (!map_is_open(L, top + 3)) {
        (void)append(L, use, index, "prefix", top + 3, lo, END_OPEN_TEXT);
        buffer_clear(hi);
        buffer_append(hi, lo->data, lo->size);
        key_after_prefix(hi);
    }
    lua_settop(L, top);
}

bool map_choose(lua_State *L, const struct use *use, const struct vm_index *index, int at, struct buffer *lo,
                struct buffer *hi)
{
    map_check_selector(L, use, index, at, false);
    const bool named = is_named(L, use, at);
    int count = 0; /* the elements that all keys have which are chosen */
    begin(use, index, lo);
    if (!named && !map_is_open(L, at))
        count = append(L, use, index, "the key", at, lo, END_OPEN_LIST);
    buffer_clear(hi);
    buffer_append(hi, lo->data, lo->size);
    if (count > 0)
        key_after_elements(hi);
    else
        key_after_prefix(hi);
    if (named)
        narrow(L, use, index, at, lo, hi);
    return index != NULL && (index->ref != LUA_NOREF || count < (int)index->declared.each);
}

void map_prefix(lua_State *L, const struct use *use, int at, struct buffer *lo, struct buffer *hi)
{
    if (lua_istable(L, at) && vm_has_rule(use->vm, RULE_SELECTORS)) {
        (void)map_choose(L, use, NULL, at, lo, hi);
        return;
    }
    map_check_selector(L, use, NULL, at, true);
    begin(use, NULL, lo);
    if (!map_is_open(L, at))
        (void)map_append_key(L, use, "the prefix", at, lo, lua_istable(L, at) ? END_CLOSED : END_OPEN_TEXT);
    buffer_clear(hi);
    buffer_append(hi, lo->data, lo->size);
    if (lua_istable(L, at) && runtime_version(L) >= 2)
        key_after_elements(hi);
    else
        key_after_prefix(hi); /* in 0.1.0 { 'z' } chose { 'z\0' }, too */
}

/* --- methods ---------------------------------------------------------------------------------------------------------- */

int map_by(lua_State *L)
{
    struct use use = map_use(L, "by", false, 3);
    map_default_to_all(L, 3);
    lua_settop(L, 4);
    const struct vm_index *index = map_find_index(L, &use, 2);
    struct buffer *bounds = map_push_bounds(L);
    const bool repeats = map_choose(L, &use, index, 3, &bounds[0], &bounds[1]);
    return map_start_loop(L, &use, bounds, 4, index, repeats);
}

int map_one(lua_State *L)
{
    struct use use = map_use(L, "one", false, 2);
    struct vm *vm = use.vm;
    struct slice entry;
    struct slice key;
    struct slice value;
    uint64_t deadline_ms = 0;
    const bool missing = lua_gettop(L) == 3 && lua_isnil(L, 3);
    map_default_to_all(L, 3);
    lua_settop(L, 3);
    const struct vm_index *index = map_find_index(L, &use, 2);
    if (missing) /* of an argument that a client has left out */
        map_refuse(L, &use, "the key is nil; one('%s') gives the first row of all", index->declared.name);
    (void)map_choose(L, &use, index, 3, &vm->key, &vm->value);
    map_charge(L, vm, 0);
    budget_charge(L, MAP_CHARGE_ROW + MAP_CHARGE_SEEK);
    if (slice_compare(buffer_slice(&vm->key), buffer_slice(&vm->value)) >= 0)
        return 0;
    struct rows_cursor cursor = rows_open(&vm->rows, buffer_slice(&vm->key), buffer_slice(&vm->value), false);
    const bool found = index_next(vm, use.map->indexed, &cursor, false, &entry, &key, &value, &deadline_ms);
    const uint64_t passed = cursor.passed;
    rows_close(&cursor); /* the row stays where it is in the tree */
    budget_charge(L, passed * MAP_CHARGE_ROW);
    if (!found)
        return 0;
    map_charge(L, vm, key.size + value.size);
    map_push_key(L, key, use.map->head_size);
    upgrade_push_value(L, key, value);
    if (vm->test_hooks != NULL)
        vm->test_hooks->give_copy(L, key, use.map->name);
    return 2;
}

uint64_t index_count_between(struct vm *vm, const struct vm_index *index, struct slice key, struct slice value,
                             const struct index_range *range, uint64_t *steps)
{
    struct index_work *work = vm->index_work;
    uint64_t count = 0;
    (void)index_stored_keys(vm, vm->rows_of, index, key, value, &work->before);
    *steps += work->before.steps;
    for (size_t i = 0; i < work->before.count; i++) {
        const struct slice entry = index_make_entry(&work->entry, index, work->before.list[i], row_key(key));
        count += slice_compare(entry, range->lo) >= 0 && slice_compare(entry, range->hi) < 0;
    }
    return count;
}

/* Takes the entries of expired rows off a count. */
struct counting {
    struct vm *vm;
    const struct vm_index *index;
    struct index_range range;
    uint64_t count;
    uint64_t steps;
};

static void take_off(void *context, struct slice key)
{
    struct counting *counting = context;
    const struct rows *rows = &counting->vm->rows;
    struct slice value;
    if (!(rows->view != NULL ? view_get(rows->view, key, &value) : tree_get(rows->tree, key, &value)))
        return;
    counting->steps += MAP_CHARGE_ROW;
    counting->count -=
        index_count_between(counting->vm, counting->index, key, value, &counting->range, &counting->steps);
}

int map_count(lua_State *L)
{
    struct use use = map_use(L, "count", false, 2);
    struct vm *vm = use.vm;
    map_default_to_all(L, 3);
    lua_settop(L, 3);
    const struct vm_index *index = map_find_index(L, &use, 2);
    struct buffer *bounds = map_push_bounds(L);
    (void)map_choose(L, &use, index, 3, &bounds[0], &bounds[1]);
    const struct slice lo = buffer_slice(&bounds[0]);
    const struct slice hi = buffer_slice(&bounds[1]);
    struct counting counting = {.vm = vm, .index = index, .range = {.lo = lo, .hi = hi}};
    counting.count = vm->rows.view != NULL ? view_count(vm->rows.view, lo, hi) : tree_count(vm->rows.tree, lo, hi);
    vm->rows.counted = true;
    rows_note_range(&vm->rows, lo, hi);
    uint64_t looked = 0;
    if (counting.count > 0) {
        map_whole(&use, &vm->key, &vm->value);
        looked = rows_each_expired(&vm->rows, buffer_slice(&vm->key), buffer_slice(&vm->value),
                                   vm_has_rule(vm, RULE_COUNTS_BY_RANGE), take_off, &counting);
    }
    buffer_close(&bounds[0]); /* the collector does not know how large they are */
    buffer_close(&bounds[1]);
    budget_charge(L, (looked + 2) * MAP_CHARGE_ROW + 2 * MAP_CHARGE_SEEK + counting.steps);
    lua_pushnumber(L, (double)counting.count);
    return 1;
}
