/* node/notable.h - tidelock.notable: the last requests of this node's clients that were refused, whose outcome is unknown, or
 * that took long. Private to node/.
 *
 * A developer looks there for the line of an error that another program got. Requests to tidelock itself are left out, but
 * for batches: probes repeat them all the time.
 */
#ifndef NODE_NOTABLE_H
#define NODE_NOTABLE_H

#include "net/client/client.h"

enum {
    NOTABLE_MAX = 50,
    NOTABLE_US = 1000000,       /* what takes as long is kept, also if it went well */
    NOTABLE_MESSAGE_BYTES = 400 /* of an error's message; the rest is left out */
};

/* Starts zeroed. */
struct notable {
    struct buffer requests[NOTABLE_MAX]; /* a ring: each is a packed map */
    uint64_t count;                      /* of all that there were */
};

void notable_close(struct notable *notable);

/* Keeps a request that has ended, if it is notable. */
void notable_add(struct notable *notable, struct slice name, uint64_t took_us, const struct client_answer *answer);

/* Appends a list of {at, command, result, took_us, code, message}, the newest first. `at` is in ms since the Unix epoch. */
void notable_pack(const struct notable *notable, struct buffer *out);

#endif
