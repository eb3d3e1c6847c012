/* machine/code/open_work.h - checks a new version of a service against its open tasks and flows.
 *
 * The check is the last phase of a migration, so it holds when the new code takes over: the service is busy, no timer
 * fires, and a refusal undoes the deploy. Each entry replays a portion of the flows (script/work/flows.lua).
 *
 *     HOST_MIGRATION {"check"} -> the id of the next flow to check; empty: the check begins
 *
 * Private to machine/.
 */
#ifndef MACHINE_CODE_OPEN_WORK_H
#define MACHINE_CODE_OPEN_WORK_H

#include "machine/code/deploy_private.h"

/* Whether the mount's module declares tasks or flows. */
bool open_work_is_declared(const struct machine *machine, struct slice mount);

/* Refuses a module without tasks and flows if the mount has open or failed ones. */
enum vm_outcome open_work_check_dropped(const struct machine *machine, struct slice mount, struct buffer *result);

/* Tells the library that the mount answers BUSY from now on, so that the present leases are extended once afterwards. The row must stay
 * out of the journal, because that holds for a migration that is undone, too. */
void open_work_note_busy(struct machine *machine, struct slice mount);

/* Makes the migration that begins next consist of the check alone. */
void open_work_check_only(struct machine *machine);

/* Whether the migration has reached the check. */
bool open_work_is_checking(const struct machine *machine);

/* Checks the next portion. `more`: flows are left. After the last one, failed work is set to run again. */
enum vm_outcome open_work_check(struct machine *machine, const struct entry *entry, bool *more,
                                struct buffer *result);

/* Call it when RULE_ONE_COUNTER comes into force. Until then, each service has numbered its own tasks. This raises the counter of timers
 * above their ids, and stores the highest as the counter "old_task_ids". */
void open_work_share_ids(struct machine *machine);

#endif
