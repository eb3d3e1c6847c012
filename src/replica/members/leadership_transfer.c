/* replica/members/leadership_transfer.c - hands leadership to another node (thesis §3.10), on request, or because this
 * node ends.
 *
 * The core lets the other node catch up, and tells it to campaign. Meanwhile it takes no proposals: they wait here, and
 * go to the next leader. If that node declines or takes too long, this node leads on. tidelock.transfer may
 * name a member; without one, the voter that lacks least takes over. Its answer is {leader, term}, once that node
 * leads.
 *
 * The core hears which members can lead (RAFT_EVENT_STANDING). A follower says with its answers whether it is parked
 * (replica/state/digest_agreement.c), and in HELLO which runtime it has. A node
 * that waits because its runtime is not the leader's is the last choice, and only if most voters have its runtime. That
 * is so at the end of a rolling upgrade, when the last old leader ends.
 */
#include "replica/members/members.h"

#include <stdio.h>

#include "replica/disk_space/disk_space.h"
#include "replica/log/log.h"
#include "replica/replica_private.h"
#include "replica/shared/health.h"
#include "replica/shared/questions.h"
#include "replica/shared/request_table.h"
#include "replica/shared/shared.h"
#include "replica/snapshot/policy.h"
#include "replica/snapshot/send.h"
#include "wire/pack.h"

static bool read_goal(struct slice args, node_id *to)
{
    struct pack_reader reader = pack_reader_make(args);
    struct pack_item item;
    uint32_t count = 0;
    *to = 0;
    if (pack_read_array(&reader, &count) != STATUS_OK || count > 1)
        return false;
    if (count == 0)
        return true;
    struct pack_reader number = reader;
    if (pack_read(&reader, &item) == STATUS_OK && item.type == PACK_NIL)
        return true;
    return pack_read_u64(&number, to) == STATUS_OK && *to != 0;
}

/* --- who can lead ------------------------------------------------------------------------------------------------------------- */

/* Whether more than half of the voters have this fingerprint, and states that a node with these rules
 * (script/language/runtime.h) can continue. */
static bool is_common(struct replica *replica, uint64_t fingerprint, uint64_t newest)
{
    const struct members *now = members_now(replica);
    size_t voters = 0;
    size_t same = 0;
    for (size_t i = 0; now != NULL && i < now->count; i++) {
        const node_id id = now->list[i].id;
        const struct peer *peer = replica_peer(replica, id);
        if ((now->list[i].roles & MEMBER_VOTER) == 0)
            continue;
        voters++;
        if (id == replica->identity.id)
            same += replica->config.fingerprint == fingerprint && replica->machine.runtime <= newest;
        else if (peer != NULL)
            same += peer->hello.fingerprint == fingerprint && peer->hello.runtime <= newest;
    }
    return same * 2 > voters;
}

static enum raft_standing standing_of(struct replica *replica, const struct peer *peer)
{
    if (peer->hello.ending)
        return RAFT_UNABLE;
    const bool waits = peer->hello.fingerprint != 0 && (peer->hello.fingerprint != replica->config.fingerprint ||
                                                        peer->hello.runtime_newest < replica->machine.runtime);
    if (waits) /* and then it says that it is parked */
        return is_common(replica, peer->hello.fingerprint, peer->hello.runtime_newest) ? RAFT_LAST_CHOICE
                                                                                       : RAFT_UNABLE;
    if (peer->digests.parked)
        return RAFT_UNABLE;
    if (give_way_would_follow(replica, peer))
        return RAFT_LAST_CHOICE;
    return health_peer_is_far_behind(peer) ? RAFT_FAR_BEHIND : RAFT_ABLE;
}

