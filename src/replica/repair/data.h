/* replica/repair/data.h - the state of log repair. Only this folder writes it. */
#ifndef REPLICA_REPAIR_DATA_H
#define REPLICA_REPAIR_DATA_H

#include "storage/repair/mend.h"
#include "wire/message.h"

#define REPAIR_ASK_ANOTHER "this node is repairing its damaged log; ask another"

enum { REPAIR_WHY_BYTES = 300, REPAIR_TEXT_BYTES = 640, REPAIR_OFFERS_MAX = 8, REPAIR_SERVE_JOBS_MAX = 4 };

/* The repair of a log that was damaged at the start (fetch.c). The node has no Raft core meanwhile, so it cannot vote
 * or acknowledge on the strength of entries that it has lost. repair.h explains the protocol.
 *
 * Invariants: a node never has both a damaged log and a core. Without a damaged log, no step of a repair is active. */
struct log_repair {
    struct mend *log;           /* the damaged log, which only the log thread uses; NULL: the log is intact */
    struct mend_state state;    /* its state after the last job */
    char why[REPAIR_WHY_BYTES]; /* the first damage: file, offset and cause */
    bool misses_file;           /* the log begins after the newest snapshot */
    raft_index min_last;        /* the node cannot start with a log that ends before this entry */
    raft_index bad_snapshot;    /* the index of the node's snapshot, if that is damaged too; else 0 */
    uint64_t ask_at;            /* boot_ms at which it asks all peers again */
    uint64_t report_at;         /* boot_ms at which it reports that it is stuck; 0: it has done so */
    size_t offers;              /* running jobs that add a peer's records */
    bool writing;               /* the new log is being written, or a peer's snapshot is being published */
    node_id voter;              /* the up-to-date voter that is checking its copies; 0: none */
    raft_index check_from;      /* that voter has yet to read from this entry downward */
    raft_index check_above;     /* and stops above this one */
    raft_index checked_to;      /* the lowest entry that any check has reached; 0: none */
    uint64_t offers_from;       /* boot_ms from which the node accepts the offer of a snapshot */
    uint64_t source_until;      /* boot_ms until which it accepts offers only from the current source */
    raft_term offered_term;     /* the highest term in the offers that it has accepted */
};

/* A peer's answer about the entry that the repair needs next. */
enum fetch_state {
    FETCH_UNASKED,
    FETCH_ASKED,
    FETCH_LACKS,     /* it cannot send the entry, which it may have compacted or lost */
    FETCH_NOT_IN_LOG /* it is a voter with a core, and its log ends before the entry or has another one there */
};

/* Answers to peers that repair their logs (serve.c). A peer repeats its question, so the server keeps nothing for it.
 *
 * Invariant: at most REPAIR_SERVE_JOBS_MAX jobs run, because writes wait behind them. */
struct repair_server {
    size_t jobs;
};

/* The scrub of the log (watch.c). It finds damage while peers still have the entries.
 *
 * Invariant: one job runs at a time, either a step of a pass or the check of a suspect entry. */
struct log_scrub {
    uint64_t rate;       /* bytes per second; 0: no passes */
    bool busy;           /* a job is running */
    bool checks;         /* that job checks a suspect entry */
    raft_index index;    /* the entry that is read next, going down; 0: a pass begins */
    uint64_t next_at;    /* boot_ms of the next step; 0: not set yet */
    uint64_t began_at;   /* boot_ms when this pass began */
    uint64_t passes;     /* completed passes */
    uint64_t check_next; /* boot_ms before which no suspect entry is checked */
    bool found;          /* some read has found damage, so the node restarts */
};

/* Sealed files of the log that were removed while the node runs (watch.c). A snapshot takes their place.
 *
 * Invariant: up_to <= ever_up_to. */
struct removed_files {
    raft_index up_to;      /* the last entry of the files that are missing now; 0: none */
    raft_index ever_up_to; /* the same, including files that were put back since */
    uint64_t restart_by;   /* boot_ms until which a restart waits for that snapshot; 0: no restart is pending */
};

#endif
