/* script/host/map_change.c - methods of maps that refuse where a row is missing or there, or change a part of it: need,
 * insert, add, patch. See script/host/map.h. */
#include <math.h>

#include "rows/deadlines.h"
#include "rows/row_text.h"
#include "script/host/map.h"
#include "script/host/map_class.h"
#include "script/module/declared_index.h"
#include "script/module/row_schema.h"
#include "script/host/row_upgrade.h"
#include "script/language/errors.h"
#include "script/language/identity.h"
#include "script/language/runtime.h"
#include "script/language/slots.h"
#include "script/language/value.h"

enum { CHARGE_REFUSAL = 80, CHARGE_FIELD = 3 };

static const double whole_max = 9007199254740992.0; /* 2^53 */

/* --- refusals ----------------------------------------------------------------------------------------------------------- */

/* Raises EXISTS or NOT_FOUND about the key at 2. `code`, `message`: the places on the stack of what the service wants
 * instead; 0: it says nothing. */
static int refuse_key(lua_State *L, const struct use *use, bool is_there, int code, int message)
{
    struct buffer *text = &use->vm->value;
    budget_charge(L, CHARGE_REFUSAL);
    const struct slice key = map_key(L, use, "the key", 2);
    buffer_clear(text);
    buffer_append_text(text, use->map->name);
    buffer_append_text(text, is_there ? " has the row " : " has no row ");
    row_text_key(text, slice_make(key.data + use->map->head_size, key.size - use->map->head_size));
    buffer_append_text(text, is_there ? " already" : "");
    lua_createtable(L, 0, 3);
    const int error = lua_gettop(L);
    if (message != 0 && !lua_isnil(L, message))
        lua_pushvalue(L, message);
    else
        lua_pushlstring(L, (const char *)text->data, text->size);
    lua_setfield(L, error, "message");
    if (code != 0 && !lua_isnil(L, code))
        lua_pushvalue(L, code);
    else
        lua_pushstring(L, is_there ? "EXISTS" : "NOT_FOUND");
    lua_setfield(L, error, "code");
    lua_createtable(L, 0, 2);
    lua_pushstring(L, use->map->name);
    lua_setfield(L, -2, "map");
    map_push_key(L, key, use->map->head_size);
    lua_setfield(L, -2, "key");
    lua_setfield(L, error, "data");
    const char *why = fail_check_table(L, error, true, &vm_of(L)->value);
    if (why != NULL)
        map_refuse(L, use, "%s", why);
    return origin_raise(L, message != 0 && !lua_isnil(L, message) ? ORIGIN_HOST_DATA : ORIGIN_HOST);
}

/* Pushes a copy of the row with the key at 2, or raises NOT_FOUND [-0, +1]. */
static void push_row(lua_State *L, const struct use *use, int code, int message, uint64_t *deadline_ms)
{
    struct slice value;
    const struct slice key = map_key(L, use, "the key", 2);
    if (!rows_get(&use->vm->rows, key, &value, deadline_ms))
        (void)refuse_key(L, use, false, code, message);
    map_charge(L, use->vm, value.size);
    upgrade_push_value(L, key, value);
}

/* Notes that the copy at the top goes to the service [-1, +1]. */
static void give(lua_State *L, const struct use *use)
{
    if (use->vm->test_hooks != NULL)
        use->vm->test_hooks->give_copy(L, map_key(L, use, "the key", 2), use->map->name);
}

int map_need(lua_State *L)
{
    struct use use = map_use(L, "need", false, 3);
    uint64_t deadline_ms = 0;
    lua_settop(L, 4);
    push_row(L, &use, 3, 4, &deadline_ms);
    give(L, &use);
    return 1;
}

