/* library/options.h - the table of a node's options. The flags of `tidelock start`, its help, --config and libtidelock all derive
 * from it, and spec/cli/configuration_spec.lua compares it with lua/help/configuration.md. */
#ifndef LIBRARY_OPTIONS_H
#define LIBRARY_OPTIONS_H

#include "base/quantity.h"

struct settings;

enum option_type {
    OPTION_COUNT = QUANTITY_COUNT, /* these three fill an unsigned integer of any width */
    OPTION_SIZE = QUANTITY_SIZE,
    OPTION_TIME = QUANTITY_MS,
    OPTION_FLAG,   /* a bool */
    OPTION_CHOICE, /* an enum: `argument` lists its names, and the first has the value `low` */
    OPTION_TEXT,   /* a const char * */
    OPTION_PATH    /* the same; an embedded node makes it absolute */
};

enum {
    OPTION_OFF = 1,       /* `off` stores 0 */
    OPTION_MANY = 2,      /* it may be repeated */
    OPTION_RELOADS = 4,   /* SIGHUP reads the value or its file again */
    OPTION_START_ONLY = 8 /* it needs lua/cli/start.lua or the process's log, so an embedded node refuses it */
};

struct option_row {
    const char *name;
    const char *argument; /* how the help writes the value */
    enum option_type type;
    unsigned traits;
    size_t offset, size; /* of its field in struct settings; size 0: it has none */
    const char *help;
    uint64_t low, high, standard; /* the range and the default of a number or a choice */
    const char *variable; /* the environment variable that `tidelock start` reads if the option is not given */
    /* Runs after a given value was stored, and may keep the string. Returns NULL, or what is wrong with the value. */
    const char *(*take)(struct settings *settings, const char *value);
};

extern const struct option_row option_rows[]; /* the last one has no name */

/* Appends the range and the default for the help, such as "2ms to 10m; default 1s"; or nothing. */
void options_describe(const struct option_row *row, struct buffer *out);

/* Returns settings with the default of every option. The caller frees them with settings_free. */
struct settings *options_new(void);

/* Sets one option from a string, which it copies; NULL sets a flag. `name` may have _ for -.
 * Returns false after appending "--NAME VALUE: ..." or another reason to `why`. */
bool options_set(struct settings *settings, struct slice name, const char *value, struct buffer *why);

/* Derives the defaults that depend on other options. Returns NULL, or why the options do not go together. */
const char *options_finish(struct settings *settings);

#endif
