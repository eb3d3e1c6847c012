/* replica/requests/admin_requests.h - the handlers of admin requests, and the leader's proposals for due timers.
 * Private to replica/. */
#ifndef REPLICA_REQUESTS_ADMIN_REQUESTS_H
#define REPLICA_REQUESTS_ADMIN_REQUESTS_H

#include "replica/replica.h"

/* NULL: the service has to know this name. */
const struct admin_request *admin_request_find(struct slice name);
/* Once a turn: the leader proposes that due timers fire, and the next step of a migration. */
void admin_requests_turn(struct replica *replica);

#endif