int map_insert(lua_State *L)
{
    struct use use = map_use(L, "insert", true, 3);
    struct slice value;
    uint64_t old_ms = 0;
    lua_settop(L, 4);
    if (lua_isnil(L, 3))
        map_refuse(L, &use, "the value must not be nil");
    const uint64_t deadline_ms = map_read_deadline(L, &use, 4);
    map_charge(L, use.vm, 0);
    if (rows_get(&use.vm->rows, map_key(L, &use, "the key", 2), &value, &old_ms))
        (void)refuse_key(L, &use, true, 0, 0);
    map_put_value(L, &use, 3, deadline_ms, false);
    lua_pushvalue(L, 2);
    return 1;
}

/* --- a part of a row ---------------------------------------------------------------------------------------------------- */

const char *map_field_name(lua_State *L, const struct use *use, int at, const char *what)
{
    size_t size = 0;
    if (lua_isnil(L, at))
        return NULL;
    if (lua_type(L, at) != LUA_TSTRING)
        map_refuse(L, use, "%s must be the name of a field, got %s", what, luaL_typename(L, at));
    const char *const name = lua_tolstring(L, at, &size);
    if (size == 0 || size >= INDEX_FIELD_BYTES || strlen(name) != size)
        map_refuse(L, use, "%s must be the name of a field: a text of 1 to %d bytes, none of them 0", what,
                   INDEX_FIELD_BYTES - 1);
    return name;
}

const char *map_enter_field(lua_State *L, const char *field)
{
    for (const char *end = strchr(field, '.'); end != NULL; field = end + 1, end = strchr(field, '.')) {
        lua_pushlstring(L, field, (size_t)(end - field));
        lua_rawget(L, -2);
        lua_replace(L, -2);
        if (!lua_istable(L, -1))
            return NULL;
    }
    return field;
}

/* From 2^53 on a sum may be another number, or be one to which nothing can be added. */
void map_check_sum(lua_State *L, const struct use *use, double was, double n)
{
    const double sum = was + n;
    const bool exact = sum - was == n && sum - n == was;
    if (fabs(sum) < whole_max || (fabs(sum) == whole_max && exact) || !isfinite(sum) || runtime_version(L) < 2)
        return;
    map_refuse(L, use, "%f cannot be added: the sum is beyond 2^53, where not every number can be told",
               ties_avoid(n));
}

/* Adds n to the number at the top, which may be nil [-1, +1]. `what` is its name in errors. */
static void add_number(lua_State *L, const struct use *use, const char *what, double n)
{
    if (!lua_isnil(L, -1) && lua_type(L, -1) != LUA_TNUMBER)
        map_refuse(L, use, "%s must be a number, is a %s", what, luaL_typename(L, -1));
    const double was = lua_isnil(L, -1) ? 0 : lua_tonumber(L, -1);
    map_check_sum(L, use, was, n);
    if (!isfinite(was + n))
        map_refuse(L, use, "the sum is not finite");
    lua_pop(L, 1);
    lua_pushnumber(L, was + n);
}

/* Call this before a raw write into the table at the top. upgrade_row may have returned ctx or a library, which all calls
 * share and nothing restores. Storing the row would fail anyway, but only after the write. */
static void check_writable(lua_State *L, const struct use *use)
{
    const int at = lua_gettop(L);
    if (!upgrade_is_on(use->vm) || runtime_version(L) < 3 || !lua_getmetatable(L, at))
        return;
    lua_pop(L, 1);
    if (vm_has_rule(use->vm, RULE_ANY_DATA) && identity_of(lua_topointer(L, at)) >= IDENTITY_CALL &&
        value_has_class(L, at))
        return;
    if (!value_is_map(L, at) && !value_is_error(L, at) && luaL_getmetafield(L, at, "__index"))
        map_refuse(L, use,
                   "upgrade_row returned a table with a metatable, which cannot be stored; return a plain table");
}

/* Pushes the field that the table at the top inherits, as ctx.state would read it. `is_row`: the table is the whole row [-0, +1]. */
static void push_inherited(lua_State *L, const struct use *use, const char *name, bool is_row)
{
    struct vm_mount *const mount = use->vm->rows_of;
    const int table = lua_gettop(L);
    const bool is_map = value_is_map(L, table);
    const bool lends_class = is_row && map_class_give(L, mount, use->map->name, CLASS_FOR_NOW);
    budget_check_depth(L);
    lua_getfield(L, table, name);
    if (lends_class)
        value_mark_map(L, table, is_map);
    use->vm->rows_of = mount; /* __index may be a function, which may have used other maps and the scratch */
    map_key(L, use, "the key", 2);
}

