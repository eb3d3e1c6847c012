/* tools/sim/cores/stepper_snapshot.c - snapshots on a stepper (§7): made at once, offered as by the core, installed when
 * ordered. See tools/sim/cores/stepper.h. */
#include <string.h>

#include "base/check.h"
#include "base/memory.h"
#include "tools/sim/cores/stepper_private.h"

bool stepper_compact(struct stepper *stepper, node_id id, raft_index index, raft_index base)
{
    struct actor *at = stepper_actor(stepper, id);
    struct raft_status status;
    CHECK(at->core.raft != NULL);
    CHECK(base <= index);
    raft_get_status(at->core.raft, &status);
    if (index > status.commit_index || index > status.durable_index)
        return false;
    core_node_compact(&at->core, index, base);
    struct raft_event event = {.type = RAFT_EVENT_COMPACTED, .compacted = {.index = base}};
    stepper_step(stepper, id, &event);
    stepper_settle(stepper, id);
    return true;
}

void stepper_forget_offer(struct actor *actor)
{
    mem_free(actor->offer.terms);
    actor->offer = (struct core_snapshot){0};
}

void stepper_note_offer(struct stepper *stepper, node_id id, const struct raft_message *message)
{
    struct actor *at = stepper_actor(stepper, id);
    if (!at->core.effects.snapshot_offered)
        return;
    stepper_forget_offer(at);
    if (message->from > stepper->options.nodes)
        return; /* made by hand, for a node without a snapshot */
    const struct core_node *leader = stepper_node(stepper, message->from);
    raft_index first = message->install_snapshot.last_included_index;
    raft_index last = leader->raft != NULL ? leader->effects.commit_index : leader->disk_snapshot;
    if (first > last)
        return;
    at->offer = core_node_snapshot(leader, last);
    at->offer.terms[first] = message->install_snapshot.last_included_term;
    at->offer_from = first;
}

bool stepper_offered(const struct stepper *stepper, node_id id, raft_index *first, raft_index *last)
{
    CHECK(id >= 1 && id <= stepper->options.nodes);
    const struct actor *at = &stepper->actors[id - 1];
    *first = at->offer_from;
    *last = at->offer.index;
    return at->offer.index != 0;
}

bool stepper_install(struct stepper *stepper, node_id id, raft_index index)
{
    struct actor *at = stepper_actor(stepper, id);
    index = index == 0 ? at->offer_from : index;
    CHECK(at->offer.index != 0);
    CHECK(index >= at->offer_from && index <= at->offer.index);
    const struct raft_configuration *configuration = core_members_as_of(&stepper->members, at->offer.terms, index);
    struct raft_event event = {
        .type = RAFT_EVENT_SNAPSHOT_READY,
        .snapshot_ready = {.index = index, .term = at->offer.terms[index], .configuration = configuration}};
    at->install = (struct core_snapshot){.index = index, .terms = at->offer.terms};
    stepper_step(stepper, id, &event);
    at->install = (struct core_snapshot){0};
    bool taken = at->core.effects.snapshot_taken;
    stepper_settle(stepper, id);
    return taken;
}
