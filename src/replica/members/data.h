/* replica/members/data.h - the state of membership and leadership handover. Only this folder writes it, except for
 * struct configurations, which belongs to shared/configurations.c because the log updates it. */
#ifndef REPLICA_MEMBERS_DATA_H
#define REPLICA_MEMBERS_DATA_H

#include "base/owned_by.h"
#include "raft/raft.h"
#include "replica/replica.h"
#include "wire/members.h"

/* The configurations in the log, with the addresses and attributes that the core does not know. The list follows every
 * append, truncation and snapshot, so its last element is always the core's active configuration (thesis §4.1).
 *
 * Invariant: the list is in the order of the log. */
struct configurations {
    /* The newest configuration known to be committed, and those after it. */
    OWNED_BY(shared) struct members *OWNED_BY(shared) * list;
    size_t count, capacity;
    bool unreadable;                     /* a configuration in the log could not be read */
    char read_error[256];                /* the file and offset, if the disk is the cause */
    bool had_self;                       /* some configuration of this run has listed this node */
    struct raft_configuration *incoming; /* those of the message that is being received; allocated on first use */
    struct members *scratch;             /* a buffer for decoding them; allocated on first use */
};

/* A member that is at another address than its configuration says (moved.c). */
struct moved {
    node_id id;
    char to[MEMBER_ADDRESS_BYTES];
    char heard[MEMBER_ADDRESS_BYTES]; /* where its last HELLO said that it listens */
};

/* This node's own membership, and its address and attributes (members.c, moved.c, joining.c). The node concludes from
 * its log that it was removed only when that configuration is committed and it has every entry that the leader has
 * reported as committed, because a later entry may have added it again.
 *
 * Invariants: a node that has left is stopping. Every member of the active configuration is a peer. */
struct membership_state {
    uint64_t version;                   /* grows when the result of replica_peers changes */
    bool started_removed;               /* at the start, the log ended with this node's removal */
    bool was_confirmed;                 /* see replica_was_confirmed_member */
    uint64_t removed_at;                /* boot_ms since when this node is not a member; 0: it is one */
    bool left;                          /* this node is stopping because it was removed */
    raft_index leader_commit;           /* the highest commit index that a leader has reported */
    uint64_t led_at;                    /* boot_ms of the last message of a leader, or of the start */
    uint64_t look_at;                   /* boot_ms at which to drop peers that are no longer needed */
    uint64_t ask_at;                    /* boot_ms at which a node without a leader asks whether it is a member */
    char address[MEMBER_ADDRESS_BYTES]; /* where other nodes reach this one */
    OWNED_BY(members) struct moved *moved; /* members that are at other addresses than the log may have */
    size_t moved_count;
    uint64_t tell_at;       /* boot_ms at which to ask the cluster again to record this node's address */
    uint64_t announce_at;   /* the same, for its attributes */
    uint64_t announce_wait; /* the backoff of that request, in ms */
};

/* The state machine's decision about members, and how far this leader has carried it out (membership_change.c). The
 * decision is replicated, so a new leader continues it, and the rest of this state may be lost at any time.
 *
 * Invariants: there is no goal without a decision. `asked` is set only during a step of the core. */
struct membership_change {
    raft_index decision;                     /* the index of the entry that decided; 0: nothing is decided */
    OWNED_BY(members) struct members *goal;  /* the decided members; NULL: the decision is a transfer */
    OWNED_BY(members) struct members *asked; /* the goal, while the core is stepped with it; else NULL */
    uint64_t expected;                       /* the id of the configuration that the decision is based on */
    bool force;
    bool by_policy;
    node_id transfer_to; /* the node that is to lead; 0: the decision is not a transfer */
    bool transferring;   /* the core has begun the transfer */
    uint64_t since;      /* boot_ms of this leader's first attempt; 0: none yet */
    uint64_t try_at;     /* boot_ms of the next attempt */
    raft_index held; /* progress of a joint configuration: the sum of its voters' match indexes, up to its entry */
    uint64_t held_since; /* boot_ms since when `held` is unchanged; 0: no joint configuration is waiting */
};

/* A copy of the observations in the state machine, so that the leader proposes only what has changed (observations.c).
 *
 * Invariant: `seen` has at most one element for each possible member. */
struct member_observer {
    uint64_t look_at;        /* boot_ms before which nothing is proposed */
    node_id source;          /* the node whose observations the state machine has */
    bool wanted;             /* a policy, an invitation or a transfer needs observations */
    struct buffer invited;   /* see replica_invited */
    bool handing;            /* the state machine waits to hear who leads after a transfer */
    uint64_t wait_until;     /* cluster time at which the policy's `wait` ends; 0: there is none */
    uint32_t changes_logged; /* observations of this leader for a new term or configuration, since space ran out */
    uint32_t waits_logged;   /* likewise for a `wait` */
    size_t seen_count;
    struct seen {
        node_id id;
        uint64_t silent_since_ms;
        uint64_t lag;
        bool caught_up, parked, full, slow;
        uint32_t news_logged; /* likewise for this member's news */
    } seen[RAFT_MEMBERS_MAX];
};

/* In the order in which a turn looks at them. The last one is left to the ticks of links/give_up.c. */
enum give_way_reason {
    REASON_SLOW_DISK,
    REASON_FULL,
    REASON_NO_SNAPSHOT,
    REASON_REPLAY,
    REASON_PAUSED,
    REASON_CUT_LOG,
    REASON_SLOW_LINKS,
    REASONS_COUNT
};

/* The attempts of a leader to give up leadership by itself (give_way.c, leadership_transfer.c). Each reason has a pause,
 * so nodes that all have the same problem do not pass leadership around for ever.
 *
 * Invariant: only a stopping node has `tried_at_stop`. */
struct handover {
    struct attempt {
        uint64_t at; /* boot_ms of the last one for this reason; 0: none counts */
        raft_term term;
        uint64_t pause_ms;  /* if the attempt has fixed the length of its pause */
        uint32_t doublings; /* if the pause doubles */
    } attempts[REASONS_COUNT];
    uint64_t rest_until;    /* boot_ms before which this full node does not campaign */
    bool rests;             /* the core knows that */
    raft_term ordered_term; /* the last term that an operator wanted this node to lead */
    /* The boot_ms since which a peer waits for entries that only another voter has; 0: none does. */
    uint64_t stranded_since;
    bool tried_at_stop; /* the node is stopping, and has tried a transfer */
    uint64_t slow_at;   /* the last boot_ms at which an entry of this leader had waited for an election timeout */
    /* A leader times one entry at a time, on its own disk and on those of the others. */
    struct timed_entry {
        raft_index index;
        uint64_t appended_at; /* boot_ms */
        uint64_t other_ms;    /* a possible successor had stored it after this time; 0: none has yet */
    } newest, timed;
};

/* A peer's place in the active configuration (members/members.c). */
struct peer_membership {
    uint8_t roles; /* enum member_role, or 0 if the peer is no member. */
    bool stranger; /* It says that it is a member of a newer configuration than this node knows. */
    bool dialled;  /* This node wants a link to it. */
};

/* What a peer's data directory is known to hold. links/hello.c detects an older copy of the directory by it. */
struct peer_directory {
    struct life life;    /* The newest known boot of the directory. Number 0: none is known. */
    bool life_answers;   /* That boot has answered at the member's address, and not only dialled in its name. */
    raft_term held_term; /* The last term in which the peer has acknowledged entries to this node; 0: none. */
};

#endif
