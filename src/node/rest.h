/* node/rest.h - gives freed memory back to the system when a node has come to rest.
 *
 * Under load the allocator keeps what is freed, so that no command waits for a fresh page (mem_keep_freed).
 */
#ifndef NODE_REST_H
#define NODE_REST_H

#include "node/worker.h"
#include "replica/replica.h"

/* A zeroed struct is that of a process that has just begun. */
struct rest {
    uint64_t cpu_us;      /* of the process, at the last look */
    uint64_t faults;      /* page faults of the process, when memory was last given back */
    uint64_t state_bytes; /* the most that a look has seen since then */
};

/* Call it on the loop, every `seconds`. If the process has hardly run in that time, the replica and `threads` drop what they keep
 * for a load. If that is worth it, the allocator then gives back what is free. */
void rest_look(struct rest *rest, struct replica *replica, unsigned seconds, struct worker *const *threads,
               size_t count);

#endif
