/* replica/requests/access.h - see replica_admits in replica/replica.h. Private to replica/. */
#ifndef REPLICA_REQUESTS_ACCESS_H
#define REPLICA_REQUESTS_ACCESS_H

#include "replica/replica.h"

struct pending;

/* Call it once a turn. When a token expires, it raises the access version, so that waiting requests and open streams are checked
 * again. Returns the boot_ms of the next expiry; UINT64_MAX: there is none. */
uint64_t access_turn(struct replica *replica);

/* Like replica_visible; empty for a request to a service. */
struct slice access_visible(const struct replica *replica, const struct pending *request);

/* Adds to the payload of a request to the host what depends on the client: the owner of a session, the reach of deployed code. */
void access_complete_entry(const struct replica *replica, const struct pending *request, struct buffer *payload);

/* Decides again about a request that was forwarded, or that has waited while tokens changed. False: it has ended with DENIED. */
bool access_admits_still(struct replica *replica, struct pending *request);

/* True if this leader cannot decide yet whether the request may enter the log. Entries that it has not applied may change the
 * client's token, or the role that a name needs. A parked node decides by what it has. */
bool access_is_undecided(const struct replica *replica, const struct pending *request);

/* True if the request may not enter the log before older ones. A change of tokens or code stays behind an undecided request:
 * else a stream of such changes would keep it undecided for ever. All later changes stay behind that one, and so in order. */
bool access_is_deferred(struct replica *replica, const struct pending *request);

/* Lets a change wait at the leader if it is undecided or deferred. False: it may go on. */
bool access_holds(struct replica *replica, struct pending *request);

/* Call it after repair_init. */
void access_control_init(struct replica *replica);

#endif
