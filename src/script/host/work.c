/* script/host/work.c - see script/host/work.h. Only the library gets the functions of `host`, so they trust its arguments. */
#include "script/host/work.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/embed.h"
#include "base/memory.h"
#include "script/host/map.h"
#include "script/host/state_limit.h"
#include "script/language/environment.h"
#include "script/language/errors.h"
#include "script/language/place.h"
#include "script/language/value.h"
#include "script/language/value_simple.h"
#include "script/module/pristine.h"
#include "script/module/require.h"
#include "wire/error.h"

enum {
    PAYLOAD_BYTES = 256 * 1024,
    PAYLOAD_DEPTH = VALUE_DEPTH_MAX - 4, /* it must still be a value inside the answers of take and list */
    CHARGE_TIMER = 100,
    CHARGE_KEY = 20
};

struct slice work_string(lua_State *L, int at)
{
    struct slice string;
    string.data = (const uint8_t *)luaL_checklstring(L, at, &string.size);
    return string;
}

static int push_number(lua_State *L, uint64_t number)
{
    lua_pushnumber(L, (double)number);
    return 1;
}

/* --- while the module loads ------------------------------------------------------------------------------------------- */

struct loading {
    struct vm_mount *mount;
    uint32_t (*map_number)(void *context, struct slice mount, struct slice map);
    void *context;
};

static const struct loading *loading_of(lua_State *L)
{
    CHECK(vm_of(L)->calls_open == 0);
    return lua_touserdata(L, lua_upvalueindex(1));
}

/* host.map(name) -> the internal map */
static int host_map(lua_State *L)
{
    const struct loading *loading = loading_of(L);
    struct vm_mount *mount = loading->mount;
    CHECK(mount->work_maps_count < WORK_MAPS_MAX);
    struct vm_map *map = &mount->maps[mount->maps_count + mount->work_maps_count++];
    snprintf(map->name, sizeof map->name, "%c%s", INTERNAL_MARK, luaL_checkstring(L, 1));
    map->number = loading->map_number(loading->context, slice_text(mount->name), slice_text(map->name));
    map_push_declared(L, mount, map);
    return 1;
}

/* host.on(name, f): registers an internal timer, or a function that C calls. */
static int host_on(lua_State *L)
{
    struct vm_mount *mount = loading_of(L)->mount;
    struct vm_timer hook = {0};
    snprintf(hook.name, sizeof hook.name, "%c%s", INTERNAL_MARK, luaL_checkstring(L, 1));
    hook.ref = luaL_ref(L, LUA_REGISTRYINDEX);
    mount->work = mem_realloc(mount->work, (mount->work_count + 1) * sizeof *mount->work);
    mount->work[mount->work_count++] = hook;
    return 0;
}

static int add_function(lua_State *L, enum vm_kind kind)
{
    struct vm_mount *mount = loading_of(L)->mount;
    struct vm_function function = {.kind = kind, .mount = mount, .internal = true};
    struct buffer why = {0};
    function.name_size =
        (size_t)snprintf(function.name, sizeof function.name, "%s.%s", mount->name, luaL_checkstring(L, 1));
    function.ref = luaL_ref(L, LUA_REGISTRYINDEX);
    CHECK(args_parse(work_string(L, 2), RUNTIME_NEWEST, &function.args, &why) == STATUS_OK);
    vm_function_add(vm_of(L), memcpy(mem_alloc(sizeof function), &function, sizeof function));
    return 0;
}

/* host.command(name, args, f). If f returns a string, that is its packed answer. */
static int host_command(lua_State *L)
{
    return add_function(L, VM_COMMAND);
}

/* host.query(name, args, f) */
static int host_query(lua_State *L)
{
    return add_function(L, VM_QUERY);
}

/* host.keep(f): the library will call this function of the service, so its writes to the module must be undone. */
static int host_keep(lua_State *L)
{
    lua_settop(L, 1);
    luaL_unref(L, LUA_REGISTRYINDEX, pristine_ref(L));
    return 0;
}