/* Adds n to the field of the row at the top. The new number is left there [-0, +1]. */
static void add_to_field(lua_State *L, const struct use *use, const char *field, double n)
{
    if (!lua_istable(L, -1))
        map_refuse(L, use, "the row has no field %s, it is a %s", field, luaL_typename(L, -1));
    lua_pushvalue(L, -1);
    const char *const name = map_enter_field(L, field);
    if (name == NULL)
        map_refuse(L, use, "the row has no field %s: what it would be in is no table", field);
    check_writable(L, use);
    lua_pushstring(L, name);
    lua_rawget(L, -2);
    if (lua_isnil(L, -1) && map_has_rule(use->vm, use->map, RULE_CLASSES_ALWAYS)) {
        lua_pop(L, 1);
        push_inherited(L, use, name, name == field);
    } else if (lua_isnil(L, -1) && vm_has_rule(use->vm, RULE_ANY_DATA) && value_has_class(L, lua_gettop(L) - 1)) {
        map_refuse(L, use,
                   "the object has no field %s of its own; add to it through ctx.state, which sees its class",
                   field);
    }
    add_number(L, use, "the field", n);
    lua_pushstring(L, name);
    lua_pushvalue(L, -2);
    lua_rawset(L, -4);
    lua_remove(L, -2);
}

/* map:add(key, n[, field][, options]). A row that is changed in place keeps the time it has. */
int map_add(lua_State *L)
{
    struct use use = map_use(L, "add", true, runtime_version(L) >= 2 ? 4 : 2);
    if (lua_type(L, 3) != LUA_TNUMBER)
        map_refuse(L, &use, "n must be a number, got %s", luaL_typename(L, 3));
    const double n = lua_tonumber(L, 3);
    use.change = CHANGE_IN_PLACE;
    lua_settop(L, 5);
    if (lua_istable(L, 4) && lua_isnil(L, 5))
        lua_insert(L, 4); /* no field, but options */
    const char *const field = map_field_name(L, &use, 4, "the third argument");
    const uint64_t new_ms = map_read_deadline(L, &use, 5);
    uint64_t deadline_ms = DEADLINE_NEVER;
    struct slice value;
    if (field != NULL) {
        push_row(L, &use, 0, 0, &deadline_ms);
        add_to_field(L, &use, field, n);
        lua_insert(L, 6); /* below the row */
    } else {
        if (rows_get(&use.vm->rows, map_key(L, &use, "the key", 2), &value, &deadline_ms)) {
            upgrade_push_value(L, buffer_slice(&use.vm->key), value);
        } else {
            lua_pushnil(L);
            deadline_ms = DEADLINE_NEVER;
        }
        add_number(L, &use, "the row", n);
    }
    if (upgrade_is_on(use.vm))
        map_key(L, &use, "the key", 2); /* upgrade_row may have used the scratch */
    map_put_value(L, &use, lua_gettop(L), new_ms != DEADLINE_NEVER ? new_ms : deadline_ms, true);
    lua_settop(L, 6);
    return 1;
}

/* Whether the row at `row` has both a list and named fields, as ctx.state can store it. */
static bool is_mixed(lua_State *L, const struct use *use, int row)
{
    const int top = lua_gettop(L);
    bool has_name = false;
    lua_rawgeti(L, row, 1);
    if (!lua_isnil(L, -1) && vm_has_rule(use->vm, RULE_ANY_DATA))
        for (lua_pushnil(L); !has_name && lua_next(L, row) != 0; lua_pop(L, 1))
            has_name = lua_type(L, -2) == LUA_TSTRING;
    lua_settop(L, top);
    return has_name;
}

