/* raft/ballot.c - counts the answers of an election, although a restarted voter may have lost the end of its log.
 *
 * §5.4.1 relies on each voter's log to contain what the voter has acknowledged. After a start nothing shows that it does,
 * so the answer of such a voter is weaker evidence, and the candidate needs more of it. src/raft/README.md has the
 * rule, and the argument for its safety.
 */
#include "raft/state.h"

enum {
    ANSWER_PARTS = 2,         /* a silent voter is waited for during one of so many parts of an election timeout */
    RIVAL_TIMEOUTS = 3,       /* the request of a candidate is remembered for so many election timeouts */
    START_WAIT_MS = 300000,   /* the longest wait for one voter, whose start may loop, or fail again and again */
    START_WAIT_GAP_MS = 60000 /* after a pause of this length, the next wait for that voter is a new one */
};

static bool is_behind(struct log_tip left, struct log_tip right)
{
    return left.term != right.term ? left.term < right.term : left.index < right.index;
}

static struct log_tip own_tip(const struct raft *raft)
{
    return (struct log_tip){.term = trail_last_term(&raft->trail), .index = raft->trail.last};
}

/* --- this server's log -------------------------------------------------------------------------------------------- */

void raft_restore_unconfirmed(struct raft *raft, raft_term owed_term, raft_index owed_index)
{
    raft->unconfirmed = true;
    raft->owed = (struct log_tip){.term = owed_term, .index = owed_index};
}

bool raft_is_unconfirmed(const struct raft *raft)
{
    return raft->unconfirmed;
}

bool raft_owes(const struct raft *raft)
{
    return raft->owed.term != 0;
}

/* A commit index of the leader's own term is beyond all that earlier leaders have committed. */
void ballot_matched(struct raft *raft, raft_index match, raft_index leader_commit)
{
    if (raft->unconfirmed && raft->confirm_at == 0 && match >= leader_commit &&
        trail_term(&raft->trail, leader_commit) == raft->current_term)
        raft->confirm_at = leader_commit;
}

void ballot_settle(struct raft *raft)
{
    const bool refilled = raft->confirm_at != 0 && raft->durable_index >= raft->confirm_at;
    if (!raft->unconfirmed || (!refilled && raft->role != RAFT_LEADER))
        return;
    raft->unconfirmed = false;
    raft->owed = (struct log_tip){0};
}

enum raft_cover ballot_cover(const struct raft *raft, struct log_tip candidate)
{
    if (is_behind(candidate, own_tip(raft)))
        return RAFT_COVERS_NOT;
    if (is_behind(candidate, raft->owed))
        return RAFT_COVERS_LOST;
    return raft->unconfirmed ? RAFT_COVERS_UNCONFIRMED : RAFT_COVERS_CONFIRMED;
}

/* --- voters that are starting ------------------------------------------------------------------------------------- */

void ballot_wait_for_answers(struct raft *raft)
{
    raft->ballot.answers_until = raft->now + raft->options.election_timeout_ms / ANSWER_PARTS;
}

static bool is_awaited(const struct raft *raft, const struct acquaintance *peer)
{
    return raft->now < peer->starting_until && raft->now < peer->starting_limit;
}

bool ballot_peer_starts(struct raft *raft, node_id id, uint32_t for_ms)
{
    struct acquaintance *peer = standing_find(raft, id);
    if (peer == NULL)
        return false;
    if (for_ms == 0) {
        const bool was_awaited = is_awaited(raft, peer);
        peer->starting_until = 0;
        if (was_awaited)
            ballot_wait_for_answers(raft);
        return was_awaited;
    }
    if (peer->starting_until == 0 || raft->now > peer->starting_until + START_WAIT_GAP_MS)
        peer->starting_limit = raft->now + START_WAIT_MS;
    peer->starting_until = raft->now + for_ms;
    return false;
}

node_id raft_awaited_voter(const struct raft *raft)
{
    for (size_t i = 0; i < raft->acquaintances_count; i++) {
        const struct acquaintance *peer = &raft->acquaintances[i];
        if (is_awaited(raft, peer) && membership_votes(&raft->configuration, peer->id))
            return peer->id;
    }
    return 0;
}

node_id raft_voter_ahead(const struct raft *raft)
{
    if (raft->now < raft->rival_until && is_behind(own_tip(raft), raft->rival))
        return raft->rival_id;
    for (size_t i = 0; i < raft->ballot.count; i++)
        if (raft->ballot.answers[i].cover == RAFT_COVERS_NOT)
            return raft->ballot.answers[i].voter;
    return 0;
}

/* Answers travel on this server's own link. If that does not come up, the candidate asks in vain, and counts as down. */
static bool may_get_answers(struct raft *raft, node_id candidate)
{
    struct acquaintance *peer = standing_find(raft, candidate);
    if (peer == NULL || peer->reached)
        return true;
    if (peer->unreached_limit == 0)
        peer->unreached_limit = raft->now + RAFT_UNREACHABLE_MS;
    return raft->now < peer->unreached_limit;
}

