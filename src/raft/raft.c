/* raft/raft.c - the step: handles each event; terms (§5.1); writes, and when they count. */
#include "raft/raft.h"

#include <string.h>

#include "base/memory.h"
#include "raft/state.h"

struct raft *raft_new(const struct raft_options *options)
{
    CHECK(options->id > 0);
    CHECK(options->heartbeat_ms > 0);
    CHECK(options->heartbeat_ms < options->election_timeout_ms);
    CHECK(options->window_messages > 0);
    CHECK(options->window_messages <= PROGRESS_INFLIGHT_MAX);
    struct raft *raft = mem_zalloc(1, sizeof *raft);
    raft->options = *options;
    raft->commit_deadline = UINT64_MAX;
    prng_seed(&raft->prng, options->seed);
    trail_init(&raft->trail);
    return raft;
}

void raft_free(struct raft *raft)
{
    trail_close(&raft->trail);
    mem_free(raft->configurations);
    mem_free(raft);
}

void raft_restore_vote(struct raft *raft, raft_term term, node_id voted_for)
{
    raft->current_term = term;
    raft->voted_for = voted_for;
}

void raft_restore_base(struct raft *raft, raft_index index, raft_term term)
{
    CHECK_EQ(raft->trail.last, 0);
    trail_reset(&raft->trail, index, term);
    raft->durable_index = index;
}

void raft_restore_entries(struct raft *raft, raft_index first, raft_index last, raft_term term)
{
    CHECK_EQ(first, raft->trail.last + 1);
    CHECK(last >= first);
    trail_append(&raft->trail, last - first + 1, term);
    raft->durable_index = last;
}

/* --- effects -------------------------------------------------------------------------------------------------------- */

static void begin(struct raft *raft, raft_time now, struct raft_effects *effects)
{
    CHECK(now >= raft->now);
    raft->now = now;
    raft->effects = effects;
    effects->write = (struct raft_write){0};
    effects->messages_count = 0;
    effects->proposal_refused = false;
    effects->snapshot_offered = false;
    effects->snapshot_taken = false;
    effects->contradicted = effects->lacked = 0;
    effects->configuration_changed = false;
    effects->change = RAFT_CHANGE_NONE;
    effects->transfer = RAFT_TRANSFER_NONE;
    effects->read_leased = false;
    effects->reads_ready_id = 0;
    effects->read_index = 0;
    effects->reads_failed_id = 0;
    effects->role = raft->role;
    effects->term = raft->current_term;
    effects->leader = raft->leader;
}

static void end(struct raft *raft)
{
    struct raft_effects *effects = raft->effects;
    ballot_settle(raft);
    if (raft->role != RAFT_LEADER)
        (void)election_keep_promise(raft); /* so that wake_at is when the timeout really fires */
    effects->leadership_changed =
        effects->role != raft->role || effects->term != raft->current_term || effects->leader != raft->leader;
    latency_measure(raft);
    effects->role = raft->role;
    effects->term = raft->current_term;
    effects->leader = raft->leader;
    effects->commit_index = raft->commit_index;
    effects->configuration_id = raft->configuration.id;
    effects->wakes_to_count = raft->role != RAFT_LEADER && ballot_wake_at(raft) < election_due_at(raft);
    if (raft->role == RAFT_LEADER)
        effects->wake_at = replication_wake_at(raft);
    else if (effects->wakes_to_count)
        effects->wake_at = ballot_wake_at(raft);
    else
        effects->wake_at = membership_may_campaign(raft) ? election_due_at(raft) : UINT64_MAX;
    raft->effects = NULL;
}

struct raft_message *raft_message_new(struct raft *raft, enum raft_message_type type, node_id to)
{
    struct raft_effects *effects = raft->effects;
    CHECK(effects->messages_count < RAFT_MESSAGES_MAX);
    CHECK(to != raft->options.id);
    struct raft_message *message = &effects->messages[effects->messages_count++];
    memset(message, 0, sizeof *message);
    message->type = type;
    message->from = raft->options.id;
    message->to = to;
    message->term = raft->current_term;
    return message;
}

