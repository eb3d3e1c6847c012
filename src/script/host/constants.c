/* script/host/constants.c - see script/host/constants.h. */
#include "script/host/constants.h"

#include <math.h>

#include "script/host/module_variables.h"
#include "script/language/identity.h"
#include "script/language/key_order.h"
#include "script/language/paths.h"
#include "script/language/slots.h"
#include "script/language/value.h"
#include "script/module/pristine.h"
#include "wire/pack.h"

enum { IN_SEVERAL = 0 }; /* the names have under this key the set of tables that two declared ones contain */

enum { HASHED_BYTES = 1024 };

static bool is_module_table(lua_State *L, int at)
{
    return lua_istable(L, at) && identity_is_of_module(lua_topointer(L, at));
}

const char *constants_name_of(lua_State *L, const struct vm_mount *mount, int at)
{
    const uint64_t value = stack_value(L, at);
    vm_push_ref(L, vm_of(L), mount->names_ref);
    stack_push_value(L, value);
    lua_rawget(L, -2);
    const char *name = lua_type(L, -1) == LUA_TSTRING ? lua_tostring(L, -1) : NULL;
    lua_pop(L, 2);
    return name;
}

/* The size of the declared name with which a path begins. */
static size_t measure_root(const char *path)
{
    return strcspn(path, ".[");
}

bool constants_is_part(lua_State *L, const struct vm_mount *mount, int at, const char *whole)
{
    const char *name = constants_name_of(L, mount, at);
    if (name == NULL || strncmp(name, whole, strlen(whole)) != 0 || measure_root(name + strlen(whole)) > 0)
        return false;
    const uint64_t table = stack_value(L, at);
    vm_push_ref(L, vm_of(L), mount->names_ref);
    lua_rawgeti(L, -1, IN_SEVERAL);
    stack_push_value(L, table);
    lua_rawget(L, -2);
    const bool is_part = lua_isnil(L, -1) || name[strlen(whole)] == 0;
    lua_pop(L, 3);
    return is_part;
}

/* The tables inside one that has two names are listed under its shortest only, and a row may have the other. */
void constants_resolve(lua_State *L, const struct vm_mount *mount)
{
    const int name = lua_gettop(L), names = name + 1;
    vm_push_ref(L, vm_of(L), mount->names_ref);
    for (size_t end = 1; lua_pushvalue(L, name), lua_rawget(L, names), lua_isnil(L, -1);
         end++, lua_settop(L, names)) {
        const char *path = lua_tostring(L, name);
        const size_t size = lua_objlen(L, name);
        while (end < size && measure_root(path + end) > 0)
            end++;
        if (end >= size || size > PATHS_BYTES_MAX)
            break;
        lua_pushlstring(L, path, end);
        lua_rawget(L, names);
        if (!lua_istable(L, -1))
            continue;
        lua_rawget(L, names);
        const size_t shortest = lua_objlen(L, -1);
        lua_pushlstring(L, path + end, size - end);
        lua_concat(L, 2);
        lua_replace(L, name);
        end = shortest;
    }
    lua_replace(L, name);
    lua_settop(L, name);
}

int constants_push_names(lua_State *L, const struct vm_mount *mount, struct slice listed)
{
    const int list = lua_gettop(L) + 1, names = list + 1, key = list + 2;
    int count = 0;
    lua_newtable(L);
    vm_push_ref(L, vm_of(L), mount->names_ref);
    for (lua_pushnil(L); listed.size == 0 && lua_next(L, names) != 0; lua_settop(L, key))
        if (lua_type(L, key) == LUA_TSTRING) {
            lua_pushvalue(L, key);
            lua_rawseti(L, list, ++count);
        }
    struct pack_reader reader = pack_reader_make(listed.size > 0 ? listed : slice_text(""));
    struct slice name;
    uint32_t size = 0;
    if (pack_read_array(&reader, &size) == STATUS_OK)
        while (pack_read_text(&reader, &name) == STATUS_OK) {
            lua_pushlstring(L, (const char *)name.data, name.size);
            lua_rawseti(L, list, ++count);
        }
    lua_settop(L, list);
    order_keys(L, list, count);
    return count;
}

