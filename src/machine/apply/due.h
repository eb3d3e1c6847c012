/* machine/apply/due.h - applies an entry DUE: timers fire, rows with a ttl expire, sessions end.
 *
 * Everything that waits for a deadline is a row of the state (rows/deadlines.h). The leader proposes DUE when
 * machine_status.next_due_ms has come. The entry takes what is due at its stamp, ordered by deadline, then by creation,
 * and at most TIMER_DUE_MAX of it. Each function runs with a budget, an undo and random numbers of its own. A timer
 * that it arms waits for the next entry. If a function fails, the node logs it, the state counts it, and it is not run
 * again. Tasks that were reported together share a timer, which counts once. Private to machine/.
 */
#ifndef MACHINE_APPLY_DUE_H
#define MACHINE_APPLY_DUE_H

#include "machine/machine.h"
#include "script/host/vm.h"

enum { TIMER_DUE_MAX = 128 };

/* Applies the entry in progress. `skipped`: removes the due timers, and runs no function of a service. VM_OK or
 * VM_PARK. */
enum vm_outcome machine_apply_due(struct machine *machine, bool skipped);

#endif
