/* machine/code/deploy.h - code that changes after formation: entries DEPLOY and MIGRATE.
 *
 * The payload of DEPLOY is a map {kind, mount, expect[, budget][, any_version][, drop][, accept_misfits][, reach][, undeploy][, abort]}
 * and, unless one of the last two is true, a bundle (script/module/bundle.h). `expect` is the hash of the active bundle that it was made
 * against, "" for none. If another is in force by then, the answer is CONFLICT and nothing happens. The new module
 * takes its place at this one index: entries before ran the old code, entries behind run the new one, on every node and
 * in every replay.
 *
 * In place of init, a module that follows another runs the functions of `migrate` under a budget of its own (the
 * limit migrate_budget, or the entry's). Maps that it no longer names are in migrate's ctx.db, and are gone when it has
 * ended. If it fails, everything is as it was and the error is the answer. If it returns "more", it continues in
 * entries MIGRATE, each a step with a budget of its own (machine/code/migrate.c). Until the end the mount answers BUSY,
 * and no timer, ttl or session of any mount runs out.
 */
#ifndef MACHINE_CODE_DEPLOY_H
#define MACHINE_CODE_DEPLOY_H

#include "script/module/bundle.h"

enum {
    DEPLOY_MORE_MAX = 1000 * 1000 /* steps of a migration */
};

/* Makes the payload of a request's arguments: tidelock.deploy [{kind, mount, expect, ...}, bundle],
 * or tidelock.undeploy [{kind, mount, expect[, abort]}]. NULL, or why not. */
const char *deploy_from_request(struct slice args, bool undeploy, struct buffer *payload);

/* Limits ctx.call of the service in this payload to the deployer's roles; empty: no limit. */
void deploy_add_reach(struct slice roles, struct buffer *payload);

/* The mount that a request with these arguments changes; empty: that of no service alone. It is read as the deploy itself
 * reads it, so that nobody may deploy elsewhere than they seem to. */
struct slice deploy_mount(struct slice args);

/* Whether these arguments have `drop` or `accept_misfits`, which only nodes with RULE_HARM_NAMED can read in an entry. */
bool deploy_names_harm(struct slice args);

/* Whether a deploy or undeploy with these arguments is allowed during a migration to the bundle of this hash. It is if
 * it ends the migration, or repeats the deploy that began it. */
bool deploy_may_join(struct slice args, struct hash128 migrating);

#endif
