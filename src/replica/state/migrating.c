/* replica/state/migrating.c - requests that have to wait for the end of a migration (machine/code/deploy.h).
 *
 * They are refused before they become entries. Else a client that asks again and again would fill the log with what the
 * machine refuses.
 */
#include "replica/state/state.h"

#include <stdio.h>
#include <string.h>

#include "machine/code/deploy.h"
#include "replica/replica_private.h"
#include "replica/shared/request_table.h"
#include "script/language/runtime.h"
#include "wire/pack.h"

/* Whether a name is of the mount that is being migrated. */
static bool is_of_it(const struct replica *replica, struct slice name)
{
    const char *mount = replica->machine.migrating_mount;
    const size_t size = strlen(mount);
    return name.size > size && memcmp(name.data, mount, size) == 0 && name.data[size] == '.';
}

bool migrating_has(const struct replica *replica, const struct pending *request)
{
    struct pack_reader reader = pack_reader_make(request_args(request));
    uint32_t count = 0;
    if (!replica->machine.migrating)
        return false;
    struct slice target;
    if (request->host != NULL) /* an import */
        return pack_read_array(&reader, &count) == STATUS_OK && pack_read_text(&reader, &target) == STATUS_OK &&
               is_of_it(replica, target);
    if (!request->batch)
        return is_of_it(replica, request_name(request));
    if (pack_read_array(&reader, &count) != STATUS_OK)
        return false; /* which the machine says */
    for (uint32_t i = 0; i < count; i++) {
        struct slice name;
        struct slice args;
        uint32_t parts = 0;
        if (pack_read_array(&reader, &parts) != STATUS_OK || parts != 2 ||
            pack_read_text(&reader, &name) != STATUS_OK || pack_skip(&reader, PACK_DEPTH_MAX, &args) != STATUS_OK)
            return false;
        if (is_of_it(replica, name))
            return true;
    }
    return false;
}

bool migrating_refuse(struct replica *replica, struct pending *request)
{
    if (!migrating_has(replica, request))
        return false;
    request_fail(replica, request, ERROR_BUSY, "this mount is being migrated; try again");
    return true;
}

bool migrating_refuse_session(struct replica *replica, struct pending *request)
{
    if (!replica->machine.migrating)
        return false;
    request_fail(replica, request, ERROR_BUSY, "a migration is running, so no session begins or ends; try again");
    return true;
}

/* The end of the migration itself goes into the log, and the deploy that began it, sent twice: it is told so. */
bool migrating_refuse_deploy(struct replica *replica, struct pending *request)
{
    if (!runtime_has(replica->machine.runtime, RULE_HARM_NAMED) && deploy_names_harm(request_args(request))) {
        request_fail(replica, request, ERROR_CONFLICT,
                     "drop and accept_misfits need runtime 10; upgrade all nodes first (tidelock help upgrading)");
        return true;
    }
    const bool goes_on = replica->machine.migrating || replica->machine.waiting;
    const bool wanted = goes_on || replica->machine.clearing;
    if (!wanted || deploy_may_join(request_args(request), replica->machine.migrating_hash))
        return false;
    char text[200];
    snprintf(text, sizeof text, "a %s is running; wait for its end, or end it with tidelock undeploy %s --abort",
             replica->machine.waiting ? "deploy that builds its indexes" : "migration",
             replica->machine.migrating_mount);
    request_fail(replica, request, ERROR_BUSY,
                 goes_on ? text : "the last deploy is still removing its journal, or storing defaults; try again");
    return true;
}
