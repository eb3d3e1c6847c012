/* library/settings.h - a node's options with the memory that they point to, and how a program's struct becomes them. */
#ifndef LIBRARY_SETTINGS_H
#define LIBRARY_SETTINGS_H

#include "library/tidelock.h"
#include "node/node.h"
#include "script/extension/bundle_build.h"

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

/* Returns an exit code, with a sentence unless it is 0. The caller frees `settings` in either case. */
int settings_make(const struct tidelock_options *options, struct settings **settings, struct buffer *why);
void settings_free(struct settings *settings);

/* Returns `first`, `separator` and `last` as one string that the settings own; if `first` is NULL, only `last`. */
const char *settings_join(struct settings *settings, const char *first, const char *separator, const char *last);

/* Returns a copy of a path that stays valid if an embedding program changes its working directory. */
const char *settings_path(struct settings *settings, const char *path);

/* Gives the node a bundle for its first start. The bytes are borrowed. */
void settings_add_bundle(struct settings *settings, struct slice bundle);

/* Like bundle_build, from a file or a string. */
enum status settings_bundle(enum bundle_kind kind, const struct tidelock_service *service, struct buffer *bundle,
                            struct buffer *why) MUST_USE;

/* Copies a struct of the program that begins with its own size into a zeroed struct of this version. Returns false if the size is
 * not set, or if the program uses a field that this version lacks. */
bool settings_copy_sized(void *to, size_t size, const void *from);
extern const char settings_wrong_size[];

/* Like settings_copy_sized, for a disk. Returns NULL, or what is wrong with it. */
const char *settings_copy_disk(struct tidelock_disk *table, const struct tidelock_disk *given);

#endif
