/* node/admin_requests.h - the table of requests to the host that each node answers itself. Private to node/.
 *
 * Names that begin with "tidelock." belong to the host. Requests that change the cluster, or need its leader, go to the
 * replica (replica/requests/admin_requests.c).
 */
#ifndef NODE_ADMIN_REQUESTS_H
#define NODE_ADMIN_REQUESTS_H

#include "wire/request.h"

struct node;

/* Takes any request of a client. */
void admin_requests_take(struct node *node, uint64_t call, struct request *request);

/* True if there is a "tidelock." request of this name. */
bool admin_requests_have(struct slice name);

#endif
