/* base/quantity.c - see base/quantity.h. */
#include "base/quantity.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

struct unit {
    const char *name;
    uint64_t factor;
};

/* quantity_format takes the first unit that fits. */
static const struct unit no_units[] = {{"", 1}, {0}};
static const struct unit durations[] = {{"d", 86400000}, {"h", 3600000}, {"m", 60000}, {"s", 1000}, {"ms", 1}, {0}};
static const struct unit sizes[] = {{"TiB", 1ULL << 40},
                                    {"GiB", 1 << 30},
                                    {"MiB", 1 << 20},
                                    {"KiB", 1 << 10},
                                    {"", 1},
                                    {"B", 1},
                                    {"T", 1ULL << 40},
                                    {"G", 1 << 30},
                                    {"M", 1 << 20},
                                    {"K", 1 << 10},
                                    {"TB", 1000000000000},
                                    {"GB", 1000000000},
                                    {"MB", 1000000},
                                    {"kB", 1000},
                                    {0}};

static const struct {
    const char *expects;
    const struct unit *units;
    uint64_t bare; /* the factor of a number without a unit */
    const char *syntax;
} kinds[] = {
    [QUANTITY_COUNT] = {"expects a whole number", no_units, 1, ""},
    [QUANTITY_SIZE] =
        {"expects a size", sizes, 1,
         " (units: KiB, MiB, GiB, TiB, or K, M, G, T; decimal kB, MB, GB, TB; a bare number is bytes)"},
    [QUANTITY_MS] = {"expects a duration", durations, 1,
                     " (units: ms, s, m, h, d; only one, as in 90m; a bare number is milliseconds)"},
    [QUANTITY_SECONDS] = {"expects a duration", durations, 1000,
                          " (units: ms, s, m, h, d; only one, as in 90m; a bare number is seconds)"},
    [QUANTITY_DAYS] = {"expects a duration", durations, 86400000,
                       " (units: ms, s, m, h, d; only one, as in 90m; a bare number is days)"},
};

/* Returns NAN if the text is not of this kind. */
static double value_of(enum quantity kind, const char *text)
{
    char *name;
    const double number = strtod(text, &name);
    if (name == text || number < 0)
        return NAN;
    name += strspn(name, " \t\r\n");
    uint64_t factor = *name == 0 ? kinds[kind].bare : 0;
    /* Case matters only in durations, where 1M could be meant as a month. */
    for (const struct unit *unit = kinds[kind].units; unit->name != NULL; unit++)
        if ((kind == QUANTITY_SIZE ? strcasecmp(name, unit->name) : strcmp(name, unit->name)) == 0)
            factor = unit->factor;
    if (factor <= 1)
        return factor == 1 && number == floor(number) ? number : NAN;
    const double product = number * (double)factor; /* 1.1s gives 1100.0000000000002 */
    return fabs(product - round(product)) < product * 1e-15 ? round(product) : ceil(product);
}

void quantity_format(enum quantity kind, uint64_t value, struct buffer *out)
{
    const struct unit *unit = value != 0 ? kinds[kind].units : no_units;
    while (value % unit->factor != 0)
        unit++;
    char text[32];
    snprintf(text, sizeof text, "%llu%s", (unsigned long long)(value / unit->factor), unit->name);
    buffer_append_text(out, text);
}

bool quantity_parse(enum quantity kind, const char *text, uint64_t low, uint64_t high, uint64_t *value,
                    struct buffer *why)
{
    const double number = value_of(kind, text);
    if (number >= (double)low && number <= (double)high) {
        *value = (uint64_t)number;
        return true;
    }
    buffer_append_text(why, kinds[kind].expects);
    /* A bound that only prevents overflow is of no interest, unless the value exceeds it. */
    const bool shows_high = high < 1ULL << 50 || number > (double)high;
    if (shows_high || low > 0) {
        buffer_append_text(why, " from ");
        quantity_format(kind, low, why);
        buffer_append_text(why, shows_high ? " to " : " upward");
    }
    if (shows_high)
        quantity_format(kind, high, why);
    buffer_append_text(why, kinds[kind].syntax);
    return false;
}
