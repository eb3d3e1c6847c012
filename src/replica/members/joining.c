/* replica/members/joining.c - what the leader refuses of tidelock.join, by what it sees itself.
 *
 * A node asks to be let in, or a member asks to be found at another address. The machine judges the rest
 * (machine/membership/membership.h). A refusal here writes nothing, so a node that asks again and again does not fill
 * the log.
 */
#include "replica/members/joining.h"

#include <stdio.h>

#include "replica/replica_private.h"
#include "replica/shared/peers.h"
#include "replica/shared/request_table.h"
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
           replica->now.boot_ms - peer->heard_at <= replica->raft_options.election_timeout_ms;
}

/* A node that joins asks the members. One that reports the attributes it was started with (attributes.c) takes itself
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
    const struct life known = said.id == replica->identity.id ? lives_last(&replica->identity.lives) : peer->life;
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