/* --- during a call ---------------------------------------------------------------------------------------------------- */

/* host.at(time, name, ...) -> the id of the internal timer */
static int host_at(lua_State *L)
{
    struct vm *vm = vm_of(L);
    const uint64_t deadline_ms = (uint64_t)luaL_checknumber(L, 1);
    const struct slice name = work_string(L, 2);
    char marked[sizeof vm->current->work->name] = {INTERNAL_MARK};
    CHECK(name.size < sizeof marked);
    memcpy(marked + 1, name.data, name.size);
    buffer_clear(&vm->value);
    pack_text(&vm->value, slice_text(vm->current->name));
    pack_text(&vm->value, slice_make(marked, name.size + 1));
    pack_array(&vm->value, (uint32_t)lua_gettop(L) - 2);
    for (int at = 3; at <= lua_gettop(L); at++)
        if (value_pack(L, at, &vm->value) != NULL)
            return lua_error(L);
    if (deadline_ms >= DEADLINE_TIME_MAX)
        fail(L, "SCRIPT_ERROR", "the duration is too long");
    budget_charge(L, CHARGE_TIMER + vm->value.size / MAP_CHARGE_BYTES);
    const struct slice what = buffer_slice(&vm->value);
    return push_number(L, vm->arm_timer != NULL ? vm->arm_timer(vm->arm_context, deadline_ms, what)
                                                : deadline_arm_timer(vm->tree, deadline_ms, what));
}

/* host.cancel(time, id) */
static int host_cancel(lua_State *L)
{
    const struct deadline due = {DEADLINE_TIMER, (uint64_t)luaL_checknumber(L, 1),
                                 (uint64_t)luaL_checknumber(L, 2)};
    budget_charge(L, CHARGE_TIMER);
    (void)deadline_drop(vm_of(L)->tree, &due);
    return 0;
}

static int host_now(lua_State *L)
{
    return push_number(L, vm_now_ms(L));
}

/* host.fail(code, message): raises the error at the service's line. */
static int host_fail(lua_State *L)
{
    return fail(L, luaL_checkstring(L, 1), "%s", luaL_checkstring(L, 2));
}

/* host.admit(): refuses new work if the state is full. Internal maps do not check this, so that open work can end. */
static int host_admit(lua_State *L)
{
    struct vm *vm = vm_of(L);
    if (vm->limits.quota > 0 && tree_user_bytes(vm->tree) > vm->limits.quota)
        fail(L, "QUOTA", "with this work the state would have %.0f bytes; the quota is %.0f",
             (double)tree_user_bytes(vm->tree), (double)vm->limits.quota);
    state_limit_check(L, vm);
    return 0;
}

/* host.pack(value, what) -> its MessagePack. `what` names the value in errors. */
static int host_pack(lua_State *L)
{
    struct vm *vm = vm_of(L);
    const char *what = luaL_checkstring(L, 2);
    size_t size = 0;
    if (vm->test_hooks != NULL)
        vm->test_hooks->note_use(L, 1);
    buffer_clear(&vm->value);
    const char *why = value_pack_quickly(L, vm, 1, &vm->value, PAYLOAD_BYTES, &size);
    if (why != NULL)
        fail(L, "SCRIPT_ERROR", "%s: %s", what, why);
    if (size > PAYLOAD_BYTES)
        fail(L, "TOO_LARGE", "%s has %zu bytes, and the limit is %d; store it elsewhere and pass its key", what,
             size, PAYLOAD_BYTES);
    struct pack_reader reader = pack_reader_make(buffer_slice(&vm->value));
    if (size > PAYLOAD_DEPTH && pack_skip(&reader, PAYLOAD_DEPTH, NULL) != STATUS_OK)
        fail(L, "TOO_LARGE", "%s is nested deeper than %d levels", what, PAYLOAD_DEPTH);
    vm_charge(L, vm, size / MAP_CHARGE_BYTES);
    lua_pushlstring(L, (const char *)vm->value.data, size);
    return 1;
}

