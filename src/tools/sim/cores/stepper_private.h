/* tools/sim/cores/stepper_private.h - the data of a stepper, which the lab displays. */
#ifndef TOOLS_SIM_CORES_STEPPER_PRIVATE_H
#define TOOLS_SIM_CORES_STEPPER_PRIVATE_H

#include "base/slice.h"
#include "tools/sim/cores/stepper.h"

/* Messages on one way; the oldest first. */
struct queue {
    struct stepper_message *messages;
    size_t count, capacity;
};

struct actor {
    struct trace_context {
        struct stepper *stepper;
        node_id id;
    } context;
    struct core_node core;
    uint64_t lives;
    uint64_t ahead_ms;           /* its clock, ahead of the stepper's */
    struct raft_message *outbox; /* to be sent, or held until their write is durable */
    size_t outbox_count, outbox_capacity;
    struct core_write *writes; /* wait for the disk */
    size_t writes_count, writes_capacity;
    bool entries_held;
    struct raft_message wanted[CORE_NODES_MAX + 1]; /* with entries, by peer; to is 0: none */
    enum raft_transfer transferred;                 /* what became of a transfer last */
    bool disk_held;
    bool disk_fails;
    bool read_fails;                             /* what it is to read for others next; */
    bool read_failed;                            /* it was, and the node ends */
    enum raft_standing standing;                 /* whether it can lead, also after a restart */
    enum raft_standing told[CORE_NODES_MAX + 1]; /* the standings of the others, by id */
    struct disk_copy {
        raft_term *terms; /* by index; NULL: of an empty disk */
        raft_index base, last, snapshot;
        raft_term term;
        node_id vote;
    } copy;
    struct core_snapshot offer;   /* what its leader offered last, as that could give it then; index 0: none */
    raft_index offer_from;        /* the earliest that is in the offer */
    struct core_snapshot install; /* what SNAPSHOT_READY is about, during that step */
};

struct read {
    enum stepper_read state;
    node_id id;
    raft_index floor; /* committed when it began */
    raft_index index;
};

struct stepper {
    struct stepper_options options;
    uint64_t now;
    struct core_members members;
    struct actor actors[CORE_NODES_MAX];
    struct queue ways[CORE_NODES_MAX + 1][CORE_NODES_MAX + 1]; /* by id; to 0: to a node outside */
    bool cut[CORE_NODES_MAX + 1][CORE_NODES_MAX + 1];
    struct core_checks *checks;
    struct read *reads; /* the first is number 1 */
    uint32_t reads_count;
    uint32_t reads_over; /* so many from the first wait no more */
    size_t reads_capacity;
    struct buffer trace;
    struct buffer told; /* what stepper_trace gave last */
};

#endif
