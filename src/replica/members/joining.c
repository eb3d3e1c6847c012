/* replica/members/joining.c - tidelock.join: what the leader refuses of it, and how a member reports its attributes.
 *
 * A node asks to be let in, or a member asks to be found at another address. The machine judges the rest
 * (machine/membership/membership.h). A refusal here writes nothing, so a node that asks again and again does not fill
 * the log.
 *
 * A member also sends tidelock.join if it was started with another zone, tags or priority than the configuration has.
 * Another change may be in the way, so it repeats the request, with backoff, until the configuration agrees.
 */
#include "replica/members/members.h"

#include <stdio.h>
#include <string.h>

#include "replica/replica_private.h"
#include "replica/shared/request_table.h"
#include "replica/shared/shared.h"
#include "wire/pack.h"

/* The fields of a node's description of itself that this file needs. */
struct said {
    uint64_t id, incarnation;
    struct slice address;
    struct lives lives;
};

static bool read_said(struct slice args, struct said *said)
{
    struct pack_reader reader = pack_reader_make(args);
    uint32_t count = 0;
    if (pack_read_array(&reader, &count) != STATUS_OK || count != 1 || pack_read_map(&reader, &count) != STATUS_OK)
        return false;
    for (uint32_t i = 0; i < count; i++) {
        struct slice name;
        struct slice value;
        if (pack_read_text(&reader, &name) != STATUS_OK || pack_skip(&reader, PACK_DEPTH_MAX, &value) != STATUS_OK)
            return false;
        struct pack_reader inside = pack_reader_make(value);
        enum status status = STATUS_OK;
        if (slice_equal(name, slice_text("id")))
            status = pack_read_u64(&inside, &said->id);
        else if (slice_equal(name, slice_text("incarnation")))
            status = pack_read_u64(&inside, &said->incarnation);
        else if (slice_equal(name, slice_text("address")))
            status = pack_read_text(&inside, &said->address);
        else if (slice_equal(name, slice_text("lives")))
            status = lives_unpack(&inside, &said->lives);
        if (status != STATUS_OK)
            return false;
    }
    return true;
}

/* A node is not its own peer. */
static bool is_heard(const struct replica *replica, const struct peer *peer)
{
    return peer->member.id == replica->identity.id ||
           replica->now.boot_ms - peer->contact.heard_at <= replica->core.options.election_timeout_ms;
}

/* A node that joins asks the members. One that reports the attributes it was started with takes itself
 * for a member. If it was removed, it has yet to hear so, and must not join again. */
static bool is_gone(const struct pending *request, const struct said *said, const struct member *member)
{
    return request->origin != 0 && request->origin == said->id &&
           (member == NULL || member->incarnation != said->incarnation);
}

bool joining_refuse(struct replica *replica, struct pending *request)
{
    struct said said = {0};
    char text[600];
    if (!read_said(request_args(request), &said) || members_now(replica) == NULL)
        return false;
    const struct member *member = members_find(members_now(replica), said.id);
    if (is_gone(request, &said, member)) {
        snprintf(text, sizeof text, "node %llu is no longer a member", (unsigned long long)said.id);
        request_fail(replica, request, ERROR_NOT_FOUND, text);
        return true;
    }
    const struct peer *peer = replica_peer(replica, said.id);
    if (member == NULL || peer == NULL || member->incarnation != said.incarnation ||
        slice_equal(said.address, slice_text(member->address)))
        return false;
    const struct life known =
        said.id == replica->identity.id ? lives_last(&replica->identity.lives) : peer->directory.life;
    if (lives_lack(&said.lives, known)) {
        snprintf(
            text, sizeof text,
            "node %llu has started with another copy of this data directory, at %s: this one is older, or a copy, "
            "and must not run (tidelock help members)",
            (unsigned long long)said.id, member->address);
        request_fail(replica, request, ERROR_EXISTS, text);
        return true;
    }
    if (is_heard(replica, peer)) {
        snprintf(text, sizeof text,
                 "node %llu still runs at %s: end it there before you start it at %.*s; if this is another process "
                 "with a copy of its directory, that must not run (tidelock help members)",
                 (unsigned long long)said.id, member->address, (int)said.address.size,
                 (const char *)said.address.data);
        request_fail(replica, request, ERROR_BUSY, text);
        return true;
    }
    return false;
}

/* --- reporting attributes --- */

enum { ANNOUNCE_MS = 1000, ANNOUNCE_MS_MAX = 60000 };

static bool has_news(const struct replica_self *self, const struct member *member)
{
    return (self->zone_given && strcmp(self->zone, member->zone) != 0) ||
           (self->priority_given && self->priority != member->priority) ||
           (self->tags_given &&
            !slice_equal(slice_make(self->tags, self->tags_bytes), slice_make(member->tags, member->tags_bytes)));
}

static void pack_self(const struct replica_self *self, const struct member *member, struct buffer *args)
{
    const uint8_t *tags = self->tags_given ? self->tags : member->tags;
    const size_t tags_bytes = self->tags_given ? self->tags_bytes : member->tags_bytes;
    pack_array(args, 1);
    const struct pack_fields fields = pack_fields(args);
    pack_put_string(fields, "address", member->address);
    pack_put_u64(fields, "id", member->id);
    pack_put_u64(fields, "incarnation", member->incarnation);
    pack_put_u64(fields, "priority", self->priority_given ? self->priority : member->priority);
    pack_put(fields, "tags");
    if (tags_bytes > 0)
        buffer_append(args, tags, tags_bytes);
    else
        pack_map(args, 0);
    pack_put_string(fields, "zone", self->zone_given ? self->zone : member->zone);
}

void attributes_turn(struct replica *replica)
{
    const struct members *now = members_now(replica);
    if (replica->now.boot_ms < replica->membership.announce_at || replica->core.effects.leader == 0 ||
        replica->shutdown.stopping || !members_has_self(replica))
        return;
    const struct member *member = members_find(now, replica->identity.id);
    if (!has_news(&replica->config.self, member)) {
        replica->membership.announce_wait = 0;
        return;
    }
    struct buffer args = {0};
    const uint64_t wait = replica->membership.announce_wait * 2;
    replica->membership.announce_wait = wait < ANNOUNCE_MS       ? ANNOUNCE_MS
                                        : wait < ANNOUNCE_MS_MAX ? wait
                                                                 : ANNOUNCE_MS_MAX;
    replica->membership.announce_at = replica->now.boot_ms + replica->membership.announce_wait;
    pack_self(&replica->config.self, member, &args);
    requests_ask(replica, "tidelock.join", buffer_slice(&args), ANNOUNCE_MS);
    buffer_close(&args);
}