/* --- the disk -------------------------------------------------------------------------------------------------------- */

uint64_t raft_write_number(struct raft *raft)
{
    if (raft->effects->write.number == 0)
        raft->effects->write.number = ++raft->last_write;
    return raft->effects->write.number;
}

void raft_write_vote(struct raft *raft)
{
    if (raft->persisted_write >= raft->vote_write)
        raft->vote_since = raft->now;
    raft->vote_write = raft_write_number(raft);
    raft->effects->write.vote = true;
    raft->effects->write.term = raft->current_term;
    raft->effects->write.voted_for = raft->voted_for;
}

void raft_write_entries(struct raft *raft, enum raft_append_source source, raft_index first, raft_index last,
                        raft_term term)
{
    struct raft_write *write = &raft->effects->write;
    CHECK(write->source == RAFT_APPEND_NONE);
    CHECK(first <= last);
    uint64_t number = raft_write_number(raft);
    write->source = source;
    write->first = first;
    write->last = last;
    write->append_term = term;
    if (raft->writes_count == WRITES_MAX) {
        /* Join the newest: its entries count only when the later number is durable, which is never too early. */
        struct write_out *newest = &raft->writes[(raft->writes_first + WRITES_MAX - 1) % WRITES_MAX];
        newest->number = number;
        newest->first = newest->first < first ? newest->first : first;
        newest->last = last;
        return;
    }
    raft->writes[(raft->writes_first + raft->writes_count) % WRITES_MAX] =
        (struct write_out){.number = number, .first = first, .last = last};
    raft->writes_count++;
}

void raft_cut(struct raft *raft, raft_index from)
{
    CHECK(from > raft->commit_index); /* §5.4: committed entries are never removed */
    raft_write_number(raft);
    raft->effects->write.cut_from = from;
    trail_cut(&raft->trail, from);
    membership_cut(raft, from);
    if (raft->durable_index >= from)
        raft->durable_index = from - 1;
    /* Entries that are still on their way to the disk will be gone after the cut, so they must not count when their
     * write ends. */
    for (size_t i = 0; i < raft->writes_count; i++) {
        struct write_out *write = &raft->writes[(raft->writes_first + i) % WRITES_MAX];
        if (write->last >= from)
            write->last = from - 1;
    }
}

void raft_write_base(struct raft *raft, raft_index index, raft_term term, bool reset)
{
    struct raft_write *write = &raft->effects->write;
    CHECK((write->cut_from == 0 || reset) && write->source == RAFT_APPEND_NONE);
    bool is_news = index > raft->commit_index;
    CHECK(is_news);
    uint64_t number = raft_write_number(raft);
    write->base_index = index;
    write->base_term = term;
    write->reset = reset;
    if (!reset)
        return; /* entries on their way to the disk stay, also the one at the base */
    /* Until this is durable nothing counts but what was committed, which the snapshot includes. */
    if (raft->durable_index > raft->commit_index)
        raft->durable_index = raft->commit_index;
    raft->writes[0] = (struct write_out){.number = number, .first = 1, .last = index};
    raft->writes_first = 0;
    raft->writes_count = 1;
}

uint64_t raft_write_of(const struct raft *raft, raft_index index)
{
    if (index <= raft->durable_index)
        return 0;
    for (size_t i = 0; i < raft->writes_count; i++) {
        const struct write_out *write = &raft->writes[(raft->writes_first + i) % WRITES_MAX];
        if (write->first <= index && index <= write->last)
            return write->number;
    }
    return raft->last_write;
}

uint64_t raft_write_of_term(const struct raft *raft)
{
    return raft->vote_write;
}

