/* replica/replica_private.h - struct replica: data alone, which every file of replica/ may read.
 *
 * Each folder describes its part in its data.h. Functions are in the headers of the files that define them. Private to
 * replica/.
 */
#ifndef REPLICA_REPLICA_PRIVATE_H
#define REPLICA_REPLICA_PRIVATE_H

#include "base/prng.h"
#include "machine/apply/access.h"
#include "machine/catalog.h"
#include "replica/disk_space/disk_space.h"
#include "replica/log/compact.h"
#include "replica/log/pack_log.h"
#include "replica/members/data.h"
#include "replica/repair/data.h"
#include "replica/replica.h"
#include "replica/requests/data.h"
#include "replica/shared/gate.h"
#include "replica/shared/log_cache.h"
#include "replica/snapshot/data.h"
#include "replica/state/data.h"

enum {
    MACHINE_JOBS_MAX = 2,          /* at the machine at once: entries that gather meanwhile are the next batch */
    APPLY_BYTES_MAX = 1024 * 1024, /* of entries in one job, unless one is larger */
    APPLY_ENTRIES_MAX = 4096,      /* in one job */
    READ_BYTES_MAX = 1024 * 1024,  /* of entries that are read from the disk at once */
    SCAN_MS = 50,                  /* between two looks at the requests' deadlines */
    MARK_MS = 5,                   /* after so long without a write the end of the log is marked */
    UNCOMMITTED_MAX = 131072, /* entries; a power of two: proposals are found by index in a ring of this size */
    LONG_QUERIES_MAX = 256,   /* that wait for a reader with a view; others wait among the reads */
    OWN_REQUESTS_MAX = 2,     /* begun by this node itself in a turn: joining.c and moved.c begin one each */
    PROTOCOL = 1
};

/* A connection with another member (links/link.c). */
struct link {
    struct replica *replica;
    void *context;
    node_id peer; /* 0: incoming, and no HELLO yet */
    bool outgoing;
    bool bulk;   /* pieces of snapshots alone go here */
    bool agreed; /* both have said HELLO, and agree */
    bool marked; /* the byte that begins a connection has come, or gone out */
    bool closing;
    raft_index committed; /* the last committed entry that its HELLO named; 0: none */
    struct link *next;
};

/* This node's knowledge of another node. */
struct peer {
    struct identity_member member; /* id 0: this place is free */
    uint8_t roles;                 /* enum member_role, in the configuration in force; 0: none */
    bool stranger;                 /* it says that it is a member in a newer configuration than this node knows */
    bool dialled;                  /* a link to it is wanted */
    bool parked;                   /* it said so last */
    struct message_disk disk;      /* as it said last to this leader (disk_space/disk_space.h) */
    uint64_t lost_until;           /* boot_ms until which it counts as a node without a state, for it said so */
    uint64_t spared_until; /* boot_ms until which it may be parked, because this leader let it take another state */
    /* before it may park, a snapshot must come about that includes this entry; 0: it has not asked */
    raft_index spare_index;
    uint64_t spare_failed; /* how many snapshots had failed here when it asked */
    uint64_t unsaid_since; /* boot_ms since when it has yet to say whether it is parked; 0: it has said it */
    uint64_t heard_at;     /* boot_ms of its last message; or since when this node looks for it */
    uint64_t received_at;  /* boot_ms of the last message of its core, for the recorder; 0: none came */
    uint64_t sent_at;      /* boot_ms of the last one of this core to it; 0: none went */
    struct life life;      /* the newest known start of its directory; number 0: none is known */
    bool life_answers; /* the node of that start answered at the member's address; else it only came in its name */
    raft_index held;   /* the last committed entry that it acknowledged to this node as leader */
    raft_term held_term;              /* of that entry; 0: unknown */
    struct link *out;                 /* this node's link to it, on which messages can go; NULL: none */
    uint8_t formation;                /* how far it is with forming the cluster, as it said last */
    uint64_t set_hash;                /* the cluster id of the set that it has pinned */
    bool heard;                       /* its HELLO has come */
    uint64_t fingerprint;             /* of its runtime; 0: not heard yet */
    uint64_t runtime, runtime_newest; /* as its HELLO said */
    uint64_t lua_bytes;               /* as its HELLO said */
    uint64_t state_bytes;             /* likewise */
    struct entry_part starved;        /* likewise */
    bool ending;                      /* it was told to end, and will not lead */
    int64_t wall_offset;              /* its wall clock less this node's boot clock, in ms, when it last spoke */
    bool wall_known;
    bool mends; /* it knows FETCH */
    enum fetch_state fetch;
    bool reading;        /* entries for it are being read from the disk */
    bool append_blocked; /* the core waits for SENT of `blocked_append`, which could not be sent yet */
    struct raft_message blocked_append;
    char complaint[256]; /* the last refusal on a link with it, so that it is logged once */
    /* The peer's digests, as this leader knows them (state/digest_agreement.c) */
    raft_index answered; /* the index at which it has the digest `answer` */
    struct hash128 answer;
    /* a snapshot of it waits until a majority has one digest at this index; 0: none waits */
    raft_index digest_request;
    bool digest_request_known; /* a majority has one, `wants_digest` */
    struct hash128 wants_digest;
    bool differs; /* its state is not the majority's, and that was logged */
    struct snapshot_sender send;
};

