/* script/host/map.c - ctx.db's maps over the tree: keys, rows. Private to script/.
 *
 * A map is a userdata that knows its number; its rows are the tree's, under that number and the encoded key. Each
 * operation charges the budget by the bytes it touches. A query's call may not write. Errors begin with "rows:put: ".
 */
#include "script/host/map.h"

#include "base/check.h"
#include "rows/deadlines.h"
#include "rows/row_text.h"
#include "script/host/map_loop.h"
#include "script/host/state_limit.h"
#include "script/language/errors.h"
#include "script/language/runtime.h"
#include "script/host/index.h"
#include "script/host/open_rows.h"
#include "script/host/row_check.h"
#include "script/host/row_upgrade.h"
#include "script/host/variable_sizes.h"
#include "script/language/value_simple.h"
#include "state/key.h"
#include "wire/pack.h"

enum { READS = 0, WRITES = 1 };

#define EXPIRY_ADVICE "as the third argument, pass 'keep_expiry', 'no_expiry', or a new expiry like { ttl = 5000 }"

/* --- one row ---------------------------------------------------------------------------------------------------------------- */

int map_get(lua_State *L)
{
    struct use use = map_use(L, "get", READS, 1);
    struct slice value;
    uint64_t deadline_ms = 0;
    struct slice key = map_key(L, &use, "the key", 2);
    if (!rows_get(&use.vm->rows, key, &value, &deadline_ms)) {
        map_charge(L, use.vm, 0);
        lua_pushnil(L);
        return 1;
    }
    map_charge(L, use.vm, value.size);
    upgrade_push_value(L, key, value);
    if (use.vm->test_hooks != NULL)
        use.vm->test_hooks->give_copy(L, buffer_slice(&use.vm->key), use.map->name);
    return 1 + map_push_expires(L, use.vm, deadline_ms);
}

int map_has(lua_State *L)
{
    struct use use = map_use(L, "has", READS, 1);
    struct slice value;
    uint64_t deadline_ms = 0;
    map_charge(L, use.vm, 0);
    lua_pushboolean(L, rows_get(&use.vm->rows, map_key(L, &use, "the key", 2), &value, &deadline_ms));
    return 1;
}

/* Packs a table for ctx.db under RULE_REPEATED_TABLES_KEPT. It must be plain, except that a table may occur more than once. */
static const char *pack_keeping_repeats(lua_State *L, struct vm *vm, int at, uint64_t row_bytes, size_t *size,
                                        bool *converts)
{
    const size_t start = vm->value.size;
    struct value_options options = {.finds_repeats = true};
    const char *why = value_pack_charged(L, vm, at, &vm->value, row_bytes, size, &options);
    *converts = why == NULL && options.has_repeats;
    if (!*converts)
        return why;
    vm->value.size = start;
    return graph_pack(L, &(struct graph){.mount = vm->rows_of, .kind = GRAPH_COPY}, at, &vm->value, row_bytes,
                      size);
}

