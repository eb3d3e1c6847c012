/* script/module/schedule.h - when a timer is due again and again, as a module declares it:
 *
 *     timers = { tidy = { every = '5m', run = f }, report = { every = '30 6 * * mon-fri', run = f, missed = 'all' } }
 *     schedule = { tick = { every = 1000 } }       the same of a timer that is a plain function; it gets only ctx
 *
 * `every` is a time, or a cron text (script/language/cron.h) in UTC or in `time_zone`.
 * `missed` says what becomes of runs that came due while no
 * entry could run them: one run for all of them, none, or each. machine/apply/schedule.h keeps the times in the state.
 * Private to script/ and machine/.
 */
#ifndef SCRIPT_MODULE_SCHEDULE_H
#define SCRIPT_MODULE_SCHEDULE_H

#include <lua.h>

#include "script/language/cron.h"

enum { SCHEDULE_MIN_MS = 100, SCHEDULE_ALL_MIN_MS = 60000, SCHEDULE_TIMERS_MAX = 64 };

static const uint64_t SCHEDULE_MAX_MS = (uint64_t)366 * 24 * 3600 * 1000;

enum schedule_missed { MISSED_ONCE, MISSED_SKIP, MISSED_ALL, MISSED_KINDS };

struct schedule {
    uint64_t every_ms; /* 0: `cron` says when */
    struct cron cron;
    struct time_zone zone; /* of `cron`; UTC if its file is empty */
    enum schedule_missed missed;
};

/* Reads `every` and `missed` of the table at the top. False: `why` gets a sentence. Leaves the stack. */
bool schedule_read(lua_State *L, struct schedule *schedule, struct buffer *why);

/* The kind of this name; MISSED_KINDS: there is none. */
enum schedule_missed schedule_missed_of(struct slice name);
const char *schedule_missed_name(enum schedule_missed missed);

/* The first time after `ms`, and the last one until then, of a schedule that is due at due_ms <= ms. A new one that is a
 * time begins to count at due_ms. */
uint64_t schedule_after(const struct schedule *schedule, uint64_t due_ms, uint64_t ms);
uint64_t schedule_until(const struct schedule *schedule, uint64_t due_ms, uint64_t ms);

/* Returns when the run that `old` has planned for `due_ms` is due under the other zone of `schedule`; that may be in the
 * past. As at a change of the clocks, the series continues after the local time of its previous run, unless it is hourly. */
uint64_t schedule_move(const struct schedule *old, const struct schedule *schedule, uint64_t due_ms,
                       uint64_t now_ms);

/* Whether both are due at the same times, whatever their zones are, and whatever becomes of missed runs. */
bool schedule_same_times(const struct schedule *left, const struct schedule *right);

/* Whether what was read from elsewhere can be a module's. */
bool schedule_is_sound(const struct schedule *schedule);

#endif
