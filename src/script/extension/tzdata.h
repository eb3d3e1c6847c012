/* script/extension/tzdata.h - copies rules from the system's time zone database into the source that
 * script/module/time_zones.h describes. The database is in $TZDIR, or else in /usr/share/zoneinfo.
 */
#ifndef SCRIPT_EXTENSION_TZDATA_H
#define SCRIPT_EXTENSION_TZDATA_H

#include "script/extension/bundle_build.h"

enum { TZDATA_WHY_BYTES = 400 };

/* Appends a zone to `source`. Returns false, with a message in `why`, if the database has no valid rules for it. */
bool tzdata_append(const char *name, bundle_read read, void *context, struct buffer *source,
                   char why[TZDATA_WHY_BYTES]);

#endif
