/* script/host/vm_private.h - a vm's mounts, and the functions that the files of host/ share. Private to script/. */
#ifndef SCRIPT_HOST_VM_PRIVATE_H
#define SCRIPT_HOST_VM_PRIVATE_H

#include <lauxlib.h>
#include <lua.h>

#include "script/old/ctx_reading.h"
#include "script/host/vm.h"
#include "script/language/collector.h"
#include "script/language/lua_state.h"
#include "script/language/test_hooks.h"
#include "script/module/args.h"
#include "script/module/compile.h"
#include "script/module/edition.h"
#include "script/module/result_schema.h"
#include "script/module/schedule.h"
#include "script/module/time_zones.h"

/* A command or query. */
struct vm_function {
    char name[VM_NAME_MAX]; /* "kv.set" */
    size_t name_size;
    enum vm_kind kind;
    int ref;                       /* of the Lua function, in the registry */
    struct args *args;             /* NULL: not declared */
    struct result_schema *returns; /* NULL: not declared */
    struct buffer help;
    struct buffer webhook; /* see webhook_read; empty: it is none */
    struct user_rule rule;
    bool demands_session;
    bool internal; /* of tasks and flows: only clients can call it, and no interface lists it */
    struct vm_mount *mount;
};

/* The ctx that a mount's functions are given (script/host/ctx_life.c). */
struct vm_ctx {
    int ref;         /* the latest one, in the registry */
    int meta_ref;    /* its metatable */
    uint64_t serial; /* script/old/ctx_reading.c; always 0 from runtime 5 on */
};

/* A function of the module's timers. */
struct vm_timer {
    char name[64];
    int ref;
    bool repeats;   /* as `schedule` says */
    bool takes_due; /* then it is called with the time that it was due */
    struct schedule schedule;
};

/* A task that declares its input or its result. */
struct vm_task {
    char name[64];
    struct result_schema *input, *result; /* NULL: not declared */
    bool simulates;
};

struct vm_index;

/* A map of the module: on_expire is told of its rows. */
struct vm_map {
    char name[64];
    char was[64]; /* its former name; "": none */
    uint32_t number;
    struct vm_index *indexes; /* script/host/index.h */
    size_t indexes_count;
    struct row_schema *row; /* script/module/row_schema.h; NULL: its rows may be anything */
    bool unchecked;         /* vm_set_unchecked */
};

/* A function of the table `migrate`. */
struct vm_migration {
    uint32_t version;
    int ref;
};

struct vm_mount {
    uint64_t number; /* no other one of this vm has it, nor had it */
    char name[64];
    char module[64];
    double version;
    enum edition edition;
    bool retries_on_deploy;
    struct hash128 hash;
    struct vm_ctx ctx[2];      /* of commands; of queries */
    uint64_t ctx_known_in;     /* the serial of the call in which script/old/ctx_reading.c last had their history */
    enum module_holds holds;   /* compile_check_loaded */
    struct pristine *pristine; /* script/module/pristine.h; NULL before runtime 3 */
    struct vm_mount *next_entered;
    bool entered;   /* it is in the list vm.entered */
    bool by_layout; /* it was loaded by the first rules: `#` is LuaJIT's own in it (script/language/length.h) */
    size_t longest_text;    /* bytes of the longest that it may keep */
    int hooks[HOOKS];       /* references; LUA_NOREF: the module lacks the hook */
    int hold_ref;           /* what calls the invariant in tools/test/sim_hooks.c; LUA_NOREF until it is needed */
    int state_ref;          /* ctx.state; LUA_NOREF before runtime 4 */
    int variables_ref;      /* stores the variables that have no row; LUA_NOREF: it declares none */
    int names_ref;          /* script/host/constants.h; LUA_NOREF before runtime 5 */
    int module_ref;         /* script/host/module_variables.h; LUA_NOREF before runtime 6 */
    uint64_t names_hash;    /* of the names of its constants; 0: it has none */
    uint64_t contents_hash; /* of the fields of its constants; 0 before runtime 6 */
    uint64_t deployed_in;   /* vm_set_deployed_in */
    bool converts;          /* ctx.db stores any Lua data: it has constants, or see graph_note_met */
    bool has_classes;       /* `classes` names a map or a variable */
    /* The version of rows without a mark (script/host/row_upgrade.h); 0: all rows are of this mount's version. */
    uint64_t upgrade_base;
    bool filling;                    /* vm_set_filling */
    bool busy;                       /* migrate has not come to its end */
    struct vm_migration *migrations; /* by ascending version */
    size_t migrations_count;
    struct time_zones time_zones;
    struct hash128 code_hash; /* time_zones_code_hash, if it has time zones */
    struct vm_timer *timers;
    size_t timers_count;
    struct vm_map *maps;
    size_t maps_count;
    size_t work_maps_count; /* internal maps, which follow the module's own in `maps` (script/host/work.h) */
    struct vm_timer *work;  /* internal timers and hooks; NULL: the module has neither tasks nor flows */
    size_t work_count;
    struct vm_task *typed_tasks; /* by name */
    size_t typed_tasks_count;
    uint32_t
        tasks_map; /* the numbers of the maps whose rows reserve space (script/host/state_limit.h); 0: none do */
    uint32_t flows_map;
    uint32_t steps_map, signals_map; /* with flows_map, those whose rows make up a flow (rows/flow_histories.h) */
    char work_step
        [104]; /* host.step: the step that the last internal timer has begun, for the hook that follows its failure */
    struct buffer error_codes; /* error_codes_pack */
    struct vm_mount *next;
};

