/* rows/flow_histories.h - keeps the rows of a flow that has ended with an error, so that an operator can see and reopen it
 * (RULE_HISTORIES_KEPT). script/work/flows.lua describes those rows.
 *
 *     HOST_COUNTERS {"history", map, id, part, ...} -> a copy of a row; `map` is the number of the service's map of flows
 *     HOST_COUNTERS {"history_order", age} -> map, id    orders the histories, the oldest first
 *
 * Keeping them must change nothing that a service can notice. So the tree leaves these rows out of its footprint, they take no id of
 * a deadline, and nothing here is charged. A history goes with the row of its ended flow, or earlier if newer ones need the space.
 */
#ifndef ROWS_FLOW_HISTORIES_H
#define ROWS_FLOW_HISTORIES_H

#include "rows/visible_rows.h"

enum history_part {
    HISTORY_AGE,     /* -> its place in the order */
    HISTORY_FLOW,    /* -> the row of the open flow */
    HISTORY_STEPS,   /* position -> the input, or a step */
    HISTORY_SIGNALS, /* name, serial -> a buffered signal */
    /* position -> the id of a task whose outcome is unknown. An open flow has these for its last tasks, because its steps lack them.
     * Position 0 is a mark of script/work/reopen.lua. */
    HISTORY_TASKS
};

/* A flow, and the numbers of the internal maps of its service. */
struct flow_place {
    struct slice id;
    uint32_t flows, steps, signals;
};

/* Call it on the empty tree of a state. */
void flow_histories_begin(struct tree *tree);

/* Returns the bytes that all histories of a cluster may take together. */
uint64_t flow_histories_bound(uint64_t state_bytes);

/* Copies the rows of an open flow that is about to end, unless they alone exceed `bound`. */
void flow_history_keep(struct tree *tree, const struct flow_place *flow, uint64_t bound);

/* Notes the id of the task at this position of an open flow. */
void flow_history_note_task(struct tree *tree, const struct flow_place *flow, uint64_t position, uint64_t task);

/* Reads a kept row. Only HISTORY_STEPS and HISTORY_TASKS use `position`. The value is borrowed until the tree changes. */
bool flow_history_get(struct rows *rows, const struct flow_place *flow, enum history_part part, uint64_t position,
                      struct slice *value);

/* Copies the kept steps and signals back into their maps. */
void flow_history_restore(struct tree *tree, const struct flow_place *flow);

/* Removes what is kept or noted of one flow, or of all flows of a map. */
void flow_history_forget(struct tree *tree, uint32_t flows, struct slice id);
void flow_histories_forget(struct tree *tree, uint32_t flows);

/* Call it when a row has expired. If that was an ended flow, this removes its history. */
void flow_history_expire(struct tree *tree, struct slice row_key);

#endif
