/* replica/state/rebuild.c - a node takes the leader's state, because its own is not to be trusted, or because its disk
 * is full.
 *
 * Its log may lack nothing, so the core would take no snapshot. The node asks for one itself, until it is offered one
 * that includes all that it has applied. If the leader has none, it takes one, or hands over to a voter that has one
 * (replica/members/members.h). The snapshot is fetched and built like any other (replica/snapshot/receive.c). Then it
 * replaces the state alone, and the entries after it are applied from this node's log. The file does not count here: a
 * restart begins from the own snapshot, so the node takes a new one at once.
 *
 * A node that started without a state (lost_state.c) says so in each question. It can say no digest, so the leader does
 * not wait for one (digest_agreement.c).
 *
 * A node that is well first asks the leader whether the others can make a snapshot without it.
 */
#include "replica/state/state.h"

#include "base/trace.h"
#include "replica/disk_space/disk_space.h"
#include "replica/log/log.h"
#include "replica/replica_private.h"
#include "replica/shared/health.h"
#include "replica/shared/questions.h"
#include "replica/shared/request_table.h"
#include "replica/shared/shared.h"
#include "replica/snapshot/policy.h"
#include "replica/snapshot/receive.h"
#include "replica/snapshot/send.h"
#include "replica/snapshot/writer.h"
#include "wire/pack.h"

enum {
    ASK_MS = 500,
    BORROW_ELECTIONS = 20 /* time-outs in which the leader offers its snapshot, or this node tries its own again */
};

static void ask(struct replica *replica, raft_index need, enum rebuild_word word)
{
    struct message message = {.type = MESSAGE_REBUILD,
                              .rebuild = {.need = need, .word = word, .lost = replica->rebuild.lost}};
    (void)link_send_message(replica, replica->core.effects.leader, &message, NULL, 0);
}

/* All that was given to the machine, so that nothing is applied twice, and that at which it parked. */
static raft_index needed(const struct replica *replica)
{
    const raft_index given = replica->applier.next - 1;
    return replica->machine.parked_at > given ? replica->machine.parked_at : given;
}

/* --- whether a node that is well may park for it --------------------------------------------------------------------------------- */

static void begin(struct replica *replica)
{
    replica->rebuild.asking = false;
    replica->rebuild.on = true;
    replica->rebuild.ask_at = replica->now.boot_ms;
    LOG(LOG_WARN, "replica", "an operator asked for a rebuild: this node replaces its state with the leader's");
    diverge_park(replica, replica->applier.applied, "it is being rebuilt from the leader's state");
}

static void fail_all(struct replica *replica, const char *why)
{
    for (uint32_t i = 0; i < replica->requests.capacity && replica->requests.count > 0; i++)
        if (replica->requests.slots[i].state == REQUEST_REBUILD)
            request_fail(replica, &replica->requests.slots[i], ERROR_CONFLICT, why);
}

/* `fails`: the leader tried to make a snapshot, and could not. */
static void refuse(struct replica *replica, bool fails)
{
    replica->rebuild.asking = false;
    fail_all(replica,
             fails ? "the leader cannot make a snapshot, and this node would stay parked: tidelock status says "
                     "why it fails"
                   : "without this node no majority can agree on a snapshot, and it would stay parked: first "
                     "start the nodes that are down, and rebuild those that are parked");
}

/* A snapshot counts when a majority has the same state. A node that is parked has none. */
static bool can_spare(const struct replica *replica, node_id id)
{
    bool counts[REPLICA_PEERS_MAX] = {false};
    for (size_t i = 0; i < replica->peers.count; i++) {
        const struct peer *peer = &replica->peers.list[i];
        const bool leaves = peer->rebuild.spared_until > replica->now.boot_ms;
        const bool answers = peer->contact.out != NULL && !peer->digests.parked && !leaves &&
                             health_peer_down_ms(replica, peer) == 0;
        counts[i] = peer->member.id != id && (peer->member.id == replica->identity.id || answers);
    }
    return members_majority(replica, counts);
}

