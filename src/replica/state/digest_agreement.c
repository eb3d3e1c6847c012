/* replica/state/digest_agreement.c - do all voters have the same state?
 *
 * The leader names one index after another, beside the core's fields of AppendEntries. Each voter answers with its
 * digest there, beside the core's fields of its answer. A digest that a majority has is agreed, and the leader
 * announces it. So no message is sent for this alone, and an idle cluster stays idle. The leader names the indexes for
 * which snapshots wait, in turn, else the last one applied. A node whose digest is not the majority's parks
 * (divergence.c).
 *
 * A machine remembers only digests of recent indexes. It keeps the multiples of MACHINE_DIGEST_STEP for longer, so a
 * busy leader names those. A voter does not answer what it no longer has, and after a while the leader names another
 * index. If the answers that are missing could not make a majority for any digest, all nodes park.
 *
 * A voter that has lost its state needs a snapshot before it can answer, and a snapshot needs an agreed digest. So a digest
 * is also agreed when all voters that have a state have it, however few they are. A voter counts as having none if it
 * needs the leader's snapshot to catch up, and that file is damaged.
 */
#include "replica/state/state.h"

#include <stdio.h>

#include "base/trace.h"
#include "replica/log/log.h"
#include "replica/replica_private.h"
#include "replica/shared/gate.h"
#include "replica/shared/questions.h"
#include "replica/shared/shared.h"
#include "replica/snapshot/writer.h"

enum { NAMED_ELECTIONS = 2 }; /* election timeouts that an unanswered name stands while others wait */

static bool same(struct hash128 left, struct hash128 right)
{
    return left.lo == right.lo && left.hi == right.hi;
}

static bool is_self(const struct replica *replica, const struct peer *peer)
{
    return peer->member.id == replica->identity.id;
}

/* --- what this node has ------------------------------------------------------------------------------------------------- */

static bool is_open(const struct replica *replica, const struct digest_slot *slot)
{
    return slot->index != 0 && slot->index <= replica->applier.applied && !slot->known && !slot->lost;
}

/* Asks the machine, one index at a time. */
static void look(struct replica *replica)
{
    const struct digests *digests = &replica->digests;
    const struct digest_slot *slot = is_open(replica, &digests->named) ? &digests->named : &digests->asked;
    if (replica->agreement.looking || !is_open(replica, slot))
        return;
    struct machine_job *job = job_memory_machine(replica, MACHINE_JOB_LOOK);
    job->index = slot->index;
    replica->agreement.looking = true;
    gate_give(replica, job);
}

/* The state was replaced: the digests that the old machine knew are gone. */
void digest_swapped(struct replica *replica)
{
    digest_forget_questions(replica);
    replica->agreement.differs = false;
}

/* A majority has `digest` at `index`. */
static void agreed(struct replica *replica, raft_index index, struct hash128 digest, const struct digest_slot *own)
{
    const struct digests *digests = &replica->digests;
    if (own->index == index && own->known) {
        bool differs = !same(own->digest, digest);
        if (differs && !replica->agreement.differs)
            LOG(LOG_ERROR, "replica",
                "the state of this node at entry %llu differs from the majority's: its digest is %016llx%016llx, "
                "theirs %016llx%016llx",
                (unsigned long long)index, (unsigned long long)own->digest.hi, (unsigned long long)own->digest.lo,
                (unsigned long long)digest.hi, (unsigned long long)digest.lo);
        replica->agreement.differs = differs;
    }
    replica->agreement.agreed = (struct digest_slot){.index = index, .known = true, .digest = digest};
    replica->agreement.undecided = 0;
    if (digests->wanted.index == index) {
        digest_want(replica, 0, (struct hash128){0});
        snapshot_writer_agreed(replica, digest);
    }
    if (replica->agreement.differs)
        diverge_found(replica, index);
}

