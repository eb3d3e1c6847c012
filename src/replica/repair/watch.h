/* replica/repair/watch.h - a running node scrubs its log, and reacts to damage that any job finds in it.
 *
 * The scrub reads all entries again, from the last one down, at replica_options.log_scrub_rate. A pass counts as at
 * least SCRUB_PASS_BYTES, and the first one waits that long, because the start has read everything. After a pass the
 * scrub pauses at least nine times as long as the pass took, so that a long log does not keep an idle node awake.
 *
 * A failed read for a client (replica/snapshot/past.c) proves no damage: the file may have been packed or reused
 * meanwhile. So the log thread reads the last such entry again, at most once a second, even if the scrub is off.
 *
 * A node that finds damage shuts down and restarts within its process (env.again), and the start repairs the log
 * (replica/repair/repair.h). The only voter of a cluster has no peer to repair from. If its scrub or packing finds
 * damage, it keeps running and takes a snapshot, so that no start needs the damaged entry.
 *
 * An operator may remove sealed files of the log on all nodes at once. So a node that misses such files keeps running,
 * takes a snapshot, and compacts its log past them. If a peer has asked for their entries, it restarts after that
 * snapshot. A stopping node looks once more, and tries to take the snapshot too (replica/snapshot/policy.c).
 */
#ifndef REPLICA_REPAIR_WATCH_H
#define REPLICA_REPAIR_WATCH_H

#include "replica/replica.h"

enum { SCRUB_PASS_BYTES = 600 * 1024 * 1024 };

/* Scrubs, and clears the identity's record of a lost log tail once the log has that tail again. */
void repair_watch_turn(struct replica *replica);
uint64_t repair_watch_wake_at(const struct replica *replica);

/* The scrub's READ_BACK job has returned. */
void repair_scrubbed(struct replica *replica, const struct log_job *job);

/* True if a job of the log has failed because it has read damage. Then the node has reacted to it. */
bool repair_found_damage(struct replica *replica, const struct log_job *job);

/* Files with entries up to `up_to` are gone (storage/repair/removed.h): makes a snapshot of them due. 0: none is gone. */
void repair_cover_removed(struct replica *replica, raft_index up_to);

/* Returns that entry until a snapshot includes it, or the files are back; else 0. */
raft_index repair_uncovered(const struct replica *replica);

/* Shuts the node down, and restarts it within its process. */
void repair_restart(struct replica *replica);

#endif