#define PATH_REFUSAL                                                                                               \
    "'%s' is a path, but patch takes only fields of the row itself; use update, or change the row through "        \
    "ctx.state"

/* Returns the type of a field of the row at `row` [-0, +0]. */
static int type_of_field(lua_State *L, int row, struct slice name)
{
    lua_pushlstring(L, (const char *)name.data, name.size);
    lua_rawget(L, row);
    const int type = lua_type(L, -1);
    lua_pop(L, 1);
    return type;
}

/* Whether `add` would take the name for a path into a table of the row at `row`, which has no field of that name. */
static bool is_path(lua_State *L, int row, struct slice name)
{
    const uint8_t *const dot = name.size < INDEX_FIELD_BYTES ? memchr(name.data, '.', name.size) : NULL;
    return dot != NULL && type_of_field(L, row, name) == LUA_TNIL &&
           type_of_field(L, row, slice_make(name.data, (size_t)(dot - name.data))) == LUA_TTABLE;
}

/* Refuses a path among the fields of the table at 3. The error names the least, because the order of lua_next differs between nodes. */
static void check_new_fields(lua_State *L, const struct use *use, int row)
{
    const char *path = NULL;
    slots_fit(L, 3);
    for (lua_pushnil(L); lua_next(L, 3) != 0; lua_pop(L, 1))
        if (lua_type(L, -2) == LUA_TSTRING && is_path(L, row, stack_bytes(stack_value(L, -2))) &&
            (path == NULL || strcmp(lua_tostring(L, -2), path) < 0))
            path = lua_tostring(L, -2);
    if (path != NULL)
        map_refuse(L, use, PATH_REFUSAL, path);
}

/* Refuses to remove the name at the top if that would leave what it means. A migration removes fields that its schema has lost. */
static void check_removal(lua_State *L, const struct use *use, int row)
{
    const struct slice name = stack_bytes(stack_value(L, -1));
    char why[ROW_SAYS_BYTES];
    if (is_path(L, row, name))
        map_refuse(L, use, PATH_REFUSAL, lua_tostring(L, -1));
    if (use->map->row != NULL && name.size < INDEX_FIELD_BYTES && !frame_is_in(&use->vm->frame, IN_MIGRATE) &&
        type_of_field(L, row, name) == LUA_TNIL && !row_schema_knows(use->map->row, lua_tostring(L, -1), why))
        map_refuse(L, use, "cannot remove '%s', which neither the schema nor the row has; correct the name",
                   lua_tostring(L, -1));
}

/* Sets the fields of the table at 3 in the row at `row`. */
static void set_fields(lua_State *L, const struct use *use, int row, bool may_have_list)
{
    bool good = true;
    uint64_t count = 0;
    lua_rawgeti(L, row, 1);
    if (!lua_isnil(L, -1) && !may_have_list)
        map_refuse(L, use, "the row is a list, and has no fields; put stores another one");
    slots_fit(L, 3);
    lua_pushnil(L);
    /* upgrade_row may have kept the row, so a refusal must not leave it with the fields that lua_next gave first. */
    while ((good || runtime_version(L) >= 3) && lua_next(L, 3) != 0) {
        count++;
        if (lua_type(L, -2) == LUA_TSTRING) {
            lua_pushvalue(L, -2);
            lua_insert(L, -2);
            lua_rawset(L, row);
        } else {
            good = false;
            lua_pop(L, 1);
        }
    }
    if (good || runtime_version(L) >= 3)
        budget_charge(L, count * CHARGE_FIELD);
    if (!good)
        map_refuse(L, use, "the fields must have names, as in { open = false }");
}

/* Removes from the row at `row` the field whose name is at the top of the stack [-1, +0]. */
static void remove_field(lua_State *L, const struct use *use, int row)
{
    if (lua_type(L, -1) != LUA_TSTRING)
        map_refuse(L, use,
                   "the option remove must be a field name or a list of them, as in { remove = { 'note' } }");
    if (map_has_rule(use->vm, use->map, RULE_PATCH_NAMES_CHECKED))
        check_removal(L, use, row);
    budget_charge(L, CHARGE_FIELD);
    lua_pushnil(L);
    lua_rawset(L, row);
}

