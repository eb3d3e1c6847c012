/* script/language/lib_os.c - what the sandbox has of Lua's os library: time and date.
 *
 *     os.time() -> seconds                     the whole seconds of ctx.now
 *     os.time { year=, month=, day= [, hour=12, min=0, sec=0] } -> seconds
 *     os.date('!FORMAT' [, seconds]) -> text   all conversions of C, with English names
 *     os.date('!*t' [, seconds]) -> table
 *
 * Both use UTC. From runtime 4 on, a last argument can name a time zone that the service declares.
 * The library tidelock.cron is here too, because it shares these zones.
 *
 * Own code: the machine's locale, time zone and C library do not show. Years are 0 to 9999, of the Gregorian calendar
 * throughout. By the rules of version 0.1.0 (script/language/runtime.h) there is os.time() alone.
 */
#include "script/language/libraries.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <lauxlib.h>
#include <lua.h>

#include "script/language/budget.h"
#include "script/language/calendar.h"
#include "script/language/cron.h"
#include "script/language/errors.h"
#include "script/language/lib_string.h"
#include "script/language/lua_state.h"
#include "script/language/runtime.h"
#include "script/language/scratch.h"

enum { YEARS_NEAR = 1000000, CHARGE_DATE = 10, CHARGE_CONVERSION = 5, CHARGE_ZONE = 200 };

#define FIELD_MAX 1e12 /* of os.time */

static const int64_t first_second = INT64_C(-62167219200); /* 0000-01-01 00:00:00 */
static const int64_t last_second = INT64_C(253402300799);  /* 9999-12-31 23:59:59 */

/* Returns the zone that the string at `at` names, or NULL if the service does not declare it. */
static const struct time_zone *find_zone(lua_State *L, int at, const char *function)
{
    const struct vm *vm = vm_of(L);
    if (runtime_version(L) < 4)
        luaL_error(L, "%s: time zones are not available while the module loads; move this call into a function",
                   function);
    vm_check_right(L, vm, RIGHT_TIME_ZONES, function);
    const struct slice name = slice_make(lua_tostring(L, at), lua_objlen(L, at));
    return vm->frame.mount != NULL && !vm->policy ? vm->upcalls.find_time_zone(vm->frame.mount, name) : NULL;
}

/* Returns the zone that the argument at `at` names, or NULL for UTC. Other values than strings are ignored, as they were
 * before runtime 4, because many functions return a second value. */
static const struct time_zone *take_zone(lua_State *L, int at, const char *function)
{
    if (vm_of(L)->load_rules < 4 || lua_type(L, at) != LUA_TSTRING)
        return NULL;
    const struct time_zone *zone = find_zone(L, at, function);
    if (zone == NULL)
        luaL_error(L, "%s: the time zone '%s' is not declared; add it to the service's list time_zones", function,
                   lua_tostring(L, at));
    budget_charge(L, CHARGE_ZONE);
    return zone;
}

/* --- os.date ---------------------------------------------------------------------------------------------------------- */

/* The week by ISO 8601, in which weeks begin on Monday and belong to the year of their Thursday; *year gets that. */
static int iso_week(const struct date *date, int *year)
{
    const int monday = (date->weekday + 6) % 7;
    const int64_t thursday = calendar_days(date->year, 1, 1) + date->yearday - monday + 3;
    *year = date->year - (thursday < calendar_days(date->year, 1, 1)) +
            (thursday >= calendar_days(date->year + 1, 1, 1));
    return (int)(thursday - calendar_days(*year, 1, 1)) / 7 + 1;
}

/* Returns the conversions that this one is made of; NULL: of none. */
static const char *parts_of(char conversion)
{
    switch (conversion) {
    case 'c':
        return "%a %b %e %H:%M:%S %Y";
    case 'D':
    case 'x':
        return "%m/%d/%y";
    case 'F':
        return "%Y-%m-%d";
    case 'R':
        return "%H:%M";
    case 'r':
        return "%I:%M:%S %p";
    case 'T':
    case 'X':
        return "%H:%M:%S";
    default:
        return NULL;
    }
}

