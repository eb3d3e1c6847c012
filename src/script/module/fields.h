/* script/module/fields.h - the table of the fields of a service's module. A hook is a field whose function the host calls.
 * Validation, mounting, describing, `tidelock check` and the editor types derive from it. src/README.md says how to add one.
 *
 *   runtime    the first runtime that has the field
 *   number     of a hook: its value in enum hook. Mounting reads the hooks in this order, which a module can observe
 *   ctx        the kind of ctx that the linter passes first; none: the hook gets no ctx
 *   type       in LuaCATS. The linter takes the other arguments from it
 *
 * Errors list the rows in this order. They are replicated results, so do not reorder or renumber released rows.
 */
#ifndef SCRIPT_MODULE_FIELDS_H
#define SCRIPT_MODULE_FIELDS_H

/* clang-format off */
/*    FIELD(name, runtime); HOOK(name, runtime, number, ctx, type, help) */
#define MODULE_FIELDS(FIELD, HOOK) \
    FIELD(name, 1) FIELD(version, 1) FIELD(state, 1) \
    HOOK(init, 1, 0, command, "fun(ctx: tidelock.ctx)", "Runs once, when the service is first deployed.") \
    FIELD(commands, 1) FIELD(queries, 1) \
    HOOK(apply, 1, 1, command, "fun(ctx: tidelock.ctx, name: string, ...): any", "Dispatches commands, instead of `commands`.") \
    HOOK(query, 1, 2, query, "fun(ctx: tidelock.ctx, name: string, ...): any", "Dispatches queries, instead of `queries`.") \
    FIELD(timers, 1) FIELD(schedule, 2) FIELD(tasks, 3) FIELD(flows, 3) \
    HOOK(on_expire, 1, 5, command, "fun(ctx: tidelock.ctx, map: string, key: tidelock.key, value: tidelock.value)", \
         "Runs after a row expires.") \
    HOOK(on_session_end, 1, 6, command, "fun(ctx: tidelock.ctx, session: string)", "Runs after a session ends.") \
    HOOK(migrate, 1, 8, migrate, "fun(ctx: tidelock.ctx, from_version: integer): string?", \
         "Runs instead of init for a new version. Returns 'more' to continue in another entry.") \
    HOOK(upgrade_row, 1, 9, none, "fun(map: string, key: tidelock.key, value: tidelock.value, from: integer): tidelock.value", \
         "Returns the new value of a row that an older version wrote.") \
    HOOK(workload, 1, 3, workload, "fun(ctx: tidelock.ctx): table?", \
         "Returns { name, args... }, { call = { name, args... }, user = name, claims = map }, or nil to pause.") \
    HOOK(invariant, 1, 4, invariant, "fun(ctx: tidelock.ctx): boolean?, string?", "Checks the state in simulations and tests.") \
    FIELD(time_zones, 4) FIELD(vars, 4) FIELD(classes, 4) \
    HOOK(on_login, 4, 7, command, "fun(ctx: tidelock.ctx, guest: string)", "Gives the guest's rows to ctx.user, who has logged in.") \
    FIELD(retry_on_deploy, 5) FIELD(edition, 5) FIELD(constants, 5) FIELD(was, 6)

#define FIELD_OMITTED(...)
#define MODULE_HOOKS(X) MODULE_FIELDS(FIELD_OMITTED, X)
#define HOOK_NUMBER(name, runtime, number, ...) HOOK_##name = number,
#define HOOK_COUNTED(name, ...) HOOK_COUNTED_##name,
#define FIELD_ROW(name, runtime) {#name, runtime},
#define HOOK_ROW(name, runtime, ...) {#name, runtime},
/* clang-format on */

enum hook { MODULE_HOOKS(HOOK_NUMBER) };
enum { MODULE_HOOKS(HOOK_COUNTED) HOOKS };

struct module_field {
    const char *name;
    unsigned runtime;
};

#endif
