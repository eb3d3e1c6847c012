/* script/language/time_zone.c - see script/language/time_zone.h. */
#include "script/language/time_zone.h"

#include "script/language/calendar.h"

enum { HEADER_BYTES = 44, TYPE_BYTES = 6, HOUR_SECONDS = 3600, OFFSET_MAX = 26 * HOUR_SECONDS };
enum { UT_FLAGS, STANDARD_FLAGS, LEAP_SECONDS, CHANGES, TYPES, CHARACTERS, COUNTS }; /* the counts of a header */

static const int64_t forever = INT64_C(1) << 60;

static int64_t read_signed(const uint8_t *bytes, size_t size)
{
    uint64_t bits = bytes[0] >= 0x80 ? UINT64_MAX : 0;
    for (size_t i = 0; i < size; i++)
        bits = bits << 8 | bytes[i];
    return (int64_t)bits;
}

static int64_t change_time(const struct time_zone *zone, size_t index)
{
    return read_signed(zone->times + 8 * index, 8);
}

/* --- the footer: a POSIX TZ string, such as CET-1CEST,M3.5.0,M10.5.0/3 ------------------------------------------ */

/* The footer ends with a newline, and no function here reads past a character that it does not expect. */
struct footer {
    const char *at;
    bool invalid;
};

static bool accept(struct footer *footer, char character)
{
    const bool found = *footer->at == character;
    footer->at += found;
    return found;
}

/* Reads a number. `prefix`, unless it is 0, must precede it. */
static int read_number(struct footer *footer, char prefix, int least, int most)
{
    int number = 0;
    footer->invalid |= (prefix != 0 && !accept(footer, prefix)) || *footer->at < '0' || *footer->at > '9';
    while (*footer->at >= '0' && *footer->at <= '9' && number <= most)
        number = number * 10 + *footer->at++ - '0';
    footer->invalid |= number < least || number > most;
    return number;
}

/* Reads [+|-]hh[:mm[:ss]] as seconds. */
static int32_t read_clock(struct footer *footer, int hours_max)
{
    const int sign = !accept(footer, '+') && accept(footer, '-') ? -1 : 1;
    int32_t seconds = read_number(footer, 0, 0, hours_max) * HOUR_SECONDS;
    for (int unit = 60; unit > 0 && *footer->at == ':'; unit /= 60)
        seconds += read_number(footer, ':', 0, 59) * unit;
    return sign * seconds;
}

static struct slice read_abbreviation(struct footer *footer)
{
    static const char characters[] = "+-0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
    const bool quoted = accept(footer, '<');
    const char *const allowed = quoted ? characters : strchr(characters, 'A');
    struct slice name = slice_make(footer->at, 0);
    for (; *footer->at != 0 && strchr(allowed, *footer->at) != NULL; footer->at++)
        name.size++;
    footer->invalid |= name.size == 0 || (quoted && !accept(footer, '>'));
    return name;
}

static void read_yearly_change(struct footer *footer, struct yearly_change *change)
{
    footer->invalid |= !accept(footer, ',');
    change->form = (char)(accept(footer, 'M') ? 'M' : accept(footer, 'J') ? 'J' : 0);
    if (change->form == 'M') {
        change->month = read_number(footer, 0, 1, 12);
        change->week = read_number(footer, '.', 1, 5);
        change->day = read_number(footer, '.', 0, 6);
    } else {
        change->day = read_number(footer, 0, change->form == 'J', 365);
    }
    change->time = accept(footer, '/') ? read_clock(footer, 167) : 2 * HOUR_SECONDS;
}

/* POSIX counts offsets westward, so their signs are reversed. */
static bool read_footer(struct footer footer, struct time_zone *zone)
{
    struct time_period *const standard = &zone->yearly[0].after;
    struct time_period *const dst = &zone->yearly[1].after;
    if (*footer.at != '\n') {
        zone->yearly_count++;
        standard->abbreviation = read_abbreviation(&footer);
        standard->offset = -read_clock(&footer, 24);
    }
    if (*footer.at != '\n') {
        zone->yearly_count++;
        dst->is_dst = true;
        dst->abbreviation = read_abbreviation(&footer);
        dst->offset = *footer.at == ',' ? standard->offset + HOUR_SECONDS : -read_clock(&footer, 24);
        read_yearly_change(&footer, &zone->yearly[1]);
        read_yearly_change(&footer, &zone->yearly[0]);
    }
    return !footer.invalid && *footer.at == '\n';
}

/* --- the file --------------------------------------------------------------------------------------------------- */

/* Reads the header at `start`, whose block has times of `width` bytes. Returns the end of the block, or 0. */
static size_t read_header(struct slice file, size_t start, size_t width, size_t counts[COUNTS])
{
    if (file.size < start + HEADER_BYTES || memcmp(file.data + start, "TZif", 4) != 0 || file.data[start + 4] < '2')
        return 0;
    for (size_t i = 0; i < COUNTS; i++)
        counts[i] = (uint32_t)read_signed(file.data + start + 20 + 4 * i, 4);
    const size_t end = start + HEADER_BYTES + counts[CHANGES] * (width + 1) + counts[TYPES] * TYPE_BYTES +
                       counts[CHARACTERS] + counts[STANDARD_FLAGS] + counts[UT_FLAGS];
    return end <= file.size && counts[LEAP_SECONDS] == 0 ? end : 0;
}

