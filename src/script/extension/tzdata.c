/* script/extension/tzdata.c - see script/extension/tzdata.h. */
#include "script/extension/tzdata.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/base64.h"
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
        snprintf(why, TZDATA_WHY_BYTES,
                 "tzdata has no zone '%s'; name one that its zone.tab lists, like 'Europe/Berlin'", name);
    } else {
        snprintf(why, TZDATA_WHY_BYTES,
                 "this machine has no rules for '%s'; install the package tzdata, or set TZDIR to its directory",
                 name);
    }
    buffer_close(&file);
    return valid;
}
