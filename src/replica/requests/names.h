/* replica/requests/names.h - arguments by name, of protocols where a whole object has them. Private to replica/.
 *
 * A map at the end of the arguments holds them by name, unless it can be the value of the argument at its place
 * (script/module/args.h). So it is put at a place that takes no map.
 */
#ifndef REPLICA_REQUESTS_NAMES_H
#define REPLICA_REQUESTS_NAMES_H

#include "replica/replica.h"

struct pending;

/* Call it where the request is to be run, by the code that is in force there. For a query, that is once the node has
 * applied its read index. Returns false if the request was refused, and has ended. */
bool names_place(struct replica *replica, struct pending *request);

#endif