static void persisted(struct raft *raft, uint64_t number)
{
    CHECK(number > raft->persisted_write);
    CHECK(number <= raft->last_write);
    if (raft->persisted_write < raft->vote_write) {
        election_vote_stored(raft);
        raft->vote_since = raft->now;
    }
    raft->persisted_write = number;
    while (raft->writes_count > 0 && raft->writes[raft->writes_first].number <= number) {
        const struct write_out *write = &raft->writes[raft->writes_first];
        if (write->first <= write->last && write->last > raft->durable_index)
            raft->durable_index = write->last;
        raft->writes_first = (raft->writes_first + 1) % WRITES_MAX;
        raft->writes_count--;
    }
    if (raft->role == RAFT_LEADER)
        replication_advance_commit(raft);
    else
        election_count_votes(raft);
}

void raft_set_commit(struct raft *raft, raft_index index)
{
    CHECK(index >= raft->commit_index);
    CHECK(index <= raft->trail.last);
    if (index == raft->commit_index)
        return;
    raft->commit_index = index;
    membership_commit_moved(raft);
    RAFT_TRACE(raft, "commit %llu", (unsigned long long)index);
}

/* --- the step --------------------------------------------------------------------------------------------------------- */

void raft_start(struct raft *raft, raft_time now, raft_index committed, struct raft_effects *effects)
{
    CHECK(raft->configuration.voters_count > 0 || raft->trail.last == 0 || raft->trail.base > 0);
    CHECK(committed <= raft->trail.last);
    CHECK(committed >= raft->trail.base);
    begin(raft, now, effects);
    raft->role = RAFT_FOLLOWER;
    raft->commit_index = committed;
    membership_commit_moved(raft);
    RAFT_TRACE(raft, "start term %llu log %llu", (unsigned long long)raft->current_term,
               (unsigned long long)raft->trail.last);
    raft->votes_from = now + raft->options.start_wait_ms;
    raft->led_term = raft->current_term;
    election_reset_deadline(raft);
    raft->just_started = true;
    const struct raft_configuration *members = &raft->configuration;
    bool alone = members->voters_count == 1 && members->old_voters_count == 0 && raft_is_voter(raft);
    if (alone)
        election_timeout(raft);
    end(raft);
}

/* thesis §4.2.3: a server that is no member does not depose a leader, nor make a follower do so that hears one. */
static bool is_strangers_answer(const struct raft *raft, const struct raft_message *message)
{
    bool answer = message->type == RAFT_APPEND_RESPONSE || message->type == RAFT_VOTE_RESPONSE;
    bool led = raft->role == RAFT_LEADER || election_sticks_to_leader(raft, message->from);
    return answer && led && !membership_has(&raft->configuration, message->from);
}

/* §5.1: a server that sees a larger term updates its own and becomes a follower. Returns false if the message is not to
 * be looked at any further. */
static bool check_term(struct raft *raft, const struct raft_message *message)
{
    if (message->term <= raft->current_term)
        return true;
    bool pre_vote =
        (message->type == RAFT_REQUEST_VOTE && message->request_vote.pre_vote) ||
        (message->type == RAFT_VOTE_RESPONSE && message->vote_response.pre_vote && message->vote_response.granted);
    if (pre_vote)
        return true; /* thesis §9.6: a pre-vote's term is only a question */
    bool transfer = message->type == RAFT_REQUEST_VOTE && message->request_vote.transfer;
    /* After a restart, a promise may bind a server that has no leader to protect. It takes the term, and refuses its
     * vote. That refusal is evidence (ballot.c), whereas an ignored request would cost the candidate a timeout. */
    bool only_promised = raft->unconfirmed && raft->leader == 0;
    if (message->type == RAFT_REQUEST_VOTE && !transfer && !only_promised &&
        election_sticks_to_leader(raft, message->from)) {
        /* §6: a server that hears from a leader does not help to replace it, not even by taking over the term. */
        election_ignore_request_vote(raft, message);
        return false;
    }
    if (is_strangers_answer(raft, message)) {
        RAFT_TRACE(raft, "recv an answer from %llu term %llu, which is no member -> ignore",
                   (unsigned long long)message->from, (unsigned long long)message->term);
        return false;
    }
    RAFT_TRACE(raft, "term is higher (%llu > %llu) -> follower", (unsigned long long)message->term,
               (unsigned long long)raft->current_term);
    bool leads = message->type == RAFT_APPEND_ENTRIES || message->type == RAFT_INSTALL_SNAPSHOT ||
                 message->type == RAFT_TIMEOUT_NOW;
    election_become_follower(raft, message->term, leads ? message->from : 0);
    return true;
}

