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

/* Completes `source` with the release of the database, if that names one. */
void tzdata_append_release(bundle_read read, void *context, struct buffer *source);

/* Appends the bundle that a deploy sends in place of `built`. A zone keeps its deployed rules, unless those of `built` are
 * known to be newer and the code has changed too. If other rules were passed over, `note` says so. */
void tzdata_settle(struct slice deployed, struct slice built, struct buffer *out, struct buffer *note);

#endif
