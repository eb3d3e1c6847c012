/* raft/election.c - leader election (§5.2), its restriction (§5.4.1), pre-vote and stickiness (thesis §9.6, §4.2.3). */
#include "raft/state.h"

enum { PATIENCE_MAX = 2, SLOW_TERMS_MAX = 6, PRIORITIES_WAITED = 3, PARKED_TIMEOUTS = 3 };
enum { SOON_PARTS = 4 }; /* pre_vote_soon waits for at most one of so many parts of an election time-out */

/* How many times the wait is doubled: once for each term that went by without a leader, as far as this server saw. The
 * paper asks for time-outs far above the time of a round of votes (§5.6). If disks are busy, each vote waits for two
 * syncs at each of two servers. Candidates that wait too little then end each other's elections for ever. Only slow
 * votes raise the limit, so that other faults leave no long waits behind. A pre-candidate has waited already. */
static uint32_t patience(const struct raft *raft)
{
    if (raft->role == RAFT_PRE_CANDIDATE)
        return 0;
    raft_term lost = raft->current_term > raft->led_term + 1 ? raft->current_term - raft->led_term - 1 : 0;
    const uint32_t limit = PATIENCE_MAX + (raft->slow_term > raft->led_term ? raft->slow_terms : 0);
    return lost < limit ? (uint32_t)lost : limit;
}

static void note_slow_vote(struct raft *raft)
{
    if (raft->slow_term <= raft->led_term)
        raft->slow_terms = 0;
    if (raft->slow_term != raft->current_term && raft->slow_terms < SLOW_TERMS_MAX)
        raft->slow_terms++;
    raft->slow_term = raft->current_term;
}

/* For how long the disk has been storing a term or vote; 0: all are durable. */
static raft_time vote_pending_ms(const struct raft *raft)
{
    return raft->persisted_write < raft->vote_write ? raft->now - raft->vote_since : 0;
}

/* Election time-outs that are left to voters of higher priorities; bounded, so that there is a leader in the end. */
static uint32_t priorities_to_wait_for(const struct raft *raft)
{
    uint32_t above = membership_priorities_above(raft);
    return above < PRIORITIES_WAITED ? above : PRIORITIES_WAITED;
}

static void draw_deadline(struct raft *raft, uint32_t doublings)
{
    uint64_t timeout = raft->options.election_timeout_ms;
    uint64_t wait = timeout + prng_below(&raft->prng, timeout); /* §5.2: randomised, drawn anew each time */
    wait <<= doublings;
    raft->just_started = false;
    raft->priorities_waited = priorities_to_wait_for(raft);
    wait += raft->priorities_waited * timeout;
    if (raft->delay_campaign)
        wait += PARKED_TIMEOUTS * timeout; /* leads only when no other server will */
    raft->election_deadline = raft->now + wait;
}

void election_reset_deadline(struct raft *raft)
{
    draw_deadline(raft, patience(raft));
}

/* A voter answers a request for its vote once it has stored that vote, whoever got it. So when all that run have answered a
 * candidate, the term has a winner or never will. A voter knows less: only that its own candidate is gone.
 * A voter whose log is ahead refuses at once. The next pre-vote may then end a rival's election. */
static bool election_is_over(const struct raft *raft)
{
    if (raft->role == RAFT_FOLLOWER)
        return raft->leader == 0 && raft->voted_for != 0 && !standing_is_linked(raft, raft->voted_for);
    return raft->role == RAFT_CANDIDATE && ballot_has_all_answers(raft);
}

/* The longer waits protect an election on slow disks, so they end with it. */
static void end_patience(struct raft *raft)
{
    const uint64_t usual_timeouts = 2 + raft->priorities_waited + (raft->delay_campaign ? PARKED_TIMEOUTS : 0);
    const raft_time usual_end = raft->now + usual_timeouts * raft->options.election_timeout_ms;
    if (raft->election_deadline > usual_end && election_is_over(raft))
        draw_deadline(raft, 0);
}

/* No voter waits for one that is gone. */
static void wait_for_fewer(struct raft *raft)
{
    uint32_t left = priorities_to_wait_for(raft);
    if (raft->role == RAFT_LEADER || left >= raft->priorities_waited)
        return;
    raft->election_deadline -= (raft->priorities_waited - left) * (uint64_t)raft->options.election_timeout_ms;
    raft->priorities_waited = left;
}

/* Until when this server may have promised a leader not to help `candidate`, before it restarted or since: whatever the
 * term. */
