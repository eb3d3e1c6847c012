/* replica/log/compact.h - what of the log stays behind a snapshot: for followers that lag, and as the disk has room.
 *
 * Private to replica/. compact_measure and compact_look run on the log thread, the others on the replica's. Bytes are those
 * on disk.
 */
#ifndef REPLICA_LOG_COMPACT_H
#define REPLICA_LOG_COMPACT_H

#include "replica/jobs.h"

struct replica;

/* Runs a LOG_JOB_MEASURE: asks the volume and the log for their sizes, and divides the room. Removes log files that
 * wait to be used if a snapshot needs their room. OK, IO. */
enum status compact_measure(struct log_room *room, struct storage *storage, struct disk *disk) MUST_USE;

/* Runs a LOG_JOB_LOOK: finds the sizes, and puts open files back that were removed. It removes nothing but files of the
 * past. OK, IO; NOT_FOUND: the directory was removed. */
enum status compact_look(struct log_room *room, struct storage *storage, struct disk *disk) MUST_USE;

/* Gives the log thread a LOOK job. */
void compact_submit_look(struct replica *replica);

/* After a LOOK job. */
void compact_looked(struct replica *replica, const struct log_job *job);

/* Counts the bytes of records that were written. */
void compact_wrote(struct replica *replica, uint64_t bytes);

/* Once a turn: measures if much has changed, and gives back what is wanted no more. */
void compact_turn(struct replica *replica);

/* A leader's snapshot was installed: the core begins its log after it already. */
void compact_installed(struct replica *replica, raft_index index);

/* After a COMPACT or a MEASURE job. */
void compact_done(struct replica *replica, const struct log_job *job);

/* The disk wants a snapshot, whatever the policy says. */
bool compact_wants_snapshot(const struct replica *replica);

/* The disk has no room for so many bytes of new entries. */
bool compact_is_full(const struct replica *replica, uint64_t more);

/* Whether a full node takes so many bytes of entries that the leader cannot do without: they fit into the files that
 * its log has, and leave room for some elections. False also while that is not known. */
bool compact_takes_needed(const struct replica *replica, uint64_t bytes);

/* Whether a full node takes the first entry of a term, of so many bytes: it fits into those files, or the disk has room
 * for another. */
bool compact_takes_term_start(const struct replica *replica, uint64_t bytes);

/* Whether a leader may write an entry of so many bytes that even a full node needs: a full log ends the node. */
bool compact_log_can_grow(const struct replica *replica, uint64_t bytes);

/* For people: the bytes that the volume should have, if the state has outgrown it, and removing other files would not
 * help; else 0. */
uint64_t compact_volume_needed(const struct replica *replica);

/* There is a leader, and as far as this node knows, it has committed no entry of its term. It answers no query then. */
bool compact_term_is_uncommitted(const struct replica *replica);

/* That has lasted for some election time-outs since this was first asked; or this node has lacked the room to learn of
 * such an entry for so long. */
bool compact_term_is_stalled(struct replica *replica);

/* For people: as compact_refuses, or others have filled the disk since this node last wrote. A node decides nothing by this:
 * it measures when it writes. */
bool compact_looks_full(const struct replica *replica);

/* For people: why this node takes no entries until it has put a removed file back (storage/repair/removed.h); OK: it holds none. */
enum status compact_holds_removed(const struct replica *replica);

/* For people: it holds one, and room would not help. Such a node acts as on a full disk, but must not call its disk full. */
bool compact_copy_fails(const struct replica *replica);

/* The disk was nearly full when it was measured last. */
bool compact_lacks_room(const struct replica *replica);

/* Whether this node takes no entries for want of room, or has lately refused one that is larger than the room. */
bool compact_refuses(const struct replica *replica);

/* Entries came that there is no room for: true once in a heartbeat's time, and then they are answered as a heartbeat
 * is; else they are lost. Answering each would have the leader send them again at once. */
bool compact_answers(struct replica *replica);

#endif