/* The number of a conversion. *format gets how it is written; NULL: it is no number. */
static int number_of(const struct date *date, char conversion, const char **format)
{
    int year = 0;
    const int week = iso_week(date, &year);
    *format = "%02d";
    switch (conversion) {
    case 'C':
        return date->year / 100;
    case 'd':
        return date->day;
    case 'e':
        *format = "%2d";
        return date->day;
    case 'g':
        return (year + 100) % 100;
    case 'G':
        *format = "%04d";
        return year;
    case 'H':
        return date->hour;
    case 'I':
        return (date->hour + 11) % 12 + 1;
    case 'j':
        *format = "%03d";
        return date->yearday + 1;
    case 'm':
        return date->month;
    case 'M':
        return date->minute;
    case 'S':
        return date->second;
    case 'u':
        *format = "%d";
        return (date->weekday + 6) % 7 + 1;
    case 'U':
        return (date->yearday + 7 - date->weekday) / 7;
    case 'V':
        return week;
    case 'w':
        *format = "%d";
        return date->weekday;
    case 'W':
        return (date->yearday + 7 - (date->weekday + 6) % 7) / 7;
    case 'y':
        return date->year % 100;
    case 'Y':
        *format = "%04d";
        return date->year;
    default:
        *format = NULL;
        return 0;
    }
}

/* The text of a conversion that is a word; NULL: it is none. */
static const char *word_of(const struct date *date, char conversion)
{
    switch (conversion) {
    case 'a':
    case 'A':
        return calendar_weekdays[date->weekday];
    case 'b':
    case 'B':
    case 'h':
        return calendar_months[date->month - 1];
    case 'n':
        return "\n";
    case 'p':
        return date->hour < 12 ? "AM" : "PM";
    case 't':
        return "\t";
    case '%':
        return "%";
    default:
        return NULL;
    }
}

static void add_format(struct text *text, const char *format, size_t size, int64_t seconds, const struct date *date,
                       const struct time_period *period)
{
    char number[24];
    const char *digits = NULL;
    for (size_t i = 0; i < size; i++) {
        if (format[i] != '%') {
            text_add(text, format + i, 1);
            continue;
        }
        const char conversion = ++i < size ? format[i] : 0;
        const char *const parts = parts_of(conversion);
        const char *const word = word_of(date, conversion);
        budget_charge(text->L, CHARGE_CONVERSION);
        if (parts != NULL) {
            add_format(text, parts, strlen(parts), seconds, date, period);
        } else if (word != NULL) {
            text_add(text, word, strchr("abh", conversion) != NULL ? 3 : strlen(word));
        } else if (conversion == 'Z') {
            text_add(text, period->abbreviation.data, period->abbreviation.size);
        } else if (conversion == 'z') {
            const int minutes = abs(period->offset) / 60;
            text_add(text, number,
                     (size_t)snprintf(number, sizeof number, "%c%02d%02d", period->offset < 0 ? '-' : '+',
                                      minutes / 60, minutes % 60));
        } else if (conversion == 's') {
            text_add(text, number, (size_t)snprintf(number, sizeof number, "%lld", (long long)seconds));
        } else {
            const int value = number_of(date, conversion, &digits);
            if (digits == NULL)
                luaL_error(text->L, "os.date: a %% stands before one of aAbBcCdDeFgGhHIjmMnprRsStTuUVwWxXyYzZ%%");
            text_add(text, number, (size_t)snprintf(number, sizeof number, digits, value));
        }
    }
}

/* `period` is NULL for UTC. */
static int push_table(lua_State *L, const struct date *date, const struct time_period *period)
{
    const struct {
        const char *name;
        int value;
    } fields[] = {{"year", date->year},        {"month", date->month},     {"day", date->day},
                  {"hour", date->hour},        {"min", date->minute},      {"sec", date->second},
                  {"wday", date->weekday + 1}, {"yday", date->yearday + 1}};
    budget_charge(L, CHARGE_DATE);
    lua_createtable(L, 0, 9);
    for (size_t i = 0; i < sizeof fields / sizeof fields[0]; i++) {
        lua_pushnumber(L, fields[i].value);
        lua_setfield(L, -2, fields[i].name);
    }
    lua_pushboolean(L, period != NULL && period->is_dst);
    lua_setfield(L, -2, "isdst");
    if (period != NULL) {
        lua_pushnumber(L, period->offset);
        lua_setfield(L, -2, "utc_offset");
    }
    return 1;
}

