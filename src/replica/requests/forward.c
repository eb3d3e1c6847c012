/* replica/requests/forward.c - requests that this node has sent to the leader: sent again if need be, and answered.
 *
 * A command without a session is sent once. A command with a session may be sent again, to whichever node leads,
 * because (session, seq) runs once. A query may be sent again, too. But a deploy that this node has not applied may
 * have made it a command. So the second time it is marked as a query, and a leader refuses it if it has become a
 * command.
 *
 * Once an attempt may have had an effect, a refusal of a later attempt does not tell the result of the first one. The
 * exception is the log's own answer to the same (session, seq).
 */
#include "replica/requests/requests.h"

#include "base/trace.h"
#include "replica/disk_space/disk_space.h"
#include "replica/reads/reads.h"
#include "replica/replica_private.h"
#include "replica/shared/health.h"
#include "replica/shared/questions.h"
#include "replica/shared/request_table.h"
#include "replica/shared/shared.h"
#include "replica/shared/spans.h"
#include "wire/pack.h"

/* Commands take a new route from now on. order.c holds later ones back until those on the old route are answered. */
static void change_route(struct replica *replica)
{
    replica->route.now++;
    replica->route.since = replica->now.boot_ms;
    replica->route.differ = true;
}

/* A request has come back from the leader, and will be sent again. */
static void came_back(struct replica *replica, const struct pending *request)
{
    if (request->way == replica->route.now)
        change_route(replica);
}

/* Whether the request may be sent again, whatever became of the first attempt. */
static bool may_repeat(const struct pending *request)
{
    return request->is_query || request->looks_query || request->once;
}

void forward_refuse(struct replica *replica, struct pending *request, node_id leader)
{
    const struct peer *peer = replica_peer(replica, leader);
    if (request->origin != 0) { /* its client did ask for forwarding */
        request_fail(replica, request, ERROR_NO_LEADER, "the node it was forwarded to no longer leads");
        return;
    }
    struct buffer error = {0};
    const struct pack_fields fields = pack_fields(&error);
    pack_put_string(fields, "code", "NOT_LEADER");
    const struct pack_fields data = pack_fields(pack_put(fields, "data"));
    pack_put_string(data, "address", peer != NULL ? peer->member.address : "");
    pack_put_u64(data, "leader", leader);
    pack_put_string(fields, "message", "this node does not lead");
    request_end(replica, request, false, true, 0, buffer_slice(&error));
    buffer_close(&error);
}

/* Sends a sampled request with its trace context. */
static bool send_sampled(struct replica *replica, const struct pending *request, node_id leader,
                         struct message *message)
{
    struct buffer ticket = {0};
    request_pack_traced_ticket(request_ticket(request), &request->trace->context, &ticket);
    message->forward.ticket = buffer_slice(&ticket);
    message->forward.span = request->trace->received.id;
    const bool sent = link_send_message(replica, leader, message, NULL, 0);
    buffer_close(&ticket);
    return sent;
}

void forward_request(struct replica *replica, struct pending *request, node_id leader)
{
    struct message message = {.type = MESSAGE_FORWARD};
    uint64_t left = request->deadline > replica->now.boot_ms ? request->deadline - replica->now.boot_ms : 1;
    message.forward = (struct message_forward){
        .id = request_token(replica, request),
        .timeout_ms = (uint32_t)left,
        .flags = (request->query_only ? FORWARD_QUERY_ONLY : 0u) | (request->batch ? FORWARD_BATCH : 0u) |
                 (request->dry_run ? FORWARD_DRY_RUN : 0u) | (request->lease ? FORWARD_LEASE : 0u) |
                 (request->by_name ? FORWARD_BY_NAME : 0u) |
                 (request->anonymous == REQUEST_ANONYMOUS_OPEN ? FORWARD_ANONYMOUS_OPEN : 0u) |
                 (request->anonymous == REQUEST_ANONYMOUS_CLOSED ? FORWARD_ANONYMOUS_CLOSED : 0u),
        .name = request_name(request),
        .args = request_args(request),
        .ticket = request_ticket(request),
        .user_mark = request->user_mark};
    if (!(request->trace != NULL ? send_sampled(replica, request, leader, &message)
                                 : link_send_message(replica, leader, &message, NULL, 0))) {
        request_wait(replica, request);
        return;
    }
    request->state = REQUEST_FORWARDED;
    request->peer = leader;
    request->way = replica->route.now;
    request->crossed = false;
    request->doubtful_until = 0;
    request->is_query = request->query_only || request->dry_run || admin_request_reads(request);
    request->looks_query = catalog_find(replica->applier.catalog, request_name(request)) == CATALOG_QUERY;
}