static bool has_snapshot(const struct replica *replica, raft_index need)
{
    return snapshots_have_intact(&replica->snapshots) && snapshots_newest(&replica->snapshots)->index >= need;
}

/* Whether this node has tried to take a snapshot for the peer. *fails: it cannot, because a snapshot format loses data,
 * say. */
static bool has_tried(struct replica *replica, struct peer *peer, raft_index need, bool *fails)
{
    const struct snapshots *snapshots = &replica->snapshots;
    const bool forgotten =
        replica->now.boot_ms >= peer->rebuild.spared_until + 4 * ASK_MS; /* it asks for another request */
    if (peer->rebuild.spare_index == 0 || forgotten) {
        peer->rebuild.spare_index = need;
        peer->rebuild.spare_failed = snapshots->failed;
    }
    const bool has = has_snapshot(replica, peer->rebuild.spare_index);
    *fails = !has && snapshots->failed > peer->rebuild.spare_failed;
    if (has || *fails) {
        peer->rebuild.spare_index = 0;
        return true;
    }
    if (replica->applier.applied >= peer->rebuild.spare_index)
        snapshot_policy_request(replica, peer->rebuild.spare_index);
    return false;
}

static void answer(struct replica *replica, struct peer *peer, raft_index need)
{
    struct message message = {.type = MESSAGE_REBUILD, .rebuild = {.word = REBUILD_YES}};
    const uint64_t spared_until = replica->now.boot_ms + replica->core.options.election_timeout_ms;
    bool fails = false;
    if (replica_is_parked(replica) || !replica_leads(replica) || skip_is_too_early(replica))
        return; /* it asks again */
    if (!can_spare(replica, peer->member.id)) {
        const bool has = has_snapshot(replica, need);
        message.rebuild.word = has ? REBUILD_YES : REBUILD_NO;
        message.rebuild.need = has ? replica->snapshots.files[0].index : need;
    } else if (!has_tried(replica, peer, need, &fails)) {
        peer->rebuild.spared_until = spared_until; /* no other node may park meanwhile */
        return;
    } else if (fails) {
        message.rebuild.word = REBUILD_NO;
    }
    if (message.rebuild.word == REBUILD_YES) /* by then it says that it is parked */
        peer->rebuild.spared_until = spared_until;
    (void)link_send_message(replica, peer->member.id, &message, NULL, 0);
}

static void answered(struct replica *replica, node_id from, const struct message_rebuild *said)
{
    if (!replica->rebuild.asking || from != replica->core.effects.leader)
        return;
    if (said->word == REBUILD_NO)
        refuse(replica, said->need == 0);
    else if (said->need == 0 || said->need >= needed(replica))
        begin(replica);
}

static bool is_waited_for(const struct replica *replica)
{
    for (uint32_t i = 0; i < replica->requests.capacity && replica->requests.count > 0; i++)
        if (replica->requests.slots[i].state == REQUEST_REBUILD)
            return true;
    return false;
}

/* A leader that parks costs its cluster an election, so it hands leadership over and then asks its successor. If no
 * node takes over, it parks all the same. */
static bool hands_over(struct replica *replica)
{
    if (replica->rebuild.handed_over)
        return false;
    replica->rebuild.handed_over = true;
    struct raft_event event = {.type = RAFT_EVENT_TRANSFER, .transfer = {.to = 0}};
    replica_step(replica, &event);
    return true;
}

static void ask_whether(struct replica *replica)
{
    struct rebuild_state *rebuild = &replica->rebuild;
    const node_id leader = replica->core.effects.leader;
    if (replica_is_parked(replica))
        begin(replica);
    else if (!is_waited_for(replica))
        rebuild->asking = false;
    if (!rebuild->asking || leader == 0 || replica->now.boot_ms < rebuild->ask_at)
        return;
    rebuild->ask_at = replica->now.boot_ms + ASK_MS;
    if (leader != replica->identity.id)
        ask(replica, needed(replica), REBUILD_MAY_I);
    else if (!skip_is_too_early(replica) && !can_spare(replica, leader))
        refuse(replica, false);
    else if (!skip_is_too_early(replica) && !hands_over(replica))
        begin(replica);
}

