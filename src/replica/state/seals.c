/* replica/state/seals.c - the log records the digests that the cluster agreed on, and every replay must match them.
 *
 * Comparing digests (digest_agreement.c) finds a node that differs from the others. It cannot find a replay that differs
 * from the first run on a single node, or on all nodes alike. So the leader appends each agreed digest as a seal
 * (wire/log_seal.h), and a node whose state contradicts one parks. A digest covers all rows and all earlier results, so the
 * cause of the difference does not matter, and the last seal covers the whole log before it.
 *
 * After a start, a node's state is unverified until it has matched the last seal of its log. The node neither serves
 * such a state, nor takes a snapshot of it, nor reports its digest, which could outvote a correct node.
 *
 * A seal follows a write within a few heartbeats, and stopping nodes wait for it. Writes just before a crash of all nodes
 * stay unsealed. Sealing those too would cost a second sync before each answer.
 */
#include "replica/state/state.h"

#include <stdio.h>

#include "replica/disk_space/disk_space.h"
#include "replica/log/log.h"
#include "replica/replica_private.h"
#include "replica/shared/questions.h"
#include "replica/shared/shared.h"

enum { STOP_WAIT_MS_MAX = 2000 };

/* --- checking --- */

void seals_init(struct replica *replica)
{
    if (replica->notes.last_seal.index > replica->applier.applied)
        replica->sealing.awaited = replica->notes.last_seal;
}

void seals_check(struct replica *replica)
{
    struct log_seal *awaited = &replica->sealing.awaited;
    raft_index broken = replica->machine.broken_seal;
    char why[sizeof replica->divergence.why];
    if (awaited->index == 0) {
        if (broken != 0)
            diverge_found(replica, broken);
        return;
    }
    if (broken == 0 && replica->applier.applied < awaited->index)
        return;
    if (broken == 0 && log_seal_matches(awaited, replica->machine.digest)) {
        awaited->index = 0;
        return;
    }
    broken = broken != 0 ? broken : awaited->index;
    snprintf(
        why, sizeof why,
        "its replay of the log up to entry %llu differs from what the cluster acknowledged; the log is intact: "
        "start the node with the build of tidelock that wrote it, or rebuild it if a majority is healthy",
        (unsigned long long)broken);
    diverge_park(replica, broken, why);
}

/* --- sealing --- */

/* A seal does not change the digest, so it needs no further seal, and an idle cluster stays idle. */
static bool is_due(const struct replica *replica, const struct log_seal *seal)
{
    const struct log_notes *notes = &replica->notes;
    if (seal->index <= notes->last_seal.index ||
        (notes->last_seal_at != 0 && log_seal_matches(&notes->last_seal, seal->digest)))
        return false;
    /* A state of this term has passed all earlier seals. The machine must still have the digest when it reaches the seal. */
    return raft_term_at(replica->core.raft, seal->index) == replica->core.effects.term &&
           replica->log.last_index + replica->proposals.count < machine_digest_expiry(seal->index);
}

static bool has_space(const struct replica *replica)
{
    return !disk_space_is_full(replica, 0) && (!replica_leads(replica) || disk_space_blocking_voter(replica) == 0);
}

static bool propose(struct replica *replica)
{
    struct log_seal seal = {.index = replica->agreement.agreed.index, .digest = replica->agreement.agreed.digest};
    if (!replica_leads(replica) || !is_due(replica, &seal) || replica_is_parked(replica) ||
        core_is_transferring(replica) || !has_space(replica))
        return false;
    struct buffer payload = {0};
    seal.fingerprint = dialect_fingerprint(replica->runtime.dialect);
    log_seal_pack(&seal, &payload);
    requests_propose_own(replica, ENTRY_NOOP, buffer_slice(&payload));
    buffer_close(&payload);
    return true;
}

/* --- stopping --- */

static bool is_sealed(const struct replica *replica, raft_index index)
{
    const struct log_seal *seal = &replica->notes.last_seal;
    return seal->index >= index ||
           (replica->applier.applied >= index && log_seal_matches(seal, replica->machine.digest));
}

static bool can_get_seal(const struct replica *replica)
{
    bool counts[REPLICA_PEERS_MAX] = {false};
    for (size_t i = 0; i < replica->peers.count; i++) {
        const struct peer *peer = &replica->peers.list[i];
        const bool self = peer->member.id == replica->identity.id;
        counts[i] = self || (peer->contact.out != NULL && !(replica_leads(replica) && peer->digests.parked));
    }
    return !replica_is_parked(replica) && !replica_is_unverified(replica) && has_space(replica) &&
           members_majority(replica, counts);
}

bool seals_are_pending(const struct replica *replica)
{
    return replica_leads(replica) && !is_sealed(replica, replica->log.last_index) && can_get_seal(replica);
}

/* A follower waits too, because the leader needs a majority's digests, and the whole cluster may be stopping. */
static void delay_stop(struct replica *replica)
{
    struct sealing *sealing = &replica->sealing;
    const node_id id = replica->core.effects.leader;
    const struct peer *leader = id != 0 ? replica_peer(replica, id) : NULL;
    const uint32_t timeout = replica->core.options.election_timeout_ms;
    if (sealing->stop_by == 0 || replica_leads(replica) || (leader != NULL && leader->hello.ending))
        sealing->stop_index = replica->log.last_index;
    if (sealing->stop_by == 0)
        sealing->stop_by = replica->now.boot_ms + (timeout < STOP_WAIT_MS_MAX ? timeout : STOP_WAIT_MS_MAX);
    sealing->delays_stop = replica->now.boot_ms < sealing->stop_by && !is_sealed(replica, sealing->stop_index) &&
                           can_get_seal(replica);
    if (sealing->delays_stop)
        clock_wake_by(replica, sealing->stop_by);
}

bool seals_turn(struct replica *replica)
{
    if (replica->shutdown.stopping)
        delay_stop(replica);
    return propose(replica);
}
