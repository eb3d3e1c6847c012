/* script/host/map.h - what the files of maps share. script/host/map_methods.h lists their methods. Private to script/. */
#ifndef SCRIPT_HOST_MAP_H
#define SCRIPT_HOST_MAP_H

#include "rows/deadlines.h"
#include "rows/host_rows.h"
#include "script/host/map_methods.h"
#include "script/host/row_upgrade.h"

#define MAP_TYPE     "tidelock.map"
#define INDEXED_TYPE "tidelock.indexed"

enum {
    MAP_CHARGE_ROW = 10,
    MAP_CHARGE_WRITE = 35, /* more for a row that is written (budget_charge_more) */
    MAP_CHARGE_USE = 15,   /* for each method (budget_charge_more): its row may be in no cache */
    MAP_CHARGE_SEEK = 20,  /* more where a range is looked up (budget_charge_more) */
    MAP_CHARGE_BYTES = 16,
    MAP_NAME_BYTES = 104,
    MAP_HEAD_BYTES = 80
};

struct map {
    uint8_t head_size;
    /* The keys of its rows begin with this: its number; of a policy's map, more (script/extension/policy.h) */
    uint8_t head[MAP_HEAD_BYTES];
    char name[MAP_NAME_BYTES];    /* "rows"; "kv.rows" for a format */
    uint64_t mount;               /* the number of its mount; 0: it has none */
    const struct vm_map *indexed; /* NULL: it has no indexes */
    const struct row_schema *row; /* NULL: its rows may be anything */
};

/* What a write of ctx.db does to the tables inside a row that ctx.state has open (script/host/row_merge.h). */
enum map_change {
    CHANGE_REPLACES, /* put, patch: those whose contents differ are replaced */
    CHANGE_IN_PLACE, /* add: all keep their places */
    CHANGE_EDITS     /* update, and patch of any Lua data: each goes where its copy has gone */
};

/* A method in use: for what it does, and for what its errors say. */
struct use {
    struct vm *vm;
    const struct map *map;
    const char *method;
    enum map_change change;
    const struct state_member
        *member; /* the use is through ctx.state (script/host/open_rows.h); NULL: through ctx.db */
    const struct graph
        *graph; /* how ctx.state converts the value; NULL: it does not, or the use is through ctx.db */
};

/* What maps tell script/host/open_rows.c, which builds on them. All but the last are called for ctx.db, while rows are open. */
struct map_hooks {
    void (*before_use)(lua_State *L, const struct map *map);
    void (*before_update)(lua_State *L, struct slice key); /* the copy for its function is at the top */
    void (*after_put)(lua_State *L, enum map_change change, int written); /* the key is in the vm's scratch */
    void (*after_remove)(struct vm *vm, struct slice key);                /* raises nothing */
    /* A loop is about to return this row. If ctx.state has changed it, stores it, renews the borrowed `key`, and returns true. */
    bool (*before_visit)(lua_State *L, struct slice *key);
    void (*end_filter)(lua_State *L, bool returned); /* false: an error may have ended the last one */
    void (*refuse_value)(lua_State *L, const struct state_member *member, struct slice key, const char *why);
};

/* Raises unless the map may be used now, and sets vm.rows_of. */
void map_check_access(lua_State *L, const struct use *use, bool writes);

/* The part of map_use for any call: raises, or sets vm.rows_of and stores what ctx.state has changed in the map. */
void map_check_use(lua_State *L, const char *method, bool writes, int arguments_max);

/* Whether the map is of the mount that runs, and no scope can forbid its use. Most uses are so, and need no map_check_access. */
static inline bool map_is_plainly_allowed(const struct vm *vm, const struct map *map, bool writes)
{
    return vm->frame.depth > 0 && vm->frame.mount != NULL && vm->frame.mount->number == map->mount &&
           vm->entry.client == 0 && !(writes && vm->frame.scopes != 0);
}

