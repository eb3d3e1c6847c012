/* script/language/cron.c - see script/language/cron.h. */
#include "script/language/cron.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "script/language/calendar.h"

enum { HOUR_MINUTES = 60, DAY_MINUTES = 24 * 60, MINUTE_MS = 60000, WEEK_DAYS = 7, MONTHS_SEARCHED = 41 * 12 };

static const int64_t never = INT64_MIN;

static const struct {
    const char *name;
    const char *takes;
    int least;
    int most;
} kinds[CRON_FIELDS] = {{"minute", "0 to 59", 0, 59},
                        {"hour", "0 to 23", 0, 23},
                        {"day of the month", "1 to 31", 1, 31},
                        {"month", "1 to 12 or jan to dec", 1, 12},
                        {"day of the week", "0 to 7 (Sunday is 0 and 7) or sun to sat", 0, WEEK_DAYS}};

/* --- reading ---------------------------------------------------------------------------------------------------------- */

static bool take(struct slice *rest, char c)
{
    if (rest->size == 0 || rest->data[0] != (uint8_t)c)
        return false;
    *rest = slice_make(rest->data + 1, rest->size - 1);
    return true;
}

/* One or two digits; -1: there are none. */
static int take_number(struct slice *rest)
{
    int number = -1;
    for (int i = 0; i < 2 && rest->size > 0 && rest->data[0] >= '0' && rest->data[0] <= '9'; i++) {
        number = (number > 0 ? number : 0) * 10 + rest->data[0] - '0';
        *rest = slice_make(rest->data + 1, rest->size - 1);
    }
    return number;
}

/* The place of the name whose first three letters come next, in any case; -1: there is none. */
static int take_name(struct slice *rest, const char *const *names, int count)
{
    for (int i = 0; rest->size >= 3 && i < count; i++) {
        int same = 0;
        while (same < 3 && (rest->data[same] | 0x20) == (names[i][same] | 0x20))
            same++;
        if (same < 3)
            continue;
        *rest = slice_make(rest->data + 3, rest->size - 3);
        return i;
    }
    return -1;
}

/* Reads a value of a field: a number, or the name of a month or weekday. -1: the field has no such value. */
static int take_value(struct slice *rest, enum cron_field field)
{
    int value = take_number(rest);
    if (value < 0 && field == CRON_MONTH)
        value = take_name(rest, calendar_months, 12) + 1;
    else if (value < 0 && field == CRON_WEEKDAY)
        value = take_name(rest, calendar_weekdays, WEEK_DAYS);
    return value >= kinds[field].least && value <= kinds[field].most ? value : -1;
}

/* Adds what one of the parts between commas says. */
static bool read_part(struct slice part, enum cron_field field, uint64_t *bits)
{
    int from = kinds[field].least;
    int to = kinds[field].most;
    int step = 1;
    bool range = take(&part, '*');
    if (!range) {
        from = to = take_value(&part, field);
        range = take(&part, '-');
        if (range)
            to = take_value(&part, field);
        if (field == CRON_WEEKDAY && to == 0 && from > 0)
            to = WEEK_DAYS; /* fri-sun */
    }
    if (range && take(&part, '/'))
        step = take_number(&part);
    if (part.size > 0 || from < 0 || to < from || step < 1 || step > kinds[field].most)
        return false;
    for (int i = from; i <= to; i += step)
        *bits |= UINT64_C(1) << i;
    return true;
}

static bool read_field(struct slice text, enum cron_field field, uint64_t *bits)
{
    bool good = true;
    *bits = 0;
    for (size_t from = 0, at = 0; good && at <= text.size; at++) {
        if (at < text.size && text.data[at] != ',')
            continue;
        good = read_part(slice_make(text.data + from, at - from), field, bits);
        from = at + 1;
    }
    if (field == CRON_WEEKDAY && (*bits >> WEEK_DAYS & 1) != 0)
        *bits = (*bits & ~(UINT64_C(1) << WEEK_DAYS)) | 1;
    return good;
}

/* The next field of a text, without the blanks around it; its size is 0 at the end. */
static struct slice next_field(struct slice *rest)
{
    size_t size = 0;
    while (take(rest, ' ') || take(rest, '\t'))
        ;
    while (size < rest->size && rest->data[size] != ' ' && rest->data[size] != '\t')
        size++;
    const struct slice field = slice_make(rest->data, size);
    *rest = slice_make(rest->data + size, rest->size - size);
    return field;
}

