/* replica/log/log.h - stepping the core, and writing and sending the log.
 *
 * Each file explains its subject at its top, and data.h describes the state. Private to replica/.
 */
#ifndef REPLICA_LOG_LOG_H
#define REPLICA_LOG_LOG_H

#include "replica/log/committed.h"
#include "replica/replica.h"

struct entry;
struct outbox;
struct pending;

/* --- core_step.c --- */

/* Gives the core an event, and carries out its effects. They stay in replica->core.effects until the next step. */
void replica_step(struct replica *replica, struct raft_event *event);

/* Lets this node campaign as before step_aside (replica/state/step_aside.c), unless it is parked. True: it was held back
 * until this call. */
bool replica_campaign_again(struct replica *replica);

/* Copies the message behind the others. */
void outbox_add(struct outbox *to, const struct raft_message *message);

/* Makes this node campaign only when no other node does. Returns false if that was so already. */
bool core_delay_campaign(struct replica *replica);
/* Steps the core with the event of a peer's message. The entries that the core accepts are taken from `message`. */
void core_receive(struct replica *replica, struct raft_event *event, const struct message *message);
/* Tells the core that its writes up to this number are durable. That also releases the messages that wait for them. */
void core_persisted(struct replica *replica, uint64_t write_number);
/* A node that repairs its log has no core. It acts on this configuration as if a core had reported it. */
void core_assume_configuration(struct replica *replica, raft_index id);
void core_init(struct replica *replica, const struct replica_options *options,
               void (*on_effects)(struct replica *));
/* Creates the core from the files, unless the cluster has yet to form. `noted` is the commit index of an earlier boot. */
void core_restore(struct replica *replica, struct storage *storage, struct committed_entry noted);
/* Starts the core, and first creates it if the cluster has just formed. The entry `formed_at` counts as committed. */
void core_start(struct replica *replica, raft_index formed_at);
void core_free(struct replica *replica);
void core_check_invariants(const struct replica *replica);

/* The node to which this leader is transferring leadership; 0: none. */
node_id core_transfer_target(const struct replica *replica);

bool core_is_transferring(const struct replica *replica);

/* --- log_writes.c --- */

/* Puts what the core wants written into the next write: a vote, a cut, entries, a snapshot's place. `message` is the
 * one whose entries the core took; NULL: none. */
void log_take_effects(struct replica *replica, const struct raft_write *write, const struct message *message);
/* Writes the formation entry, the first of the log. */
void log_write_formation(struct replica *replica);
/* Writes the identity. `drop_bundles`: the log has the founding services now, so their file is removed. */
void log_submit_identity(struct replica *replica, bool drop_bundles);
/* Saves the identity, and removes the file of replica/members/moved.c. */
void log_drop_moved_file(struct replica *replica);
/* Gives a job to the thread of the log, which owns it until it comes back. */
void log_submit(struct replica *replica, struct log_job *job);
/* A write has come back: counts what is on the disk. */
void log_written(struct replica *replica, const struct log_job *job);
/* Gives the next write to the thread, unless one is out. */
void log_submit_write(struct replica *replica);

/* Finds the chain of this log's entry with that index and term. False: it is not known. */
bool log_find_chain(const struct replica *replica, raft_index index, raft_term term, uint64_t *chain);

/* Takes back a write whose cut has met a damaged entry, and owns it. It stays out and at the head of the queue, so no
 * other begins: to the core it is a write that hangs, until the node starts again. Then log_is_stuck is true. */
void log_write_refused(struct replica *replica, struct log_job *job);
bool log_is_stuck(const struct replica *replica);

/* Once all founding members are known, fixes them and the cluster's id in the identity. `set` gets the packed members. */
void log_pin_founders(struct replica *replica, struct buffer *set);
/* Notes in the identity that the cluster's first entry is durable. */
void log_save_formed(struct replica *replica);
/* These change the fields is_alone and displaced_by of the identity, and save it. */
void log_save_has_peers(struct replica *replica);
void log_save_displaced(struct replica *replica, uint64_t cluster);
/* Notes in the identity for how long a read lease of this node may last. */
void log_save_lease(struct replica *replica, uint64_t lease_ms);
/* Notes that a repair drops entries up to `tail`, unless a longer tail is lost already. The caller saves the identity. */
void log_note_lost_tail(struct replica *replica, struct identity_owed tail);
/* A leader has sent all that the log may have lost. */
void log_tail_recovered(struct replica *replica);
/* Call it first for every job that comes back from the log thread. */
void log_job_returned(struct replica *replica, const struct log_job *job);
/* `storage` is NULL if the log is damaged. */
void log_writer_init(struct replica *replica, const struct replica_options *options, struct storage *storage);
void log_writer_free(struct replica *replica);
void log_writer_check_invariants(const struct replica *replica);

/* --- proposals.c --- */

