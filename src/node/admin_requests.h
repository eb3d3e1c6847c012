/* node/admin_requests.h - checks the role of each client request, serves the NODE rows of wire/admin.h, and passes all other requests
 * to the replica. Private to node/. */
#ifndef NODE_ADMIN_REQUESTS_H
#define NODE_ADMIN_REQUESTS_H

#include "wire/request.h"

struct node;

/* Takes any request of a client. */
void admin_requests_take(struct node *node, uint64_t call, struct request *request);

#endif