/* Says a fault; always false. */
static bool __attribute__((format(printf, 2, 3))) say(struct buffer *why, const char *format, ...)
{
    char text[300];
    va_list list;
    va_start(list, format);
    vsnprintf(text, sizeof text, format, list);
    va_end(list);
    buffer_append_text(why, text);
    return false;
}

static bool say_field(struct buffer *why, enum cron_field field, struct slice text)
{
    char shown[24];
    size_t size = 0;
    for (; size < text.size && size + 1 < sizeof shown; size++)
        shown[size] = text.data[size] > ' ' && text.data[size] < 0x7F ? (char)text.data[size] : '?';
    shown[size] = 0;
    return say(why, "the %s is '%s', and must be of %s, written like 2 or 2-5 or 2,5 or */2 or *",
               kinds[field].name, shown, kinds[field].takes);
}

/* --- days and minutes ------------------------------------------------------------------------------------------------- */

/* The days of a month that fit: bits 1 to 31. */
static uint32_t days_of(const struct cron *cron, int year, int month)
{
    const int64_t first = calendar_days(year, month, 1);
    const int count = (int)(calendar_days(year + month / 12, month % 12 + 1, 1) - first);
    const int weekday = (int)(first + 4 - calendar_divide(first + 4, WEEK_DAYS) * WEEK_DAYS);
    const uint64_t week = cron->fields[CRON_WEEKDAY];
    const uint64_t from_first = (week >> weekday | week << (WEEK_DAYS - weekday)) & 0x7F;
    const uint64_t by_week = from_first * (1 | 1 << 7 | 1 << 14 | 1 << 21 | 1 << 28) << 1;
    const uint64_t by_month = cron->fields[CRON_DAY];
    if ((cron->fields[CRON_MONTH] >> month & 1) == 0)
        return 0;
    return (uint32_t)((cron->either_day ? by_month | by_week : by_month & by_week) & ((UINT64_C(2) << count) - 2));
}

/* The nearest day that fits, from this one on, or back. */
static int64_t find_day(const struct cron *cron, int64_t day, bool back)
{
    const struct date date = calendar_date(day * DAY_SECONDS);
    uint32_t among = back ? (UINT32_C(2) << date.day) - 1 : UINT32_MAX << date.day;
    int year = date.year;
    int month = date.month;
    for (int i = 0; i <= MONTHS_SEARCHED; i++) {
        const uint32_t days = days_of(cron, year, month) & among;
        if (days != 0)
            return calendar_days(year, month, back ? 31 - __builtin_clz(days) : __builtin_ctz(days));
        among = UINT32_MAX;
        month += back ? -1 : 1;
        if (month < 1 || month > 12) {
            year += back ? -1 : 1;
            month = back ? 12 : 1;
        }
    }
    return never;
}

/* The nearest minute of a day that fits, from this one on, or back; -1: the day has no more. */
static int find_minute(const struct cron *cron, int minute, bool back)
{
    int hour = minute / HOUR_MINUTES;
    uint64_t among = back ? (UINT64_C(2) << minute % HOUR_MINUTES) - 1 : UINT64_MAX << minute % HOUR_MINUTES;
    for (; hour >= 0 && hour < 24; hour += back ? -1 : 1) {
        const uint64_t minutes = (cron->fields[CRON_HOUR] >> hour & 1) != 0 ? cron->fields[CRON_MINUTE] & among : 0;
        if (minutes != 0)
            return hour * HOUR_MINUTES + (back ? 63 - __builtin_clzll(minutes) : __builtin_ctzll(minutes));
        among = UINT64_MAX;
    }
    return -1;
}

/* The nearest minute that fits, from this one on, or back, in minutes since 1970. */
static int64_t find(const struct cron *cron, int64_t at, bool back)
{
    const int64_t today = calendar_divide(at, DAY_MINUTES);
    int minute = find_minute(cron, (int)(at - today * DAY_MINUTES), back);
    const int64_t day = find_day(cron, minute >= 0 ? today : today + (back ? -1 : 1), back);
    if (minute < 0 || day != today)
        minute = find_minute(cron, back ? DAY_MINUTES - 1 : 0, back);
    return day != never ? day * DAY_MINUTES + minute : never;
}