bool constants_is_stated(lua_State *L, const struct vm_mount *mount, const char *name)
{
    const int was = lua_gettop(L) + 1, declared = was + 1, root = was + 2;
    bool is_stated = false;
    module_push_field(L, mount, "was");
    module_push_field(L, mount, "constants");
    lua_pushlstring(L, name, measure_root(name));
    if (lua_istable(L, was) && lua_istable(L, declared)) {
        lua_pushstring(L, name);
        lua_rawget(L, was);
        lua_pushvalue(L, root);
        lua_rawget(L, was);
        lua_pushvalue(L, root);
        lua_rawget(L, declared);
        is_stated = !lua_isnil(L, -3) || (!lua_isnil(L, -2) && lua_rawequal(L, -2, -1));
    }
    lua_settop(L, was - 1);
    return is_stated;
}

/* --- declaring --- */

struct naming {
    struct vm_mount *mount;
    int names, variables; /* stack positions */
    int was;              /* the position of the module's `was`; 0: it has none */
    int displaced; /* then that of a table with the values whose paths `was` has taken, by the names that they get instead */
    bool walks_was;
};

/* Whether `was` gives the path at `path` another meaning than the value above it. Rows then store that value under another path, or
 * else under this one with an apostrophe. */
static bool is_displaced(lua_State *L, const struct naming *naming, int path)
{
    lua_pushvalue(L, path);
    lua_rawget(L, naming->was);
    if (lua_isnil(L, -1) || lua_rawequal(L, -1, path + 1))
        return false;
    lua_pushvalue(L, path);
    lua_pushliteral(L, "'");
    lua_concat(L, 2);
    lua_pushvalue(L, path + 1);
    lua_rawset(L, naming->displaced);
    return true;
}

static bool give_name(lua_State *L, void *context, bool is_exact)
{
    const struct naming *naming = context;
    const int value = lua_gettop(L), name = value - 1;
    /* The initial values of variables are data, even if the service's own table is declared. */
    if (!is_exact || !(is_module_table(L, value) || lua_isfunction(L, value)) ||
        lua_rawequal(L, value, naming->variables))
        return false;
    if (naming->was != 0 && is_displaced(L, naming, name))
        return false;
    lua_pushvalue(L, name);
    lua_rawget(L, naming->names);
    if (!lua_isnil(L, -1) && !lua_rawequal(L, -1, value))
        luaL_error(L, "%s: constants: two values have the path %s; rename a key that has a dot or a bracket",
                   naming->mount->module, lua_tostring(L, name));
    lua_pushvalue(L, name);
    lua_pushvalue(L, value);
    lua_rawset(L, naming->names);
    naming->mount->names_hash =
        hash64_of_two(naming->mount->names_hash, hash64(lua_tostring(L, name), lua_objlen(L, name))) | 1;
    const char *first = constants_name_of(L, naming->mount, value);
    if (first != NULL && naming->walks_was) { /* what the name leads to decides which longer names exist */
        naming->mount->names_hash = hash64_of_two(naming->mount->names_hash, hash64(first, strlen(first))) | 1;
    } else if (first != NULL && strncmp(first, lua_tostring(L, name), measure_root(first) + 1) != 0) {
        lua_rawgeti(L, naming->names, IN_SEVERAL);
        lua_pushvalue(L, value);
        lua_pushboolean(L, 1);
        lua_rawset(L, -3);
    }
    if (first != NULL)
        return false;
    lua_pushvalue(L, value);
    lua_pushvalue(L, name);
    lua_rawset(L, naming->names);
    if (lua_istable(L, value))
        value_set_class(L, value, VALUE_CONSTANT);
    return true;
}

