/* replica/repair/repair.h - a node with a damaged log repairs it from its peers. Its status calls that "mending".
 *
 * Such a node has links but no core. It asks all peers for the highest entry that it lacks, and accepts the entries that
 * the hash chain proves (storage/repair/mend.h). It serves the same questions, so nodes with different damage repair each
 * other. Then it writes a new log, and restarts:
 *
 *  - Nothing is missing, and the end of the log is known: at once. The node has lost nothing.
 *  - Nothing is missing, but the end is unknown: once any voter with a core has answered. Until then an operator can put
 *    files back.
 *  - An entry is missing, because peers have compacted or replaced it: once a voter has answered whose log is at least as
 *    up to date (§5.4.1) as the end. That log has every entry up to the end that can be committed.
 *  - An entry is missing, and every other voter has a core and a log without it: once the repair has stopped making
 *    progress, unless the node would drop an entry that it knows to be committed.
 *
 * In the second and third case, the voter first reads its copies of the entries that this node would drop, or its snapshot
 * for those that it has compacted. In all but the first, the node records in its identity how far its log may have reached,
 * and elections allow for that lost tail until a leader has caught the node up (raft_restore_unconfirmed).
 *
 * There may be no such voter, and so no leader. A snapshot holds only committed entries, so any peer may send one. A
 * peer offers its file in each answer about an entry that the file includes, and the node accepts after it has needed
 * the same entry for two election timeouts. It builds a state from the file to check it, stores the peer's term,
 * publishes the file, and restarts. The term comes first, because a leader of an earlier term may lack entries of the
 * snapshot. The start keeps the entries that follow the snapshot (Figure 13), so the node gives up none that can be
 * committed. If its later entries do not follow, it repairs again, from the snapshot on.
 *
 * Otherwise the node waits, and says so. It leaves its log unchanged, but fetches and keeps what it lacks below that
 * entry, for an operator who gives up.
 */
#ifndef REPLICA_REPAIR_REPAIR_H
#define REPLICA_REPAIR_REPAIR_H

#include "replica/log/startup.h"
#include "replica/replica.h"

/* Takes over the damaged log, if options->recovered has one. */
void repair_init(struct replica *replica, const struct replica_options *options);
void repair_free(struct replica *replica);
void repair_check_invariants(const struct replica *replica);

/* For replica_start, if the log is damaged. */
void repair_start(struct replica *replica);
void repair_turn(struct replica *replica);
uint64_t repair_wake_at(const struct replica *replica);

/* Takes a peer's answer to FETCH. */
void repair_answered(struct replica *replica, node_id from, const struct message *message);
/* An OFFER, REWRITE or ADOPT job has returned. */
void repair_job_done(struct replica *replica, const struct log_job *job);
/* Runs those jobs and READ_BACK on the log thread. `storage` is NULL if the job has a damaged log. */
void repair_job_run(struct log_job *job, struct storage *storage, struct disk *disk);

/* Takes a peer's FETCH. It is dropped if too many are being answered: the peer asks again. */
void repair_serve(struct replica *replica, node_id from, const struct message_fetch *question);
/* The READ_BACK job for a peer has returned: sends the answer. */
void repair_serve_done(struct replica *replica, const struct log_job *job);

/* Writes a sentence for operators about what the log lacks, or "". `text` has REPAIR_TEXT_BYTES. */
void repair_describe(const struct replica *replica, char *text);
/* True if the node needs an entry because a file snapshot-* or log-* is missing, and not because the entry is damaged. */
bool repair_misses_file(const struct replica *replica);
/* Returns the peer whose snapshot is being fetched or checked; 0: none. */
node_id repair_snapshot_source(const struct replica *replica);

#endif