bool time_zone_parse(struct slice file, struct time_zone *zone)
{
    size_t counts[COUNTS] = {0};
    const size_t second = file.size <= TIME_ZONE_BYTES_MAX ? read_header(file, 0, 4, counts) : 0;
    const size_t end = second > 0 ? read_header(file, second, 8, counts) : 0;
    if (end == 0 || counts[CHANGES] > TIME_ZONE_CHANGES_MAX || counts[TYPES] == 0 || end == file.size ||
        file.data[end] != '\n' || memchr(file.data + end + 1, '\n', file.size - end - 1) == NULL)
        return false;
    *zone = (struct time_zone){.file = file, .changes = (uint32_t)counts[CHANGES]};
    zone->times = file.data + second + HEADER_BYTES;
    zone->type_indexes = zone->times + 8 * counts[CHANGES];
    zone->types = zone->type_indexes + counts[CHANGES];
    zone->abbreviations = zone->types + TYPE_BYTES * counts[TYPES];
    for (size_t i = 0; i < counts[CHANGES]; i++)
        if (zone->type_indexes[i] >= counts[TYPES] || change_time(zone, i) >= forever ||
            change_time(zone, i) <= (i > 0 ? change_time(zone, i - 1) : -forever))
            return false;
    for (const uint8_t *type = zone->types; type < zone->abbreviations; type += TYPE_BYTES)
        if (read_signed(type, 4) <= -OFFSET_MAX || read_signed(type, 4) >= OFFSET_MAX ||
            type[5] >= counts[CHARACTERS] || zone->abbreviations[counts[CHARACTERS] - 1] != 0)
            return false;
    return read_footer((struct footer){.at = (const char *)file.data + end + 1}, zone);
}

/* --- conversions ------------------------------------------------------------------------------------------------ */

/* Returns the day of a change, in days since 1970. */
static int64_t change_day(const struct yearly_change *change, int year)
{
    if (change->form == 0)
        return calendar_days(year, 1, change->day + 1);
    if (change->form == 'J')
        return change->day < 60 ? calendar_days(year, 1, change->day) : calendar_days(year, 3, change->day - 59);
    /* Week 5 means the last seven days of the month. Day 0 was a Thursday. */
    const int64_t first = change->week < 5 ? calendar_days(year, change->month, 7 * change->week - 6)
                                           : calendar_days(year + change->month / 12, change->month % 12 + 1, -6);
    return first + ((change->day - 4 - first) % 7 + 7) % 7;
}

/* A change may lie a week outside its year, so this looks at five years. If daylight saving time begins at the moment
 * when that of the year before ends, it is permanent. */
static struct time_period yearly_period(const struct time_zone *zone, int64_t time)
{
    struct time_period period = zone->yearly[0].after;
    int64_t from = -forever;
    int64_t until = forever;
    /* A zone that never changes is also asked about the time before its only period, which is in no year. */
    const bool alternates = zone->yearly_count == 2;
    const int middle = alternates ? calendar_date(time).year : 0;
    for (int year = middle - 2; alternates && year <= middle + 2; year++) {
        for (int i = 1; i >= 0; i--) {
            const struct yearly_change *change = &zone->yearly[i];
            const int64_t at =
                change_day(change, year) * DAY_SECONDS + change->time - zone->yearly[!i].after.offset;
            if (at <= time && at >= from) {
                period = change->after;
                from = at;
            } else if (at > time && at < until) {
                until = at;
            }
        }
    }
    period.from = from;
    period.until = until;
    return period;
}

struct time_period time_zone_period(const struct time_zone *zone, int64_t time)
{
    size_t past = 0; /* the number of changes up to `time` */
    for (size_t end = zone->changes; past < end;) {
        const size_t middle = (past + end) / 2;
        if (change_time(zone, middle) <= time)
            past = middle + 1;
        else
            end = middle;
    }
    const uint8_t *type = zone->types + (size_t)TYPE_BYTES * (past > 0 ? zone->type_indexes[past - 1] : 0);
    const int64_t from = past > 0 ? change_time(zone, past - 1) : -forever;
    struct time_period period = {from, past < zone->changes ? change_time(zone, past) : forever,
                                 (int32_t)read_signed(type, 4), type[4] != 0,
                                 slice_text((const char *)zone->abbreviations + type[5])};
    if (past == zone->changes && zone->yearly_count > 0)
        period = yearly_period(zone, time);
    period.from = period.from > from ? period.from : from;
    return period;
}

/* Only one change matters, because no zone has changed its offset twice within two days. */
int64_t time_zone_to_utc(const struct time_zone *zone, int64_t local)
{
    const struct time_period before = time_zone_period(zone, local - OFFSET_MAX);
    if (local - before.offset < before.until)
        return local - before.offset;
    const int32_t after = time_zone_period(zone, local + OFFSET_MAX).offset;
    return local - (time_zone_period(zone, local - after).offset == after ? after : before.offset);
}