/* Checks the module's `was`, if it has one, and pushes what `naming` needs for it. */
static void push_was(lua_State *L, struct naming *naming)
{
    static const char wrong[] =
        "%s: was must give the module's tables and functions to names that rows have stored, as in "
        "was = { Cell = Formula, ['DEFAULTS.role'] = Role.guest }";
    const int was = lua_gettop(L) + 1;
    module_push_field(L, naming->mount, "was");
    if (lua_isnil(L, was))
        return;
    if (!lua_istable(L, was))
        luaL_error(L, wrong, naming->mount->module);
    for (lua_pushnil(L); lua_next(L, was) != 0; lua_pop(L, 1))
        if (lua_type(L, -2) != LUA_TSTRING || lua_objlen(L, -2) == 0 || lua_objlen(L, -2) >= PATHS_BYTES_MAX ||
            !(is_module_table(L, -1) || lua_isfunction(L, -1)))
            luaL_error(L, wrong, naming->mount->module);
    lua_newtable(L);
    naming->was = was;
    naming->displaced = was + 1;
}

static void name_displaced(lua_State *L, struct naming *naming)
{
    while (slots_any(L, naming->displaced)) { /* `was` may have taken a name with an apostrophe, too */
        lua_pushvalue(L, naming->displaced);
        lua_newtable(L);
        lua_replace(L, naming->displaced);
        paths_walk(L, lua_gettop(L), "", give_name, naming);
        lua_pop(L, 1);
    }
}

/* The names of `was` come last, so rows are written with them only if `constants` does not reach the value. */
static void take_was(lua_State *L, struct naming *naming)
{
    name_displaced(L, naming);
    naming->walks_was = true;
    paths_walk(L, naming->was, "", give_name, naming);
    naming->walks_was = false;
    name_displaced(L, naming);
    lua_pushvalue(L, naming->was);
    luaL_unref(L, LUA_REGISTRYINDEX, pristine_ref(L));
}

/* Returns a hash of a scalar, or else of a value's name or type. */
static uint64_t hash_value(lua_State *L, const struct vm_mount *mount, int at)
{
    const int type = lua_type(L, at);
    const double number = type == LUA_TNUMBER ? lua_tonumber(L, at) : lua_toboolean(L, at);
    const char *name = type == LUA_TTABLE ? constants_name_of(L, mount, at) : NULL;
    uint64_t hash = isnan(number) ? 0 : hash64(&number, sizeof number);
    const size_t size = type == LUA_TSTRING ? lua_objlen(L, at) : 0;
    if (type == LUA_TSTRING) /* this is not charged, and many fields may have one long string */
        hash = size + hash64(lua_tostring(L, at), size < HASHED_BYTES ? size : HASHED_BYTES);
    else if (name != NULL)
        hash = hash64(name, strlen(name));
    return hash64_of_two((uint64_t)type, hash);
}

/* A sum does not depend on the order of lua_next. */
static uint64_t hash_contents(lua_State *L, const struct vm_mount *mount, int names)
{
    const int table = lua_gettop(L) + 1, key = table + 2;
    uint64_t sum = 0;
    for (lua_pushnil(L); lua_next(L, names) != 0; lua_settop(L, table)) {
        if (!lua_istable(L, table))
            continue;
        const uint64_t name = hash_value(L, mount, table);
        for (lua_pushnil(L); lua_next(L, table) != 0; lua_settop(L, key))
            sum += hash64_of_two(hash64_of_two(name, hash_value(L, mount, key)), hash_value(L, mount, key + 1));
    }
    return sum;
}

