/* replica/repair/fetch.h - a node with a damaged log mends it from its peers.
 *
 * Such a node has no core, so it neither votes nor leads nor acknowledges. It has its links. It asks all peers for the
 * highest entry that it lacks, and takes what the chain proves (storage/repair/mend.h). It answers such questions, too
 * (lend.h), so nodes with different damage heal each other. When nothing is missing, it writes a new log, and starts
 * again.
 *
 * An entry may be nowhere to be had: peers have compacted or replaced it. Or the node cannot know where its log ended.
 * Then it waits for a witness: a voter whose log is at least as up to date (§5.4.1) as this one can have been. Such a log
 * has every entry of this one that is committed, or ever will be. The witness reads its copies of the entries that this
 * node would drop. Its snapshot stands for those that it has compacted, once it has read that file, too. If it
 * has them all, the node notes in its identity how far its log may have gone, and goes on with a shorter log. The core
 * treats that note as its log in elections, until a leader has brought the log that far (raft_restore_owed).
 *
 * If no witness comes, a peer's snapshot may include the entry. Then the node fetches that file (borrow.h).
 *
 * A power failure may have torn the last write of a damaged log, on all nodes alike. A sound log cuts such a frame at
 * once. This node does so only when no witness has come, and all other members have said that they lack the entry.
 *
 * Without an intact copy and without a witness the node waits, and says so. It leaves its log as it is, but fetches and
 * keeps what it lacks below that entry, for an operator who gives up. A peer of version 0.1.0 cannot be asked, so it
 * neither lends nor is a witness.
 */
#ifndef REPLICA_REPAIR_FETCH_H
#define REPLICA_REPAIR_FETCH_H

#include "replica/log/startup.h"
#include "replica/replica.h"

/* For replica_new and replica_start, if recovered->mend is set. */
void mend_restore(struct replica *replica, const struct replica_recovered *recovered);
void mend_start(struct replica *replica);

void mend_turn(struct replica *replica);
uint64_t mend_wake_at(const struct replica *replica);

/* Takes a peer's answer to FETCH. */
void mend_answered(struct replica *replica, node_id from, const struct message *message);

/* Takes a message for the core, which is not there. */
void mend_overheard(struct replica *replica, const struct raft_message *message);

/* Takes back a job OFFER, REWRITE or ADOPT. */
void mend_job_done(struct replica *replica, const struct log_job *job);

/* Says in a sentence what this node's log lacks, for operators; "": nothing. `text` has MEND_TEXT_BYTES. */
void mend_tell(const struct replica *replica, char *text);

/* True if the node waits for an entry because a file snapshot-* or log-* is missing, and not because that entry is damaged. */
bool mend_misses_file(const struct replica *replica);

#endif