/* Whether the running code has a rule of its deploy for this map. Only the host's Lua uses the maps of tasks and flows. */
static inline bool map_has_rule(const struct vm *vm, const struct map *map, enum runtime_rule rule)
{
    return vm_code_has_rule(vm, rule) && map->name[0] != INTERNAL_MARK;
}

/* Begins a method: the map at 1, `method` for errors; raises if it may not run now, or has too many arguments. */
__attribute__((always_inline)) static inline struct use map_use(lua_State *L, const char *method, bool writes,
                                                                int arguments_max)
{
    struct vm *vm = vm_of(L);
    const struct map *map = stack_self(L);
    if (map != NULL && map_is_plainly_allowed(vm, map, writes) && vm->open_count == 0 &&
        lua_gettop(L) - 1 <= arguments_max)
        vm->rows_of = vm->frame.mount;
    else
        map_check_use(L, method, writes, arguments_max);
    vm_charge_more(L, vm, MAP_CHARGE_USE);
    return (struct use){.vm = vm, .map = map, .method = method};
}

/* The mount whose map it is: it says of which version rows are. ctx.call may have given the map to another service, which
 * may keep it. NULL: the module is gone that it belongs to. By the rules of 0.1.0, and for a map of no module, it is the
 * mount that runs. */
struct vm_mount *map_mount(const struct vm *vm, const struct map *map);

/* Raises "kv.lua:12: rows:put: ..." (lua_pushfstring's formats). Does not return. */
[[noreturn, gnu::cold]] int map_refuse(lua_State *L, const struct use *use, const char *format, ...);

/* Charges for one row of `bytes`. */
static inline void map_charge(lua_State *L, struct vm *vm, size_t bytes)
{
    vm_charge(L, vm, MAP_CHARGE_ROW + bytes / MAP_CHARGE_BYTES);
}

/* Encodes the key at `at` behind the map's number, into the vm's scratch; `what` is its name in errors. */
struct slice map_key(lua_State *L, const struct use *use, const char *what, int at);

enum key_end {
    END_CLOSED,
    END_OPEN_TEXT, /* a last element that is text lacks its end, so that longer texts begin with it */
    END_OPEN_LIST  /* a list may end with ctx.all, which is no element */
};

/* Appends the key at `at`, and returns how many elements it has. */
int map_append_key(lua_State *L, const struct use *use, const char *what, int at, struct buffer *key,
                   enum key_end end);

/* The bounds of all rows, and of a selector as map_choose takes it, except that text selects the keys that begin with it. */
void map_whole(const struct use *use, struct buffer *lo, struct buffer *hi);
bool map_is_whole(const struct use *use, const struct buffer *bounds);
void map_prefix(lua_State *L, const struct use *use, int at, struct buffer *lo, struct buffer *hi);

/* map_key.c: pushes a row's key without its map's head, which has `head_size` bytes: one element as itself, more as a
 * list [-0, +1]. */
void map_push_key(lua_State *L, struct slice key, size_t head_size);

/* To a format, a row says when it expires, after its value: pushes that, or nothing; returns how many [-0, +0 | +1]. */
int map_push_expires(lua_State *L, const struct vm *vm, uint64_t deadline_ms);

/* Encodes the value at `at` into the vm's scratch, with its deadline (DEADLINE_NEVER: none); at most row_bytes. */
void map_pack_value(lua_State *L, const struct use *use, int at, uint64_t deadline_ms, uint64_t row_bytes);

/* Puts the value at `at` under the key in the vm's scratch `key`, to be there until `deadline_ms`; `in_place`: the caller has
 * considered the row's deadline, and if that is the same, its row stays as it is. Otherwise RULE_EXPIRY_STATED refuses to drop one.
 * Returns whether row_check has replaced the value free of charge. */
bool map_put_value(lua_State *L, const struct use *use, int at, uint64_t deadline_ms, bool in_place);

/* Removes one row, and charges for its indexes. Returns whether the service could see it. */
bool map_remove(lua_State *L, const struct use *use, struct slice key);

/* The part of map_read_deadline for a method that was given options. */
uint64_t map_deadline_of_options(lua_State *L, const struct use *use, int at);

