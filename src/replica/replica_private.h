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
#include "replica/reads/data.h"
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

/* This node's knowledge of another node, grouped by owner. */
struct peer {
    OWNED_BY(shared) struct peer_clock clock;
    OWNED_BY(shared) struct peer_traffic traffic;
    OWNED_BY(disk_space) struct message_disk disk; /* as it said last to this leader (disk_space/disk_space.h) */
    OWNED_BY(log) struct peer_replication replication;
    OWNED_BY(snapshot) struct snapshot_sender send;
    OWNED_BY(members) struct identity_member member; /* id 0: this slot is free */
    OWNED_BY(members) struct peer_membership membership;
    OWNED_BY(members) struct peer_directory directory;
    OWNED_BY(repair) enum fetch_state fetch;
    OWNED_BY(state) struct peer_digests digests;
    OWNED_BY(state) struct peer_rebuild rebuild;
    OWNED_BY(links) struct peer_contact contact;
    OWNED_BY(links) struct peer_hello hello;
};

/* The known nodes, including this one. A peer keeps its slot, and the founding members have the first slots. */
struct peer_table {
    struct peer list[REPLICA_PEERS_MAX];
    OWNED_BY(members) size_t count; /* Slots from here on were never used. Those before may be free. */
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
    OWNED_BY(top) struct replica_env env;
    OWNED_BY(top) struct replica_config config;
    OWNED_BY(top) struct leadership_log leadership;

    OWNED_BY(shared) struct replica_time now;
    OWNED_BY(shared) struct prng prng;
    OWNED_BY(shared) struct cluster_clock clock;
    OWNED_BY(shared) struct request_table requests;
    OWNED_BY(shared) struct kept_answers answers;
    OWNED_BY(shared) struct shutdown_state shutdown;
    OWNED_BY(shared) struct configurations configurations;
    OWNED_BY(shared) struct digests digests;
    OWNED_BY(shared) struct gate gate;
    OWNED_BY(shared) struct spare_memory spares;
    OWNED_BY(shared) struct recorder *OWNED_BY(shared) recorder;

    OWNED_BY(disk_space) struct disk_space disk_space;

    OWNED_BY(log) struct raft_core core;
    OWNED_BY(log) struct identity identity;
    OWNED_BY(log) struct log_writer log;
    OWNED_BY(log) struct log_notes notes;
    OWNED_BY(log) struct proposal_batch proposals;
    OWNED_BY(log) struct skip_list skips;
    OWNED_BY(log) struct compaction compaction;
    OWNED_BY(log) struct log_packing packing;
    OWNED_BY(log) struct steering steering;

    OWNED_BY(reads) struct read_queue reads;
    OWNED_BY(reads) struct lease_state lease;

    OWNED_BY(snapshot) struct snapshots snapshots;

    OWNED_BY(members) struct membership_state membership;
    OWNED_BY(members) struct membership_change change;
    OWNED_BY(members) struct member_observer observer;
    OWNED_BY(members) struct handover handover;

    OWNED_BY(repair) struct log_repair repair;
    OWNED_BY(repair) struct repair_server repair_server;
    OWNED_BY(repair) struct log_scrub log_scrub;
    OWNED_BY(repair) struct removed_files removed_files;

    OWNED_BY(state) struct applier applier;
    OWNED_BY(state) struct machine_status machine;
    OWNED_BY(state) struct initial_code initial_code;
    OWNED_BY(state) struct runtime_state runtime;
    OWNED_BY(state) struct view_pool views;
    OWNED_BY(state) struct digest_agreement agreement;
    OWNED_BY(state) struct divergence divergence;
    OWNED_BY(state) struct state_comparison comparison;
    OWNED_BY(state) struct memory_scrubber scrubber;
    OWNED_BY(state) struct rebuild_state rebuild;

    OWNED_BY(requests) struct leader_route route;
    OWNED_BY(requests) struct access_control access_control;
    OWNED_BY(requests) struct live_queries live;
    OWNED_BY(requests) struct streams streams;

    OWNED_BY(links) struct link_table links;
    OWNED_BY(links) struct cluster_formation formation;

    struct peer_table peers; /* The fields of a peer have their own owners. */
};

#endif