static enum raft_standing own_standing(struct replica *replica)
{
    if (replica->shutdown.stopping)
        return RAFT_UNABLE; /* it refuses all commands */
    if (!replica_is_parked(replica) && give_way_has_yielded(replica))
        return RAFT_UNABLE; /* the leader does not know, and may prefer it */
    if (!replica_is_parked(replica) && disk_space_was_full(replica))
        return RAFT_LAST_CHOICE; /* it would refuse commands */
    const bool is_behind = replica->applier.catching_up.is_far_behind || replica_is_paused(replica);
    if (!replica_is_parked(replica))
        return is_behind ? RAFT_FAR_BEHIND : RAFT_ABLE;
    const bool waits = replica->machine.parked_at == 0 && replica->divergence.state == DIVERGE_NONE;
    return waits && is_common(replica, replica->config.fingerprint, replica->runtime.newest) ? RAFT_LAST_CHOICE
                                                                                             : RAFT_UNABLE;
}

static void tell(struct replica *replica, node_id id, enum raft_standing standing)
{
    struct raft_event event = {.type = RAFT_EVENT_STANDING, .standing = {.id = id, .standing = standing}};
    if (raft_get_standing(replica->core.raft, id) != standing)
        replica_step(replica, &event);
}

void leadership_transfer_turn(struct replica *replica)
{
    tell(replica, replica->identity.id, own_standing(replica));
    for (size_t i = 0; i < replica->peers.count; i++)
        if (replica->peers.list[i].membership.roles != 0 &&
            replica->peers.list[i].member.id != replica->identity.id)
            tell(replica, replica->peers.list[i].member.id, standing_of(replica, &replica->peers.list[i]));
    give_way_turn(replica);
}

/* A node that only lacks links stays silent, because it may have them when the leader repeats its TimeoutNow. */
bool leadership_transfer_declines(struct replica *replica, const struct message *timeout_now)
{
    if (give_way_admits_handover(replica, timeout_now) && !replica->disk_space.log_full &&
        !replica->handover.rests && raft_get_standing(replica->core.raft, replica->identity.id) != RAFT_UNABLE)
        return false;
    const struct message answer = {.type = MESSAGE_ALIVE, .alive = {ALIVE_DECLINE, timeout_now->transfer}};
    if (timeout_now->transfer != 0)
        (void)link_send_message(replica, timeout_now->raft.from, &answer, NULL, 0);
    return true;
}

void leadership_transfer_declined(struct replica *replica, node_id by, uint64_t transfer)
{
    if (transfer == replica->core.transfers) /* the answer to an earlier one may come late */
        replica_step(replica, &(struct raft_event){.type = RAFT_EVENT_PEER_DECLINES, .peer = {.peer = by}});
}

/* --- by request --------------------------------------------------------------------------------------------------------------- */

static void end_well(struct replica *replica, struct pending *request, node_id leader)
{
    struct buffer value = {0};
    const struct pack_fields fields = pack_fields(&value);
    pack_put_u64(fields, "leader", leader);
    pack_put_u64(fields, "term", replica->core.effects.term);
    request_end(replica, request, true, true, 0, buffer_slice(&value));
    buffer_close(&value);
}

static void fail(struct replica *replica, struct pending *request, enum error_code code, const char *format,
                 node_id id)
{
    char text[200];
    snprintf(text, sizeof text, format, (unsigned long long)id);
    request_fail(replica, request, code, text);
}

static void step(struct replica *replica, node_id to)
{
    struct raft_event event = {.type = RAFT_EVENT_TRANSFER, .transfer = {.to = to}};
    replica_step(replica, &event);
    outbox_drain(replica, snapshot_send_offer);
}

static void refuse(struct replica *replica, struct pending *request, node_id to)
{
    const char *why = to != 0 ? raft_why_no_transfer(replica->core.raft, to) : NULL;
    char text[200] = "there is no other voter that answers and can lead: this node leads on";
    if (why != NULL)
        snprintf(text, sizeof text, "node %llu %s: this node leads on", (unsigned long long)to, why);
    request_fail(replica, request, ERROR_CONFLICT, text);
}

