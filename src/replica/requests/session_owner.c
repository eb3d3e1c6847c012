/* replica/requests/session_owner.c - a session serves only the credential that opened it: one token, one end user, the cluster's
 * key, or no credential at all. Its id says which (machine/apply/session_id.h).
 */
#include "replica/requests/requests.h"

#include "base/sha256.h"
#include "machine/apply/session.h"
#include "machine/snapshot/snapshot.h"
#include "replica/replica_private.h"

/* The credential of a token is its mark, which is odd. An end user's comes from the name, so a session outlives a renewed login. */
enum { CREDENTIAL_KEY = 0, CREDENTIAL_NONE = 2 };

static uint64_t credential_of(const struct request *request)
{
    if (request->anonymous != REQUEST_NOT_ANONYMOUS)
        return CREDENTIAL_NONE;
    if (user_is_end_user(request->user)) {
        uint8_t
            hash[SHA256_BYTES]; /* users may choose their names, so they must not be able to choose a collision */
        sha256(request->user.data, request->user.size, hash);
        return hash64(hash, sizeof hash) | 1;
    }
    return request->user.size > 0 ? request->user_mark : CREDENTIAL_KEY;
}

bool session_read_argument(struct slice args, const char *name, struct pack_reader *at)
{
    struct slice key;
    uint32_t count = 0;
    struct pack_item item;
    *at = pack_reader_make(args);
    if (pack_read_array(at, &count) != STATUS_OK || count != 1)
        return false;
    struct pack_reader map = *at;
    if (pack_read(&map, &item) != STATUS_OK || item.type != PACK_MAP)
        return true;
    map = *at;
    *at = (struct pack_reader){0};
    if (pack_read_map(&map, &count) != STATUS_OK || count != 1 || pack_read_text(&map, &key) != STATUS_OK ||
        !slice_equal(key, slice_text(name)))
        return false;
    *at = map;
    return true;
}

/* Returns the id of the session that a request names; empty: none. */
static struct slice session_of(const struct request *request)
{
    struct pack_reader reader;
    struct slice id;
    if (!slice_equal(request->name, slice_text("tidelock.session_keep")) &&
        !slice_equal(request->name, slice_text("tidelock.session_end")))
        return request->session;
    return session_read_argument(request->args, "session", &reader) && pack_read_text(&reader, &id) == STATUS_OK
               ? id
               : (struct slice){0};
}

bool session_owner_matches(const struct replica *replica, const struct request *request, bool has_anonymous_row)
{
    const struct slice id = session_of(request);
    if (id.size == 0)
        return true;
    if (session_id_is_long(id))
        return session_id_has_owner(id, credential_of(request));
    if (user_is_end_user(request->user))
        return false;
    /* A short id depends on the cluster that made it. A node that has applied nothing does not know its cluster yet, and the
     * request is checked again later. After a restore the owner cannot be verified. The machine then refuses all tokens, and
     * clients that the row "anonymous" limits are refused here. */
    const bool is_restored = replica->applier.applied >= SNAPSHOT_ANEW_STEP &&
                             session_id_index(id) <= replica->applier.applied - SNAPSHOT_ANEW_STEP;
    const bool is_limited = request->anonymous != REQUEST_NOT_ANONYMOUS && has_anonymous_row;
    return replica->applier.applied == 0 || (is_restored && !is_limited) ||
           session_id_has_user(id, replica->identity.cluster_id, request->user);
}

void session_owner_add(const struct replica *replica, const struct request *request, uint64_t number,
                       struct buffer *payload)
{
    char suffix[SESSION_SUFFIX_DIGITS + 1] = "";
    if (slice_equal(request->name, slice_text("tidelock.session_open"))) {
        const uint64_t input[] = {replica->config.secret[0], replica->config.secret[1], number};
        uint8_t random[SHA256_BYTES];
        sha256(input, sizeof input, random);
        session_id_suffix(random, credential_of(request), suffix);
    }
    session_add_owner(request->user, slice_text(suffix), payload);
}