void map_pack_value(lua_State *L, const struct use *use, int at, uint64_t deadline_ms, uint64_t row_bytes)
{
    struct vm *vm = use->vm;
    buffer_clear(&vm->value);
    if (deadline_ms != DEADLINE_NEVER)
        deadline_append_prefix(&vm->value, deadline_ms);
    if (upgrade_is_on(vm) && use->map->name[0] != INTERNAL_MARK)
        upgrade_append_mark(vm, &vm->value);
    size_t start = vm->value.size;
    if (vm->test_hooks != NULL)
        vm->test_hooks->note_use(L, at);
    size_t size = 0;
    bool converts = use->graph != NULL || (vm->rows_of != NULL && vm->rows_of->converts && use->member == NULL &&
                                           use->map->name[0] != INTERNAL_MARK);
    vm->frame.keeps_metatables =
        vm->rows_of != NULL && vm->rows_of->edition >= EDITION_2 && use->map->name[0] != INTERNAL_MARK;
    const char *why = NULL;
    if (converts)
        why = graph_pack(
            L, use->graph != NULL ? use->graph : &(struct graph){.mount = vm->rows_of, .kind = GRAPH_COPY}, at,
            &vm->value, row_bytes, &size);
    else if (lua_istable(L, at) && map_has_rule(vm, use->map, RULE_REPEATED_TABLES_KEPT) &&
             vm->rows_of->names_ref != LUA_NOREF && !vm->policy) /* a policy's memory holds only plain values */
        why = pack_keeping_repeats(L, vm, at, row_bytes, &size, &converts);
    else
        why = value_pack_quickly(L, vm, at, &vm->value, row_bytes, &size);
    vm->frame.keeps_metatables = false;
    if (why != NULL && use->member != NULL)
        vm->map_hooks->refuse_value(L, use->member, buffer_slice(&vm->key), why);
    if (why != NULL)
        map_refuse(L, use, "%s", why);
    if (row_is_marked(slice_make(vm->value.data + start, vm->value.size - start)) && vm->format == NULL &&
        !converts)
        map_refuse(L, use, "a list that begins with the text '\\1v' is the host's own mark");
    const bool is_variable = use->member != NULL && use->member->initial.size > 0;
    if (is_variable)
        variable_note_size(vm, use->member, size);
    if (size > row_bytes)
        fail(L, "TOO_LARGE", "%s:%s: a row of %zu bytes%s%s", use->map->name, use->method, size,
             fail_limit(L, "row_bytes", row_bytes), is_variable ? vm->budget.advice : "");
    map_charge(L, vm, vm->key.size + vm->value.size);
}

static uint64_t deadline_of(struct slice value)
{
    return deadline_split(&value);
}

/* Removes the row under `key`, with what waits for it and its places in indexes, which *cost grows by. True if it was
 * there for the service. */
static bool remove_row(const struct use *use, struct slice key, uint64_t *cost)
{
    struct vm *vm = use->vm;
    struct slice old;
    if (vm->test_hooks != NULL)
        vm->test_hooks->note_write(vm, key);
    if (!tree_remove(vm->tree, key, &old))
        return false;
    if (vm->open_count > 0 && use->member == NULL)
        vm->map_hooks->after_remove(vm, key);
    if (use->map->indexed != NULL)
        *cost += index_forget(vm, vm->rows_of, use->map->indexed, key, old, true);
    const uint64_t deadline_ms = deadline_of(old);
    if (deadline_ms != DEADLINE_NEVER)
        deadline_forget_row(vm->tree, key, old, vm->entry.now_ms);
    return deadline_ms > vm->entry.now_ms;
}

bool map_remove(lua_State *L, const struct use *use, struct slice key)
{
    uint64_t cost = 0;
    const bool there = remove_row(use, key, &cost);
    if (cost > 0)
        budget_charge(L, cost);
    return there;
}

/* Raises about the row with the key in the vm's scratch. */
[[gnu::cold, gnu::noinline]] static void refuse_to_drop_expiry(lua_State *L, const struct use *use)
{
    struct buffer *text = &use->vm->value;
    buffer_clear(text);
    row_text_key(text, row_key(buffer_slice(&use->vm->key)));
    lua_pushlstring(L, (const char *)text->data, text->size);
    map_refuse(L, use, "row %s has an expiry; " EXPIRY_ADVICE, lua_tostring(L, -1));
}

