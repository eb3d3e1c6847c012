/* replica/replica_private.h - struct replica, the list of its parts. Private to replica/.
 *
 * Every file may read every part. Only the folder that OWNED_BY names may write it (base/owned_by.h), and that folder
 * defines the part's type, and initializes and frees it.
 */
#ifndef REPLICA_REPLICA_PRIVATE_H
#define REPLICA_REPLICA_PRIVATE_H

#include "base/prng.h"
#include "base/report_sort.h"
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

/* The leadership that this node has reported in its log lines, so that it logs each change once (leadership_log.c). */
struct leadership_log {
    node_id leader;      /* 0: this node knows of no leader. */
    raft_term term;      /* The term of the last known leader. */
    uint64_t none_since; /* The boot_ms since which there is no leader. */
    bool told;           /* A line has said that there is no leader. */
    node_id awaited;     /* The voter that a line has named as delaying this election, or 0. */
    uint64_t changes;    /* The number of terms in which this boot has known a leader. */
};

/* This node's knowledge of another node, grouped by owner. */
struct peer {
    OWNED_BY(shared) struct peer_clock clock;
    OWNED_BY(shared) struct peer_traffic traffic;
    OWNED_BY(shared) struct peer_health health;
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
    bool refuses_dev_token;
    bool may_be_displaced;
    bool limits_clock_jumps;
    bool link_deadlines;
    struct tree_room view_room;
    uint64_t format_room_bytes;
};

enum { EVENT_LABELS = 8, EVENT_LABEL_BYTES = 64 };

/* What this node has reported to a recording, so that it reports each change once (event_log.c). */
struct event_log {
    struct trace_sink sink; /* Without a function, nothing is reported. */
    const char *role;
    raft_term term;
    node_id voted;
    raft_index members, joint; /* The ids of the configurations. */
    struct event_timer {
        raft_time deadline; /* On the core's clock; 0: there is no timer. */
        uint64_t set, due;  /* When it was set and when it fires, on the recording's clock. */
        uint64_t told;      /* What was reported: `due`, 0 for no timer, or UINT64_MAX while a leader resets it. */
    } timer;
    uint64_t service; /* Changes whenever the machine's info does. */
    uint64_t taken, installed;
    raft_index last, commit, applied;
    uint64_t progress_due; /* The time before which these three are not reported again. */
    raft_index seen;       /* The end of the log after the previous step. */
    struct event_label {
        raft_index index;
        char text[EVENT_LABEL_BYTES];
        char detail[EVENT_LABEL_BYTES]; /* The voters of a configuration, or the session and seq of a command. */
    } labels[EVENT_LABELS];             /* The last entries, each at its index modulo EVENT_LABELS. */
    struct event_tally {
        uint64_t second, count; /* The reports of one sort in the latest second that had any. */
        raft_index untold;      /* The last entry whose omitted reports the recording has not heard of, or 0. */
    } tallies[REPORT_SORTS];
};

struct replica {
    OWNED_BY(top) struct replica_env env;
    OWNED_BY(top) struct replica_config config;
    OWNED_BY(top) struct leadership_log leadership;
    OWNED_BY(top) struct event_log event_log;

    OWNED_BY(shared) struct replica_time now;
    OWNED_BY(shared) struct prng prng;
    OWNED_BY(shared) struct cluster_clock clock;
    OWNED_BY(shared) struct request_table requests;
    OWNED_BY(shared) struct kept_answers answers;
    OWNED_BY(shared) struct shutdown_state shutdown;
    OWNED_BY(shared) struct configurations configurations;
    OWNED_BY(shared) struct digests digests;
    OWNED_BY(shared) struct gate gate;
    OWNED_BY(shared) struct health health;
    OWNED_BY(shared) struct spare_memory spares;
    OWNED_BY(shared) struct recorder *OWNED_BY(shared) recorder;
    OWNED_BY(shared) struct spans *OWNED_BY(shared) spans; /* NULL: this node does not trace. */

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
    OWNED_BY(state) struct sealing sealing;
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

/* True if clients follow live queries or watches at this node. */
static inline bool replica_has_streams(const struct replica *replica)
{
    return replica->streams.watches > 0 || replica->live.followers > 0;
}

#endif