static void receive(struct raft *raft, const struct raft_event *event)
{
    const struct raft_message *message = event->message.message;
    if (message->to != raft->options.id || message->from == raft->options.id)
        return;
    if (message->type == RAFT_REQUEST_VOTE)
        peers_asked(raft, message);
    if (!check_term(raft, message))
        return;
    switch (message->type) {
    case RAFT_REQUEST_VOTE:
        election_recv_request_vote(raft, message);
        break;
    case RAFT_VOTE_RESPONSE:
        election_recv_vote_response(raft, message);
        break;
    case RAFT_APPEND_ENTRIES:
        replication_recv_append(raft, event);
        break;
    case RAFT_APPEND_RESPONSE:
        replication_recv_response(raft, message);
        break;
    case RAFT_INSTALL_SNAPSHOT:
        snapshot_recv_install(raft, message);
        break;
    case RAFT_TIMEOUT_NOW:
        election_recv_timeout_now(raft, message);
        break;
    default:
        break;
    }
}

static void step_down(struct raft *raft, const char *why, uint32_t rest)
{
    if (raft->role == RAFT_FOLLOWER)
        return;
    RAFT_TRACE(raft, "%s -> step down", why);
    election_become_follower(raft, raft->current_term, 0);
    raft->election_deadline += (raft_time)rest * raft->options.election_timeout_ms;
}

static void note_log_full(struct raft *raft, bool full)
{
    raft->log_full = full;
    if (raft->role == RAFT_LEADER)
        return;
    if (full)
        step_down(raft, "the log is full", 0);
    else /* the old deadline has long passed, perhaps at several servers */
        election_reset_deadline(raft);
}

/* The events that no command or query brings about. */
static void take_rare_event(struct raft *raft, const struct raft_event *event)
{
    switch (event->type) {
    case RAFT_EVENT_PEER_UP:
    case RAFT_EVENT_PEER_DOWN:
        replication_peer(raft, event->peer.peer, event->type == RAFT_EVENT_PEER_UP);
        break;
    case RAFT_EVENT_PEER_GONE:
        election_on_evidence(raft, event->peer.peer);
        break;
    case RAFT_EVENT_PEER_BUSY:
        replication_peer_busy(raft, event->peer.peer);
        break;
    case RAFT_EVENT_FORMED:
        election_on_evidence(raft, 0);
        break;
    case RAFT_EVENT_PEER_STARTS:
        election_peer_starts(raft, event->peer_starts.peer, event->peer_starts.for_ms);
        break;
    case RAFT_EVENT_STEP_DOWN:
        step_down(raft, event->step_down.why, event->step_down.rest);
        break;
    case RAFT_EVENT_DELAY_CAMPAIGN:
        raft->delay_campaign = event->delay_campaign.on;
        if (raft->role != RAFT_LEADER)
            election_reset_deadline(raft);
        break;
    case RAFT_EVENT_LOG_FULL:
        note_log_full(raft, event->log_full.on);
        break;
    case RAFT_EVENT_STANDING:
        election_set_standing(raft, event->standing.id, event->standing.standing);
        break;
    case RAFT_EVENT_COMMITTED:
        replication_told_commit(raft, event->committed.index);
        break;
    case RAFT_EVENT_LEASES:
        raft->options.lease_drift_ms = event->leases.drift_ms;
        break;
    case RAFT_EVENT_COMPACTED:
        snapshot_compacted(raft, event->compacted.index);
        break;
    case RAFT_EVENT_SNAPSHOT_READY:
        snapshot_ready(raft, event);
        break;
    case RAFT_EVENT_CHANGE:
        raft->effects->change =
            membership_change(raft, event->change.configuration, event->change.expected_id, event->change.force);
        break;
    case RAFT_EVENT_ABORT_CHANGE:
        raft->effects->change = membership_abort(raft);
        break;
    case RAFT_EVENT_TRANSFER:
        transfer_begin(raft, event->transfer.to);
        break;
    case RAFT_EVENT_PEER_DECLINES:
        if (raft->transfer_to == event->peer.peer)
            transfer_fail(raft, RAFT_TRANSFER_DECLINED);
        break;
    case RAFT_EVENT_CAMPAIGN:
        election_campaign(raft);
        break;
    default:
        UNREACHABLE();
    }
}

