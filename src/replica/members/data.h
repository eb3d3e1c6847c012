/* replica/members/data.h - what struct replica keeps of its members: data alone.
 *
 * A part of replica/replica_private.h, which includes it.
 */
#ifndef REPLICA_MEMBERS_DATA_H
#define REPLICA_MEMBERS_DATA_H

#include "raft/raft.h"
#include "replica/replica.h"
#include "wire/members.h"

/* A member that is at another address than its configuration says (moved.c). */
struct moved {
    node_id id;
    char from[MEMBER_ADDRESS_BYTES]; /* its address in the log; when the log has another one, this has ended */
    char to[MEMBER_ADDRESS_BYTES];
};

/* The members, as the log says them (shared/configurations.c, members.c). */
struct membering {
    struct members **list; /* the newest configuration known as committed, and those after it */
    size_t count, capacity;
    bool unreadable;  /* a configuration in the log could not be read */
    char unread[256]; /* why, if the disk is the cause: file and offset */
    bool ever;        /* some configuration of this life had this node as a member */
    uint64_t version; /* grows when the answer of replica_peers changes */
    bool returns;     /* at the start, this node's log said that it is no member: it may have been let in since */
    uint64_t removed_at;    /* boot_ms since when this node is no member any more; 0: it is one */
    bool left;              /* this node ends, because it was removed */
    raft_index told_commit; /* the commit index that the leader told last */
    uint64_t look_at;       /* boot_ms at which to drop peers that are not needed any more */
    uint64_t led_at;        /* boot_ms when a leader last spoke to this node, or the node began */
    uint64_t ask_at;        /* boot_ms at which a node that hears no leader asks whether it is a member */
    struct moved *moved;    /* members at other addresses than the log may have */
    size_t moved_count;
    bool moved_ended; /* the log has all new addresses: the next write of the identity removes their file */
    uint64_t tell_at; /* boot_ms at which to ask the cluster again to note this node's address */
    struct raft_configuration *configurations; /* those of the message being taken; NULL: no message had any yet */
    struct members *scratch;                   /* room to read them; NULL: likewise */
};

/* The machine's decision about members, and how far this leader has carried it out (membership_change.c). */
struct changing {
    raft_index decision;   /* the index of the entry that decided; 0: nothing is decided */
    struct members *goal;  /* the members that there shall be; NULL: the decision is a transfer */
    struct members *asked; /* the goal, while the core is stepped with it; else NULL */
    uint64_t expected;     /* the id of the configuration that was decided about */
    bool force;
    node_id transfer_to; /* the node that shall lead; 0: the decision is no transfer */
    bool transferring;   /* the core has begun the transfer */
    uint64_t since;      /* boot_ms since when this leader tries; 0: it does not yet */
    /* How far the logs of a joint configuration's voters reach towards its entry: the sum of their indexes */
    raft_index held;
    uint64_t held_since; /* boot_ms since when `held` has not grown; 0: no joint configuration waits */
    uint64_t try_at;     /* boot_ms of the next attempt */
};

/* The machine's knowledge of the members, and when it gets the next observation (observations.c). */
struct observing {
    uint64_t led_at;      /* boot_ms since when this node leads; 0: it does not */
    uint64_t look_at;     /* boot_ms before which nothing is proposed */
    raft_index brought;   /* the last entry OBSERVATION that this leader proposed */
    raft_term brought_in; /* the term of that entry */
    uint64_t observer;    /* the node whose observations the machine has */
    bool wanted;          /* a policy, an invitation or a transfer needs observations */
    size_t seen_count;
    struct seen {
        node_id id;
        uint64_t silent_since_ms;
        uint64_t lag;
        bool caught_up, parked;
    } seen[RAFT_MEMBERS_MAX];
};

#endif