/* Adds a command, or a batch of them, to this turn's proposals. */
void requests_propose(struct replica *replica, struct pending *request);
/* Adds a request to the host, with the payload of its entry. */
void requests_propose_host(struct replica *replica, struct pending *request, struct slice payload);
/* Adds an entry of the leader's own. */
void requests_propose_own(struct replica *replica, uint8_t kind, struct slice payload);

/* The core has given the proposals their place in the log: makes their records, once and for all. */
void requests_encode_batch(struct replica *replica, const struct raft_write *write);

/* Returns true if the leader may propose a step of a migration, and counts it. Only a simulation ever says no. */
bool steering_take_step(struct replica *replica);

/* Empties the batch, after the core has accepted or refused it. */
void proposals_clear(struct replica *replica);
void proposals_free(struct replica *replica);
void proposals_check_invariants(const struct replica *replica);

/* --- admission.c --- */

/* False: the request has ended with BUSY, because disks are full or behind, or the machine is. */
bool log_takes(struct replica *replica, struct pending *request);

/* False: a request that may be what helps has ended with BUSY, because the log cannot grow at all. */
bool log_takes_urgent(struct replica *replica, struct pending *request);

/* --- send_entries.c --- */

/* Sends a message of the core to message->raft.to, with these records behind it. Adds what goes beside the core's
 * fields: digests, and the chain of the entry before the first. False: there is no link, or its queue is full. */
bool log_send_raft(struct replica *replica, struct message *message, const struct slice *records, size_t count);
/* Sends an AppendEntries with as many of its entries as fit, and tells the core how many did (SENT). Entries that the
 * cache lacks are read from the disk first. */
void log_send_append(struct replica *replica, struct raft_message *message);
/* Entries for a follower have come from the disk: sends them. */
void log_send_read(struct replica *replica, struct log_job *job);
/* Sends what could not go before, because a link was full or a write was not done. */
void log_send_wanted(struct replica *replica);

/* Adds the snapshot to an InstallSnapshot. Returns false if the message is not to be sent. */
typedef bool outbox_offer_fn(struct replica *replica, struct message *message);

/* Sends the messages whose writes are durable. Sending entries steps the core, so the outbox may grow meanwhile. */
void outbox_drain(struct replica *replica, outbox_offer_fn *offer);

/* --- notes.c --- */

/* Notes an entry that has entered the log, if it is one of those. */
void log_note(struct replica *replica, const struct entry *entry);
/* Notes those that the log has after `applied`, before the replica starts. */
void log_restore_notes(struct replica *replica, struct storage *storage);
/* Forgets the SKIPs from `from` on: the log was cut there. For configurations see members_cut. */
void skip_cut(struct replica *replica, raft_index from);

/* Reads the payload of an entry SKIP: [index], or [index, part] where several things were due in one entry. False: it
 * is invalid. */
bool skip_read(struct slice payload, raft_index *index, uint64_t *part);

/* Call it when the log is cut, so that it ends with the entry `last`. */
void log_cut_notes(struct replica *replica, raft_index last);

void log_notes_free(struct replica *replica);
void log_notes_check_invariants(const struct replica *replica);

/* --- skip.c --- */

/* Once a turn, before entries are applied: tells the machine of each SKIP that is committed. */
void skip_turn(struct replica *replica);
/* The machine has heard of one. If the machine resumes because of it, this node may campaign again. */
void skip_told(struct replica *replica);
/* Whether nothing may be applied, because the machine has yet to hear of one. */
bool skip_waits(const struct replica *replica);
/* Returns the last entry that may be applied while a SKIP in the log is not known to be committed; UINT64_MAX: any. */
raft_index skip_limit(const struct replica *replica);

/* Returns the time (boot_ms) before which the leader proposes no timers. */
uint64_t skip_timers_resume_at(const struct replica *replica);
/* Whether the machine is parked at a SKIP, because it applied the named entry before the SKIP reached this log. */
bool skip_came_too_late(const struct replica *replica);

/* Reads the arguments of tidelock.skip: [index] or [index, true]. False: they are wrong. */
bool skip_read_request(struct slice args, raft_index *index);
/* Whether the request asks to skip the very entry at which this node has parked. */
bool skip_names_parked(const struct replica *replica, const struct pending *request);
/* Whether some member that has a link has yet to say if it is parked. It is waited for during an election time-out. */
bool skip_is_too_early(const struct replica *replica);
/* Serves tidelock.skip at the leader: refuses the request, or proposes the entry. */
void skip_serve(struct replica *replica, struct pending *request);

/* --- maintain.c --- */

/* Gives the next write to the thread of the log, sends entries that could not go before, saves the commit index, and
 * notices a disk that hangs. */
void log_maintain(struct replica *replica);

/* The part of replica_rest that concerns the log. */
size_t log_rest(struct replica *replica);

#endif