/* As vm_set_deployed_in, also for the mount of a policy. */
void vm_mount_set_deployed_in(struct vm_mount *mount, uint64_t runtime);

/* Whether the module whose function runs has edition 2. */
static inline bool vm_runs_edition_2(const struct vm *vm)
{
    return vm->frame.mount != NULL && vm->frame.mount->edition >= EDITION_2;
}

/* Whether the module whose function runs was deployed under this rule. Stored code is part of a user's data, so a rule that could
 * surprise it waits for its next deploy (machine/code/deployed_runtime.h). */
static inline bool vm_code_has_rule(const struct vm *vm, enum runtime_rule rule)
{
    return vm->frame.mount != NULL && runtime_has(vm->frame.mount->deployed_in, rule);
}

/* Whether a duration is so long that it must be a date. Only edition 2 refuses that: a correct program may write 100 years for
 * "never", and an open flow replays the durations that it has used. */
static inline bool vm_is_date(const struct vm *vm, double duration_ms)
{
    return duration_ms > 1e12 && vm_runs_edition_2(vm);
}

/* --- vm.c: for a state that runs a format, a policy or a script of the simulator in place of services ------------------------- */

void vm_show_expired_rows(struct vm *vm);
void vm_set_declare_rules(struct vm *vm, uint64_t rules);

/* Gives random numbers and a time to code that runs outside any entry. */
void vm_set_idle_entry(struct vm *vm, uint64_t seed, uint64_t now_ms);

/* For a caller that runs a Lua function by itself, without vm_call. */
void vm_set_frame(struct vm *vm, struct frame frame);

/* --- mounted.c: mounts ------------------------------------------------------------------------------------------------------ */

/* A command or query by "mount.name". NULL, here and below: not found. */
void vm_function_free(struct vm_function *function);
struct vm_function *vm_function_find(struct vm *vm, struct slice name);

/* A mount by its name; the mount of "mount.name" if it dispatches itself. */
struct vm_mount *vm_mount_find(const struct vm *vm, struct slice name);
struct vm_mount *vm_mount_raw(const struct vm *vm, struct slice name);

/* Call it when a mount has come or gone: from here on entries are charged by the texts that the others may keep
 * (vm.kept_text). */
void vm_note_texts(struct vm *vm);

struct vm_timer *vm_timer_find(const struct vm_mount *mount, struct slice name);

/* Adds a function under its name. The vm frees it. */
void vm_function_add(struct vm *vm, struct vm_function *function);

/* Frees a mount that is in no list, of a state that has ended. */
void vm_mount_free(struct vm_mount *mount);

/* As result_schema_parse, with the row that a lone "@" names, if the mount has it. NULL: invalid. */
struct result_schema *vm_parse_result(const struct vm_mount *mount, struct slice text, enum result_use use,
                                      struct type_scope scope, struct buffer *why);

/* mount.c: from runtime 3 on, copies the module that bundle_load has loaded, once its functions have pristine_ref. */
void vm_take_pristine(lua_State *L, struct vm_mount *mount);

/* A version that is not mounted: one that is being replaced, or that waits. */
struct vm_aside {
    struct vm_mount *mount;
    struct vm_function **functions;
    size_t count;
};

static inline struct vm_mount *vm_waiting_mount(const struct vm *vm)
{
    return vm->waiting != NULL ? vm->waiting->mount : NULL;
}

/* A mount by its name; "": the version that waits. */
struct vm_mount *vm_mount_or_waiting(const struct vm *vm, struct slice name);

/* The sentence for a call of a mount that is busy: `text` gets at most `size` bytes, zero-terminated. */
void vm_say_busy(const struct vm_mount *mount, char *text, size_t size);

/* --- vm.c: calls ------------------------------------------------------------------------------------------------------------------ */

/* vm_savepoint, for what every command does. */
static inline struct vm_mark vm_mark_of(const struct vm *vm)
{
    return (struct vm_mark){
        .rows = tree_savepoint(vm->tree), .events_bytes = vm->events.size, .events = vm->events_count};
}

