/* tools/sim/cluster/core_invariants.c - compares the status of the cores with the known truth. See
 * tools/sim/cluster/invariant_checker.h. */
#include "tools/sim/cluster/invariant_checker_private.h"

/* --- what the cores say ------------------------------------------------------------------------------------------------------------ */

/* Finds the leader of a term; NOBODY: none was seen yet. Terms may be of any size (tools/sim/cluster/absurd_message.h), and
 * callers ask for the newest. */
static node_id *leader_of(struct invariant_checker *checker, raft_term term)
{
    for (size_t i = checker->leaders_count; i > 0; i--)
        if (checker->leaders[i - 1].term == term)
            return &checker->leaders[i - 1].leader;
    checker->leaders = checker_grown(checker->leaders, &checker->leaders_capacity, checker->leaders_count,
                                     sizeof *checker->leaders);
    struct led *led = &checker->leaders[checker->leaders_count++];
    *led = (struct led){.term = term, .leader = NOBODY};
    return &led->leader;
}

/* Election Safety, §5.2; then Leader Completeness, §5.4: all that is committed is in its log. */
static void hold_leader(struct invariant_checker *checker, uint32_t number, const struct raft *raft,
                        const struct raft_status *now)
{
    node_id *leader = leader_of(checker, now->current_term);
    if (*leader != NOBODY && *leader != number + 1)
        checker_break(checker, "election safety: a term has two leaders: term, second", now->current_term,
                      number + 1);
    *leader = number + 1;
    raft_index last = checker->committed_last;
    while (last > 0 && checker->committed[last].in >= now->current_term)
        last--;
    if (last > 0 && last >= now->base_index && raft_term_at(raft, last) != checker->committed[last].term)
        checker_break(checker, "leader completeness: a leader lacks a committed entry", number + 1, last);
}

/* Whether a disk of this node's holds the entry: it may have been copied. Disks that were destroyed, or are gone, are
 * not counted; nor are those that have moved to a later term than `in`. An acknowledgement stays good if the node
 * has lost the entry since, and answers for it in elections (lost_entries.c). */
static bool is_held(const struct invariant_checker *checker, node_id id, raft_index index, raft_term term,
                    raft_term in)
{
    bool known = false;
    for (uint32_t i = 0; i < checker->nodes; i++) {
        const struct seen *seen = &checker->seen[i];
        if (seen->id != id)
            continue;
        if (seen->damaged || seen->vote_term > in || checker_durable_term(seen, index) == term ||
            checker_has_lost(seen, index, term))
            return true;
        known = true;
    }
    return !known;
}

/* Whether a disk of this node's says that there is such a term, or a later one. */
static bool knows_term(const struct invariant_checker *checker, node_id id, raft_term term)
{
    bool known = false;
    for (uint32_t i = 0; i < checker->nodes; i++) {
        const struct seen *seen = &checker->seen[i];
        if (seen->id == id && (seen->damaged || seen->vote_term >= term))
            return true;
        known = known || seen->id == id;
    }
    return !known;
}

static size_t count_holders(struct invariant_checker *checker, const node_id *voters, size_t count,
                            raft_index index, raft_term term)
{
    size_t holders = 0;
    for (size_t i = 0; i < count; i++)
        holders += is_held(checker, voters[i], index, term, UINT64_MAX);
    return holders;
}

/* Of each set that votes (§6). */
static bool is_durable(struct invariant_checker *checker, const struct raft_configuration *now, raft_index index,
                       raft_term term)
{
    return count_holders(checker, now->voters, now->voters_count, index, term) * 2 > now->voters_count &&
           (now->old_voters_count == 0 ||
            count_holders(checker, now->old_voters, now->old_voters_count, index, term) * 2 >
                now->old_voters_count);
}

/* Where it is known first, which is where it was counted: by the configuration in force there, or by the one that was
 * before this event, in which another was appended. */
