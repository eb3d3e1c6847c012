/* replica/snapshot/data.h - the state of snapshots. Only this folder writes it; README.md here has an overview. */
#ifndef REPLICA_SNAPSHOT_DATA_H
#define REPLICA_SNAPSHOT_DATA_H

#include "replica/replica.h"

enum {
    SNAPSHOT_WHY_BYTES = 400,
    SNAPSHOT_FILES_MAX = 8 /* the newest, and older ones that are still being sent */
};

/* The inputs from which policy.c decides when to take a snapshot. Each threshold compares a counter that only grows
 * with its value at the newest snapshot, so a failed attempt leaves the snapshot due.
 *
 * Invariant: no such value is ahead of its counter. */
struct snapshot_policy {
    raft_index requested_index; /* a snapshot is due until one includes this entry, or an attempt fails */
    uint64_t final_until;       /* boot_ms until which a stopping node may take a final snapshot; 0: it may not */
    uint32_t jitter;            /* thousandths that are added to each threshold; drawn again for each snapshot */
    uint64_t published_at;      /* boot_ms when the newest snapshot was published, or the core started */
    uint64_t appended_at_snapshot; /* cache.appended when the newest snapshot was frozen */
    uint64_t bytes_at_start;       /* bytes of the log after the newest snapshot that earlier runs wrote */
    uint64_t work;             /* Lua instructions that this run has applied, plus the bytes of finished rewrites */
    uint64_t rewritten;        /* bytes of rows that the unfinished deploy has written */
    uint64_t work_at_snapshot; /* `work` when the newest snapshot was frozen */
    raft_index idle_index;     /* the last applied entry */
    uint64_t idle_since;       /* boot_ms since when it has been the last */
};

enum writer_state {
    WRITER_IDLE,
    WRITER_WANTED,     /* waits for a suitable index at which to freeze the state */
    WRITER_FREEZING,   /* the state machine freezes its state */
    WRITER_WRITING,    /* the snapshot thread writes the file and reads it back */
    WRITER_CONFIRMING, /* waits until a majority has the same digest, and the log is durable up to the index */
    WRITER_PUBLISHING  /* the transfer thread renames the file */
};

/* The snapshot that this node is taking (writer.c). There is at most one. Nothing depends on it until it is published,
 * so every failure just discards it and keeps the log. A majority confirms its digest first, because compaction would
 * otherwise make a corrupt state permanent, and transfers would spread it.
 *
 * Invariants: the writer holds a frozen state exactly while it writes. It is cancelled only while a job is running. */
struct snapshot_writer {
    enum writer_state state;
    bool cancelled;           /* the attempt stops when its job returns */
    const char *cancel_error; /* the reason, if the cancellation counts as a failure; else NULL */
    uint64_t wanted_at;       /* boot_ms when the attempt began */
    struct message_snapshot file;
    struct hash128 digest;
    bool confirmed; /* a majority has that digest; nothing else allows the file to be published */
    struct machine_frozen *frozen;
    bool is_urgent; /* the frozen state lacked headroom, so its file is written at normal priority */
    struct snapshot_progress progress;
    uint64_t appended;      /* cache.appended when the state was frozen */
    uint64_t work;          /* policy.work when the state was frozen */
    uint64_t stamp_ms;      /* cluster time at its index */
    uint32_t failures;      /* failed attempts in a row */
    bool disk_was_full;     /* the last file did not fit on the disk */
    uint64_t not_before;    /* boot_ms when the backoff after a failure expires */
    uint64_t format;        /* identifies the snapshot format of the frozen state */
    uint64_t failed_format; /* the same for the last file that was written, if that format failed; otherwise 0 */
    char format_name[SNAPSHOT_FORMAT_NAME_MAX]; /* of the format that was in force then */
    char format_error[SNAPSHOT_WHY_BYTES];      /* why it failed */
};

enum receive_state {
    RECEIVE_IDLE,
    RECEIVE_RESUMING, /* the transfer thread checks how much of the file is already on disk */
    RECEIVE_PULLING,  /* pieces arrive */
    RECEIVE_BUILDING, /* the snapshot thread builds a state from the file */
    RECEIVE_READY,    /* waits until no job uses the old state */
    RECEIVE_WRITING,  /* the core has accepted it; the log thread publishes the file and adjusts the log */
    RECEIVE_SWAPPING  /* the state machine switches to the new state */
};

/* The snapshot that this node fetches from another (receive.c); state/replace.c drives its last three states. The
 * node's log and state do not change before the whole file has become a state with the right digest, so a transfer may
 * fail or resume at any point.
 *
 * Invariants: it holds a built state exactly while READY or WRITING. It accepts pieces only in order. */
struct snapshot_receiver {
    enum receive_state state;
    node_id from;
    struct message_snapshot file;
    uint64_t number;   /* numbers the attempts, so that the jobs of earlier ones are ignored */
    uint64_t offset;   /* bytes that are written */
    uint64_t expected; /* bytes that are written or being written */
    size_t writes;     /* pieces that are being written */
    struct snapshot_progress progress;
    struct machine *built;
    struct snapshot_head head;
    struct buffer configuration; /* the members at its index */
    bool state_only;             /* a rebuild: the log stays, and the file is not published (state/rebuild.c) */
    bool removed;                /* no partial file is on the disk */
    raft_index commit_before;    /* the commit index at the start of this run */
    uint32_t failures;           /* failed attempts in a row */
    uint32_t doublings;          /* of the next pause */
    uint64_t not_before;         /* boot_ms until which offers are ignored after a failure */
    bool lacks_space;            /* the file of the last failure does not fit on the disk */
    bool lacks_memory;           /* the last attempt failed because the file's state does not fit into memory */
};

