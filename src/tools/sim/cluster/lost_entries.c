/* tools/sim/cluster/lost_entries.c - checks a node that has mended its log by making it shorter (replica/repair/repair.h). It
 * must behave in elections as if it still had the longer one. See tools/sim/cluster/invariant_checker.h. */
#include "tools/sim/cluster/invariant_checker_private.h"

bool checker_loses(struct seen *seen, raft_index base, raft_index least, struct identity_owed owed)
{
    const struct identity_owed had = {.term = checker_durable_term(seen, least), .index = least};
    if (owed.term == 0 || identity_owed_before(owed, had))
        return false;
    if (identity_owed_before(seen->had, had))
        seen->had = had;
    for (raft_index index = base + 1; index <= seen->durable; index++) {
        seen->lost = checker_grown(seen->lost, &seen->lost_capacity, seen->lost_count, sizeof *seen->lost);
        seen->lost[seen->lost_count++] = (struct identity_owed){.term = seen->terms[index], .index = index};
    }
    return true;
}

bool checker_has_lost(const struct seen *seen, raft_index index, raft_term term)
{
    for (size_t i = seen->lost_count; i-- > 0;)
        if (seen->lost[i].index == index && seen->lost[i].term == term)
            return true;
    return false;
}

void checker_regains(struct seen *seen)
{
    if (!identity_owed_before((struct identity_owed){checker_durable_term(seen, seen->durable), seen->durable},
                              seen->had))
        seen->had = (struct identity_owed){0};
}

void checker_hold_election(struct invariant_checker *checker, uint32_t number, const struct raft_message *message)
{
    struct seen *seen = &checker->seen[number];
    if (message->type == RAFT_REQUEST_VOTE && seen->had.term != 0)
        checker_break(checker, "a node campaigns though its log has lost entries: node, up to", message->from,
                      seen->had.index);
    if (message->type == RAFT_REQUEST_VOTE && !message->request_vote.pre_vote) {
        seen->asked_in = message->term;
        seen->asked_with =
            (struct identity_owed){message->request_vote.last_log_term, message->request_vote.last_log_index};
    }
    if (message->type != RAFT_VOTE_RESPONSE || !message->vote_response.granted || message->vote_response.pre_vote)
        return;
    for (uint32_t i = 0; i < checker->nodes; i++)
        if (checker->seen[i].id == message->to && checker->seen[i].asked_in == message->term &&
            identity_owed_before(checker->seen[i].asked_with, seen->had))
            checker_break(checker, "a node votes for a log behind the one that it has lost: node, term",
                          message->from, message->term);
}

void checker_hold_owed(struct invariant_checker *checker, uint32_t number, struct identity_owed owed)
{
    struct seen *seen = &checker->seen[number];
    checker_regains(seen);
    if (!seen->damaged && identity_owed_before(owed, seen->had))
        checker_break(checker, "a restart forgot that the log has lost entries: node, up to", number + 1,
                      seen->had.index);
}

raft_term checker_term_at(const struct invariant_checker *checker, uint32_t number, raft_index index)
{
    return checker_durable_term(&checker->seen[number], index);
}
