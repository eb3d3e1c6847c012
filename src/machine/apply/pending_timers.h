/* machine/apply/pending_timers.h - lets an operator list, run and cancel the timers of ctx.at and ctx.after, and list and run schedules.
 * Internal timers, such as those of tasks and flows, are out of reach. Private to machine/, except for pending_timers_encode.
 *
 * Deadlines have no index by service, so a page examines a bounded number of all of them, and may be empty.
 * Running only makes a timer due. An entry DUE then fires it, with the usual budget and handling of failures.
 */
#ifndef MACHINE_APPLY_PENDING_TIMERS_H
#define MACHINE_APPLY_PENDING_TIMERS_H

#include "machine/machine.h"
#include "script/host/vm.h"

/* The internal timer for an extra run of a schedule. Its argument is the schedule's name. */
#define PENDING_TIMER_EXTRA_RUN "_run_schedule"

/* Answers tidelock.pending_timers. */
enum vm_outcome pending_timers_list(struct machine *machine, struct slice args, struct buffer *result);

/* Appends the payload for the arguments of tidelock.pending_timer_change. Returns NULL, or why they are malformed. */
const char *pending_timers_encode(struct slice args, struct buffer *payload);

/* Applies an entry PENDING_TIMER (RULE_PENDING_TIMERS). */
enum vm_outcome pending_timers_change(struct machine *machine, struct slice payload, struct buffer *result);

#endif
