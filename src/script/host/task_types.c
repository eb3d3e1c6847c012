/* script/host/task_types.c - the library's functions for the declared `input` and `result` of tasks. See script/host/work.h. */
#include <stdio.h>

#include "base/memory.h"
#include "script/host/map.h"
#include "script/host/work.h"
#include "script/language/errors.h"
#include "script/language/scratch.h"
#include "script/module/row_schema_private.h"
#include "script/module/slips.h"

static const char *terminated(struct buffer *text)
{
    buffer_append_byte(text, 0);
    return (const char *)text->data;
}

/* Parses a field of the task's declaration. False: it has pushed what is wrong. */
static bool take_type(lua_State *L, const struct vm_mount *mount, enum result_use use,
                      struct result_schema **schema)
{
    const char *const field = result_use_name(use);
    struct buffer *const why = &scratch_of(L)->text;
    char says[SLIP_SAYS_BYTES];
    lua_pushstring(L, field);
    lua_rawget(L, 3);
    if (lua_isnil(L, -1))
        return true;
    if (lua_type(L, -1) != LUA_TSTRING)
        return !lua_pushfstring(L, "%s must be a string, like 'id:int [note]'", field);
    struct slice text = work_string(L, -1), word;
    *schema = vm_parse_result(mount, text, use, type_scope_of(L, 1), why);
    if (*schema == NULL)
        return !lua_pushfstring(L, "%s", terminated(why));
    if ((*schema)->map[0] != 0 && (*schema)->row == NULL)
        return !lua_pushfstring(L, "%s: state has no map '%s' that declares its row", field, (*schema)->map);
    const struct row_schema *const row = (*schema)->owned;
    while (mount->edition == EDITION_2 && row != NULL && (word = type_take_word(&text, row->spaces_only)).size > 0)
        if (slip_in_default(word, says))
            return !lua_pushfstring(L, "%s: %s", field, says);
    return true;
}

/* host.declare_types(module, name, declaration) -> a number for host.complete_input, if the task declares its input; or nil and what is
 * wrong. Call it in the order of the names. */
static int host_declare_types(lua_State *L)
{
    struct vm_mount *mount = lua_touserdata(L, lua_upvalueindex(1));
    mount->typed_tasks = mem_realloc(mount->typed_tasks, ++mount->typed_tasks_count * sizeof *mount->typed_tasks);
    struct vm_task *task = &mount->typed_tasks[mount->typed_tasks_count - 1];
    lua_pushliteral(L, "simulate");
    lua_rawget(L, 3);
    *task = (struct vm_task){.simulates = !lua_isnil(L, -1)};
    snprintf(task->name, sizeof task->name, "%s", lua_tostring(L, 2));
    if (!take_type(L, mount, RESULT_AS_INPUT, &task->input) ||
        !take_type(L, mount, RESULT_OF_TASK, &task->result)) {
        lua_pushnil(L);
        lua_insert(L, -2);
        return 2;
    }
    lua_pushnumber(L, (double)mount->typed_tasks_count - 1);
    return task->input != NULL;
}

/* host.complete_input(number, packed) -> the packed input with its defaults. Raises BAD_ARGS if it is not as declared. */
static int host_complete_input(lua_State *L)
{
    const struct vm_mount *mount = lua_touserdata(L, lua_upvalueindex(1));
    const struct vm_task *task = &mount->typed_tasks[lua_tointeger(L, 1)];
    struct scratch *scratch = scratch_of(L);
    const bool paused = vm_of(L)->budget.paused;
    uint64_t steps = 0;
    const bool good = result_schema_complete(task->input, work_string(L, 2), WORK_PAYLOAD_BYTES, &scratch->packed,
                                             &steps, &scratch->text);
    budget_pause(L, false);
    budget_charge(L, steps + scratch->packed.size / MAP_CHARGE_BYTES);
    if (!good)
        fail(L, "BAD_ARGS", "the task %s: %s", task->name, terminated(&scratch->text));
    if (scratch->packed.size > WORK_PAYLOAD_BYTES)
        fail(L, "BAD_ARGS", "the task %s: input is too large with its defaults", task->name);
    budget_pause(L, paused);
    lua_pushlstring(L, (const char *)scratch->packed.data, scratch->packed.size);
    return 1;
}

const luaL_Reg task_type_functions[] = {
    {"declare_types", host_declare_types}, {"complete_input", host_complete_input}, {NULL, NULL}};