static int host_unpack(lua_State *L)
{
    const struct slice packed = work_string(L, 1);
    budget_charge(L, packed.size / MAP_CHARGE_BYTES);
    value_push_row(L, packed);
    return 1;
}

/* host.key(salt) -> a UUID. The seed stands for the cluster and the entry. The time separates a cluster from a copy of its files. */
static int host_key_of(lua_State *L)
{
    const struct vm *vm = vm_of(L);
    struct slice salt = {0};
    const uint64_t number = lua_type(L, 1) == LUA_TNUMBER ? (uint64_t)lua_tonumber(L, 1) : 0;
    if (number == 0)
        salt = work_string(L, 1);
    const uint64_t parts[] = {vm->entry.seed, vm->entry.index, vm->entry.now_ms,
                              hash64(vm->current->name, strlen(vm->current->name)),
                              number > 0 ? number : hash64(salt.data, salt.size)};
    budget_charge(L, CHARGE_KEY);
    ctx_push_uuid(L, hash128(parts, sizeof parts, 0));
    return 1;
}

/* host.restored() -> a number that identifies the last restore, or nil if there was none since the service has had tasks or flows
 * (machine_hold_work). A query reads it from its view. */
static int host_restored(lua_State *L)
{
    struct vm *vm = vm_of(L);
    struct slice value;
    uint64_t deadline_ms = 0;
    host_key(&vm->key, HOST_COUNTERS, slice_text("restored"), (struct slice){0});
    map_charge(L, vm, 0);
    if (!rows_get(&vm->rows, buffer_slice(&vm->key), &value, &deadline_ms))
        return 0;
    value_push_row(L, value);
    return lua_tonumber(L, -1) > vm->current->maps[vm->current->maps_count].number;
}

/* host.limits() -> the limits answer_bytes and budget, by which the library sizes its portions. */
static int host_limits(lua_State *L)
{
    return push_number(L, vm_of(L)->limits.answer_bytes) + push_number(L, vm_of(L)->limits.budget);
}

/* --- flows ------------------------------------------------------------------------------------------------------------ */

/* host.replay(f, ...) -> true and the results of f, false and its error, or nothing if it was suspended. f has no time or
 * random numbers. It has no ctx either, so there are no changes to undo. */
static int host_replay(lua_State *L)
{
    struct vm *vm = vm_of(L);
    vm_push_ref(L, vm, vm->pcall_handler_ref);
    lua_insert(L, 1);
    vm->replaying = true;
    const int status = lua_pcall(L, lua_gettop(L) - 2, LUA_MULTRET, 1);
    vm->replaying = false;
    if (vm->budget.fault == BUDGET_STOPPED) {
        vm->budget.fault = BUDGET_OK;
        return 0;
    }
    if (status == LUA_ERRERR)
        budget_end_stack(L);
    if (status == LUA_ERRMEM)
        budget_out_of_memory(L);
    budget_rethrow(L);
    lua_pushboolean(L, status == 0);
    lua_replace(L, 1);
    return lua_gettop(L);
}

/* host.suspend(): unwinds to host.replay. The service's pcall and xpcall pass on every fault of the budget, so they
 * cannot catch it. budget_stop would also reset the count hook, which the rest of the call needs. */
static int host_suspend(lua_State *L)
{
    struct vm *vm = vm_of(L);
    CHECK(vm->replaying);
    budget_rethrow(L);
    vm->budget.fault = BUDGET_STOPPED;
    lua_pushnil(L);
    return lua_error(L);
}

/* host.step([name]) -> the name that this timer, or the one whose failure is handled, has last passed, or nil. No rollback undoes it. */
static int host_step(lua_State *L)
{
    struct vm_mount *mount = vm_of(L)->current;
    if (lua_gettop(L) > 0)
        snprintf(mount->work_step, sizeof mount->work_step, "%s", luaL_checkstring(L, 1));
    lua_pushstring(L, mount->work_step[0] != 0 ? mount->work_step : NULL);
    return 1;
}