static uint64_t find_ms(const struct cron *cron, int64_t minute, bool back)
{
    const int64_t found = find(cron, minute, back);
    CHECK(found >= 0);
    return (uint64_t)found * MINUTE_MS;
}

uint64_t cron_after(const struct cron *cron, uint64_t ms)
{
    return find_ms(cron, (int64_t)(ms / MINUTE_MS) + 1, false);
}

uint64_t cron_until(const struct cron *cron, uint64_t ms)
{
    return find_ms(cron, (int64_t)(ms / MINUTE_MS), true);
}

/* --- time zones ------------------------------------------------------------------------------------------------------- */

/* Ends the search in a forged zone that skips every matching time. */
enum { PERIODS_SEARCHED = TIME_ZONE_CHANGES_MAX + 100 };

bool cron_is_hourly(const struct cron *cron)
{
    return cron->fields[CRON_HOUR] == (UINT64_C(1) << 24) - 1;
}

/* Returns the earliest local time that is due in a period. Unless the expression is hourly, that is where the clock stood
 * before the change: so the period takes over skipped times, and omits repeated ones. */
static int64_t first_local(const struct cron *cron, const struct time_zone *zone, const struct time_period *period)
{
    return period->from + (cron_is_hourly(cron) ? period->offset : time_zone_period(zone, period->from - 1).offset);
}

static int64_t later(int64_t one, int64_t other)
{
    return one > other ? one : other;
}

uint64_t cron_local_after(const struct cron *cron, const struct time_zone *zone, uint64_t ms)
{
    int64_t time = (int64_t)(ms / 1000) + 1;
    for (int searched = 0;; searched++) {
        const struct time_period period = time_zone_period(zone, time);
        const int64_t first = first_local(cron, zone, &period);
        const int64_t local = time == period.from ? first : later(first, time + period.offset);
        const int64_t due = later(find(cron, calendar_divide(local + 59, 60), false) * 60 - period.offset, time);
        if (due < period.until || searched == PERIODS_SEARCHED)
            return (uint64_t)due * 1000;
        time = period.until;
    }
}

uint64_t cron_local_until(const struct cron *cron, const struct time_zone *zone, uint64_t ms)
{
    int64_t time = (int64_t)(ms / 1000);
    for (int searched = 0; time >= 0 && searched < PERIODS_SEARCHED; searched++) {
        const struct time_period period = time_zone_period(zone, time);
        const int64_t local = find(cron, calendar_divide(time + period.offset, 60), true) * 60;
        if (local >= first_local(cron, zone, &period))
            return (uint64_t)later(later(local - period.offset, period.from), 0) * 1000;
        time = period.from - 1;
    }
    return 0;
}

/* --- whole texts ------------------------------------------------------------------------------------------------------ */

static bool comes(const struct cron *cron)
{
    return find(cron, 0, false) != never;
}

bool cron_is_sound(const struct cron *cron)
{
    for (int i = 0; i < CRON_FIELDS; i++) {
        const int most = i == CRON_WEEKDAY ? WEEK_DAYS - 1 : kinds[i].most;
        const uint64_t all = (UINT64_C(2) << most) - (UINT64_C(1) << kinds[i].least);
        if (cron->fields[i] == 0 || (cron->fields[i] & ~all) != 0)
            return false;
    }
    return comes(cron);
}

bool cron_parse(struct slice text, struct cron *cron, struct buffer *why)
{
    struct slice fields[CRON_FIELDS];
    size_t count = 0;
    for (struct slice field = next_field(&text); field.size > 0; field = next_field(&text))
        if (count++ < CRON_FIELDS)
            fields[count - 1] = field;
    if (count != CRON_FIELDS)
        return say(why,
                   "a cron text has five fields, and this has %zu: minute, hour, day of the month, month, day of "
                   "the week, as in '30 6 * * mon-fri'",
                   count);
    for (int i = 0; i < CRON_FIELDS; i++)
        if (!read_field(fields[i], (enum cron_field)i, &cron->fields[i]))
            return say_field(why, (enum cron_field)i, fields[i]);
    cron->either_day = fields[CRON_DAY].data[0] != '*' && fields[CRON_WEEKDAY].data[0] != '*';
    if (!comes(cron))
        return say(why, "it is never due: its months have no such day");
    return true;
}
