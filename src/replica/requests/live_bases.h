/* replica/requests/live_bases.h - the results that followers have, as JSON text, from which patches lead to later results.
 *
 * Followers with the same result share one base, even if they follow different queries. So a patch is computed once for all.
 */
#ifndef REPLICA_REQUESTS_LIVE_BASES_H
#define REPLICA_REQUESTS_LIVE_BASES_H

#include "base/owners.h"
#include "base/slice.h"

struct live_base {
    struct owned owned; /* The owner is the hash of the text. */
    size_t holders;
    uint64_t serial; /* No other base, patch or result has it. */
    struct buffer text;
    uint64_t patch_to;     /* The serial of the base to which `patch` leads. */
    uint64_t patch_serial; /* Lets connections share the bytes of the patch. */
    struct buffer patch;   /* Empty if the whole result is as good. */
};

struct replica;

/* Returns the base for a packed result, which the caller then holds. NULL: the result is too small or too large for patches, or
 * the node has no memory to spare. */
struct live_base *live_base_hold(struct replica *replica, struct slice value);

/* `base` may be NULL. */
void live_base_release(struct replica *replica, struct live_base *base);

/* Makes `from->patch` lead to `to`. Returns false if there is no such patch, or if a base is NULL. */
bool live_base_patch(struct replica *replica, struct live_base *from, const struct live_base *to);

#endif
