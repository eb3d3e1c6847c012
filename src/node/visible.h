/* node/visible.h - removes from status and metrics what concerns services that a client may not read.
 *
 * `roles` comes from replica_visible. If it is empty, nothing is removed.
 */
#ifndef NODE_VISIBLE_H
#define NODE_VISIBLE_H

#include "base/slice.h"

/* Filters the answer of tidelock.status in place. */
void visible_filter_status(struct slice roles, struct buffer *status);

/* Filters the text of the metrics in place. */
void visible_filter_metrics(struct slice roles, struct buffer *text);

#endif