void replica_request_rebuild(struct replica *replica, uint64_t client, uint32_t timeout_ms, struct replica_time now)
{
    clock_advance(replica, now);
    struct pending *pending = request_add_own(replica, client, "tidelock.rebuild", timeout_ms);
    struct rebuild_state *rebuild = &replica->rebuild;
    if (pending == NULL)
        return;
    if (replica->core.raft == NULL || members_now(replica) == NULL || members_now(replica)->count == 1) {
        request_fail(replica, pending, replica->core.raft == NULL ? ERROR_NO_LEADER : ERROR_BAD_REQUEST,
                     replica->core.raft == NULL ? "the cluster has not formed yet"
                                                : "there is no other node whose state this one could take");
        return;
    }
    if (runtime_differs(replica) != NULL) {
        request_fail(
            replica, pending, ERROR_CONFLICT,
            "this node waits until the leader runs the same version of tidelock; another state would not help");
        return;
    }
    pending->state = REQUEST_REBUILD;
    if (rebuild->on || rebuild->asking)
        return;
    rebuild->asking = true;
    rebuild->handed_over = false;
    rebuild->ask_at = now.boot_ms;
    ask_whether(replica);
}

/* --- the snapshot ---------------------------------------------------------------------------------------------------------------- */

/* The leader can have a snapshot that makes room here: it has committed entries that this disk does not take. */
static bool leader_has_more(const struct replica *replica)
{
    return replica->membership.leader_commit >= replica->applier.next;
}

/* A full disk takes no entries, and its own snapshot, which would make room, waits for a majority that cannot say its
 * digest there any more. It can take no later one. The leader's takes its place. */
static bool is_stuck(const struct replica *replica)
{
    return replica->rebuild.borrows ||
           (snapshot_writer_is_late(replica) && replica->snapshots.writer.file.index >= replica->applier.applied &&
            leader_has_more(replica));
}

/* Drops this node's own snapshot, which would take the room that the leader's snapshot needs. */
static void borrow(struct replica *replica)
{
    struct rebuild_state *rebuild = &replica->rebuild;
    if (!rebuild->borrows)
        snapshot_writer_cancel(replica);
    if (!rebuild->borrows || replica->snapshots.receive.state != RECEIVE_IDLE)
        rebuild->borrows_until =
            replica->now.boot_ms + BORROW_ELECTIONS * (uint64_t)replica->core.options.election_timeout_ms;
    rebuild->borrows = true;
}

/* The leader may need this node's digest for its snapshot, or could not say its own in time. So a node that was offered
 * nothing tries one of its own again. */
static bool borrows_in_vain(const struct replica *replica)
{
    return replica->rebuild.borrows && replica->snapshots.receive.state == RECEIVE_IDLE &&
           (!leader_has_more(replica) || replica->now.boot_ms >= replica->rebuild.borrows_until);
}

/* The leader keeps its snapshot for this node until it hears that. */
static void end_borrowing(struct replica *replica)
{
    if (replica->rebuild.borrows)
        ask(replica, 0, REBUILD_SNAPSHOT);
    replica->rebuild.borrows = false;
}

/* The snapshot must include this entry: all that was given to the machine; or more than that, where it is to make
 * room. */
static raft_index wanted(const struct replica *replica)
{
    return replica->rebuild.on ? needed(replica) : replica->applier.next;
}

static bool may_ask(const struct replica *replica)
{
    const node_id leader = replica->core.effects.leader;
    const bool rebuilds = replica->rebuild.on && replica->machine.parked_at != 0;
    return leader != 0 && leader != replica->identity.id && replica->snapshots.receive.state < RECEIVE_BUILDING &&
           (rebuilds || is_stuck(replica));
}

uint64_t rebuild_wake_at(const struct replica *replica)
{
    const node_id leader = replica->core.effects.leader;
    const bool asks = replica->rebuild.asking && leader != 0;
    return asks || may_ask(replica) ? replica->rebuild.ask_at : UINT64_MAX;
}