/* An entry SKIP that is not applied yet (log/skip.c). */
struct skip {
    raft_index at;    /* its own index */
    raft_index names; /* the entry that shall be skipped */
    uint64_t part;    /* of that entry; 0: all of it */
    bool told;        /* the machine has heard of it */
};

/* The leadership that this node's log lines have reported (leadership_log.c). */
struct leadership {
    node_id leader;      /* 0: this node knows of no leader */
    uint64_t none_since; /* boot_ms since when there is no leader */
    raft_term term;
    bool told;        /* the log says that there is no leader */
    uint64_t changes; /* terms in which it has known a leader, in this life */
};

/* Where the log ended at some time. */
struct earlier_end {
    raft_index index;
    uint64_t appended; /* cache.appended then */
    uint64_t at;       /* boot_ms */
};

/* Messages of the core (log/core_step.h). */
struct outbox {
    struct raft_message *list;
    size_t count, capacity;
};

/* The decisions of the simulator (steer.h). All is 0 on a real node. */
struct steering {
    uint32_t timeouts_late_ms;
    bool paced;
    uint64_t steps; /* of migrations that a paced replica may still propose */
};

struct replica {
    struct replica_env env;
    struct raft *raft;                     /* NULL while the cluster forms */
    void (*told)(struct replica *replica); /* after each step of the core: log/core_step.h */
    struct raft_options raft_options;
    struct raft_effects effects;
    struct identity identity;
    struct buffer set; /* the formation entry's payload */
    /* The index of a snapshot from before this cluster was formed, which nodes that join cannot use; 0: no such
     * snapshot */
    raft_index restored_at;
    raft_index committed_at; /* the commit index that an earlier life noted; 0: none */
    raft_index formed_at; /* the index of the formation entry: 1, or the one after the snapshot that was restored */
    raft_term formed_in;  /* the term of the formation entry */
    struct buffer bundles;
    uint32_t bundles_count;
    struct buffer given;      /* replica_options.given, until it was looked at (state/given_modules.c) */
    uint32_t identity_saving; /* writes of the identity that are out */
    bool formation_writing;
    /* The log, or the snapshot, is of another cluster than the identity says */
    bool set_differs;
    bool told_pinned;
    bool told_formed;
    const struct message *incoming; /* the message that the core is being given; NULL: none */
    uint64_t fingerprint;
    struct running running;
    struct replica_time now;
    struct prng prng;
    struct link *links;
    struct replica_self self;
    struct peer peers[REPLICA_PEERS_MAX]; /* a peer keeps its place; those of identity.members come first */
    size_t peers_count;                   /* places in use, with gaps */
    struct leadership leadership;
    struct configurations configurations;
    struct membership_state membership;
    struct membership_change change;
    struct member_observer observer;
    struct handover handover;
    struct recorder *recorder;
    struct steering steering;

    /* the log */
    struct cache cache;
    raft_index last_index;
    uint64_t last_chain;
    struct chains chains;
    struct log_job *write_out; /* the write that is out */
    uint64_t write_since;
    bool hang_reported;
    struct log_job *write_next;  /* offered to the thread, which may have begun it; only while one is out */
    struct log_job *queue_first; /* writes that wait for those */
    struct log_job *queue_last;
    size_t backlog_bytes;               /* of records that are not written yet */
    struct earlier_end unapplied_since; /* a leader counts from here what waits to be applied */
    uint64_t persisted;                 /* the number of the last write that is durable */
    raft_index persisted_index;         /* the last entry that can be read from the disk */
    uint64_t written_at;                /* boot_ms of the last write; 0: the end of the log is marked */
    bool marking;
    raft_index noted;       /* the commit index in the file of log/committed.h */
    uint64_t noted_at;      /* boot_ms when it was written there */
    uint64_t idle_since;    /* boot_ms of the last write that a mark follows */
    bool distrusts_log_end; /* as in the options */
    size_t log_jobs;        /* jobs of the log that are out */
    struct spares spare_log_jobs;
    struct outbox outbox; /* until the end of the turn */
    struct outbox held;   /* until a write is durable */
    struct buffer frame;
    struct raft_run *runs; /* the terms of the message being taken */
    size_t runs_capacity;
    struct disk_space disk_space;
    struct compaction compaction;
    struct log_packing packing;
    struct log_repair repair;
    struct repair_server repair_server;
    struct log_scrub log_scrub;
    struct removed_files removed_files;

