/* library/settings.h - turns the program's struct of options into a node's settings, and builds its services. */
#ifndef LIBRARY_SETTINGS_H
#define LIBRARY_SETTINGS_H

#include "library/options.h"
#include "script/extension/bundle_build.h"

/* Returns an exit code, with a sentence unless it is 0. The caller frees `settings` in either case. */
int settings_make(const struct tidelock_options *options, struct settings **settings, struct buffer *why);
void settings_free(struct settings *settings);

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
