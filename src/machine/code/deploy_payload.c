/* machine/code/deploy_payload.c - the payload of an entry DEPLOY: made of a request, read, written. See
 * machine/code/deploy.h. */
#include "machine/apply/limits.h"
#include "machine/apply/tokens.h"
#include "machine/code/deploy_private.h"
#include "wire/pack.h"

enum { MOUNT_TEXT = 60 };

static const char reach_is_internal[] = "reach cannot be given: the leader takes it from the roles of the deployer";

static const char drop_is_a_list[] = "drop must be a list of the names of maps";

static bool is_list_of_texts(struct slice packed)
{
    struct pack_reader reader = pack_reader_make(packed);
    uint32_t count = 0;
    bool is_list = pack_read_array(&reader, &count) == STATUS_OK;
    for (; is_list && count > 0; count--)
        is_list = pack_read_text(&reader, &(struct slice){0}) == STATUS_OK;
    return is_list;
}

static const char *read_field(struct pack_reader *reader, struct deploy *deploy)
{
    struct slice key;
    struct slice text;
    bool flag = false;
    if (pack_read_text(reader, &key) != STATUS_OK)
        return "a field's name must be text";
    if (slice_equal(key, slice_text("kind"))) {
        return pack_read_text(reader, &text) == STATUS_OK && bundle_kind_named(text, &deploy->kind)
                   ? NULL
                   : "kind must be \"machine\", \"format\" or \"policy\"";
    }
    if (slice_equal(key, slice_text("mount")))
        return pack_read_text(reader, &deploy->mount) == STATUS_OK ? NULL : "mount must be text";
    if (slice_equal(key, slice_text("expect")))
        return pack_read_text(reader, &deploy->expect) == STATUS_OK ? NULL : "expect must be text";
    if (slice_equal(key, slice_text("reach")))
        return pack_skip(reader, PACK_DEPTH_MAX, &deploy->reach) == STATUS_OK &&
                       token_roles_are_sound(deploy->reach)
                   ? NULL
                   : reach_is_internal;
    if (slice_equal(key, slice_text("budget")))
        return pack_read_u64(reader, &deploy->budget) == STATUS_OK && deploy->budget > 0 &&
                       deploy->budget <= MIGRATE_BUDGET_MAX
                   ? NULL
                   : "budget must be a whole number from 1 to 100000000000";
    if (slice_equal(key, slice_text("keep_rows")))
        return pack_read_boolean(reader, &deploy->keep_rows) == STATUS_OK ? NULL
                                                                          : "keep_rows must be true or false";
    if (slice_equal(key, slice_text("strict")))
        return pack_read_boolean(reader, &deploy->strict) == STATUS_OK ? NULL : "strict must be true or false";
    if (slice_equal(key, slice_text("accept_misfits")))
        return pack_read_boolean(reader, &deploy->accept_misfits) == STATUS_OK
                   ? NULL
                   : "accept_misfits must be true or false";
    if (slice_equal(key, slice_text("drop")))
        return pack_skip(reader, PACK_DEPTH_MAX, &deploy->drop) == STATUS_OK &&
                       (is_list_of_texts(deploy->drop) || slice_equal(deploy->drop, DEPLOY_DROP_ALL))
                   ? NULL
                   : drop_is_a_list;
    bool any_version = slice_equal(key, slice_text("any_version"));
    if (!any_version && !slice_equal(key, slice_text("undeploy")) && !slice_equal(key, slice_text("abort")))
        return "a field is not known; there are kind, mount, expect, budget, any_version, drop, accept_misfits, "
               "keep_rows, undeploy, abort";
    if (pack_read_boolean(reader, &flag) != STATUS_OK)
        return "any_version, undeploy and abort must be true or false";
    if (any_version)
        deploy->any_version = flag;
    else if (flag)
        deploy->verb = slice_equal(key, slice_text("abort")) ? DEPLOY_ABORT : DEPLOY_REMOVE;
    return NULL;
}

static const char *read_map(struct pack_reader *reader, struct deploy *deploy)
{
    uint32_t count = 0;
    const char *why = NULL;
    *deploy = (struct deploy){0};
    if (pack_read_map(reader, &count) != STATUS_OK)
        return "a deploy begins with a map like {kind = \"machine\", mount = \"kv\", expect = HASH}";
    for (uint32_t i = 0; i < count && why == NULL; i++)
        why = read_field(reader, deploy);
    return why;
}

