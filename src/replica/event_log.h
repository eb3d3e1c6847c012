/* replica/event_log.h - reports what a replica does to the recording of a scripted cluster. Private to replica/.
 *
 * Each event is one JSON object, to which the sink adds the time and the node. lua/tools/cluster/recording.lua reads
 * them. Reporting changes nothing else in the replica, so a simulated run is the same with and without it.
 */
#ifndef REPLICA_EVENT_LOG_H
#define REPLICA_EVENT_LOG_H

#include "replica/replica.h"

/* Reports a new role, term or vote, and overwritten entries. Call it after each step of the core, because one turn can both
 * win and lose a term. */
void event_log_step(struct replica *replica);

/* Reports what the hooks did in the entries of a job. */
void event_log_reports(struct replica *replica, const struct hook_reports *reports);

#endif
