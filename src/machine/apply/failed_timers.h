/* machine/apply/failed_timers.h - keeps each timer, schedule, on_expire and on_session_end that failed or was skipped, until a retry
 * succeeds or it is cancelled (RULE_FAILED_TIMERS_KEPT). Private to machine/, except for failed_timers_encode.
 *
 *     HOST_COUNTERS {"failed_timer", mount, id} -> kind, entry, cluster time in ms, failures, error map, name, arguments
 *
 * A timer or a schedule keeps its id, and a hook gets a new one. From RULE_FAILURES_BY_BYTES on, so does each run of a schedule with
 * missed = 'all'. The row with the id 0 counts the failures that could not be kept.
 * A retry only arms an internal timer with the row's id. That timer removes the row and runs its function in one entry, so the
 * function takes effect at most once, however often it is retried.
 */
#ifndef MACHINE_APPLY_FAILED_TIMERS_H
#define MACHINE_APPLY_FAILED_TIMERS_H

#include "machine/machine.h"
#include "rows/deadlines.h"
#include "script/host/vm.h"

#define FAILED_TIMER_RETRY "_retry_failed" /* the name of that internal timer */

/* kind       name        args
 * TIMER      the timer   a list
 * SCHEDULE   the timer   a list of the time at which it was due
 * ROW        the map     bin key, bin value; both as the tree had them
 * SESSION    empty       a list of the session */
struct failed_timer {
    enum deadline_kind kind;
    uint64_t id;
    struct slice mount;
    struct slice name;
    struct slice args;
    uint64_t failures; /* so far */
    uint64_t entry;    /* of the last failure, like at_ms and error */
    uint64_t at_ms;
    struct slice error;
};

enum { FAILED_TIMER_NAME_BYTES = 160 };

/* Returns the name of the timer or hook. */
static inline struct slice failed_timer_function(const struct failed_timer *timer)
{
    return timer->kind == DEADLINE_ROW       ? slice_text("on_expire")
           : timer->kind == DEADLINE_SESSION ? slice_text("on_session_end")
                                             : timer->name;
}

/* Keeps what has failed with timer->error in the entry in progress. Without an error, it does nothing. */
void failed_timers_keep(struct machine *machine, const struct failed_timer *timer);

/* Returns the footprint that the rows of one mount may have (RULE_FAILURES_BY_BYTES). Each has its own share, so that a flood of
 * failures in one service loses none of another's. */
uint64_t failed_timers_bytes_max(const struct machine *machine);

/* Removes the row with timer->mount and timer->id, and fills in the other fields, which last for the entry. False: there is none. */
bool failed_timers_take(struct machine *machine, struct failed_timer *timer);

/* Names it as machine/apply/failures.h does. */
void failed_timer_name(const struct failed_timer *timer, char *text, size_t size);

/* Call it when a deploy has ended. It retries what has failed, if the service asks for that. */
void failed_timers_deployed(struct machine *machine, struct slice mount);

/* Removes the rows of a mount that is undeployed. */
void failed_timers_forget(struct machine *machine, struct slice mount);

/* Counts what a mount has kept and lost, and gives the first of those rows. False: it has none. */
bool failed_timers_count(const struct machine *machine, struct slice mount, uint64_t *kept, uint64_t *lost,
                         struct failed_timer *first);

/* Appends the arguments as the function gets them, or their size if they have more than `most` bytes or are too deep for an answer. */
void failed_timer_pack_args(const struct failed_timer *timer, size_t most, struct buffer *out);

/* Reads [mount, run_verb or "cancel", id], which changes a failed or a pending timer. False: it is malformed. */
bool timer_change_read(struct slice args, const char *run_verb, struct slice *mount, bool *runs, uint64_t *id);

/* Answers tidelock.failed_timers. */
enum vm_outcome failed_timers_list(struct machine *machine, struct slice args, struct buffer *result);

/* Appends the payload for the arguments of tidelock.failed_timer_change. Returns NULL, or why they are malformed. */
const char *failed_timers_encode(struct slice args, struct buffer *payload);

/* Applies an entry FAILED_TIMER. */
enum vm_outcome failed_timers_change(struct machine *machine, struct slice payload, struct buffer *result);

#endif