__attribute__((flatten)) bool map_put_value(lua_State *L, const struct use *use, int at, uint64_t deadline_ms,
                                            bool in_place)
{
    struct vm *vm = use->vm;
    struct slice key = buffer_slice(&vm->key);
    struct slice old;
    const bool limited = use->map->name[0] != INTERNAL_MARK; /* open tasks and flows must be able to end */
    map_pack_value(L, use, at, deadline_ms, limited ? vm->limits.row_bytes : ROW_BYTES_MAX);
    const bool keeps_written = use->change == CHANGE_EDITS && vm->open_count > 0;
    if (keeps_written)
        lua_pushvalue(L, at); /* row_check may replace it */
    const bool is_free_copy = use->map->row != NULL && row_check(L, use, at);
    vm_charge_more(L, vm, MAP_CHARGE_WRITE);
    if (vm->test_hooks != NULL)
        vm->test_hooks->note_write(vm, key);
    tree_mark mark = tree_savepoint(vm->tree);
    uint64_t before = tree_user_bytes(vm->tree);
    bool had = tree_replace(vm->tree, key, buffer_slice(&vm->value), &old);
    if (use->map->indexed != NULL)
        index_put(L, use, had ? &old : NULL);
    uint64_t after = tree_user_bytes(vm->tree);
    if (vm->limits.quota > 0 && after > vm->limits.quota && after > before && limited) {
        tree_rollback(vm->tree, mark);
        fail(L, "QUOTA", "%s:%s: the state has %.0f bytes, and with this row it would have %.0f; the quota is %.0f",
             use->map->name, use->method, (double)before, (double)after, (double)vm->limits.quota);
    }
    if (limited)
        state_limit_check(L, vm, STATE_ROWS);
    const uint64_t old_ms = had ? deadline_of(old) : DEADLINE_NEVER;
    const bool keeps_deadline = in_place && old_ms == deadline_ms;
    if (!keeps_deadline && old_ms != DEADLINE_NEVER) {
        if (!in_place && deadline_ms == DEADLINE_NEVER && old_ms > vm->entry.now_ms &&
            map_has_rule(vm, use->map, RULE_EXPIRY_STATED))
            refuse_to_drop_expiry(L, use); /* the error undoes the write, so a put needs no lookup before it */
        deadline_forget_row(vm->tree, key, old, vm->entry.now_ms);
    }
    if (!keeps_deadline && deadline_ms != DEADLINE_NEVER)
        deadline_arm_row(vm->tree, key, deadline_ms);
    if (vm->open_count > 0 && use->member == NULL)
        vm->map_hooks->after_put(L, use->change, lua_gettop(L));
    if (keeps_written)
        lua_pop(L, 1);
    return is_free_copy;
}

/* Returns the deadline that 'no_expiry' or 'keep_expiry' at 4 asks for. The key is in the vm's scratch. */
static uint64_t deadline_of_word(lua_State *L, const struct use *use)
{
    const struct slice word = stack_bytes(stack_value(L, 4));
    struct slice value;
    uint64_t deadline_ms = 0;
    if (slice_equal(word, slice_text("no_expiry")))
        return DEADLINE_NEVER;
    if (!slice_equal(word, slice_text("keep_expiry")))
        map_refuse(L, use, "this string is no expiry; " EXPIRY_ADVICE);
    map_charge(L, use->vm, 0);
    return rows_get(&use->vm->rows, buffer_slice(&use->vm->key), &value, &deadline_ms) ? deadline_ms
                                                                                       : DEADLINE_NEVER;
}

int map_put(lua_State *L)
{
    struct use use = map_use(L, "put", WRITES, 3);
    if (lua_isnoneornil(L, 3))
        map_refuse(L, &use, "the value must not be nil; del removes a row");
    const bool has_word = lua_type(L, 4) == LUA_TSTRING && vm_code_has_rule(use.vm, RULE_EXPIRY_STATED);
    const uint64_t deadline_ms = has_word ? DEADLINE_NEVER : map_read_deadline(L, &use, 4);
    map_key(L, &use, "the key", 2);
    map_put_value(L, &use, 3, has_word ? deadline_of_word(L, &use) : deadline_ms, has_word);
    return 0;
}

int map_del(lua_State *L)
{
    struct use use = map_use(L, "del", WRITES, 1);
    map_charge(L, use.vm, 0);
    budget_charge_more(L, MAP_CHARGE_WRITE);
    lua_pushboolean(L, map_remove(L, &use, map_key(L, &use, "the key", 2)));
    return 1;
}

int map_take(lua_State *L)
{
    struct use use = map_use(L, "take", WRITES, 1);
    struct slice value;
    uint64_t deadline_ms = 0;
    struct slice key = map_key(L, &use, "the key", 2);
    if (!rows_get(&use.vm->rows, key, &value, &deadline_ms)) {
        map_charge(L, use.vm, 0);
        lua_pushnil(L);
        return 1;
    }
    map_charge(L, use.vm, value.size);
    budget_charge_more(L, MAP_CHARGE_WRITE);
    upgrade_push_value(L, key, value);
    (void)map_remove(L, &use, map_key(L, &use, "the key", 2)); /* the scratch may have been used */
    return 1;
}

