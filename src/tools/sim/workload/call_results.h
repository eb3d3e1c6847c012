/* tools/sim/workload/call_results.h - a client's latest calls with their outcomes, which a workload reads as ctx.results. */
#ifndef TOOLS_SIM_WORKLOAD_CALL_RESULTS_H
#define TOOLS_SIM_WORKLOAD_CALL_RESULTS_H

#include "tools/sim/swarm/swarm.h"

enum { CALL_RESULTS_KEPT = 20 };

struct call_result {
    struct buffer name;   /* MOUNT.NAME */
    struct buffer fields; /* a MessagePack map with the other fields of tidelock.call_result */
};

/* All zero: the client has made no call. */
struct call_results {
    struct call_result kept[CALL_RESULTS_KEPT]; /* a ring */
    size_t count;                               /* of all calls that have ended */
    struct buffer name, args, user;             /* of the call that awaits its outcome; no name: there is none */
};

/* Notes the call that the client has chosen. It replaces one that has not ended, because a chosen call need not be made. */
void call_results_begin(struct call_results *results, struct slice name, struct slice args, struct slice user);

/* Keeps that call, if there is one. `answer` is the result or the error map; empty: no reply came. */
void call_results_end(struct call_results *results, enum swarm_outcome outcome, struct slice answer);

/* Appends the MessagePack list for the workload of `mount`, the oldest call first. */
void call_results_pack(const struct call_results *results, struct slice mount, struct buffer *out);

void call_results_close(struct call_results *results);

#endif
