/* script/language/time_zone.h - the rules of one time zone, read from a TZif file (RFC 9636, tzfile(5)).
 *
 * Times are seconds since 1970, within 2^55 of it. A local time is counted as if the zone's clock showed UTC.
 */
#ifndef SCRIPT_LANGUAGE_TIME_ZONE_H
#define SCRIPT_LANGUAGE_TIME_ZONE_H

#include "base/slice.h"

enum { TIME_ZONE_BYTES_MAX = 16384, TIME_ZONE_CHANGES_MAX = 1000 };

/* The time from one change of the clocks to the next. */
struct time_period {
    int64_t from;
    int64_t until;  /* exclusive */
    int32_t offset; /* local time minus UTC */
    bool is_dst;
    struct slice abbreviation;
};

/* A change that happens every year, as the file's footer states it. */
struct yearly_change {
    char
        form; /* 'M': weekday `day` in `week` of `month`; 'J': `day` from 1, without February 29; 0: `day` from 0 */
    int month, week, day;
    int32_t time;             /* on the clock before the change */
    struct time_period after; /* without `from` and `until` */
};

struct time_zone {
    struct slice file; /* borrowed; all pointers lead into it */
    uint32_t changes;
    const uint8_t *times, *type_indexes, *types, *abbreviations;
    int yearly_count; /* 0: the last change is final; 1: standard time follows it; 2: both alternate */
    struct yearly_change yearly[2]; /* to standard time, and to daylight saving time */
};

/* Returns false if the file is corrupt, too large, of version 1, or counts leap seconds. */
bool time_zone_parse(struct slice file, struct time_zone *zone);

/* Returns the period that contains a time. */
struct time_period time_zone_period(const struct time_zone *zone, int64_t time);

/* Converts a local time. One that is repeated or skipped is read with the offset from before the change. */
int64_t time_zone_to_utc(const struct time_zone *zone, int64_t local);

#endif
