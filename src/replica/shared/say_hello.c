/* replica/shared/say_hello.c - what this node says of itself on a link.
 *
 * replica/links/hello.c checks a received HELLO.
 */
#include "replica/shared/shared.h"

#include "base/memory_budget.h"
#include "replica/replica_private.h"

/* 0: none. A node that repairs its log says its term only if the end of that log is lost. */
static raft_term term_of(const struct replica *replica)
{
    if (replica->core.raft != NULL)
        return replica->core.effects.term;
    const bool has_lost_end = replica->identity.owed.term != 0 || !replica->repair.state.end_known;
    return replica->repair.log != NULL && has_lost_end ? replica->repair.state.term : 0;
}

/* The fingerprint names this node's dialect, which its followers need for old entries. The simulator makes up other builds. */
static uint64_t build_told(const struct replica *replica)
{
    return replica->config.fingerprint == machine_fingerprint() ? dialect_fingerprint(replica->runtime.dialect)
                                                                : replica->config.fingerprint;
}

void link_say_hello(struct replica *replica, struct link *link)
{
    const struct identity *identity = &replica->identity;
    const bool has_labels = replica->config.self.zone[0] != 0 || replica->config.self.tags_bytes > 0;
    struct message message = {.type = MESSAGE_HELLO};
    const raft_index commit = replica->core.effects.commit_index;
    const raft_index committed = link->committed != 0 && link->committed < commit ? link->committed : commit;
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
                               .address = slice_text(replica->membership.address),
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
                               .lua_bytes = identity->lua_bytes,
                               .state_bytes = memory_state_limit(),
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