/* The candidate may be unable to reach a voter that this server hears, so this server waits for that voter, too. */
const char *ballot_why_wait(struct raft *raft, node_id id, struct log_tip candidate)
{
    if (!raft->unconfirmed)
        return NULL;
    if (raft->now < raft->rival_until && is_behind(candidate, raft->rival))
        return "log is behind that of another candidate";
    if (may_get_answers(raft, id)) {
        raft->rival = candidate;
        raft->rival_id = id;
        raft->rival_until = raft->now + RIVAL_TIMEOUTS * (uint64_t)raft->options.election_timeout_ms;
    }
    return raft_awaited_voter(raft) != 0 ? "a voter is starting" : NULL;
}

/* --- counting ----------------------------------------------------------------------------------------------------- */

static const struct answer *answer_of(const struct raft *raft, node_id voter)
{
    for (size_t i = 0; i < raft->ballot.count; i++)
        if (raft->ballot.answers[i].voter == voter)
            return &raft->ballot.answers[i];
    return NULL;
}

/* A refusal may be a late answer to an earlier round, so it does not replace a vote. */
void ballot_add(struct raft *raft, struct answer answer)
{
    struct ballot *ballot = &raft->ballot;
    const struct answer *known = answer_of(raft, answer.voter);
    if (known == NULL && ballot->count < RAFT_MEMBERS_MAX)
        ballot->answers[ballot->count++] = answer;
    else if (known != NULL && !known->granted)
        ballot->answers[known - ballot->answers] = answer;
}

void ballot_begin(struct raft *raft)
{
    raft->ballot.count = 0;
    ballot_add(raft, (struct answer){raft->options.id, true, ballot_cover(raft, own_tip(raft))});
    ballot_wait_for_answers(raft);
}

bool ballot_was_granted(const struct raft *raft, node_id voter)
{
    const struct answer *answer = answer_of(raft, voter);
    return answer != NULL && answer->granted;
}

bool ballot_has_all_answers(const struct raft *raft)
{
    const struct raft_configuration *members = &raft->configuration;
    for (size_t i = 0; i < members->voters_count; i++)
        if (answer_of(raft, members->voters[i]) == NULL && standing_may_answer(raft, members->voters[i]))
            return false;
    for (size_t i = 0; i < members->old_voters_count; i++)
        if (answer_of(raft, members->old_voters[i]) == NULL && standing_may_answer(raft, members->old_voters[i]))
            return false;
    return true;
}

static uint64_t granted(const struct raft *raft, node_id voter)
{
    return ballot_was_granted(raft, voter) ? 1 : 0;
}

/* Higher is stronger evidence; 0: none. */
static uint64_t evidence(const struct raft *raft, node_id voter)
{
    const struct answer *answer = answer_of(raft, voter);
    return answer != NULL ? RAFT_COVERS_NOT - answer->cover : 0;
}

static bool covers_majority(const struct raft *raft, enum raft_cover weakest)
{
    return membership_agreed(raft, evidence) >= (uint64_t)(RAFT_COVERS_NOT - weakest);
}

/* A sole voter with a lost log may have lost the entry that added other voters. */
static bool covers_all(const struct raft *raft)
{
    const struct raft_configuration *members = &raft->configuration;
    for (size_t i = 0; i < members->voters_count; i++)
        if (evidence(raft, members->voters[i]) == 0)
            return false;
    for (size_t i = 0; i < members->old_voters_count; i++)
        if (evidence(raft, members->old_voters[i]) == 0)
            return false;
    return raft->ballot.count > 1 || !raft_owes(raft);
}

static bool covers_all_that_run(const struct raft *raft)
{
    for (size_t i = 0; i < raft->ballot.count; i++)
        if (raft->ballot.answers[i].cover == RAFT_COVERS_NOT)
            return false;
    return raft->now >= raft->ballot.answers_until && raft_awaited_voter(raft) == 0;
}

bool ballot_is_won(const struct raft *raft)
{
    if (membership_agreed(raft, granted) == 0) /* §6: of both sets; its own vote counts where it is a member */
        return false;
    const raft_term before = raft->role == RAFT_CANDIDATE ? raft->current_term - 1 : raft->current_term;
    return covers_majority(raft, RAFT_COVERS_CONFIRMED) || covers_all(raft) ||
           (covers_majority(raft, RAFT_COVERS_UNCONFIRMED) && covers_all_that_run(raft)) ||
           (before != 0 && before == raft->own_term);
}

raft_time ballot_wake_at(const struct raft *raft)
{
    const bool waits = raft->role != RAFT_FOLLOWER && raft->now < raft->ballot.answers_until &&
                       membership_agreed(raft, granted) == 1;
    return waits ? raft->ballot.answers_until : UINT64_MAX;
}
