/* replica/members/membership_change.c - the leader carries out what the machine decided about members
 * (machine/membership/membership.h): another configuration, or a transfer.
 *
 * It begins once it has applied the first entry of its term, and changes only the configuration that was decided about.
 * It keeps trying while the obstacle can pass: a new voter has to catch up, or another change is under way. Nothing
 * else is decided meanwhile. So what cannot be done, or is obstructed for long, is given back as an entry.
 *
 * A joint configuration needs its new voters. If they answer but cannot write, nothing is committed any more. When no
 * voter has stored anything towards that configuration for STILL_ELECTIONS election time-outs, the leader returns to
 * the old one.
 */
#include "replica/members/members.h"

#include "base/check.h"
#include "base/memory.h"
#include "base/trace.h"
#include "replica/disk_space/disk_space.h"
#include "replica/log/log.h"
#include "replica/replica_private.h"
#include "replica/shared/health.h"
#include "replica/shared/questions.h"
#include "replica/shared/shared.h"
#include "wire/pack.h"

enum { PATIENCE_ELECTIONS = 20, STILL_ELECTIONS = 5 };

/* --- what the machine says -------------------------------------------------------------------------------------------------- */

/* [[op, id, ...], ...]: of a transfer the only one. */
static void read_changes(struct membership_change *all, struct slice value)
{
    struct pack_reader reader = pack_reader_make(value);
    struct slice op;
    uint32_t count = 0;
    uint32_t fields = 0;
    CHECK(pack_read_array(&reader, &count) == STATUS_OK && count > 0);
    CHECK(pack_read_array(&reader, &fields) == STATUS_OK && fields > 1);
    CHECK(pack_read_text(&reader, &op) == STATUS_OK);
    if (slice_is(op, "transfer"))
        CHECK(pack_read_u64(&reader, &all->transfer_to) == STATUS_OK);
}

static void read_goal(struct membership_change *all, struct slice value)
{
    struct pack_reader reader = pack_reader_make(value);
    struct slice payload;
    if (pack_read_text(&reader, &payload) != STATUS_OK)
        return; /* nil: a transfer */
    all->goal = mem_zalloc(1, sizeof *all->goal);
    CHECK(members_unpack(payload, all->goal) == STATUS_OK);
}

static void read_decision(struct membership_change *all, struct slice value)
{
    struct pack_reader reader = pack_reader_make(value);
    uint32_t count = 0;
    raft_index before = all->decision;
    mem_free(all->goal);
    all->goal = NULL;
    all->transfer_to = 0;
    all->decision = 0;
    if (pack_read_map(&reader, &count) != STATUS_OK)
        return; /* nil */
    for (uint32_t i = 0; i < count; i++) {
        struct slice name;
        struct slice part;
        CHECK(pack_read_text(&reader, &name) == STATUS_OK);
        CHECK(pack_skip(&reader, PACK_DEPTH_MAX, &part) == STATUS_OK);
        struct pack_reader inside = pack_reader_make(part);
        if (slice_is(name, "index"))
            CHECK(pack_read_u64(&inside, &all->decision) == STATUS_OK);
        else if (slice_is(name, "configuration"))
            CHECK(pack_read_u64(&inside, &all->expected) == STATUS_OK);
        else if (slice_is(name, "by"))
            all->by_policy = pack_read_text(&inside, &part) == STATUS_OK && slice_is(part, "policy");
        else if (slice_is(name, "force"))
            CHECK(pack_read_boolean(&inside, &all->force) == STATUS_OK);
        else if (slice_is(name, "changes"))
            read_changes(all, part);
        else if (slice_is(name, "members"))
            read_goal(all, part);
    }
    if (all->decision == before)
        return;
    all->since = all->try_at = 0;
    all->transferring = false;
}

static void read_observed(struct member_observer *all, struct slice value)
{
    struct pack_reader reader = pack_reader_make(value);
    uint32_t count = 0;
    CHECK(pack_read_array(&reader, &count) == STATUS_OK && count <= RAFT_MEMBERS_MAX);
    const struct member_observer before = *all;
    all->seen_count = count;
    for (uint32_t i = 0; i < count; i++) {
        struct seen *seen = &all->seen[i];
        uint32_t fields = 0;
        CHECK(pack_read_array(&reader, &fields) == STATUS_OK && fields >= 5);
        *seen = (struct seen){0};
        CHECK(pack_read_u64(&reader, &seen->id) == STATUS_OK);
        CHECK(pack_read_u64(&reader, &seen->silent_since_ms) == STATUS_OK);
        CHECK(pack_read_u64(&reader, &seen->lag) == STATUS_OK);
        CHECK(pack_read_boolean(&reader, &seen->caught_up) == STATUS_OK);
        CHECK(pack_read_boolean(&reader, &seen->parked) == STATUS_OK);
        if (fields > 5) {
            CHECK(pack_read_boolean(&reader, &seen->full) == STATUS_OK);
            CHECK(pack_read_boolean(&reader, &seen->slow) == STATUS_OK);
        }
        for (size_t k = 0; k < before.seen_count; k++)
            if (before.seen[k].id == seen->id)
                seen->news_logged = before.seen[k].news_logged;
    }
}

