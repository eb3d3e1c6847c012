/* replica/shared/configurations.h - the configurations of members in this node's log, from the committed one on, as the
 * core has them.
 *
 * Private to replica/.
 */
#ifndef REPLICA_SHARED_CONFIGURATIONS_H
#define REPLICA_SHARED_CONFIGURATIONS_H

#include "replica/replica.h"

/* Before the replica starts: takes the configuration of a snapshot, or the set that is being written; empty: no
 * configuration. */
void members_begin(struct replica *replica, raft_index id, struct slice payload);
/* The start could not read the log's configurations from the disk. */
void configurations_read_failed(struct replica *replica, const char *why);
void configurations_free(struct replica *replica);

/* This record is in the log from now on. */
void members_note(struct replica *replica, const struct entry *entry);
/* The log was cut: it ends before `from`. */
void members_cut(struct replica *replica, raft_index from);
/* The log stands on a snapshot with this configuration. `reset`: the log lost all its entries for it. */
void members_installed(struct replica *replica, raft_index index, raft_index id, struct slice payload, bool reset);
/* Drops the oldest `count` configurations. */
void members_forget(struct replica *replica, size_t count);

/* Appends the payload of a configuration that the core appends to the log. */
void members_compose(struct replica *replica, raft_index id, struct buffer *payload);
/* Adds a configuration of a message whose leader has committed so much. False: the record holds no configuration, or
 * one too many. */
bool members_collect(struct replica *replica, const struct entry *entry, raft_index committed, size_t *count);

#endif
