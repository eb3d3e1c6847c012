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

#endif
