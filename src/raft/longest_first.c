/* raft/longest_first.c - after a start, the voter with the most up-to-date log campaigns first (options.longest_first).
 *
 * A disk may lose the end of a log without a trace. Its server and one that lagged are then a majority without entries
 * that were committed, and §5.4.1 does not stop them. So until it knows a leader, a server leaves the election to a
 * linked voter that is ahead. This only delays campaigns and refuses pre-votes, for a bounded time.
 */
#include "raft/state.h"

enum {
    YIELD_TIMEOUTS = 6, /* a parked voter campaigns within five election time-outs */
    GATHER_PARTS = 4    /* voters that start together are heard within one of so many parts of a time-out */
};

static bool is_ahead(struct log_tip left, struct log_tip right)
{
    return left.term != right.term ? left.term > right.term : left.index > right.index;
}

static struct log_tip own_tip(const struct raft *raft)
{
    return (struct log_tip){.term = trail_last_term(&raft->trail), .index = raft->trail.last};
}

static const struct told_tip *find(const struct raft *raft, node_id id)
{
    for (size_t i = 0; i < raft->tips_count; i++)
        if (raft->tips[i].id == id)
            return &raft->tips[i];
    return NULL;
}

bool longest_first_told(struct raft *raft, node_id id, struct log_tip tip)
{
    const struct told_tip *known = find(raft, id);
    if (!raft->never_led || (known == NULL && raft->tips_count == RAFT_MEMBERS_MAX))
        return false;
    if (known == NULL) /* once for each voter, so a link that comes and goes prolongs nothing */
        raft->tip_told_at = raft->now;
    const size_t place = known != NULL ? (size_t)(known - raft->tips) : raft->tips_count++;
    raft->tips[place] = (struct told_tip){.id = id, .tip = tip};
    return tip.term != 0 && is_ahead(own_tip(raft), tip);
}

void longest_first_unlinked(struct raft *raft, node_id id)
{
    const struct told_tip *known = find(raft, id);
    if (known != NULL)
        raft->tips[known - raft->tips].tip = (struct log_tip){0};
}

bool longest_first_is_behind(const struct raft *raft, node_id candidate, struct log_tip tip)
{
    const bool over = raft->now >= raft->tip_told_at + YIELD_TIMEOUTS * (uint64_t)raft->options.election_timeout_ms;
    if (!raft->never_led || over)
        return false;
    for (size_t i = 0; i < raft->tips_count; i++) {
        const struct told_tip *told = &raft->tips[i];
        if (told->id != candidate && is_ahead(told->tip, tip))
            return true;
    }
    return false;
}

bool longest_first_waits(const struct raft *raft)
{
    const struct raft_configuration *members = &raft->configuration;
    if (raft->never_led && raft->now < raft->tip_told_at + raft->options.election_timeout_ms / GATHER_PARTS)
        for (size_t i = 0; i < members->voters_count; i++)
            if (members->voters[i] != raft->options.id && find(raft, members->voters[i]) == NULL)
                return true;
    return longest_first_is_behind(raft, raft->options.id, own_tip(raft));
}