/* Removes from the row at `row` the fields that the options at 4 name [-0, +0]. */
static void remove_fields(lua_State *L, const struct use *use, int row)
{
    static const char *const options[] = {"remove", NULL};
    const int top = lua_gettop(L);
    if (!lua_istable(L, 4))
        map_refuse(L, use, "the options must be a table like { remove = 'note' }, got %s", luaL_typename(L, 4));
    lua_rawgeti(L, 4, 1);
    if (!lua_isnil(L, -1))
        map_refuse(L, use, "the options are a list; to remove fields, write { remove = { 'note' } }");
    map_check_options(L, use, 4, options, "remove");
    lua_pushliteral(L, "remove");
    lua_rawget(L, 4);
    const int names = lua_gettop(L);
    if (lua_istable(L, names)) {
        /* Counting first makes the result and the cost independent of the order of lua_next. */
        int count = 0;
        slots_fit(L, names);
        for (lua_pushnil(L); lua_next(L, names) != 0; lua_pop(L, 1))
            count++;
        budget_charge(L, (uint64_t)count);
        for (int i = 1; i <= count; i++) {
            lua_rawgeti(L, names, i);
            remove_field(L, use, row);
        }
    } else if (!lua_isnil(L, names)) {
        remove_field(L, use, row);
    }
    lua_settop(L, top);
}

static bool has_table(lua_State *L, int at)
{
    bool has = false;
    slots_fit(L, at);
    for (lua_pushnil(L); lua_next(L, at) != 0; lua_pop(L, 1))
        has |= lua_istable(L, -1);
    return has;
}

/* map:patch(key, fields[, options]). It removes fields before it sets any, so that { note = maybe_nil } together with
 * { remove = 'note' } either sets or removes the note. */
int map_patch(lua_State *L)
{
    enum { ROW = 5 };
    struct use use = map_use(L, "patch", true, runtime_version(L) >= 3 ? 3 : 2);
    uint64_t deadline_ms = DEADLINE_NEVER;
    if (!lua_istable(L, 3))
        map_refuse(L, &use, "the fields must be a table like { open = false }, got %s", luaL_typename(L, 3));
    lua_settop(L, 4);
    use.change = use.vm->open_count > 0 && has_table(L, 3) ? CHANGE_REPLACES : CHANGE_IN_PLACE;
    push_row(L, &use, 0, 0, &deadline_ms);
    if (!lua_istable(L, ROW))
        map_refuse(L, &use, "the row is a %s, and has no fields; put stores another one", luaL_typename(L, ROW));
    check_writable(L, &use);
    /* A table that occurs twice has no single place, and must stay in the row if only one of its fields is replaced. */
    if (use.change == CHANGE_REPLACES && use.vm->rows_of != NULL && use.vm->rows_of->converts) {
        use.change = CHANGE_EDITS;
        use.vm->map_hooks->before_update(L, map_key(L, &use, "the key", 2));
    }
    if (map_has_rule(use.vm, use.map, RULE_PATCH_NAMES_CHECKED))
        check_new_fields(L, &use, ROW);
    const bool may_have_list = is_mixed(L, &use, ROW);
    if (!lua_isnil(L, 4))
        remove_fields(L, &use, ROW);
    set_fields(L, &use, ROW, may_have_list);
    if (!lua_isnil(L, 4) && !slots_any(L, ROW) &&
        !(vm_has_rule(use.vm, RULE_ANY_DATA) && value_has_class(L, ROW))) {
        value_push_map(L); /* a plain empty table would be stored as a list */
        lua_replace(L, ROW);
    }
    lua_settop(L, ROW);
    if (upgrade_is_on(use.vm))
        map_key(L, &use, "the key", 2); /* upgrade_row may have used the scratch */
    map_put_value(L, &use, ROW, deadline_ms, true);
    give(L, &use);
    return 1;
}
