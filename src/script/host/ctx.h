/* script/host/ctx.h - the table of the members of ctx. The host, its error texts, `tidelock check`, `tidelock help` and the editor
 * types derive from it.
 *
 * To add a function NAME:
 *   1. Add a row below, with an unreleased runtime, which you may have to open (script/README.md). Released runtimes are frozen.
 *      A member that only workloads have takes runtime 1, because no entry can see it.
 *   2. Write `int ctx_NAME(lua_State *L)` in script/host/ctx.c. Its result may depend on the entry and the state alone, and it charges
 *      the budget for its work (script/language/budget.h). The host has already checked that it may be called.
 *   3. Run `make types`, which rewrites the class tidelock.ctx in lua/tidelock/types.lua, and describe it in lua/help/api.md.
 *
 * The columns:
 *   kind       FUNCTION; FIELD: ctx_NAME pushes its value at each access; TABLE: ctx_make builds it once
 *   runtime    the first runtime that has the member
 *   places     the kinds of call that may use it. Without CTX_QUERY it counts as a write, which `where` may not make either.
 *              Only that is enforced among services: a FIELD is readable in queries, and commands may use all that queries may
 *   type       in LuaCATS. The linter reads the number of arguments and the result from it; `x: T?` must be given, but may be nil
 *   checks     the linter's check for each argument, from `kinds` in lua/tools/check/parameters.lua; further arguments may be anything
 *
 * The error for an unknown member lists the rows in this order. That text is a replicated result, so do not reorder released rows.
 */
#ifndef SCRIPT_HOST_CTX_H
#define SCRIPT_HOST_CTX_H

#include <lua.h>

enum ctx_kind { CTX_FUNCTION, CTX_FIELD, CTX_TABLE };

enum ctx_place {
    CTX_COMMAND = 1, /* also timers, init, migrate and the other hooks that run in an entry */
    CTX_QUERY = 2,
    CTX_POLICY = 4,
    CTX_WORKLOAD = 8,
    CTX_SERVICE = CTX_COMMAND | CTX_QUERY,
    CTX_ANYWHERE = CTX_SERVICE | CTX_POLICY | CTX_WORKLOAD
};

