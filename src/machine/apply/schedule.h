/* machine/apply/schedule.h - timers that the host arms again and again, as modules declare them
 * (script/module/schedule.h).
 *
 * Each timer is a row with a deadline (rows/deadlines.h). The host arms the next one before the function runs, so a
 * function that fails does not end the series. A deploy keeps the deadlines of timers that it does not change, and an
 * undeploy ends them all. Several deadlines may pass while there is no leader, or during a migration. Then the function
 * runs once, for the last of them; or, as the module says, not if that is more than SCHEDULE_LATE_MS ago; or once for
 * each of the last SCHEDULE_MAX_MS, in the order of all deadlines. This is so from runtime version 2 on. Private to
 * machine/.
 */
#ifndef MACHINE_APPLY_SCHEDULE_H
#define MACHINE_APPLY_SCHEDULE_H

#include "machine/machine_private.h"
#include "rows/deadlines.h"

enum { SCHEDULE_LATE_MS = 60000 };

/* After a mount got another module for good, or none: arms the timers that the module declares, and ends the others. */
void schedule_follow(struct machine *machine, struct slice mount);

/* After cluster time went back: moves each timer to its next time from now, so that no series pauses. */
void schedule_replan(struct machine *machine);

struct schedule_run {
    struct slice mount;
    struct slice timer;
    uint64_t due_ms;
};

/* Arms the next timer after the one that is due, and says what is to run. False: nothing, since it is too late. `what`: a
 * copy of its row, from which the run's texts are borrowed. */
bool schedule_next(struct machine *machine, const struct deadline *due, struct slice what,
                   struct schedule_run *run);

/* Whether such a row, read from a snapshot, has valid times. */
bool schedule_row_is_sound(struct slice what);

#endif
