/* replica/shared/say_hello.c - what this node says of itself on a link.
 *
 * replica/links/hello.c checks a received HELLO.
 */
#include "replica/shared/shared.h"

#include "base/checksum.h"
#include "base/memory_budget.h"
#include "replica/replica_private.h"
#include "script/language/runtime.h"

/* Peers of versions up to 0.2.0 take a node for an older copy if its log ends before what it has acknowledged. A node that knows of its loss
 * answers for all that it may have had. */
static raft_index answers_for(const struct replica *replica)
{
    const struct mend_state *damaged = &replica->repair.state;
    if (replica->identity.owed.term != 0)
        return RAFT_NUMBER_MAX;
    if (replica->repair.log == NULL)
        return replica->core.raft != NULL ? replica->log.persisted_index : 0;
    if (!damaged->end_known)
        return RAFT_NUMBER_MAX;
    return damaged->end.index > damaged->snapshot ? damaged->end.index : damaged->snapshot;
}

/* 0: none. A node that mends says its term only in place of a lost end. */
static raft_term term_of(const struct replica *replica)
{
    if (replica->core.raft != NULL)
        return replica->core.effects.term;
    return replica->repair.log != NULL && answers_for(replica) == RAFT_NUMBER_MAX ? replica->repair.state.term : 0;
}

/* 0: nobody is to wait for a campaign of this node. */
static raft_term last_term_of(const struct replica *replica)
{
    if (replica->core.raft == NULL || replica->identity.owed.term != 0 || replica->shutdown.stopping)
        return 0;
    return raft_term_at(replica->core.raft, replica->log.persisted_index);
}

/* An older version works only with nodes that announce the fingerprint of its dialect. The simulator makes up other builds. */
static uint64_t build_told(const struct replica *replica)
{
    return replica->config.fingerprint == machine_fingerprint() ? dialect_fingerprint(replica->runtime.dialect)
                                                                : replica->config.fingerprint;
}

/* The fingerprint that a HELLO carries: of the build, and of the runtime number once that is above the first. */
static uint64_t runtime_told(const struct replica *replica)
{
    return replica->machine.runtime <= RUNTIME_FIRST ? build_told(replica)
                                                     : hash64_of_two(build_told(replica), replica->machine.runtime);
}

void link_say_hello(struct replica *replica, struct link *link)
{
    const struct identity *identity = &replica->identity;
    const bool has_labels = replica->config.self.zone[0] != 0 || replica->config.self.tags_bytes > 0;
    struct message message = {.type = MESSAGE_HELLO};
    const raft_index commit = replica->core.effects.commit_index;
    const raft_index committed = link->committed != 0 && link->committed < commit ? link->committed : commit;
    const bool mends = replica->runtime.newest > RUNTIME_FIRST; /* else the simulator plays version 0.1.0 */
    uint64_t chain = 0;
    const bool known = chains_find(&replica->log.chains, committed, &chain);
    message.hello =
        (struct message_hello){.protocol_min = PROTOCOL,
                               .protocol_max = PROTOCOL,
                               .cluster_id = identity->cluster_id,
                               .from = identity->id,
                               .to = link->peer,
                               .incarnation = identity->incarnation,
                               .formation = identity->formation,
                               .line_hash = identity->line_hash,
                               .code_hash = identity->code_hash,
                               .set_hash = identity->cluster_id,
                               .fingerprint = runtime_told(replica),
                               .address = slice_text(replica->membership.address),
                               .last_index = answers_for(replica),
                               .bulk = link->bulk,
                               .restored = identity->restored,
                               .term = term_of(replica),
                               .lives = identity->lives,
                               .configuration = members_now(replica) != NULL ? members_now(replica)->id : 0,
                               .wall_ms = replica->now.wall_ms,
                               .committed = known ? committed : 0,
                               .committed_chain = chain,
                               .leader = replica->core.effects.leader,
                               .build = build_told(replica),
                               .runtime = replica->machine.runtime,
                               .runtime_newest = replica->runtime.newest,
                               .runtime_hold = replica->runtime.hold,
                               .has_labels = has_labels,
                               .ending = replica->shutdown.stopping,
                               .ended = answers_all_sent(replica, link),
                               .mends = mends,
                               .last_term = last_term_of(replica),
                               .lua_bytes = identity->lua_bytes,
                               .state_bytes = memory_state_limit(),
                               .knows_alive = true,
                               .echoes = replica->config.link_deadlines,
                               .repairs = replica->repair.log != NULL && replica->repair.report_at != 0};
    (void)link_send_frame(replica, link, &message, NULL, 0, link->outgoing && !link->mark_sent);
    link->mark_sent = true;
}

void link_starting_bytes(struct buffer *out, uint64_t ms_without_progress)
{
    const bool hangs = ms_without_progress >= RAFT_STALL_MS;
    const char *text = hangs ? "its start makes no progress, so elections no longer wait for it; check its disk"
                             : "it is starting";
    const struct message message = {.type = MESSAGE_GOODBYE,
                                    .goodbye = {.text = slice_text(text), .starting = !hangs}};
    message_encode(out, &message, 0);
}

/* Something that HELLO says has changed. */
void link_hello_all(struct replica *replica)
{
    for (struct link *link = replica->links.first; link != NULL; link = link->next)
        if (link->peer != 0 && !link->closing && !link->bulk && (link->outgoing || link->agreed))
            link_say_hello(replica, link);
}

void replica_end(struct replica *replica, struct replica_time now)
{
    clock_advance(replica, now);
    replica->shutdown.ended = true;
    for (struct link *link = replica->links.first; link != NULL; link = link->next)
        if (answers_all_sent(replica, link) && !link->closing)
            link_say_hello(replica, link);
}
