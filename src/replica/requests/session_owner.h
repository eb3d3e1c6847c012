/* replica/requests/session_owner.h - a session serves only the credential that opened it: one token, the cluster's key, or no
 * credential at all. Its id says which (machine/apply/session_id.h). Private to replica/. */
#ifndef REPLICA_REQUESTS_SESSION_OWNER_H
#define REPLICA_REQUESTS_SESSION_OWNER_H

#include "replica/replica.h"

/* Reads the only argument of a session request, given by position or by this name. False: it is missing, or there are others. */
bool session_read_argument(struct slice args, const char *name, struct pack_reader *at);

/* False if the request uses, keeps or ends a session that its credential did not open. */
bool session_owner_matches(const struct replica *replica, const struct request *request, bool has_anonymous_row);

/* Adds the owner to the payload of the entry SESSION that the leader makes of this request. `number` differs for each call. */
void session_owner_add(const struct replica *replica, const struct request *request, uint64_t number,
                       struct buffer *payload);

#endif