static int os_date(lua_State *L)
{
    size_t size = 0;
    const char *format = lua_type(L, 1) == LUA_TSTRING ? lua_tolstring(L, 1, &size) : "";
    if (runtime_ordinary(L))
        format = luaL_optlstring(L, 1, "%c", &size); /* the local time of a service is UTC */
    const size_t mark = size > 0 && format[0] == '!';
    if (mark == 0 && !runtime_ordinary(L))
        return luaL_error(L, "os.date: a service has no time zone: begin the format with ! for UTC, as in "
                             "os.date('!%%Y-%%m-%%d %%H:%%M:%%S')");
    const double seconds = lua_isnoneornil(L, 2) ? (double)vm_now_ms(L) / 1000 : text_number(L, 2);
    if (!(seconds >= (double)first_second && seconds < (double)last_second + 1))
        return luaL_error(L, "os.date: the time is to be in seconds, in the years 0 to 9999; ctx.now is in "
                             "milliseconds: write ctx.now / 1000");
    const int64_t whole = (int64_t)floor(seconds);
    const struct time_zone *zone = take_zone(L, 3, "os.date");
    if (zone != NULL && mark > 0)
        return luaL_error(L, "os.date: a format that begins with ! is in UTC; remove the ! or the time zone");
    const struct time_period period =
        zone != NULL ? time_zone_period(zone, whole) : (struct time_period){.abbreviation = slice_text("GMT")};
    const struct date date = calendar_date(whole + period.offset);
    budget_charge(L, CHARGE_DATE + size);
    if (strcmp(format + mark, "*t") == 0)
        return push_table(L, &date, zone != NULL ? &period : NULL);
    struct text text;
    text_begin(L, &text, "os.date");
    add_format(&text, format + mark, size - mark, whole, &date, &period);
    text_push(&text);
    return 1;
}

/* --- os.time ---------------------------------------------------------------------------------------------------------- */

/* The field of the table at 1; `standard` if it is missing. */
static int64_t take_field(lua_State *L, const char *name, double standard)
{
    lua_pushstring(L, name);
    lua_rawget(L, 1);
    text_charge_digits(L, -1);
    if (lua_isnil(L, -1) && isnan(standard))
        luaL_error(L, "os.time: the table has no field '%s'; it wants year, month and day", name);
    if (!lua_isnil(L, -1) && !lua_isnumber(L, -1))
        luaL_error(L, "os.time: the field '%s' must be a whole number, got %s", name, luaL_typename(L, -1));
    const double value = lua_isnil(L, -1) ? standard : lua_tonumber(L, -1);
    if (!(value == floor(value) && fabs(value) <= FIELD_MAX))
        luaL_error(L, "os.time: the field '%s' must be a whole number up to 10^12, got %s", name,
                   lua_tostring(L, -1));
    lua_pop(L, 1);
    return (int64_t)value;
}

/* Whether os.time takes a table: not by the rules of 0.1.0, and while a module is loaded by those of the state. */
static bool takes_table(lua_State *L)
{
    return runtime_version(L) >= 2 || runtime_by_contents(L);
}

/* The field utc_offset selects one of two times that have the same local time. Any other offset is ignored, so that a
 * table from os.date can be moved to another day. */
static int64_t local_to_utc(lua_State *L, const struct time_zone *zone, int64_t local)
{
    const int64_t offset = take_field(L, "utc_offset", FIELD_MAX);
    return time_zone_period(zone, local - offset).offset == offset ? local - offset : time_zone_to_utc(zone, local);
}

/* os.date gives a table the field utc_offset only for a zone. */
static void check_is_utc(lua_State *L)
{
    const struct vm *vm = vm_of(L);
    if (vm->upcalls.runs_edition_2 == NULL || !vm->upcalls.runs_edition_2(vm))
        return;
    lua_pushliteral(L, "utc_offset");
    lua_rawget(L, 1);
    if (!lua_isnil(L, -1))
        luaL_error(L,
                   "os.time: the table is a local time, as it has utc_offset; name its zone: os.time(date, ZONE)");
    lua_pop(L, 1);
}

