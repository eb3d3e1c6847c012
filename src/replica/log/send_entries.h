/* replica/log/send_entries.h - AppendEntries to followers: entries from the cache, or read back from the disk. Private
 * to replica/. */
#ifndef REPLICA_LOG_SEND_ENTRIES_H
#define REPLICA_LOG_SEND_ENTRIES_H

#include "replica/replica.h"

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

#endif