static raft_time promise_end(const struct raft *raft, node_id candidate)
{
    const raft_time until = raft->promised_to != candidate ? raft->promised_until : 0;
    return until > raft->votes_from ? until : raft->votes_from;
}

static bool has_promised(const struct raft *raft, node_id candidate)
{
    return raft->now < promise_end(raft, candidate);
}

/* Several voters may end a wait at the same moment, so each then takes its turn, or waits for a random time (§5.2). */
static raft_time turn_within(struct raft *raft, raft_time span_ms)
{
    if (failover_is_active(raft))
        return failover_turn(raft, priorities_to_wait_for(raft));
    return prng_below(&raft->prng, span_ms);
}

bool election_keep_promise(struct raft *raft)
{
    const raft_time end = promise_end(raft, raft->options.id);
    if (raft->now >= end)
        return false;
    if (raft->election_deadline < end)
        raft->election_deadline = end + turn_within(raft, raft->options.election_timeout_ms);
    return true;
}

/* A leader answers nothing until it has applied its log, so a follower that is far behind lets the others go first. */
raft_time election_due_at(const struct raft *raft)
{
    const bool yields = raft->role == RAFT_FOLLOWER && standing_of(raft, raft->options.id) == RAFT_FAR_BEHIND;
    return raft->election_deadline + (yields ? raft->options.election_timeout_ms : 0);
}

void election_set_standing(struct raft *raft, node_id id, enum raft_standing standing)
{
    const raft_time was_due_at = election_due_at(raft);
    standing_set(raft, id, standing);
    if (was_due_at <= election_due_at(raft) || raft->election_deadline >= raft->now)
        return;
    const raft_time soon = raft->now + turn_within(raft, raft->options.election_timeout_ms / SOON_PARTS + 1);
    raft->election_deadline = soon < was_due_at ? soon : was_due_at;
}

bool election_sticks_to_leader(const struct raft *raft, node_id candidate)
{
    if (has_promised(raft, candidate))
        return true;
    if (raft->options.no_stickiness)
        return false;
    if (raft->role == RAFT_LEADER) /* one without a quorum steps down by itself: while it leads, it has one */
        return !raft->options.no_check_quorum;
    return raft->leader != 0 && raft->leader != candidate && /* one that campaigns leads no more */
           raft->leader_contact != 0 && raft->now - raft->leader_contact < raft->options.election_timeout_ms;
}

void election_become_follower(struct raft *raft, raft_term term, node_id leader)
{
    CHECK(term >= raft->current_term);
    bool was_leader = raft->role == RAFT_LEADER;
    bool loses_turn = term > raft->current_term && failover_is_active(raft);
    raft->role = RAFT_FOLLOWER;
    raft->leader = leader;
    raft->ballot.count = 0;
    if (was_leader)
        transfer_lost(raft);
    if (term > raft->current_term) {
        raft->current_term = term;
        raft->voted_for = 0;
        raft_write_vote(raft);
    }
    read_fail_all(raft);
    /* Seeing a term is no reason to wait longer for a leader; having been one is. A turn of a failover ends with its
     * term: an early pre-vote in the new term could depose the server that is winning it. */
    if (was_leader || leader != 0 || loses_turn)
        election_reset_deadline(raft);
}

/* --- campaigning ------------------------------------------------------------------------------------------------------- */

static void ask(struct raft *raft, node_id voter, bool pre_vote, bool transfer)
{
    if (voter == raft->options.id)
        return;
    if (pre_vote)
        standing_set_silent(raft, voter, true);
    struct raft_message *message = raft_message_new(raft, RAFT_REQUEST_VOTE, voter);
    message->term = pre_vote ? raft->current_term + 1 : raft->current_term;
    message->request_vote.last_log_index = raft->trail.last;
    message->request_vote.last_log_term = trail_last_term(&raft->trail);
    message->request_vote.pre_vote = pre_vote;
    message->request_vote.transfer = transfer;
    message->after_write = pre_vote ? 0 : raft->vote_write; /* our own vote is durable before we count on it */
}

static void ask_for_votes(struct raft *raft, bool pre_vote, bool transfer)
{
    const struct raft_configuration *now = &raft->configuration;
    for (size_t i = 0; i < now->voters_count; i++)
        ask(raft, now->voters[i], pre_vote, transfer);
    for (size_t i = 0; i < now->old_voters_count; i++)
        if (!membership_will_vote(now, now->old_voters[i]))
            ask(raft, now->old_voters[i], pre_vote, transfer);
}