static int os_time(lua_State *L)
{
    if (lua_gettop(L) > 0 && !takes_table(L))
        return luaL_error(L, "os.time: takes no arguments; it is the whole seconds of ctx.now");
    if (lua_isnoneornil(L, 1)) {
        lua_pushnumber(L, floor((double)vm_now_ms(L) / 1000));
        return 1;
    }
    if (!lua_istable(L, 1))
        return luaL_error(L, "os.time: takes a table with year, month and day, or nothing; got %s",
                          luaL_typename(L, 1));
    budget_charge(L, CHARGE_DATE);
    const int64_t year = take_field(L, "year", NAN);
    const int64_t month = take_field(L, "month", NAN) - 1;
    const int64_t day = take_field(L, "day", NAN);
    const int64_t hour = take_field(L, "hour", 12);
    const int64_t minute = take_field(L, "min", 0);
    const int64_t second = take_field(L, "sec", 0);
    const int64_t years = calendar_divide(month, 12);
    const bool near = year > -YEARS_NEAR && year < YEARS_NEAR; /* what follows stays far below 2^63 */
    const int64_t days =
        near ? calendar_days(year + years, (int)(month - calendar_divide(month, 12) * 12) + 1, day) : 0;
    const int64_t seconds = days * DAY_SECONDS + hour * 3600 + minute * 60 + second;
    if (!near || seconds < first_second || seconds > last_second)
        return luaL_error(L, "os.time: this is not in the years 0 to 9999");
    const struct time_zone *zone = take_zone(L, 2, "os.time");
    if (zone == NULL)
        check_is_utc(L);
    lua_pushnumber(L, (double)(zone != NULL ? local_to_utc(L, zone, seconds) : seconds));
    return 1;
}

void os_open(lua_State *L)
{
    static const luaL_Reg functions[] = {{"os.date", os_date}, {"os.time", os_time}, {NULL, NULL}};
    fail_open(L, functions);
}

/* --- tidelock.cron ---------------------------------------------------------------------------------------------------- */

enum { CRON_BYTES_MAX = 500, CHARGE_SEARCH = 200 };

/* cron.next(expression, time [, zone]) -> ms; or nil, why. An end user may have entered the two texts, so their faults raise nothing. */
static int cron_next(lua_State *L)
{
    const struct slice text = scratch_take_text(L, 1, "cron.next");
    const double ms = lua_type(L, 2) == LUA_TNUMBER ? lua_tonumber(L, 2) : -1;
    const bool is_utc =
        lua_type(L, 3) == LUA_TSTRING && lua_objlen(L, 3) == 3 && strcmp(lua_tostring(L, 3), "UTC") == 0;
    const bool is_local = !lua_isnoneornil(L, 3) && !is_utc;
    if (!(ms >= 0 && ms / 1000 < (double)last_second + 1))
        return luaL_error(L, "cron.next: the time must be in ms, like ctx.now, and in the years 1970 to 9999");
    if (is_local && lua_type(L, 3) != LUA_TSTRING)
        return luaL_error(L, "cron.next: the time zone must be a name, like 'Europe/Berlin', or nil for UTC");
    const struct time_zone *zone = is_local ? find_zone(L, 3, "cron.next") : NULL;
    budget_charge(L, CHARGE_SEARCH + (text.size <= CRON_BYTES_MAX ? text.size : 0));
    struct cron cron;
    struct buffer *why = &scratch_of(L)->text;
    if (is_local && zone == NULL) {
        buffer_append_text(why, "this time zone is not among those that the service offers");
    } else if (text.size > CRON_BYTES_MAX) {
        buffer_append_text(why, "a cron text has at most 500 bytes");
    } else if (cron_parse(text, &cron, why)) {
        const uint64_t due =
            is_local ? cron_local_after(&cron, zone, (uint64_t)ms) : cron_after(&cron, (uint64_t)ms);
        for (int64_t at = (int64_t)ms / 1000; is_local && at <= (int64_t)due / 1000;
             at = time_zone_period(zone, at).until)
            budget_charge(L, CHARGE_SEARCH); /* the search began again at each change of the clocks */
        lua_pushnumber(L, (double)due);
        return 1;
    }
    lua_pushnil(L);
    return 1 + scratch_push_text(L, why);
}

const luaL_Reg cron_functions[] = {{"cron.next", cron_next}, {NULL, NULL}};