/* Calls the function `ref`, pushed at `function` with the arguments above it, in mount `mount`; leaves one result.
 * Raises what it raises. */
void vm_enter(lua_State *L, int function, int ref, struct vm_mount *mount, bool querying);

/* Calls the function `ref` of a mount with ctx alone, as vm_call calls a query. */
enum vm_outcome vm_run(struct vm *vm, struct vm_mount *mount, int ref, struct buffer *result);

/* Notes that code of the mount is about to run, so that vm_end_call restores its module. */
static inline void vm_note_entered(struct vm *vm, struct vm_mount *mount)
{
    if (mount->holds != HOLDS_RESTORED || mount->entered)
        return;
    mount->entered = true;
    mount->next_entered = vm->entered;
    vm->entered = mount;
}

/* Discards all that a call or a load has left, so that the next call finds the same on every replica. */
void vm_end_call(struct vm *vm);

/* Notes that the call parks for lack of memory. */
void vm_starve(struct vm *vm);

/* Calls the function `ref` of a mount's module with a MessagePack list of arguments. LUA_NOREF: the answer is nil. */
enum vm_outcome vm_run_hook(struct vm *vm, struct vm_mount *mount, int ref, struct slice args,
                            struct buffer *result);

/* --- maps: map.c, map_key.c, map_iterator.c ------------------------------------------------------------------------------------- */

/* Prepares a state. */
void map_setup(lua_State *L);

/* Gives all maps the methods of vm.runtime. Raises nothing. */
void map_offer_methods(struct vm *vm);

/* Pushes a map [-0, +1]; one of the mount's own, with its indexes. */
void map_push(lua_State *L, uint32_t number, const char *name);
void map_push_declared(lua_State *L, const struct vm_mount *mount, const struct vm_map *map);

/* Ends the loops that began after `mark`, or all. */
void map_close_loops(struct vm *vm, tree_mark mark, bool all);

/* Releases the call's latest `where`, which would keep its upvalues and its module alive. Raises nothing. */
void map_drop_where(struct vm *vm);

/* --- ctx: ctx.c, ctx_life.c, ctx_timer.c, ctx_event.c --------------------------------------------------------------------------- */

/* Prepares a state. */
void ctx_setup(lua_State *L);

/* Prepares a mount's ctx; its maps' table is at the top. `state_ref`: as in struct vm_mount [-0, +0]. */
void ctx_make(lua_State *L, struct vm_ctx *ctx, bool query, int state_ref);

/* Pushes a new table for ctx->ref [-0, +1]. */
void ctx_push_new(lua_State *L, const struct vm_ctx *ctx);

/* Makes a ctx refuse everything, by ctx_refuse_ended [-0, +0]. */
void ctx_end(lua_State *L, const struct vm_ctx *ctx);
int ctx_refuse_ended(lua_State *L);

/* Under old runtimes: prepares the first use of a ctx in this entry, which may end others [-0, +0]. */
void ctx_renew(lua_State *L, struct vm_mount *mount, bool query);

/* Pushes the ctx of the entry in progress [-0, +1]. */
static inline void ctx_push(lua_State *L, struct vm_mount *mount, bool query)
{
    const struct vm *vm = vm_of(L);
    const struct vm_ctx *ctx = &mount->ctx[query];
    if ((mount->holds > HOLDS_RESTORED || vm->ctx_reading != CTX_LASTS) && ctx->serial != vm->serial)
        ctx_renew(L, mount, query);
    vm_push_ref(L, vm, ctx->ref);
}

/* ctx_reach.c: raises DENIED unless the running code, and all code that has called it, may call this name. `function`: what has
 * the name; NULL: nothing. */
void ctx_check_reach(lua_State *L, struct slice name, const struct vm_function *function);

/* ctx_reach.c: if `from` is another service and its reach is limited, replaces its answer or error at the top with a plain copy. A
 * function or metamethod in it would run as the current service, with that service's reach, timers and events. It also copies if
 * `from` has open rows, which only that service may change. Returns NULL, or why
 * it is not a value, which is then pushed [-0, +0 | +1]. */
const char *ctx_copy_from_limited(lua_State *L, const struct vm_mount *from);

/* Pushes a version 4 UUID made of these bits [-0, +1]. */
void ctx_push_uuid(lua_State *L, struct hash128 bits);

/* The sandbox's pcall, xpcall and print. */
int ctx_pcall(lua_State *L);
int ctx_xpcall(lua_State *L);
int ctx_print(lua_State *L);

/* Replaces the tables of a module in the value at the top with copies, except the constants of `mount` [-0, +0]. */
void module_copy_tables(lua_State *L, const struct vm_mount *mount);

/* Turns the error value at the top into {code, message, data} appended to `out` [-1, +0]. */
void ctx_pack_error(lua_State *L, struct buffer *out);

#endif