/* Links often return to several servers at once. If all asked at once, all would campaign and split the votes. So the
 * next pre-vote comes soon, at a random time (§5.2). A server goes on waiting if it lets others come first. */
static void pre_vote_soon(struct raft *raft)
{
    if (raft->priorities_waited > 0 || raft->delay_campaign)
        return;
    raft_time soon = raft->now + 1 + prng_below(&raft->prng, raft->options.election_timeout_ms / SOON_PARTS + 1);
    if (soon < raft->election_deadline)
        raft->election_deadline = soon;
}

/* A voter that was down, or not yet linked, has not got the request; or its answer was lost (§5.5). A candidate
 * asks it again at once. A pre-candidate brings its next pre-vote forward. */
static void ask_again(struct raft *raft, node_id voter)
{
    bool pre_vote = raft->role == RAFT_PRE_CANDIDATE;
    if ((!pre_vote && raft->role != RAFT_CANDIDATE) || !membership_votes(&raft->configuration, voter) ||
        ballot_was_granted(raft, voter))
        return;
    if (pre_vote) {
        pre_vote_soon(raft);
        return;
    }
    RAFT_TRACE(raft, "asks %llu again", (unsigned long long)voter);
    ask(raft, voter, pre_vote, !pre_vote && raft->takes_over);
}

void election_link(struct raft *raft, node_id id, bool up)
{
    standing_link(raft, id, up);
    wait_for_fewer(raft);
    if (!up) {
        end_patience(raft);
        return;
    }
    /* After a start of all servers there is no leader to wait for. If there is one, its followers refuse. */
    if (raft->just_started && membership_votes(&raft->configuration, id))
        pre_vote_soon(raft);
    ask_again(raft, id);
}

/* Unconfirmed voters have refused their votes while that peer was starting, so the election can go on now. */
void election_peer_starts(struct raft *raft, node_id id, uint32_t for_ms)
{
    if (ballot_peer_starts(raft, id, for_ms) && raft->leader == 0 && raft->role != RAFT_CANDIDATE)
        pre_vote_soon(raft);
}

/* §5.2: increments the term, votes for itself, asks the others. */
static void become_candidate(struct raft *raft, bool transfer)
{
    raft->role = RAFT_CANDIDATE;
    raft->takes_over = transfer;
    raft->leader = 0;
    raft->current_term++;
    raft->voted_for = raft->options.id;
    ballot_begin(raft);
    raft_write_vote(raft);
    election_reset_deadline(raft);
    RAFT_TRACE(raft, "campaign in term %llu", (unsigned long long)raft->current_term);
    ask_for_votes(raft, false, transfer);
}

/* A candidate's own vote counts when it is durable, also if no other is needed. Otherwise the server could lead the
 * term twice, with a crash between, and learners would have entries of both. */
void election_count_votes(struct raft *raft)
{
    if (raft->role == RAFT_CANDIDATE && raft->persisted_write >= raft->vote_write && ballot_is_won(raft))
        replication_become_leader(raft);
    else if (raft->role == RAFT_PRE_CANDIDATE && ballot_is_won(raft))
        become_candidate(raft, false);
}

/* A request or a vote leaves only now, so the time that a slow disk took must not count against the election. The other
 * disks are probably as slow, and a voter may have to store the term first, and then its vote. A timeout before that
 * would end an election that is about to succeed. */
void election_vote_stored(struct raft *raft)
{
    const raft_time took_ms = raft->now - raft->vote_since;
    if (took_ms < raft->options.election_timeout_ms / 2) {
        if (raft->late_vote_term <= raft->led_term) /* only this disk was slow, and it has recovered */
            raft->slow_terms = 0;
        return;
    }
    /* One stall says nothing about the next write, so the shorter of two counts. The first write has none before it. */
    const raft_time before_ms = raft->persisted_write > 0 ? raft->sync_latency.last_ms : took_ms;
    const raft_time usual_ms = before_ms < took_ms ? before_ms : took_ms;
    if (usual_ms >= raft->options.election_timeout_ms / 2)
        note_slow_vote(raft);
    ballot_wait_for_answers(raft);
    election_reset_deadline(raft);
    if (raft->leader == 0 && took_ms < RAFT_STALL_MS) /* a disk that hung says nothing about the others */
        raft->election_deadline += 2 * usual_ms;
    end_patience(raft);
}

