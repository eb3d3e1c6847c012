/* wire/problems.h - diagnoses a node from what it publishes: its status and its metrics.
 *
 * The table in wire/problems.c is the only place that defines a problem of one node. A node applies it to itself.
 * `status` is a packed map, and `metrics` is text for Prometheus. Either may lack any fact.
 */
#ifndef WIRE_PROBLEMS_H
#define WIRE_PROBLEMS_H

#include "base/slice.h"

/* The problem variable_large. Its format takes the variable and its mount, each as a length and bytes, and then its size and row_bytes as
 * doubles. Errors of calls have the same words (script/host/variable_sizes.h), so a change needs a rule of a new runtime. */
#define PROBLEM_VARIABLE_LARGE                                                                                     \
    "the variable %.*s of %.*s has grown to %.0f bytes; each call that uses it reads all of it, and a write "      \
    "fails above %.0f (row_bytes)"
#define PROBLEM_VARIABLE_LARGE_ADVICE "keep what grows in a map, one row for each item (tidelock help state)"

/* Appends a packed list of {advice, code, message, scope, severity, subject}, the most severe first. */
void problems_pack(struct slice status, struct slice metrics, struct buffer *out);

/* Appends the metric tidelock_problems, with one series for each row of the table. `metrics` must not point into `out`. */
void problems_write_metric(struct slice status, struct slice metrics, struct buffer *out);

#endif