/* host.is_refusal(code) -> whether a service may refuse with this code, unlike one for a bug or a lack of resources */
static int host_is_refusal(lua_State *L)
{
    const struct slice code = work_string(L, 1);
    lua_pushboolean(L, error_code_of_service((const char *)code.data, code.size));
    return 1;
}

/* host.derive_key(string) -> a UUID that depends on the string alone */
static int host_derive_key(lua_State *L)
{
    const struct slice string = work_string(L, 1);
    budget_charge(L, CHARGE_KEY);
    ctx_push_uuid(L, hash128(string.data, string.size, 0));
    return 1;
}

/* host.traceparent() -> the trace context of the running call, or nil */
static int host_traceparent(lua_State *L)
{
    const struct slice context = vm_of(L)->entry.traceparent;
    context.size > 0 ? lua_pushlstring(L, (const char *)context.data, context.size) : lua_pushnil(L);
    return 1;
}

/* host.continue_trace(traceparent): makes it the context of the running timer. */
static int host_continue_trace(lua_State *L)
{
    struct vm *vm = vm_of(L);
    const struct slice context = work_string(L, 1);
    if (context.size == sizeof vm->traceparent)
        vm->entry.traceparent = slice_make(memcpy(vm->traceparent, context.data, context.size), context.size);
    return 0;
}

/* --- loading ---------------------------------------------------------------------------------------------------------- */

static const luaL_Reg host_functions[] = {{"map", host_map},
                                          {"on", host_on},
                                          {"command", host_command},
                                          {"query", host_query},
                                          {"keep", host_keep},
                                          {"at", host_at},
                                          {"cancel", host_cancel},
                                          {"now", host_now},
                                          {"fail", host_fail},
                                          {"admit", host_admit},
                                          {"pack", host_pack},
                                          {"unpack", host_unpack},
                                          {"key", host_key_of},
                                          {"restored", host_restored},
                                          {"limits", host_limits},
                                          {"replay", host_replay},
                                          {"suspend", host_suspend},
                                          {"step", host_step},
                                          {"is_refusal", host_is_refusal},
                                          {"derive_key", host_derive_key},
                                          {"traceparent", host_traceparent},
                                          {"continue_trace", host_continue_trace},
                                          {NULL, NULL}};

static bool declares(lua_State *L, int module, const char *field)
{
    lua_pushstring(L, field);
    lua_rawget(L, module);
    const bool there = !lua_isnil(L, -1);
    lua_pop(L, 1);
    return there;
}

static void push_file(lua_State *L, int env, const char *path)
{
    const struct embed_file *file = embed_files;
    while (file->path != NULL && strcmp(file->path, path) != 0)
        file++;
    CHECK(file->path != NULL);
    require_compile(L, env, slice_make(file->data, file->size), PLACE_INTERNAL);
}

void work_load(lua_State *L, struct vm_mount *mount, int module,
               uint32_t (*map_number)(void *context, struct slice mount, struct slice map), void *context)
{
    struct loading loading = {mount, map_number, context};
    if (!declares(L, module, "tasks") && !declares(L, module, "flows"))
        return;
    if (!runtime_ordinary(L))
        luaL_error(L, "tasks and flows need runtime 3");
    const int env = lua_gettop(L) + 1;
    const int host = env + 1;
    environment_push(L); /* its own globals, which the service cannot change */
    lua_newtable(L);
    lua_pushlightuserdata(L, &loading);
    luaL_setfuncs(L, host_functions, 1);
    luaL_setfuncs(L, task_row_functions, 0);
    lua_pushnumber(L, mount->version);
    lua_setfield(L, host, "version");
    environment_get(L, module - 1, ENVIRONMENT_MAIN);
    lua_setfield(L, host, "main");
    push_file(L, env, "src/script/work/flows.lua");
    lua_pushvalue(L, host);
    lua_pushvalue(L, module);
    push_file(L, env, "src/script/work/tasks.lua");
    lua_pushvalue(L, host);
    lua_pushvalue(L, module);
    lua_call(L, 2, 1);
    lua_call(L, 3, 0);
    lua_settop(L, env - 1);
}