/* At `index` no majority has one digest, and none will: no node can tell which state is right. */
static void none_agrees(struct replica *replica, raft_index index)
{
    char why[200];
    snprintf(why, sizeof why,
             "no majority has the same state at entry %llu: stop all nodes and start them again, so that they "
             "replay the log",
             (unsigned long long)index);
    diverge_park(replica, index, why);
}

/* --- leading ------------------------------------------------------------------------------------------------------------- */

void digest_begin_term(struct replica *replica)
{
    digest_forget_questions(replica);
    replica->agreement.none = 0;
    for (size_t i = 0; i < replica->peers.count; i++) {
        struct peer *peer = &replica->peers.list[i];
        peer->digests.answered = peer->digests.request = 0;
        peer->digests.request_known = peer->digests.differs = false;
        peer->digests.unsaid_since = replica->now.boot_ms;
    }
}

/* The next index for which a snapshot somewhere waits, in turn; 0: no snapshot waits. */
static raft_index next_wanted(struct replica *replica)
{
    const size_t count = replica->peers.count;
    for (size_t i = 1; i <= count; i++) {
        size_t at = (replica->agreement.turn + i) % count;
        const struct peer *peer = &replica->peers.list[at];
        raft_index wanted = peer->digests.request_known ? 0 : peer->digests.request;
        if (is_self(replica, peer))
            wanted = replica->digests.wanted.index;
        if (wanted == 0 || wanted > replica->applier.applied)
            continue;
        replica->agreement.turn = at;
        return wanted;
    }
    return 0;
}

static bool is_agreed(const struct replica *replica)
{
    return replica->digests.named.index != 0 && replica->agreement.agreed.index == replica->digests.named.index;
}

/* Whether a linked node has still to answer. */
static bool some_owe(const struct replica *replica)
{
    for (size_t i = 0; i < replica->peers.count; i++) {
        const struct peer *peer = &replica->peers.list[i];
        if (peer->contact.out != NULL && !is_self(replica, peer) && members_votes(peer) && !peer->digests.parked &&
            peer->digests.answered != replica->digests.named.index)
            return true;
    }
    return false;
}

/* A voter that started without the last seal checks its replay only when it applies that entry. At an earlier index, wrong
 * replays could outvote a new leader whose state matches the seal. */
static bool precedes_inherited_seal(const struct replica *replica, raft_index index)
{
    return replica->notes.last_seal.index != 0 && index < replica->notes.last_seal_at &&
           raft_term_at(replica->core.raft, index) != replica->core.effects.term;
}

/* Names the next index, when the one before has had its time. */
static void name(struct replica *replica)
{
    const struct digests *digests = &replica->digests;
    const uint64_t stood = replica->now.boot_ms - replica->agreement.named_at;
    const bool late = stood > NAMED_ELECTIONS * (uint64_t)replica->core.options.election_timeout_ms;
    raft_index next = digests->named.index;
    if (digests->named.index == 0 || is_agreed(replica) || late) {
        raft_index wanted = next_wanted(replica);
        raft_index step = replica->applier.applied - replica->applier.applied % MACHINE_DIGEST_STEP;
        if (wanted != 0)
            next = wanted;
        else if (replica->shutdown.stopping ||
                 (stood >= replica->core.options.heartbeat_ms && (late || !some_owe(replica))))
            next = replica->applier.applied == replica->log.last_index || step <= digests->named.index
                       ? replica->applier.applied
                       : step;
        if (wanted == 0 && precedes_inherited_seal(replica, next))
            return;
    }
    if (next == digests->named.index)
        return;
    digest_name(replica, next);
    replica->agreement.named_at = replica->now.boot_ms;
}

/* The digest that this voter reported at the named index; NULL: nothing yet. */
static const struct hash128 *answer_of(const struct replica *replica, const struct peer *peer)
{
    const struct digest_slot *named = &replica->digests.named;
    if (is_self(replica, peer))
        return named->known ? &named->digest : NULL;
    return peer->member.id != 0 && peer->digests.answered == named->index ? &peer->digests.answer : NULL;
}

