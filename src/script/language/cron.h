/* script/language/cron.h - times as cron's tables have them: "30 6 * * mon-fri".
 *
 * Five fields, with blanks between: minute, hour, day of the month, month, day of the week. A field is a list of parts
 * with commas between: *, 5, 9-17, 9-17/2 (every second one), a star with a step, or names (jan, mon). If both fields
 * of days are given, that is, neither begins with a star, a day has to fit one of them; else both, as in cron.
 *
 * To find a time costs the same at any distance: it looks at most at the months of 41 years, each in a few steps. The
 * rarest day, February 29 on a given day of the week, comes back within 40.
 */
#ifndef SCRIPT_MODULE_CRON_H
#define SCRIPT_MODULE_CRON_H

#include <stdint.h>

#include "script/language/time_zone.h"

enum cron_field { CRON_MINUTE, CRON_HOUR, CRON_DAY, CRON_MONTH, CRON_WEEKDAY, CRON_FIELDS };

struct cron {
    uint64_t fields[CRON_FIELDS]; /* bit n: n is among them; Sunday is 0 */
    bool either_day;              /* a day has to fit one of the two fields of days */
};

/* Reads a text. False: `why` gets a sentence with the field that is wrong, and what it takes. */
bool cron_parse(struct slice text, struct cron *cron, struct buffer *why);

/* Whether fields that were read from elsewhere are ones that cron_parse can give. */
bool cron_is_sound(const struct cron *cron);

/* Whether it matches every hour. */
bool cron_is_hourly(const struct cron *cron);

/* The first time after a moment, and the last one until then, in UTC and in ms since 1970. The time exists: cron_parse has
 * looked for one. */
uint64_t cron_after(const struct cron *cron, uint64_t ms);
uint64_t cron_until(const struct cron *cron, uint64_t ms);

/* The same on the clock of a time zone. An hourly expression follows the clock: it is due in both
 * copies of a repeated hour, and not in a skipped one. Any other is due when the clock first reaches or passes its time.
 * cron_local_until returns 0 for a time before 1970. */
uint64_t cron_local_after(const struct cron *cron, const struct time_zone *zone, uint64_t ms);
uint64_t cron_local_until(const struct cron *cron, const struct time_zone *zone, uint64_t ms);

#endif