/* Ends a request for another state once its reason is gone: the node resumes with its own state because, say, an
 * operator had the entry skipped at which it was parked. Otherwise the node would throw that away, unasked, when it
 * parks next. */
static void end_wish(struct replica *replica)
{
    replica->rebuild.on = false;
    fail_all(replica, "this node is no longer parked, so it keeps its own state; to replace it with the leader's "
                      "anyway, ask again");
}

void rebuild_turn(struct replica *replica)
{
    struct rebuild_state *rebuild = &replica->rebuild;
    if (rebuild->lost && replica_is_parked(replica))
        step_aside(replica);
    if (skip_came_too_late(replica))
        rebuild->on = true;
    if (rebuild->asking)
        ask_whether(replica);
    if (rebuild->on && !replica_is_parked(replica))
        end_wish(replica);
    if (!disk_space_refuses(replica) || replica_leads(replica) || borrows_in_vain(replica))
        end_borrowing(replica);
    /* A new leader is to hear of it before it hands over by priority. */
    if (!may_ask(replica) ||
        (replica->now.boot_ms < rebuild->ask_at && rebuild->asked_in == replica->core.effects.term))
        return;
    rebuild->asked_in = replica->core.effects.term;
    rebuild->ask_at = replica->now.boot_ms + ASK_MS;
    if (!rebuild->on)
        borrow(replica);
    ask(replica, wanted(replica), REBUILD_SNAPSHOT);
}

static void offer(struct replica *replica, struct peer *peer, raft_index need)
{
    if (replica_is_parked(replica) || !replica_leads(replica))
        return;
    if (need <= replica->formation.restored_at)
        need = replica->formation.restored_at + 1; /* one that says who the members are */
    snapshot_send_state_needed(peer, need, replica->now.boot_ms + 4 * ASK_MS);
    if (!has_snapshot(replica, need)) {
        if (replica->applier.applied >= need)
            snapshot_policy_request(replica, need);
        return; /* it asks again */
    }
    struct message message = {.type = MESSAGE_REBUILD,
                              .rebuild = {.need = need, .file = snapshot_send_begin_rebuild(replica, peer)}};
    (void)link_send_message(replica, peer->member.id, &message, NULL, 0);
}

void rebuild_heard(struct replica *replica, struct peer *peer, const struct message_rebuild *said)
{
    if (peer == NULL)
        return;
    peer->rebuild.lost_until = said->lost ? replica->now.boot_ms + 4 * ASK_MS : 0;
    if (said->word == REBUILD_MAY_I)
        answer(replica, peer, said->need);
    else if (said->word != REBUILD_SNAPSHOT)
        answered(replica, peer->member.id, said);
    else if (said->file.index == 0 && said->need == 0)
        snapshot_send_rebuilt(replica, peer);
    else if (said->file.index == 0)
        offer(replica, peer, said->need);
    else if (may_ask(replica) && said->file.index >= wanted(replica))
        snapshot_receive_offered(replica, peer->member.id, &said->file);
}

bool rebuild_fits(const struct replica *replica, const struct snapshot_head *head)
{
    return replica->rebuild.on && replica->machine.parked_at != 0 && head->index >= needed(replica) &&
           head->index <= replica->core.effects.commit_index &&
           raft_term_at(replica->core.raft, head->index) == head->term;
}

void rebuild_swapped(struct replica *replica)
{
    struct buffer value = {0};
    end_borrowing(replica);
    if (!replica->rebuild.on)
        return;
    replica->rebuild.on = replica->rebuild.lost = false;
    ask(replica, 0, REBUILD_SNAPSHOT);
    pack_put_u64(pack_fields(&value), "index", replica->applier.applied);
    for (uint32_t i = 0; i < replica->requests.capacity && replica->requests.count > 0; i++)
        if (replica->requests.slots[i].state == REQUEST_REBUILD)
            request_end(replica, &replica->requests.slots[i], true, true, replica->applier.applied,
                        buffer_slice(&value));
    buffer_close(&value);
}