void constants_take(lua_State *L, struct vm_mount *mount, int module)
{
    const int top = lua_gettop(L);
    struct naming naming = {.mount = mount, .names = top + 1, .variables = top + 2};
    lua_newtable(L);
    lua_pushvalue(L, naming.names);
    mount->names_ref = luaL_ref(L, LUA_REGISTRYINDEX);
    lua_pushliteral(L, "vars");
    lua_rawget(L, module);
    if (vm_has_rule(vm_of(L), RULE_NAMES_KEPT)) {
        module_keep(L, mount, module);
        push_was(L, &naming);
    }
    const int declared = lua_gettop(L) + 1, keys = declared + 1;
    lua_pushliteral(L, "constants");
    lua_rawget(L, module);
    if (lua_isnil(L, declared) && naming.was != 0)
        luaL_error(L,
                   "%s: was renames constants, but the service has none; declare them, or, to rename a map, write "
                   "was in its state",
                   mount->module);
    if (lua_isnil(L, declared)) {
        lua_settop(L, top);
        return;
    }
    if (!lua_istable(L, declared))
        luaL_error(L, "%s: constants must be a table like { Ring = Ring, ITEMS = ITEMS }", mount->module);
    for (int i = 1, count = paths_push_keys(L, declared); i <= count; i++, lua_settop(L, keys)) {
        lua_rawgeti(L, keys, i);
        if (lua_type(L, -1) != LUA_TSTRING || lua_objlen(L, -1) == 0)
            luaL_error(L, "%s: each of the constants needs a name, as in { Ring = Ring }", mount->module);
        lua_pushvalue(L, -1);
        lua_rawget(L, declared);
        if (!is_module_table(L, -1) && !lua_isfunction(L, -1))
            luaL_error(L, "%s: constants.%s: only the module's tables and functions need a name; remove it",
                       mount->module, lua_tostring(L, -2));
    }
    lua_newtable(L);
    lua_rawseti(L, naming.names, IN_SEVERAL);
    paths_walk(L, declared, "", give_name, &naming);
    if (naming.was != 0)
        take_was(L, &naming);
    if (vm_has_rule(vm_of(L), RULE_CONVERTED_LIKE_PLAIN))
        mount->contents_hash = hash_contents(L, mount, naming.names);
    mount->converts = mount->names_hash != 0;
    lua_pushvalue(L, declared);
    luaL_unref(L, LUA_REGISTRYINDEX, pristine_ref(L)); /* calls reach them through rows */
    lua_settop(L, top);
}

void constants_drop(lua_State *L, const struct vm_mount *mount)
{
    if (mount->names_ref == LUA_NOREF)
        return;
    lua_rawgeti(L, LUA_REGISTRYINDEX, mount->names_ref);
    for (lua_pushnil(L); lua_next(L, -2) != 0; lua_pop(L, 1))
        if (lua_istable(L, -1))
            value_set_class(L, lua_gettop(L), VALUE_NO_CLASS);
    lua_pop(L, 1);
    luaL_unref(L, LUA_REGISTRYINDEX, mount->names_ref);
    luaL_unref(L, LUA_REGISTRYINDEX, mount->module_ref);
}

/* --- changes --- */

/* Keeps the least name, because the order of the changed tables differs between nodes. `context` has the position of the names, and
 * that name is above them. */
static void note_changed(lua_State *L, void *context)
{
    const int names = *(const int *)context;
    lua_rawget(L, names);
    if (!lua_isnil(L, -1) && (lua_isnil(L, names + 1) || order_compare(L, lua_gettop(L), names + 1) < 0))
        lua_replace(L, names + 1);
}

static bool has_methods(lua_State *L, int table)
{
    bool found = false;
    for (lua_pushnil(L); lua_next(L, table) != 0; lua_pop(L, 1))
        found |= lua_isfunction(L, -1);
    return found;
}

/* Raises if the changed constant `name` lies in a table with methods that is a variable's initial value. `ctx.copy` alone would not do
 * there, because the copy would lack the methods of later versions. */
static void refuse_singleton(lua_State *L, const struct vm_mount *mount, const char *name)
{
    const int top = lua_gettop(L), singleton = top + 2, variables = top + 3;
    lua_pushlstring(L, name, measure_root(name));
    const char *root = lua_tostring(L, -1);
    lua_pushvalue(L, -1);
    constants_resolve(L, mount);
    module_push_field(L, mount, "vars");
    if (lua_istable(L, singleton) && lua_istable(L, variables) && has_methods(L, singleton) &&
        module_push_key_of(L, variables, singleton))
        luaL_error(L,
                   "the call has changed the constant %s, and that change would be lost; let the variable begin as "
                   "a copy: "
                   "init = function(ctx) ctx.state.%s = setmetatable(ctx.copy(%s), { __index = %s }) end",
                   name, lua_tostring(L, -1), root, root);
    lua_settop(L, top);
}

