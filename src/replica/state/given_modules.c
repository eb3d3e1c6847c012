/* replica/state/given_modules.c - the modules that were named on the command line.
 *
 * A leader proposes them once the state has the newest runtime that all founders know. At a later start the log has the
 * code, so the node only warns an operator whose file differs from the deployed code. It compares them when this node has
 * applied an entry of the leader's term, and then after each deploy until they agree.
 */
#include "replica/state/state.h"

#include <stdio.h>

#include "base/check.h"
#include "base/trace.h"
#include "replica/log/log.h"
#include "replica/replica_private.h"
#include "replica/shared/questions.h"
#include "script/module/bundle.h"
#include "script/module/time_zones.h"
#include "wire/pack.h"

static bool has_hash(struct slice code, const char *field, struct hash128 hash)
{
    char wanted[HASH128_TEXT_BYTES];
    hash128_text(hash, wanted);
    return slice_equal(pack_field_text(code, field), slice_text(wanted));
}

/* Whether the bundle is the code of its kind and mount. A service may have other rules of time zones. */
static bool is_in_force(const struct replica *replica, enum bundle_kind kind, struct slice mount,
                        struct slice bundle)
{
    static const char *const places[] = {
        [BUNDLE_MACHINE] = "mounts", [BUNDLE_FORMAT] = "format", [BUNDLE_POLICY] = "policy"};
    struct slice code = pack_field_of(buffer_slice(&replica->applier.info), places[kind]);
    if (kind == BUNDLE_MACHINE)
        code = pack_find(code, mount);
    return has_hash(code, "hash", bundle_hash(bundle)) ||
           has_hash(code, "without_tzdata", time_zones_code_hash(bundle));
}

static void compare(struct replica *replica, struct slice bundle, bool warns)
{
    enum bundle_kind kind = BUNDLE_MACHINE;
    struct slice mount = {0};
    if (bundle_kind(bundle, &kind) != STATUS_OK || bundle_mount(bundle, &mount) != STATUS_OK ||
        is_in_force(replica, kind, mount, bundle))
        return;
    replica->initial_code.is_ignored = true;
    if (!warns)
        return;
    if (kind == BUNDLE_MACHINE)
        LOG(LOG_WARN, "node",
            "--machine: this file is ignored: it is not the code in force for mount %.*s, or has another name; "
            "tidelock deploy %.*s=FILE puts it in force",
            (int)mount.size, (const char *)mount.data, (int)mount.size, (const char *)mount.data);
    else
        LOG(LOG_WARN, "node",
            "--%s: this file is ignored: it is not the code in force, or has another name, or another version of "
            "tidelock has built that code; tidelock deploy --%s FILE puts it in force",
            bundle_kind_name(kind), bundle_kind_name(kind));
}

void given_turn(struct replica *replica)
{
    struct slice bundle;
    uint32_t count = 0;
    if (replica->initial_code.given.size == 0 || replica->core.effects.leader == 0 || !replica_has_code(replica) ||
        raft_term_at(replica->core.raft, replica->applier.applied) != replica->core.effects.term)
        return;
    struct initial_code *code = &replica->initial_code;
    const bool is_first = !code->is_ignored;
    if (!is_first && code->compared == replica->applier.access_version)
        return;
    code->compared = replica->applier.access_version;
    code->is_ignored = false;
    struct pack_reader reader = pack_reader_make(buffer_slice(&code->given));
    CHECK(pack_read_array(&reader, &count) == STATUS_OK);
    for (; count > 0; count--) {
        CHECK(pack_read_text(&reader, &bundle) == STATUS_OK);
        compare(replica, bundle, is_first);
    }
    if (!code->is_ignored)
        buffer_close(&code->given);
}

void initial_code_propose(struct replica *replica)
{
    if (!replica_leads(replica) || replica->initial_code.count == 0 || replica_has_code(replica) ||
        replica->proposals.last[ENTRY_BUNDLE].term == replica->core.effects.term || replica->proposals.count > 0)
        return; /* a proposal that the core refused, as during a transfer, is made again */
    raft_index last = replica->log.last_index;
    if (raft_term_at(replica->core.raft, replica->applier.applied) != replica->core.effects.term ||
        replica->applier.applied < last)
        return; /* first everything that is in the log already */
    if (!runtime_is_settled(replica))
        return;
    struct pack_reader reader = pack_reader_make(buffer_slice(&replica->initial_code.bundles));
    uint32_t count = 0;
    CHECK(pack_read_array(&reader, &count) == STATUS_OK);
    for (uint32_t i = 0; i < count; i++) {
        struct slice bundle;
        CHECK(pack_read_text(&reader, &bundle) == STATUS_OK);
        requests_propose_own(replica, ENTRY_BUNDLE, bundle);
    }
}

void initial_code_init(struct replica *replica, const struct replica_options *options)
{
    struct initial_code *code = &replica->initial_code;
    struct pack_reader reader = pack_reader_make(options->bundles);
    buffer_append(&code->bundles, options->bundles.data, options->bundles.size);
    buffer_append(&code->given, options->given.data, options->given.size);
    if (options->bundles.size > 0)
        CHECK(pack_read_array(&reader, &code->count) == STATUS_OK);
}

void initial_code_free(struct replica *replica)
{
    buffer_close(&replica->initial_code.bundles);
    buffer_close(&replica->initial_code.given);
}
