/* library/options.h - the table of a node's options. The flags of `tidelock start`, its help, --config and libtidelock all derive
 * from it, and spec/cli/configuration_spec.lua compares it with lua/help/configuration.md. */
#ifndef LIBRARY_OPTIONS_H
#define LIBRARY_OPTIONS_H

#include "base/quantity.h"
#include "library/tidelock.h"
#include "node/node.h"

/* The options of one node, and the memory that they point to. */
struct settings {
    struct node_options node;
    bool embedded;
    enum log_format log_format;
    const char *format, *policy;           /* files */
    struct buffer machines;                /* of const char *: "[NAME=]FILE" */
    const char *tags[MEMBER_TAGS_MAX + 1]; /* "KEY=VALUE", and then NULL */
    struct tidelock_options program;       /* its strings are valid only during tidelock_open */
    struct tidelock_disk disk;
    struct buffer bundles; /* of struct slice */
    struct buffer unbuilt; /* why a service could not be built; the node then gets none */
    struct buffer blocks;  /* pointers to what the settings own */
};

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
    const char *advice; /* follows the refusal of a number; NULL: none */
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

/* Frees `block` with the settings, and returns it. */
void *options_own(struct settings *settings, void *block);

/* Returns `first`, `separator` and `last` as one string that the settings own; if `first` is NULL, only `last`. */
const char *options_join(struct settings *settings, const char *first, const char *separator, const char *last);

/* Returns a copy of a path that stays valid if an embedding program changes its working directory. */
const char *options_path(struct settings *settings, const char *path);

#endif