void constants_check(lua_State *L)
{
    for (const struct vm_mount *mount = vm_of(L)->entered; mount != NULL; mount = mount->next_entered) {
        if (mount->names_hash == 0)
            continue;
        int names = lua_gettop(L) + 1;
        luaL_checkstack(L, 16, "too deep");
        vm_push_ref(L, vm_of(L), mount->names_ref);
        lua_pushnil(L);
        pristine_each_changed(L, mount->pristine, note_changed, &names);
        if (!lua_isnil(L, -1) && mount->module_ref != LUA_NOREF)
            refuse_singleton(L, mount, lua_tostring(L, -1));
        if (!lua_isnil(L, -1))
            luaL_error(
                L,
                "the call has changed the constant %s, and that change would be lost; make it when the module "
                "loads, or keep "
                "what changes in a variable of ctx.state; if it is a row's starting value, store ctx.copy(%s)",
                lua_tostring(L, -1), lua_tostring(L, -1));
        lua_pop(L, 2);
    }
}

/* --- advice --- */

/* Adds the value at the top to the table at `variables`. Of two with one name, it keeps the wanted one, or else the older [-1, +0]. */
static void add_variable(lua_State *L, int variables, const char *name, int wanted)
{
    const int value = lua_gettop(L);
    lua_getfield(L, variables, name);
    if (lua_rawequal(L, value, wanted) ||
        (is_module_table(L, value) && strcmp(name, "_G") != 0 && !lua_rawequal(L, value + 1, wanted) &&
         (lua_isnil(L, value + 1) || order_compare(L, value, value + 1) < 0))) {
        lua_pushvalue(L, value);
        lua_setfield(L, variables, name);
    }
    lua_settop(L, value - 1);
}

const char *constants_push_variable(lua_State *L, const struct vm_mount *mount, int at)
{
    const int found = lua_gettop(L) + 1, variables = found + 1, reached = found + 2;
    luaL_checkstack(L, 16, "too deep");
    lua_pushnil(L);
    lua_newtable(L);
    if (mount->pristine != NULL) {
        uint64_t count = 0;
        pristine_push_reached(L, mount->pristine);
        for (lua_pushnil(L); lua_next(L, reached) != 0; lua_settop(L, reached + 1)) {
            const char *name;
            const bool is_lua = lua_isfunction(L, reached + 1) && !lua_iscfunction(L, reached + 1);
            for (int i = 1; is_lua && (name = lua_getupvalue(L, reached + 1, i)) != NULL; i++)
                add_variable(L, variables, name, at);
            count += lua_isfunction(L, reached + 1) || lua_istable(L, reached + 1);
        }
        budget_charge_more(L, 4 * count);
        paths_push_root(L, variables, at);
        lua_replace(L, found);
    }
    lua_settop(L, found);
    return lua_isnil(L, found) ? NULL : lua_tostring(L, found);
}

const char *constants_push_advice(lua_State *L, const struct vm_mount *mount, int at, bool is_metatable)
{
    const int advice = lua_gettop(L) + 1;
    const char *name = module_push_variable_of(L, mount, at, is_metatable);
    if (name != NULL)
        lua_pushfstring(L, "add constants = { %s = %s } to the service", name, name);
    else
        lua_pushfstring(L,
                        "keep it in a variable at the top of the file, and add that to `constants`; a table inside "
                        "a constant is declared "
                        "with it only under string and whole-number keys, by a path of up to %d bytes",
                        PATHS_BYTES_MAX);
    /* Both have the same length, because a caught message is charged by its bytes. */
    if (vm_has_rule(vm_of(L), RULE_CONSTANTS_OPTION_NAMED))
        lua_pushliteral(L, " (tidelock check --constants lists all)");
    else
        lua_pushliteral(L, " (tidelock check prints the whole line)");
    lua_concat(L, 2);
    lua_replace(L, advice);
    lua_settop(L, advice);
    return lua_tostring(L, advice);
}
