/* replica/shared/recorder.h - the last minutes of this node, for `tidelock incident`.
 *
 * The recorder is always on. It has a fixed size, allocates nothing, makes no system call, and changes nothing of what
 * the node does. It sums up ordinary traffic by the second, and keeps the unusual exactly. Each sort of record has a
 * ring of its own, so a flood of one sort pushes out none of another:
 *
 *   events    roles, terms and leaders; election time-outs; links that come and go; entries that are cut
 *   delays    long times without a message from or to a peer; slow writes; times in which the process stood still
 *   seconds   messages, writes and refusals of each second
 *   commands  commands of this node's clients that ended without an applied entry: the log has all others
 *   deploys   such deploys and undeploys
 *
 * No other request is kept, so no token is. replica_pack_recorded (replica/replica.h) reads it all. Private to replica/.
 */
#ifndef REPLICA_SHARED_RECORDER_H
#define REPLICA_SHARED_RECORDER_H

#include "replica/replica.h"

struct peer;
struct pending;
struct recorder;

enum {
    RECORDER_EVENTS = 1024,
    RECORDER_DELAYS = 512,
    RECORDER_SECONDS = 600,
    RECORDER_REQUESTS_BYTES = 48 * 1024, /* of commands, and again of deploys */
    RECORDER_COMMAND_BYTES = 1024,       /* of a larger command it keeps only the outcome */
    RECORDER_DEPLOY_BYTES = 32 * 1024
};

/* Makes a recorder. Its pages take memory once they are written. The caller frees it by recorder_free. */
void recorder_init(struct replica *replica);
void recorder_free(struct replica *replica);

/* Notes that the node starts now. */
void recorder_start(struct replica *replica);

/* Call these before and after each step of the core. */
void recorder_before_step(struct replica *replica, const struct raft_event *event);
void recorder_after_step(struct replica *replica);

/* Notes that a message of the core goes to a peer. */
void recorder_sent(struct replica *replica, struct peer *peer);

/* Notes that the write which was out is durable. */
void recorder_written(struct replica *replica);

/* Call it before a request to the host gives up its bytes for an entry. */
void recorder_host_entry(struct replica *replica, const struct pending *request);

/* Notes that a request ends with this error map, and without an applied entry. */
void recorder_failed(struct replica *replica, const struct pending *request, bool definite, struct slice error);

#endif
