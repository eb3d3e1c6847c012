/* node/why.h - tidelock.why: the history of a row, for clients that cannot replay a log themselves. Private to node/.
 *
 * The node runs `tidelock why --json --data DIR` as a child process, and answers with its output. A replay therefore shares no
 * thread or memory with the node. One child runs at a time, at a low priority, with limits on time, memory and output.
 */
#ifndef NODE_WHY_H
#define NODE_WHY_H

#include <ev.h>
#include <sys/types.h>

#include "base/slice.h"
#include "wire/request.h"

struct node;

enum { WHY_SECONDS_MAX = 60, WHY_OUTPUT_BYTES = 1024 * 1024, WHY_KEY_BYTES = 64 * 1024 };

/* Zero it before first use. */
struct why_search {
    pid_t child; /* 0: no search runs */
    uint64_t call;
    ev_io pipe;
    ev_timer reaper;
    struct buffer output;
};

/* tidelock.why mount map key [before] */
void why_begin(struct node *node, uint64_t call, const struct request *request);

/* Ends a running search, and answers with what it has found. */
void why_stop(struct node *node);

#endif
