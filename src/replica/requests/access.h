/* replica/requests/access.h - see replica_admits in replica/replica.h. Private to replica/. */
#ifndef REPLICA_REQUESTS_ACCESS_H
#define REPLICA_REQUESTS_ACCESS_H

#include "replica/replica.h"

struct pending;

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

#endif
