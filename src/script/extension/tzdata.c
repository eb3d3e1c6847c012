/* script/extension/tzdata.c - see script/extension/tzdata.h. */
#include "script/extension/tzdata.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/base64.h"
#include "script/module/nearest.h"
#include "script/module/time_zones.h"

static const char heading[] =
    "-- Rules of time zones. Each deploy generates this file from tzdata; edits have no effect.\n";

static bool read_file(const char *name, bundle_read read, void *context, struct buffer *content)
{
    char path[PATH_MAX];
    const char *directory = getenv("TZDIR");
    snprintf(path, sizeof path, "%s/%s", directory != NULL && directory[0] != 0 ? directory : "/usr/share/zoneinfo",
             name);
    buffer_clear(content);
    return read(context, path, content) == STATUS_OK;
}

/* Suggests the zone of zone.tab whose name, or whose city, is closest to `name`. */
static void suggest(const char *name, char *table, char why[TZDATA_WHY_BYTES])
{
    char zone[TIME_ZONE_NAME_BYTES];
    const char *const city = strrchr(name, '/') != NULL ? strrchr(name, '/') + 1 : name;
    size_t least = strlen(city) < 6 ? 2 : 3;
    snprintf(why, TZDATA_WHY_BYTES, "tzdata has no zone '%s'; name a region and a city, like 'Europe/Berlin'",
             name);
    for (char *rest = NULL, *line = strtok_r(table, "\n", &rest); line != NULL;
         line = strtok_r(NULL, "\n", &rest)) {
        if (line[0] == '#' || sscanf(line, "%*s %*s %47s", zone) != 1 || strchr(zone, '/') == NULL)
            continue;
        const size_t distance = name_distance(slice_text(city), strrchr(zone, '/') + 1);
        if (distance < least)
            snprintf(why, TZDATA_WHY_BYTES, "tzdata has no zone '%s'; did you mean '%s'?", name, zone);
        least = distance < least ? distance : least;
    }
}

bool tzdata_append(const char *name, bundle_read read, void *context, struct buffer *source,
                   char why[TZDATA_WHY_BYTES])
{
    struct buffer file = {0};
    /* Names in lower case, such as localtime, are not zones, and can differ between machines. */
    const bool found = name[0] >= 'A' && name[0] <= 'Z' && read_file(name, read, context, &file);
    const bool valid = found && time_zone_parse(buffer_slice(&file), &(struct time_zone){0});
    if (valid) {
        buffer_append_text(source, source->size == 0 ? heading : "");
        buffer_append_text(source, "-- ");
        buffer_append_text(source, name);
        buffer_append_byte(source, ' ');
        base64_encode(buffer_slice(&file), BASE64_STANDARD, source);
        buffer_append_byte(source, '\n');
    } else if (found) {
        snprintf(why, TZDATA_WHY_BYTES,
                 "the file of '%s' is corrupt or counts leap seconds; reinstall the package tzdata", name);
    } else if (read_file("zone.tab", read, context, &file)) {
        buffer_append_byte(&file, 0);
        suggest(name, (char *)file.data, why);
    } else {
        snprintf(why, TZDATA_WHY_BYTES,
                 "this machine has no rules for '%s'; install the package tzdata, or set TZDIR to its directory",
                 name);
    }
    buffer_close(&file);
    return valid;
}