void leadership_transfer_serve(struct replica *replica, struct pending *request)
{
    node_id to = 0;
    if (!read_goal(request_args(request), &to)) {
        request_fail(replica, request, ERROR_BAD_ARGS, "tidelock.transfer takes nothing, or the id of a member");
    } else if (to == replica->identity.id) {
        end_well(replica, request, to);
    } else if (to != 0 && replica_peer(replica, to) == NULL) {
        fail(replica, request, ERROR_NOT_FOUND, "node %llu is no member of this cluster", to);
    } else if (core_is_transferring(replica)) {
        fail(replica, request, ERROR_CONFLICT, "leadership is being handed to node %llu already",
             core_transfer_target(replica));
    } else {
        request->state = REQUEST_TRANSFER;
        request->peer = to;
        uint64_t token = request_token(replica, request);
        step(replica, to);
        request = request_of(replica, token);
        if (request == NULL || request->state != REQUEST_TRANSFER)
            return; /* it has ended already */
        if (replica_leads(replica) && core_transfer_target(replica) == 0)
            refuse(replica, request, to);
        else if (replica_leads(replica))
            request->peer = core_transfer_target(replica);
    }
}

static void end_all(struct replica *replica, enum error_code code, const char *format)
{
    for (uint32_t i = 0; i < replica->requests.capacity; i++)
        if (replica->requests.slots[i].state == REQUEST_TRANSFER)
            fail(replica, &replica->requests.slots[i], code, format, replica->requests.slots[i].peer);
}

void leadership_transfer_effects(struct replica *replica)
{
    if (replica->core.effects.transfer == RAFT_TRANSFER_FAILED)
        end_all(replica, ERROR_CONFLICT,
                "node %llu did not take over within an election time-out: the old leader leads on. Try again when "
                "tidelock status "
                "shows that the node has caught up");
    if (replica->core.effects.transfer == RAFT_TRANSFER_DECLINED)
        end_all(replica, ERROR_CONFLICT,
                "node %llu did not take over, because it is full, parked or stopping: the old leader leads on");
    if (replica->core.effects.transfer != RAFT_TRANSFER_BEGUN)
        requests_retry_waiting(replica); /* what waited for it */
}

void leadership_transfer_leader_known(struct replica *replica)
{
    const node_id leader = replica->core.effects.leader;
    for (uint32_t i = 0; i < replica->requests.capacity; i++) {
        struct pending *request = &replica->requests.slots[i];
        if (request->state != REQUEST_TRANSFER || core_transfer_target(replica) != 0)
            continue;
        if (request->peer == leader || request->peer == 0)
            end_well(replica, request, leader);
        else
            fail(replica, request, ERROR_CONFLICT, "another node leads now: node %llu", leader);
    }
}

/* Whether a transfer has yet to be tried, or is in progress. */
static bool hands_over(struct replica *replica)
{
    if (replica->now.boot_ms < replica->health.led_at + replica->core.options.heartbeat_ms)
        return true; /* it has just begun to lead: the others have yet to say whether they can */
    if (!replica->handover.tried_at_stop) {
        replica->handover.tried_at_stop = true;
        step(replica, 0);
    }
    return core_is_transferring(replica);
}

/* Whether requests need this ending node as their leader. Requests that it forwarded to an earlier leader, and running
 * queries, do not count: they may take long. */
static bool serves_some(const struct replica *replica)
{
    for (uint32_t i = 0; i < replica->requests.capacity && replica->requests.count > 0; i++) {
        const enum request_state state = replica->requests.slots[i].state;
        if (state == REQUEST_PROPOSED || state == REQUEST_READING)
            return true;
    }
    return false;
}

/* Gives up leadership once the requests that are in the log already have their real answers. Without a successor,
 * the node leads until it knows that it needs no final snapshot or seal, because only a leader can get those confirmed. */
void leadership_transfer_end(struct replica *replica)
{
    if (!replica->shutdown.stopping || !replica_leads(replica) || serves_some(replica) || hands_over(replica) ||
        replica->log.jobs > 0 || snapshot_policy_needs_final(replica) || replica->sealing.delays_stop)
        return;
    struct raft_event event = {.type = RAFT_EVENT_STEP_DOWN, .step_down = {.why = "the node ends"}};
    replica_step(replica, &event);
    outbox_drain(replica, snapshot_send_offer);
}
