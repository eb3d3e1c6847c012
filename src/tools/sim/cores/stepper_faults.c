/* tools/sim/cores/stepper_faults.c - what nodes of a stepper meet: disks that fail or were set back, and machines that cannot
 * lead. See tools/sim/cores/stepper.h. */
#include <string.h>

#include "base/check.h"
#include "base/memory.h"
#include "tools/sim/cores/stepper_private.h"

/* --- disks ------------------------------------------------------------------------------------------------------------------ */

void stepper_fail_disk(struct stepper *stepper, node_id id)
{
    stepper_actor(stepper, id)->disk_fails = true;
}

void stepper_fail_read(struct stepper *stepper, node_id id)
{
    stepper_actor(stepper, id)->read_fails = true;
}

void stepper_copy_disk(struct stepper *stepper, node_id id)
{
    struct actor *at = stepper_actor(stepper, id);
    const struct core_node *core = &at->core;
    size_t size = (size_t)(core->disk_last + 1) * sizeof *core->disk_terms;
    mem_free(at->copy.terms);
    at->copy = (struct disk_copy){.terms = mem_alloc(size),
                                  .base = core->disk_base,
                                  .last = core->disk_last,
                                  .snapshot = core->disk_snapshot,
                                  .term = core->disk_term,
                                  .vote = core->disk_vote};
    memcpy(at->copy.terms, core->disk_terms, size);
}

void stepper_set_back(struct stepper *stepper, node_id id)
{
    struct actor *at = stepper_actor(stepper, id);
    struct core_node *core = &at->core;
    CHECK(core->raft == NULL);
    if (at->copy.terms != NULL)
        memcpy(core->disk_terms, at->copy.terms, (size_t)(at->copy.last + 1) * sizeof *core->disk_terms);
    core->disk_base = at->copy.base;
    core->disk_last = at->copy.last;
    core->disk_snapshot = at->copy.snapshot;
    core->disk_term = at->copy.term;
    core->disk_vote = at->copy.vote;
}

void stepper_wipe(struct stepper *stepper, node_id id)
{
    struct actor *at = stepper_actor(stepper, id);
    struct disk_copy copy = at->copy;
    at->copy = (struct disk_copy){0};
    stepper_set_back(stepper, id);
    at->copy = copy;
}

/* --- who can lead ------------------------------------------------------------------------------------------------------------- */

static void say(struct stepper *stepper, node_id to, node_id of, enum raft_standing standing)
{
    struct raft_event event = {.type = RAFT_EVENT_STANDING, .standing = {.id = of, .standing = standing}};
    stepper_step(stepper, to, &event);
}

void stepper_park(struct stepper *stepper, node_id id, enum raft_standing standing)
{
    stepper_actor(stepper, id)->standing = standing;
    if (stepper_node(stepper, id)->raft == NULL)
        return;
    struct raft_event delay = {.type = RAFT_EVENT_DELAY_CAMPAIGN, .delay_campaign = {.on = standing != RAFT_ABLE}};
    struct raft_event down = {.type = RAFT_EVENT_STEP_DOWN, .step_down = {.why = "parked"}};
    say(stepper, id, id, standing);
    stepper_step(stepper, id, &delay);
    if (standing != RAFT_ABLE)
        stepper_step(stepper, id, &down);
    stepper_settle(stepper, id);
}

void stepper_tell_standing(struct stepper *stepper, const struct raft_message *message)
{
    struct actor *at = stepper_actor(stepper, message->to);
    enum raft_standing now = stepper_actor(stepper, message->from)->standing;
    if (message->type != RAFT_APPEND_RESPONSE || at->told[message->from] == now)
        return;
    at->told[message->from] = now;
    say(stepper, message->to, message->from, now);
}