    /* the machine */
    struct gate gate;
    struct spares spare_machine_jobs;
    raft_index apply_next;    /* the next entry that the machine will be given */
    size_t apply_entries_max; /* in one job; lower while entries have large answers */
    /* boot_ms since which committed entries wait to be given to the machine; 0: none do */
    uint64_t apply_behind_since;
    raft_index applied;
    size_t apply_jobs; /* jobs of entries that are out */
    struct catching_up catching_up;
    bool query_out;     /* a job of queries is out: at most one, so that entries get their turn */
    bool apply_reading; /* entries for the machine are being read from the disk */
    struct machine_status machine;
    struct catalog *catalog;
    struct access *access;
    uint64_t access_version; /* how often it was replaced, or the catalog: that says which role a name needs */
    struct token_expiry expiry;
    bool tokens_unseen;             /* it has joined with an empty log, and has not caught up with a leader since */
    bool needs_no_token;            /* as in replica_options */
    uint64_t secret[2];             /* as in replica_options */
    raft_index last_token;          /* the log has no entry TOKEN after it */
    raft_index last_token_at_start; /* of the entries that the log had or owed then, and has */
    raft_index last_code;           /* a leader's log has no entry after it that may change the code in force */
    struct buffer info;
    bool delay_campaign;        /* the core campaigns only when no other node does */
    raft_term bundles_proposed; /* the term in which the founding services were proposed last */
    bool bundles_dropped;       /* their file is removed, or will be */
    raft_index migrate_index;   /* of the step of a migration that was proposed last */
    raft_term migrate_term;     /* the term of that entry */
    raft_index due_index;       /* of the entry DUE that was proposed last */
    raft_term due_term;         /* the term of that entry */
    uint64_t due_at;            /* boot_ms at which the next one may be wanted; UINT64_MAX: none */

    /* cluster time */
    uint64_t stamp;          /* the last time that was given or seen, in ms */
    uint64_t stamp_at;       /* boot_ms when that was; or when this node started */
    uint64_t slewed_at;      /* boot_ms up to which elapsed time was used to come nearer to the wall clocks */
    bool limits_clock_jumps; /* as in replica_options */
    bool jump_held;          /* until clock_decide_held_jump */

    /* requests */
    struct pending *requests;
    uint32_t requests_capacity;
    uint32_t requests_free;
    uint32_t generation; /* at which tokens begin: another one in each life, so that late answers fit no request */
    size_t requests_count;
    size_t requests_bytes;
    size_t requests_bytes_max;
    uint32_t *by_index; /* slot + 1 by index modulo UNCOMMITTED_MAX */
    size_t proposed_count;
    raft_term applied_term; /* of the last applied entry: no request of an older term waits */
    struct answers answers;
    uint64_t *waiting; /* tokens of requests that wait to be routed again */
    size_t waiting_count, waiting_capacity;
    uint64_t
        undecided; /* token of the oldest request that waits until the leader knows its right (requests/access.h) */
    uint64_t deferred;        /* token of the oldest change of tokens or code that waits behind such a request */
    uint64_t requests_number; /* of the last request that came */
    struct ways ways;
    bool route_again;                 /* they are routed in this turn */
    uint64_t asked[OWN_REQUESTS_MAX]; /* tokens of this node's own requests, which are yet to be routed */
    size_t asked_count;
    struct proposal *batch;
    size_t batch_count, batch_capacity;
    uint32_t batch_kinds; /* a bit for each kind of entry that the batch has */
    struct buffer batch_bytes;
    struct read_wait *reads; /* the oldest first */
    size_t reads_count, reads_capacity;
    uint64_t read_id;
    bool reads_new, leases_new; /* there are reads for which the core has not been asked: by a round, by lease */
    uint64_t ask_id;            /* the number of the last question to a leader */
    bool asks_new, asks_strict; /* the leader has to be asked; a lease will not do for all of them */
    struct read_ask *asks;      /* questions of followers, the oldest first */
    size_t asks_count, asks_capacity;
    uint64_t next_scan; /* boot_ms of the next look at the deadlines */
    bool stopping;      /* this node ends: it takes no more requests */
    bool ended;         /* it has answered everything, and takes nothing more */

    struct leasing leasing;
    struct living living;
    struct streams streams;

    struct views views;
    struct diverging diverging;
    struct comparing comparing;
    struct scrubbing scrubbing;
    struct rebuilding rebuilding;
    struct skip *skips; /* by index */
    size_t skips_count, skips_capacity;
    bool skip_out;   /* a SKIP job is out */
    bool skip_asked; /* a request for one waits until all who answer have said whether they are parked */
    struct events *events;
    struct digests digests;
    struct snapshots snapshots;
};

#endif
