/* library/settings.h - turns the program's options into those of a node: the defaults, copies of the strings, and the bundles
 * of the services. */
#ifndef LIBRARY_SETTINGS_H
#define LIBRARY_SETTINGS_H

#include "library/tidelock.h"
#include "node/node.h"
#include "script/extension/bundle_build.h"

enum { SETTINGS_BUNDLES_MAX = 64 };

struct settings {
    struct node_options node;
    struct tidelock_options program; /* its strings are valid only during tidelock_open */
    struct tidelock_disk disk;
    struct slice bundles[SETTINGS_BUNDLES_MAX];
    struct buffer unbuilt; /* why a service could not be built; the node then gets none */
    struct buffer blocks;  /* pointers to what the settings own */
};

/* Returns an exit code, with a sentence unless it is 0. The caller frees `settings` in either case. */
int settings_make(const struct tidelock_options *options, struct settings **settings, struct buffer *why);
void settings_free(struct settings *settings);

/* Sets the options whose default is not zero, as `tidelock start` without flags has them. */
void settings_defaults(struct node_options *options);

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