static uint64_t read_wait_until(struct slice waiting)
{
    struct pack_reader reader = pack_reader_make(pack_field_of(waiting, "until"));
    uint64_t until = 0;
    return pack_read_u64(&reader, &until) == STATUS_OK ? until : 0;
}

void change_heard(struct replica *replica, struct slice packed)
{
    struct member_observer *observer = &replica->observer;
    struct pack_reader reader = pack_reader_make(packed);
    uint32_t count = 0;
    bool manual = true;
    bool invited = false;
    bool handing = false;
    if (packed.size == 0)
        return;
    CHECK(pack_read_map(&reader, &count) == STATUS_OK);
    for (uint32_t i = 0; i < count; i++) {
        struct slice name;
        struct slice value;
        CHECK(pack_read_text(&reader, &name) == STATUS_OK);
        CHECK(pack_skip(&reader, PACK_DEPTH_MAX, &value) == STATUS_OK);
        struct pack_reader inside = pack_reader_make(value);
        struct slice text;
        uint32_t entries = 0;
        if (slice_is(name, "decision"))
            read_decision(&replica->change, value);
        else if (slice_is(name, "observed"))
            read_observed(observer, value);
        else if (slice_is(name, "leader"))
            CHECK(pack_read_u64(&inside, &observer->source) == STATUS_OK);
        else if (slice_is(name, "policy"))
            manual = pack_read_text(&inside, &text) == STATUS_OK && slice_is(text, "manual");
        else if (slice_is(name, "invited"))
            invited = pack_read_array(&inside, &entries) == STATUS_OK && entries > 0;
        else if (slice_is(name, "waiting"))
            observer->wait_until = read_wait_until(value);
        else if (slice_is(name, "handing"))
            CHECK(pack_read_boolean(&inside, &handing) == STATUS_OK);
    }
    const struct slice invitations = pack_field_of(packed, "invited");
    buffer_clear(&observer->invited);
    buffer_append(&observer->invited, invitations.data, invitations.size);
    observer->handing = handing;
    observer->wanted = !manual || invited || handing;
}

struct slice replica_invited(const struct replica *replica)
{
    return buffer_slice(&replica->observer.invited);
}

/* --- carrying it out -------------------------------------------------------------------------------------------------------- */

static void give_back(struct replica *replica, const char *why)
{
    struct membership_change *all = &replica->change;
    struct buffer payload = {0};
    pack_array(&payload, 5);
    pack_name(&payload, "leader");
    pack_boolean(&payload, false);
    pack_u64(&payload, all->decision);
    pack_array(&payload, 0);
    pack_text(&payload, slice_text(why));
    requests_propose_own(replica, ENTRY_MEMBERSHIP, buffer_slice(&payload));
    buffer_close(&payload);
    all->try_at = replica->now.boot_ms + PATIENCE_ELECTIONS * (uint64_t)replica->core.options.election_timeout_ms;
    LOG(LOG_WARN, "members", "the change of members decided at entry %llu cannot be carried out: %s",
        (unsigned long long)all->decision, why);
}

static void again_later(struct replica *replica, const char *why)
{
    const struct membership_change *all = &replica->change;
    if (replica->now.boot_ms - all->since >
        PATIENCE_ELECTIONS * (uint64_t)replica->core.options.election_timeout_ms)
        give_back(replica, why);
}

/* Whether a voter of `goal` has a state to serve from, and to send to the others. A node that is parked because it waits
 * for a leader of its own version has one. */
static bool keeps_a_state(const struct replica *replica, const struct members *goal)
{
    for (size_t i = 0; i < replica->peers.count; i++) {
        const struct peer *peer = &replica->peers.list[i];
        const struct member *member = members_find(goal, peer->member.id);
        if (member == NULL || (member->roles & MEMBER_VOTER) == 0)
            continue;
        if (member->id == replica->identity.id ||
            (peer->digests.unsaid_since == 0 &&
             (!peer->digests.parked || peer->hello.fingerprint != replica->config.fingerprint)))
            return true;
    }
    return false;
}

static void change(struct replica *replica)
{
    struct membership_change *all = &replica->change;
    const struct members *now = members_now(replica);
    struct raft_configuration goal;
    if (now == NULL || now->id != all->expected)
        return; /* it is under way, or the next one that is applied ends this */
    if (!disk_space_log_can_grow(replica, 0))
        return; /* it waits for room */
    if (!keeps_a_state(replica, all->goal)) {
        again_later(replica, "all voters that would remain are parked, or do not answer");
        return;
    }
    members_to_raft(all->goal, &goal);
    struct raft_event event = {
        .type = RAFT_EVENT_CHANGE,
        .change = {.configuration = &goal, .expected_id = all->expected, .force = all->force}};
    all->asked = all->goal;
    replica_step(replica, &event);
    all->asked = NULL;
    switch (replica->core.effects.change) {
    case RAFT_CHANGE_TAKEN:
        LOG(LOG_INFO, "members", "this leader carries out the change of members decided at entry %llu",
            (unsigned long long)all->decision);
        break;
    case RAFT_CHANGE_TOO_EARLY:
    case RAFT_CHANGE_PENDING:
    case RAFT_CHANGE_TRANSFERRING:
        again_later(replica, "another change or transfer did not finish for a long time");
        break;
    case RAFT_CHANGE_BEHIND:
        again_later(replica, "a new voter did not catch up");
        break;
    case RAFT_CHANGE_NO_VOTERS:
    case RAFT_CHANGE_UNSOUND:
    case RAFT_CHANGE_TOO_MANY:
        give_back(
            replica,
            "the new configuration would be invalid: it has no voters, too many members, or an invalid priority");
        break;
    default:
        break;
    }
}