/* Whether a majority of the voters has `digest` at the named index; or could have, with those who have not answered. */
static bool is_majority(const struct replica *replica, struct hash128 digest, bool with_silent)
{
    bool counts[REPLICA_PEERS_MAX] = {false};
    for (size_t i = 0; i < replica->peers.count; i++) {
        const struct hash128 *answer = answer_of(replica, &replica->peers.list[i]);
        counts[i] = answer != NULL ? same(*answer, digest) : with_silent;
    }
    return members_majority(replica, counts);
}

/* Whether every voter has `digest` at the named index, or has no state at all. This leader must be one that has it. */
static bool is_unanimous(const struct replica *replica, struct hash128 digest)
{
    const struct digest_slot *named = &replica->digests.named;
    bool some_lost = false;
    for (size_t i = 0; i < replica->peers.count; i++) {
        const struct peer *peer = &replica->peers.list[i];
        const struct hash128 *answer = answer_of(replica, peer);
        if (!members_votes(peer))
            continue;
        if ((peer->digests.parked && replica->now.boot_ms < peer->rebuild.lost_until) ||
            (answer == NULL && digest_is_stranded(replica, peer)))
            some_lost = true;
        else if (answer == NULL || !same(*answer, digest))
            return false;
    }
    return some_lost && named->known && same(named->digest, digest);
}

/* Announces the last agreed digest to all peers that wait for it, also if they began to wait later. */
static void tell_wanting(struct replica *replica)
{
    const struct digest_slot told = replica->agreement.agreed;
    if (told.index == 0)
        return;
    for (size_t i = 0; i < replica->peers.count; i++) {
        struct peer *peer = &replica->peers.list[i];
        if (peer->digests.request != told.index)
            continue;
        peer->digests.request_known = true;
        peer->digests.request_digest = told.digest;
    }
}

/* Whether those who have not answered could still make a majority of some digest; and whether there are two by now. */
static void count_none(struct replica *replica)
{
    const struct digests *digests = &replica->digests;
    bool silent[REPLICA_PEERS_MAX] = {false};
    bool two = false;
    if (!digests->named.known)
        return;
    for (size_t i = 0; i < replica->peers.count; i++)
        silent[i] = answer_of(replica, &replica->peers.list[i]) == NULL;
    bool hope = members_majority(replica, silent);
    for (size_t i = 0; i < replica->peers.count; i++) {
        const struct hash128 *answer = answer_of(replica, &replica->peers.list[i]);
        if (answer == NULL || !members_votes(&replica->peers.list[i]))
            continue;
        hope |= is_majority(replica, *answer, true);
        two |= !same(*answer, digests->named.digest);
    }
    if (!hope) {
        if (replica->agreement.none == 0)
            replica->agreement.none_since = replica->now.boot_ms;
        replica->agreement.none = digests->named.index;
    } else if (two && replica->agreement.undecided == 0 &&
               replica->now.boot_ms >= replica->agreement.named_at + replica->core.options.election_timeout_ms) {
        replica->agreement.undecided = digests->named.index;
        LOG(LOG_ERROR, "replica",
            "the states of nodes differ at entry %llu, and no majority agrees on one yet: start the nodes that are "
            "down",
            (unsigned long long)digests->named.index);
    }
}

static void count(struct replica *replica)
{
    const struct digest_slot named = replica->digests.named;
    if (named.index == 0 || is_agreed(replica))
        return;
    for (size_t i = 0; i < replica->peers.count; i++) {
        const struct hash128 *answer = answer_of(replica, &replica->peers.list[i]);
        if (answer == NULL || (!is_majority(replica, *answer, false) && !is_unanimous(replica, *answer)))
            continue;
        agreed(replica, named.index, *answer, &named);
        return;
    }
    count_none(replica);
}