void raft_step(struct raft *raft, const struct raft_event *event, struct raft_effects *effects)
{
    begin(raft, event->now, effects);
    switch (event->type) {
    case RAFT_EVENT_TIMEOUT:
        if (raft->role == RAFT_LEADER)
            replication_timeout(raft);
        else if (raft->now >= election_due_at(raft))
            election_timeout(raft);
        else
            election_count_votes(raft);
        break;
    case RAFT_EVENT_MESSAGE:
        receive(raft, event);
        break;
    case RAFT_EVENT_PROPOSE:
        replication_propose(raft, event->propose.count);
        break;
    case RAFT_EVENT_PERSISTED:
        persisted(raft, event->persisted.write_number);
        break;
    case RAFT_EVENT_SENT:
        replication_sent(raft, event->sent.peer, event->sent.epoch, event->sent.last, event->sent.bytes);
        break;
    case RAFT_EVENT_READ:
        read_request(raft, event->read.id, event->read.lease);
        break;
    default:
        take_rare_event(raft, event);
    }
    end(raft);
}

/* --- looking in -------------------------------------------------------------------------------------------------------- */

raft_term raft_term_at(const struct raft *raft, raft_index index)
{
    return trail_term(&raft->trail, index);
}

const char *raft_role_name(enum raft_role role)
{
    static const char *const names[] = {"follower", "pre-candidate", "candidate", "leader"};
    CHECK(role <= RAFT_LEADER);
    return names[role];
}

void raft_get_status(const struct raft *raft, struct raft_status *status)
{
    memset(status, 0, sizeof *status);
    status->id = raft->options.id;
    status->role = raft->role;
    status->current_term = raft->current_term;
    status->voted_for = raft->voted_for;
    status->leader = raft->leader;
    status->commit_index = raft->commit_index;
    status->last_log_index = raft->trail.last;
    status->last_log_term = trail_last_term(&raft->trail);
    status->durable_index = raft->durable_index;
    status->base_index = raft->trail.base;
    status->base_term = raft->trail.base_term;
    status->configuration_id = raft->configuration.id;
    status->transfer_to = raft->transfer_to;
    status->lease_until = read_lease_until(raft);
    if (raft->role != RAFT_LEADER)
        return;
    for (size_t i = 0; i < raft->peers_count; i++) {
        const struct progress *peer = &raft->peers[i];
        status->peers[status->peers_count++] = (struct raft_peer_status){
            .id = peer->id,
            .next_index = peer->next_index,
            .match_index = peer->match_index,
            .replicating = peer->state == PROGRESS_REPLICATE,
            .snapshot = peer->state == PROGRESS_SNAPSHOT,
            .active = raft->now - peer->contact < raft->options.election_timeout_ms,
            .voter = membership_votes(&raft->configuration, peer->id),
            .caught_up = peers_caught_up(raft, peer->id),
            .inflight_messages = (uint32_t)peer->inflight_count,
            .inflight_bytes = (uint32_t)peer->inflight_bytes,
            .window_messages = peer->window,
        };
    }
}

void raft_get_digest(const struct raft *raft, struct raft_digest *digest)
{
    *digest = (struct raft_digest){.current_term = raft->current_term,
                                   .voted_for = raft->voted_for,
                                   .role = raft->role,
                                   .commit_index = raft->commit_index,
                                   .last_log_index = raft->trail.last,
                                   .base_index = raft->trail.base};
}
