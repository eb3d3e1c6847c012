/* machine/apply/ids.h - keeps a restored or recovered cluster from issuing the ids that the old one issued after the backup.
 *
 * A restore must write the same bytes on every node, so it only records the state's time in the counter "ids_since". The next
 * entry RUNTIME with RULE_IDS_ADVANCED replaces that row with a jump. The jump adds to the counter of timers and tasks, and to
 * "ids_skipped". ctx.id adds the latter to each mount's own counter, so it also covers mounts that the backup lacks.
 */
#ifndef MACHINE_APPLY_IDS_H
#define MACHINE_APPLY_IDS_H

#include "machine/machine.h"

/* Prepares the state that a new cluster begins with. With `keep`, it cancels a jump that the state still awaits. */
void ids_begin_anew(struct machine *machine, bool keep);

/* Sets machine->may_await_ids in a machine that was built. No entry makes a state await a jump. */
void ids_load(struct machine *machine);

/* Fills in ids_since_ms and ids_until_ms. */
void ids_get_status(const struct machine *machine, struct machine_status *status);

/* Makes the jump, if the state awaits one. */
void ids_advance(struct machine *machine);

#endif
