/* time_zone.c - TZif files, which arrive in bundles and snapshots: any accepted file gives periods that contain their
 * time, and schedules that move forward. */
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#include "fuzz.h"
#include "script/language/cron.h"

static void honest(void)
{
    static const char *const zones[] = {"Europe/Dublin", "America/Nuuk", "Asia/Kolkata", "UTC"};
    const char *const given = getenv("TZDIR");
    const char *const directory = given != NULL && given[0] != 0 ? given : "/usr/share/zoneinfo";
    /* A header with one type and no changes, and its block. Such files are mostly footer, so changes hit that too. */
    static const uint8_t block[54] = {'T', 'Z', 'i', 'f', '3', [39] = 1, [43] = 4, [50] = 'U', 'T', 'C'};
    static const char *const footers[] = {"\nEST5EDT,0/0,J365/25\n",
                                          "\n<+1030>-10:30<+11>-11,M10.1.0/-167,M4.5.6/2:45:10\n"};
    uint8_t bytes[TIME_ZONE_BYTES_MAX];
    for (size_t i = 0; i < sizeof zones / sizeof zones[0]; i++) {
        char path[PATH_MAX];
        snprintf(path, sizeof path, "%s/%s", directory, zones[i]);
        FILE *file = fopen(path, "rb");
        CHECK(file != NULL);
        fuzz_honest(slice_make(bytes, fread(bytes, 1, sizeof bytes, file)));
        fclose(file);
    }
    for (size_t i = 0; i < sizeof footers / sizeof footers[0]; i++) {
        memcpy(bytes, block, sizeof block);
        memcpy(bytes + sizeof block, block, sizeof block);
        memcpy(bytes + 2 * sizeof block, footers[i], strlen(footers[i]));
        fuzz_honest(slice_make(bytes, 2 * sizeof block + strlen(footers[i])));
    }
}

static void read_zone(struct slice input)
{
    static const int64_t times[] = {0, 1774746000, 4102444800, 253402300799, (INT64_C(1) << 53) / 1000};
    static const char *const expressions[] = {"30 2 * * *", "*/20 * * * *", "0 0 29 2 */7"};
    struct time_zone zone;
    if (!time_zone_parse(input, &zone))
        return;
    for (size_t i = 0; i < sizeof times / sizeof times[0]; i++) {
        const struct time_period period = time_zone_period(&zone, times[i]);
        const uint64_t ms = (uint64_t)times[i] * 1000;
        struct cron cron;
        CHECK(period.from <= times[i] && times[i] < period.until);
        CHECK(time_zone_to_utc(&zone, -times[i]) < -times[i] + 2 * 86400);
        CHECK(cron_parse(slice_text(expressions[i % 3]), &cron, NULL));
        CHECK(cron_local_after(&cron, &zone, ms) > ms);
        CHECK(cron_local_until(&cron, &zone, ms) <= ms);
    }
}

const struct fuzz_target fuzz_time_zone = {"time_zone", honest, read_zone};
