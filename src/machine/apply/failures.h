/* machine/apply/failures.h - timers, on_expire and on_session_end whose last run failed: status names them.
 *
 *     HOST_COUNTERS {"failure", what} -> entry, cluster time in ms, error map
 *
 * At most FAILURES_MAX; the oldest gives way. From runtime version 2 on (script/language/runtime.h). Private to machine/.
 */
#ifndef MACHINE_APPLY_FAILURES_H
#define MACHINE_APPLY_FAILURES_H

#include "machine/machine_private.h"

enum { FAILURES_MAX = 16 };

/* Notes that it failed in the entry in progress. `what` names it, and ends with its mount, or with MOUNT.TIMER. */
void failures_note(struct machine *machine, const char *what, struct slice code, struct slice message);

/* Notes that the last run of `what` went well. */
void failures_end(struct machine *machine, const char *what);

/* Forgets those of a mount, whose code has changed. */
void failures_forget(struct machine *machine, struct slice mount);

/* Appends a list of {at, code, entry, message, what}; `at` is cluster time in ms. A service with failed timers
 * (machine/apply/failed_timers.h) has at least one item, and its items also have kept, lost and mount. One of them has the
 * footprint of those timers and its limit, as bytes and bytes_max. */
void failures_pack(const struct machine *machine, struct buffer *out);

#endif
