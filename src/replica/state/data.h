/* replica/state/data.h - what struct replica keeps of its state, and of how that compares to the others': data alone.
 *
 * A part of replica/replica_private.h, which includes it.
 */
#ifndef REPLICA_STATE_DATA_H
#define REPLICA_STATE_DATA_H

#include "replica/replica.h"
#include "replica/shared/owner.h"

/* Whom a SHARE job is for. */
enum { SHARE_OWN, SHARE_OTHER, SHARE_SCRUB };

/* How far this node is with entries that it lacks (catching_up.c). */
struct catching_up {
    _Atomic uint64_t reached; /* the machine's thread writes it */
    raft_index goal;          /* the commit index when it began to lack some; 0: it lacks none */
    uint64_t since;           /* boot_ms when that was */
    uint64_t said;            /* boot_ms when the log said so last */
};

/* Gives committed entries to the state machine, and keeps what the loop must know of the result (apply.c).
 *
 * The machine runs on another thread, so the loop never reads it. Each job brings back what has changed, and the loop
 * routes and authorizes requests by these copies. They may lag behind the machine, but never run ahead of it.
 *
 * Invariant: applied < next. The entries between the two are in the jobs that are out.
 */
struct applier {
    raft_index next;       /* The next entry that the machine will be given. */
    raft_index applied;    /* The last entry that the machine has reported as applied. */
    size_t jobs;           /* APPLY jobs at the machine. */
    bool reading;          /* Entries that have left the cache are being read from the disk. */
    size_t entries_max;    /* The most entries in one job. It is lower while entries have large results. */
    uint64_t behind_since; /* The boot_ms since which committed entries wait for a job, or 0. */
    struct catching_up catching_up;
    OWNED_BY(state) struct catalog *catalog; /* The commands and queries of the deployed services. */
    OWNED_BY(state) struct access *access;   /* The tokens and their roles. */
    uint64_t access_version;                 /* Grows when `access` or `catalog` is replaced, or a token expires. */
    struct buffer info;                      /* The description of the deployed code, as MessagePack. */
    OWNED_BY(state) struct events *events;   /* Recent events, for watches. */
};

/* The modules that were named on the command line. The first leader proposes them, and then the log has the code. */
struct initial_code {
    struct buffer bundles; /* The bundles that the cluster is formed with, as a MessagePack list. */
    uint32_t count;        /* The length of that list. */
    raft_term proposed_in; /* The term in which this node last proposed them. */
    bool dropped;          /* The state has them, so their file is removed, or will be. */
    struct buffer
        given; /* Bundles named at a later start, until given_modules.c has compared them with the state. */
};

/* Finds out whether all voters have the same state (digest_agreement.c).
 *
 * The leader names one index at a time, and each voter reports its digest there. The state machine is deterministic, so a
 * digest that differs from the majority's proves that the node's state is wrong. Questions and answers ride on
 * AppendEntries and its response, so an idle cluster sends nothing for this.
 */
struct digest_agreement {
    struct digest_slot agreed; /* The last digest that a majority is known to have. */
    bool differs;              /* This node's digest was not the majority's. */
    bool looking;              /* A LOOK job is at the machine. */

    /* At the leader */
    uint64_t named_at;    /* The boot_ms at which it named the present index. */
    size_t turn;          /* The slot of the peer whose snapshot's index it named last. Peers take turns. */
    raft_index none;      /* The index at which no digest can reach a majority any more, or 0. */
    uint64_t none_since;  /* The boot_ms when it found that. */
    raft_index undecided; /* The index for which it has logged that no majority agrees yet, or 0. */
};

/* By which rules the state is computed (runtimes.c, script/language/runtime.h). */
struct runtime_state {
    char why[256];          /* why this node waits for another leader; empty: it does not wait */
    uint64_t newest;        /* the newest rules that this node knows */
    uint64_t said;          /* the rules of the state that the last HELLOs named */
    raft_term awaited_in;   /* the term in which the leader waits for members that have yet to say what they know */
    uint64_t awaited_until; /* boot_ms until which it waits */
};

/* A query that takes longer than a slice (long_query.c). */
struct long_query {
    uint64_t token;
    uint64_t now_ms;
    struct machine_frozen *frozen;
};

enum diverge_state {
    DIVERGE_NONE,
    DIVERGE_FOUND,    /* looks for a node to compare with */
    DIVERGE_APPLYING, /* up to the index at which the other node looks */
    DIVERGE_SHARING,  /* at the machine */
    DIVERGE_ASKING,   /* the other node for sums of its rows */
    DIVERGE_LOOKING,  /* at a reader */
    DIVERGE_PARKING   /* at the machine, or there already */
};

/* This node's state is not the majority's (divergence.c). */
struct divergence {
    enum diverge_state state;
    raft_index index; /* the entry at which that was found */
    char why[256];
    node_id with;        /* the node that this one compares with; 0: none yet */
    uint64_t number;     /* of the comparison */
    raft_index until;    /* where both look */
    uint64_t ask_at;     /* boot_ms of the next question */
    uint64_t give_up_at; /* boot_ms at which it parks without a name */
    struct machine_frozen *frozen;
    struct buffer lo, hi; /* the row is between these keys */
};

/* Another node's state is not the majority's, and it asks this one to compare (divergence.c). */
struct state_comparison {
    node_id with;        /* that node; 0: none */
    uint64_t number;     /* of the comparison */
    raft_index at_least; /* the state must include this entry */
    raft_index index;    /* of the frozen state */
    uint64_t give_up_at; /* boot_ms */
    struct machine_frozen *frozen;
    bool sharing; /* a SHARE job is out */
    bool wanted;  /* it waits for sums of the rows between lo and hi */
    struct buffer lo, hi;
    bool looking; /* a TELL job is out */
};

/* Memory that rots (scrub.c). */
struct memory_scrubber {
    uint64_t rate;      /* bytes a second; 0: off */
    struct buffer from; /* the key at which the next look begins */
    uint64_t next_at;   /* boot_ms of the next look */
    uint64_t began_at;  /* boot_ms when this pass began */
    bool busy;          /* a job is out */
    uint64_t passes;    /* over the whole state */
};

/* This node takes the leader's state (rebuild.c). */
struct rebuild_state {
    bool on;          /* it is parked until it has that state */
    bool lost;        /* with `on`: it started without a state (lost_state.c) */
    bool asking;      /* it is well, and waits until the leader says whether it may park */
    bool borrows;     /* its state is right: the leader's snapshot shall make room on a full disk */
    bool handed_over; /* it led, and has tried to let another node lead first */
    uint64_t ask_at;
    raft_term asked_in;     /* the term in which it last asked for a snapshot */
    uint64_t borrows_until; /* if nothing has come until then, it tries a snapshot of its own again */
};

/* Views of the state that readers look at (long_query.c). */
struct view_pool {
    bool full; /* a long query got no view: such queries wait until those in progress have ended */
    OWNED_BY(state)
    struct long_query *queries; /* those that wait for a reader, the oldest first: a ring of LONG_QUERIES_MAX */
    size_t first, count;
    size_t querying;    /* queries at readers */
    bool looking;       /* a reader compares or scrubs */
    size_t out;         /* all jobs at readers */
    struct buffer back; /* pointers to the views that go back to the machine in this turn */
};

#endif