static const char *read_fields(struct pack_reader *reader, struct deploy *deploy)
{
    const char *why = read_map(reader, deploy);
    if (why == NULL && deploy->expect.data == NULL)
        why = "expect is missing: the hash of the bundle that this is to follow, \"\" for none (tidelock status "
              "shows it)";
    if (why == NULL && (deploy->kind == BUNDLE_MACHINE) != (deploy->mount.size > 0))
        why = "a service is deployed at a mount, a format or a policy without one";
    if (why == NULL && deploy->mount.size > MOUNT_TEXT)
        why = "a mount's name has at most 60 bytes";
    return why;
}

const char *deploy_read(struct slice payload, struct deploy *deploy)
{
    struct pack_reader reader = pack_reader_make(payload);
    const char *why = read_fields(&reader, deploy);
    deploy->bundle = pack_rest(&reader);
    return why;
}

void deploy_pack(const struct deploy *deploy, bool undeploy, struct buffer *payload)
{
    const struct pack_fields fields = pack_fields(payload);
    if (deploy->accept_misfits)
        pack_put_boolean(fields, "accept_misfits", true);
    pack_put_boolean(fields, "any_version", deploy->any_version);
    if (deploy->budget > 0)
        pack_put_u64(fields, "budget", deploy->budget);
    if (deploy->drop.size > 0)
        pack_put_packed(fields, "drop", deploy->drop);
    pack_put_text(fields, "expect", deploy->expect);
    if (deploy->keep_rows)
        pack_put_boolean(fields, "keep_rows", true);
    pack_put_string(fields, "kind", bundle_kind_name(deploy->kind));
    pack_put_text(fields, "mount", deploy->mount);
    if (deploy->reach.size > 0)
        pack_put_packed(fields, "reach", deploy->reach);
    if (deploy->strict)
        pack_put_boolean(fields, "strict", true);
    pack_put_boolean(fields, deploy->verb == DEPLOY_ABORT ? "abort" : "undeploy", undeploy);
    buffer_append(payload, deploy->bundle.data, deploy->bundle.size);
}

const char *deploy_from_request(struct slice args, bool undeploy, struct buffer *payload)
{
    struct pack_reader reader = pack_reader_make(args);
    struct deploy deploy;
    uint32_t count = 0;
    if (pack_read_array(&reader, &count) != STATUS_OK || count != (undeploy ? 1u : 2u))
        return undeploy ? "the arguments are one map" : "the arguments are a map and a bundle";
    const char *why = read_fields(&reader, &deploy);
    if (why == NULL && deploy.reach.size > 0)
        why = reach_is_internal;
    if (why == NULL && slice_equal(deploy.drop, DEPLOY_DROP_ALL))
        why = drop_is_a_list;
    if (why == NULL && !undeploy && deploy.verb != DEPLOY_PUT)
        why = "undeploy and abort are asked of tidelock.undeploy";
    if (why == NULL && !undeploy && pack_read_text(&reader, &deploy.bundle) != STATUS_OK)
        why = "the second argument is a bundle's bytes";
    if (why == NULL && deploy.bundle.size > BUNDLE_BYTES_MAX)
        why = "a bundle has at most 8 MiB";
    if (why == NULL)
        deploy_pack(&deploy, undeploy, payload);
    return why;
}

void deploy_add_reach(struct slice roles, struct buffer *payload)
{
    struct deploy deploy;
    struct buffer limited = {0};
    if (roles.size == 0 || deploy_read(buffer_slice(payload), &deploy) != NULL || deploy.verb != DEPLOY_PUT)
        return;
    deploy.reach = roles;
    deploy_pack(&deploy, false, &limited);
    buffer_close(payload);
    *payload = limited;
}

/* Invalid arguments have no facts. */
static struct deploy facts_of(struct slice args)
{
    struct pack_reader reader = pack_reader_make(args);
    struct deploy deploy;
    uint32_t count = 0;
    const bool sound = pack_read_array(&reader, &count) == STATUS_OK && read_map(&reader, &deploy) == NULL;
    return sound ? deploy : (struct deploy){0};
}

struct slice deploy_mount(struct slice args)
{
    return facts_of(args).mount;
}

bool deploy_names_harm(struct slice args)
{
    const struct deploy deploy = facts_of(args);
    return deploy.drop.size > 0 || deploy.accept_misfits;
}

bool deploy_may_join(struct slice args, struct hash128 migrating)
{
    struct pack_reader reader = pack_reader_make(args);
    struct deploy deploy;
    uint32_t count = 0;
    if (pack_read_array(&reader, &count) != STATUS_OK || read_fields(&reader, &deploy) != NULL ||
        deploy.verb == DEPLOY_ABORT || (count > 1 && pack_read_text(&reader, &deploy.bundle) != STATUS_OK))
        return true; /* invalid arguments are refused as such */
    const struct hash128 hash = bundle_hash(deploy.bundle);
    return count > 1 && hash.hi == migrating.hi && hash.lo == migrating.lo;
}
