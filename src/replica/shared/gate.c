/* replica/shared/gate.c - see replica/shared/gate.h. */
#include "replica/shared/gate.h"

#include <string.h>

#include "base/check.h"
#include "base/memory.h"
#include "replica/replica_private.h"

bool gate_is_open(const struct replica *replica)
{
    return !replica->gate.shut;
}

bool gate_is_idle(const struct replica *replica)
{
    const struct gate *gate = &replica->gate;
    return gate->jobs == 0 && gate->views == 0 && gate->waiting_count == 0;
}

void gate_free(struct replica *replica)
{
    struct gate *gate = &replica->gate;
    for (size_t i = 0; i < gate->waiting_count; i++)
        machine_job_free(gate->waiting[i]);
    mem_free(gate->waiting);
}

/* Views that a THAW gives back. */
static size_t thawed(const struct machine_job *job)
{
    return (job->frozen != NULL ? 1 : 0) + job->thaw.size / sizeof(struct machine_frozen *);
}

static void hand_over(struct replica *replica, struct machine_job *job)
{
    struct gate *gate = &replica->gate;
    gate->jobs++;
    if (job->type == MACHINE_JOB_THAW) {
        CHECK(gate->views >= thawed(job));
        gate->views -= thawed(job);
        gate->thaws++;
    }
    replica->env.apply(replica->env.context, job);
}

bool gate_has_room(const struct replica *replica)
{
    return replica->gate.jobs < GATE_JOBS_MAX;
}

/* Hands over those that wait for room alone. */
static void admit(struct replica *replica)
{
    struct gate *gate = &replica->gate;
    size_t count = 0;
    while (count < gate->admitted && gate_has_room(replica))
        hand_over(replica, gate->waiting[count++]);
    if (count == 0)
        return;
    gate->admitted -= count;
    gate->waiting_count -= count;
    memmove(gate->waiting, gate->waiting + count, gate->waiting_count * sizeof *gate->waiting);
}

void gate_give(struct replica *replica, struct machine_job *job)
{
    struct gate *gate = &replica->gate;
    if (gate->shut && job->type == MACHINE_JOB_THAW) {
        hand_over(replica, job);
        return;
    }
    MEM_RESERVE(gate->waiting, gate->waiting_capacity, gate->waiting_count + 1);
    gate->waiting[gate->waiting_count++] = job;
    if (gate->shut)
        return;
    gate->admitted++;
    admit(replica);
}

void gate_returned(struct replica *replica, const struct machine_job *job)
{
    struct gate *gate = &replica->gate;
    gate->jobs--;
    gate->thaws -= job->type == MACHINE_JOB_THAW;
    if ((job->type == MACHINE_JOB_FREEZE || job->type == MACHINE_JOB_SHARE) && job->frozen != NULL)
        gate->views++;
    for (size_t i = 0; i < job->reached; i++)
        if (job->queries[i].frozen != NULL)
            gate->views++;
    admit(replica);
}

void gate_shut(struct replica *replica)
{
    replica->gate.shut = true;
}

bool gate_is_empty(const struct replica *replica)
{
    const struct gate *gate = &replica->gate;
    return gate->jobs == 0 && gate->admitted == 0 && gate->views == 0;
}

void gate_replace(struct replica *replica, struct machine *built)
{
    struct machine_job *job = mem_zalloc(1, sizeof *job);
    job->type = MACHINE_JOB_SWAP;
    job->built = built;
    CHECK(replica->gate.shut);
    hand_over(replica, job);
}

void gate_open(struct replica *replica, bool replaced)
{
    struct gate *gate = &replica->gate;
    struct machine_job **waiting = gate->waiting;
    const size_t count = gate->waiting_count;
    gate->shut = false;
    gate->waiting = NULL;
    gate->waiting_count = gate->waiting_capacity = gate->admitted = 0;
    for (size_t i = 0; i < count; i++) {
        if (replaced && waiting[i]->type == MACHINE_JOB_PARK)
            machine_job_free(waiting[i]); /* it was about the state that is gone */
        else
            gate_give(replica, waiting[i]);
    }
    mem_free(waiting);
}

void gate_check_invariants(const struct replica *replica)
{
    const struct gate *gate = &replica->gate;
    CHECK(gate->admitted <= gate->waiting_count);
    CHECK(gate->shut || gate->admitted == gate->waiting_count);
    CHECK(gate->admitted == 0 || !gate_has_room(replica));
}