/* Logs once that a node's digest differs from the majority's. */
static void compare(struct peer *peer, const struct digest_slot *agreed_on)
{
    if (peer->digests.answered != agreed_on->index)
        return;
    bool differs = !same(peer->digests.answer, agreed_on->digest);
    if (differs && !peer->digests.differs)
        LOG(LOG_ERROR, "replica", "the state of node %llu at entry %llu differs from the majority's",
            (unsigned long long)peer->member.id, (unsigned long long)agreed_on->index);
    peer->digests.differs = differs;
}

/* A member that asks for the digest of a snapshot has applied what that includes, so it is committed. A new leader may
 * not know: if that member's disk is full, it commits nothing of its own term until the snapshot counts. */
static void learn_commit(struct replica *replica)
{
    for (size_t i = 0; i < replica->peers.count && replica_leads(replica); i++) {
        struct raft_event event = {.type = RAFT_EVENT_COMMITTED,
                                   .committed = {.index = replica->peers.list[i].digests.request}};
        if (replica->peers.list[i].digests.request > replica->core.effects.commit_index)
            replica_step(replica, &event);
    }
}

void digest_turn(struct replica *replica)
{
    if (replica_is_parked(replica))
        return;
    learn_commit(replica);
    if (replica_leads(replica) && replica->agreement.none != 0) {
        /* first tells the others: then there is no leader for a while */
        if (replica->now.boot_ms >= replica->agreement.none_since + replica->core.options.election_timeout_ms)
            none_agrees(replica, replica->agreement.none);
    } else if (replica_leads(replica) && replica->applier.applied > 0 && !replica_is_unverified(replica)) {
        const raft_index settled = is_agreed(replica) ? replica->digests.named.index : 0;
        tell_wanting(replica);
        name(replica);
        count(replica);
        /* This turn has brought the agreement. No other may come for long, so name the next index now. */
        if (is_agreed(replica) && replica->digests.named.index != settled) {
            tell_wanting(replica);
            name(replica);
            count(replica);
            tell_wanting(replica);
        }
        for (size_t i = 0; i < replica->peers.count && is_agreed(replica); i++)
            compare(&replica->peers.list[i], &replica->agreement.agreed);
    }
    const struct digest_slot last = replica->agreement.agreed;
    if (last.index != 0 && replica->digests.wanted.index == last.index) /* agreed before the snapshot began */
        agreed(replica, last.index, last.digest, &replica->digests.wanted);
    look(replica);
}

/* --- beside the core's messages --------------------------------------------------------------------------------------------- */

void digest_heard(struct replica *replica, struct peer *peer, const struct message *message)
{
    const struct message_digests *said = &message->digests;
    if (message->raft.term != replica->core.effects.term)
        return;
    if (message->raft.type == RAFT_APPEND_RESPONSE) {
        peer->digests.parked = said->none;
        peer->digests.unsaid_since = 0;
    }
    if (replica_is_parked(replica))
        return;
    if (message->raft.type == RAFT_APPEND_ENTRIES && replica->core.effects.leader == peer->member.id) {
        const struct digest_slot own = replica->digests.asked;
        if (said->none && own.index == said->index && own.known)
            none_agrees(replica, said->index);
        else if (said->index != 0 && !said->none)
            agreed(replica, said->index, said->digest,
                   replica->digests.wanted.index == said->index ? &replica->digests.wanted : &own);
        if (said->asked != 0)
            digest_asked(replica, said->asked);
    } else if (message->raft.type == RAFT_APPEND_RESPONSE && replica_leads(replica)) {
        if (said->index != 0) {
            peer->digests.answered = said->index;
            peer->digests.answer = said->digest;
        }
        if (peer->digests.request != said->asked)
            peer->digests.request_known = false;
        peer->digests.request = said->asked;
    }
}

void digest_looked(struct replica *replica, const struct machine_job *job)
{
    replica->agreement.looking = false;
    digest_at(replica, job->index, job->found ? &job->digest : NULL);
}

void digest_peer_linked(const struct replica *replica, struct peer *peer)
{
    peer->digests.unsaid_since = replica->now.boot_ms;
}