/* Checks the results of update's function, which begin at 4. */
static void check_update(lua_State *L, const struct use *use, bool exists)
{
    if (lua_gettop(L) < 4 && exists && map_is_strict(use))
        map_refuse(L, use, "the function returned nothing; return the row, or nil to delete it");
    if (lua_isnoneornil(L, 5) || lua_toboolean(L, 4))
        return;
    lua_settop(L, 5);
    if (lua_isnil(L, 4) && vm_has_rule(use->vm, RULE_UPDATE_REFUSES))
        origin_raise_refusal(L);
    if (map_is_strict(use))
        map_refuse(L, use, "the function returned false and a reason; to refuse, return nil and the reason");
}

/* Whether the row has been written since `mark`, or has been changed inside its table of ctx.state. */
static bool was_written(lua_State *L, struct vm *vm, struct slice key, tree_mark mark)
{
    for (; mark < tree_savepoint(vm->tree); mark++) {
        struct slice changed;
        struct slice before;
        (void)tree_change(vm->tree, mark, &changed, &before);
        if (slice_equal(changed, key))
            return true;
    }
    return vm->open_count > 0 && vm->map_hooks->before_visit(L, &key);
}

int map_update(lua_State *L)
{
    struct use use = map_use(L, "update", WRITES, 2);
    if (!lua_isfunction(L, 3))
        map_refuse(L, &use, "f must be a function, got %s", luaL_typename(L, 3));
    lua_settop(L, 3);
    struct slice value;
    uint64_t deadline_ms = DEADLINE_NEVER;
    lua_pushvalue(L, 3);
    const bool exists = rows_get(&use.vm->rows, map_key(L, &use, "the key", 2), &value, &deadline_ms);
    if (exists) {
        if (!budget_allows(&use.vm->budget, value.size / MAP_CHARGE_BYTES))
            budget_leave(L); /* the row is charged for once it is there, and that takes long */
        upgrade_push_value(L, buffer_slice(&use.vm->key), value);
        if (use.vm->open_count > 0 && vm_has_rule(use.vm, RULE_ANY_DATA)) {
            use.change = CHANGE_EDITS;
            use.vm->map_hooks->before_update(L, map_key(L, &use, "the key", 2));
        }
        if (use.vm->test_hooks != NULL)
            use.vm->test_hooks->give_copy(L, buffer_slice(&use.vm->key), use.map->name);
    } else {
        deadline_ms = DEADLINE_NEVER;
        lua_pushnil(L);
    }
    const tree_mark mark = tree_savepoint(use.vm->tree);
    budget_charge_call(L, 4);
    lua_call(L, 1, LUA_MULTRET);
    use.vm->rows_of = map_mount(use.vm, use.map); /* the function may have used other maps */
    bool nothing = lua_gettop(L) < 4;
    check_update(L, &use, exists);
    lua_settop(L, 4);
    struct slice key = map_key(L, &use, "the key", 2); /* the function may have used the scratch */
    if (map_has_rule(use.vm, use.map, RULE_UPDATE_WRITES_ALONE) && was_written(L, use.vm, key, mark))
        map_refuse(
            L, &use,
            "the function wrote the row that its result replaces; change only its argument, and return that");
    if (nothing && use.vm->test_hooks != NULL)
        use.vm->test_hooks->note_nothing(L, 3, key, use.map->name);
    if (lua_isnil(L, 4))
        (void)map_remove(L, &use, key);
    else
        map_put_value(L, &use, 4, deadline_ms, true);
    return 1;
}

/* --- many rows ---------------------------------------------------------------------------------------------------------------- */

