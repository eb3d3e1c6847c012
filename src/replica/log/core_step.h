/* replica/log/core_step.h - the one place where the core is stepped (raft/raft.h).
 *
 * The core's writes go to the log at once; its messages wait in the outbox for the end of the turn. Other folders
 * handle its effects on members, leadership, transfers and reads: core.on_effects passes them on (replica/replica.c)
 * before replica_step returns. So this folder does not depend on those, and the caller of replica_step finds all
 * effects carried out.
 *
 * Private to replica/.
 */
#ifndef REPLICA_LOG_CORE_STEP_H
#define REPLICA_LOG_CORE_STEP_H

#include "replica/log/committed.h"
#include "replica/replica.h"

struct outbox;

/* Gives the core an event, and carries out its effects. They stay in replica->core.effects until the next step. */
void replica_step(struct replica *replica, struct raft_event *event);

/* Lets this node campaign as before step_aside (replica/state/step_aside.h), unless it is parked. True: it was held back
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

#endif