/* The transfer of a snapshot to one peer (send.c). The peer pulls, so the sender can forget a transfer at any time.
 *
 * Invariant: a transfer for a repair pins no entries. */
struct snapshot_sender {
    struct message_snapshot file; /* index 0: no transfer */
    raft_index pin;               /* compaction keeps the entries after this one for the peer; 0: none */
    uint64_t acked;               /* bytes that the peer has written */
    uint64_t read;                /* bytes that were sent, or are being read */
    uint64_t progress;            /* the peer's last report of how far it has fetched and built */
    uint64_t moved_at;            /* boot_ms of the last progress */
    bool pulled;                  /* the peer has asked for this file */
    uint64_t reading;             /* the number of the READ job for the next piece; 0: none */
    bool dialling;                /* the link for the pieces is being opened */
    bool failed;                  /* the file could not be read, and that was logged */
    struct link *bulk;            /* the link for the pieces */
    bool for_repair;              /* the peer repairs its log, so this node need not lead (repair/repair.h) */
    bool rebuild;                 /* the peer lacks no entries, and wants only the state (state/rebuild.c) */
    raft_index need;              /* that state must include this entry */
    uint64_t need_until;          /* boot_ms when that request expires */
};

/* Clients read a snapshot (backup.c). */
struct backup {
    raft_index index;    /* the file that they read; 0: none */
    uint64_t held_until; /* boot_ms until which the file stays for them */
    size_t jobs;         /* running READ jobs */
};

/* Clients read the archive (past.c). */
struct past_reads {
    struct past_reader *reader; /* for the transfer thread; NULL: not needed recently */
    size_t jobs;                /* running jobs */
    raft_index unreadable;      /* an entry of the log that could not be read, for the scrub to check; 0: none */
};

/* The scrub of the newest file (check.c). */
struct snapshot_check {
    struct snapshot_scrub scrub; /* the current pass, while no job has it */
    uint64_t number;             /* numbers the passes, so that the job of an earlier one is ignored */
    bool busy;                   /* a CHECK job is running */
    bool suspects;               /* a reader has found the file bad, so the pass runs without pauses */
    bool failed;                 /* the last pass failed, so the file counts as damaged until one succeeds */
    uint64_t trusted_until;      /* boot_ms until which the last check counts as recent */
    uint64_t began_at;           /* boot_ms when the pass began */
    uint64_t next_at;            /* boot_ms of the next step */
    uint64_t passes;             /* passes of this run that found a file intact */
    uint64_t found;              /* damaged files that this run has found, including one at its start */
};

/* The published snapshots, and the parts that write, send, receive and check them. An older file stays only while a
 * peer or a client reads it, so the log needs to connect only to the newest.
 *
 * Invariants: the files are in descending order of index. Only the newest is ever marked as damaged. */
struct snapshots {
    struct replica_snapshots options;
    struct machine_options machine;                    /* for the states that are built from files */
    struct message_snapshot files[SNAPSHOT_FILES_MAX]; /* published files, the newest first */
    size_t files_count;
    uint64_t stamp_ms;  /* cluster time at the newest */
    raft_index damaged; /* the index of the newest, if it is damaged; else 0 */
    raft_index
        unused[SNAPSHOT_FILES_MAX];      /* files that the start could not use; the next publication removes them */
    struct message_snapshot repair_file; /* a node that repairs its log has no `files`, but serves this one */
    bool repair_file_suspect;            /* a read of that file failed, or a peer found it bad */
    struct snapshot_policy policy;
    struct snapshot_writer writer;
    struct snapshot_receiver receive;
    struct snapshot_check check;
    struct backup backup;
    struct past_reads past;
    size_t jobs;      /* jobs at the snapshot thread and the transfer thread */
    uint64_t reads;   /* numbers the READ jobs for peers */
    size_t reads_out; /* those that are running */
    uint64_t send_at; /* with a rate limit: when the next piece may be sent (boot_ms * 1000) */
    uint64_t taken, failed, sent, received, fetched; /* counters for status */
    char why[SNAPSHOT_WHY_BYTES]; /* the last failure; empty after a success, or when its cause is gone */
    raft_index why_fetched;       /* the index of the received snapshot that failed; 0: a local one failed */
};

/* Returns the newest published file, or one with index 0 and no bytes. */
static inline const struct message_snapshot *snapshots_newest(const struct snapshots *snapshots)
{
    return &snapshots->files[0];
}

static inline bool snapshots_newest_is_damaged(const struct snapshots *snapshots)
{
    return snapshots->files_count > 0 && snapshots->files[0].index == snapshots->damaged;
}

static inline bool snapshots_have_intact(const struct snapshots *snapshots)
{
    return snapshots->files_count > 0 && snapshots->files[0].index != snapshots->damaged;
}

/* True if the core has accepted a received snapshot whose state is not in place yet. */
static inline bool snapshots_installing(const struct snapshots *snapshots)
{
    return snapshots->receive.state == RECEIVE_WRITING || snapshots->receive.state == RECEIVE_SWAPPING;
}

/* True if the node has failed to store a snapshot that it still needs. */
static inline bool snapshots_receive_failed(const struct snapshots *snapshots, raft_index applied)
{
    return snapshots->receive.failures > 0 && snapshots->receive.file.index > applied;
}

#endif
