/* script/host/ctx_timer.c - ctx.at, ctx.after, ctx.cancel: a timer of the module fires at a moment of cluster time, as
 * a log entry (machine/apply/due.h). Private to script/.
 */
#include <math.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "rows/deadlines.h"
#include "rows/failed_rows.h"
#include "rows/host_rows.h"
#include "script/host/state_limit.h"
#include "script/language/errors.h"
#include "script/language/value.h"
#include "script/host/ctx.h"
#include "script/host/work.h"
#include "wire/pack.h"

enum { CHARGE_ARM = 200, CHARGE_BYTES = 16, TIMERS_NAMED = 300 };

/* Raises an error that names the timers that there are. */
static int refuse_name(lua_State *L, const char *function, const struct vm_mount *mount)
{
    char there[TIMERS_NAMED] = "";
    size_t size = 0;
    for (size_t i = 0; i < mount->timers_count && size < sizeof there; i++)
        size += (size_t)snprintf(there + size, sizeof there - size, " %s", mount->timers[i].name);
    if (lua_type(L, 2) != LUA_TSTRING)
        return luaL_error(L, "ctx.%s: the timer must be the name of a function in the module's timers, got %s",
                          function, luaL_typename(L, 2));
    if (mount->timers_count == 0)
        return luaL_error(L, "ctx.%s: there is no timer '%s'; the module has no timers", function,
                          lua_tostring(L, 2));
    return luaL_error(L, "ctx.%s: there is no timer '%s'; there are%s", function, lua_tostring(L, 2), there);
}

/* 10^12 ms is 31 years, or a date in 2001. As seconds, 10^8 to 10^11 are the years 1973 to 5138. */
static const double date_ms_min = 1e12, date_seconds_min = 1e8, date_seconds_max = 1e11;

/* The number of milliseconds at 1. */
static double read_ms(lua_State *L, const char *function, const char *what)
{
    double ms = lua_type(L, 1) == LUA_TNUMBER ? lua_tonumber(L, 1) : -1;
    if (!(ms >= 0 && ms == floor(ms) && ms < (double)DEADLINE_TIME_MAX))
        luaL_error(L, "ctx.%s: %s must be a whole number of milliseconds from 0, got %s", function, what,
                   lua_type(L, 1) == LUA_TNUMBER ? lua_tostring(L, 1) : luaL_typename(L, 1));
    return ms;
}

/* Encodes the arguments from 3 on behind the timer's names, into the vm's scratch. */
static void pack_what(lua_State *L, struct vm *vm, const char *function, struct slice name)
{
    int count = lua_gettop(L) - 2;
    buffer_clear(&vm->value);
    pack_text(&vm->value, slice_text(vm->frame.mount->name));
    pack_text(&vm->value, name);
    size_t used = vm->value.size;
    pack_array(&vm->value, (uint32_t)count);
    used = vm->value.size - used;
    for (int i = 0; i < count; i++) {
        if (vm->test_hooks != NULL)
            vm->test_hooks->note_use(L, 3 + i);
        size_t size = 0;
        const size_t most =
            vm->limits.timer_bytes - (used < vm->limits.timer_bytes ? used : vm->limits.timer_bytes);
        const char *why = value_pack_within(L, 3 + i, &vm->value, most, &size);
        if (why != NULL)
            luaL_error(L, "ctx.%s: argument %d of %s: %s", function, i + 1, lua_tostring(L, 2), why);
        if (vm->test_hooks != NULL)
            vm->test_hooks->note_payload(L, 3 + i);
        used += size;
    }
    if (used > vm->limits.timer_bytes)
        fail(L, "TOO_LARGE", "ctx.%s: arguments of %zu bytes, and a timer takes at most %.0f%s", function, used,
             (double)vm->limits.timer_bytes, fail_limit(L, "timer_bytes", 0));
}

static int arm(lua_State *L, const char *function, double deadline_ms)
{
    struct vm *vm = vm_of(L);
    struct slice name = {0};
    if (lua_type(L, 2) == LUA_TSTRING)
        name.data = (const uint8_t *)lua_tolstring(L, 2, &name.size);
    const struct vm_timer *timer = name.data != NULL ? vm_timer_find(vm->frame.mount, name) : NULL;
    if (timer == NULL)
        return refuse_name(L, function, vm->frame.mount);
    if (deadline_ms >= (double)DEADLINE_TIME_MAX)
        return luaL_error(L, "ctx.%s: there is no such time", function);
    if (timer->takes_due && lua_gettop(L) == 2)
        lua_pushnumber(L, deadline_ms); /* as if its schedule had armed it */
    pack_what(L, vm, function, name);
    budget_charge(L, CHARGE_ARM + vm->value.size / CHARGE_BYTES);
    if (deadline_count_own_timers(vm->tree) >= vm->limits.timers)
        return fail(L, "QUOTA", "ctx.%s: %.0f timers wait, and the limit is as many%s", function,
                    (double)vm->limits.timers, fail_limit(L, "timers", 0));
    const struct slice what = buffer_slice(&vm->value);
    const uint64_t id = vm->upcalls.arm_timer != NULL
                            ? vm->upcalls.arm_timer(vm->upcalls.arm_context, (uint64_t)deadline_ms, what)
                            : deadline_arm_timer(vm->tree, (uint64_t)deadline_ms, what);
    state_limit_check(L, vm, STATE_ROWS);
    lua_pushnumber(L, (double)id);
    return 1;
}