/* --- answers that come ------------------------------------------------------------------------------------------------------------ */

/* Nothing came of this attempt, and there will be another. */
static void wait_again(struct replica *replica, struct pending *request)
{
    came_back(replica, request);
    request->state = REQUEST_WAITING; /* it is nowhere else: request_fail relies on it */
    request_wait(replica, request);
}

/* The node that was asked does not lead any more, or parked: another will. */
static bool may_end_well(const struct message_forwarded *answer)
{
    struct slice code;
    struct slice message;
    struct slice data;
    if (answer->ok || error_unpack(answer->value, &code, &message, &data) != STATUS_OK)
        return false;
    return slice_equal(code, slice_text("NO_LEADER")) || slice_equal(code, slice_text("LOST"));
}

/* The request may have been executed, and no answer will come. Repeats queries and the commands of a session; others
 * fail as LOST. */
static void lose(struct replica *replica, struct pending *request, const char *why)
{
    if (may_repeat(request)) {
        request->maybe_executed = request->maybe_executed || !request->is_query;
        request->query_only |= request->looks_query && !request->once;
        came_back(replica, request);
        request_wait(replica, request);
    } else {
        request_fail(replica, request, ERROR_LOST, why);
    }
}

/* An error must be well-formed: the client relies on its code. */
static bool is_answer(const struct message_forwarded *answer)
{
    struct slice code;
    struct slice message;
    struct slice data;
    return answer->ok || error_unpack(answer->value, &code, &message, &data) == STATUS_OK;
}

void request_forwarded(struct replica *replica, struct pending *request, const struct message_forwarded *answer)
{
    if (replica->route.differ)
        requests_retry_waiting(replica); /* others may have waited for it */
    if (!is_answer(answer)) {
        LOG(LOG_WARN, "link", "node %llu sent an invalid answer to a request", (unsigned long long)request->peer);
        lose(replica, request, "the leader's answer is invalid; the outcome is unknown");
        return;
    }
    if (answer->definite && may_end_well(answer)) {
        wait_again(replica, request);
        return;
    }
    if (request->once && !request->is_query && may_end_well(answer)) {
        request->maybe_executed = true;
        came_back(replica, request);
        request_wait(replica, request);
        return;
    }
    request->usage = (struct vm_usage){.cost = answer->cost};
    request_end(replica, request, answer->ok, answer->definite, answer->index, answer->value);
}

/* A new link from a peer: it may have answered on the one before, which was dead already. Repeats the requests that may
 * be sent twice. The others keep waiting, for the answer may have been kept. */
void request_link_new(struct replica *replica, node_id peer)
{
    for (uint32_t i = 0; i < replica->requests.capacity && replica->requests.count > 0; i++) {
        struct pending *request = &replica->requests.slots[i];
        if (request->state != REQUEST_FORWARDED || request->peer != peer)
            continue;
        request->crossed = true;
        if (may_repeat(request))
            lose(replica, request, "");
    }
    read_lost(replica, peer);
    requests_retry_waiting(replica);
}

/* Another node leads. The old leader may hang for long while its links stay open, so requests that may be sent twice go
 * to the new one. A node that ends repeats none, and still gets the answers that come. */
void request_leader_new(struct replica *replica)
{
    change_route(replica);
    for (uint32_t i = 0;
         i < replica->requests.capacity && replica->requests.count > 0 && !replica->shutdown.stopping; i++) {
        struct pending *request = &replica->requests.slots[i];
        if (request->state == REQUEST_FORWARDED && request->peer != replica->core.effects.leader &&
            may_repeat(request))
            lose(replica, request, "");
    }
}

static const char link_broke[] = "the link to the leader broke; the outcome is unknown";

/* Requests that were forwarded to the peer may have been executed. Repeats queries and the commands of sessions. For
 * other commands, a node that ends reports the outcome on its own link, and that message may arrive after the end of
 * this link. */
