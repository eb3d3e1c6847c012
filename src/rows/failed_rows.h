/* rows/failed_rows.h - writes the rows of failed timers and hooks (machine/apply/failed_timers.h), and keeps the sum of their sizes.
 *
 *     HOST_MEMBERSHIP {"failed_bytes", mount} -> number    their footprint
 *
 * Only failed_rows_measure creates that row, so a state from before RULE_FAILURES_BY_BYTES never has it. It goes with the last failure.
 * It is no row of HOST_COUNTERS, because a migration that fails must restore it together with the failures.
 */
#ifndef ROWS_FAILED_ROWS_H
#define ROWS_FAILED_ROWS_H

#include "state/tree.h"

void failed_rows_put(struct tree *tree, struct slice mount, uint64_t id, struct slice value);

/* Like tree_remove. */
bool failed_rows_remove(struct tree *tree, struct slice mount, uint64_t id, struct slice *value);

/* Returns the footprint of a mount's rows, and keeps it up to date from now on. */
uint64_t failed_rows_measure(struct tree *tree, struct slice mount);

/* Returns that footprint, or 0 if it has not been measured. */
uint64_t failed_rows_bytes(const struct tree *tree, struct slice mount);

#endif