/* clang-format off */
/*    name, kind, runtime, places, type, checks, help */
#define CTX_MEMBERS(X) \
    X(index, FIELD, 1, CTX_SERVICE | CTX_POLICY, "integer", "", "The index of the entry, or of the state that a query reads.") \
    X(term, FIELD, 1, CTX_SERVICE, "integer", "", "The Raft term of that index.") \
    X(now, FIELD, 1, CTX_ANYWHERE, "integer", "", "Cluster time, in ms since 1970.") \
    X(session, FIELD, 1, CTX_SERVICE, "string?", "", "The session of the calling client.") \
    X(id, FUNCTION, 1, CTX_COMMAND, "fun(): integer", "", "Returns a number greater than every earlier one of this mount.") \
    X(at, FUNCTION, 1, CTX_COMMAND, "fun(time: integer, timer: string, ...): integer", "time timer", \
      "Schedules one of the module's timers for a time in ms since 1970, and returns an id.") \
    X(after, FUNCTION, 1, CTX_COMMAND, "fun(ms: integer, timer: string, ...): integer", "duration timer", \
      "Schedules one of the module's timers after a delay, and returns an id.") \
    X(cancel, FUNCTION, 1, CTX_COMMAND, "fun(id: integer?): boolean", "id", "Cancels a timer, and returns true if it was pending.") \
    X(emit, FUNCTION, 1, CTX_COMMAND, "fun(topic: string, key?: string, data?: tidelock.value)", "topic event_key data", \
      "Sends an event to watching clients, unless the command fails.") \
    X(fail, FUNCTION, 1, CTX_SERVICE | CTX_WORKLOAD, "fun(code: string, message?: string, data?: tidelock.value)", "code message data", \
      "Throws an error: the command has no effect.") \
    X(call, FUNCTION, 1, CTX_SERVICE, "fun(name: string, ...): any", "name", "Runs 'mount.command' in the same entry.") \
    X(log, FUNCTION, 1, CTX_ANYWHERE, "fun(format: string, ...)", "format", "Writes a line to the node's log.") \
    X(random, FUNCTION, 1, CTX_ANYWHERE, "fun(m?: integer, n?: integer): number", "whole whole", \
      "Works like math.random, with the same result on every replica.") \
    X(user, FIELD, 2, CTX_SERVICE, "string?", "", "The name of the calling client's token, or of the end user: ISSUER|SUBJECT.") \
    X(claims, FIELD, 3, CTX_SERVICE, "table?", "", "The chosen claims of the end user's login; nil for other clients.") \
    X(uuid, FUNCTION, 2, CTX_COMMAND, "fun(): string", "", "Returns a random UUID (version 4), the same on every replica. Clients cannot predict it.") \
    X(task, FUNCTION, 3, CTX_COMMAND, "fun(name: string, input?: tidelock.value, options?: tidelock.task_options): integer", \
      "task value task_options", \
      "Orders one of the module's tasks, unless the command fails, and returns its id.") \
    X(start, FUNCTION, 3, CTX_COMMAND, "fun(name: string, id: string, input?: tidelock.value, options?: { replace?: boolean })", \
      "flow flow_id value start_options", \
      "Starts one of the module's flows under an id that no other flow of the mount has.") \
    X(signal, FUNCTION, 3, CTX_COMMAND, "fun(id: string, name: string, value?: tidelock.value, options?: { buffer?: boolean }): boolean", \
      "flow_id name value", \
      "Sends a signal to a flow, and returns whether it was delivered or buffered. With buffer = false, it only delivers.") \
    X(flow, FUNCTION, 3, CTX_SERVICE, "fun(id: string): tidelock.flow_status?", "flow_id", \
      "Returns { name, state, step, result, error, unhandled } of a flow, or nil.") \
    X(map, FUNCTION, 1, CTX_SERVICE | CTX_WORKLOAD, "fun(): table", "", "Returns an empty map value; {} is a list.") \
    X(db, TABLE, 1, CTX_SERVICE | CTX_POLICY, "table<string, tidelock.map>", "", "The maps that the module's `state` declares.") \
    X(state, TABLE, 4, CTX_SERVICE, "table<string, any>", "", \
      "The module's variables and maps as Lua tables. What a command changes in them is stored.") \
    X(copy, FUNCTION, 4, CTX_SERVICE, "fun(value: any): any", "value", \
      "Returns a deep copy, which keeps the metatables that `constants` declares.") \
    X(all, FIELD, 5, CTX_SERVICE | CTX_POLICY, "tidelock.all", "", "In a selector: all rows, any further elements of a key, or no bound.") \
    X(task_limit, FUNCTION, 10, CTX_COMMAND, \
      "fun(name: string, group: string|integer|tidelock.all, limits: { running?: integer, per_minute?: integer })", "task group limits", \
      "Limits a group of a task, or with ctx.all the task as a whole. running = 0 pauses it, and {} removes the limits.") \
    X(cancel_task, FUNCTION, 10, CTX_COMMAND, "fun(id: integer?): boolean", "id", \
      "Cancels a task, and returns true if it was ready, delayed or running.") \
    X(cancel_flow, FUNCTION, 10, CTX_COMMAND, "fun(id: string): boolean", "flow_id", \
      "Cancels a flow after the calling function, and returns true if it was open or failed.") \
    X(client, FIELD, 1, CTX_WORKLOAD, "integer?", "", "The number of the simulated client.") \
    X(results, FIELD, 1, CTX_WORKLOAD, "tidelock.call_result[]", "", \
      "In a workload: the client's last 20 calls with their outcomes, oldest first.")

/* What a flow gets instead of ctx. script/work/replay.lua builds that object, so these rows only describe it. */
#define FLOW_MEMBERS(X) \
    X(id, FIELD, 3, CTX_COMMAND, "string", "", "The id under which the flow was started.") \
    X(version, FIELD, 3, CTX_COMMAND, "integer", "", "The version of the service when the flow began.") \
    X(step, FUNCTION, 3, CTX_COMMAND, "fun(name: string, f: (fun(ctx: tidelock.ctx): any)): any", "name step", \
      "Runs f once and atomically, and returns its result.") \
    X(task, FUNCTION, 3, CTX_COMMAND, \
      "fun(name: string, input?: tidelock.value, options?: tidelock.task_options): any, tidelock.task_error?, string?", \
      "task value task_options", "Orders a task, and returns its result, or nil, the error and the key.") \
    X(tasks, FUNCTION, 4, CTX_COMMAND, \
      "fun(tasks: table<any, { [1]: string, [2]: any, [3]: tidelock.task_options? }>): table, table<any, tidelock.task_error>?, table?", \
      "orders", "Runs tasks side by side, each given as { name, input, options }. Returns their results, and if some fail, their errors and keys.") \
    X(sleep, FUNCTION, 3, CTX_COMMAND, "fun(duration: number|string)", "span", "Waits for a time in ms, or one like '1h'.") \
    X(wait, FUNCTION, 3, CTX_COMMAND, "fun(signal: string|string[], timeout?: number|string): any, string?", "signals span", \
      "Waits for a signal, and returns its value, or nil at the timeout. Given a list, it also returns the name.") \
    X(restart, FUNCTION, 4, CTX_COMMAND, "fun(input?: tidelock.value)", "value", \
      "Starts the flow over with an empty history, and does not return. The flow keeps its id and its buffered signals.")
/* clang-format on */

#define CTX_DECLARE(name, ...) int ctx_##name(lua_State *L);
CTX_MEMBERS(CTX_DECLARE)

#endif