/* Every campaign begins here, except one that the leader has ordered. */
void election_timeout(struct raft *raft)
{
    CHECK(raft->role != RAFT_LEADER);
    if (!membership_may_campaign(raft) || election_keep_promise(raft))
        return;
    if (raft->options.no_pre_vote) {
        become_candidate(raft, false);
        return;
    }
    if (vote_pending_ms(raft) > 0) { /* the vote of another term would only queue behind this one */
        raft->leader = 0;
        election_reset_deadline(raft);
        return;
    }
    /* thesis §9.6: first ask whether a campaign could succeed, without touching the term. */
    raft->role = RAFT_PRE_CANDIDATE;
    raft->leader = 0;
    ballot_begin(raft);
    election_reset_deadline(raft);
    failover_asked(raft);
    RAFT_TRACE(raft, "time-out -> pre-vote for term %llu", (unsigned long long)raft->current_term + 1);
    if (ballot_is_won(raft))
        become_candidate(raft, false);
    else
        ask_for_votes(raft, true, false);
}

void election_on_evidence(struct raft *raft, node_id gone)
{
    if (raft->role != RAFT_FOLLOWER || raft->leader != gone)
        return;
    if (gone != 0)
        RAFT_TRACE(raft, "leader %llu is gone", (unsigned long long)gone);
    election_become_follower(raft, raft->current_term, 0);
    const struct raft_message *refused = failover_begin(raft, gone);
    if (refused != NULL)
        election_recv_request_vote(raft, refused);
}

/* By order, and not before its time: a leader that it hears may count on that (leases). */
void election_campaign(struct raft *raft)
{
    if (raft->role == RAFT_LEADER || !membership_may_campaign(raft))
        return;
    if (election_sticks_to_leader(raft, raft->options.id)) {
        RAFT_TRACE(raft, "told to campaign: a leader is alive -> ignore");
        return;
    }
    raft->failover.attempts = 0; /* the caller decides who goes first, not the turns of failover.c */
    election_timeout(raft);
}

/* thesis §3.10: the leader asks for it, so no pre-vote has to find out first whether the leader lives. */
void election_recv_timeout_now(struct raft *raft, const struct raft_message *message)
{
    bool old = message->term < raft->current_term;
    enum raft_standing own = standing_of(raft, raft->options.id);
    bool waits = own == RAFT_UNABLE || (raft->delay_campaign && own != RAFT_LAST_CHOICE);
    if (old || raft->role == RAFT_LEADER || !raft_is_voter(raft) || waits || !membership_may_campaign(raft) ||
        !standing_reaches_majority(raft)) {
        RAFT_TRACE(raft, "recv TimeoutNow from %llu term %llu -> ignore", (unsigned long long)message->from,
                   (unsigned long long)message->term);
        return;
    }
    RAFT_TRACE(raft, "recv TimeoutNow from %llu", (unsigned long long)message->from);
    become_candidate(raft, true);
}

/* --- messages ------------------------------------------------------------------------------------------------------------ */

static struct log_tip tip_of(const struct raft_request_vote *request)
{
    return (struct log_tip){.term = request->last_log_term, .index = request->last_log_index};
}

static const char *why_no_vote(struct raft *raft, const struct raft_message *message, enum raft_cover cover)
{
    const struct raft_request_vote *request = &message->request_vote;
    if (message->term < raft->current_term)
        return "term is lower";
    if (request->pre_vote && election_sticks_to_leader(raft, message->from))
        return "a leader is alive";
    if (request->pre_vote && message->term == raft->current_term)
        return "the term is not new";
    if (!request->pre_vote && !request->transfer && raft->voted_for != message->from &&
        has_promised(raft, message->from))
        return "has promised a leader to help nobody else yet"; /* the term is not new: it has heard of it since */
    if (!request->pre_vote && raft->voted_for != 0 && raft->voted_for != message->from)
        return "voted already";
    if (cover == RAFT_COVERS_NOT)
        return "log is behind";
    const char *why_wait = ballot_why_wait(raft, message->from, tip_of(request));
    if (why_wait != NULL)
        return why_wait;
    if (request->pre_vote && failover_prefers_another(raft, message))
        return "another server goes first";
    return NULL;
}

/* Decides when the answer to a RequestVote leaves, and whether it is evidence. The candidate also counts the evidence
 * in a refusal (ballot.c). That is safe only once the term is durable: otherwise this server could restart, and accept
 * more entries from the previous leader. */