void request_link_lost(struct replica *replica, node_id peer, bool answers_come)
{
    if (peer == replica->core.effects.leader)
        change_route(replica);
    for (uint32_t i = 0; i < replica->requests.capacity && replica->requests.count > 0; i++) {
        struct pending *request = &replica->requests.slots[i];
        if (request->state != REQUEST_FORWARDED || request->peer != peer)
            continue;
        if (!answers_come || may_repeat(request))
            lose(replica, request, link_broke);
        else if (request->doubtful_until == 0)
            request->doubtful_until = replica->now.boot_ms + replica->core.options.heartbeat_ms;
    }
    read_lost(replica, peer);
    requests_retry_waiting(replica);
}

void forward_doubt(const struct replica *replica, struct pending *request)
{
    if (request->doubtful_until == 0)
        request->doubtful_until = replica->now.boot_ms + replica->core.options.election_timeout_ms;
}

/* True if another leader than `peer` has committed. That decides all entries of `peer`, which answers as soon as it has
 * applied them. This node's own progress shows how long that takes. */
static bool is_superseded(const struct replica *replica, node_id peer)
{
    const struct raft_effects *effects = &replica->core.effects;
    if (effects->leader == 0 || effects->leader == peer)
        return false;
    const raft_index reached = replica_is_parked(replica) ? effects->commit_index : replica->applier.applied;
    return raft_term_at(replica->core.raft, reached) == effects->term;
}

bool forward_gives_up(struct replica *replica, struct pending *request)
{
    if (request->state != REQUEST_FORWARDED)
        return false;
    const bool superseded = is_superseded(replica, request->peer);
    if (superseded)
        forward_doubt(replica, request);
    if (request->doubtful_until == 0 || replica->now.boot_ms < request->doubtful_until)
        return false;
    lose(replica, request,
         superseded ? "the leader was replaced before it answered; the outcome is unknown" : link_broke);
    return true;
}

/* A peer says that it ends. Its answers came before this, on the same link. So a request without an answer was not
 * taken, unless its answer went out on an older link, or was dropped because its client had stopped waiting. */
void request_peer_ended(struct replica *replica, node_id id)
{
    for (uint32_t i = 0; i < replica->requests.capacity && replica->requests.count > 0; i++) {
        struct pending *request = &replica->requests.slots[i];
        if (request->state != REQUEST_FORWARDED || request->peer != id || request->deadline <= replica->now.boot_ms)
            continue;
        if (request->crossed)
            lose(replica, request, link_broke);
        else
            wait_again(replica, request);
    }
    requests_retry_waiting(replica);
}

/* Entries may not come for long: the disk takes none, or hangs, or a snapshot is on its way. */
static bool is_stuck(const struct replica *replica, const struct read_wait *wait)
{
    return wait->index > replica->applier.applied + READ_FAR_ENTRIES || disk_space_refuses(replica) ||
           replica_is_paused(replica) ||
           replica->now.boot_ms > wait->told_at + replica->core.options.election_timeout_ms;
}

/* A snapshot is to have all that was acknowledged before it was asked for, and a full disk takes no more of that. */
static bool refuse_snapshot(struct replica *replica, const struct read_wait *wait, struct pending *request)
{
    if (!request->snapshot || wait->index <= replica->log.last_index || !disk_space_refuses(replica))
        return false;
    request_fail(
        replica, request, ERROR_BUSY,
        disk_space_copy_fails(replica)
            ? "no snapshot was taken: this node holds a removed file that it cannot put back, and takes no "
              "entries; see tidelock status, or ask another node"
            : "no snapshot was taken: the disk of this node is nearly full, and it takes no more entries; free "
              "some "
              "space there, or ask another node");
    return true;
}

/* The first run of a live query stays here: it tells this node's machine which rows to follow. */
static bool any_node_answers(const struct pending *request)
{
    return request->forward && !request->stale && !request->snapshot && !request->ready && request->live == 0;
}

void read_pass_on(struct replica *replica)
{
    const node_id leader = replica->core.effects.leader;
    if (leader == 0 || leader == replica->identity.id)
        return;
    for (size_t i = 0; i < replica->reads.count; i++) {
        const struct read_wait *wait = &replica->reads.list[i];
        /* A read without `leader` got its index while this node led. */
        const bool may_pass = wait->leader != 0 || replica_is_paused(replica);
        if (!may_pass || wait->index <= replica->applier.applied || !is_stuck(replica, wait))
            continue;
        struct pending *request = request_of(replica, wait->token);
        if (request == NULL || request->state != REQUEST_READING || refuse_snapshot(replica, wait, request) ||
            !any_node_answers(request))
            continue;
        read_withdraw(replica, i);
        forward_request(replica, request, leader);
    }
}
