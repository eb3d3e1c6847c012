/* tools/sim/cores/core_node.h - one real core, its log as terms, and a model of its disk: worlds of cores consist of these.
 *
 * A write of the core goes into the log at once, and onto the disk when its world says so; a crash leaves what is on
 * the disk. A log may begin after a snapshot (§7). The terms of the snapshot's entries are kept all the same: they
 * stand for the state. Nodes are numbered from 0; node i has the id i + 1. The members are the world's to read; the
 * functions here change them.
 */
#ifndef TOOLS_SIM_CORES_CORE_NODE_H
#define TOOLS_SIM_CORES_CORE_NODE_H

#include "raft/raft.h"
#include "tools/sim/cores/core_configurations.h"

enum { CORE_NODES_MAX = 7, CORE_LOG_MAX = 1 << 16 }; /* entries are numbered up to CORE_LOG_MAX - 1 */

/* What a node finds after its disk has lost the end of its log; from the least serious to the most. */
enum core_loss {
    CORE_LOSS_NONE,
    CORE_LOSS_KNOWN_END,   /* evidence of the loss, and of where the log ended */
    CORE_LOSS_UNKNOWN_END, /* evidence of the loss alone */
    CORE_LOSS_SILENT
};

struct core_node {
    struct raft *raft;            /* NULL: down */
    struct core_members *members; /* its world's */
    struct raft_effects effects;
    /* Of the entries, by index, as the core has them; up to base, of those that the snapshot includes */
    raft_term *terms;
    raft_index base;
    raft_index last;
    raft_term *disk_terms; /* the durable ones */
    raft_index disk_base;
    raft_index disk_last;
    raft_index disk_snapshot; /* the last that the newest snapshot here includes: disk_base or more */
    raft_term disk_term;
    node_id disk_vote;
    uint64_t persisted; /* the last write that the core was told of */
    uint32_t election_timeout_ms;
    bool starts_unconfirmed; /* raft_restore_unconfirmed, with the next two */
    raft_term owed_term;
    raft_index owed_index;
    enum core_loss worst_loss;
    raft_index lost_up_to; /* the highest index that this disk has ever lost */
};

/* A write on its way to the disk. */
struct core_write {
    struct raft_write write;
    raft_term *terms; /* of write.first..write.last, or of 1..write.base_index; owned: mem_free */
};

/* A snapshot that some node made: the terms of the entries 1..index, with which they stand for its state. */
struct core_snapshot {
    raft_index index;
    raft_term *terms; /* by index; owned: mem_free */
};

/* An empty log on an empty disk, down. */
void core_node_init(struct core_node *node, struct core_members *members);
void core_node_close(struct core_node *node);

/* Makes a core from the durable state, and starts it; entries up to `committed`, or those that the snapshot includes,
 * are known to be committed. */
void core_node_start(struct core_node *node, const struct raft_options *options, raft_time now,
                     raft_index committed);

/* The core is gone, and with it what is not durable. */
void core_node_crash(struct core_node *node);

/* The disk of a node that is down loses up to `count` entries at the end of its log; never entry 1, nor a snapshot's. */
void core_node_lose(struct core_node *node, uint64_t count, enum core_loss loss);

/* Takes the write that the last step asked for into the log; false if it asked for none. `snapshot`: that of
 * SNAPSHOT_READY, if that was the event; else NULL. */
bool core_node_take_write(struct core_node *node, const struct core_snapshot *snapshot, struct core_write *out);

/* The write is on the disk. The core is not told yet. */
void core_node_written(struct core_node *node, const struct core_write *done);

/* Notes a snapshot up to `index`, an entry that is committed and durable here. Cuts the log's beginning to after
 * `base`, at most `index`, on the disk as well. The core is still to be told. */
void core_node_compact(struct core_node *node, raft_index index, raft_index base);

/* Returns a snapshot of the node's entries up to `index`. */
struct core_snapshot core_node_snapshot(const struct core_node *node, raft_index index);

/* The terms of the entries that `append` carries, all above the base, as runs; if `runs_max` runs are too few,
 * append->last_index is lowered. Returns how many. */
size_t core_node_runs(const struct core_node *node, struct raft_append_entries *append, struct raft_run *runs,
                      size_t runs_max);

#endif
