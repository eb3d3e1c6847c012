/* replica/shared/gate.h - the one way to the machine. It shuts while another state takes the place of the present one.
 *
 * Every job for the machine goes through gate_give. The gate counts the jobs that are there, and the views that the
 * machine has handed out: for snapshots, long queries, comparing and checking rows. To replace the state, the gate is
 * shut: new jobs wait, and only views go in. When nothing is out any more, the machines are exchanged. Then the gate
 * opens, and the new state gets the jobs that waited. So the caller of gate_give need not know whether the state is
 * being replaced.
 *
 * At most GATE_JOBS_MAX jobs are at the machine. Others wait here, in order, so a machine that stands still meets no
 * limit of its thread's queue. A caller that would give a job each turn, and can tell it later, too, first asks
 * gate_has_room, and then tells it all in one job.
 *
 * Private to replica/.
 */
#ifndef REPLICA_SHARED_GATE_H
#define REPLICA_SHARED_GATE_H

#include "base/owned_by.h"
#include "replica/replica.h"

struct machine;

enum { GATE_JOBS_MAX = 32 };

/* Invariant: a job waits only because the machine has GATE_JOBS_MAX, or because it came while the gate was shut. */
struct gate {
    size_t jobs;  /* at the machine */
    size_t views; /* of its state: handed out, and not yet on their way back */
    size_t thaws; /* THAW jobs at the machine */
    bool shut;
    struct machine_job *OWNED_BY(shared) * waiting; /* for room, or until the gate opens; oldest first */
    size_t waiting_count, waiting_capacity;
    size_t admitted; /* so many of them, the oldest, came before the gate was shut: the present state gets them */
};

/* Hands a job to the machine, or keeps it until there is room and the gate is open. The job is the gate's from then
 * on. */
void gate_give(struct replica *replica, struct machine_job *job);
/* Whether the machine takes one more job now. */
bool gate_has_room(const struct replica *replica);
/* A job has come back. */
void gate_returned(struct replica *replica, const struct machine_job *job);

/* Shuts the gate. The caller then has those views given back that can be spared (replica/state/replace.c). */
void gate_shut(struct replica *replica);
/* Whether no job and no view is out, or is to go to the present state: it may be replaced. */
bool gate_is_empty(const struct replica *replica);
/* Replaces the state by `built`, which the machine owns from then on. Only if gate_is_empty. The SWAP job comes
 * back. */
void gate_replace(struct replica *replica, struct machine *built);
/* Opens the gate again. `replaced`: another state is in place; else the old one stays. */
void gate_open(struct replica *replica, bool replaced);

/* Whether the gate is open, so that entries may be given to the machine. */
bool gate_is_open(const struct replica *replica);
/* Whether no job is out or waits, and no view is out. */
bool gate_is_idle(const struct replica *replica);
void gate_free(struct replica *replica);

void gate_check_invariants(const struct replica *replica);

#endif
