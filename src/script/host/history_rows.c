/* script/host/history_rows.c - gives script/work/ the kept histories of flows (rows/flow_histories.h). See script/host/work.h.
 *
 * Each function takes the id of a flow of the running service. None is charged, and none does anything before RULE_HISTORIES_KEPT.
 */
#include "rows/flow_histories.h"
#include "script/host/map.h"
#include "script/host/work.h"
#include "script/language/runtime.h"
#include "script/language/value.h"

enum { ID = 1, POSITION, TASK }; /* the arguments */

static struct flow_place place_of(lua_State *L)
{
    const struct vm_mount *mount = vm_of(L)->frame.mount;
    return (struct flow_place){.id = work_string(L, ID),
                               .flows = mount->flows_map,
                               .steps = mount->steps_map,
                               .signals = mount->signals_map};
}

/* keep_history(id): call it before the flow's rows are removed. */
static int keep(lua_State *L)
{
    struct vm *vm = vm_of(L);
    const struct flow_place flow = place_of(L);
    if (vm_has_rule(vm, RULE_HISTORIES_KEPT))
        flow_history_keep(vm->tree, &flow, flow_histories_bound(vm->limits.state_bytes));
    return 0;
}

/* note_task(id, position, task) */
static int note_task(lua_State *L)
{
    struct vm *vm = vm_of(L);
    const struct flow_place flow = place_of(L);
    if (vm_has_rule(vm, RULE_HISTORIES_KEPT))
        flow_history_note_task(vm->tree, &flow, (uint64_t)lua_tonumber(L, POSITION),
                               (uint64_t)lua_tonumber(L, TASK));
    return 0;
}

/* forget_history(id) */
static int forget(lua_State *L)
{
    const struct flow_place flow = place_of(L);
    flow_history_forget(vm_of(L)->tree, flow.flows, flow.id);
    return 0;
}

/* restore_history(id): puts the kept steps and signals back into their maps. */
static int restore(lua_State *L)
{
    const struct flow_place flow = place_of(L);
    flow_history_restore(vm_of(L)->tree, &flow);
    return 0;
}

static int push_kept(lua_State *L, enum history_part part)
{
    const struct flow_place flow = place_of(L);
    struct slice value;
    if (flow_history_get(&vm_of(L)->rows, &flow, part, (uint64_t)lua_tonumber(L, POSITION), &value))
        value_push_row(L, value);
    else
        lua_pushnil(L);
    return 1;
}

/* kept_flow(id) -> the row that the flow had while it was open, or nil */
static int kept_flow(lua_State *L)
{
    return push_kept(L, HISTORY_FLOW);
}

/* kept_step(id, position) -> the row of a step, or at 0 the packed input */
static int kept_step(lua_State *L)
{
    return push_kept(L, HISTORY_STEPS);
}

/* kept_task(id, position) -> what note_task has noted, or nil */
static int kept_task(lua_State *L)
{
    return push_kept(L, HISTORY_TASKS);
}

const luaL_Reg history_functions[] = {
    {"keep_history", keep},   {"note_task", note_task}, {"forget_history", forget}, {"restore_history", restore},
    {"kept_flow", kept_flow}, {"kept_step", kept_step}, {"kept_task", kept_task},   {NULL, NULL}};