/* The deadline that the options at `at` ask for: { ttl = ms } or { expires = time }; DEADLINE_NEVER: no such option. */
static inline uint64_t map_read_deadline(lua_State *L, const struct use *use, int at)
{
    return lua_isnoneornil(L, at) ? DEADLINE_NEVER : map_deadline_of_options(L, use, at);
}

/* Raises if the options at `at` have another name than these; `all`: the same in words. */
void map_check_options(lua_State *L, const struct use *use, int at, const char *const *names, const char *all);

/* The one option `name` of the table at `at`, a number, which is left at the top [-0, +1]. */
double map_only_option(lua_State *L, const struct use *use, int at, const char *name);

#define MAP_DECLARE(name, ...) int map_##name(lua_State *L);
MAP_METHODS(MAP_DECLARE)

/* map_selector.c: whether the value at `at` is ctx.all; whether it is that or nil. */
bool map_is_all(lua_State *L, int at);
bool map_is_open(lua_State *L, int at);

/* Pushes ctx.all if the arguments end just before `at`, so that a nil there is one that the caller wrote. */
void map_default_to_all(lua_State *L, int at);

/* Whether the rules of edition 2 apply. They do not to the maps of tasks and flows, which only the host's Lua uses. */
bool map_is_strict(const struct use *use);

/* Under RULE_BOUNDS_OF_ONE_TYPE, raises if an element of the bounds at `lower` and `lower + 1` differs in type from the other bound's, or
 * from the field of the index. Each is a valid key, or open. `index` may be NULL. */
void map_check_bounds(lua_State *L, const struct use *use, const struct vm_index *index, int lower);

/* In edition 2, these raise if the value at `at` is nil, or is a selector that a nil may have widened. `is_prefix`: text would
 * select the keys that begin with it. */
void map_check_present(lua_State *L, const struct use *use, const char *what, int at);
void map_check_selector(lua_State *L, const struct use *use, const struct vm_index *index, int at, bool is_prefix);

/* map_type.c: makes a metatable `type` for userdata that are a struct map, with these methods; `missing` answers other names [-0,
 * +0]. */
void map_make_type(lua_State *L, const char *type, const luaL_Reg *functions, lua_CFunction missing);

/* Pushes a map of such a type [-0, +1]. */
void map_push_typed(lua_State *L, const char *type, uint32_t number, const char *name);

/* Pushes a map whose rows' keys begin with `head` [-0, +1]. */
void map_push_headed(lua_State *L, const char *type, struct slice head, const char *name);

/* map_iterator.c: two buffers for bounds, that Lua frees [-0, +1]. */
struct buffer *map_push_bounds(lua_State *L);
void map_iterator_setup(lua_State *L);

/* Begins a loop over the rows between the bounds, with the options at `options`; `index`: over the rows of its entries
 * between them; `repeats`: a row may have several of these. Returns 1: the iterator is pushed. */
int map_start_loop(lua_State *L, const struct use *use, struct buffer *bounds, int options,
                   const struct vm_index *index, bool repeats);

/* Refuses a sum in which not every number can be told. */
void map_check_sum(lua_State *L, const struct use *use, double was, double n);

/* The name of a field at `at`, which `what` is in errors; NULL: there is nil. Raises if it can be none. */
const char *map_field_name(lua_State *L, const struct use *use, int at, const char *what);

/* Makes of the table at the top the one inside it that the field is in, "address.city", and returns its name there; NULL:
 * there is none [-1, +1]. */
const char *map_enter_field(lua_State *L, const char *field);

/* index_read.c: the index that the value at `at` names; raises if the map has none of that name. */
const struct vm_index *map_find_index(lua_State *L, const struct use *use, int at);

/* Gives the bounds of the index's entries that the value at `at` chooses; without an index, of the map's rows. ctx.all or nil: all; a
 * key: those that begin with its elements; { from =, to = } and { prefix = }. True: a row may have several of them. */
bool map_choose(lua_State *L, const struct use *use, const struct vm_index *index, int at, struct buffer *lo,
                struct buffer *hi);

#endif
