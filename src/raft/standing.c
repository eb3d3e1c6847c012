/* raft/standing.c - a server's knowledge of the others over terms: which it can reach, which can lead, and which were
 * to take over and did not (thesis §3.10). A leader forgets the rest of its knowledge with its term.
 */
#include "raft/state.h"

/* In election time-outs. */
enum {
    LASTING = 10,   /* so long a server must have led to count as able */
    PAUSE = 30,     /* after a failure, and twice that after each further one, */
    PAUSES_GROW = 6 /* so often */
};

static const struct acquaintance *look(const struct raft *raft, node_id id)
{
    for (size_t i = 0; i < raft->acquaintances_count; i++)
        if (raft->acquaintances[i].id == id)
            return &raft->acquaintances[i];
    return NULL;
}

struct acquaintance *standing_find(struct raft *raft, node_id id)
{
    const struct acquaintance *known = look(raft, id);
    struct acquaintance *place = known != NULL ? &raft->acquaintances[known - raft->acquaintances] : NULL;
    if (place != NULL)
        return place;
    if (raft->acquaintances_count < RAFT_MEMBERS_MAX)
        place = &raft->acquaintances[raft->acquaintances_count++];
    for (size_t i = 0; place == NULL && i < RAFT_MEMBERS_MAX; i++)
        if (!membership_has(&raft->configuration, raft->acquaintances[i].id))
            place = &raft->acquaintances[i];
    if (place != NULL)
        *place = (struct acquaintance){.id = id};
    return place;
}

void standing_set(struct raft *raft, node_id id, enum raft_standing standing)
{
    struct acquaintance *of = standing_find(raft, id);
    if (of != NULL)
        of->standing = standing;
}

enum raft_standing standing_of(const struct raft *raft, node_id id)
{
    const struct acquaintance *of = look(raft, id);
    return of != NULL ? of->standing : RAFT_ABLE;
}

enum raft_standing raft_get_standing(const struct raft *raft, node_id id)
{
    return standing_of(raft, id);
}

void standing_link(struct raft *raft, node_id id, bool up)
{
    struct acquaintance *of = standing_find(raft, id);
    if (of == NULL)
        return;
    of->unlinked = !up;
    of->reached = up;
    of->silent = false;
    of->unreached_limit = 0;
}

bool standing_is_linked(const struct raft *raft, node_id id)
{
    const struct acquaintance *of = look(raft, id);
    return of == NULL || !of->unlinked;
}

void standing_set_silent(struct raft *raft, node_id id, bool silent)
{
    struct acquaintance *of = standing_find(raft, id);
    if (of != NULL)
        of->silent = silent;
}

bool standing_may_answer(const struct raft *raft, node_id id)
{
    const struct acquaintance *of = look(raft, id);
    return of == NULL || (!of->unlinked && !of->silent);
}

static uint64_t linked(const struct raft *raft, node_id voter)
{
    return standing_is_linked(raft, voter) ? 1 : 0;
}

bool standing_reaches_majority(const struct raft *raft)
{
    return membership_agreed(raft, linked) == 1;
}

/* --- who was to take over ------------------------------------------------------------------------------------------------- */

static void note_failure(struct raft *raft, node_id id)
{
    struct acquaintance *of = standing_find(raft, id);
    if (of == NULL)
        return;
    uint64_t pause = PAUSE * (uint64_t)raft->options.election_timeout_ms;
    of->again_at = raft->now + (pause << (of->failures < PAUSES_GROW ? of->failures : PAUSES_GROW));
    of->failures++;
    RAFT_TRACE(raft, "%llu was to lead, and does not: not again for %llu ms", (unsigned long long)id,
               (unsigned long long)(of->again_at - raft->now));
}

void standing_told(struct raft *raft, node_id id)
{
    raft->told_to_lead = id;
    raft->told_at = raft->now;
}

void standing_leads_again(struct raft *raft)
{
    const node_id id = raft->told_to_lead;
    raft->told_to_lead = 0;
    if (id == 0 || id == raft->options.id)
        return;
    struct acquaintance *of = standing_find(raft, id);
    if (raft->now - raft->told_at < LASTING * (uint64_t)raft->options.election_timeout_ms)
        note_failure(raft, id);
    else if (of != NULL)
        of->failures = 0;
}

raft_time standing_retry_at(const struct raft *raft, node_id id)
{
    const struct acquaintance *of = look(raft, id);
    return of != NULL ? of->again_at : 0;
}

bool standing_failed_lately(const struct raft *raft, node_id id)
{
    return raft->now < standing_retry_at(raft, id);
}
