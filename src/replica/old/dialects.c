/* replica/old/dialects.c - the dialect in which this node applies entries from before runtime 4 (script/old/dialect.h).
 *
 * Seals name the dialect, but the log of an older version has none. A start therefore tries both (replica/old/trials.h). If
 * they give different states, the node does not choose. It counts as having no state (lost_state.c), and takes the leader's.
 *
 * It does the same at an entry with two possible outcomes (machine/old/self_calls.h).
 *
 * Until the first seal comes, a node uses the dialect of its leader, whose results the clients get. Each version names
 * its dialect by the fingerprint in its HELLO.
 */
#include "replica/state/state.h"

#include "replica/replica_private.h"
#include "replica/shared/questions.h"
#include "replica/shared/shared.h"
#include "script/language/runtime.h"

static void use(struct replica *replica, enum dialect dialect)
{
    if (replica->runtime.dialect == dialect)
        return;
    replica->runtime.dialect = dialect;
    link_hello_all(replica);
}

static bool knows_dialect(const struct replica *replica, const struct peer *peer)
{
    return peer->hello.fingerprint == replica->config.fingerprint &&
           (peer->hello.dialect != DIALECT_NONE || peer->hello.runtime >= RUNTIME_SEALED ||
            replica->config.fingerprint != machine_fingerprint());
}

/* Returns the leader, if it is another node and has named its dialect. */
static const struct peer *find_model(struct replica *replica)
{
    const node_id id = replica->core.effects.leader;
    const struct peer *leader = id != 0 ? replica_peer(replica, id) : NULL;
    return leader != NULL && knows_dialect(replica, leader) ? leader : NULL;
}

static void give_up_state(struct replica *replica)
{
    replica->runtime.evidence = DIALECT_FOLLOWS;
    replica->rebuild.lost = replica->rebuild.on = true;
    diverge_park(replica, replica->applier.applied + 1,
                 "its old log can give another state on Debian 12 than on 13, so it waits for a leader's state; if "
                 "that lasts, "
                 "restart it with --written-on debian12 or debian13, naming the system that wrote the log "
                 "(tidelock help old-versions)");
    use(replica, DIALECT_NONE);
}

void dialect_turn(struct replica *replica)
{
    struct runtime_state *rules = &replica->runtime;
    if (replica->machine.parked_for == PARKED_FOR_AMBIGUITY && !replica->rebuild.lost)
        replica->rebuild.lost = replica->rebuild.on = true;
    if (replica->machine.runtime >= RUNTIME_SEALED) {
        use(replica, replica->machine.dialect); /* A follower may still need it. */
        return;
    }
    if (rules->evidence == DIALECT_RECORDED)
        return;
    if (rules->evidence == DIALECT_AMBIGUOUS)
        give_up_state(replica);
    if (replica->notes.last_seal.index != 0) { /* A restart would use the seal's dialect too. */
        rules->evidence = DIALECT_RECORDED;
        use(replica, dialect_of_fingerprint(replica->notes.last_seal.fingerprint));
        return;
    }
    const struct peer *model = find_model(replica);
    if (model != NULL && model->hello.dialect != DIALECT_NONE)
        use(replica, model->hello.dialect);
    if (model == NULL && rules->evidence == DIALECT_UNNEEDED && replica->notes.has_grown)
        give_up_state(replica); /* The start has not tried these entries. */
    else if (model != NULL || replica_leads(replica))
        rules->evidence = DIALECT_FOLLOWS;
}
