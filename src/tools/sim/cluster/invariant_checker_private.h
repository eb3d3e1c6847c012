/* tools/sim/cluster/invariant_checker_private.h - what the files of the checker share. Private to sim/. */
#ifndef TOOLS_SIM_CLUSTER_INVARIANT_CHECKER_PRIVATE_H
#define TOOLS_SIM_CLUSTER_INVARIANT_CHECKER_PRIVATE_H

#include "tools/sim/cluster/invariant_checker.h"

enum { WITNESS_NODES_MAX = 16, NOBODY = 0 };

/* The entry at (index, term), in any log: the chain identifies it, and all entries before it. */
struct fact {
    raft_index index; /* 0: free place */
    raft_term term;
    uint64_t chain;
};

struct committed {
    raft_term term;
    raft_term in;          /* the term in which it was first seen committed */
    struct hash128 digest; /* of the machine here, when the first one came */
    bool applied;
    uint64_t told; /* the hash of its events, when it told some */
};

/* One node as seen from outside. */
struct seen {
    node_id id;
    raft_term *terms; /* of the durable log, by index */
    size_t terms_capacity;
    raft_index durable;  /* its last index */
    raft_term vote_term; /* durable */
    node_id voted_for;
    uint64_t lease_ms; /* its identity says that it may promise to help no other leader for so long */
    bool damaged;
    struct identity_owed had;   /* where its log ended before it lost entries; term 0: it is that far again */
    struct identity_owed *lost; /* entries that it may have acknowledged before such losses */
    size_t lost_count, lost_capacity;
    raft_term asked_in; /* its last request for votes, and where its log ended then */
    struct identity_owed asked_with;
    bool writing; /* the disk broke under this write: it may be there, in part, or not */
    bool wrote_vote;
    raft_term wrote_term;
    node_id wrote_for;
    raft_index wrote_cut, wrote_last, wrote_snapshot;
    raft_index borrowed;   /* since its last sound start, it may have published a peer's snapshot up to here, */
    raft_term borrowed_in; /* and stored a term up to this one */
    bool up;
    bool looked; /* in this life; then what its core said last: */
    raft_term term;
    enum raft_role role;
    raft_index commit, last;
    struct raft_configuration configuration;
    raft_index applied; /* in this life */
    bool distrusted;    /* its state is not compared with the others' until it is replaced */
    bool starved;       /* it is parked, and its applied state is right */
    uint32_t due;       /* turns in a row after which the next one was due at once */
};

struct invariant_checker {
    uint32_t nodes;
    struct seen seen[WITNESS_NODES_MAX];
    struct fact *facts; /* open addressing */
    size_t facts_count, facts_capacity;
    struct led {
        raft_term term;
        node_id leader;
    } * leaders;
    size_t leaders_count, leaders_capacity;
    struct committed *committed; /* by index */
    size_t committed_capacity;
    raft_index committed_last;
    raft_index restored; /* the cluster began with a snapshot of these entries; 0: with nothing */
    bool dismissed;      /* nothing that is broken is told any more */
    char broken[512];
};

/* A list, with room for `index`; new elements are zero. */
void *checker_grown(void *list, size_t *capacity, uint64_t index, size_t size);
/* Of the entry in the durable log; 0: it is not there. */
raft_term checker_durable_term(const struct seen *seen, raft_index index);

/* lost_entries.c. A start may find less than the entries up to `least` if `owed` covers them: then checker_loses notes
 * the loss, and returns true. */
bool checker_loses(struct seen *seen, raft_index base, raft_index least, struct identity_owed owed);
bool checker_has_lost(const struct seen *seen, raft_index index, raft_term term);
/* After a write; after a start; before a message leaves. */
void checker_regains(struct seen *seen);
void checker_hold_owed(struct invariant_checker *checker, uint32_t number, struct identity_owed owed);
void checker_hold_election(struct invariant_checker *checker, uint32_t number, const struct raft_message *message);

#endif