static void transfer(struct replica *replica)
{
    struct membership_change *all = &replica->change;
    if (all->transferring || core_is_transferring(replica))
        return;
    if (all->transfer_to == replica->identity.id) {
        give_back(replica, "that node leads already");
        return;
    }
    /* A policy can decide again. An operator cannot, so that transfer waits for the node. */
    const struct peer *successor = replica_peer(replica, all->transfer_to);
    if (all->by_policy && successor != NULL && health_peer_down_ms(replica, successor) > 0) {
        give_back(replica, "that node is down");
        return;
    }
    if (all->by_policy && successor != NULL && health_peer_is_far_behind(successor)) {
        again_later(replica, "that node has yet to apply its log");
        return;
    }
    struct raft_event event = {.type = RAFT_EVENT_TRANSFER, .transfer = {.to = all->transfer_to}};
    replica_step(replica, &event);
    if (replica->core.effects.transfer == RAFT_TRANSFER_BEGUN)
        all->transferring = true;
    else if (replica->core.effects.transfer == RAFT_TRANSFER_REFUSED)
        again_later(replica, "that node is not a voter, or does not answer");
}

void change_transfer_ended(struct replica *replica)
{
    struct membership_change *all = &replica->change;
    const bool is_declined = replica->core.effects.transfer == RAFT_TRANSFER_DECLINED;
    if (!all->transferring || (replica->core.effects.transfer != RAFT_TRANSFER_FAILED && !is_declined))
        return;
    all->transferring = false;
    give_back(replica, is_declined ? "that node declined to take over"
                                   : "that node did not take over within an election time-out");
}

/* How far the voters are towards the entry `last`, in sum. */
static raft_index sum_held(const struct replica *replica, raft_index last)
{
    struct raft_status status;
    raft_index sum = 0;
    raft_get_status(replica->core.raft, &status);
    for (size_t i = 0; i < status.peers_count; i++) {
        const struct member *member = members_find(members_now(replica), status.peers[i].id);
        const raft_index match = status.peers[i].match_index;
        if (member != NULL && (member->roles & (MEMBER_VOTER | MEMBER_OLD_VOTER)) != 0)
            sum += match < last ? match : last;
    }
    return sum;
}

static bool is_joint(const struct members *members)
{
    for (size_t i = 0; i < members->count; i++)
        if (members->list[i].roles & MEMBER_OLD_VOTER)
            return true;
    return false;
}

static void give_up_where_nothing_moves(struct replica *replica)
{
    struct membership_change *all = &replica->change;
    const struct members *now = members_now(replica);
    const uint64_t patience = STILL_ELECTIONS * (uint64_t)replica->core.options.election_timeout_ms;
    if (!replica_leads(replica) || now == NULL || now->id <= replica->core.effects.commit_index || !is_joint(now)) {
        all->held_since = 0;
        return;
    }
    const raft_index held = sum_held(replica, now->id);
    if (all->held_since == 0 || held != all->held) {
        all->held = held;
        all->held_since = replica->now.boot_ms;
    }
    if (replica->now.boot_ms - all->held_since < patience)
        return;
    struct raft_event event = {.type = RAFT_EVENT_ABORT_CHANGE};
    all->held_since = replica->now.boot_ms;
    replica_step(replica, &event);
    if (replica->core.effects.change == RAFT_CHANGE_TAKEN)
        LOG(LOG_WARN, "members", "the new voters do not store entries: the change of members is undone");
}

void change_turn(struct replica *replica)
{
    struct membership_change *all = &replica->change;
    give_up_where_nothing_moves(replica);
    if (!replica_leads(replica) || all->decision == 0) {
        all->since = all->try_at = 0;
        all->transferring = false;
        return;
    }
    if (replica_is_parked(replica) || replica->shutdown.stopping || replica->now.boot_ms < all->try_at ||
        replica_awaits_runtime(replica) ||
        raft_term_at(replica->core.raft, replica->applier.applied) != replica->core.effects.term)
        return;
    if (all->since == 0)
        all->since = replica->now.boot_ms;
    all->try_at = replica->now.boot_ms + replica->core.options.heartbeat_ms;
    if (all->transfer_to != 0)
        transfer(replica);
    else if (all->goal != NULL)
        change(replica);
}
