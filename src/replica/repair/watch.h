/* replica/repair/watch.h - a running node watches its log: it scrubs it, and reacts to damage that any read or cut finds.
 *
 * The scrub reads all entries again, from the last one down, at replica_options.log_scrub_rate. A pass counts as at
 * least SCRUB_PASS_BYTES, and the first one waits that long, because the start has read everything. After a pass the scrub
 * rests at least nine times as long as that took, so that a long log does not keep an idle node awake.
 *
 * A reader of the past (replica/snapshot/past.c) proves no damage: its file may have been packed or reused under it. So it
 * names the entry in snapshots.past.unreadable, and the log thread reads that as a step of the scrub would, also if the scrub is
 * off. At most one such read goes out in a second, of the entry that was named last.
 *
 * A node that finds damage ends as if it was told to, and starts again within its process (env.again). The start repairs
 * the log (replica/repair/repair.h).
 *
 * The state of a cluster's only voter may be the last copy of a damaged entry's effect. So such a node goes on when its
 * scrub or the packing of a segment finds damage, and takes a snapshot. Then no start needs that entry.
 *
 * Somebody may remove sealed files of the log, and on all nodes at once. So every node goes on then, takes a snapshot, and
 * compacts its log past them. If it has failed to read them for a peer, it starts again, but waits for that snapshot first.
 * A node that is told to end looks once more, and tries to take that snapshot, too (replica/snapshot/policy.c).
 */
#ifndef REPLICA_REPAIR_WATCH_H
#define REPLICA_REPAIR_WATCH_H

#include "replica/replica.h"

enum { SCRUB_PASS_BYTES = 600 * 1024 * 1024 };

/* Scrubs, and takes the note of what is owed out of the identity when the log has come that far. */
void repair_watch_turn(struct replica *replica);
uint64_t repair_watch_wake_at(const struct replica *replica);

/* Takes back the scrub's job READ_BACK. */
void repair_scrubbed(struct replica *replica, const struct log_job *job);

/* True if a job of the log has failed because it has read damage. Then the node has reacted to it. */
bool repair_found_damage(struct replica *replica, const struct log_job *job);

/* Files with entries up to `up_to` are gone (storage/repair/removed.h): makes a snapshot of them due. 0: none is gone. */
void repair_cover_removed(struct replica *replica, raft_index up_to);

/* Returns that entry until a snapshot includes it, or the files are back; else 0. */
raft_index repair_uncovered(const struct replica *replica);

void repair_restart(struct replica *replica);

#endif
