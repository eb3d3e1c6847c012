/* replica/repair/data.h - what the files of replica/repair/ keep in struct replica. */
#ifndef REPLICA_REPAIR_DATA_H
#define REPLICA_REPAIR_DATA_H

#include "storage/repair/mend.h"
#include "wire/message.h"

#define MEND_ASK_ANOTHER "this node mends its damaged log; ask another"

enum { MEND_WHY_BYTES = 300, MEND_TEXT_BYTES = 640 };

/* A node that has started with a damaged log (fetch.c). */
struct mending {
    struct mend *log;         /* NULL: the log is not damaged. Only the log thread calls it. */
    struct mend_state state;  /* as the last job left it */
    char why[MEND_WHY_BYTES]; /* the first damage: file, offset, what is wrong */
    bool misses_file;         /* the log begins after the newest snapshot */
    raft_index least;         /* the node cannot start with a log that ends before this entry */
    raft_index spoiled;       /* the last entry of its snapshot, if that is damaged, too; else 0 */
    uint64_t ask_at;          /* boot_ms at which it asks all peers again */
    uint64_t tell_at;         /* boot_ms from which it reports that it is stuck; 0: it has */
    size_t offers;            /* jobs with records of peers that are out, or that cut */
    bool witnessed;           /* some peer's log has been at least as up to date as this one */
    node_id witness;          /* the peer whose log is checked, so that this one may be shortened; 0: none */
    raft_index checking;      /* the entry down from which the witness has yet to read */
    raft_index check_above;   /* and above which */
    raft_index led_to;        /* where the log of the leader of state.term ended; 0: not known */
    bool writing;             /* the new log is being written, or a peer's snapshot published */
    /* borrow.c */
    uint64_t borrow_at;  /* boot_ms from which it takes the offer of a snapshot */
    uint64_t lent_until; /* boot_ms until which it takes offers from one peer alone */
    raft_term lent_in;   /* the highest term in the offers that it took */
    /* replica/snapshot/send.c */
    struct message_snapshot file; /* its own snapshot, for peers alone; index 0: none */
    bool doubts_file;             /* somebody could not read that */
};

/* A peer's answer about the entry that is wanted. */
enum lender { LENDER_UNASKED, LENDER_ASKED, LENDER_LACKS };

/* Reads of the log that are not for replication: for peers (lend.c), and the scrub (watch.c). */
struct lending {
    size_t jobs;   /* for peers, that are out */
    raft_term led; /* the last term that this node has led, in this life */
    uint64_t scrub_rate;
    bool scrubs;          /* a job is out */
    raft_index scrub_at;  /* the entry that is read next, going down; 0: a pass begins */
    uint64_t scrub_next;  /* boot_ms of the next step; 0: not set yet */
    uint64_t scrub_began; /* boot_ms of this pass */
    uint64_t scrubbed;    /* passes */
    raft_index suspect;   /* an entry that a reader of the past could not read; 0: none */
    bool checks;          /* the job that is out reads such an entry, and is no step of a pass */
    uint64_t check_next;  /* boot_ms before which no such job goes out */
    raft_index removed;   /* somebody has removed files of the log with entries up to here; 0: none */
    raft_index gone;      /* the same, as of the last look: they may have been brought back */
    uint64_t again_by;    /* boot_ms until which a new start waits for a snapshot of those; 0: none waits */
    bool found;           /* damage was found, so the node starts again */
};

#endif
