/* replica/snapshot/data.h - what struct replica keeps of snapshots, and of the log behind them: data alone.
 *
 * A part of replica/replica_private.h, which includes it.
 */
#ifndef REPLICA_SNAPSHOT_DATA_H
#define REPLICA_SNAPSHOT_DATA_H

#include "replica/replica.h"

enum {
    SNAPSHOT_WHY_BYTES = 400,
    SNAPSHOT_FILES_MAX = 8 /* the newest, and older ones that are still being sent */
};

/* A snapshot on its way to a follower (send.c). */
struct send {
    struct message_snapshot file; /* index 0: none */
    raft_index pin;               /* the log keeps the entries after this one for the follower; 0: none */
    uint64_t acked;               /* bytes that the follower has written */
    uint64_t read;                /* bytes that were sent, or are being read */
    uint64_t progress;            /* of fetching and building, as the follower said last */
    uint64_t moved_at;            /* boot_ms when it last got on */
    bool pulled;                  /* the follower has asked for this file */
    uint64_t reading;             /* the number of the READ job whose piece goes to the follower; 0: none */
    bool dialling;                /* a link for the pieces is being made */
    bool failed;                  /* the file could not be read, and that was logged */
    struct link *bulk;
    bool lent;           /* the peer mends its log, and this node need not lead (repair/borrow.h) */
    bool rebuild;        /* the follower lacks no entries: it wants the state (state/rebuild.c) */
    raft_index need;     /* it has asked for a snapshot that includes this entry, */
    uint64_t need_until; /* and counts as waiting for one until this boot_ms */
};

enum take_state {
    TAKE_IDLE,
    TAKE_WANTED,    /* is frozen at the next good index */
    TAKE_FREEZING,  /* at the machine */
    TAKE_WRITING,   /* at the snapshot thread */
    TAKE_WAITING,   /* until a majority has its digest, and the log is durable up to it */
    TAKE_PUBLISHING /* at the transfer thread */
};

/* A snapshot being taken (take.c). */
struct taking {
    enum take_state state;
    bool drop;          /* it is not wanted any more: it ends with its next step */
    const char *blame;  /* with `drop`: why it failed; NULL: it did not fail */
    uint64_t wanted_at; /* boot_ms */
    struct message_snapshot file;
    struct hash128 digest;
    struct machine_frozen *frozen;
    struct snapshot_progress progress;
    uint64_t log_bytes;   /* cache.appended when it was frozen */
    uint64_t work;        /* snapshots.work when it was frozen */
    uint64_t stamp_ms;    /* cluster time at its index */
    uint32_t failures;    /* in a row */
    bool no_room;         /* the last one found the disk full */
    uint64_t not_before;  /* boot_ms of the next attempt */
    uint32_t stretch;     /* thousandths by which thresholds are exceeded; drawn anew for each snapshot */
    raft_index asked_for; /* a request waits for a snapshot that includes this entry */
    raft_index rests_at;  /* the last applied entry */
    uint64_t rests_since; /* boot_ms from which it has been that */
    uint64_t last_until;  /* boot_ms until which a node that ends may take one of removed files; 0: it takes none */
};

enum receive_state {
    RECEIVE_IDLE,
    RECEIVE_RESUMING, /* at the transfer thread, which looks what is there of the file already */
    RECEIVE_PULLING,
    RECEIVE_BUILDING, /* at the snapshot thread */
    RECEIVE_READY,    /* the state is built, and waits until nothing of the old one is in use */
    RECEIVE_WRITING,  /* at the log thread: the core took it */
    RECEIVE_SWAPPING  /* at the machine */
};

/* A snapshot being received (receive.c, state/replace.c). */
struct receiving {
    enum receive_state state;
    node_id from;
    struct message_snapshot file;
    uint64_t number;   /* of the attempt: jobs of earlier ones are ignored when they come back */
    uint64_t offset;   /* bytes that are written */
    uint64_t expected; /* bytes that are written, or at the transfer thread */
    size_t writes;     /* pieces at the transfer thread */
    struct snapshot_progress progress;
    struct machine *built;
    struct snapshot_head head;
    struct buffer configuration; /* the members at its index */
    bool state_only; /* it replaces the state alone: the log stays, and the file does not count (state/rebuild.c) */
    bool removed;    /* no part of a file is on the disk */
    raft_index commit_before; /* the commit index when this life began */
    uint32_t failures;        /* in a row */
    uint64_t not_before;      /* boot_ms before which offers are ignored */
};

/* A snapshot that clients read (backup.c). */
struct backup {
    raft_index index;    /* of the file that clients read; 0: none */
    uint64_t held_until; /* boot_ms until which the file stays for them */
    size_t jobs;         /* READ jobs that are out */
};

