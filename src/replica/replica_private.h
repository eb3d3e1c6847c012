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
#include "replica/links/data.h"
#include "replica/log/compact.h"
#include "replica/log/data.h"
#include "replica/log/pack_log.h"
#include "replica/members/data.h"
#include "replica/repair/data.h"
#include "replica/replica.h"
#include "replica/requests/data.h"
#include "replica/shared/data.h"
#include "replica/shared/gate.h"
#include "replica/shared/log_cache.h"
#include "replica/snapshot/data.h"
#include "replica/state/data.h"

enum {
    MACHINE_JOBS_MAX = 2,          /* at the machine at once: entries that gather meanwhile are the next batch */
    APPLY_BYTES_MAX = 1024 * 1024, /* of entries in one job, unless one is larger */
    APPLY_ENTRIES_MAX = 4096,      /* in one job */
    SCAN_MS = 50,                  /* between two looks at the requests' deadlines */
    LONG_QUERIES_MAX = 256,        /* that wait for a reader with a view; others wait among the reads */
};

/* The leadership that this node's log lines have reported (leadership_log.c). */
struct leadership_log {
    node_id leader;      /* 0: this node knows of no leader */
    uint64_t none_since; /* boot_ms since when there is no leader */
    raft_term term;
    bool told;        /* the log says that there is no leader */
    uint64_t changes; /* terms in which it has known a leader, in this life */
};

/* The decisions of the simulator (steer.h). All is 0 on a real node. */
struct steering {
    uint32_t timeouts_late_ms;
    bool paced;
    uint64_t steps; /* of migrations that a paced replica may still propose */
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
    raft_index held;     /* The last committed entry that the peer has acknowledged to this node as leader. */
    raft_term held_term; /* The term of that entry, or 0 if it is unknown. */
};

/* What a leader knows of a peer's state (state/digest_agreement.c). */
struct peer_digests {
    bool parked;           /* Its last answer said that it is parked. */
    uint64_t unsaid_since; /* The boot_ms since which it has yet to say whether it is parked, or 0. */
    raft_index answered;   /* The index at which its state has the digest `answer`. */
    struct hash128 answer;
    raft_index request; /* A snapshot of the peer waits for the majority's digest at this index. 0: none waits. */
    bool request_known; /* The majority's digest there is known: `request_digest`. */
    struct hash128 request_digest;
    bool differs; /* Its state is not the majority's, and that was logged. */
};

/* A peer that wants to replace its state with this leader's (state/rebuild.c). */
struct peer_rebuild {
    uint64_t lost_until;    /* The boot_ms until which it counts as having no state, because it said so. */
    uint64_t spared_until;  /* The boot_ms until which it may be parked with this leader's permission. */
    raft_index spare_index; /* Before it may park, a snapshot must include this entry. 0: it has not asked. */
    uint64_t spare_failed;  /* The number of snapshots that had failed here when it asked. */
};

/* This node's knowledge of another node, grouped by subject. */
struct peer {
    struct identity_member member; /* id 0: this slot is free */
    struct peer_membership membership;
    struct peer_directory directory;
    struct peer_contact contact;
    struct peer_hello hello;
    struct peer_clock clock;
    struct peer_traffic traffic;
    struct peer_replication replication;
    struct peer_digests digests;
    struct peer_rebuild rebuild;
    struct message_disk disk; /* as it said last to this leader (disk_space/disk_space.h) */
    enum fetch_state fetch;
    struct snapshot_sender send;
};

/* The known nodes, including this one. A peer keeps its slot, and the founding members have the first slots. */
struct peer_table {
    struct peer list[REPLICA_PEERS_MAX];
    size_t count; /* Slots from here on were never used. Those before may be free. */
};

/* Settings that never change after replica_new. struct replica_options describes them. */
struct replica_config {
    uint64_t fingerprint;
    struct replica_self self;
    uint64_t secret[2];
    bool needs_no_token;
    bool distrusts_log_end;
    bool limits_clock_jumps;
};

struct replica {
    /* The files outside the folders */
    struct replica_env env;
    struct replica_config config;
    struct leadership_log leadership;
    struct steering steering;

    /* shared/ */
    struct replica_time now;
    struct prng prng;
    struct cluster_clock clock;
    struct request_table requests;
    struct kept_answers answers;
    struct shutdown_state shutdown;
    struct peer_table peers;
    struct gate gate;
    struct spare_memory spares;
    struct recorder *recorder;

    /* log/ */
    struct raft_core core;
    struct identity identity;
    struct log_writer log;
    struct log_notes notes;
    struct proposal_batch proposals;
    struct skip_list skips;

    /* state/ */
    struct applier applier;
    struct machine_status machine;
    struct initial_code initial_code;
    struct runtime_state runtime;
    struct view_pool views;
    struct digests digests;
    struct divergence divergence;
    struct state_comparison comparison;
    struct memory_scrubber scrubber;
    struct rebuild_state rebuild;

    /* requests/ */
    struct read_queue reads;
    struct lease_state lease;
    struct leader_route route;
    struct access_control access_control;
    struct live_queries live;
    struct streams streams;

    /* links/ */
    struct link_table links;
    struct cluster_formation formation;

    /* Members, snapshots and repair */
    struct configurations configurations;
    struct membership_state membership;
    struct membership_change change;
    struct member_observer observer;
    struct handover handover;
    struct disk_space disk_space;
    struct compaction compaction;
    struct log_packing packing;
    struct log_repair repair;
    struct repair_server repair_server;
    struct log_scrub log_scrub;
    struct removed_files removed_files;
    struct snapshots snapshots;
};

#endif
