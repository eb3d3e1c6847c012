/* tools/sim/cores/core_losses.c - see tools/sim/cores/core_losses.h. */
#include "tools/sim/cores/core_losses.h"

static bool answers(const struct raft_effects *effects)
{
    for (size_t i = 0; i < effects->messages_count; i++)
        if (effects->messages[i].type == RAFT_VOTE_RESPONSE)
            return true;
    return false;
}

static void observe_message(struct core_losses *losses, uint32_t at, const struct raft_message *message)
{
    if (message->from > losses->count)
        return;
    struct core_candidacy *own = &losses->candidacies[at];
    struct core_candidacy *senders = &losses->candidacies[message->from - 1];
    if (message->type == RAFT_VOTE_RESPONSE && !message->vote_response.pre_vote && message->term == own->term)
        own->reached[message->from - 1] = true;
    if (message->type == RAFT_REQUEST_VOTE && !message->request_vote.pre_vote && message->term == senders->term &&
        !answers(&losses->nodes[at]->effects))
        senders->reached[at] = true;
}

void core_losses_observe(struct core_losses *losses, uint32_t at, const struct raft_event *event)
{
    const struct raft_effects *effects = &losses->nodes[at]->effects;
    struct core_candidacy *own = &losses->candidacies[at];
    own->now = event->now;
    if (effects->role == RAFT_CANDIDATE && effects->term != own->term) {
        own->term = effects->term;
        own->began = event->now;
        for (uint32_t i = 0; i < losses->count; i++)
            own->reached[i] = false;
    }
    if (effects->role == RAFT_LEADER && effects->term > losses->last_led_term)
        losses->last_led_term = effects->term;
    if (event->type == RAFT_EVENT_PEER_STARTS)
        own->starting_until[event->peer_starts.peer - 1] = event->now + event->peer_starts.for_ms;
    if (event->type == RAFT_EVENT_MESSAGE)
        observe_message(losses, at, event->message.message);
}

static bool is_among(const node_id *voters, size_t count, node_id id)
{
    for (size_t i = 0; i < count; i++)
        if (voters[i] == id)
            return true;
    return false;
}

enum core_loss core_losses_worst(const struct core_losses *losses)
{
    enum core_loss worst = CORE_LOSS_NONE;
    for (uint32_t i = 0; i < losses->count; i++)
        if (losses->nodes[i]->worst_loss > worst)
            worst = losses->nodes[i]->worst_loss;
    return worst;
}

const char *core_losses_excuse_holder(const struct core_losses *losses, uint32_t leader, uint32_t holder)
{
    const struct core_node *elected = losses->nodes[leader];
    const struct core_candidacy *candidacy = &losses->candidacies[leader];
    if (core_losses_worst(losses) == CORE_LOSS_NONE)
        return NULL;
    const struct raft_configuration *members = core_members_as_of(elected->members, elected->terms, elected->last);
    if (!is_among(members->voters, members->voters_count, holder + 1) &&
        !is_among(members->old_voters, members->old_voters_count, holder + 1))
        return "the holder is not a voter in the leader's log";
    if (losses->last_led_term > elected->effects.term && losses->nodes[holder]->disk_term > elected->effects.term)
        return "the holder may have got the entry from a later leader";
    const bool has_waited = candidacy->now - candidacy->began >= elected->election_timeout_ms / 2;
    const bool runs = losses->nodes[holder]->raft != NULL && candidacy->reached[holder];
    const bool starts = candidacy->now < candidacy->starting_until[holder];
    if (core_losses_worst(losses) == CORE_LOSS_SILENT && has_waited && !runs && !starts)
        return "the holder is down or cut off";
    return NULL;
}

/* Figure 8: an entry of an earlier term is protected only by the later entry that commits it. Without that one, the
 * holder's log is behind the log of a leader between the two terms. */
static bool is_outranked(const struct core_losses *losses, uint32_t leader, uint32_t holder,
                         struct core_commit commit)
{
    const struct core_node *elected = losses->nodes[leader];
    const struct core_node *held = losses->nodes[holder];
    const raft_term elected_with = elected->terms[elected->last - 1]; /* before the first entry of its term */
    return core_losses_worst(losses) != CORE_LOSS_NONE && held->disk_terms[held->disk_last] < elected_with &&
           elected_with < commit.in;
}

const char *core_losses_excuse(const struct core_losses *losses, uint32_t leader, struct core_commit commit)
{
    const char *excuse = core_losses_worst(losses) != CORE_LOSS_NONE ? "every copy is lost" : NULL;
    for (uint32_t i = 0; i < losses->count; i++) {
        const struct core_node *holder = losses->nodes[i];
        if (i == leader || holder->disk_last < commit.index || holder->disk_terms[commit.index] != commit.term)
            continue;
        excuse = core_losses_excuse_holder(losses, leader, i);
        if (excuse == NULL && is_outranked(losses, leader, i, commit))
            excuse = "the holder lacks the later entry that committed it";
        if (excuse == NULL)
            return NULL;
    }
    return excuse;
}