/* Clients read the past (past.c). */
struct past_reads {
    struct past_reader *reader; /* for the transfer thread; NULL: not needed lately */
    size_t jobs;                /* that are out */
};

/* The newest file is read again (check.c). */
struct checking {
    struct snapshot_scrub scrub; /* the pass, while no job has it */
    uint64_t number;             /* of the pass: a job of an earlier one is ignored when it comes back */
    bool busy;                   /* a CHECK job is out */
    bool suspects;               /* a reader found the file bad: the pass makes no pauses */
    bool failed;                 /* the last pass has failed, so the file counts as damaged until one succeeds */
    uint64_t trusted_until;      /* boot_ms up to which the file counts as just read */
    uint64_t began_at;           /* boot_ms when the pass began */
    uint64_t next_at;            /* boot_ms of the next step */
    uint64_t passes;             /* that found a file whole, in this life */
    uint64_t found;              /* damaged files, in this life, those at its start included */
};

/* How much of the disk the log may take (log/compact.c). */
struct keeping {
    struct log_room room; /* as the log thread last measured it */
    struct log_room seen; /* for status and metrics: the same, or what a later LOOK job has found */
    bool looking;         /* a LOOK job is out */
    bool measured;        /* `room` is known */
    bool measuring;       /* a MEASURE job is out */
    bool failed;          /* the last MEASURE job failed; the next one waits a while */
    bool shrunk;          /* a segment was packed, removed or put back since */
    uint64_t measured_at; /* boot_ms */
    uint64_t written;     /* bytes written to the log since it was measured */
    uint64_t answered_at; /* boot_ms when entries were last refused for want of room */
    uint64_t lacked;      /* bytes of the entry that there was no room for; 0: none, or a later one has fit since */
    bool log_full;        /* the core was told so, and does not campaign */
    raft_term stalled_term;   /* the last term that was seen without a committed entry, */
    uint64_t stalled_at;      /* and boot_ms when it was first seen so */
    uint64_t strands_since;   /* boot_ms since which this leader lets a peer wait; 0: it does not */
    uint32_t steps_down;      /* for that reason, in this life */
    uint64_t handed_at;       /* boot_ms when leadership was last given up (members/give_way.h); 0: never */
    uint64_t identity_missed; /* looks in a row that have left the directory without the file identity */
    char why_unnamed[400];    /* storage_why_unnamed, as of `seen` */
    uint64_t looks;           /* LOOK jobs so far */
    char foreign_files[600];  /* names_describe_foreign, as of the last look that listed the directory */
};

/* Packing the log (replica/log/pack_log.h). */
struct log_packing {
    bool out;     /* a PACK job */
    bool goes_on; /* the last one has left more to do */
    bool unnoted; /* the identity on the disk does not tell of packing yet */
    bool failed;  /* the last try, which was logged */
};

struct snapshots {
    struct replica_snapshots policy;
    struct machine_options machine;
    struct message_snapshot files[SNAPSHOT_FILES_MAX]; /* those that count, the newest first */
    size_t files_count;
    uint64_t stamp_ms;   /* cluster time at the newest */
    uint64_t counted_at; /* boot_ms since when the newest counts */
    uint64_t log_bytes;  /* cache.appended when the newest was frozen */
    uint64_t log_before; /* bytes of the log after the newest when this life began */
    uint64_t work;       /* instructions of all entries in this life */
    uint64_t work_done;  /* of these, those that the newest has made needless */
    struct taking take;
    struct receiving receive;
    struct backup backup;
    struct past_reads past;
    struct keeping keeping;
    struct log_packing packing;
    struct checking check;
    /* Files that the start could not use; 0: none. They go when another snapshot counts. */
    raft_index unused[SNAPSHOT_FILES_MAX];
    raft_index compacted; /* the core knows that the log begins after this entry */
    bool compacting;      /* a COMPACT job is out */
    bool leftovers;       /* an earlier start left files of the log without entries: they are to be given back */
    bool uncompacted;     /* the last COMPACT job failed; another one follows when the volume has been measured */
    raft_index damaged;   /* the index of a file that is damaged; another one is taken as soon as possible */
    size_t jobs;          /* jobs that are out, at both threads */
    uint64_t reads;       /* numbers READ jobs */
    size_t reads_out;     /* of them, for followers */
    uint64_t send_at;     /* with a rate: when the next piece may go (boot_ms * 1000) */
    uint64_t taken, failed, sent, received, fetched;
    char why[SNAPSHOT_WHY_BYTES]; /* of the last failure; empty: the last one succeeded, or its cause has passed */
    raft_index why_fetched;       /* that failure was of the leader's snapshot at this entry; 0: it was not */
};

#endif