/* map:clear(keys[, { limit = n }]). Without a limit, the whole range is charged before any row is removed. */
int map_clear(lua_State *L)
{
    static const char *const names[] = {"limit", NULL};
    static const char advice[] =
        "clear removes too many rows at once; remove a portion at a time with clear(prefix, { limit "
        "= 1000 }), in one command after another, until it returns 0";
    const bool has_options = runtime_version(L) >= 3;
    struct use use = map_use(L, "clear", WRITES, has_options ? 2 : 1);
    struct vm *vm = use.vm;
    lua_settop(L, 3);
    struct buffer *bounds = map_push_bounds(L);
    map_prefix(L, &use, 2, &bounds[0], &bounds[1]);
    const uint64_t limit = map_read_options(L, &use, 3, names, "limit", bounds).limit;
    const bool whole = limit == UINT64_MAX;
    struct slice lo = buffer_slice(&bounds[0]);
    struct slice hi = buffer_slice(&bounds[1]);
    uint64_t looked = 0;
    const bool by_range = vm_has_rule(vm, RULE_COUNTS_BY_RANGE);
    uint64_t count = whole ? rows_count(&vm->rows, lo, hi, by_range, &looked) : 0;
    uint64_t cost = ((whole ? tree_count(vm->tree, lo, hi) : 0) + looked + 1) * MAP_CHARGE_ROW;
    struct tree_cursor *cursor = tree_cursor_open(vm->tree, lo, hi, false);
    struct slice key;
    struct slice value;
    while (count < limit && budget_allows(&vm->budget, cost) && tree_cursor_next(cursor, &key, &value)) {
        buffer_clear(&vm->key);
        buffer_append(&vm->key, key.data, key.size);
        const bool was_there = remove_row(&use, buffer_slice(&vm->key), &cost);
        count += !whole && was_there;
        cost += whole ? 0 : MAP_CHARGE_ROW;
        cost += runtime_version(L) < 2 ? 0 : MAP_CHARGE_WRITE / 2;
    }
    tree_cursor_close(cursor);
    buffer_close(&bounds[0]); /* the collector does not know how large they are */
    buffer_close(&bounds[1]);
    if (has_options) /* a loop that stopped with the budget exactly spent has left rows behind */
        budget_charge_advising(L, cost + !budget_allows(&vm->budget, cost), advice);
    else
        budget_charge(L, cost);
    lua_pushnumber(L, (double)count);
    return 1;
}

int map_len(lua_State *L)
{
    struct use use = map_use(L, "len", READS, 1);
    struct vm *vm = use.vm;
    map_default_to_all(L, 2);
    map_prefix(L, &use, 2, &vm->key, &vm->value);
    uint64_t looked = 0;
    const bool by_range = vm_has_rule(vm, RULE_COUNTS_BY_RANGE);
    uint64_t count = rows_count(&vm->rows, buffer_slice(&vm->key), buffer_slice(&vm->value), by_range, &looked);
    budget_charge(L, (looked + 1) * MAP_CHARGE_ROW);
    budget_charge_more(L, MAP_CHARGE_SEEK);
    lua_pushnumber(L, (double)count);
    return 1;
}

static int one_end(lua_State *L, const char *method, bool reverse)
{
    struct use use = map_use(L, method, READS, 1);
    struct vm *vm = use.vm;
    map_default_to_all(L, 2);
    map_prefix(L, &use, 2, &vm->key, &vm->value);
    struct rows_cursor cursor = rows_open(&vm->rows, buffer_slice(&vm->key), buffer_slice(&vm->value), reverse);
    struct slice key;
    struct slice value;
    uint64_t deadline_ms = 0;
    bool found = rows_next(&cursor, &key, &value, &deadline_ms);
    uint64_t passed = cursor.passed;
    rows_close(&cursor); /* the row stays where it is in the tree */
    budget_charge(L, passed * MAP_CHARGE_ROW);
    budget_charge_more(L, MAP_CHARGE_SEEK);
    map_charge(L, vm, found ? key.size + value.size : 0);
    if (!found) {
        lua_pushnil(L);
        return 1;
    }
    map_push_key(L, key, use.map->head_size);
    upgrade_push_value(L, key, value);
    if (use.vm->test_hooks != NULL)
        use.vm->test_hooks->give_copy(L, key, use.map->name);
    return 2 + map_push_expires(L, use.vm, deadline_ms);
}

int map_first(lua_State *L)
{
    return one_end(L, "first", false);
}

int map_last(lua_State *L)
{
    return one_end(L, "last", true);
}
