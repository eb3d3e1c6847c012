/* machine/work_counts.h - what status, metrics and a restore need to know about tasks, flows and large variables. */
#ifndef MACHINE_WORK_COUNTS_H
#define MACHINE_WORK_COUNTS_H

#include "base/slice.h"

struct machine;

/* Records a restore in the state that a new cluster begins with, so that services hold their tasks: the old cluster may have run them since.
 * The restore takes the next number for a map, so it differs from earlier ones, and a service can tell whether its maps are older.
 * Returns false, and leaves the state and its digest alone, if no service declares tasks or flows. */
bool machine_hold_work(struct machine *machine);

/* Appends a map from each mount with tasks or flows to its answer to MOUNT.tasks.counts. A mount that refuses the query, as it does during a migration,
 * is left out. */
void machine_pack_work(struct machine *machine, struct buffer *out);

/* Appends the map of vm_pack_large_variables. */
void machine_pack_large_variables(const struct machine *machine, struct buffer *out);

#endif