static void hold_durable_on_quorum(struct invariant_checker *checker, const struct seen *seen,
                                   const struct raft *raft, raft_index index, raft_term term)
{
    struct raft_configuration now;
    if (index == checker->restored + 1)
        return; /* formation, not a majority, makes it safe (replica/shared/formation.h) */
    raft_get_configuration(raft, &now);
    if (!is_durable(checker, &now, index, term) &&
        (!seen->looked || !is_durable(checker, &seen->configuration, index, term)))
        checker_break(checker, "committed, but not durable on a majority: index, holders", index,
                      count_holders(checker, now.voters, now.voters_count, index, term));
}

static void hold_commit(struct invariant_checker *checker, uint32_t number, const struct raft *raft,
                        const struct raft_status *now)
{
    raft_index from = checker->seen[number].looked ? checker->seen[number].commit : 0;
    if (from + 1 < now->base_index)
        from = now->base_index - 1; /* before it a snapshot stands, and it is compared by its digest */
    if (from > checker->committed_last) {
        checker_break(checker, "a log begins after what is committed: node, index", number + 1, now->base_index);
        return;
    }
    for (raft_index index = from + 1; index <= now->commit_index; index++) {
        raft_term term = raft_term_at(raft, index);
        checker->committed =
            checker_grown(checker->committed, &checker->committed_capacity, index, sizeof *checker->committed);
        struct committed *known = &checker->committed[index];
        if (index > checker->committed_last) {
            checker->committed_last = index;
            known->term = term;
            known->in = now->current_term;
            hold_durable_on_quorum(checker, &checker->seen[number], raft, index, term);
        } else if (known->term != term) {
            checker_break(checker, "two entries are committed at an index: node", number + 1, index);
        }
    }
}

/* Checks that a leader believes of its followers only what their disks hold, including its term: a follower that
 * forgets the term may take other entries from an older leader. */
static void hold_matches(struct invariant_checker *checker, const struct raft *raft, const struct raft_status *now)
{
    for (size_t i = 0; i < now->peers_count; i++) {
        const struct raft_peer_status *peer = &now->peers[i];
        if (peer->id == now->id || peer->match_index == 0 || peer->match_index < now->base_index)
            continue;
        if (!knows_term(checker, peer->id, now->current_term))
            checker_break(checker,
                          "a leader counts what a follower said before its term was durable: follower, index",
                          peer->id, peer->match_index);
        if (!is_held(checker, peer->id, peer->match_index, raft_term_at(raft, peer->match_index),
                     now->current_term))
            checker_break(checker, "a leader counts what a follower's disk does not hold: follower, index",
                          peer->id, peer->match_index);
    }
}

bool checker_looked(struct invariant_checker *checker, uint32_t number, const struct raft *raft)
{
    struct seen *seen = &checker->seen[number];
    if (raft == NULL || !seen->up)
        return false;
    struct raft_status now;
    raft_get_status(raft, &now);
    if (now.commit_index > now.last_log_index)
        checker_break(checker, "commit is beyond the end of the log", now.commit_index, now.last_log_index);
    if (seen->looked) {
        if (now.current_term < seen->term)
            checker_break(checker, "a term went back", now.current_term, seen->term);
        if (now.commit_index < seen->commit)
            checker_break(checker, "a commit index went back", now.commit_index, seen->commit);
        if (now.last_log_index < seen->last && now.last_log_index < now.commit_index)
            checker_break(checker, "a log was cut below its commit index", now.last_log_index, now.commit_index);
        if (seen->role == RAFT_LEADER && now.role == RAFT_LEADER && now.current_term == seen->term &&
            now.last_log_index < seen->last)
            checker_break(checker, "leader append-only: a leader's log became shorter", number + 1,
                          now.last_log_index);
    }
    const bool begins =
        now.role == RAFT_LEADER && (!seen->looked || seen->role != RAFT_LEADER || seen->term != now.current_term);
    if (begins)
        hold_leader(checker, number, raft, &now);
    if (!seen->looked || now.commit_index > seen->commit)
        hold_commit(checker, number, raft, &now);
    if (now.role == RAFT_LEADER)
        hold_matches(checker, raft, &now);
    seen->looked = true;
    seen->term = now.current_term;
    seen->role = now.role;
    seen->commit = now.commit_index;
    seen->last = now.last_log_index;
    raft_get_configuration(raft, &seen->configuration);
    return begins;
}