static void qualify_answer(const struct raft *raft, raft_term request_term, struct raft_message *response)
{
    /* The answer to a request of an earlier term counts in the election of this one. The candidate may have lost
     * entries since it asked, so the log in that request is no evidence. */
    if (request_term < raft->current_term)
        response->vote_response.cover = RAFT_COVERS_NOT;
    /* This answer must not wait, because the candidate takes a silent voter for one that is down. */
    if (response->vote_response.cover == RAFT_COVERS_NOT)
        return;
    /* Other refusals wait like votes, which election_is_over relies on. Scenarios expect one for a lease at once. */
    const bool refuses_for_lease = raft->voted_for == 0 && !raft->unconfirmed;
    if (!refuses_for_lease)
        response->after_write = raft->vote_write;
    else if (raft->persisted_write < raft->vote_write)
        response->vote_response.cover = RAFT_COVERS_NOT;
}

void election_recv_request_vote(struct raft *raft, const struct raft_message *message)
{
    /* With a hung disk this server can neither vote nor lead. Its silence lets the others count it as down. */
    if (vote_pending_ms(raft) >= RAFT_STALL_MS)
        return;
    bool pre_vote = message->request_vote.pre_vote;
    const enum raft_cover cover = ballot_cover(raft, tip_of(&message->request_vote));
    const char *why_not = why_no_vote(raft, message, cover);
    RAFT_TRACE(raft, "recv %s from %llu term %llu: %s", pre_vote ? "PreVote" : "RequestVote",
               (unsigned long long)message->from, (unsigned long long)message->term,
               why_not != NULL ? why_not : "grant");
    if (pre_vote && failover_answered(raft, message, why_not == NULL)) {
        election_become_follower(raft, raft->current_term, 0);
        election_reset_deadline(raft);
        failover_postpone(raft);
    }
    /* After a start of all servers only the most up-to-date one can win, so it waits for no priority. If it has asked
     * already, the answer may have been lost before the link was up. */
    if (cover == RAFT_COVERS_NOT && raft->unconfirmed && raft->leader == 0 && raft->role != RAFT_CANDIDATE &&
        !ballot_was_granted(raft, message->from)) {
        raft->priorities_waited = 0;
        pre_vote_soon(raft);
    }
    if (why_not == NULL && !pre_vote) {
        if (raft->voted_for != message->from) {
            raft->voted_for = message->from;
            raft_write_vote(raft);
        }
        election_reset_deadline(raft); /* §5.2: granting a vote is a reason to wait */
    }
    struct raft_message *response = raft_message_new(raft, RAFT_VOTE_RESPONSE, message->from);
    response->vote_response.granted = why_not == NULL;
    response->vote_response.pre_vote = pre_vote;
    response->vote_response.cover = cover;
    if (!pre_vote)
        qualify_answer(raft, message->term, response);
    else if (why_not == NULL)
        response->term = message->term; /* the term it asked about */
}

/* The candidate takes a silent voter for one that is down. This voter stays in its term, and may acknowledge more entries
 * of its leader. So the candidate does not cover it, even if their logs are equal now. */
void election_ignore_request_vote(struct raft *raft, const struct raft_message *message)
{
    RAFT_TRACE(raft, "recv RequestVote from %llu term %llu: a leader is alive -> ignore",
               (unsigned long long)message->from, (unsigned long long)message->term);
    if (raft->options.ignores_silently && ballot_cover(raft, tip_of(&message->request_vote)) != RAFT_COVERS_NOT)
        return;
    struct raft_message *response = raft_message_new(raft, RAFT_VOTE_RESPONSE, message->from);
    response->term = message->term;
    response->vote_response.cover = RAFT_COVERS_NOT;
}

void election_recv_vote_response(struct raft *raft, const struct raft_message *message)
{
    const struct raft_vote_response *response = &message->vote_response;
    const bool pre_vote = response->pre_vote;
    standing_set_silent(raft, message->from, false);
    if (!pre_vote && response->granted && (raft->role != RAFT_CANDIDATE || message->term < raft->current_term)) {
        note_slow_vote(raft);
        raft->late_vote_term = raft->current_term;
    }
    if (raft->role != (pre_vote ? RAFT_PRE_CANDIDATE : RAFT_CANDIDATE) ||
        !membership_votes(&raft->configuration, message->from))
        return;
    /* The refusal of a pre-vote has the voter's own term, and not the one that was asked about. */
    if ((response->granted || !pre_vote) && message->term != raft->current_term + (pre_vote ? 1 : 0))
        return;
    ballot_add(raft, (struct answer){message->from, response->granted, response->cover});
    if (response->granted)
        RAFT_TRACE(raft, "recv %s from %llu", pre_vote ? "pre-vote" : "vote", (unsigned long long)message->from);
    election_count_votes(raft);
    end_patience(raft);
}