/* ctx.at(time, timer, ...): a time that has passed is now. */
int ctx_at(lua_State *L)
{
    double now_ms = (double)vm_of(L)->entry.now_ms;
    double ms = read_ms(L, "at", "the time");
    if (ms >= date_seconds_min && ms < date_seconds_max && now_ms > date_ms_min &&
        vm_has_rule(vm_of(L), RULE_PLAUSIBLE_TIMES))
        return luaL_error(
            L, "ctx.at: the time is in milliseconds since 1970, and %s is in seconds; multiply it by 1000",
            lua_tostring(L, 1));
    return arm(L, "at", ms > now_ms ? ms : now_ms);
}

/* ctx.after(ms, timer, ...) */
int ctx_after(lua_State *L)
{
    double now_ms = (double)vm_of(L)->entry.now_ms;
    double ms = read_ms(L, "after", "the time");
    if (vm_is_date(vm_of(L), ms))
        return luaL_error(L, "ctx.after: a delay of %s ms is over 31 years; for a date, use ctx.at",
                          lua_tostring(L, 1));
    return arm(L, "after", now_ms + ms);
}

uint64_t vm_failed_timers_cancelled(const struct vm *vm)
{
    return vm->failed_timers_cancelled;
}

/* Discards a failed timer, so that no retry runs what the service has cancelled. The row's first byte is its kind. */
static bool cancel_failed(struct vm *vm, uint64_t id)
{
    struct slice row;
    const struct slice mount = slice_text(vm->frame.mount->name);
    host_key_failed_timer(&vm->key, mount, id);
    const struct slice key = buffer_slice(&vm->key);
    const bool found = tree_get(vm->tree, key, &row) && row.data[0] == DEADLINE_TIMER &&
                       failed_rows_remove(vm->tree, mount, id, &row);
    vm->failed_timers_cancelled += found;
    return found;
}

/* Raises an error if this is the id of one of the service's tasks. An older task may share its id with a timer that has fired. */
static void refuse_task(lua_State *L, struct vm *vm, uint64_t id)
{
    const struct vm_timer *hook = work_find(vm->frame.mount, slice_text("_refuse_cancel"));
    if (hook == NULL || !vm_code_has_rule(vm, RULE_ONE_COUNTER) || id <= host_counter(vm->tree, "old_task_ids"))
        return;
    vm_push_ref(L, vm, hook->ref);
    lua_pushnil(L);
    lua_pushnumber(L, (double)id);
    lua_call(L, 2, 0);
}

/* ctx.cancel(id) -> true if it waited or had failed; nil: nothing did. A mount cancels its own alone. */
int ctx_cancel(lua_State *L)
{
    struct vm *vm = vm_of(L);
    if (lua_isnil(L, 1)) {
        lua_pushboolean(L, false);
        return 1;
    }
    double id = lua_type(L, 1) == LUA_TNUMBER ? lua_tonumber(L, 1) : -1;
    struct deadline due;
    struct slice what;
    struct slice mount;
    if (!(id >= 0 && id == floor(id) && id < (double)DEADLINE_TIME_MAX))
        return luaL_error(L, "ctx.cancel: the id must be what ctx.at or ctx.after gave, got %s",
                          lua_type(L, 1) == LUA_TNUMBER ? lua_tostring(L, 1) : luaL_typename(L, 1));
    budget_charge(L, CHARGE_ARM);
    bool found = deadline_find_timer(vm->tree, (uint64_t)id, &due) && deadline_get(vm->tree, &due, &what);
    if (found) {
        struct pack_reader reader = pack_reader_make(what);
        CHECK(pack_read_text(&reader, &mount) == STATUS_OK);
        found = slice_equal(mount, slice_text(vm->frame.mount->name));
    }
    if (found)
        deadline_drop_timer(vm->tree, &due);
    else
        found = cancel_failed(vm, (uint64_t)id);
    if (!found)
        refuse_task(L, vm, (uint64_t)id);
    lua_pushboolean(L, found);
    return 1;
}
